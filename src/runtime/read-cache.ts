/** The host of bounded reads (core/requests/bounded-reads.ts): their memory, their clock, and their share of the event loop. */
import { LRUCache } from 'lru-cache'
import { errorFrom } from '../core/base/shape.ts'
import type { Coordinator } from '../core/coordinator/coordinator.ts'
import { versionsOf } from '../core/model/records/merge.ts'
import type { StoredRecord } from '../core/model/records/record.ts'
import type { Now } from '../core/protocol/step.ts'
import {
  BoundedReads,
  type BoundedCall,
  type BoundedReadsHost,
  type ReadResult,
  type Remembered,
} from '../core/requests/bounded-reads.ts'
import type { Call } from '../core/requests/coordinator-calls.ts'
import { inBackground } from './async-context.ts'
import type { System } from './host-system.ts'
import { keptCopyOf, keptSizeOf } from './kept-values.ts'
import { wallClockMs } from './system/wall-clock.ts'

const CACHE_BYTES = 32 * 1024 * 1024
/** A record without its values, a receipt, and their entry. */
const OVERHEAD_BYTES = 1_500
/** A loop of reads that never wait would keep the process from its sockets and timers. */
const TURN_READS = 1_024
/** Reading ahead leaves the rest of `inFlightMax` to calls. */
const AHEAD_SHARE = 1 / 4

interface ReadCacheConfig {
  readonly system: System
  readonly coordinator: Coordinator
  /** Makes a call whose rights were checked. */
  readonly call: (call: Call) => void
  readonly reply: BoundedReadsHost['reply']
}

export class ReadCache {
  readonly #config: ReadCacheConfig
  readonly #reads: BoundedReads
  readonly #remembered = new LRUCache<string, Remembered>({ maxSize: CACHE_BYTES, sizeCalculation: sizeOf })
  readonly #clocks = { monoMs: 0, wallMs: 0 }
  #readsInTurn = 0
  readonly #nextTurn: BoundedCall[] = []
  #timer: NodeJS.Timeout | undefined
  #timerAtMs = Infinity

  constructor(config: ReadCacheConfig) {
    const { coordinator, reply } = config
    const aheadMax = AHEAD_SHARE * coordinator.inFlightMax
    this.#config = config
    this.#reads = new BoundedReads({ remembered: this.#remembered, coordinator, reply, aheadMax, begin: this.#begin })
  }

  /** A turn may have begun long ago, so its time would not keep the bound. */
  get #now(): Now {
    const { system } = this.#config
    this.#clocks.monoMs = system.monotonicMs() + (system.skippedMs ?? 0)
    return this.#clocks
  }

  read(call: BoundedCall): void {
    if (this.#readsInTurn++ === 0) inBackground(() => setImmediate(this.#endTurn), this.#config.system)
    if (this.#readsInTurn > TURN_READS) return void this.#nextTurn.push(call)
    if (call.kind === 'register-get') this.#config.system.run(this.#readWallClock)
    try {
      this.#reads.read(call, this.#now)
    } catch (error) {
      this.#config.reply(call, errorFrom(error))
    }
    this.#arm()
  }

  wrote(call: Call, result: unknown): void {
    this.#reads.wrote(call, result)
  }

  clear(): void {
    this.#remembered.clear()
  }

  readonly #readWallClock = (): void => void (this.#clocks.wallMs = wallClockMs())

  readonly #endTurn = (): void => {
    this.#readsInTurn = 0
    for (const call of this.#nextTurn.splice(0)) this.read(call)
  }

  /** The end is handled after the input that the engine is in. */
  readonly #begin: BoundedReadsHost['begin'] = (read, ended) => {
    const { system, call } = this.#config
    const done = (result: ReadResult | Error): void => {
      const kept = result instanceof Error ? result : withOwnBytes(result)
      const end = (): void => {
        this.#readWallClock()
        ended(kept, this.#now)
        this.#arm()
      }
      // An error can come at once, and a loop of retries has to leave time for the sockets.
      inBackground(() => (kept instanceof Error ? setImmediate(end) : queueMicrotask(end)), system)
    }
    call({ ...read, tag: { done } })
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

function sizeOf({ result }: Remembered, name: string): number {
  const versions: readonly { value: Uint8Array | null | undefined }[] =
    result.kind === 'get' ? versionsOf(result.record) : [result]
  return versions.reduce((sum, { value }) => sum + keptSizeOf(value?.length ?? 0), OVERHEAD_BYTES + 2 * name.length)
}

/** Values are views of frames or of the storage's memory, which they would keep alive. */
function withOwnBytes(result: ReadResult): ReadResult {
  if (result.kind === 'get') return { kind: 'get', receipt: result.receipt, record: copyOf(result.record) }
  // The fast path's results have getters, which a spread would miss.
  const { kind, value, revision, expires, receipt } = result
  return withOwnValue({ kind, value, revision, expires, receipt })
}

function copyOf(record: StoredRecord | undefined): StoredRecord | undefined {
  if (record?.kind === 'dotted') return { ...record, siblings: record.siblings.map(withOwnValue) }
  return record?.kind === 'lww' ? withOwnValue(record) : record
}

function withOwnValue<Holder extends { readonly value: Uint8Array | null | undefined }>(holder: Holder): Holder {
  if (holder.value === null || holder.value === undefined) return holder
  return { ...holder, value: keptCopyOf(holder.value) }
}
