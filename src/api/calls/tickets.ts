/**
 * Where calls become promises: two objects and one promise for each call, and nothing else on the way. The keys of
 * a call on many keys have no promises: each reports to the `Ends` of that call (many.ts).
 */
import { QuorateError } from '../../core/base/errors.ts'
import { isBounded } from '../../core/requests/bounded-reads.ts'
import type { Call, KeyspaceCall } from '../../core/requests/coordinator-calls.ts'
import type { CallGate, Ticket } from '../../runtime/calls/call-gate.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import { reportUncaught } from '../../runtime/system/uncaught-errors.ts'
import { callTracing } from '../../runtime/telemetry/channels.ts'
import { traced } from '../../runtime/telemetry/telemetry.ts'
import { CallContext } from '../../runtime/async-context.ts'
import { CallName, failureOf, stacklessRefusal, withErrorOf } from './call-errors.ts'
import { refused } from './call-options.ts'
import { performance, setImmediate } from '../../runtime/system/timers.ts'

/** Takes the outcomes of several calls, each by its index. A promise stands for the further steps of a call. */
export interface Ends<Out> {
  readonly resolve: (out: Out | Promise<Out>, index: number) => void
  readonly reject: (error: unknown, index: number) => void
}

/**
 * What a call ends with: turns the core's result into what the application gets.
 *
 * This class defines no field. Once more than four subclasses are in use, V8 would define each through a slow call of its runtime.
 */
export abstract class Finisher<Out> implements Ticket {
  declare readonly caller: Caller<Out>

  constructor() {
    this.caller = new Caller(this)
  }

  abstract finish(result: never): Out | Promise<Out>

  /** Further steps that take the place of an error, if there are any. */
  recover(_error: Error): Promise<Out> | undefined {
    return undefined
  }

  /** What the application gets for an error. */
  failure(error: Error): Error {
    return error
  }

  done(result: unknown): void {
    this.caller.done(result)
  }
}

/** Who waits for a call, and who else is told of its end. */
class Caller<Out> {
  readonly #finisher: Finisher<Out>
  #resolve: Ends<Out>['resolve'] | undefined
  #reject: Ends<Out>['reject'] | undefined
  #index = 0
  onEnd: (() => void) | undefined = undefined
  ended = false
  #gate: CallGate | undefined
  #call: KeyspaceCall | undefined
  #startedAtMs = 0
  /** For the subscribers of calls, if there are any. */
  #context: CallContext | undefined
  /** While the call is being made: results are then those of the same turn. */
  isStarting = false
  /** Set if its promise is that of the application's call. */
  name: CallName | undefined = undefined

  constructor(finisher: Finisher<Out>) {
    this.#finisher = finisher
  }

  /** Has the call counted, and the engine told, when it ends. */
  count(gate: CallGate, call: KeyspaceCall): void {
    this.#gate = gate
    this.#call = call
    if (!gate.telemetry.isAsked) return
    this.#startedAtMs = performance.now()
    this.#context = new CallContext()
  }

  /** The application's promise. Called once, before the call is made. */
  promise(): Promise<Out> {
    return new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
  }

  /** In place of `promise`. */
  reportTo({ resolve, reject }: Ends<Out>, index: number): void {
    this.#resolve = resolve
    this.#reject = reject
    this.#index = index
  }

  /** Never throws, whatever the result and those who are told of it: other calls end in the same turn. */
  done(result: unknown): void {
    if (this.ended) return
    this.ended = true
    if (this.#call !== undefined) this.#gate?.ended(this.#call, result)
    this.#settle(result)
    try {
      this.onEnd?.()
      if (this.#context === undefined) this.#report(result)
      else this.#reportIn(this.#context, result)
    } catch (error) {
      reportUncaught(error)
    }
  }

  #report(result: unknown): void {
    if (this.#call !== undefined) this.#gate?.telemetry.ended(this.#call, result, this.#startedAtMs)
  }

  #reportIn(context: CallContext, result: unknown): void {
    this.#context = undefined
    context.run(() => this.#report(result))
  }

  /**
   * A call that fails at once is rejected a turn later: a loop that tries again at once would otherwise keep the process
   * from reading its sockets, and so from ever hearing of replicas that are back. A loop of calls that the replica in this process
   * answers would do the same, so their results wait too once the turn is full.
   */
  #settle(result: unknown): void {
    if (this.isStarting && (result instanceof Error || this.#gate?.isTurnFull === true)) {
      this.isStarting = false
      setImmediate(() => this.#settle(result))
      return
    }
    try {
      if (result instanceof Error) this.#fail(result)
      else this.#resolveWith(this.#finisher.finish(result as never))
    } catch (error) {
      this.#rejectWith(result instanceof Error ? result : error)
    }
    // The core may keep its ticket for a while, and the promise holds the caller's async context.
    this.#resolve = undefined
    this.#reject = undefined
  }

  #fail(error: Error): void {
    const recovered = this.#finisher.recover(error)
    if (recovered === undefined) this.#rejectWith(this.#finisher.failure(error))
    else this.#resolveWith(recovered)
  }

  #resolveWith(out: Out | Promise<Out>): void {
    const { name } = this
    this.#resolve?.(name !== undefined && out instanceof Promise ? withErrorOf<Out>(name, out) : out, this.#index)
  }

  #rejectWith(error: unknown): void {
    const { name } = this
    if (name === undefined || !(error instanceof QuorateError)) return this.#reject?.(error, this.#index)
    const refusal = stacklessRefusal(error, name)
    if (refusal === undefined) this.#resolve?.(failureOf(name, error), this.#index)
    else this.#reject?.(refusal, this.#index)
  }
}

