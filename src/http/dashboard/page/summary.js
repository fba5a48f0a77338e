/** A summary of each keyspace's state, in a sentence or two. */
import { byId, el, show } from './dom.js'
import { isOfNow, isRunning, lastWriteOf, reachOf } from './reach.js'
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
  const held = replicas.map(({ copies }) => textsOf(copies?.ap))
  const sets = new Set(held.map((texts) => JSON.stringify(texts.toSorted())))
  const first = held[0] ?? []
  const isCut = (play?.sides.length ?? 1) > 1
  const plain = (/** @type {string} */ words) => ({ words, isMergeable: false })
  if (held.every((texts) => texts.length === 0)) {
    return plain('Every replica accepts writes, also one that is cut off. Concurrent writes are all kept.')
  }
  if (sets.size > 1) {
    if (!isCut) return plain('The replicas hold different values, and are exchanging them.')
    const sides = new Set(play?.writes.flatMap((write) => sideOfWrite(play, write))).size
    if (sides === 0) return plain('The replicas hold different values, and exchange them once the network heals.')
    return plain(
      sides > 1
        ? 'Both sides accepted writes, so the replicas hold different values. No write is lost: once the network heals, every replica gets all of them.'
        : 'One side accepted a write. The other side gets it once the network heals, and can still write.',
    )
  }
  if (first.length > 1) {
    const words = `Every replica holds ${listOf(first)}, as siblings, until a write merges them.`
    return { words, isMergeable: true }
  }
  return plain(`Every replica holds ${listOf(first)}.${isCut ? ' Each side can still write.' : ''}`)
}

/**
 * The side of the present cut on which a write was accepted; nothing if that was before it.
 * @param {PlayView} play
 * @param {WriteView} write
 */
function sideOfWrite(play, write) {
  if (!write.ap.ok || write.loss !== undefined || !isOfNow(write, play)) return []
  return [play.sides.findIndex((side) => side.includes(write.via))]
}

/** @param {ClusterState} state */
function cpWords({ replicas, play }) {
  const newest = replicas.toSorted((a, b) => revisionOf(b) - revisionOf(a))[0]
  if (newest === undefined || revisionOf(newest) === 0) {
    return 'Only replicas that reach a majority accept writes. There is never more than one valid value.'
  }
  const value = listOf(textsOf(newest.copies?.cp))
  const apart = replicas.filter((replica) => isRunning(replica) && !reachOf(replica.id, play, replicas).isEnough)
  const ids = apart.map(({ id }) => id)
  if (ids.length === replicas.length) return 'No replica reaches a majority, so CP refuses all reads and writes.'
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
