/** Draws the membership changes of a run. The hosts of new members exist from the start, and their processes wait. */
import type { Random } from '../../../core/base/random.ts'
import type { ClusterLayout } from '../../../core/model/membership/layout.ts'
import { NO_MEMBERS, only } from '../../../core/model/membership/member-set.ts'
import { USUAL_COPIES } from '../../../core/model/options/quorum-options.ts'
import type { ChangeRequest } from '../../../core/protocol/layout-message.ts'
import { applyRequest } from '../../../core/reconfiguration/change-requests.ts'
import type { ClusterPlan, HostPlan } from './cluster-plan.ts'
import { shuffled } from './cut-shapes.ts'

export interface GivenChanges {
  /** Whether a member is added during the run, if its keyspace allows that. False by default. */
  readonly adds?: boolean
  /** Whether it is removed again, at whatever stage it is by then. False by default. */
  readonly removes?: boolean
  /** Whether it leaves again once it has joined. False by default. */
  readonly leaves?: boolean
  /** Whether one of the first members leaves then, if the quorums allow it. False by default. */
  readonly voterLeaves?: boolean
  /**
   * Instead of these: the number of target memberships that the cluster gets. Each has any of its members and of four
   * new ones, and any `n` up to the first. It needs majority quorums, and calls then have no levels of their own. None
   * by default.
   */
  readonly targets?: number
  /** The fewest members and copies of these targets. 3 by default; with fewer no disk is lost. */
  readonly fewest?: number
}

export interface TargetChange {
  /** The delay after the previous change was granted. */
  readonly afterMs: number
  /** Whether the cluster has to reach the previous target first. */
  readonly waits: boolean
  /** The indexes of the hosts that are to hold keys. */
  readonly target: readonly number[]
  readonly n?: number
  /** A member outside the target whose process is permanently lost before the change. */
  readonly lost?: number
}

export interface ChangesSetting {
  /** Without the hosts of new members. */
  readonly cluster: ClusterPlan
  readonly given: GivenChanges
  readonly durationMs: number
  /** Whether a member may be lost before it leaves. */
  readonly mayLose: boolean
  /** Whether further keyspaces have the first `n`, and keep it. */
  readonly hasOthers: boolean
}

const ADDED = 'new'
const ADDED_MAX = 4
/** Most new members are still copying after this time. */
const REMOVED_MS_MAX = 600

/** The plan with hosts for new members, after those of the other replicas. */
export function withAdded(plan: ClusterPlan, { adds = false, targets = 0 }: GivenChanges): ClusterPlan {
  const { hosts, membership } = plan
  const { members, founders } = membership
  const added = Array.from(
    { length: targets > 0 ? ADDED_MAX : Number(adds && canBeAdded(plan)) },
    (_, at): HostPlan => {
      return {
        ...(hosts[0] as HostPlan),
        name: at === 0 ? ADDED : ADDED + at,
        zone: members[at % founders]?.zone ?? '',
        offsetMs: 0,
      }
    },
  )
  return added.length === 0 ? plan : { ...plan, hosts: hosts.toSpliced(founders, 0, ...added) }
}

export function drawChanges(random: Random, setting: ChangesSetting): readonly TargetChange[] {
  const { cluster, given, durationMs, mayLose } = setting
  if ((given.targets ?? 0) > 0) return drawTargets(random, setting)
  if (given.adds !== true || !canBeAdded(cluster)) return []
  const { founders } = cluster.membership
  const all = Array.from({ length: founders + 1 }, (_, index) => index)
  const adding = { afterMs: random.below(Math.ceil(durationMs / 2)), waits: false, target: all }
  if (given.removes === true)
    return [adding, { afterMs: random.below(REMOVED_MS_MAX), waits: false, target: all.slice(0, -1) }]
  const leavers =
    given.voterLeaves === true ? all.slice(0, -1).filter((voter) => canLeave(cluster, voter, true)) : [founders]
  if ((given.voterLeaves !== true && given.leaves !== true) || leavers.length === 0) return [adding]
  const leaver = random.pick(leavers)
  const isLost = mayLose && canLeave(cluster, leaver, false)
  return [
    adding,
    { afterMs: 0, waits: true, target: all.filter((index) => index !== leaver), ...(isLost && { lost: leaver }) },
  ]
}

