/** The history lane: every write, and its outcome in the AP and the CP keyspace, side by side. */
import { colourOf } from './colours.js'
import { el, show, svg } from './dom.js'

/** @import { PlayView, WriteOutcome, WriteView } from '../cluster-view.ts' */

/**
 * @param {HTMLElement} list
 * @param {PlayView} play
 */
export function showLane(list, { writes }) {
  const isNew = show(list, writes, () => {
    if (writes.length === 0) return [el('li', { class: 'nothing' }, 'Writes appear here.')]
    return writes.map((write, index) => {
      const cut = cutWords(write)
      const before = writes[index - 1]
      const isFirst = before === undefined || cutWords(before) !== cut
      return entry(write, { cut, isFirst })
    })
  })
  if (isNew) list.scrollLeft = list.scrollWidth
}

/**
 * @param {WriteView} write
 * @param {{ cut: string, isFirst: boolean }} about
 */
function entry(write, { cut, isFirst }) {
  const { via, value, kind, ap, cp } = write
  return el(
    'li',
    { class: cut === '' ? '' : 'during-cut' },
    el('span', { class: isFirst ? 'cut-label' : 'cut-label hidden' }, cut),
    el(
      'span',
      { class: 'what', title: value ?? '' },
      el('span', { class: 'value' }, kind === 'merge' ? 'merge' : value),
      ` via ${via}`,
    ),
    outcome('AP', ap, write),
    cp === undefined
      ? el(
          'span',
          { class: 'outcome' },
          el('span', { class: 'hidden' }, 'CP: '),
          el('span', { class: 'words' }, 'nothing to merge'),
        )
      : outcome('CP', cp, write),
  )
}

/**
 * @param {string} name
 * @param {WriteOutcome} came
 * @param {WriteView} write
 */
function outcome(name, came, write) {
  const [tone, words] = wordsOf(name, came, write)
  return el(
    'span',
    { class: `outcome ${tone}` },
    el('span', { class: 'hidden' }, `${name}: `),
    mark(tone, write.value ?? ''),
    el('span', { class: 'words' }, words),
  )
}

/**
 * @param {string} name
 * @param {WriteOutcome} came
 * @param {WriteView} write
 * @returns {['accepted' | 'refused' | 'unknown', string]}
 */
function wordsOf(name, { ok, isAnswered, outcome: what, reached, required }, { via, sides, kind, value, loss }) {
  // The replicas of that time, so that one that is added later does not change the history.
  const count = sides.flat().length
  if (loss !== undefined && name === 'AP') return ['refused', `accepted, then lost with ${loss.id}`]
  if (ok) {
    const isAlone = sides.find((side) => side.includes(via))?.length === 1 && count > 1
    if (kind === 'merge') return ['accepted', `merged: ${value}`]
    return ['accepted', isAlone && name === 'AP' ? `accepted, on ${via} alone` : 'accepted']
  }
  if (!isAnswered) return ['unknown', what === 'none' ? `no answer: ${via} is not running` : `no answer from ${via}`]
  if (what !== 'none') return ['unknown', 'failed, and may still be written']
  if (required > reached) return ['refused', `refused: ${via} reaches ${reached} of ${count}, needs ${required}`]
  return ['refused', 'refused']
}

/**
 * A disc in the colour of the value, a crossed ring, or a dashed one.
 * @param {'accepted' | 'refused' | 'unknown'} tone
 * @param {string} value
 */
function mark(tone, value) {
  const picture = svg('svg', { class: 'mark', viewBox: '0 0 24 24', 'aria-hidden': 'true' })
  const disc = svg('circle', { cx: 12, cy: 12, r: tone === 'accepted' ? 11 : 9.5 })
  picture.append(disc)
  if (tone === 'accepted') disc.style.fill = colourOf(value)
  if (tone === 'refused') picture.append(svg('path', { d: 'M8,8L16,16M16,8L8,16' }))
  return picture
}

/**
 * Names the replicas that were cut off; empty if none was.
 * @param {WriteView} write
 */
function cutWords({ sides }) {
  const count = sides.flat().length
  if (sides.length < 2) return ''
  const apart = sides.filter((side) => 2 * side.length <= count)
  if (apart.length === sides.length) return 'no side has a majority'
  const ids = apart.flat().toSorted()
  return `${ids.join(', ')} ${ids.length === 1 ? 'is' : 'are'} cut off`
}
