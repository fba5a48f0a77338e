/** Makes the calls of a story, each through another process, and reports what it finds. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { QuorateError, Store } from '../../src/index.ts'
import type { Calls } from './calls.ts'
import type { Exception } from './history.ts'
import type { Story } from './plan.ts'
import { QUIET_MS } from './served.ts'
import type { Caller, Site } from './site.ts'

export interface Stage {
  readonly site: Site
  readonly calls: Calls
  /** The processes that can call now. */
  readonly callers: () => readonly Caller[]
}

/** A call without an `error` that is not `ok` has ended with its process, or has found none. */
export type Told<Value> =
  | { readonly isOk: true; readonly value: Value }
  | { readonly isOk: false; readonly error?: QuorateError }

/** Calls time out sooner, unless their process is killed or paused. */
const CALL_MS = 12_000
const ROUNDS = 8

export class Teller {
  readonly stage: Stage
  readonly #endsAtMs: number
  readonly #eventsAtMs: readonly number[]
  #turn: number

  constructor({ first, forMs }: Story, stage: Stage) {
    this.stage = stage
    this.#turn = first
    this.#eventsAtMs = stage.site.plan.steps.filter((step) => 'at' in step).map(({ atMs }) => this.nowMs + atMs)
    this.#endsAtMs = this.nowMs + forMs
  }

  get nowMs(): number {
    return this.stage.site.pods.nowMs
  }

  get leftMs(): number {
    return Math.max(0, this.#endsAtMs - this.nowMs)
  }

  /** Whether an event begins within `aheadMs`, or began no more than `behindMs` ago. Stories begin with the plan. */
  isNearEvent({ aheadMs, behindMs }: { readonly aheadMs: number; readonly behindMs: number }): boolean {
    const { nowMs } = this
    return this.#eventsAtMs.some((atMs) => atMs - aheadMs <= nowMs && nowMs <= atMs + behindMs)
  }

  /** Whether nothing has changed since well before this time, and every process reaches every member. */
  isHealthySince(fromMs: number): boolean {
    const { site, calls, callers } = this.stage
    const reachesAll = ({ machine, store }: Caller): boolean =>
      machine.run(() => store.members().every(({ state, refuses }) => state === 'reachable' && refuses.length === 0))
    const isQuiet = fromMs - calls.served.changedAtMs >= QUIET_MS && !site.isDisturbed({ fromMs, toMs: this.nowMs })
    return isQuiet && !site.isSlow && site.controller.isDone && callers().every(reachesAll)
  }

  /** Spreads rounds over the time that is left. */
  async inRounds(play: (round: number) => Promise<void>): Promise<void> {
    for (let round = 0; round < ROUNDS && this.leftMs > 0; round++) {
      await sleep(this.leftMs / (ROUNDS - round + 1))
      await play(round)
    }
  }

  /** Without a `text`, the call is left out of the timeline. */
  async call<Value>(text: string, work: (store: Store) => Promise<Value>, by?: Caller): Promise<Told<Value>> {
    const { site, calls, callers } = this.stage
    const caller = by ?? callers()[this.#turn++ % callers().length]
    if (caller === undefined) return { isOk: false }
    calls.ofStories++
    const made = caller.machine
      .run(async () => work(caller.store))
      .then(
        (value): Told<Value> => ({ isOk: true, value }),
        (error: QuorateError): Told<Value> => ({ isOk: false, error }),
      )
    const told = await Promise.race([made, sleep<Told<Value>>(CALL_MS, { isOk: false })])
    const result = told.isOk
      ? typeof told.value === 'object'
        ? 'ok'
        : JSON.stringify(told.value)
      : told.error && calls.codeOf(told.error)
    if (text !== '') site.pods.note(caller, `${text} -> ${result ?? (told.isOk ? 'nothing' : 'no end')}`)
    return told
  }

  /** Reports a finding, unless the run may have lost a quorum's data or has several clusters, or this exception applies. */
  report(kind: string, what: string, exception?: Exception | false): void {
    const { site } = this.stage
    const lacksData = site.mayHaveLostQuorum || site.runsWithoutVolumes
    const excuse = site.hasBlindCluster ? 'blind' : lacksData ? 'harmed' : exception
    if (excuse) site.excuse(excuse)
    else site.report({ kind, what })
  }
}
