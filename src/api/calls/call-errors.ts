/**
 * Turns the error of a step into that of the application's call: with the method, keyspace and key, and the caller's stack.
 *
 * No stack is captured when a call begins. V8 finds the functions that await a promise, if the stack is taken in a reaction that
 * leads to that promise (https://v8.dev/docs/stack-trace-api, "Async stack traces").
 */
import { QuorateError, restated, withoutStack, type ErrorDetail } from '../../core/base/errors.ts'
import { isThenable } from '../../core/base/shape.ts'
import { performance } from '../../runtime/system/timers.ts'
import { outsideSpan } from '../../runtime/telemetry/telemetry.ts'

/** A class, since V8 would allocate a literal that lives as long as a call among its old objects. */
export class CallName {
  readonly method: string
  readonly keyspace: string
  /** As it was given; `undefined` for a call on several keys. */
  readonly key: unknown

  constructor(method: string, handle: { readonly name: string }, key?: unknown) {
    this.method = method
    this.keyspace = handle.name
    this.key = key
  }
}

/** Errors that the function of an update has thrown. They are the caller's own, and reach it unchanged. */
const OWN_ERRORS = new WeakSet<QuorateError>()

export function isOwnError(error: unknown): boolean {
  return OWN_ERRORS.has(error as QuorateError)
}

/** The function of an update: its errors stay as they are, and its calls have spans of their own. */
export function ownFunction<In, Out>(change: (value: In) => Out | Promise<Out>): (value: In) => Out | Promise<Out> {
  if (typeof change !== 'function') return change
  return (value) => {
    try {
      const made = outsideSpan(change, value)
      return isThenable(made) ? Promise.resolve(made).catch(throwOwn) : made
    } catch (error) {
      return throwOwn(error)
    }
  }
}

function throwOwn(error: unknown): never {
  if (error instanceof QuorateError) OWN_ERRORS.add(error)
  throw error
}

/** To be called after an `await`, or in a reaction of a promise. */
export function errorOfCall(thrown: unknown, name: CallName): unknown {
  if (!(thrown instanceof QuorateError) || isOwnError(thrown)) return thrown
  SHARED_ERRORS.get(thrown)?.()
  return renamed(thrown, name)
}

const SHARED_ERRORS = new WeakMap<QuorateError, () => void>()

/** All calls that wait for a keyspace to open get the same error. The listener runs once for each of them. */
export function onEachCall(error: QuorateError, listener: () => void): void {
  SHARED_ERRORS.set(error, listener)
}

/** A `getMany` has failed for its keys. That counts as one call. */
export function failedAsOne(results: Iterable<unknown>): void {
  for (const result of results) if (result instanceof QuorateError) return SHARED_ERRORS.get(result)?.()
}

function renamed(thrown: QuorateError, { method, keyspace, key }: CallName): QuorateError {
  const step = new RegExp(`(?<=^|: )[\\w-]+ in ${keyspace.replaceAll('.', '\\.')}: `)
  const message = `${method} in ${keyspace}: ${thrown.message.replace(step, '')}`
  const place = typeof key === 'string' ? { keyspace, key } : { keyspace }
  // All calls that wait for a keyspace to open get the same error. One of a subclass belongs to one call.
  if (thrown.constructor === QuorateError)
    return new QuorateError(thrown.code, message, { ...(thrown as ErrorDetail), ...place, cause: thrown.cause })
  Error.captureStackTrace(Object.assign(thrown, place, { message }))
  return thrown
}

/** A stack takes longer than a whole call, so an overloaded process gives one to only so many of its refusals in a second. */
const STACKS_PER_SECOND = 100
const refusals = { second: 0, count: 0 }

/** The error of a call that was refused among many others, which has no stack. `undefined` for any other error. */
export function stacklessRefusal(thrown: unknown, name: CallName): QuorateError | undefined {
  if (!(thrown instanceof QuorateError) || thrown.code !== 'QUORATE_OVERLOADED' || isOwnError(thrown)) return undefined
  const second = Math.floor(performance.now() / 1_000)
  refusals.count = second === refusals.second ? refusals.count + 1 : 1
  refusals.second = second
  return refusals.count > STACKS_PER_SECOND ? withoutStack(() => renamed(thrown, name)) : undefined
}

export function withErrorOf<Out>(name: CallName, promise: Promise<Out>): Promise<Out> {
  return promise.catch((error: unknown) => {
    throw stacklessRefusal(error, name) ?? errorOfCall(error, name)
  })
}

/** For resolving a call's promise. That takes a microtask, and only then does the stack lead to the caller. */
export function failureOf(name: CallName, error: Error): Promise<never> {
  const failed = Promise.resolve().then(() => Promise.reject(error))
  return failed.catch(() => {
    throw errorOfCall(error, name)
  })
}

/** A handler for the rejection of a call that has no keyspace. */
export function withCallersStack(error: unknown): never {
  if (error instanceof QuorateError) Error.captureStackTrace(error, withCallersStack)
  throw error
}

/** The error of one key of a `getMany`. */
export function errorOfKey(error: QuorateError, handle: { readonly name: string }, key: string): QuorateError {
  return isOwnError(error) ? error : renamed(error, new CallName('getMany', handle, key))
}

function isInDoubt(error: unknown): error is QuorateError {
  if (!(error instanceof QuorateError) || isOwnError(error)) return false
  return error.outcome !== 'none' && error.code !== 'QUORATE_KEYSPACE_DROPPED'
}

/** An error of a subclass belongs to one call, and keeps its methods. */
function advising(error: QuorateError, advice: Pick<QuorateError, 'retry' | 'message'>): QuorateError {
  return error.constructor === QuorateError
    ? restated(error, { ...advice, operation: undefined })
    : Object.assign(error, advice)
}

/** The error of an idempotent write that takes no `operation`. */
export function repeatable<Thrown>(error: Thrown): Thrown | QuorateError {
  return isInDoubt(error) ? advising(error, { retry: 'safe', message: error.message }) : error
}

/** `repeatable` as the handler of a rejection. */
export function throwRepeatable(error: unknown): never {
  throw repeatable(error)
}

/** The error of a write that takes no `operation`, and that a repetition could apply twice. `advice` continues the message. */
export function unrepeatable(error: unknown, advice: string): unknown {
  if (!isInDoubt(error)) return error
  return advising(error, {
    retry: 'no',
    message: `${error.message}; it may have been applied, or may be later: ${advice}`,
  })
}
