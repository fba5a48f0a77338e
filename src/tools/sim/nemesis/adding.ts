/**
 * Adds a member while calls and faults go on. Its host is there from the start, and its process waits.
 *
 * All members store that it is known before the process begins, as in production (api/members/members.ts). What follows
 * is up to the new replica itself (core/reconfiguration/joining.ts).
 */
import { Additions, isBefore, type Addition } from '../../../core/model/membership/additions.ts'
import { LOST_DEPARTURES } from '../../../core/model/membership/departure.ts'
import type { Random } from '../../../core/base/random.ts'
import type { Membership } from '../../../core/model/membership/membership.ts'
import { whyNotAdded, whyNotLeft, whyVoterStays } from '../../../core/model/membership/resize-checks.ts'
import type { ClusterPlan, HostPlan } from '../plans/cluster-plan.ts'
import type { Host } from '../world/host.ts'
import type { Replacing } from './replacing.ts'
import type { Simulator } from '../world/simulator.ts'

export interface AddingParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly Host[]
  /** The host of the new member. */
  readonly host: Host
  readonly replacing: Replacing
  /** When it is added. */
  readonly atMs: number
  /** How long after its start it is to be removed again, if no keys are placed there by then. */
  readonly removedAfterMs: number | undefined
  /** The index of the member that leaves once it has joined: its own, or that of a voter whose heir it is. */
  readonly leaver: number | undefined
  /** Whether the process of that member is lost for good before. */
  readonly isLostFirst: boolean
}

const ASK_MS = 200
/** What the others are asked to store of a member that was lost. */
const LOST_STAGES = [...LOST_DEPARTURES, 'removed'] as const

export class Adding {
  readonly #parts: AddingParts
  readonly #agreed = new Set<Host>()
  #mayLeave: boolean
  /** Whether a member is still to leave. */
  #leaves: boolean
  /** The members that have stored that it leaves, or the present stage. */
  readonly #informed = new Set<number>()
  /** Whether it was lost for good before, and how many stages the others have been through since. */
  #isLost = false
  #stagesLeft = 0

  constructor(parts: AddingParts) {
    this.#parts = parts
    this.#mayLeave = parts.removedAfterMs !== undefined
    this.#leaves = parts.leaver !== undefined
  }

  start(): void {
    this.#parts.simulator.after(this.#parts.atMs, () => this.#ask())
  }

  /** The members as they are once it `isOver`. */
  get additions(): readonly Addition[] {
    const { host, hosts, leaver = -1 } = this.#parts
    const added = { ...additionOf(host.config), stage: 'joined' } as const
    const left = hosts[leaver]
    if (left?.hasLeft !== true) return [added]
    return [added, { ...additionOf(left.config), stage: 'removed', heir: host.config.index }]
  }

  /** Whether the process of the new member has yet to start, or it has yet to be decided whether it stays. */
  get isPending(): boolean {
    return this.#parts.host.isWaiting || this.#mayLeave || this.#leaves
  }

  /** Whether a member has still to leave, though it could. */
  get isLeaving(): boolean {
    return this.#leaves
  }

  /** Whether all replicas have what they should have. */
  get isOver(): boolean {
    const { host, hosts } = this.#parts
    // Its process may have been replaced.
    const present = hosts[host.config.index] ?? host
    return !present.isWaiting && !present.isLost && !present.hasLeft
  }