/** A target can name members of the last two, which reverts a change, and hosts that no target has named. */
function drawTargets(random: Random, setting: ChangesSetting): readonly TargetChange[] {
  const { cluster, given, durationMs, mayLose, hasOthers } = setting
  const { targets = 0, fewest = USUAL_COPIES } = given
  const { n: most, leader = false } = cluster.keyspace.definition
  const all = Array.from({ length: cluster.membership.founders + ADDED_MAX }, (_, index) => index)
  let [last, unused] = [all.slice(0, -ADDED_MAX), all.slice(-ADDED_MAX)]
  let [before, n] = [last, most]
  return Array.from({ length: targets }, (): TargetChange => {
    const waits = random.chance(0.5)
    // A keyspace with more than three copies refuses the removal of a member that it needs.
    const needed = hasOthers ? most : n
    const lost =
      waits && mayLose && last.length > Math.max(needed, fewest) && random.chance(0.3) ? random.pick(last) : undefined
    const free = [...new Set([...last, ...(waits ? [] : before), ...unused.slice(0, random.below(ADDED_MAX))])]
    const named = shuffled(random, free.length).flatMap((at) => (free[at] === lost ? [] : [free[at] as number]))
    const least = Math.min(named.length, needed > USUAL_COPIES ? needed : fewest)
    const target = named.slice(0, least + random.below(named.length - least + 1))
    const copies =
      leader || random.chance(0.6) ? n : Math.min(fewest + random.below(most), most, Math.max(target.length, fewest))
    const change = {
      afterMs: random.below(Math.ceil(durationMs / targets)),
      waits,
      target,
      ...(copies !== n && { n: copies }),
    }
    before = lost === undefined ? last : target
    ;[last, n] = [target, copies]
    unused = unused.filter((index) => !target.includes(index))
    return lost === undefined ? change : { ...change, lost }
  })
}

export function additionOf({ name, zone }: Pick<HostPlan, 'name' | 'zone'>): ChangeRequest {
  return { kind: 'add', id: name, zone, url: '', isSpare: true, urls: [] }
}

/**
 * Whether the members grant a target with the new member and without `leaver`. `isReached`: the leaver can hand over
 * its keys.
 */
function canLeave({ keyspace, membership }: ClusterPlan, leaver: number, isReached: boolean): boolean {
  const { members, layout } = membership
  const ids = [...members.map(({ id }) => id), ADDED]
  const facts = {
    definitions: [keyspace.definition],
    reached: ~(isReached ? NO_MEMBERS : only(leaver)),
    unseen: NO_MEMBERS,
  }
  const requests: readonly ChangeRequest[] = [
    additionOf({ name: ADDED, zone: members[0]?.zone ?? '' }),
    { kind: 'set', ids: ids.filter((_, index) => index !== leaver) },
  ]
  const grant = (before: ClusterLayout | undefined, request: ChangeRequest): ClusterLayout | undefined => {
    const outcome = before && applyRequest(before, request, facts)
    return outcome === undefined || 'verdict' in outcome ? undefined : outcome
  }
  return requests.reduce(grant, layout) !== undefined
}

/** A cluster of one or two would raise the `n` of its keyspace, and these runs rely on the one that was drawn. */
function canBeAdded(plan: ClusterPlan): boolean {
  const { n, leader } = plan.keyspace.definition
  const { founders } = plan.membership
  const keepsCopies = leader === true ? founders % 2 === 1 && founders > 1 : n < founders || n >= USUAL_COPIES
  return keepsCopies && canLeave(plan, -1, true)
}
