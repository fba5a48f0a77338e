/**
 * What the application may say with a call, and how it is checked.
 */
import type { ScanStart } from '../../core/base/key-order.ts'
import { invalid, ofRetry, QuorateError } from '../../core/base/errors.ts'
import { errorFrom, isThenable, shown } from '../../core/base/shape.ts'
import { checkFields, checkTimeout, checkTtl, type Repair } from '../../core/model/options/options.ts'
import { readLevelOf, type HandleLevel, type Level, type Levels } from '../../core/model/quorum/level.ts'
import { isOwnError } from './call-errors.ts'
import { checkText, type KeyLimits } from './key-text.ts'
import { checkSignal, onAbort } from '../../runtime/system/abort-signals.ts'
import { clearTimeout, performance, setTimeout } from '../../runtime/system/timers.ts'
import { REGISTRATION_LAG_MS, type OpeningDeadline } from './opening-deadline.ts'

/** What every call takes. */
export interface CallOptions {
  /** Cancels the call. A write that was already sent can still take effect, so check the error's `outcome`. */
  readonly signal?: AbortSignal | undefined
  /**
   * How long the call can take, in milliseconds. In a scan it applies to each page, and in `clear`, `getMany` and `setMany` to
   * each key. The keyspace's `timeoutMs` by default, 1 to 3,600,000.
   */
  readonly timeoutMs?: number | undefined
}

export interface GetOptions extends CallOptions {
  /** How many replicas must answer, or which ones. The keyspace's read quorum by default. */
  readonly level?: Level | undefined
  /** The level of the read as a number of replicas, in place of `level`. */
  readonly r?: number | undefined
  /** The level of the read, in place of `level`. */
  readonly read?: Level | undefined
  /** What the read does about stale replicas: `blocking`, `background` or `off`. The keyspace's `repair` by default. */
  readonly repair?: Repair | undefined
  /**
   * How old the answer may be, in milliseconds. The process answers from memory if it has a strict read of the key that began
   * within this time. A bound needs a strict level. No bound by default.
   */
  readonly maxStaleMs?: number | undefined
}

export interface PutOptions extends CallOptions {
  /** How many replicas must store the write, or which. The keyspace's write quorum by default. */
  readonly level?: Level | undefined
  /** The level of the write as a number of replicas, in place of `level`. It does not apply to the read of an `update`. */
  readonly w?: number | undefined
  /** The level of the write, in place of `level`. It does not apply to the read of an `update`. */
  readonly write?: Level | undefined
  /**
   * The causal context of an earlier `get` or `put`. The write replaces the values that this context has seen. Without a context
   * or a session, a put becomes a sibling of the existing values, and a delete reads the key first. With `lww` there are no siblings, and
   * the write with the highest timestamp wins.
   */
  readonly context?: string | undefined
  /**
   * The identity of this write, from `operation(key)` or from an error. A write that is retried with the same identity is applied
   * at most once.
   */
  readonly operation?: string | undefined
  /**
   * The time until the value expires, in milliseconds, or `Infinity` for no expiry. `'keep'` keeps the expiry of the
   * current value, and has to read the key first. A retry must pass the same `ttlMs`. Deletes do not take this option.
   * If neither the call nor the handle has one, an `update` keeps the expiry. The handle's `ttlMs` by default.
   */
  readonly ttlMs?: number | 'keep' | undefined
}

/** The level of the read in a call that reads and then writes. `level` sets both steps, and `w` or `write` sets only the write. */
export interface ReadStepOptions {
  /** How many replicas must answer the read. The handle's level or the keyspace's read quorum by default. */
  readonly r?: number | undefined
  /** Like `r`, but also takes a level such as `quorum`, or an expression. */
  readonly read?: Level | undefined
}

/**
 * The options of `putMany`. It takes no `context` or `operation`, since those belong to one key. Use a session to carry contexts.
 */
export type PutManyOptions = Omit<PutOptions, 'context' | 'operation'>

