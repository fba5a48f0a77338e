/**
 * Chooses the coordinating replica of a write, which assigns its dot in keyspaces with siblings.
 *
 * It is one incarnation of one replica, chosen before the write is sent and named in the write's identity. No other
 * replica assigns the dot, so a write has one dot however often it is retried, and through whichever coordinator. In
 * exchange, writes in flight to a replica that stops end in doubt, and stay so until it returns.
 *
 * The updates of a key all go to its *orderer*, which refuses those that have not read its latest version. A move hands
 * this task over at the seal:
 *
 * | | so that |
 * | --- | --- |
 * | a replica orders only while its own layout says so | the old orderer has stopped once it knows of the seal |
 * | until the switch, the read of an update waits for the old orderer too. Its request tells of the seal | the update sees all that was ordered there |
 * | an update is sent only if the orderer is the one from before its read | it relies on no read that did not wait |
 * | the new orderer catches up from the old one before the switch (recovery/range-catch-up.ts) | later updates need not ask |
 *
 * If the orderer cannot be reached, the next replica stands in, and two updates can become siblings.
 */
import type { PreferenceList } from '../model/membership/placement.ts'
import type { View } from '../peers/peers.ts'

/**
 * The position of the coordinating replica for a new write: the local replica if it holds the key, otherwise the first
 * reachable one that is not slow and has reported its incarnation. -1 if there is none.
 */
export function chooseCoordinating(list: PreferenceList, view: View, refused = 0): number {
  const able = ableOf(list, view) & ~refused
  if (view.local >= 0 && able & (1 << view.local)) return view.local
  const fast = able & ~view.slow
  return 31 - Math.clz32(lowest(fast === 0 ? able : fast))
}

/** The index of the member that orders the updates of these keys: the first replica, and during a move the first new one. */
export function ordererOf(list: PreferenceList): number {
  return (list.joint?.[1] ?? list).replicas[0] as number
}

/**
 * The position of the coordinating replica for a write that replaces the current version: the orderer, or else the first
 * reachable one. Coordinators that reach the same replicas choose the same one.
 */
export function commonCoordinating(list: PreferenceList, view: View, refused = 0): number {
  const able = ableOf(list, view) & ~refused
  const orderer = list.joint === undefined ? 0 : list.replicas.indexOf(ordererOf(list))
  return able & (1 << orderer) ? orderer : 31 - Math.clz32(lowest(able))
}

/** As `chooseCoordinating`, but the same replica for all keys on the same replicas: the one with the lowest index. */
export function lowestCoordinating(list: PreferenceList, view: View): number {
  let chosen = chooseCoordinating(list, view)
  if (chosen === view.local) return chosen
  const fast = ableOf(list, view) & ~view.slow
  list.replicas.forEach((replica, position) => {
    if (fast & (1 << position) && replica < (list.replicas[chosen] as number)) chosen = position
  })
  return chosen
}

/** Reachable positions that have reported their incarnation. */
function ableOf(list: PreferenceList, view: View): number {
  let able = 0
  for (let position = 0; position < list.replicas.length; position++) {
    if (view.boots[list.replicas[position] as number] !== undefined) able |= 1 << position
  }
  return able & view.usable
}

/** The position of the replica with this incarnation, or -1 if none has reported it. */
export function positionOf(incarnation: number, list: PreferenceList, view: View): number {
  return list.replicas.findIndex((replica) => view.boots[replica]?.incarnation === incarnation)
}

function lowest(mask: number): number {
  return mask & -mask
}
