/**
 * The error class, its stable codes, and the outcome of the failed operation.
 *
 * Programs distinguish errors by `code` and `outcome`, never by the message. The three outcomes are disjoint, like
 * Aerospike's in-doubt flag combined with CouchDB's 202, since a caller must know whether a retry could apply a write
 * twice.
 */
import { redact } from './redact.ts'

/** The values of an error's `code`. The manual's page on errors explains each code. */
export type ErrorCode =
  | 'QUORATE_INVALID_OPTION'
  | 'QUORATE_QUORUMS_DISJOINT'
  | 'QUORATE_KEYSPACE_MISMATCH'
  | 'QUORATE_KEYSPACE_DROPPED'
  | 'QUORATE_UNAVAILABLE'
  | 'QUORATE_TIMEOUT'
  | 'QUORATE_NOT_LEADER'
  | 'QUORATE_CONDITION_FAILED'
  | 'QUORATE_PREEMPTED'
  | 'QUORATE_FENCED'
  | 'QUORATE_LIMIT'
  | 'QUORATE_OVERLOADED'
  | 'QUORATE_UNAUTHORIZED'
  | 'QUORATE_FORBIDDEN'
  | 'QUORATE_PROTOCOL'
  | 'QUORATE_STORAGE'
  | 'QUORATE_INVARIANT'
  | 'QUORATE_ABORTED'
  | 'QUORATE_CLOSED'

/**
 * An error's `outcome` says whether the failed call took effect:
 *
 * - `none`: the call had no effect.
 * - `unknown`: the call may have taken effect, or may take effect later.
 * - `below-level`: the write reached fewer replicas than requested. The write is not undone, and can still spread to the other
 *   replicas.
 */
export type Outcome = 'none' | 'unknown' | 'below-level'

/**
 * An error's `retry` says whether you can repeat the failed call:
 *
 * - `safe`: repeat the call as it is. The first attempt may still have taken effect, which `outcome` tells you.
 * - `same-operation`: repeat the call with the error's `operation`, and the write is applied at most once.
 * - `no`: repeating the call cannot help, or could apply the write twice.
 */
export type Retry = 'safe' | 'same-operation' | 'no'

/** What happened to the request at one replica of a failed call. An error's `replicas` field has this value for each replica. */
export type ReplicaSaid = 'answered' | 'silent' | 'unreachable' | 'not asked' | `refused: ${string}`

/** A value and its revision; revision 0 if the key does not exist. */
export interface Current {
  readonly value: unknown
  readonly revision: number
}

/** The fields that the constructor of `QuorateError` takes. */
export interface ErrorDetail {
  readonly keyspace?: string | undefined
  readonly key?: string | undefined
  readonly outcome?: Outcome
  readonly retry?: Retry
  /** The minimum number of replicas that the level needs. */
  readonly required?: number
  /** The number of replicas that answered successfully. */
  readonly received?: number
  readonly replicas?: Readonly<Record<string, ReplicaSaid>>
  readonly reasons?: Readonly<Record<string, string>>
  readonly retryAfterMs?: number | undefined
  /** The identity of the failed write. Pass it to the retry, and the write is applied at most once. */
  readonly operation?: string
  /** With `QUORATE_CONDITION_FAILED`: the key's current state. */
  readonly current?: Current
  /** With `QUORATE_NOT_LEADER`: the last known leader. */
  readonly leader?: { readonly id: string; readonly generation: number } | undefined
  /** A read quorum that does not intersect the write quorum in `write`. */
  readonly read?: readonly string[]
  readonly write?: readonly string[]
  readonly cause?: unknown
}

/**
 * Makes `instanceof` hold for errors of another copy of the package: hot reload keeps a store, and can evaluate the package again.
 * @internal
 */
export function brand(kind: { readonly prototype: object }, name: string): void {
  const mark = Symbol.for(`quorate.${name}`)
  Object.defineProperty(kind.prototype, mark, { value: true })
  Object.defineProperty(kind, Symbol.hasInstance, {
    value(this: object, value: unknown): boolean {
      if (this !== kind) return Function.prototype[Symbol.hasInstance].call(this, value)
      return typeof value === 'object' && value !== null && mark in value
    },
  })
}

/** What a message says of one attempt or step. It is untrue of a call in which another one can have had an effect. */
const NO_EFFECT = /; nothing was (?:sent|written|changed|done)/

/** The error of a call that has failed. Its fields say what went wrong, and whether the call took effect. */
export class QuorateError extends Error {
  static {
    brand(this, 'QuorateError')
  }