export interface ScanOptions extends CallOptions {
  /** Only keys that begin with this prefix. All by default. */
  readonly prefix?: string | undefined
  /** Only keys that come after this key. */
  readonly after?: string | undefined
  /** Only keys that come before this key. */
  readonly before?: string | undefined
  /** Whether the highest key comes first. The last key of a page is then the `before` of the next. False by default. */
  readonly reverse?: boolean | undefined
  /** The maximum number of entries. All by default. */
  readonly limit?: number | undefined
  /** The level at which every key is read. The keyspace's read quorum by default. */
  readonly level?: Level | undefined
  /** The level of the read as a number of replicas, in place of `level`. */
  readonly r?: number | undefined
  /** The level of the read, in place of `level`. */
  readonly read?: Level | undefined
}

/** Options of a read in a CP keyspace. */
export interface LookOptions extends CallOptions {
  /** `linearizable` by default. `stale` asks the nearest replica, whose value can be old, or come from a write that never commits. */
  readonly level?: 'linearizable' | 'stale' | undefined
  /**
   * How old the answer may be, in milliseconds. The process answers from memory if it has a strict read of the key that began
   * within this time. A bound cannot be combined with the level `stale`. No bound by default.
   */
  readonly maxStaleMs?: number | undefined
}

/** Of an update of a register. */
export interface UpdateOptions extends CallOptions {
  /**
   * The identity of this write, from `operation(key)` or from an error. A write that is retried with the same identity is applied
   * at most once.
   */
  readonly operation?: string | undefined
  /**
   * A fencing token: a lock's `token` or a leader's `generation`. The change is refused with `QUORATE_FENCED` if the
   * key has been written with a higher token.
   */
  readonly fence?: number | undefined
  /**
   * The time until the value expires, in milliseconds, or `Infinity` for no expiry. `'keep'` keeps the expiry of the
   * current value. If the option is omitted, a `put` uses the handle's `ttlMs`, and an `update` keeps the current
   * expiry. A retry must pass the same `ttlMs`. Deletes do not take this option.
   */
  readonly ttlMs?: number | 'keep' | undefined
}

/** The options of a transaction. `ttlMs` applies to all values that it writes. */
export type TransactOptions = Pick<UpdateOptions, 'fence' | 'ttlMs' | 'signal' | 'timeoutMs'>

export interface ChangeOptions extends UpdateOptions {
  /**
   * Changes the key only if it has this revision, and otherwise fails with `QUORATE_CONDITION_FAILED`. 0 means that the
   * key must not exist.
   */
  readonly ifRevision?: number | undefined
}

/** The options of a scan in a CP keyspace. */
export type RangeOptions = Omit<ScanOptions, 'level' | 'r' | 'read'>

/** For calls without options: one object, so that it need not be checked. */
export const NOTHING: Readonly<Record<string, never>> = {}
const CALL_FIELDS = ['signal', 'timeoutMs', 'level'] as const
export const GET_FIELDS: readonly string[] = [...CALL_FIELDS, 'r', 'read', 'repair', 'maxStaleMs']
export const PUT_FIELDS: readonly string[] = [...CALL_FIELDS, 'w', 'write', 'context', 'operation', 'ttlMs']
export const UPDATE_FIELDS: readonly string[] = [...PUT_FIELDS, 'r', 'read']
export const LOOK_FIELDS: readonly string[] = [...CALL_FIELDS, 'maxStaleMs']
export const CHANGE_FIELDS: readonly string[] = ['ifRevision', 'operation', 'fence', 'ttlMs', 'signal', 'timeoutMs']
export const TRANSACT_FIELDS: readonly string[] = ['fence', 'ttlMs', 'signal', 'timeoutMs']
export const RANGE_FIELDS: readonly string[] = ['signal', 'timeoutMs', 'prefix', 'after', 'before', 'reverse', 'limit']
export const SCAN_FIELDS: readonly string[] = [
  ...CALL_FIELDS,
  'r',
  'read',
  'prefix',
  'after',
  'before',
  'reverse',
  'limit',
]

/** The default timeouts of a call: that of its handle, and that of the store. */
export interface DefaultTimeouts {
  readonly handleMs: number
  readonly storeMs: number
  /** @internal Shared by the handles of the keyspace. */
  readonly opening?: OpeningDeadline | undefined
}

/**
 * The opening of a keyspace, for one call: it goes on for others when this one stops waiting. A registration takes more round trips
 * than the calls for which a handle's short timeout is meant, so a call without a `timeoutMs` has at least the store's.
 */
