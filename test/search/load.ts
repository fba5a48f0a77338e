/** Keeps a steady load on a site before, during and after its events, so that the law Recovers has calls to compare. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { MapOptions } from '../../src/index.ts'
import type { Calls } from './calls.ts'
import { flood } from './flood.ts'
import type { Finding } from './history.ts'
import type { LoadPlan } from './plan.ts'
import {
  allowanceMs,
  isServed,
  judgeDeadlines,
  judgeRecovery,
  judgeTurns,
  medianMsOf,
  TIMEOUT_MS,
  type Attempt,
} from './recovers.ts'
import type { Caller, Site } from './site.ts'

/** The calls of so long a time are compared. */
const WINDOW_MS = 2_000
const KEYS = 100
/** The calls for each process with which rivals show whether they take turns. */
const TURNS = 20

const times = <T>(length: number, make: () => T): T[] => Array.from({ length }, make)

export class Load {
  readonly #site: Site
  readonly #calls: Calls
  readonly #plan: LoadPlan
  readonly #running: () => readonly Caller[]
  readonly #value: Uint8Array
  readonly #attempts: Attempt[] = []
  /** The calls whose process was paused meanwhile. */
  readonly #excused = new Set<Attempt>()
  /** The results of the increments of a CP key. */
  readonly #counts = new Set<unknown>()
  #callers: readonly Caller[] = []
  #before: readonly Attempt[] = []
  #timer: NodeJS.Timeout | undefined
  #troubledAtMs = 0
  #bursts = 0

  /** `running` returns the processes that can call now. */
  constructor(site: Site, calls: Calls, plan: LoadPlan, running: () => readonly Caller[]) {
    this.#site = site
    this.#calls = calls
    this.#plan = plan
    this.#running = running
    this.#value = new Uint8Array(plan.bytes ?? 0)
  }

