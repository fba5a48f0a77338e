/**
 * Keeps the writes of one key in the order of their calls while handles open.
 *
 * Each set of options opens by itself, so a write through an open handle would overtake one through a new handle. A write whose
 * handle opens therefore joins a queue, and so does each later write of its keys. A write leaves the queue as soon as it has begun, and
 * `WriteOrder` takes over from there. When a write has waited for half of its time, all those of its keyspace start whose
 * handles are open.
 */
import { bound } from '../../runtime/async-context.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import type { DeferredWrites } from '../../runtime/calls/write-backlog.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import { clearTimeout, performance, setTimeout } from '../../runtime/system/timers.ts'
import { afterOpening, type CallOptions, type DefaultTimeouts } from './call-options.ts'
import { abortedWrite } from './call-queues.ts'
import { WAIT_SHARE, type WriteOrder } from './write-order.ts'

/** The keys of one write. */
export interface WrittenKeys {
  readonly keyspace: string
  readonly keys: readonly string[]
}

type Limits = CallOptions & { readonly timeouts: DefaultTimeouts }

/** The place of one write. It keeps that place until those ahead have left, even if the write has failed. */
interface QueuedWrite extends WrittenKeys {
  /** Whether the function of an update of one of its keys was running at the call. */
  readonly isInFunction: boolean
  /** The number of writes directly ahead, and the writes directly behind. */
  ahead: number
  readonly behind: QueuedWrite[]
  /** Set while its handle is open and it waits for those ahead. */
  start: (() => void) | undefined
  /** Whether its write has begun or failed. */
  isOver: boolean
}

export class OpeningOrder implements DeferredWrites {
  readonly #gate: CallGate
  readonly #orderOf: (keyspace: string) => WriteOrder
  /** In the order of the calls. */
  readonly #queue = new Set<QueuedWrite>()
  /** By keyspace and key: the latest write in the queue. */
  readonly #last = new Map<string, Map<string, QueuedWrite>>()
  #held = 0
  #isStarting = false

  constructor(gate: CallGate, orderOf: (keyspace: string) => WriteOrder) {
    this.#orderOf = orderOf
    this.#gate = gate
  }

  isIdle(keyspace: string): boolean {
    return this.#last.size === 0 || !this.#last.has(keyspace)
  }

  /** Whether an earlier write of one of the keys has not begun. */
  holds({ keyspace, keys }: WrittenKeys): boolean {
    const last = this.#last.get(keyspace)
    return last !== undefined && this.#gate.isCallable && keys.some((key) => last.has(key))
  }

  /** Queues a write that waits for this opening by itself. */
  track(written: WrittenKeys, opening: Promise<unknown>, limits: Limits, outcome: Promise<unknown>): void {
    const queued = this.#take(written)
    const end = (): void => this.#end(queued)
    // The write waits in the same way, so it goes on just before this.
    afterOpening(opening, limits, limits.timeouts, async () => end()).catch(end)
    outcome.catch(end)
  }

  /** As `afterOpening`, but `run` also waits for the earlier writes of the keys to begin. An open handle needs no promise. */
  inTurn<Opened, Out>(
    written: WrittenKeys,
    opening: Opened | Promise<Opened>,
    limits: Limits,
    run: (opened: Opened, leftMs: number) => Promise<Out>,
  ): Promise<Out> {
    const { signal, timeouts, timeoutMs = timeouts.handleMs } = limits
    const queued = this.#take(written)
    const write = (opened: Opened, leftMs: number): Promise<Out> =>
      queued.ahead === 0 || signal?.aborted === true
        ? this.#begin(queued, () => run(opened, leftMs))
        : this.#hold(queued, signal, leftMs, (ms) => run(opened, ms))
    if (!(opening instanceof Promise)) return write(opening, timeoutMs)
    const outcome = afterOpening(opening, limits, timeouts, write)
    outcome.catch(() => this.#end(queued))
    return outcome
  }

  /** A read does not wait for the opening of another handle. */
  precede(): void {}

  startAll(): void {
    // A large `setMany` asks for this as it begins, and the writes behind it must not come first.
    if (!this.#isStarting) for (const queued of this.#queue) queued.start?.()
  }

  #startAllOf(keyspace: string): void {
    for (const queued of this.#queue) if (queued.keyspace === keyspace) queued.start?.()
  }

  #take({ keyspace, keys }: WrittenKeys): QueuedWrite {
    const order = this.#orderOf(keyspace)
    const isInFunction = keys.some((key) => order.isInFunction(key))
    const queued: QueuedWrite = { keyspace, keys, isInFunction, ahead: 0, behind: [], start: undefined, isOver: false }
    const last = this.#last.get(keyspace) ?? new Map<string, QueuedWrite>()
    for (const key of keys) {
      const earlier = last.get(key)
      last.set(key, queued)
      if (earlier === undefined || earlier === queued || earlier.behind.at(-1) === queued) continue
      earlier.behind.push(queued)
      queued.ahead++
    }
    this.#last.set(keyspace, last)
    this.#queue.add(queued)
    return queued
  }

  #begin<Out>(queued: QueuedWrite, write: () => Promise<Out>): Promise<Out> {
    const outcome = this.#run(queued, write)
    this.#end(queued)
    return outcome
  }

  async #run<Out>({ keyspace, isInFunction }: QueuedWrite, write: () => Promise<Out>): Promise<Out> {
    const wasStarting = this.#isStarting
    this.#isStarting = true
    try {
      return isInFunction ? write() : this.#orderOf(keyspace).asEarlierCall(write)
    } finally {
      this.#isStarting = wasStarting
    }
  }

  #hold<Out>(
    queued: QueuedWrite,
    signal: AbortSignal | undefined,
    leftMs: number,
    write: (leftMs: number) => Promise<Out>,
  ): Promise<Out> {
    const endsAtMs = performance.now() + leftMs
    if (this.#held++ === 0) this.#gate.deferredWrites.add(this)
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        clearTimeout(timer)
        removeAbortListener?.()
        queued.start = undefined
        queued.isOver = true
        if (--this.#held === 0) this.#gate.deferredWrites.delete(this)
      }
      const abort = (): void => {
        leave()
        reject(abortedWrite({ isSent: false }))
      }
      const timer = setTimeout(() => this.#startAllOf(queued.keyspace), WAIT_SHARE * leftMs)
      const removeAbortListener = signal && onAbort(signal, abort)
      queued.start = bound(() => {
        leave()
        resolve(this.#run(queued, () => write(Math.max(1, Math.ceil(endsAtMs - performance.now())))))
      })
    })
  }

  /** Starts the writes that have waited only for this one, and then those behind them. */
  #end(ended: QueuedWrite): void {
    ended.isOver = true
    if (ended.ahead > 0 || !this.#queue.has(ended)) return
    const leading = [ended]
    for (const queued of leading) {
      queued.start?.()
      if (!queued.isOver) continue
      this.#forget(queued)
      for (const next of queued.behind) if (--next.ahead === 0) leading.push(next)
    }
  }

  #forget(queued: QueuedWrite): void {
    const last = this.#last.get(queued.keyspace)
    for (const key of queued.keys) if (last?.get(key) === queued) last.delete(key)
    if (last?.size === 0) this.#last.delete(queued.keyspace)
    this.#queue.delete(queued)
  }
}
