/**
 * The calls of this process that are served one after the other on a key. Each key has one queue, which is bounded and
 * served in rounds. A call leaves it when its time is up or its signal aborts.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { CallContext } from '../../runtime/async-context.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import type { Allowance } from './call-options.ts'
import { Line, type Place } from './line.ts'
import { clearTimeout, performance, setImmediate, setTimeout } from '../../runtime/system/timers.ts'

/** A queue takes this multiple of `inFlightMax`, since its calls cost the replicas nothing while they wait. */
export const QUEUED_PER_IN_FLIGHT = 8
/** The share of its timeout that counts as little time. */
const SHED_SHARE = 1 / 4
const FUNCTIONS_MS_MIN = 10

export type CallQueue = Line<QueuedCall>

export abstract class QueuedCall<Out = unknown> {
  readonly allowance: Allowance
  readonly promise: Promise<Out>
  isOver = false
  /** Whether a write with its change is under way. */
  isSent = false
  #resolve!: (out: Out) => void
  #reject!: (error: unknown) => void
  #queue: CallQueue | undefined
  #place: Place<QueuedCall> | undefined
  /** Only a call that has to wait needs it. */
  #context: CallContext | undefined
  #timer: NodeJS.Timeout | undefined
  #removeAbortListener: (() => void) | undefined

  constructor(allowance: Allowance) {
    this.allowance = allowance
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  /**
   * Runs one round for this call, which is the first of the queue, and for those behind it that can share the round.
   */
  abstract serve(queue: CallQueue): Promise<void>

  enter(queue: CallQueue, { waits }: { readonly waits: boolean }): void {
    this.#queue = queue
    this.#place = queue.add(this as QueuedCall)
    if (waits) this.beginWaiting()
  }

  /** Call it in the caller's async context. */
  beginWaiting(): void {
    this.#context = new CallContext()
    this.watch()
  }

  /** Gives up its place. It ends when its time is up. */
  leave(): void {
    if (this.#place !== undefined) this.#queue?.delete(this.#place)
  }

  /** Runs `work` in the caller's async context. */
  run<Result>(work: () => Result): Result {
    return this.#context === undefined ? work() : this.#context.run(work)
  }

  /** From now on the call ends by itself at its timeout or signal. */
  watch(): void {
    if (this.isOver || this.#timer !== undefined) return
    const { signal, leftMs } = this.allowance
    if (signal?.aborted === true) return this.reject(abortedWrite(this))
    if (leftMs <= 0) return this.reject(lateWrite(this))
    this.#removeAbortListener = signal && onAbort(signal, () => this.reject(abortedWrite(this)))
    this.#timer = setTimeout(() => {
      this.unwatch()
      this.watch()
    }, Math.ceil(leftMs))
  }

  /** For a step that has the call's own timeout and signal, and whose error says more. */
  unwatch(): void {
    clearTimeout(this.#timer)
    this.#removeAbortListener?.()
    this.#timer = this.#removeAbortListener = undefined
  }

  resolve(out: Out): void {
    this.#end()
    this.#resolve(out)
  }

  reject(error: unknown): void {
    this.#end()
    this.#reject(error)
  }

  /** Ends as these steps do, which obey the call's timeout and signal. */
  async follow(steps: () => Promise<Out>): Promise<void> {
    this.unwatch()
    try {
      this.resolve(await this.run(steps))
    } catch (error) {
      this.reject(error)
    }
  }

  #end(): void {
    this.isOver = true
    this.unwatch()
    this.leave()
  }
}

export class CallQueues {
  readonly #queues = new Map<string, CallQueue>()
  readonly #emptied: (key: string) => void

  constructor(emptied: (key: string) => void) {
    this.#emptied = emptied
  }

  has(key: string): boolean {
    return this.#queues.size > 0 && (this.#queues.get(key)?.size ?? 0) > 0
  }

  some(key: string, holds: (call: QueuedCall) => boolean): boolean {
    return this.#queues.get(key)?.some(holds) === true
  }

  add<Out>(key: string, call: QueuedCall<Out>, { inFlightMax }: { readonly inFlightMax: number }): Promise<Out> {
    const known = this.#queues.get(key)
    if (known === undefined) {
      const queue = new Line<QueuedCall>()
      this.#queues.set(key, queue)
      call.enter(queue, { waits: false })
      void this.#serve(key, queue, call as QueuedCall)
    } else if (known.size < QUEUED_PER_IN_FLIGHT * inFlightMax) call.enter(known, { waits: true })
    // Deferred, so that a tight retry loop lets the process read its sockets.
    else setImmediate((error) => call.reject(error), tooManyWrites(known.size))
    return call.promise
  }

  async #serve(key: string, queue: CallQueue, first: QueuedCall): Promise<void> {
    try {
      while (queue.first === first) await first.serve(queue)
    } catch (error) {
      first.reject(error)
    }
    if (queue.size > 1 && first.allowance.leftMs < 1) shed(queue)
    const next = queue.first
    if (next !== undefined) return void next.run(() => this.#serve(key, queue, next))
    this.#queues.delete(key)
    this.#emptied(key)
  }
}

/**
 * After a timeout, passes over the calls that have little time left, if others have more. Under overload every round
 * would otherwise be spent on a call that cannot see its end.
 */
function shed(queue: CallQueue): void {
  const late = queue.leading(({ allowance }) => allowance.leftMs <= SHED_SHARE * allowance.timeoutMs)
  if (late.length < queue.size) for (const call of late) call.leave()
}

/** The functions of a round get twice the time of one of its steps. Slower ones are left to the next round. */
export function functionsEndAtMs(stepMs: number): number {
  return performance.now() + Math.max(FUNCTIONS_MS_MIN, 2 * stepMs)
}

/** The result, or `undefined` if it comes later. */
export function until<T>(atMs: number, result: Promise<T>): Promise<T | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, Math.max(0, atMs - performance.now()), undefined)
    void result.then(resolve).finally(() => clearTimeout(timer))
  })
}

interface Progress {
  readonly isSent: boolean
}

export function abortedWrite({ isSent }: Progress): QuorateError {
  const message = `the signal of the call was aborted${isSent ? '' : '; nothing was written'}`
  return new QuorateError('QUORATE_ABORTED', message, isSent ? { outcome: 'unknown', retry: 'safe' } : {})
}

function lateWrite({ isSent }: Progress): QuorateError {
  const message = isSent
    ? 'too few replicas stored the write in time'
    : 'the call did not get its turn in time, since the key is busy or its replicas are slow; nothing was written'
  return new QuorateError('QUORATE_TIMEOUT', message, { outcome: isSent ? 'unknown' : 'none', retry: 'safe' })
}

export function tooManyWrites(count: number): QuorateError {
  const message = `${count} calls of this process wait for the key already: try later, or raise inFlightMax; nothing was sent`
  return new QuorateError('QUORATE_OVERLOADED', message, { retry: 'safe' })
}
