/** The appearance of replicas and links, and the meaning of a cut for each side. */

/**
 * @import { ClusterState, LinkView, PlayView, ReplicaView } from '../cluster-view.ts'
 * @typedef {Pick<ReplicaView, 'id' | 'report' | 'copies'> & { state: ReplicaView['state'] | 'unasked' }} ReplicaLook
 * @typedef {{ look: 'open' | 'cut' | 'slow' | 'gone', delayMs: number }} WayLook
 */

export const STATE_WORDS = /** @type {Record<string, string>} */ ({
  running: '',
  silent: 'no answer',
  starting: 'starting',
  waiting: 'restarting',
  paused: 'frozen',
  killed: 'killed',
  stopped: 'stopped',
  unasked: '',
})

/**
 * All replicas by name, those included that are only known from the reports of others.
 * @param {readonly ReplicaView[]} replicas
 * @returns {ReplicaLook[]}
 */
export function looksOf(replicas) {
  const known = new Set(replicas.map(({ id }) => id))
  const others = replicas.flatMap(({ report }) => Object.keys(report?.replicas ?? {})).filter((id) => !known.has(id))
  /** @type {ReplicaLook[]} */
  const unasked = [...new Set(others)].map((id) => ({ id, state: 'unasked', report: undefined }))
  return [...replicas, ...unasked].toSorted((a, b) => a.id.localeCompare(b.id))
}

/**
 * The limitation of a running replica, if any: a few words for the picture, and a sentence.
 * @param {Pick<ReplicaLook, 'id' | 'state' | 'report'>} replica
 * @returns {{ note: string, sentence: string } | undefined}
 */
export function troubleOf({ id, state, report }) {
  const refuses = state === 'running' ? (report?.replicas[id]?.refuses ?? []) : []
  if (state === 'running' && report?.disk?.isStalled === true) {
    return { note: 'disk stalled', sentence: `The disk of ${id} has stalled.` }
  }
  if (refuses.includes('reads') || (state === 'running' && report?.standing === 'catching-up')) {
    return { note: 'recovering', sentence: `${id} is recovering data from the others.` }
  }
  if (refuses.includes('writes')) {
    return { note: 'disk nearly full', sentence: `${id} refuses writes: its disk is nearly full.` }
  }
  if (refuses.includes('cp-votes')) {
    return { note: 'no votes yet', sentence: `${id} lost its disk, and does not vote in CP yet.` }
  }
  if (refuses.includes('leader-votes')) {
    return { note: 'no leader votes yet', sentence: `${id} does not vote for leaders yet.` }
  }
  return undefined
}

/** @param {Pick<ReplicaLook, 'state'>} replica */
export function isRunning({ state }) {
  return state === 'running' || state === 'unasked'
}

/**
 * The state of one direction of a link: as set in the explorer, or else as the sending replica reports it.
 * @param {readonly LinkView[] | undefined} links
 * @param {readonly ReplicaLook[]} replicas
 * @param {string} from
 * @param {string} to
 * @returns {WayLook}
 */
export function wayOf(links, replicas, from, to) {
  const isGone = replicas.some((replica) => (replica.id === from || replica.id === to) && !isRunning(replica))
  const link = links?.find((each) => each.from === from && each.to === to)
  if (link !== undefined) {
    const look = link.isCut ? 'cut' : link.delayMs > 0 ? 'slow' : isGone ? 'gone' : 'open'
    return { look, delayMs: link.delayMs }
  }
  const state = replicas.find(({ id }) => id === from)?.report?.replicas[to]?.state
  if (state === undefined) return { look: 'gone', delayMs: 0 }
  const isCut = state === 'unreachable' || state === 'one-way'
  return { look: isCut ? 'cut' : state === 'late' ? 'slow' : isGone ? 'gone' : 'open', delayMs: 0 }
}

/**
 * @param {string} a
 * @param {string} b
 * @param {WayLook} there
 * @param {WayLook} back
 */
export function wordsOfWays(a, b, there, back) {
  if (there.look === back.look) return there.look === 'open' ? 'open both ways' : `${there.look} both ways`
  return `${a} to ${b} ${there.look}, ${b} to ${a} ${back.look}`
}

/**
 * The number of replicas that one reaches in both directions, itself included, and whether these are a majority.
 * @param {string} id
 * @param {PlayView | undefined} play
 * @param {readonly Pick<ReplicaLook, 'id' | 'state'>[]} replicas
 */
export function reachOf(id, play, replicas) {
  const isCut = (/** @type {string} */ other) => {
    return play?.links.some(({ from, to, isCut: cut }) => {
      return cut && ((from === id && to === other) || (from === other && to === id))
    })
  }
  const reached = replicas.filter((other) => isRunning(other) && !isCut(other.id)).length
  return { reached, isEnough: 2 * reached > replicas.length }
}

/**
 * The last write through a replica, if the network was divided then as it is now.
 * @param {string} id
 * @param {PlayView | undefined} play
 */
export function lastWriteOf(id, play) {
  const write = play?.writes.findLast(({ via }) => via === id)
  return write?.isOfNow === true ? write : undefined
}

/**
 * The labels of a side of the picture.
 * @param {readonly string[]} side
 * @param {ClusterState} state
 * @param {readonly ReplicaLook[]} replicas
 * @returns {{ tone: 'whole' | 'majority' | 'minority', title: string, more: string }}
 */
export function wordsOfSide(side, { play }, replicas) {
  const up = replicas.filter((replica) => side.includes(replica.id) && isRunning(replica)).length
  if (play === undefined) return { tone: 'whole', title: '', more: '' }
  const all = replicas.length
  const isCut = play.links.some((link) => link.isCut && side.includes(link.from) && side.includes(link.to))
  const isPoor = replicas.some(
    (each) => side.includes(each.id) && isRunning(each) && !reachOf(each.id, play, replicas).isEnough,
  )
  const title = `${up} of ${all}`
  if (up === 0) return { tone: 'minority', title: `${title}: not running`, more: 'no answer to any request' }
  if (2 * up <= all) {
    const name = up === 1 ? 'alone' : 'no majority'
    return { tone: 'minority', title: `${title}: ${name}`, more: 'only AP accepts writes' }
  }
  const more = isPoor
    ? 'CP refuses writes through replicas that reach no majority themselves'
    : isCut && side.length === all
      ? 'This cut isolates no replica. To split the network, click a replica and cut it off.'
      : 'AP and CP accept writes'
  if (up === all) return { tone: 'whole', title: `${title}: ${isCut ? 'still connected' : 'connected'}`, more }
  return { tone: 'majority', title: `${title}: a majority`, more }
}
