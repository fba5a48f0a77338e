/**
 * Chooses the coordinating replica of a write, which assigns its dot in keyspaces with siblings.
 *
 * It is one incarnation of one replica, chosen before the write is sent and named in the write's identity. No other
 * replica assigns the dot, so a write has one dot however often it is retried, and through whichever coordinator. In
 * exchange, writes in flight to a replica that stops end in doubt, and stay so until it returns.
 *
 * Most updates take a round instead (updates/way.ts). Beside processes of 0.8.0, those of a key all go to its *orderer*, which refuses those that have not read its latest version. A move hands
 * this task over at the seal:
 *
 * - A replica orders only while its own layout says so. So the old orderer has stopped once it knows of the seal.
 * - Until the switch, the read of an update waits for the old orderer too, and its request tells of the seal. So the
 *   update sees all that was ordered there.
 * - An update is sent only if the orderer is the one from before its read. So it relies on no read that did not wait.
 * - The new orderer catches up from the old one before the switch (recovery/range-catch-up.ts). So later updates need
 *   not ask.
 *
 * If the orderer cannot be reached, or its disk stalls, the next replica stands in. An orderly stop, a start and a
 * stall hand the task over (upgrade/orderer-handover.ts). After a crash or in a partition, two updates can become
 * siblings.
 *
 * An update at a local level must not wait for another zone, so it goes to the first replica in its own. That replica
 * checks the condition as one that stands in does, and a move hands nothing over. The first replica within reach does the same
 * for an update at a weak level that no round can serve.
 */
import type { PreferenceList } from '../model/membership/placement.ts'
import { dependsOnOwnZone } from '../model/quorum/level.ts'
import type { Quorum, PositionSet } from '../model/quorum/quorum.ts'
import type { View } from '../peers/peers.ts'
import type { LevelQuorum } from '../requests/keyspace.ts'

/** What narrows the choice of a coordinating replica. */
interface Wanted {
  /** Positions that have refused the write. */
  readonly refused?: PositionSet
  /** The quorum of the write. Its replicas are preferred, so that the write depends on no others. */
  readonly quorum?: Quorum
  /** The zone that orders the update. */
  readonly zone?: string | undefined
  /** The member that earlier puts have asked. It comes first. */
  readonly earlier?: number | undefined
}

const ANY_REPLICA: Wanted = {}

/**
 * The position of the coordinating replica for a new write: the local replica if it holds the key, otherwise the first
 * reachable one that is not slow and has reported its incarnation. -1 if there is none.
 */
export function chooseCoordinating(
  list: PreferenceList,
  view: View,
  { refused, quorum, earlier = -1 }: Wanted = ANY_REPLICA,
): number {
  const able = ableOf(list, view, refused)
  const same = earlier < 0 ? -1 : list.replicas.indexOf(earlier)
  return same >= 0 && able & (1 << same) ? same : firstOf(bestOf(able, view, quorum))
}

/** @internal Whether no other member is a better coordinating replica for a new write. */
export function isAmongBest(member: number, list: PreferenceList, view: View, { quorum }: Wanted): boolean {
  const best = bestOf(ableOf(list, view), view, quorum)
  return best === 0 || list.replicas.some((replica, position) => replica === member && (best & (1 << position)) !== 0)
}

function bestOf(able: number, view: View, quorum: Quorum | undefined): number {
  if (view.local >= 0 && able & (1 << view.local)) return 1 << view.local
  return preferring(preferring(able, quorum?.members ?? able), ~view.slow)
}

/**
 * Whether an update is ordered in its caller's zone. One whose strict read asks other zones keeps the common orderer.
 */
export function staysInZone({ read, write }: { readonly read: LevelQuorum; readonly write: LevelQuorum }): boolean {
  return dependsOnOwnZone(write.level) && (dependsOnOwnZone(read.level) || !read.strict)
}

/**
 * The index of the member that orders the updates of these keys, or those of one zone: the first replica, and during a
 * move the first new one.
 */
export function ordererOf(list: PreferenceList, zone?: string): number {
  const { replicas, zones } = list.joint?.[1] ?? list
  return replicas[zone === undefined ? 0 : Math.max(0, zones.indexOf(zone))] as number
}

/** Whether an update has read under another orderer than the key has now. */
export function hasOrdererChanged(
  { orderer, ordererZone }: { readonly orderer?: number | undefined; readonly ordererZone?: string | undefined },
  list: PreferenceList,
): boolean {
  return orderer !== undefined && orderer !== ordererOf(list, ordererZone)
}

/**
 * The position of the coordinating replica for a write that replaces the current version: the orderer, or else the
 * first reachable one. Coordinators that reach the same replicas choose the same one.
 */
export function commonCoordinating(list: PreferenceList, view: View, { refused, zone }: Wanted = ANY_REPLICA): number {
  const able = ableOf(list, view, refused)
  const orderer = list.replicas.indexOf(ordererOf(list, zone))
  if (able & (1 << orderer)) return orderer
  const inZone = list.zones.reduce((mask, other, position) => (other === zone ? mask | (1 << position) : mask), 0)
  return firstOf(preferring(able, inZone))
}

/** As `chooseCoordinating`, but the same replica for all keys on the same replicas: the one with the lowest index. */
export function lowestCoordinating(list: PreferenceList, view: View, wanted: Wanted): number {
  let chosen = chooseCoordinating(list, view, wanted)
  if (chosen === view.local) return chosen
  const fast = ableOf(list, view) & ~view.slow & (wanted.quorum?.members ?? -1)
  list.replicas.forEach((replica, position) => {
    if (fast & (1 << position) && replica < (list.replicas[chosen] as number)) chosen = position
  })
  return chosen
}

/** Reachable positions that have reported their incarnation. One whose disk stalls is the last resort. */
function ableOf(list: PreferenceList, view: View, refused = 0): number {
  let able = 0
  for (let position = 0; position < list.replicas.length; position++) {
    if (view.boots[list.replicas[position] as number] !== undefined) able |= 1 << position
  }
  return preferring(able & view.usable & ~refused, ~view.stalled)
}

/** The position of the replica with this incarnation, or -1 if none has reported it. */
export function positionOf(incarnation: number, list: PreferenceList, view: View): number {
  return list.replicas.findIndex((replica) => view.boots[replica]?.incarnation === incarnation)
}

/** The preferred ones among these positions, or all of them if none is. */
function preferring(positions: PositionSet, preferred: PositionSet): number {
  return positions & preferred || positions
}

function firstOf(positions: PositionSet): number {
  return 31 - Math.clz32(positions & -positions)
}
