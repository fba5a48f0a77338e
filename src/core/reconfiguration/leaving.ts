/**
 * How this replica leaves the cluster: when it asks the others for the next stage (membership/departure.ts).
 *
 * It serves until others have taken over everything that it has. If its process is restarted or replaced, that goes on.
 */
import type { Progress } from '../model/membership/additions.ts'
import { departureAt, departureStep, DEPARTURES, type DepartureStep } from '../model/membership/departure.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { Advanced } from '../protocol/message.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { MovingKeys } from '../recovery/moving-keys.ts'
import { SessionRounds, type Copying } from './session-round.ts'
import { StageRequest } from './stage-request.ts'

export interface LeavingConfig {
  /** The index of this replica. */
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'heartbeatMs'>
  readonly antiEntropy: Copying
  /** Asks all others how they are, and gives what `areWhole` needs. */
  readonly askAnew: () => number
  /** Whether all replicas have what they should have, and the others have said so since they were asked. */
  readonly areWhole: (asked: number) => boolean
  readonly moving: () => MovingKeys
  /** Whether a member can be reached. */
  readonly usable: (member: number, nowMs: number) => boolean
  /** Whose hints this replica has, as a set. */
  readonly hints: { readonly owners: number }
}

export class Leaving {
  readonly #config: LeavingConfig
  readonly #request: StageRequest
  /** Since when enough others have stored the stage. */
  #knownAtMs: number | undefined
  #asked: number | undefined
  #askAtMs = -Infinity
  /** After them, the heirs have what this replica had a moment ago. */
  readonly #copying: SessionRounds

  constructor(config: LeavingConfig) {
    this.#config = config
    this.#copying = new SessionRounds(config)
    const steps = config.membership.members[config.index]?.leaves ?? 0
    const present = DEPARTURES[steps] as Progress
    this.#request = new StageRequest(config, present)
    this.#request.ask(present)
  }

  tick({ monoMs }: Now, step: Step): void {
    this.#advance(monoMs)
    this.#request.tick(monoMs, step)
    step.wakeAt = Math.min(step.wakeAt, monoMs + this.#request.intervalMs)
  }

  /** A member has stored a stage. */
  answered(answer: Advanced, member: number): void {
    this.#request.answered(answer, member)
  }

  #advance(nowMs: number): void {
    const { isConfirmed, drainMs, stage } = this.#request
    switch (departureStep(stage)) {
      case 'leaving':
        if (isConfirmed && this.#areWhole(nowMs) && this.#copying.areDone(nowMs)) this.#ask('placed')
        return
      case 'placed':
        if (!this.#isKnown) return
        // Most calls that were begun before end by themselves in this time.
        this.#knownAtMs ??= nowMs
        if (nowMs >= this.#knownAtMs + drainMs) this.#ask('closed')
        return
      case 'closed':
        if (this.#isKnown) this.#ask('gathering')
        return
      case 'gathering':
        // They answer when they have everything. One that is away recovers its share when it is back.
        if (this.#request.confirmed !== 0 && this.#haveAnswered(nowMs)) this.#ask('joined')
        return
      case 'joined':
        if (isConfirmed) this.#ask('emptied')
        return
      case 'emptied':
        // The others have delivered all hints for this replica, and this one those for others.
        if (isConfirmed && this.#config.hints.owners === 0) this.#request.ask('removed')
        return
      case undefined:
    }
  }

  #ask(step: DepartureStep): void {
    this.#request.ask(departureAt(step))
  }

  /** Whether enough others have stored that keys have moved. */
  get #isKnown(): boolean {
    const { index, membership, moving } = this.#config
    const { confirmed } = this.#request
    return (
      confirmed !== 0 && moving().isKnownTo(confirmed | (1 << index)) && (membership.members[index]?.leaves ?? 0) > 0
    )
  }

  /** Whether all others that can be reached have stored the stage. */
  #haveAnswered(nowMs: number): boolean {
    const { index, membership, usable } = this.#config
    const { confirmed } = this.#request
    return membership.members.every(({ isJoining }, member) => {
      return member === index || isJoining === true || (confirmed & (1 << member)) !== 0 || !usable(member, nowMs)
    })
  }

  #areWhole(nowMs: number): boolean {
    const { askAnew, areWhole, options } = this.#config
    if (this.#asked !== undefined && areWhole(this.#asked)) return true
    if (nowMs < this.#askAtMs) return false
    const asked = askAnew()
    this.#asked ??= asked
    this.#askAtMs = nowMs + options.heartbeatMs
    return false
  }
}
