/**
 * Has the other members store a stage of this one, which is being added or leaves (membership/additions.ts).
 */
import type { Progress } from '../model/membership/additions.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { Advanced } from '../protocol/message.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Step } from '../protocol/step.ts'

export interface StageRequestConfig {
  /** The index of this replica. */
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'heartbeatMs'>
}

const REPEAT_BEATS = 0.25
/** For so many heartbeats after keys have moved, calls that were begun before may end. The rest begins anew. */
const DRAIN_BEATS = 1

export class StageRequest {
  readonly #config: StageRequestConfig
  #stage: Progress
  #confirmed = 0
  #sendAtMs = -Infinity
  #lastId = 0
  /** Requests from this id on are about the stage. */
  #firstId = 0

  /** @param stage The one that is known already. Nothing is sent before `ask`. */
  constructor(config: StageRequestConfig, stage: Progress) {
    this.#config = config
    this.#stage = stage
  }

  get stage(): Progress {
    return this.#stage
  }

  /** The members that have stored it, as a set of indexes. */
  get confirmed(): number {
    return this.#confirmed
  }

  /** Whether all others have stored it. */
  get isConfirmed(): boolean {
    const { index, membership } = this.#config
    return membership.members.every(({ isRemoved }, member) => {
      return member === index || isRemoved === true || (this.#confirmed & (1 << member)) !== 0
    })
  }

  /** The interval in which unanswered requests are repeated. */
  get intervalMs(): number {
    return REPEAT_BEATS * this.#config.options.heartbeatMs
  }

  /** How long calls that were begun before a stage have to end by themselves. */
  get drainMs(): number {
    return DRAIN_BEATS * this.#config.options.heartbeatMs
  }

  ask(stage: Progress): void {
    this.#stage = stage
    this.#confirmed = 0
    this.#firstId = this.#lastId + 1
    this.#sendAtMs = -Infinity
  }

  /** A member has stored a stage. */
  answered({ id }: Advanced, member: number): void {
    if (id >= this.#firstId && id <= this.#lastId && member >= 0) this.#confirmed |= 1 << member
  }

  tick(nowMs: number, step: Step): void {
    if (this.isConfirmed || nowMs < this.#sendAtMs) return
    const { index, membership } = this.#config
    this.#sendAtMs = nowMs + this.intervalMs
    const id = ++this.#lastId
    for (const [member, { isRemoved }] of membership.members.entries()) {
      const isAsked = member !== index && isRemoved !== true && (this.#confirmed & (1 << member)) === 0
      if (isAsked) step.send(member, { kind: 'advance', id, stage: this.#stage })
    }
  }
}
