/** The copies of the key on each replica, and the result of the last call with its receipt. */
import { byId, chip, el, msText, show } from './dom.js'
import { hasUnknownCopies } from './values.js'

/**
 * @import { ClusterState } from '../cluster-view.ts'
 * @typedef {{ ok: boolean, status: number, ms: number, answer: Record<string, any> }} SideAnswer
 * @typedef {{ kind: string, via: string, key: string, value?: string | undefined }} Asked
 */

/** @typedef {{ id: string, isHere: boolean, isUnknown: boolean, values: readonly unknown[], vectors: readonly (string | undefined)[], revision: number | undefined }} CopyRow */

/** @param {ClusterState} state */
export function showCopies({ replicas, play }) {
  if (play === undefined) return
  for (const side of /** @type {const} */ (['ap', 'cp'])) {
    const rows = replicas.map(({ id, state, copies, vectors = [] }) => {
      const copy = copies?.[side]
      return {
        id,
        isHere: state === 'running',
        isUnknown: hasUnknownCopies({ state, copies }),
        values: copy?.values ?? [],
        vectors: side === 'ap' ? vectors : [],
        revision: copy?.revision,
      }
    })
    show(byId(`${side}-copies`), [play.key, rows], () => [copiesTable(play.key, rows)])
  }
}

/**
 * @param {string} key
 * @param {CopyRow[]} rows
 */
function copiesTable(key, rows) {
  return el(
    'table',
    { class: 'copies' },
    el('caption', {}, 'copies of ', el('code', {}, key)),
    el(
      'tbody',
      {},
      ...rows.map(({ id, isHere, isUnknown, values, vectors, revision }) =>
        el(
          'tr',
          { class: isHere ? '' : 'away' },
          el('th', { scope: 'row' }, id),
          el(
            'td',
            {},
            ...(values.length === 0
              ? [el('span', { class: 'none' }, isUnknown ? 'unknown' : '–')]
              : values.flatMap((value, at) => [chip(value), vectorOf(vectors[at])])),
          ),
          el('td', { class: 'revision' }, revision === undefined || revision === 0 ? '' : `rev ${revision}`),
        ),
      ),
    ),
  )
}

/** @param {string | undefined} vector */
function vectorOf(vector) {
  return typeof vector === 'string' && el('code', { class: 'small vector', title: 'version vector' }, `${vector} `)
}

/**
 * @param {'ap' | 'cp'} side
 * @param {Asked} asked
 * @param {SideAnswer | undefined} came `undefined` while the call is in flight
 */
export function showAnswer(side, asked, came) {
  show(byId(`${side}-answer`), [asked, came], () => {
    const what = asked.value === undefined ? asked.kind : `write ${asked.value}`
    const head = el('span', { class: 'what' }, `${what} through ${asked.via}`)
    if (came === undefined)
      return [el('div', { class: 'answer' }, head, el('span', { class: 'badge wait' }, 'waiting …'))]
    const { ok, answer, ms } = came
    return [
      el(
        'div',
        { class: `answer ${ok ? 'good' : 'bad'}` },
        head,
        badge(came),
        el('p', {}, ok ? promiseOf(side, asked, answer) : refusalOf(asked, answer)),
        el('p', { class: 'small' }, `after ${msText(ms)}`, ok ? replicasOf(answer['receipt']) : ''),
        el(
          'details',
          { 'data-key': `${side}-receipt` },
          el('summary', {}, ok ? 'receipt' : 'error'),
          el('pre', { tabindex: 0 }, JSON.stringify(answer['receipt'] ?? answer, null, 2)),
        ),
      ),
    ]
  })
}

/** @param {SideAnswer} came */
function badge({ ok, answer }) {
  if (ok) return el('span', { class: 'badge good' }, 'accepted')
  const isUnknown = answer['outcome'] !== 'none'
  return el('span', { class: `badge ${isUnknown ? 'warn' : 'bad'}` }, isUnknown ? 'unknown' : 'refused')
}

/**
 * @param {'ap' | 'cp'} side
 * @param {Asked} asked
 * @param {Record<string, any>} answer
 */
function promiseOf(side, { kind }, answer) {
  const receipt = answer['receipt']
  if (kind === 'read' || (side === 'cp' && kind === 'merge')) {
    const values = side === 'cp' ? (answer['found'] ? [answer['value']] : []) : (answer['siblings'] ?? [])
    const seen = values.length === 0 ? 'The key does not exist.' : `Read ${values.join(' | ')}.`
    const isStrict = side === 'cp' || receipt?.strict
    return `${seen} ${isStrict ? 'The read includes every acknowledged write.' : 'It may be stale.'}`
  }
  const reached =
    receipt === undefined ? '' : `Stored on ${receipt.reached} of ${Object.keys(receipt.replicas).length} replicas`
  if (side === 'cp') return `${reached}, as revision ${answer['revision']}.`
  const seenBy = receipt?.strict ? 'Every read at the default level returns it.' : 'Reads may not return it yet.'
  return `${reached} when it was acknowledged. ${seenBy}`
}

/**
 * @param {Asked} asked
 * @param {Record<string, any>} answer
 */
function refusalOf(asked, answer) {
  const { message = '', outcome } = answer
  const unreached = unreachedWords(asked, answer)
  if (unreached !== undefined) return unreached
  const words = `${String(message).charAt(0).toUpperCase()}${String(message).slice(1)}.`
  return outcome === 'none' ? words : `${words} The write may still have happened.`
}

/**
 * For a call that failed before anything was sent, because its replica reaches too few others.
 * @param {Asked} asked
 * @param {Record<string, any>} answer
 */
function unreachedWords({ kind, via }, { code, outcome, required, received, replicas }) {
  const states = Object.entries(replicas ?? {})
  const isUnsent = states.every(([, said]) => said === 'not asked' || said === 'unreachable')
  if (code !== 'QUORATE_UNAVAILABLE' || outcome !== 'none' || !isUnsent || !(received < required)) return undefined
  const others = states.filter(([id, said]) => id !== via && said === 'not asked').map(([id]) => id)
  const reached = others.length === 0 ? 'only itself' : `only ${others.join(' and ')}`
  const [what, end] = kind === 'read' ? ['read', 'Nothing was read.'] : ['write', 'Nothing was written.']
  return `Refused: ${via} reaches ${reached}, and a ${what} needs ${required} of ${states.length}. ${end}`
}

/** @param {Record<string, any> | undefined} receipt */
function replicasOf(receipt) {
  if (receipt === undefined) return ''
  const parts = Object.entries(receipt['replicas']).map(([id, said]) => {
    const { state, ms } = /** @type {{ state: string, ms?: number }} */ (said)
    return `${id} ${state}${ms === undefined ? '' : ` ${msText(ms)}`}`
  })
  return `: ${parts.join(', ')}`
}
