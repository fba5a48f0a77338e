/**
 * An update or transaction of a CP keyspace whose function cannot run inside a round, since it or an earlier one is asynchronous.
 *
 * Those that wait for one key share a read. Each function gets the result of the one before it, and all results are sent at once,
 * each as an operation of its own whose condition is the state that its function got.
 */
import { isSameBytes } from '../../core/base/same-bytes.ts'
import type { Visible } from '../../core/model/paxos/change.ts'
import type { Allowance } from '../calls/call-options.ts'
import { functionsEndAtMs, QueuedCall, until, type CallQueue } from '../calls/call-queues.ts'
import { nextTurn, performance } from '../../runtime/system/timers.ts'

/** The result of a function, ready to be written. */
export interface Link<Out> {
  /** The state after its write, if the next update can have that as its condition. */
  readonly after: Visible | undefined
  /** Resolves to `undefined` if the key does not have the state that the function got. */
  write(condition: { readonly isPredicted: boolean }): Promise<Out | undefined>
}

export interface ChainSteps<Value, Out> {
  /** Equal for calls on the same keys. */
  readonly keys: string
  readonly isAsync: boolean
  /** A retry has to read for itself, since its function must not see its own effect. */
  readonly isRetry: boolean
  /** The current state, or the result if the operation was applied before. */
  read(): Promise<{ readonly now: Visible } | { readonly out: Out }>
  compute(given: Visible): Value | Promise<Value>
  linkOf(value: Value, given: Visible): Link<Out>
  /** Puts the call at the end of the queue. */
  requeue(): void
}

type Result<Value> = { readonly value: Value } | { readonly error: unknown }

/** One round of a register takes no more. */
const CHAIN_MAX = 32
/** The first run of a function holds the queue until a call has only this share of its time left. */
const PATIENT_SHARE = 3 / 4
/** A write can have waited for the turns of others, so only this share of a timeout counts as its duration. */
const WRITE_SHARE_MAX = 1 / 32

export class ChainedUpdate<Value, Out> extends QueuedCall<Out> {
  readonly #steps: ChainSteps<Value, Out>
  /** The latest run of the function. It counts for as long as the key has that state. */
  #run: { readonly given: Visible; readonly result: Promise<Result<Value>> } | undefined
  #runs = 0
  /** How long the writes of the last round took. A leader answers a read much faster. */
  #writeMs = 0
  /** A state that has only just been read. */
  #read: Visible | undefined

  constructor(allowance: Allowance, steps: ChainSteps<Value, Out>) {
    super(allowance)
    this.#steps = steps
  }

  get isAsync(): boolean {
    return this.#steps.isAsync
  }

  /** Takes over a run that began in a round. */
  adopt(given: Visible, made: Promise<Value>, { isFirst }: { readonly isFirst: boolean }): void {
    void this.#resultFor(given, () => made)
    if (isFirst) this.#read = given
  }

  override async serve(queue: CallQueue): Promise<void> {
    const startedAtMs = performance.now()
    const readers = new Set(this.#withFollowers(queue))
    this.unwatch()
    const found = this.#read === undefined ? await this.#steps.read() : { now: this.#read }
    this.#read = undefined
    if ('out' in found) return this.resolve(found.out)
    const writeMs = Math.min(this.#writeMs, WRITE_SHARE_MAX * this.allowance.timeoutMs)
    const endsAtMs = functionsEndAtMs(Math.max(writeMs, performance.now() - startedAtMs))
    const own = this.#resultFor(found.now)
    const first = await (this.#runs > 1 ? own : until(Math.max(endsAtMs, patienceEndsAtMs(readers)), own))
    if (first === undefined) {
      this.leave()
      return void own.then((late) => ('error' in late ? this.reject(late.error) : this.#steps.requeue()))
    }
    const chain: { call: ChainedUpdate<Value, Out>; link: Link<Out>; onStored: (() => void)[] }[] = []
    let given: Visible | undefined = found.now
    for (const call of this.#withFollowers(queue)) {
      if (given === undefined || (call !== this && performance.now() >= endsAtMs)) break
      if (call.isOver) continue
      const result: Result<Value> | undefined = call === this ? first : await until(endsAtMs, call.#resultFor(given))
      if (result === undefined) break
      try {
        if ('error' in result) throw result.error
        const link: Link<Out> = call.#steps.linkOf(result.value, given)
        chain.push({ call, link, onStored: [] })
        given = link.after
      } catch (error) {
        // An error counts only for a state that the key had during the call.
        if (chain.length > 0) chain.at(-1)?.onStored.push(() => call.reject(error))
        else if (readers.has(call)) call.reject(error)
        else break
      }
    }
    const sentAtMs = performance.now()
    await Promise.all(
      chain.map(async ({ call, link, onStored }, at) => {
        if (await call.#write(link, { isPredicted: at > 0 })) for (const end of onStored) end()
      }),
    )
    const next = queue.first
    if (next instanceof ChainedUpdate) next.#writeMs = performance.now() - sentAtMs
    // The callers' next updates then share one round.
    if (queue.size > 0) await nextTurn()
  }

  /** Resolves to whether the value was stored. */
  async #write(link: Link<Out>, condition: { readonly isPredicted: boolean }): Promise<boolean> {
    if (this.isOver) return false
    this.unwatch()
    try {
      const out = await this.run(() => link.write(condition))
      if (out === undefined) this.watch()
      else this.resolve(out)
      return out !== undefined
    } catch (error) {
      this.reject(error)
      return false
    }
  }

  #withFollowers(queue: CallQueue): readonly ChainedUpdate<Value, Out>[] {
    if (this.#steps.isRetry) return [this]
    const follows = (call: QueuedCall): boolean =>
      call instanceof ChainedUpdate && !call.#steps.isRetry && call.#steps.keys === this.#steps.keys
    return queue.leading(follows, CHAIN_MAX) as ChainedUpdate<Value, Out>[]
  }

  #resultFor(
    given: Visible,
    compute = (): Value | Promise<Value> => this.#steps.compute(given),
  ): Promise<Result<Value>> {
    if (this.#run !== undefined && isSameState(this.#run.given, given)) return this.#run.result
    const computing = this.run(async () => ({ value: await this.allowance.spentOn(compute) }))
    this.#runs++
    this.#run = { given, result: computing.catch((error: unknown) => ({ error })) }
    return this.#run.result
  }
}

function patienceEndsAtMs(calls: Iterable<Pick<QueuedCall, 'allowance'>>): number {
  const spareMs = [...calls].map(({ allowance }) => allowance.leftMs - PATIENT_SHARE * allowance.timeoutMs)
  return performance.now() + Math.min(...spareMs)
}

function isSameState({ revision, value }: Visible, other: Visible): boolean {
  if (revision !== other.revision) return false
  return value === null || other.value === null ? value === other.value : isSameBytes(value, other.value)
}
