/**
 * How this replica joins a cluster to which it was added: when it asks the others for the next stage
 * (membership/additions.ts).
 *
 * It first copies the keys that it will hold, while calls go on without it. Then there is little left to gather when it takes the
 * place of others, and keys tolerate one failure less only for a moment. From then on it waits for no member that cannot be reached,
 * if enough others know.
 */
import type { Membership } from '../model/membership/membership.ts'
import type { Advanced } from '../protocol/message.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { MovingKeys } from '../recovery/moving-keys.ts'
import { SessionRounds, type Copying } from './session-round.ts'
import { StageRequest } from './stage-request.ts'

export interface JoiningConfig {
  /** The index of this replica. */
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'heartbeatMs'>
  readonly antiEntropy: Copying
  /** Whether no other member recovers lost data: this replica will need them to gather what it lacks. */
  readonly othersAreWhole: () => boolean
  readonly moving: () => MovingKeys
  /** Gathers that. Returns whether it has everything. */
  readonly gather: (now: Now, step: Step) => boolean
  /** It begins to serve. */
  readonly joined: () => void
}

export class Joining {
  readonly #config: JoiningConfig
  readonly #request: StageRequest
  readonly #copying: SessionRounds
  /** When the calls that were begun with the earlier members have had some time to end. */
  #drainedAtMs: number | undefined

  constructor(config: JoiningConfig) {
    this.#config = config
    this.#copying = new SessionRounds(config)
    this.#request = new StageRequest(config, 'known')
  }

  /** Whether all is done. */
  get isOver(): boolean {
    return this.#request.stage === 'joined' && this.#request.isConfirmed
  }

  tick(now: Now, step: Step): void {
    const nowMs = now.monoMs
    const request = this.#request
    if (request.stage !== 'joined' && this.#hadJoined) this.#join()
    if (request.stage === 'known') {
      if (this.#hasCopied(nowMs) && this.#config.othersAreWhole()) request.ask('placed')
    } else if (this.#isKnown) this.#advance(now, step)
    if (this.isOver) return
    if (request.stage !== 'known') request.tick(nowMs, step)
    step.wakeAt = Math.min(step.wakeAt, nowMs + request.intervalMs)
  }

  /** A member has stored a stage. */
  answered(answer: Advanced, member: number): void {
    this.#request.answered(answer, member)
  }

  /** Whether enough others have stored that keys are placed here. */
  get #isKnown(): boolean {
    const { index, membership, moving } = this.#config
    const { confirmed } = this.#request
    return confirmed !== 0 && membership.members[index]?.isOpening === true && moving().isKnownTo(confirmed)
  }

  #advance(now: Now, step: Step): void {
    if (this.#request.stage === 'placed') {
      this.#drainedAtMs ??= now.monoMs + this.#request.drainMs
      if (now.monoMs >= this.#drainedAtMs) this.#request.ask('closed')
    } else if (this.#request.stage === 'closed' && this.#config.gather(now, step)) this.#join()
  }

  #join(): void {
    this.#config.joined()
    this.#request.ask('joined')
  }

  /**
   * Whether others know that this replica has joined. An earlier process had everything then, and ended before all of them knew. If
   * its data is lost since, it recovers like any other.
   */
  get #hadJoined(): boolean {
    const { index, membership } = this.#config
    const { isJoining, isOpening } = membership.members[index] ?? {}
    return isJoining !== true && isOpening !== true
  }

  /**
   * Whether this replica has what the others had a moment ago. One that was restarted after the others had placed keys here does
   * not copy first.
   */
  #hasCopied(nowMs: number): boolean {
    const { index, membership } = this.#config
    return membership.members[index]?.isJoining !== true || this.#copying.areDone(nowMs)
  }
}
