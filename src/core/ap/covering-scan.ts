/**
 * What both ways of scanning have in common: members are asked until a read quorum of every key's replicas has answered.
 */
import type { Outcome } from '../base/errors.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { Level } from '../model/quorum/level.ts'
import type { Quorum } from '../model/quorum/quorum.ts'
import { choose } from '../model/quorum/tally.ts'
import { CoverQuorum } from '../requests/cover-quorum.ts'
import type { Keyspace } from '../requests/keyspace.ts'
import { Operation } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'

export interface ScanPlan {
  readonly keyspace: Keyspace
  /** All members, as if they were one preference list. */
  readonly list: PreferenceList
  readonly level: Level | undefined
  readonly prefix: string
  readonly after: string
  readonly limit: number
  readonly times: { readonly nowMs: number; readonly timeoutMs: number }
}

export abstract class CoveringScan extends Operation {
  readonly kind = 'scan'
  readonly plan: ScanPlan
  readonly quorum: Quorum

  constructor(plan: ScanPlan) {
    super(plan.list, plan.times)
    this.plan = plan
    this.quorum = new CoverQuorum(plan.keyspace, { level: plan.level })
  }

  /** Sends the request to the members at these positions. */
  protected abstract ask(positions: number, turn: Turn): void

  override get keyspaceName(): string {
    return this.plan.keyspace.name
  }

  override get keyspaceFingerprint(): number {
    return this.plan.keyspace.fingerprint
  }

  override begin(turn: Turn): void {
    if (this.quorum.met(turn.view.usable)) this.#askFurther(turn)
    else this.unavailable(turn)
  }

  override lost(position: number, turn: Turn): void {
    this.failed |= 1 << position
    if (!(this.answered & (1 << position))) this.#askFurther(turn)
  }

  override again(position: number, turn: Turn): void {
    this.ask(1 << position, turn)
  }

  override hedge(turn: Turn): void {
    const positions = turn.view.usable & ~this.answered
    this.failed &= ~positions
    this.ask(positions, turn)
  }

  override outcome(): Outcome {
    return 'none'
  }

  override waitingFor(): string {
    return 'too few replicas answered'
  }

  /** Asks as many more members as the quorum needs. */
  #askFurther(turn: Turn): void {
    const sure = this.answered | this.possible
    const candidates = turn.view.order.filter((position) => !((sure | this.failed) & (1 << position)))
    const more = choose(this.quorum, candidates, sure)
    if (more === undefined) this.outOfReach('too few replicas can be reached', turn)
    else this.ask(more, turn)
  }
}