export function within<T>(
  opening: Promise<T>,
  { signal, timeoutMs }: CallOptions,
  timeouts: DefaultTimeouts,
): Promise<T> {
  const { handleMs, storeMs, opening: deadline } = timeouts
  if (timeoutMs !== undefined)
    return waitFor(opening, { signal, timeoutMs, tooLate: OPENS_TOO_LATE, onEnd: deadline?.extend(timeoutMs) })
  const usualMs = Math.max(handleMs, storeMs) + REGISTRATION_LAG_MS
  return waitFor(opening, { signal, timeoutMs: usualMs, tooLate: OPENS_TOO_LATE, failure: () => deadline?.failure })
}

/** Waits for the opening of a keyspace, and gives `run` the time that the call has left. */
export function afterOpening<Opened, Out>(
  opening: Promise<Opened>,
  options: CallOptions,
  timeouts: DefaultTimeouts,
  run: (opened: Opened, leftMs: number) => Promise<Out>,
): Promise<Out> {
  const [{ timeoutMs }, { handleMs, storeMs }] = [options, timeouts]
  const endsAtMs = performance.now() + (timeoutMs ?? Math.max(handleMs, storeMs))
  return within(opening, options, timeouts).then((opened) =>
    run(opened, Math.min(timeoutMs ?? handleMs, Math.max(1, Math.ceil(endsAtMs - performance.now())))),
  )
}

export function withTimeout<Options extends CallOptions>(options: Options, timeoutMs: number | undefined): Options {
  return timeoutMs === options.timeoutMs ? options : { ...options, timeoutMs }
}

const SPENT_MS = Symbol('spentMs')
type Spending = CallOptions & { [SPENT_MS]?: number }

/** The options of an update that has used some of its time. A `timeoutMs` in their place would also limit its function. */
export function havingSpent<Options extends CallOptions>(options: Options | undefined, spentMs: number): Options {
  return { ...options, [SPENT_MS]: spentMs + spentIn(options ?? NOTHING) } as Options & Spending
}

export function spentIn(options: CallOptions): number {
  return options === NOTHING ? 0 : ((options as Spending)[SPENT_MS] ?? 0)
}

/** The earlier bulk writes of this process, for a scan. */
export function behindWrites(ended: Promise<unknown>, { signal, timeoutMs }: CallOptions): Promise<unknown> {
  return waitFor(ended, { signal, timeoutMs, tooLate: 'an earlier write of many keys did not end in time' })
}

const OPENS_TOO_LATE =
  'the keyspace could not be opened in time: too few replicas agreed on its options; nothing was sent'

interface Until {
  readonly signal: AbortSignal | undefined
  readonly timeoutMs: number | undefined
  readonly tooLate: string
  /** An error that says more than `tooLate`. */
  readonly failure?: () => QuorateError | undefined
  readonly onEnd?: (() => void) | undefined
}

/** Awaits the promise until the timeout or an abort. The work behind it is not cancelled. */
async function waitFor<T>(made: Promise<T>, until: Until): Promise<T> {
  const { signal, timeoutMs, tooLate, failure, onEnd } = until
  if (signal === undefined && timeoutMs === undefined) return made
  let timer: NodeJS.Timeout | undefined
  let deaf: (() => void) | undefined
  const enough = new Promise<never>((_, reject) => {
    const aborted = (): void =>
      reject(new QuorateError('QUORATE_ABORTED', 'the signal of the call was aborted; nothing was sent'))
    const late = (): void => reject(failure?.() ?? new QuorateError('QUORATE_TIMEOUT', tooLate, { retry: 'safe' }))
    if (timeoutMs !== undefined) timer = setTimeout(late, timeoutMs)
    if (signal?.aborted) aborted()
    else deaf = signal && onAbort(signal, aborted)
  })
  try {
    return await Promise.race([made, enough])
  } finally {
    clearTimeout(timer)
    deaf?.()
    onEnd?.()
  }
}

/** The clock and the default timeout of a handle. */
interface Timing {
  readonly gate: { readonly system: { monotonicMs(): number } }
  readonly timeouts: DefaultTimeouts
  readonly opened: () => unknown
}

/**
 * The time of a call that is made of several: its `timeoutMs` and its `signal` count for all of it, and so while a
 * function of the application runs in between. Without a `timeoutMs` it has that of its keyspace. The first run of the function
 * then does not count, and the opening of the keyspace counts as in `afterOpening`.
 */
