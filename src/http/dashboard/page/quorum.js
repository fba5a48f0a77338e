/** The story of quorums: the choice of W and R, each replica's copy, and a row for each call with the replicas that it asked. */
import { pull } from './actions.js'
import { colourOf, inkOn } from './colours.js'
import { byId, chip, el, set, show } from './dom.js'

/** @import { PlayView, QuorumOutcome, QuorumStep, QuorumStoryView } from '../cluster-view.ts' */

/** The positions of the two steps whose levels the user chooses. */
const STEP_OF = { write: 1, read: 2 }
const SIDES = /** @type {const} */ (['write', 'read'])
const LIST = new Intl.ListFormat('en-GB')

const REAL =
  'Every call is real. To bring about the worst case, the story lets the client reach only the marked replicas.'
const HOLDING =
  'Anti-entropy is held back: the links between the replicas are cut until step 4 is done, or for five idle minutes, so only a read can repair a copy.'
const NOT_HOLDING =
  'From step 2 to step 4 it also cuts the links between the replicas, which holds back anti-entropy, their repair in the background.'

export class QuorumBoard {
  /** @type {PlayView | undefined} */
  #play
  /** Requests go one after the other, so that a click on the button follows the choice that it has ended. */
  #queue = Promise.resolve()
  #isPlaying = false

