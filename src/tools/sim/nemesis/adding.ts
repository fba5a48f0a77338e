/**
 * Adds a member while calls and faults go on, and lets it or another one leave. Its host is there from the start, and its process
 * waits.
 *
 * This only wishes, as a program does (api/members/member-changes.ts). All else is up to the replicas.
 */
import type { Random } from '../../../core/base/random.ts'
import { isPresent, type ClusterLayout } from '../../../core/model/membership/layout.ts'
import { indexOf } from '../../../core/model/membership/membership.ts'
import type { Wish } from '../../../core/protocol/layout-message.ts'
import { isSettled } from '../../../core/reconfiguration/plan.ts'
import { granting } from '../../../core/reconfiguration/wishes.ts'
import type { ClusterPlan, HostPlan } from '../plans/cluster-plan.ts'
import type { Host } from '../world/host.ts'
import type { Simulator } from '../world/simulator.ts'
import type { Replacing } from './replacing.ts'

export interface AddingParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly Host[]
  /** The host of the new member. */
  readonly host: Host
  readonly replacing: Replacing
  /** When it is added. */
  readonly atMs: number
  /** How long after its start it is removed again, however far it is by then. */
  readonly removedAfterMs: number | undefined
  /** The index of the member that leaves once it has joined: its own, or that of a voter. */
  readonly leaver: number | undefined
  /** Whether the process of that member is lost for good before. */
  readonly isLostFirst: boolean
}

const ASK_MS = 200

export class Adding {
  readonly #parts: AddingParts
  /** The latest that any process has known. */
  layout: ClusterLayout
  #startedAtUs: number | undefined
  /** The index of the member that is to be removed, once that is wished. */
  #leaver: number | undefined
  #isSettled = false

  constructor(parts: AddingParts) {
    this.#parts = parts
    this.layout = parts.host.config.membership.layout
  }

  start(): void {
    this.#parts.simulator.after(this.#parts.atMs, () => this.#look())
  }

  /** Whether the members are not yet what they are to be. */
  get isPending(): boolean {
    return !this.#isSettled
  }

  /** Whether the new member has keys, and all that it should have. */
  get isOver(): boolean {
    const { host, hosts } = this.#parts
    return this.layout.now.holders.includes(host.config.index) && hosts[host.config.index]?.isLost === false
  }

  #look(): void {
    const { simulator, random, hosts } = this.#parts
    for (const { layout } of hosts) if (layout.number > this.layout.number) this.layout = layout
    const wish = this.#wish()
    const members = hosts.filter(({ config, isUp }) => config.disk !== undefined && isUp)
    if (wish !== undefined && members.length > 0) random.pick(members).use((process, now) => process.wish(wish, now))
    const leaver = hosts[this.#leaver ?? -1]
    const hasLeft = leaver !== undefined && !isPresent(this.layout, leaver.config.index)
    if (hasLeft) {
      leaver.isMissed = false
      leaver.leave()
    }
    const { leaver: planned, removedAfterMs } = this.#parts
    const stays = planned === undefined && removedAfterMs === undefined && this.#startedAtUs !== undefined
    this.#isSettled = (hasLeft || stays) && isSettled(this.layout)
    if (!this.#isSettled) simulator.after(ASK_MS * (0.5 + random.fraction()), () => this.#look())
  }

  #wish(): Wish | undefined {
    const { simulator, host, hosts, replacing, removedAfterMs = Infinity, leaver, isLostFirst } = this.#parts
    const { name, zone, index } = host.config
    if (this.#startedAtUs === undefined) {
      if (indexOf(this.layout, name) < 0) return addition(name, zone)
      this.#startedAtUs = simulator.nowUs
      host.told = this.layout
      host.startAnew()
    }
    if (simulator.nowUs - this.#startedAtUs >= 1_000 * removedAfterMs) this.#leaver ??= index
    const isDue = this.#leaver === undefined && leaver !== undefined && this.layout.now.holders.includes(index)
    if (isDue && (!isLostFirst || replacing.isPossible)) {
      this.#leaver = leaver
      const lost = isLostFirst ? hosts[leaver] : undefined
      if (lost !== undefined) lost.isMissed = true
      lost?.leave()
    }
    const id = hosts[this.#leaver ?? -1]?.config.name
    return id !== undefined && this.layout.target.includes(id) ? { kind: 'remove', id } : undefined
  }
}

const ADDED = 'new'

function addition(id: string, zone: string): Wish {
  return { kind: 'add', id, zone, url: '', isSpare: false, urls: [] }
}

/** The layout after these wishes; `undefined` if one is refused. `lost` is the set of members that cannot be reached. */
function after({ keyspace, membership }: ClusterPlan, wishes: readonly Wish[], lost = 0): ClusterLayout | undefined {
  const facts = { definitions: [keyspace.definition], reached: ~lost, unseen: 0 }
  return wishes.reduce<ClusterLayout | undefined>((layout, wish) => {
    const outcome = layout && granting(layout, wish, facts)
    return outcome === undefined || 'verdict' in outcome ? undefined : outcome
  }, membership.layout)
}

/** A cluster of one or two would raise the `n` of its keyspace, and the checkers count with the one that was drawn. */
export function canBeAdded(plan: ClusterPlan): boolean {
  const { n, leader } = plan.keyspace.definition
  const { length } = plan.membership.members
  const keepsCopies = leader === true ? length % 2 === 1 && length > 1 : n < length || n >= 3
  return keepsCopies && after(plan, [addition(ADDED, zoneOf(plan))]) !== undefined
}

/** The first members that can leave once the new one has joined. */
export function votersThatCanLeave(plan: ClusterPlan): readonly number[] {
  return plan.membership.members.flatMap(({ id }, voter) => {
    return after(plan, [addition(ADDED, zoneOf(plan)), { kind: 'remove', id }]) === undefined ? [] : [voter]
  })
}

/** Whether a member can be removed although it hands nothing over. */
export function canLoseOne(plan: ClusterPlan): boolean {
  return plan.membership.members.every(({ id }, member) => {
    return after(plan, [addition(ADDED, zoneOf(plan)), { kind: 'remove', id }], 1 << member) !== undefined
  })
}

/** The plan with a host for the new member, behind those of the other replicas. */
export function withAdded(plan: ClusterPlan): ClusterPlan {
  const { hosts, membership } = plan
  const { length } = membership.members
  const added = { ...(hosts[0] as HostPlan), name: ADDED, zone: zoneOf(plan), offsetMs: 0 }
  return { ...plan, hosts: [...hosts.slice(0, length), added, ...hosts.slice(length)] }
}

function zoneOf({ membership }: ClusterPlan): string {
  return membership.members[0]?.zone ?? ''
}
