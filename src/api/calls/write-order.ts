/**
 * Keeps the writes of this process on one key in the order of their calls.
 *
 * A write can be overtaken if it reads first, or if a later one reaches another replica first. So later ones wait here,
 * unless they commute with it or keep their order in another way. All start when one has waited for half of its time. A
 * call that is made while a function of the key runs does not wait, since the function may wait for it.
 */
import { bound } from '../../runtime/async-context.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import type { DeferredWrites } from '../../runtime/calls/write-backlog.ts'
import type { Allowance } from './call-options.ts'
import { abortedWrite, CallQueues, type QueuedCall } from './call-queues.ts'
import { SharedRounds } from './shared-rounds.ts'
import { clearTimeout, queueMicrotask, setTimeout } from '../../runtime/system/timers.ts'

/** The earlier writes for which a call need not wait. */
export interface WriteKind {
  /** Those in the queue of its key. */
  readonly joinsQueue?: true
  /** Those that are under way in this group. */
  readonly group?: string
  /**
   * The elements or fields that it changes. Within its group, it waits for the writes of those that have another
   * effect.
   */
  readonly parts?: readonly string[]
  readonly effect?: unknown
}

/** The writes that are under way for one key. */
interface UnderWay {
  group: string | undefined
  count: number
  parts: Map<string, { effect: unknown; count: number }> | undefined
}

export const QUEUED: WriteKind = { joinsQueue: true }
/** The group or the effect of writes that conflict, and have started early. All later ones wait for them. */
const MIXED = 'mixed'
const NO_PARTS: readonly string[] = []

/** `overdue`: a write of the key has waited for its share of its time. */
type StartCause = 'released' | 'overdue'

interface Waiter {
  readonly kind: WriteKind
  readonly start: (cause: StartCause) => void
}

/** A write waits for earlier ones for at most this share of its time. */
export const WAIT_SHARE: number = 1 / 2

export class WriteOrder implements DeferredWrites {
  readonly queues: CallQueues = new CallQueues((key) => this.#advance(key))
  /** Transactions whose functions run outside a round, and the updates that follow them. */
  readonly sharing: SharedRounds = new SharedRounds()
  readonly #gate: CallGate
  readonly #waitersMax: number
  /** The recorded writes that are in no queue. */
  readonly #underWay = new Map<string, UnderWay>()
  readonly #waiting = new Map<string, Set<Waiter>>()
  #isEarlierCall = false

  constructor(gate: CallGate, { inFlightMax }: { readonly inFlightMax: number }) {
    this.#gate = gate
    this.#waitersMax = inFlightMax
  }

  /** Whether a call has to `wait`. Otherwise the caller starts it. */
  mustWait(key: string, kind: WriteKind): boolean {
    const waiters = this.#waiting.size === 0 ? 0 : (this.#waiting.get(key)?.size ?? 0)
    if ((waiters === 0 && !this.#isBehind(key, kind)) || !this.#gate.isCallable) return false
    if (waiters < this.#waitersMax && !this.isInFunction(key)) return true
    this.#startAllOf(key)
    return false
  }

  /** Whether a write of the key could have to wait. */
  isBusy(key: string): boolean {
    return this.#waiting.has(key) || this.#underWay.has(key) || this.queues.has(key)
  }

  isInFunction(key: string): boolean {
    if (this.#isEarlierCall) return false
    // Only its first key orders a transaction.
    return (
      this.queues.some(key, runsFunction) ||
      this.sharing.users.some(key, (call) => call.keys[0] === key && runsFunction(call))
    )
  }

  /** Begins a write that was called while no function of its keys ran. It waits for one that has started since. */
  asEarlierCall<Out>(write: () => Out): Out {
    this.#isEarlierCall = true
    try {
      return write()
    } finally {
      this.#isEarlierCall = false
    }
  }

  wait<Out>(
    key: string,
    kind: WriteKind,
    { signal, leftMs }: Pick<Allowance, 'signal' | 'leftMs'>,
    write: (cause: StartCause) => Promise<Out>,
  ): Promise<Out> {
    if (signal?.aborted === true) return write('released')
    const waiters = this.#waiting.get(key) ?? new Set()
    this.#waiting.set(key, waiters)
    this.#gate.deferredWrites.add(this)
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        clearTimeout(timer)
        removeAbortListener?.()
        waiters.delete(waiter)
        if (waiters.size === 0) this.#waiting.delete(key)
        if (this.#waiting.size === 0) this.#gate.deferredWrites.delete(this)
      }
      const start = async (cause: StartCause): Promise<Out> => {
        leave()
        return write(cause)
      }
      const abort = (): void => {
        leave()
        reject(abortedWrite({ isSent: false }))
        queueMicrotask(() => this.#advance(key))
      }
      const waiter = { kind, start: bound((cause: StartCause) => resolve(start(cause))) }
      const timer = setTimeout(() => this.#startAllOf(key, 'overdue'), WAIT_SHARE * Math.max(0, leftMs))
      const removeAbortListener = signal && onAbort(signal, abort)
      waiters.add(waiter)
    })
  }

  /** Records a write that later ones may have to wait for. The caller reports its end. */
  began(key: string, { group, parts = NO_PARTS, effect }: WriteKind): void {
    let known = this.#underWay.get(key)
    if (known === undefined) this.#underWay.set(key, (known = { group, count: 0, parts: undefined }))
    known.count++
    if (known.group !== group) known.group = MIXED
    for (const name of parts) {
      known.parts ??= new Map()
      const part = known.parts.get(name)
      if (part === undefined) known.parts.set(name, { effect, count: 1 })
      else known.parts.set(name, { effect: part.effect === effect ? effect : MIXED, count: part.count + 1 })
    }
  }

  ended(key: string, parts: readonly string[] = NO_PARTS): void {
    const known = this.#underWay.get(key)
    if (known === undefined) return
    for (const name of parts) {
      const part = known.parts?.get(name)
      if (part !== undefined && --part.count === 0) known.parts?.delete(name)
    }
    if (--known.count === 0) this.#underWay.delete(key)
    this.#advance(key)
  }

  /** `began` and `ended` for a write that has just started. */
  track<Out>(key: string, kind: WriteKind, write: Promise<Out>): Promise<Out> {
    this.began(key, kind)
    return write.finally(() => this.ended(key, kind.parts))
  }

  /** A read overtakes an update, and so also the writes behind it. */
  precede(): void {}

  startAll(): void {
    // Each write that starts would otherwise call this again, if the coordinator is full.
    this.#gate.deferredWrites.delete(this)
    for (const key of this.#waiting.keys()) this.#startAllOf(key)
  }

  #isBehind(key: string, kind: WriteKind): boolean {
    const underWay = this.#underWay.size === 0 ? undefined : this.#underWay.get(key)
    return (underWay !== undefined && conflicts(underWay, kind)) || (kind.joinsQueue !== true && this.queues.has(key))
  }

  #advance(key: string): void {
    if (this.#waiting.size === 0) return
    for (const { kind, start } of this.#waiting.get(key) ?? []) {
      if (this.#isBehind(key, kind)) return
      start('released')
    }
  }

  #startAllOf(key: string, cause: StartCause = 'released'): void {
    for (const { start } of this.#waiting.get(key) ?? []) start(cause)
  }
}

function runsFunction({ allowance }: Pick<QueuedCall, 'allowance'>): boolean {
  return allowance.isInFunction
}

function conflicts({ group, parts }: UnderWay, kind: WriteKind): boolean {
  if (group !== kind.group) return true
  return parts !== undefined && kind.parts?.some((name) => (parts.get(name) ?? kind).effect !== kind.effect) === true
}