  constructor() {
    byId('quorum-next').addEventListener('click', () => void this.#next())
    for (const side of SIDES) {
      const field = fieldOf(side)
      field.addEventListener('change', () => {
        const text = field.value.trim()
        this.#choose(side, /^\d*$/.test(text) ? Number(text || 1) : text)
      })
    }
  }

  /** @param {PlayView} play */
  show(play) {
    if (play.quorumStory.atMs < (this.#play?.quorumStory.atMs ?? 0)) return
    this.#play = play
    const story = play.quorumStory
    const { steps, outcomes, key } = story
    for (const side of SIDES) this.#showChoice(side, story)
    showText('quorum-n', `N = ${idsOf(story).length}`)
    byId('quorum-rule').classList.toggle('bad', !story.isStrict)
    showTitled('quorum-rule', ruleOf(story))
    showTitled('quorum-words', wordsOf(story))
    const next = steps[outcomes.length]
    const action = next?.writes === undefined ? next && nameOf(next) : `Write “${next.writes}”`
    showText('quorum-next', action === undefined ? 'Start over' : `Step ${outcomes.length + 1}: ${action}`)
    show(byId('quorum-board'), [steps, outcomes], () => [
      copiesRow(story),
      ...steps.map((step, at) => callRow(story, step, at)),
    ])
    showText('quorum-hold', `${REAL} ${story.isHolding ? HOLDING : NOT_HOLDING}`)
    const port = location.port === '7100' ? '' : ` --port ${location.port}`
    const command = outcomes.length > 0 && `npx quorate inspect ${play.keyspaces.ap} ${key}${port}`
    show(byId('quorum-command'), command, () =>
      command ? ['See these copies in a terminal: ', el('code', {}, command)] : [],
    )
  }

  /**
   * @param {'write' | 'read'} side
   * @param {QuorumStoryView} story
   */
  #showChoice(side, story) {
    const [ids, level] = [idsOf(story), levelOf(story, side)]
    const isNew = show(byId(`${side}-counts`), [ids, level], () =>
      ids.map((_, at) => {
        const value = at + 1
        const onclick = () => {
          fieldOf(side).value = ''
          this.#choose(side, value)
        }
        const radio = {
          type: 'radio',
          name: side,
          value,
          checked: value === level,
          'data-key': `${side}-${value}`,
          onclick,
        }
        return el('label', {}, el('input', radio), el('span', {}, value))
      }),
    )
    if (isNew && document.activeElement !== fieldOf(side)) fieldOf(side).value = typeof level === 'string' ? level : ''
  }

  /**
   * @param {'write' | 'read'} side
   * @param {number | string} level
   */
  #choose(side, level) {
    void this.#send((story) => ({
      step: 0,
      write: levelOf(story, 'write'),
      read: levelOf(story, 'read'),
      [side]: level,
    }))
  }

  async #next() {
    if (this.#isPlaying) return
    this.#isPlaying = true
    set(byId('quorum-next'), { 'aria-disabled': 'true' })
    await this.#send(({ steps, outcomes }) => ({ step: outcomes.length === steps.length ? 0 : outcomes.length + 1 }))
    this.#isPlaying = false
    set(byId('quorum-next'), { 'aria-disabled': undefined })
  }

  /** @param {(story: QuorumStoryView) => object} bodyOf */
  #send(bodyOf) {
    const send = async () => {
      if (this.#play === undefined) return
      try {
        const body = bodyOf(this.#play.quorumStory)
        const { story } = await pull('quorum', body)
        this.show({ ...this.#play, quorumStory: story })
        // A refused quorum set stays in its field, and so does the reason.
        if ('write' in body || SIDES.every((side) => fieldOf(side).value === '')) showText('quorum-problem', '')
      } catch (error) {
        showText('quorum-problem', /** @type {Error} */ (error).message)
      }
    }
    return (this.#queue = this.#queue.then(send))
  }
}

/** @param {string} side */
function fieldOf(side) {
  return /** @type {HTMLInputElement} */ (byId(`${side}-set`))
}

/**
 * @param {string} id
 * @param {string} text
 */
function showText(id, text) {
  show(byId(id), text, () => [text !== '' && text])
}

/**
 * @param {string} id
 * @param {string[]} texts a title and a sentence
 */
function showTitled(id, texts) {
  show(byId(id), texts, () => [el('b', {}, texts[0]), texts[1]])
}

/** @param {QuorumStoryView} story */
function idsOf({ steps }) {
  return steps[0]?.reaches ?? []
}

/**
 * @param {QuorumStoryView} story
 * @param {'write' | 'read'} side
 */
function levelOf({ steps }, side) {
  return steps[STEP_OF[side]]?.level ?? 1
}

/** @param {QuorumStep} step */
function nameOf({ level, writes }) {
  const [call, letter] = writes === undefined ? ['Read', 'R'] : [`Write “${writes}”`, 'W']
  return `${call} with ${typeof level === 'number' ? `${letter} = ${level}` : 'your set'}`
}

/** @param {QuorumStoryView} story */
function ruleOf(story) {
  const [w, r, n] = [levelOf(story, 'write'), levelOf(story, 'read'), idsOf(story).length]
  const sum = typeof w === 'number' && typeof r === 'number' ? `R + W = ${r + w}` : undefined
  return story.isStrict
    ? [sum ? `${sum}, more than N = ${n}` : 'These sets always overlap', 'Every read meets the last write.']
    : [sum ? `${sum}, not more than N = ${n}` : 'These sets need not overlap', 'A read can miss the last write.']
}

/**
 * What the last step has shown.
 * @param {QuorumStoryView} story
 */
function wordsOf({ outcomes, steps }) {
  const [last, written] = [outcomes.at(-1), outcomes[STEP_OF.write]]
  if (last === undefined) {
    return [
      'Two writes, then two reads.',
      'Each call will reach only the replicas that it needs, and the unluckiest ones. Will the reads find the second write?',
    ]
  }
  const [value, asked] = [`“${String(last.value)}”`, LIST.format(last.asked)]
  if (written === undefined) {
    return [
      `Every replica has ${value}.`,
      `Each copy has the version vector ${last.copies[0]?.vector}, which names the replica that this first write went through.`,
    ]
  }
  if (last === written) {
    const behind = last.copies.filter(({ state }) => state === 'behind').map(({ replica }) => replica)
    const rest =
      behind.length === 0
        ? 'No copy is behind, but one failed replica would have stopped this write.'
        : `That is a write quorum, so the write succeeded. It never reached ${LIST.format(behind)}, as the vectors show.`
    return [`${value} is on ${asked}.`, rest]
  }
  if (last.value !== written.value) {
    return [
      `A stale read: it returned ${value}.`,
      `The read asked ${asked}, and the write is on ${LIST.format(written.asked)}. The two sets do not overlap, so the read could not know better. Step 4 asks enough replicas to meet every write.`,
    ]
  }
  const overlap = `The read asked ${asked}, and so overlaps the write at ${LIST.format(last.asked.filter((id) => written.asked.includes(id)))}.`
  const end = outcomes.length === steps.length ? ' Now try another W or R.' : ''
  return last.repaired.length === 0
    ? [
        `A fresh read: it returned ${value}.`,
        `${overlap} The copies that it saw were equal, so it had nothing to repair.${end}`,
      ]
    : [
        `A fresh read, which repaired ${LIST.format(last.repaired)}.`,
        `${overlap} The vectors showed that ${value} is newer, so the read returned it and wrote it back. That is read repair.${end}`,
      ]
}

/**
 * @param {QuorumOutcome | undefined} outcome
 * @param {string} id
 */
function copyIn(outcome, id) {
  const copy = outcome?.copies.find(({ replica }) => replica === id)
  return (
    copy && {
      ...copy,
      text: copy.versions
        .map(({ value, state }) => (typeof value === 'string' ? value : (JSON.stringify(value) ?? state)))
        .join(', '),
    }
  )
}

/** @param {QuorumStoryView} story */
function copiesRow(story) {
  const last = story.outcomes.at(-1)
  const cards = idsOf(story).map((id) => {
    const copy = copyIn(last, id)
    const disc = el('span', { class: copy ? 'disc' : 'disc none' }, copy?.text ?? 'empty')
    if (copy) Object.assign(disc.style, { background: colourOf(copy.text), color: inkOn(copy.text) })
    const state = last?.repaired.includes(id) ? 'repaired' : (copy?.state ?? 'no copy')
    const badge = el('span', { class: state === 'behind' ? 'badge bad' : 'badge' }, state)
    return el(
      'div',
      { class: 'copy' },
      el('b', {}, id),
      disc,
      el('code', { class: 'vector' }, copy?.vector ?? '–'),
      badge,
    )
  })
  const legend = el(
    'p',
    { class: 'small' },
    'Below each copy is its ',
    el('b', {}, 'version vector'),
    ': b:2 stands for the first two writes that went through replica b.',
  )
  return el('div', { class: 'board-row' }, legend, el('div', { class: 'cells' }, ...cards))
}

/**
 * @param {QuorumStoryView} story
 * @param {QuorumStep} step
 * @param {number} at
 */
function callRow(story, step, at) {
  const { outcomes, steps } = story
  const [outcome, write] = [outcomes[at], steps[STEP_OF.write]]
  const isRead = step.writes === undefined
  const cells = idsOf(story).map((id) => {
    if (!(outcome?.asked ?? step.reaches).includes(id))
      return el('div', { class: 'cell' }, outcome && (isRead ? 'not asked' : 'missed it'))
    const overlaps = isRead && (outcomes[STEP_OF.write]?.asked ?? write?.reaches)?.includes(id)
    const role = overlaps ? 'overlap' : outcome?.repaired.includes(id) ? 'repaired' : isRead ? 'asked' : 'stored'
    const copy = outcome && copyIn(isRead ? outcomes[at - 1] : outcome, id)
    const words = copy
      ? [
          el('b', {}, `${id}: ${role}`),
          el('span', {}, `${isRead ? 'had ' : ''}${copy.text} `, el('code', {}, copy.vector)),
        ]
      : [overlaps ? `${id}: overlap` : id]
    return el('div', { class: overlaps ? 'cell in overlap' : 'cell in' }, ...words)
  })
  const options = `{ level: ${typeof step.level === 'number' ? step.level : `'${step.level}'`} }`
  const code = isRead ? `details(key, ${options})` : `set(key, '${step.writes}', ${options})`
  const verdict = isRead ? (outcome?.value === write?.writes ? 'fresh' : 'stale') : 'ok'
  const badge = el('span', { class: verdict === 'stale' ? 'badge bad' : 'badge' }, verdict)
  return el(
    'div',
    { class: outcome ? 'board-row' : 'board-row ahead', 'data-step': at + 1 },
    el('p', { class: 'call-name' }, el('b', {}, `${at + 1}. ${nameOf(step)}`), el('code', {}, code)),
    el('div', { class: 'cells' }, ...cells),
    outcome && el('p', { class: 'call-result' }, isRead && chip(outcome.value), badge),
  )
}
