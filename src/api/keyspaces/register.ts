/**
 * The results and errors of calls on registers.
 */
import { brand, QuorateError, type Current, type ErrorDetail } from '../../core/base/errors.ts'
import type { RegisterReadCall } from '../../core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import type { RegisterResult, SettleResult } from '../../core/registers/register-write.ts'
import type { AnswerSizes } from '../calls/many.ts'
import { Finisher } from '../calls/tickets.ts'
import { decodeValue } from '../values/value-codec.ts'

/** The result of reading a key of a CP keyspace. */
export interface Register<V> {
  /** Whether the key has a value. */
  readonly found: boolean
  readonly value: V | undefined
  /**
   * The revision rises with every change, and is 0 if the key does not exist. Pass it as `ifRevision` to make a write
   * conditional.
   */
  readonly revision: number
  /** The expiry time; `undefined` without one. */
  readonly expiresAt: Date | undefined
  readonly receipt: Receipt
}

/** The result of a successful write in a CP keyspace. */
export interface Changed {
  /** The key's revision after this change, for a later `ifRevision`; 0 after a delete. */
  readonly revision: number
  readonly receipt: Receipt
}

/** The result of a successful `update` in a CP keyspace. */
export interface Updated<V> extends Changed {
  /** The function's result. `undefined` for a retry of an operation that an earlier call had applied. */
  readonly value: V | undefined
}

/**
 * The result of `RegisterError.settle()`, which says what became of the failed write. `outcome` has one of three values:
 *
 * - `landed`: the write was applied.
 * - `cannot-land`: the write was not applied, and never will be.
 * - `superseded`: the key has changed too often since then to tell whether the write was applied. The write cannot be applied in
 *   the future.
 */
export interface Settled {
  readonly outcome: 'landed' | 'cannot-land' | 'superseded'
  /** With `landed`: the revision that the write created. */
  readonly revision: number | undefined
}

/** The error of a write in a CP keyspace that failed after it may have been sent. */
export class RegisterError extends QuorateError {
  static {
    brand(this, 'RegisterError')
  }

  readonly #settle: () => Promise<Settled>

  constructor(error: QuorateError, settle: () => Promise<Settled>) {
    const { code, message, current } = error
    super(code, message, { ...(error as ErrorDetail), ...(current !== undefined && { current: visible(current) }) })
    this.#settle = settle
  }

  /**
   * Finds out whether the change was applied, or makes sure that it never is. It fails like any call while too few
   * replicas answer, and can be repeated.
   */
  settle(): Promise<Settled> {
    return this.outcome === 'none' ? Promise.resolve({ outcome: 'cannot-land', revision: undefined }) : this.#settle()
  }
}

/** Decodes the key's current value. One that cannot be decoded is omitted: the next attempt needs only the revision. */
function visible({ value, revision }: Current): Current {
  if (value === null) return { value: undefined, revision }
  try {
    return { value: decodeValue(value as Uint8Array), revision }
  } catch {
    return { value: undefined, revision }
  }
}

/** The application's read of a register. A class for the reason given in ap-calls.ts. */
export class RegisterGet<V> implements RegisterReadCall {
  readonly kind = 'register-get'
  readonly tag: Finisher<Register<V>>
  readonly timeoutMs: number | undefined
  readonly keyspace: Keyspace
  readonly key: string
  readonly stale: boolean
  readonly maxStaleMs: number | undefined
  readonly omitsValues: boolean | undefined

  constructor(
    tag: Finisher<Register<V>>,
    { timeoutMs, keyspace, key, stale, maxStaleMs, omitsValues }: Omit<RegisterReadCall, 'kind' | 'tag'>,
  ) {
    this.tag = tag
    this.timeoutMs = timeoutMs
    this.keyspace = keyspace
    this.key = key
    this.stale = stale
    this.maxStaleMs = maxStaleMs
    this.omitsValues = omitsValues
  }
}

/** What a scan wants of its keys. */
export type Listed = 'entries' | 'keys'

export class ReadFinisher<V> extends Finisher<Register<V>> {
  readonly #sizes: AnswerSizes | undefined
  readonly #listing: Listed | undefined

  /**
   * @param sizes records the size of the value.
   * @param listing set if the key is one of a scan, which a value that cannot be decoded must not end: then `value`
   * throws when it is read, instead of the call. With `'keys'`, the value is neither decoded nor kept.
   */
  constructor(sizes?: AnswerSizes, listing?: Listed) {
    super()
    this.#sizes = sizes
    this.#listing = listing
  }

  /** Whether it needs no value. The reads of a scan fetch theirs all the same, since only those travel in batches. */
  get isForPresence(): boolean {
    return this.#listing === 'keys' && this.#sizes === undefined
  }

  override finish({ value, revision, expires, receipt }: RegisterResult): Register<V> {
    const found = value !== null && value !== undefined
    const expiresAt = expires === undefined ? undefined : new Date(expires)
    const seen = { revision, expiresAt, receipt }
    this.#sizes?.add(found ? value.length : 0)
    if (!found || this.#listing === 'keys') return new Found<V>(found, undefined, seen)
    try {
      return new Found(found, decodeValue(value) as V, seen)
    } catch (error) {
      if (this.#listing === undefined) throw error
      return unreadable(seen, error)
    }
  }
}

type Seen = Pick<Register<unknown>, 'revision' | 'expiresAt' | 'receipt'>

class Found<V> implements Register<V> {
  readonly found: boolean
  readonly value: V | undefined
  readonly revision: number
  readonly expiresAt: Date | undefined
  readonly receipt: Receipt

  constructor(found: boolean, value: V | undefined, { revision, expiresAt, receipt }: Seen) {
    this.found = found
    this.value = value
    this.revision = revision
    this.expiresAt = expiresAt
    this.receipt = receipt
  }
}

function unreadable<V>(seen: Seen, error: unknown): Register<V> {
  return {
    ...seen,
    found: true,
    get value(): V {
      throw error as Error
    },
  }
}

export class ChangeFinisher<V> extends Finisher<Updated<V>> {
  readonly #decode: ((value: Uint8Array) => V) | undefined
  readonly #settle: (operation: string) => Promise<Settled>

  /** @param decode for updates. Omitted if the application supplied the value. */
  constructor(decode: ((value: Uint8Array) => V) | undefined, settle: (operation: string) => Promise<Settled>) {
    super()
    this.#decode = decode
    this.#settle = settle
  }

  override failure(error: Error): Error {
    const isOurs = error instanceof QuorateError && !(error instanceof RegisterError)
    if (!isOurs || error.operation === undefined) return error
    return new RegisterError(error, () => this.#settle(error.operation as string))
  }

  override finish({ value, revision, receipt }: RegisterResult): Updated<V> {
    return { value: value === null || value === undefined ? undefined : this.#decode?.(value), revision, receipt }
  }
}

export class SettleFinisher extends Finisher<Settled> {
  override finish({ outcome, revision }: SettleResult): Settled {
    return { outcome, revision }
  }
}

/** For the write of a function's result. If its condition fails, the error keeps the current state encoded, for the next run. */
export class LinkFinisher<V> extends ChangeFinisher<V> {
  override failure(error: Error): Error {
    return error instanceof QuorateError && error.code === 'QUORATE_CONDITION_FAILED' ? error : super.failure(error)
  }
}
