/**
 * The members that should hold keys in a cluster with discovery, as a pure function of the layout and of how long each member
 * has been away. Members leave by intent or by time, never because they cannot be reached at one moment.
 *
 * Without a `size` every fit member holds keys, and the cluster shrinks to those that stay. With one it never shrinks, so a
 * member is only ever exchanged for a spare.
 */
import { hasRole, presentIn, type ClusterLayout, type Member } from '../model/membership/layout.ts'
import { isIn, only, type MemberSet } from '../model/membership/member-set.ts'
import { indexOf } from '../model/membership/membership.ts'
import { USUAL_COPIES } from '../model/options/quorum-options.ts'
import { MovingKeys } from '../recovery/moving-keys.ts'
import { setTarget, type Outcome, type RequestFacts } from '../reconfiguration/change-requests.ts'
import { rolesFor } from '../reconfiguration/roles.ts'

/**
 * For how long a member has been away. `late`: for two heartbeats. `closed`: it has said goodbye. `silent`: for `silentMs`.
 * `gone`: for minutes.
 */
export type Attendance = 'up' | 'missed' | 'late' | 'closed' | 'silent' | 'gone'

export interface FleetFacts extends RequestFacts {
  /** By member. */
  readonly attendance: readonly Attendance[]
  /** The members that refuse some requests. */
  readonly refusing: MemberSet
  /** The members that have just joined a running cluster, and may belong to a release that crashes. */
  readonly young: MemberSet
  /** Whether the platform has evidently accepted a new release, since it stops more members than it does unconditionally. */
  readonly isRollout: boolean
  /** Whether members that were stopped together have had time to say so. */
  readonly isCalm: boolean
}

/** The same layout object if nothing has to change. */
export function withFleetTarget(layout: ClusterLayout, facts: FleetFacts): Outcome {
  const fleet = new Roster(layout, facts)
  const changed = fleet.retargeted()
  if (changed !== layout && !('verdict' in changed)) return changed
  const resting = fleet.mayRest()
  if (resting.length === 0) return changed
  const members = layout.members.map((member, at): Member =>
    resting.includes(at) ? { ...member, intent: 'rests' } : member,
  )
  return { ...layout, members }
}

class Roster {
  readonly #layout: ClusterLayout
  readonly #facts: FleetFacts
  /** The members that have not begun to leave, split into those that can be counted on and the others. */
  readonly #staying: readonly number[]
  readonly #lost: readonly number[]

  constructor(layout: ClusterLayout, facts: FleetFacts) {
    this.#layout = layout
    this.#facts = facts
    const members = presentIn(layout).filter((member) => this.#at(member).isLeaving !== true)
    const stays = (member: number): boolean =>
      this.#at(member).intent === undefined && this.#is(member, 'up', 'missed', 'late')
    this.#staying = members.filter(stays)
    this.#lost = members.filter((member) => !stays(member))
  }

  #at(member: number): Member {
    return this.#layout.members[member] as Member
  }

  #is(member: number, ...states: readonly Attendance[]): boolean {
    return states.includes(this.#facts.attendance[member] as Attendance)
  }

