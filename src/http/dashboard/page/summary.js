/** A summary of each keyspace's state, in a sentence or two. */
import { byId, el, show } from './dom.js'
import { isRunning, lastWriteOf, reachOf } from './reach.js'
import { textsOf } from './values.js'

/** @import { ClusterState, PlayView, ReplicaView, WriteView } from '../cluster-view.ts' */

/**
 * @param {ClusterState} state
 * @param {() => void} merge
 */
export function showSummary(state, merge) {
  const held = apWords(state)
  const ap = { ...held, words: `${lossWords(state.play)}${held.words}` }
  const cp = cpWords(state)
  show(byId('ap-summary'), ap, () => [
    // The space is gone where the button begins a line.
    el('span', {}, `${ap.words} `),
    ap.isMergeable && el('button', { type: 'button', 'data-key': 'merge', onclick: merge }, 'Merge them'),
  ])
  show(byId('cp-summary'), cp, () => [cp])
}

/**
 * Names the writes that were lost with a disk, until the next write.
 * @param {PlayView | undefined} play
 */
function lossWords(play) {
  const writes = play?.writes ?? []
  const { id, afterWrite } = writes.findLast(({ loss }) => loss !== undefined)?.loss ?? {}
  if (id === undefined || writes.at(-1)?.number !== afterWrite) return ''
  const lost = writes.filter(({ loss }) => loss?.afterWrite === afterWrite)
  const [is, it] = lost.length === 1 ? ['is', 'it'] : ['are', 'them']
  return `${listOf(lost.map(({ value = '' }) => value))} ${is} lost: only ${id} had ${it}, and its disk is gone. That is the price of a write that waits for one replica. `
}

/** @param {ClusterState} state */
function apWords({ replicas, play }) {
  const running = replicas.filter(isRunning)
  const away = replicas.filter((replica) => !isRunning(replica)).map(({ id }) => id)
  const held = running.map(({ copies }) => textsOf(copies?.ap))
  const sets = new Set(held.map((texts) => JSON.stringify(texts.toSorted())))
  const first = held[0] ?? []
  const isCut = (play?.sides.length ?? 1) > 1
  const plain = (/** @type {string} */ words) => ({ words, isMergeable: false })
  const every = away.length === 0 ? 'Every replica' : 'Every running replica'
  if (running.length === 0) return plain('No replica is running, so AP is unavailable too.')
  if (held.every((texts) => texts.length === 0)) {
    return plain('Every replica accepts writes, also one that is cut off. Concurrent writes are all kept.')
  }
  if (sets.size > 1) {
    if (!isCut) return plain('The replicas hold different values, and are exchanging them.')
    const sides = new Set(play?.writes.flatMap((write) => onlySideWith(write, play))).size
    if (sides === 0) return plain('The replicas hold different values, and exchange them once the network heals.')
    return plain(
      sides > 1
        ? 'Both sides accepted writes, so the replicas hold different values. No write is lost: once the network heals, every replica gets all of them.'
        : 'One side accepted a write. The other side gets it once the network heals, and can still write.',
    )
  }
  if (first.length > 1) {
    const words = `${every} holds ${siblingsOf(running[0])}, as siblings, until a write merges them.`
    return { words, isMergeable: true }
  }
  return plain(`${every} holds ${listOf(first)}.${isCut ? ' Each side can still write.' : ''}`)
}

/**
 * The side whose replicas have said that they hold a write, if no other has it.
 * @param {WriteView} write
 * @param {PlayView} play
 */
function onlySideWith({ holders }, { sides }) {
  const holding = sides.filter((side) => side.some((id) => holders.includes(id)))
  return holding.length === 1 ? [holding.join()] : []
}

/**
 * The values of a replica, each with its version vector.
 * @param {ReplicaView | undefined} replica
 */
function siblingsOf(replica) {
  const vectors = replica?.vectors ?? []
  return textsOf(replica?.copies?.ap)
    .map((text, at) => `“${text}”${vectors[at] ? ` (version ${vectors[at]})` : ''}`)
    .join(' and ')
}

/** @param {ClusterState} state */
function cpWords({ replicas, play }) {
  if (!replicas.some(isRunning)) return 'No replica is running, so CP is unavailable.'
  const newest = replicas.toSorted((a, b) => revisionOf(b) - revisionOf(a))[0]
  if (newest === undefined || revisionOf(newest) === 0) {
    return 'Only replicas that reach a majority accept writes. There is never more than one valid value.'
  }
  const value = listOf(textsOf(newest.copies?.cp))
  const apart = replicas.filter((replica) => isRunning(replica) && !reachOf(replica.id, play, replicas).isEnough)
  const ids = apart.map(({ id }) => id)
  if (ids.length === replicas.filter(isRunning).length)
    return 'No replica reaches a majority, so CP refuses all reads and writes.'
  if (ids.length > 0) {
    const last = ids.map((id) => lastWriteOf(id, play)).find((write) => write?.cp?.ok === false)
    const refused = last === undefined ? '' : `CP refused “${last.value}”: `
    const reaches = ids.length === 1 ? `${ids[0]} does not reach` : `${ids.join(' and ')} do not reach`
    return `${refused}${reaches} a majority, so ${ids.length === 1 ? 'it' : 'they'} can neither write nor read. The one valid value is ${value}.`
  }
  const behind = replicas.filter((replica) => revisionOf(replica) < revisionOf(newest)).map(({ id }) => id)
  const late = behind.length === 0 ? '' : ` ${behind.join(' and ')} will catch up; reads never return an older value.`
  return `The one valid value is ${value}.${late || ' There is nothing to merge.'}`
}

/** @param {ReplicaView} replica */
function revisionOf({ copies }) {
  return copies?.cp?.revision ?? 0
}

/** @param {string[]} texts */
function listOf(texts) {
  return texts.map((text) => `“${text}”`).join(' and ') || 'none: the key is deleted'
}