  #ask(): void {
    const { simulator, random, hosts, host, replacing } = this.#parts
    const members = hosts.filter((other) => other.config.disk !== undefined && other !== host)
    if (this.#agreed.size === 0 && !replacing.isPossible) {
      simulator.after(ASK_MS, () => this.#ask())
      return
    }
    if (members.every((member) => this.#agreed.has(member))) {
      host.startAnew()
      const { removedAfterMs } = this.#parts
      if (removedAfterMs !== undefined) simulator.after(removedAfterMs, () => this.#remove('removing', members))
      if (this.#parts.leaver !== undefined) this.#leave(this.#parts.leaver)
      return
    }
    for (const member of members) {
      if (this.#agreed.has(member)) continue
      simulator.after(random.fraction() * ASK_MS, () => {
        member.use((process, now) => process.enlarge(host.config.additions, now, () => this.#agreed.add(member)))
      })
    }
    simulator.after(2 * ASK_MS, () => this.#ask())
  }

  /**
   * All others store that it leaves. The rest is up to its replica, whose process ends when it learns that it was removed. One that
   * was lost for good asks for nothing, so here somebody else does.
   */
  #leave(index: number): void {
    if (!this.#leaves) return
    const { simulator, random, host, hosts, replacing, isLostFirst } = this.#parts
    simulator.after(2 * ASK_MS, () => this.#leave(index))
    const members = hosts.filter(({ config }) => config.disk !== undefined && config.index !== index)
    const [present, added] = [hosts[index] as Host, hosts[host.config.index] as Host]
    let hasJoined = this.#isLost
    added.use((process) => (hasJoined = process.hasJoined))
    const next = this.#isLost ? LOST_STAGES[this.#stagesLeft] : 'leaving'
    if (present.wasRemoved || next === undefined) {
      this.#leaves = present.isMissed = false
      present.leave()
    }
    const hasBegun = this.#isLost || this.#informed.size > 0
    if (!this.#leaves || next === undefined || !hasJoined || (!hasBegun && !replacing.isPossible)) return
    if (added !== present) added.isHeir = true
    if (isLostFirst && !this.#isLost) {
      this.#isLost = present.isMissed = true
      present.leave()
      return
    }
    if (members.every(({ config }) => this.#informed.has(config.index))) {
      if (this.#isLost) this.#informed.clear()
      if (this.#isLost) this.#stagesLeft++
      return
    }
    for (const { config } of members) {
      if (this.#informed.has(config.index)) continue
      simulator.after(random.fraction() * ASK_MS, () => {
        hosts[config.index]?.use((process, now) => {
          process.remove(index, next, now, (stage) => {
            if (this.#isLost && next !== LOST_STAGES[this.#stagesLeft]) return
            if (!isBefore(stage, next)) this.#informed.add(config.index)
          })
        })
      })
    }
  }

  /** All others store that it is being removed, and then that it is. It stays if one of them has placed keys there. */
  #remove(stage: 'removing' | 'removed', members: readonly Host[], agreed: Set<number> = new Set()): void {
    const { simulator, random, host, hosts } = this.#parts
    if (members.every(({ config }) => agreed.has(config.index))) {
      if (stage === 'removing') this.#remove('removed', members)
      else {
        this.#mayLeave = false
        host.leave()
      }
      return
    }
    let isPlaced = false
    for (const { config } of members) {
      if (agreed.has(config.index)) continue
      simulator.after(random.fraction() * ASK_MS, () => {
        hosts[config.index]?.use((process, now) => {
          process.remove(host.config.index, stage, now, (present) => {
            if (present === stage) agreed.add(config.index)
            else isPlaced ||= stage === 'removing'
          })
        })
      })
    }
    simulator.after(2 * ASK_MS, () => {
      if (isPlaced) this.#mayLeave = false
      else this.#remove(stage, members, agreed)
    })
  }
}

/** The member that a run adds. */
export function additionOf({ name, zone }: Pick<HostPlan, 'name' | 'zone'>): Addition {
  return { id: name, zone, url: '', stage: 'known' }
}

const ADDED = 'new'

export function canBeAdded({ keyspace, membership }: ClusterPlan): boolean {
  return whyNotAdded(keyspace.definition, membership, { id: ADDED, zone: zoneOf(membership) }) === undefined
}

/** The first members that can leave once the new one has joined. */
export function votersThatCanLeave({ keyspace, membership: first }: ClusterPlan): readonly number[] {
  const membership = { ...first }
  new Additions(membership).learn([{ id: ADDED, zone: zoneOf(first), url: '', stage: 'joined' }])
  return [...first.members.keys()].filter((voter) => {
    return (whyVoterStays(membership, voter) ?? whyNotLeft(keyspace.definition, membership, voter)) === undefined
  })
}

/** The plan with a host for the new member, behind those of the other replicas. */
export function withAdded(plan: ClusterPlan): ClusterPlan {
  const { hosts, membership } = plan
  const { length } = membership.members
  const added = { ...(hosts[0] as HostPlan), name: ADDED, zone: zoneOf(membership), offsetMs: 0 }
  return { ...plan, hosts: [...hosts.slice(0, length), added, ...hosts.slice(length)] }
}

function zoneOf({ members }: Membership): string {
  return members[0]?.zone ?? ''
}