  #holds(member: number): boolean {
    return this.#layout.now.holders.includes(member)
  }

  #isWanted(member: number): boolean {
    return this.#layout.target.includes(this.#at(member).id)
  }

  retargeted(): Outcome {
    const layout = this.#layout
    const size = layout.fleet?.size
    const fit = this.#fit()
    const unfit = this.#staying.filter((member) => this.#at(member).isUnfit === true && this.#isWanted(member))
    const lost = this.#lost.filter((member) => this.#isWanted(member) && this.#holds(member))
    const kept =
      size === undefined ? this.#keptWithoutSize(fit, unfit, lost) : this.#keptOf(size, fit, [...unfit, ...lost])
    // The successors have gone, so those that have the keys keep them.
    const holders = kept.length > 0 ? kept : layout.now.holders.filter((member) => this.#at(member).isGivenUp !== true)
    const ids = holders.map((member) => this.#at(member).id)
    const notStarted = layout.target.filter((id) => indexOf(layout, id) < 0)
    const out = this.#lost.filter((member) => !holders.includes(member)).map((member) => this.#at(member).id)
    return setTarget(layout, { target: [...ids, ...notStarted], out }, this.#facts)
  }

  /** The staying members that hold keys or can get some now, the former first. */
  #fit(): readonly number[] {
    const { fleet, now } = this.#layout
    const fit = this.#staying.filter((member) => this.#at(member).isUnfit !== true)
    const wanted = fit.filter((member) => this.#isWanted(member) && (this.#holds(member) || !this.#is(member, 'late')))
    const isHandingOver =
      wanted.length >= (fleet?.size ?? USUAL_COPIES) && now.holders.some((member) => !this.#isWanted(member))
    // A holder that has just fallen silent may have to be replaced, which would be a second move.
    const isUndecided = wanted.some((member) => this.#holds(member) && !this.#is(member, 'up'))
    const isAwaited = this.#lost.some((member) => this.#at(member).intent === 'stops' && this.#holds(member))
    const admits = wanted.length === 0 || isAwaited || (!isHandingOver && !isUndecided)
    const spares = admits ? fit.filter((member) => !this.#isWanted(member) && this.#is(member, 'up')) : []
    return [
      ...wanted.filter((member) => this.#holds(member)),
      ...wanted.filter((member) => !this.#holds(member)),
      ...spares,
    ]
  }

  /** Members that are away are replaced first, since those that run still help. */
  #keptOf(size: number, fit: readonly number[], others: readonly number[]): readonly number[] {
    const byUse = others.toSorted((a, b) => Number(this.#is(b, 'up')) - Number(this.#is(a, 'up')))
    const returning = this.#layout.now.holders.filter(
      (member) => this.#at(member).isLeaving === true && this.#at(member).intent !== undefined,
    )
    return [...fit, ...byUse, ...returning].slice(0, size)
  }

  #keptWithoutSize(fit: readonly number[], unfit: readonly number[], lost: readonly number[]): readonly number[] {
    const kept = [...fit, ...unfit].slice(0, Math.max(fit.length, USUAL_COPIES))
    if (kept.length === 0) return lost
    const hasSuccessor = kept.some((member) => !this.#holds(member) && this.#is(member, 'up'))
    const isDue = (member: number): boolean => {
      const { intent } = this.#at(member)
      if (this.#is(member, 'gone')) return true
      if (intent === 'rests' || (intent === undefined && !this.#is(member, 'closed')))
        return hasSuccessor && !this.#is(member, 'up')
      if (hasSuccessor || kept.length >= USUAL_COPIES) return true
      const isSure = this.#facts.isCalm && kept.every((other) => this.#is(other, 'up'))
      return intent === 'stops' && isSure && !this.#canSpare(member) && this.#layout.next === undefined
    }
    // Members that rest go with the next one, whose departure would otherwise cost a quorum.
    if (lost.some(isDue)) return this.#withoutUntried(kept)
    return [...kept, ...lost]
  }

  /**
   * A move that takes keys from a member cannot wait for the trial of newcomers, so it includes only those that it needs,
   * and in a rollout those that are copying.
   */
  #withoutUntried(kept: readonly number[]): readonly number[] {
    const { young, isRollout } = this.#facts
    const isTried = (member: number): boolean =>
      this.#holds(member) || !isIn(young, member) || (isRollout && this.#isWanted(member))
    const tried = kept.filter(isTried)
    return [...tried, ...kept.filter((member) => !isTried(member))].slice(0, Math.max(tried.length, USUAL_COPIES))
  }

  /** The stopping members that may close with their keys: all if none stays, and else one that the others can do without. */
  mayRest(): readonly number[] {
    const stopping = presentIn(this.#layout).filter((member) => this.#at(member).intent === 'stops')
    if (this.#staying.length === 0) return stopping
    const isSpared = (member: number): boolean =>
      this.#isWanted(member) && this.#layout.next === undefined && this.#canSpare(member)
    return stopping.filter(isSpared).slice(0, 1)
  }

  /** Whether all other holders serve, and could give its keys to a successor if it never returned. */
  #canSpare(member: number): boolean {
    const layout = this.#layout
    const { definitions, refusing } = this.#facts
    const others = layout.now.holders.filter((holder) => holder !== member)
    const serves = (other: number): boolean =>
      this.#is(other, 'up') && this.#at(other).intent !== 'rests' && !isIn(refusing, other)
    if (!hasRole(layout, member) || !others.every(serves)) return false
    // With a size, a successor takes its place and recovers.
    if (layout.fleet?.size !== undefined) return true
    // Members that stop together all stay for the move that this takes.
    if (others.length < USUAL_COPIES - 1 || others.some((other) => this.#at(other).intent === 'stops')) return false
    const next = rolesFor(layout, others, this.#facts)
    return new MovingKeys(definitions, { ...layout, next }).findOldQuorumGap(~only(member)) === undefined
  }
}