  /** Judges crowds on the healthy site, starts the load, and resolves once it knows how that is served. */
  async begin(): Promise<void> {
    const site = this.#site
    const { by, everyMs, bytes, map, isFlooded } = this.#plan
    this.#callers = this.#running().filter((_, at, all) => by === undefined || at === by % all.length)
    for (const caller of this.#callers) await this.#call(caller)
    if (bytes === undefined) await this.#judgeCrowds()
    else site.slowMoments++
    if (isFlooded === true) this.#report(await flood(site, this.#callers[0] as Caller, map))
    let turn = 0
    this.#timer = setInterval(() => this.#tick(turn++), everyMs)
    this.#before = await this.#window('before')
    this.#troubledAtMs = site.pods.nowMs
  }

  burst(): Promise<readonly Attempt[]> {
    this.#bursts++
    const callers = this.#callers.filter((caller) => this.#runs(caller))
    return Promise.all(callers.flatMap((caller) => times(this.#plan.crowd, () => this.#call(caller))))
  }

  /** Call it when the last event is over. */
  async end(): Promise<void> {
    const site = this.#site
    const { bytes = 0, everyMs, crowd, bytesPerMs = Infinity } = this.#plan
    const missedMs = site.pods.nowMs - this.#troubledAtMs + this.#bursts * crowd * everyMs
    await sleep(allowanceMs({ missedMs, share: bytes / everyMs / bytesPerMs }))
    const after = await this.#window('after')
    clearInterval(this.#timer)
    await this.#ended(this.#attempts)
    if (bytes > 0) site.slowMoments--
    const hasLeader = this.#plan.map.leader === true
    if (this.#before.every(isServed)) this.#report(judgeRecovery({ before: this.#before, after }, { hasLeader }))
    else site.exceptions.add('overload')
    this.#report(judgeDeadlines(this.#attempts.filter((attempt) => !this.#excused.has(attempt))))
  }

  async #judgeCrowds(): Promise<void> {
    const { pods, plan } = this.#site
    const callers = this.#callers
    const beganAtMs = pods.nowMs
    for (const caller of callers) await this.#call(caller)
    const aloneMs = Math.ceil((pods.nowMs - beganAtMs) / callers.length)
    const about = { aloneMs, isEven: plan.setting.regionMs === undefined }
    const crowd = this.#noted('in a crowd', await this.burst())
    this.#report(judgeTurns(crowd, { ...about, waiting: crowd.length }))
    const first = this.#attempts.length
    const rival = async (caller: Caller): Promise<void> => {
      while (this.#attempts.length - first < TURNS * callers.length) await this.#call(caller)
    }
    await Promise.all([...callers, ...callers].map(rival))
    const rivals = this.#noted('as rivals', this.#attempts.slice(first))
    this.#report(judgeTurns(rivals, { ...about, waiting: 2 * callers.length }))
  }

  /** A call begins whatever has become of the earlier ones. */
  #tick(turn: number): void {
    for (const { name } of this.#callers.filter((one) => !this.#runs(one))) {
      for (const attempt of this.#attempts)
        if (attempt.by === name && attempt.tookMs === Infinity) this.#excused.add(attempt)
    }
    const caller = this.#callers[turn % this.#callers.length] as Caller
    if (this.#runs(caller)) void this.#call(caller)
  }

  #runs({ store }: Caller): boolean {
    return this.#running().some((other) => other.store === store)
  }

  async #window(when: string): Promise<readonly Attempt[]> {
    const first = this.#attempts.length
    await sleep(Math.max(WINDOW_MS, 3 * this.#callers.length * this.#plan.everyMs))
    const attempts = this.#attempts.slice(first)
    await this.#ended(attempts)
    return this.#noted(when, attempts)
  }

  async #ended(attempts: readonly Attempt[]): Promise<void> {
    const isAwaited = ({ tookMs, beganAtMs }: Attempt): boolean =>
      tookMs === Infinity && this.#site.pods.nowMs - beganAtMs < 2 * TIMEOUT_MS
    while (attempts.some(isAwaited)) await sleep(100)
  }

  #noted(when: string, attempts: readonly Attempt[]): readonly Attempt[] {
    const served = `${attempts.filter(isServed).length} of ${attempts.length} served`
    this.#site.pods.note(undefined, `${this.#plan.kind} ${when}: ${served}, median ${medianMsOf(attempts)} ms`)
    return attempts
  }

  #report(finding: Finding | undefined): void {
    if (finding !== undefined) this.#site.report({ ...finding, what: `${this.#plan.kind}: ${finding.what}` })
  }

  async #call(caller: Caller): Promise<Attempt> {
    const { pods } = this.#site
    const attempt: Attempt = { by: caller.name, beganAtMs: pods.nowMs, tookMs: Infinity }
    const end = (): void => void (attempt.tookMs = Math.min(attempt.tookMs, pods.nowMs - attempt.beganAtMs))
    const number = this.#attempts.push(attempt) - 1
    try {
      await caller.machine.run(() => this.#carryOut(caller, number, end))
    } catch (error) {
      attempt.error = `${this.#calls.codeOf(error)}: ${(error as Error).message}`
    }
    end()
    return attempt
  }

  async #carryOut(caller: Caller, number: number, onHeld: () => void): Promise<unknown> {
    const { kind, map: options } = this.#plan
    if (kind === 'crowded lock') return this.#calls.hold(caller, 1, onHeld)
    const map = caller.store.map('load', options as MapOptions)
    if (kind === 'steady reads') return number === 0 ? map.set('page', this.#value) : map.get('page')
    if (kind === 'steady writes') return map.set(`page-${number % KEYS}`, this.#value)
    const count = await map.update('hits', (old = 0) => Number(old) + 1)
    if (options.mode === 'cp' && this.#counts.has(count))
      this.#report({ kind: 'one/linearizable', what: `two increments return ${String(count)}` })
    return this.#counts.add(count)
  }
}
