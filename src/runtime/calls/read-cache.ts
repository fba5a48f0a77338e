/** The host of bounded reads (core/requests/bounded-reads.ts): their memory, their clock, and their share of the event loop. */
import { errorFrom } from '../../core/base/shape.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import type { Now } from '../../core/protocol/step.ts'
import {
  BoundedReads,
  type BoundedCall,
  type BoundedReadsHost,
  type EmptiedKeys,
  type ReadResult,
} from '../../core/requests/bounded-reads.ts'
import type { Call, GetCall } from '../../core/requests/coordinator-calls.ts'
import { inBackground } from '../async-context.ts'
import type { System } from '../host-system.ts'
import { keptResultOf, type KeptGet } from './kept-read.ts'
import { RememberedReads } from './remembered-reads.ts'
import { wallClockMs } from '../system/wall-clock.ts'
import { clearTimeout, queueMicrotask, setImmediate, setTimeout } from '../system/timers.ts'

/** A loop of reads that never wait would keep the process from its sockets and timers. */
export const TURN_READS = 2_048
/** Reading ahead leaves the rest of `inFlightMax` to calls. */
const AHEAD_SHARE = 1 / 4

interface ReadCacheConfig {
  readonly system: System
  readonly coordinator: Coordinator
  /** Makes a call whose rights were checked. */
  readonly call: (call: Call) => void
  readonly reply: BoundedReadsHost['reply']
}

/** The wall clock is read only for values that expire. */
class Clocks implements Now {
  monoMs = 0
  readonly #system: System

  constructor(system: System) {
    this.#system = system
  }

  get wallMs(): number {
    return this.#system.run(wallClockMs)
  }
}

export class ReadCache {
  readonly #config: ReadCacheConfig
  readonly #reads: BoundedReads
  readonly #remembered = new RememberedReads()
  readonly #clocks: Clocks
  #readsInTurn = 0
  readonly #nextTurn: BoundedCall[] = []
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Infinity

  constructor(config: ReadCacheConfig) {
    const { coordinator, reply } = config
    const aheadMax = AHEAD_SHARE * coordinator.inFlightMax
    this.#config = config
    this.#clocks = new Clocks(config.system)
    this.#reads = new BoundedReads({ remembered: this.#remembered, coordinator, reply, aheadMax, begin: this.#begin })
  }

  /** A turn may have begun long ago, so its time would not keep the bound. */
  get #now(): Now {
    const { system } = this.#config
    this.#clocks.monoMs = system.monotonicMs() + (system.skippedMs ?? 0)
    return this.#clocks
  }

  read(call: BoundedCall): void {
    if (!this.#fitsTurn()) return void this.#nextTurn.push(call)
    try {
      this.#reads.read(call, this.#now)
    } catch (error) {
      this.#config.reply(call, errorFrom(error))
    }
    this.#arm()
  }

  /** The result of a get, if `read` would give it at once. */
  recall(call: BoundedCall & GetCall): KeptGet | undefined {
    return this.#fitsTurn() ? (this.#reads.recall(call, this.#now)?.result as KeptGet | undefined) : undefined
  }

  /** Counts a read. */
  #fitsTurn(): boolean {
    if (this.#readsInTurn++ === 0) inBackground(() => setImmediate(this.#endTurn), this.#config.system)
    return this.#readsInTurn <= TURN_READS
  }

  wrote(call: Call, result: unknown): void {
    this.#reads.wrote(call, result)
  }

  emptied(keys: EmptiedKeys): void {
    this.#reads.emptied(keys)
  }

  clear(): void {
    this.#remembered.clear()
  }

  readonly #endTurn = (): void => {
    this.#readsInTurn = 0
    for (const call of this.#nextTurn.splice(0)) this.read(call)
  }

  /** The end is handled after the input that the engine is in. */
  readonly #begin: BoundedReadsHost['begin'] = (read, ended) => {
    const { system, call } = this.#config
    const done = (result: ReadResult | Error): void => {
      const kept = result instanceof Error ? result : keptResultOf(result)
      const end = (): void => {
        ended(kept, this.#now)
        this.#arm()
      }
      // An error can come at once, and a loop of retries has to leave time for the sockets.
      inBackground(() => (kept instanceof Error ? setImmediate(end) : queueMicrotask(end)), system)
    }
    call(Object.assign(read, { tag: { done } }))
  }

  #arm(): void {
    const { wakeAtMs } = this.#reads
    if (wakeAtMs >= this.#timerAtMs) return
    clearTimeout(this.#timer)
    this.#timerAtMs = wakeAtMs
    const waitMs = Math.max(1, Math.ceil(wakeAtMs - this.#now.monoMs))
    this.#timer = inBackground(() => setTimeout(this.#tick, waitMs).unref(), this.#config.system)
  }

  readonly #tick = (): void => {
    this.#timerAtMs = Infinity
    this.#reads.tick(this.#now)
    this.#arm()
  }
}