/** While `called` runs: the step that has begun last, and its promise. */
let isCalling = false
let lastStep: Pick<Caller<unknown>, 'name'> | undefined
let lastPromise: unknown

/**
 * A call of the application: it has one span, and its errors have its name. A call of one step gets no further promise for that.
 */
export function called<Out>(
  method: string,
  handle: { readonly name: string },
  key: unknown,
  run: () => Promise<Out>,
): Promise<Out> {
  const name = new CallName(method, handle, key)
  return callTracing.hasSubscribers ? calledInSpan(name, run) : named(name, run)
}

function calledInSpan<Out>(name: CallName, run: () => Promise<Out>): Promise<Out> {
  return traced(name, () => named(name, run))
}

function named<Out>(name: CallName, run: () => Promise<Out>): Promise<Out> {
  isCalling = true
  try {
    const promise = run()
    if (promise !== lastPromise || lastStep === undefined) return withErrorOf(name, promise)
    lastStep.name = name
    return promise
  } catch (error) {
    return withErrorOf(name, refused(error))
  } finally {
    isCalling = false
    lastStep = lastPromise = undefined
  }
}

/** Starts a call, whose `tag` is its finisher. What goes wrong before it begins is a rejection as well. */
export function start<Out>(gate: CallGate, call: Started<Out>, signal: AbortSignal | undefined): Promise<Out> {
  const promise = call.tag.caller.promise()
  submit(gate, call, signal)
  if (isCalling) {
    lastStep = call.tag.caller
    lastPromise = promise
  }
  return promise
}

const ANSWERED: Pick<Caller<unknown>, 'name'> = { name: undefined }

/** In place of `start`, for a call whose result is known. */
export function answered<Out>(out: Out): Promise<Out> {
  const promise = Promise.resolve(out)
  if (isCalling) {
    lastStep = ANSWERED
    lastPromise = promise
  }
  return promise
}

/** As `start`, for one key of many. */
export function startAmong<Out>(
  gate: CallGate,
  call: Started<Out>,
  signal: AbortSignal | undefined,
  ends: Ends<Out>,
  index: number,
): void {
  call.tag.caller.reportTo(ends, index)
  submit(gate, call, signal)
}

/** Whether calls have subscribers, which expect each step of a call by itself and in the caller's async context. */
export function isObserved({ telemetry }: CallGate): boolean {
  return telemetry.isAsked || callTracing.hasSubscribers
}

type Started<Out> = Call & { readonly tag: Finisher<Out> }

function submit<Out>(gate: CallGate, call: Started<Out>, signal: AbortSignal | undefined): void {
  const { caller } = call.tag
  if ('keyspace' in call) caller.count(gate, call)
  caller.isStarting = true
  if (signal?.aborted) {
    return caller.done(new QuorateError('QUORATE_ABORTED', 'the signal was aborted before the call; nothing was sent'))
  }
  const id = gate.call(call)
  caller.isStarting = false
  if (signal === undefined || caller.ended) return
  // Other calls may wait for the same strict read as a bounded one.
  const leave = (): void => caller.done(new QuorateError('QUORATE_ABORTED', 'the signal of the call was aborted'))
  caller.onEnd = onAbort(signal, isBounded(call) ? leave : () => gate.cancel(id))
}

/** For results that are handed on as they are. */
export class PassThrough<Result> extends Finisher<Result> {
  override finish(result: Result): Result {
    return result
  }
}