export class Allowance {
  readonly signal: AbortSignal | undefined
  readonly #ownMs: number | undefined
  readonly #timing: Timing
  #startedAtMs: number
  /** The part of the opening that does not count, until that has ended. */
  #graceMs: number
  #pausedAtMs: number | undefined
  #hasRun = false
  #running = 0

  constructor(options: CallOptions, timing: Timing, startedAtMs: number = timing.gate.system.monotonicMs()) {
    this.signal = options.signal
    this.#ownMs = options.timeoutMs
    this.#timing = timing
    this.#startedAtMs = startedAtMs - spentIn(options)
    this.#graceMs = this.#isLimited ? 0 : Math.max(0, timing.timeouts.storeMs - timing.timeouts.handleMs)
  }

  /** Whether the application's function has been called, and has no result yet. */
  get isInFunction(): boolean {
    return this.#running > 0
  }

  get #isLimited(): boolean {
    return this.#ownMs !== undefined || this.#timing.opened() !== undefined
  }

  get #nowMs(): number {
    return this.#timing.gate.system.monotonicMs()
  }

  /** The time of the whole call. */
  get timeoutMs(): number {
    return this.#ownMs ?? this.#timing.timeouts.handleMs
  }

  get leftMs(): number {
    const nowMs = this.#pausedAtMs ?? this.#nowMs
    const startedAtMs = Math.min(nowMs, this.#startedAtMs + this.#graceMs)
    if (!this.#isLimited) return this.timeoutMs - (nowMs - startedAtMs) + REGISTRATION_LAG_MS
    this.#startedAtMs = startedAtMs
    this.#graceMs = 0
    return this.timeoutMs - (nowMs - startedAtMs)
  }

  /** For the next of its calls. */
  get left(): CallOptions {
    return { signal: this.signal, timeoutMs: this.#isLimited ? Math.max(1, Math.ceil(this.leftMs)) : undefined }
  }

  /** Runs the application's function. Fails as the function does, or when it takes too long. */
  spentOn<T>(run: () => T | PromiseLike<T>): T | Promise<T> {
    const isFree = this.#ownMs === undefined && !this.#hasRun
    this.#hasRun = true
    this.#running++
    if (isFree) this.#pausedAtMs = this.#nowMs
    let waiting: Promise<T> | undefined
    try {
      const made = run()
      if (!isThenable(made)) return made
      const timeoutMs = isFree ? undefined : this.left.timeoutMs
      waiting = waitFor(Promise.resolve(made), { signal: this.signal, timeoutMs, tooLate: MAKES_TOO_LATE })
      return waiting.finally(() => this.#resume())
    } finally {
      if (waiting === undefined) this.#resume()
    }
  }

  #resume(): void {
    this.#running--
    if (this.#pausedAtMs !== undefined) this.#startedAtMs += this.#nowMs - this.#pausedAtMs
    this.#pausedAtMs = undefined
  }
}

const MAKES_TOO_LATE = 'the function of the update did not finish in time; nothing was written'

/**
 * The function of an update, given up after `timeoutMs` where the call has no limit of its own: updates of a key take turns,
 * and one that never ended would keep the others from theirs.
 */
export function givenUpAfter<In, Out>(
  timeoutMs: number,
  change: (value: In) => Out | Promise<Out>,
): (value: In) => Out | Promise<Out> {
  return (value) => {
    const made = change(value)
    if (!isThenable(made)) return made
    const tooLate =
      `the function of the update did not finish within ${timeoutMs} ms; nothing was written. If it updates the same key, ` +
      'it waits for itself; if it needs longer, give the update a timeoutMs'
    return waitFor(Promise.resolve(made) as Promise<Out>, { signal: undefined, timeoutMs, tooLate })
  }
}

/**
 * The options of a call, checked and read once: an option may be a getter that throws, or says something else the next
 * time. Throws `QUORATE_INVALID_OPTION`, and what getters throw, for `argumentError`.
 */
export function optionsOf<Options extends CallOptions>(
  options: Options,
  fields: readonly string[],
  what: string,
): Options {
  if (options === NOTHING) return options
  checkFields(options, fields, what)
  const taken: Record<string, unknown> = {}
  for (const field of fields) {
    const value = (options as Record<string, unknown>)[field]
    if (value !== undefined) taken[field] = value
  }
  checkTaken(taken)
  return SPENT_MS in options ? havingSpent(taken as Options, spentIn(options)) : (taken as Options)
}

/** `optionsOf` for a get. It names the fields, since reading them in a loop would be a twentieth of a read from memory. */
export function getOptionsOf(options: GetOptions): GetOptions {
  if (options === NOTHING) return options
  checkFields(options, GET_FIELDS, 'a get')
  const { signal, timeoutMs, level, r, read, repair, maxStaleMs } = options
  const taken = { signal, timeoutMs, level, r, read, repair, maxStaleMs } satisfies Record<keyof GetOptions, unknown>
  checkTaken(taken)
  return taken
}

function checkTaken({ signal, timeoutMs, maxStaleMs }: Readonly<Record<string, unknown>>): void {
  checkSignal(signal)
  if (timeoutMs !== undefined) checkTimeout(timeoutMs)
  checkBound(maxStaleMs)
}

export function checkBound(maxStaleMs: unknown): void {
  if (maxStaleMs === undefined || (Number.isFinite(maxStaleMs) && (maxStaleMs as number) >= 0)) return
  throw invalid(`maxStaleMs is ${shown(maxStaleMs)}: use a number of milliseconds, 0 or more`)
}

/** The options of an AP map that belong to its handle. They are not registered. `L` is the type of `level`. */
export interface ApHandleOptions<L extends HandleLevel = Level> extends Pick<GetOptions, 'maxStaleMs'> {
  /**
   * The level of calls that name none: one for all of them, or one for each side, as in `{ read: 'one', write: 'all' }`.
   * The map's quorums by default. Unlike `r` and `w`, a level works on any AP map, whatever its quorums are.
   */
  readonly level?: L | undefined
  /**
   * Whether a `set` or `delete` reads the key before it writes, in a map with w < r. If the option is omitted, a strict
   * write reads first, except for a `set` at a majority without `resolve`, and continues with `strict: false` if no read quorum
   * answers. With `true`, the write always reads first, and fails without a read quorum. With `false`, the write waits only for its write
   * quorum, so an earlier write can win if it came from a process whose clock is ahead.
   */
  readonly readFirst?: boolean | undefined
}

/** The options that a map's handle has for its calls. They are not registered. */
export interface CallDefaults extends Omit<ApHandleOptions, 'level'> {
  readonly levels?: Levels | undefined
}

/** What is wrong with an argument, as an error with a code: getters, iterators and proxies may throw anything. */
function argumentError(thrown: unknown): QuorateError {
  const cause = errorFrom(thrown)
  if (cause instanceof QuorateError) return cause
  return new QuorateError('QUORATE_INVALID_OPTION', `an argument cannot be read: ${cause.message}`, { cause })
}

/** Runs what looks at arguments, and throws what is wrong with them as `argumentError` says. */
export function checked<T>(run: () => T): T {
  try {
    return run()
  } catch (error) {
    throw argumentError(error)
  }
}

/** Arguments are looked at, and values encoded, before anything else: what is wrong with them becomes a rejection. */
export function refused(thrown: unknown): Promise<never> {
  return Promise.reject(argumentError(thrown))
}

/** All steps of a write, which is a retry if it has an `operation`. `inDoubt` gets the error if that changes it. */
export function asAttempt<T>(
  operation: string | undefined,
  write: Promise<T>,
  inDoubt = (error: QuorateError): QuorateError => error,
): Promise<T> {
  if (operation === undefined) return write
  return write.catch((thrown: unknown) => {
    const error = isOwnError(thrown) ? thrown : ofRetry(thrown, operation)
    throw error === thrown ? thrown : inDoubt(error as QuorateError)
  })
}

const AsyncFunction = (async (): Promise<void> => {}).constructor

/** Whether the function is declared `async`. Others can return a promise too. */
export function isAsync(change: unknown): boolean {
  return change instanceof AsyncFunction
}

/** A wrapper of the application's function, for which `isAsync` says the same. */
export function declaredLike<In, Out>(
  change: unknown,
  wrapper: (value: In) => Out | Promise<Out>,
): (value: In) => Out | Promise<Out> {
  return isAsync(change) ? async (value) => wrapper(value) : wrapper
}

/** The function of an update. */
export function checkChange(change: unknown): void {
  if (typeof change !== 'function') throw invalid(`change is ${shown(change)}: use a function`)
}

/** @internal The checked range of a scan. */
export interface ScannedRange extends ScanStart {
  /** The scan ends before it reaches this key. */
  readonly until?: string | undefined
  readonly limit: number
}

/** @internal Where a scan goes: throws for texts that are no part of a key, and for what is no number of entries. */
export function rangeOf(
  { prefix = '', after = '', before = '', reverse = false, limit = Infinity }: ScanOptions,
  limits: KeyLimits,
): ScannedRange {
  checkText('prefix', prefix, limits)
  checkText('after', after, limits)
  checkText('before', before, limits)
  if (typeof reverse !== 'boolean') throw invalid(`reverse is ${shown(reverse)}: use true or false`)
  if (limit !== Infinity && !(Number.isInteger(limit) && limit >= 0)) {
    throw invalid(`limit is ${String(limit)}: use a whole number of entries`)
  }
  const [start, end] = reverse ? [before, after] : [after, before]
  return { prefix, after: start, until: end || undefined, isReverse: reverse, limit }
}

/**
 * Keys that one question of a scan asks for, however few the application wants: the first that are there may lie behind
 * many that were deleted.
 */
export const SCAN_PAGE = 256
/** What the pages of a scan grow to: behind many deleted keys, round trips are most of its time. */
export const SCAN_PAGE_MAX = 1_024

const LEVEL_NAMES = ['level', 'r', 'read', 'w', 'write'] as const

type NamedLevels = { readonly [Name in (typeof LEVEL_NAMES)[number]]?: Level | undefined }

/** What a call asks for, under whichever of its names. */
export function levelIn(options: NamedLevels): Level | undefined {
  if (options === NOTHING) return undefined
  const { r, read, w, write } = options
  const level =
    r === undefined && read === undefined && w === undefined && write === undefined ? options.level : aliasIn(options)
  if (level === undefined || typeof level === 'number' || typeof level === 'string') return level
  const sides = typeof level === 'object' ? '. A call takes read and write as options of their own' : ''
  throw invalid(
    `${shown(level)} is not a level: use a number of replicas, a word such as quorum, or an expression${sides}`,
  )
}

function aliasIn(options: NamedLevels): Level | undefined {
  const [name = 'level', other] = LEVEL_NAMES.filter((one) => options[one] !== undefined)
  if (other !== undefined) throw invalid(`give ${name} or ${other}, not both`)
  return options[name]
}

/** The level of the read in a call that also writes. */
export function readLevelIn(options: NamedLevels): Level | undefined {
  if (options === NOTHING) return undefined
  return levelIn({ level: readLevelOf(options.level), r: options.r, read: options.read })
}

/** The level of the write in a call that may also read. */
export function writeLevelIn(options: NamedLevels): Level | undefined {
  if (options === NOTHING) return undefined
  return levelIn({ level: options.level, w: options.w, write: options.write })
}

/** The options of a call at this level, or at its default. */
export function atLevel(level: Level | undefined): Pick<GetOptions, 'level'> {
  return level === undefined ? NOTHING : { level }
}

/** The `ttlMs` of a call. Throws `QUORATE_INVALID_OPTION`. */
export function ttlIn({ ttlMs }: Pick<PutOptions, 'ttlMs'>): number | 'keep' | undefined {
  return ttlMs === undefined || ttlMs === 'keep' ? ttlMs : checkTtl(ttlMs)
}

/** When a value ends, as a put says it. Neither field means the keyspace's `ttlMs`. */
export interface Lifetime {
  readonly ttlMs?: number | undefined
  /** In Unix milliseconds. */
  readonly expires?: number | undefined
  /** Whether the write changes nothing else. */
  readonly isRenewal?: boolean | undefined
}

/** The `ttlMs` of an update in an AP keyspace, which keeps the expiry unless the call or its handle names one. */
export function ttlOfUpdate(
  { ttlMs }: Pick<PutOptions, 'ttlMs'>,
  handle: Lifetime | undefined,
): number | 'keep' | undefined {
  return ttlMs ?? (handle?.ttlMs === undefined ? 'keep' : undefined)
}

/** The lifetime that keeps an expiry time: `Infinity` of a value that stays, `undefined` of a key without a value. */
export function keeping(expires: number | undefined): Lifetime {
  return expires === Infinity ? { ttlMs: Infinity } : { expires }
}
