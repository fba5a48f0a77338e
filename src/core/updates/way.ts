/** Chooses how an update of a map is made. */
import { ordererOf, staysInZone } from '../ap/coordinating-replica.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { Peers } from '../peers/peers.ts'
import type { PutCall } from '../requests/coordinator-calls.ts'
import type { Keyspace } from '../requests/keyspace.ts'
import { isStrictUpdate, quorumOfRound } from './round-quorum.ts'
import type { UpdateLevels } from '../requests/update-round.ts'

/** A read, and then a put that the first replica within reach refuses if the key has changed since (ap/coordinating-replica.ts). */
export type Ordering = Pick<PutCall, 'orderer' | 'ordererZone'>

/**
 * - `strict`: the replicas agree on it, or it fails.
 * - `weak`: they agree on it if enough of them answer. Otherwise it is a read and a put.
 */
export type UpdateWay = 'strict' | 'weak' | Ordering

/** The way of an update that no round can serve. The other side of a partition may accept one too. */
export const WITHOUT_ROUND: Ordering = { orderer: undefined, ordererZone: undefined }

export interface UpdateSite {
  readonly keyspace: Keyspace
  readonly list: PreferenceList
  /** The zone of the caller. */
  readonly zone: string
  readonly peers: Peers
  readonly nowMs: number
}

export function wayOf(levels: UpdateLevels, { keyspace, list, zone, peers, nowMs }: UpdateSite): UpdateWay {
  const { readLevel, level } = levels
  const isStrict = isStrictUpdate(keyspace, list, levels)
  const isLocal =
    !isStrict &&
    list.zones.some((other) => other !== zone) &&
    staysInZone({ read: keyspace.readChoice(list, readLevel), write: keyspace.writeChoice(list, level) })
  if (isLocal) return { orderer: ordererOf(list, zone), ordererZone: zone }
  if (keyspace.definition.conflicts === 'lww' || peers.reachesEarlierRelease(nowMs)) return byOrdererOf(list)
  if (isStrict) return 'strict'
  const { usable, expected, stalled } = peers.view(list, nowMs)
  return quorumOfRound(keyspace, list, levels).met((usable | expected) & ~stalled) ? 'weak' : WITHOUT_ROUND
}

/** The way of all updates beside processes of 0.8.0 (upgrade/README.md). */
export function byOrdererOf(list: PreferenceList): Ordering {
  return { orderer: ordererOf(list), ordererZone: undefined }
}