  override readonly name = 'QuorateError'
  /** The kind of error. Each code has a section in the documentation. */
  readonly code: ErrorCode
  /** The keyspace of the call. */
  declare readonly keyspace?: string | undefined
  /** The key of the call. For a call on several keys, the first key that failed. */
  declare readonly key?: string | undefined
  /** Whether the operation was applied. */
  readonly outcome: Outcome
  /** Whether the call can be sent again. */
  readonly retry: Retry
  /** The minimum number of replicas that the level needs. */
  declare readonly required: number | undefined
  /** The number of replicas that answered successfully. */
  declare readonly received: number | undefined
  /** The state of the request at each replica. */
  readonly replicas: Readonly<Record<string, ReplicaSaid>>
  /**
   * Says in readable text why there is no connection to a replica, as far as this process knows. The keys are replica
   * ids.
   */
  readonly reasons: Readonly<Record<string, string>>
  /** With `QUORATE_OVERLOADED`: when calls are expected to be served again, in milliseconds from now, if that is known. */
  declare readonly retryAfterMs: number | undefined
  /** The identity of the failed write. Pass it to the retry, and the write is applied at most once. */
  declare readonly operation: string | undefined
  /** With `QUORATE_CONDITION_FAILED`: the key's current state. */
  declare readonly current: Current | undefined
  /** With `QUORATE_NOT_LEADER`: the last known leader. For a lock that is taken: its holder. */
  declare readonly leader: { readonly id: string; readonly generation: number } | undefined
  /** With `QUORATE_QUORUMS_DISJOINT`: a read quorum that shares no replica with the quorum in `write`. */
  declare readonly read: readonly string[] | undefined
  /** With `QUORATE_QUORUMS_DISJOINT`: a write quorum that shares no replica with the quorum in `read`. */
  declare readonly write: readonly string[] | undefined

  constructor(code: ErrorCode, message: string, detail: ErrorDetail = {}) {
    const { outcome = 'none', cause } = detail
    super(
      redact(outcome === 'none' ? message : message.replace(NO_EFFECT, '')),
      cause === undefined ? undefined : { cause },
    )
    this.code = code
    this.outcome = outcome
    this.retry = detail.retry ?? 'no'
    this.replicas = detail.replicas ?? {}
    this.reasons = detail.reasons ?? {}
    // A field without a value is left out, so that logs do not list it.
    const { keyspace, key, required, received, retryAfterMs, operation, current, leader, read, write } = detail
    if (keyspace !== undefined) this.keyspace = keyspace
    if (key !== undefined) this.key = key
    if (required !== undefined) this.required = required
    if (received !== undefined) this.received = received
    if (retryAfterMs !== undefined) this.retryAfterMs = retryAfterMs
    if (operation !== undefined) this.operation = operation
    if (current !== undefined) this.current = current
    if (leader !== undefined) this.leader = leader
    if (read !== undefined) this.read = read
    if (write !== undefined) this.write = write
  }

  /** Plain data for logs and HTTP bodies. */
  toJSON(): Record<string, unknown> {
    return {
      code: this.code,
      message: this.message,
      keyspace: this.keyspace,
      key: this.key,
      outcome: this.outcome,
      retry: this.retry,
      required: this.required,
      received: this.received,
      replicas: this.replicas,
      reasons: Object.keys(this.reasons).length === 0 ? undefined : this.reasons,
      retryAfterMs: this.retryAfterMs,
      operation: this.operation,
      current: this.current && { ...this.current, value: inJson(this.current.value) },
      leader: this.leader,
      read: this.read,
      write: this.write,
    }
  }
}

/** A value that JSON cannot represent, such as a `BigInt`, must not prevent the error from being logged. */
function inJson(value: unknown): unknown {
  try {
    JSON.stringify(value)
    return value
  } catch {
    return withDigits(value)
  }
}

/** A copy in which each `BigInt` is a text. */
function withDigits(value: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(value, (_, part: unknown) => (typeof part === 'bigint' ? String(part) : part)))
  } catch {
    return 'an object'
  }
}

/**
 * For work that makes so many errors that their stacks would take most of its time, as the refusals of an overloaded process do.
 * @internal
 */
export function withoutStack<Result>(work: () => Result): Result {
  const { stackTraceLimit } = Error
  // Unlike an assignment, this does not throw under `--frozen-intrinsics`.
  Reflect.set(Error, 'stackTraceLimit', 0)
  try {
    return work()
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  }
}

/** An error for an invalid option or argument. */
export function invalid(message: string): QuorateError {
  return new QuorateError('QUORATE_INVALID_OPTION', message)
}

/**
 * A copy of an error with these fields changed, and the error as its cause.
 * @internal
 */
export function restated(error: QuorateError, changes: Partial<QuorateError>): QuorateError {
  const detail = { ...(error as ErrorDetail), ...changes, cause: error } as ErrorDetail
  return new QuorateError(error.code, changes.message ?? error.message, detail)
}

/**
 * The error of a step as that of the whole call, whose other steps may have had an effect. `note` continues the message.
 * @internal
 */
export function afterProgress(error: unknown, note = ''): unknown {
  if (!(error instanceof QuorateError) || error.outcome !== 'none') return error
  return restated(error, { message: error.message + note, outcome: 'unknown' })
}

/**
 * The error of a write with an `operation`. An error from before the write began says nothing about earlier attempts.
 * @param wasSent whether this very call has made an attempt, so that it is in doubt even if its arguments are refused now
 * @internal
 */
export function ofRetry(error: unknown, operation: string | undefined, wasSent = false): unknown {
  if (operation === undefined || !(error instanceof QuorateError) || error.operation !== undefined) return error
  if ((error.code === 'QUORATE_INVALID_OPTION' || error.code === 'QUORATE_LIMIT') && !wasSent) return error
  return restated(error, { outcome: 'unknown', retry: error.retry === 'no' ? 'no' : 'same-operation', operation })
}
