/** The panel that shows what each pair of R and W would do to the calls of a few seconds. */
import { pull } from './actions.js'
import { byId, el, msText, set, table } from './dom.js'

/** @import { Advice, AdvisedSetting } from '../../../core/advice/advice.ts' */

const TITLES = ['setting', 'median read', 'median write', 'stale reads', 'failures that reads and writes survive']

export function offerAdvice() {
  const [button, panel] = [byId('advise'), byId('advice')]
  const ask = async () => {
    set(button, { 'aria-disabled': 'true' })
    panel.replaceChildren(el('p', { class: 'small' }, 'Watching the calls …'))
    try {
      panel.replaceChildren(...partsOf(/** @type {Advice} */ (await pull('advise', {}))))
    } catch (error) {
      panel.replaceChildren(el('p', { role: 'alert' }, /** @type {Error} */ (error).message))
    }
    set(button, { 'aria-disabled': undefined })
  }
  button.addEventListener('click', () => void (button.hasAttribute('aria-disabled') || ask()))
}

/** @param {Advice} advice */
function partsOf({ reads, writes, settings, notes }) {
  return [
    table(`${reads} reads and ${writes} writes`, TITLES, settings.map(rowOf)),
    ...notes.map(({ message }) => el('p', { class: 'small' }, message)),
  ]
}

/** @param {AdvisedSetting} setting */
function rowOf({ read, write, isCurrent, readMs, writeMs, stale, survives, failedShare }) {
  const time = (/** @type {number | undefined} */ ms) =>
    ms === undefined ? (failedShare > 0 ? 'fails' : '–') : msText(ms)
  const range =
    stale === 'never' ? stale : `${Math.floor(1_000 * stale.low) / 10} to ${Math.ceil(1_000 * stale.high) / 10} %`
  const name = `R = ${read}, W = ${write}${isCurrent ? ' (now)' : ''}`
  return [name, time(readMs.p50), time(writeMs.p50), range, `${survives.reads} and ${survives.writes}`]
}
