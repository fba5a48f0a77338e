/** The entry that a process wants for its own member in the next layout: whether it stops, and whether it is fit to hold keys. */
import type { ClusterLayout, Member } from '../model/membership/layout.ts'

export interface OwnFacts {
  readonly layout: ClusterLayout
  readonly index: number
  readonly isStopping: boolean
  /** Whether it stops, and has the time to see whether the others stop too. */
  readonly lingers: boolean
  /** Whether the replica has all its records and votes. */
  readonly isWhole: boolean
  /** Whether its disk was full lately. */
  readonly wasFull: boolean
  /** Whether the fleet has more holders than usual, as in a deploy that starts processes before it stops any. */
  readonly isSurge: boolean
  /** How far the other replicas have got its writes, while it stops. */
  readonly sync: Member['sync']
}

/**
 * - `runs`: the layout knows of no stop, and none is under way.
 * - `stops`: the process is shutting down.
 * - `returns`: the layout has the stop of an earlier run, which stays there until the replica has caught up.
 * - `is-back`: it has caught up, and takes that stop back.
 */
type OwnStage = 'runs' | 'stops' | 'returns' | 'is-back'

function stageOf({ intent }: Member, { isStopping, isWhole }: OwnFacts): OwnStage {
  if (isStopping) return 'stops'
  if (intent === undefined) return 'runs'
  return isWhole ? 'is-back' : 'returns'
}

export function ownMember(before: Member, facts: OwnFacts): Member {
  const { layout, index } = facts
  const { intent, isUnfit: _, lingers, isLeaving, isMissed, sync: _synced, ...lasting } = before
  const member: { -readonly [Field in keyof Member]: Member[Field] } = lasting
  const stage = stageOf(before, facts)
  // A holder that is back before its keys have gone keeps them.
  const stays = stage === 'is-back' && layout.now.holders.includes(index) && before.isGivenUp !== true
  const leaves = isLeaving === true && !stays

  // The mark is set together with the intent, so that it takes no layout of its own.
  if (facts.lingers && (intent === undefined ? !facts.isSurge : lingers === true)) member.lingers = true
  const sync = syncOf(before, facts)
  if (sync !== undefined) member.sync = sync
  // A move that has begun without this member ends without it.
  if (isMissed === true && (leaves || layout.jointSince !== undefined)) member.isMissed = true

  if (facts.wasFull) member.isUnfit = true
  if (leaves) member.isLeaving = true
  if (stage === 'stops' || stage === 'returns') member.intent = intent ?? 'stops'
  return member
}

function syncOf(before: Member, { isStopping, isWhole, sync }: OwnFacts): Member['sync'] {
  // The sync of the last run stands until the replica has caught up.
  if (!isStopping) return isWhole ? undefined : before.sync
  // The end of the sync is of no use to a handover, and would hold it up.
  return before.isLeaving === true ? before.sync : sync
}
