/**
 * Leaders and locks in a run: candidates on many hosts, clients that call the leader, resources that check fencing
 * tokens, and a check of the voters' disks.
 */
import type { Random } from '../../../core/base/random.ts'
import { Voters, groupName, groupOfKey } from '../../../core/model/leases/group.ts'
import { ruleOnToken } from '../../../core/model/paxos/fencing-token.ts'
import { majorityOf } from '../../../core/model/quorum/quorum.ts'
import type { Membership } from '../../../core/model/membership/membership.ts'
import type { Recorder } from './history.ts'
import type { SimHost } from '../world/host.ts'
import type { LeadershipPlan } from '../plans/leadership-plan.ts'
import type { NemesisPlan } from '../plans/faults.ts'
import { GroupActor, LockActor, type Guard, type SeatActor, type SharedCount } from './seat-actor.ts'
import type { Simulator } from '../world/simulator.ts'
import { voterCount } from '../../../core/model/membership/voters.ts'

export interface LeadershipParts {
  readonly simulator: Simulator
  readonly recorder: Recorder
  readonly random: Random
  readonly hosts: readonly SimHost[]
  readonly membership: Membership
  readonly plan: LeadershipPlan
  /** How long clients call and locks are used. Candidates stay after that. */
  readonly durationMs: number
}

/** Candidates start within this time. */
const START_MS = 1500
/** A lease of at least this many one-way delays leaves time for an election on a network with varying delays. */
const LEASE_TRIPS = 60
/** A group elects a successor within this many leases. */
const FAILOVER_LEASES = 3
const CARELESS_RATE = 0.2
const RENEWALS = 8
const DISK_MS = 250

export class Leadership {
  /** Violations that the history does not show: lost votes, and groups without a leader after healing. */
  readonly problems: string[] = []
  readonly #parts: LeadershipParts
  readonly #groups: GroupActor[] = []
  readonly #locks: LockActor[] = []
  /** By replica and group: the highest term seen on the disk. */
  readonly #kept = new Map<string, number>()

  constructor(parts: LeadershipParts) {
    this.#parts = parts
    const { simulator, recorder, plan, random, hosts } = parts
    const { leaseMs, workMs, holdMs } = plan
    const around = { simulator, recorder, leaseMs, workMs, holdMs }
    for (const { name, hosts: seats } of plan.groups) {
      const shared: SharedCount = { acknowledged: 0 }
      for (const seat of seats) this.#groups.push(new GroupActor(hosts[seat] as SimHost, name, shared, around))
    }
    const delayMs = (): number => random.fraction() * random.fraction() * 3 * leaseMs
    for (const { name, hosts: seats } of plan.locks) {
      const guard = this.#guard(name)
      for (const seat of seats)
        this.#locks.push(new LockActor(hosts[seat] as SimHost, name, guard, { ...around, delayMs }))
    }
    for (const actor of [...this.#groups, ...this.#locks]) actor.host.onCrash.push(() => actor.crashed())
  }

  start(): void {
    const { plan } = this.#parts
    for (const actor of this.#groups) this.#keepOpen(actor)
    for (const actor of this.#locks) this.#takeTurns(actor)
    // Their answers rely on the lease alone, so leaders are called only if leases are exclusive.
    if (plan.exclusive) for (const { name } of plan.groups) this.#ask(name)
    for (const actor of this.#locks) this.#repeat(plan.leaseMs / RENEWALS, () => actor.renewed())
    this.#repeat(DISK_MS, () => this.#checkDisks())
  }

  /**
   * Checks, long after healing, that every group with a majority of voters has a leader, if leases are long enough for
   * elections on this network. One late message can still depose a leader, so a successor is given time.
   */
  checkLed({ core, conditions }: NemesisPlan): void {
    const { plan, hosts, membership, simulator } = this.#parts
    if (plan.leaseMs < LEASE_TRIPS * conditions.farMs) return
    const voters = new Voters(membership)
    const needed = majorityOf(voterCount(membership.members.length))
    for (const { name } of plan.groups) {
      const votes = voters.listOf(groupName('group', name)).replicas.filter((replica) => core.includes(replica))
      const actors = this.#groups.filter((actor) => actor.name === name)
      // Candidates leave with hosts that were replaced or removed, and some hosts are never added.
      const hasCandidate = actors.some(({ host: { config, hasLeft, isWaiting } }) => {
        const isThere = !hasLeft && !isWaiting && hosts[config.index]?.config === config
        return isThere && (config.disk === undefined || core.includes(config.index))
      })
      const leads = actors.filter((actor) => actor.leadsNow())
      const sinceMs = simulator.nowUs / 1000 - FAILOVER_LEASES * plan.leaseMs
      if (leads.length === 0 && actors.some(({ lostAtMs }) => lostAtMs > sinceMs)) continue
      if (votes.length >= needed && hasCandidate && leads.length !== 1) {
        this.problems.push(`after healing, ${leads.length} processes lead ${name}`)
      }
    }
  }

  #guard(lock: string): Guard {
    const { recorder, simulator } = this.#parts
    let highest: number | undefined
    const offer = (token: number): void => {
      const accepted = ruleOnToken(token, highest) === 'passes'
      if (accepted) highest = Math.max(token, highest ?? 0)
      recorder.leadership({ type: 'guarded', lock, token, accepted, time: simulator.nowUs / 1000 })
    }
    return { offer }
  }

  get #isOver(): boolean {
    return this.#parts.simulator.nowUs >= this.#parts.durationMs * 1000
  }

  /** Repeats an action at irregular times until the first phase is over. */
  #repeat(meanMs: number, run: () => void): void {
    const { simulator, random } = this.#parts
    simulator.after(meanMs * (0.5 + random.fraction()), () => {
      if (this.#isOver) return
      run()
      this.#repeat(meanMs, run)
    })
  }

  #keepOpen(actor: SeatActor): void {
    const { simulator, random } = this.#parts
    simulator.after(random.fraction() * START_MS, () => {
      actor.open()
      this.#keepOpen(actor)
    })
  }

  /** Campaigns for the lock, and uses it while it is held. The actor releases it. */
  #takeTurns(actor: LockActor): void {
    const { plan, random } = this.#parts
    this.#repeat(plan.holdMs, () => actor.open())
    this.#repeat(plan.holdMs / 4, () => actor.work(random.chance(CARELESS_RATE)))
  }

  /** Sends requests to candidates, mostly to the leader. */
  #ask(group: string): void {
    const { plan, random, simulator } = this.#parts
    const actors = this.#groups.filter(({ name }) => name === group)
    this.#repeat(plan.askMs, () => {
      const leading = actors.filter(({ generation }) => generation > 0)
      const asked = random.pick(leading.length > 0 && random.chance(0.9) ? leading : actors)
      asked.asked(random.chance(0.6) ? 'write' : 'read', simulator.nowUs / 1000)
    })
  }

  /** The term that a voter has on disk must never decrease. */
  #checkDisks(): void {
    for (const { config } of this.#parts.hosts) {
      for (const { key, record } of config.disk?.durableOwn() ?? []) {
        const group = groupOfKey(key)
        if (group === undefined || record.kind !== 'lww') continue
        const slot = `${config.name} ${config.disk?.incarnation} ${config.disk?.restored} ${group}`
        const before = this.#kept.get(slot) ?? 0
        if (record.at < before)
          this.problems.push(`${config.name} went back from ${before} to ${record.at} in ${group}`)
        this.#kept.set(slot, Math.max(before, record.at))
      }
    }
  }
}
