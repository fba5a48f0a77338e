/**
 * The application's handle for a CP keyspace: linearizable registers with compare-and-set.
 *
 * Every call is answered by quorums of the key's replicas or fails: the side of a partition without a quorum refuses
 * before anything is sent. Arguments are checked first; errors are rejected promises.
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { isThenable, shown } from '../../core/base/shape.ts'
import type { RegisterChange, Visible } from '../../core/model/paxos/change.ts'
import type { RegisterResult } from '../../core/registers/register-write.ts'
import { slotKey } from '../../core/model/records/journal-key.ts'
import { TRANSACTION_KEYS_MAX } from '../../core/protocol/submit-message.ts'
import { ruleOnToken } from '../../core/model/paxos/fencing-token.ts'
import type { Leader } from '../../core/model/leases/group.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { ChangeCall } from '../../core/requests/coordinator-calls.ts'
import { parseOperationName } from '../../core/requests/operation-name.ts'
import type { ScanResult } from '../../core/ap/scan.ts'
import { ownFunction, unrepeatable } from '../calls/call-errors.ts'
import {
  Allowance,
  asAttempt,
  checkChange,
  checked,
  CHANGE_FIELDS,
  LOOK_FIELDS,
  NOTHING,
  optionsOf,
  RANGE_FIELDS,
  rangeOf,
  TRANSACT_FIELDS,
  ttlIn,
  type ChangeOptions,
  type LookOptions,
  type RangeOptions,
  type TransactOptions,
  type UpdateOptions,
} from '../calls/call-options.ts'
import { QueuedCall, type CallQueues } from '../calls/call-queues.ts'
import { checkKey } from '../calls/key-text.ts'
import { AnswerSizes, checkKeys, distinctKeys, guarded, many, type Many, type ReadyCall } from '../calls/many.ts'
import {
  ChangeFinisher,
  RegisterGet,
  ReadFinisher,
  RegisterError,
  SettleFinisher,
  type Changed,
  type Register,
  type Settled,
  type Updated,
} from './register.ts'
import { called, PassThrough, start } from '../calls/tickets.ts'
import { TransactionCoding, Unchanged, unchanged, type TransactionChange } from '../values/transaction-values.ts'
import { decodeValue, encodeValue } from '../values/value-codec.ts'
import { newOperation, pagesOf, whenOpen, type KeyspaceConfig } from './keyspace-calls.ts'
import {
  changes,
  watch,
  watching,
  type ChangeMark,
  type ChangesOptions,
  type Cursored,
  type FollowSource,
  type KeyEvent,
  type WatchOptions,
} from './watch.ts'
import { bound } from '../../runtime/async-context.ts'

export interface CpKeyspaceConfig extends KeyspaceConfig {
  /** Returns the last known leader. */
  readonly leader: () => Leader | undefined
  /** Shared by the CP keyspaces of a store. */
  readonly queues: CallQueues
}

const SETTLE_FIRST = "repeat the transaction only if the error's settle() reports cannot-land"
const LEVELS: ReadonlySet<unknown> = new Set(['linearizable', 'stale'])

export class CpKeyspace<V = unknown> {
  readonly mode = 'cp'
  readonly name: string
  readonly #config: CpKeyspaceConfig
  /** The sizes that the last `getMany` has measured. */
  #sizes: AnswerSizes | undefined

  constructor(config: CpKeyspaceConfig) {
    this.name = config.name
    this.#config = config
  }

  /** The last known leader, if the keyspace has one. `undefined` before the first call. */
  get leader(): Leader | undefined {
    return this.#config.leader()
  }

  /** A new identity for one change of this key, for programs that store it before they write. */
  operation(key: string): Promise<string> {
    return newOperation(this.#config, key)
  }

  /**
   * Reads a key. The result includes every change that was acknowledged before the read began, and no older change
   * takes effect after it. In a keyspace with a leader, a write with the outcome `unknown` still can.
   * With `level: 'stale'` the nearest replica answers, and its value can be old.
   */
  get(key: string, options: LookOptions = NOTHING): Promise<Register<V>> {
    return called('get', this, key, () => this.#read(key, options))
  }

  #read(key: string, given: LookOptions, tag = new ReadFinisher<V>()): Promise<Register<V>> {
    checkKey(key, this.#config.limits)
    const options = readOptions(given)
    const { level = 'linearizable', timeoutMs, maxStaleMs } = options
    return whenOpen(this.#config, options, (keyspace) => {
      const call = new RegisterGet(tag, { timeoutMs, keyspace, key, stale: level === 'stale', maxStaleMs })
      return start(this.#config.engine, call, options.signal)
    })
  }

  /** Writes a value; with `ifRevision` only if the key has that revision (0: the key must not exist). */
  put(key: string, value: V, options: ChangeOptions = NOTHING): Promise<Changed> {
    return called('put', this, key, () =>
      this.write(key, encodeValue(value, this.#config.limits.valueBytesMax), options),
    )
  }

  /** Deletes a key, whether it exists or not; with `ifRevision` only if the key has that revision. */
  delete(key: string, options: ChangeOptions = NOTHING): Promise<Changed> {
    return called('delete', this, key, () => this.write(key, null, options))
  }

  /**
   * Replaces the value by the function's result, atomically. The function gets `undefined` for a key that does not
   * exist. It can be called with an outdated value, and is then called again, so it should only compute the new value and
   * must not call the store. An error that it throws for the current value ends the update, and nothing is written.
   * `timeoutMs` and `signal` cover the whole update.
   */
  update(
    key: string,
    change: (value: V | undefined) => V | Promise<V>,
    given: UpdateOptions = NOTHING,
  ): Promise<Updated<V>> {
    return called('update', this, key, () => {
      const options = checked(() => {
        checkChange(change)
        const taken = optionsOf(given, CHANGE_FIELDS.slice(1), 'an update')
        this.#planOf(key, taken)
        return taken
      })
      const updated = this.#compute({ key, coding: this.#single }, ownFunction(change), options)
      return this.#asAttempt(key, options, updated as Promise<Updated<V>>)
    })
  }

  /**
   * Changes several keys at once, or none of them. The function gets their values, with `undefined` for keys that do not
   * exist, and returns the new ones in the same order: `undefined` deletes a key. If it returns nothing at all, nothing is
   * written. Resolves to the values that the keys have then.
   *
   * Transactions are serializable, among each other and with all calls on single keys. Only in a keyspace with
   * `leader: true`, for up to 64 keys whose values take less than `valueBytesMax` together. The rules for the function are
   * those of `update`.
   */
  transact(
    keys: readonly string[],
    change: TransactionChange<V>,
    given: TransactOptions = NOTHING,
  ): Promise<(V | undefined)[]> {
    return called('transact', this, undefined, async () => {
      const taken = checked(() => {
        checkChange(change)
        return { keys: this.#checkTransaction(keys), options: optionsOf(given, TRANSACT_FIELDS, 'a transaction') }
      })
      await whenOpen(this.#config, taken.options, async ({ isLed, name }) => {
        if (!isLed)
          throw invalid(`${name} has no leader: transactions need a keyspace with { mode: 'cp', leader: true }`)
      })
      const [key = '', ...others] = taken.keys
      const coding = new TransactionCoding<V>(taken.keys.length, this.#config.limits.valueBytesMax)
      const apply = (values: (V | undefined)[]): (V | undefined)[] | Promise<(V | undefined)[]> => {
        const made = ownFunction(change)(values)
        return isThenable(made) ? made.then((later) => later ?? unchanged(values)) : (made ?? unchanged(values))
      }
      try {
        const { value } = await this.#compute({ key, others, coding }, apply, taken.options)
        return value as (V | undefined)[]
      } catch (error) {
        if (error instanceof Unchanged) return error.values as (V | undefined)[]
        throw unrepeatable(error, SETTLE_FIRST)
      }
    })
  }

  #checkTransaction(given: readonly string[]): readonly string[] {
    const keys = checkKeys(given)
    for (const key of keys) checkKey(key, this.#config.limits)
    if (keys.length === 0 || keys.length > TRANSACTION_KEYS_MAX || new Set(keys).size !== keys.length) {
      throw invalid(`a transaction has ${keys.length} keys: use 1 to ${TRANSACTION_KEYS_MAX} distinct keys`)
    }
    return keys
  }

  get #single(): Coding<V | undefined> {
    const { valueBytesMax } = this.#config.limits
    return {
      decode: (value) => (value === null ? undefined : (decodeValue(value) as V)),
      encode: (value) => encodeValue(value, valueBytesMax),
    }
  }

  /** Replaces the value of the keys by the function's result. */
  async #compute<T>(
    where: Computed<T> & { readonly coding: Coding<T> },
    change: (value: T) => T | Promise<T>,
    options: UpdateOptions,
  ): Promise<Updated<T>> {
    const apply = this.#applying(where.coding, change)
    const allowance = new Allowance(options, this.#config)
    const { queues, limits } = this.#config
    const queueName = `${this.name}/${where.key}`
    const attempt = async ({ hasTurn }: { readonly hasTurn: boolean }): Promise<Updated<T> | undefined> => {
      try {
        return await this.#change(where, { kind: 'update', change: apply }, { ...options, ...allowance.left })
      } catch (error) {
        if (!(error instanceof AsyncChange)) throw error
        const value = (await allowance.spentOn(() => error.made)) as T
        if (!hasTurn && queues.has(queueName)) return undefined
        const changed = await this.#writeUnlessChanged(where, value, error.replaced, { ...options, ...allowance.left })
        if (changed === undefined) return undefined
        // Another call with the same operation can have applied it meanwhile, to a later value.
        const { revision } = error.replaced
        const isForeign = options.operation !== undefined && revision > 0 && changed.revision !== revision + 1
        return { ...changed, value: isForeign ? undefined : value }
      }
    }
    const updated = await attempt({ hasTurn: false })
    return updated ?? queues.add(queueName, new RepeatedUpdate(allowance, () => attempt({ hasTurn: true })), limits)
  }

  /** Wraps the function for a round, which calls it in the middle of the engine's turn. It must not call the store. */
  #applying<T>({ decode, encode }: Coding<T>, change: (value: T) => T | Promise<T>): (now: Visible) => Uint8Array {
    const { engine } = this.#config
    return bound((now) => {
      const value = decode(now.value)
      return engine.uninterrupted(() => {
        const made = change(value)
        if (isThenable(made)) throw new AsyncChange(made, now)
        return encode(made)
      })
    })
  }

  /** Reads many keys with the same options. Keys that fail are in `errors`, and `results` throws for them until that is read. */
  getMany(keys: readonly string[], given: LookOptions = NOTHING): Promise<Many<Register<V>>> {
    return called('getMany', this, undefined, () =>
      this.#readMany(
        checked(() => distinctKeys(keys)),
        checked(() => readOptions(given)),
      ).then(guarded),
    )
  }

  #readMany(keys: readonly string[], options: LookOptions, isListed = false): Promise<Many<Register<V>>> {
    const { inFlightMax } = this.#config.limits
    const sizes = (this.#sizes = new AnswerSizes(this.#sizes))
    const prepare = (key: string): ReadyCall<Register<V>> => {
      return { bytes: sizes.likely, run: () => this.#read(key, options, new ReadFinisher<V>(sizes, isListed)) }
    }
    return many({ keys, inFlightMax, prepare })
  }

  /**
   * Watches a key, or all keys with a prefix: their registers first, then each change that was chosen. A slow reader gets
   * the latest state of each key. Without a value, `kind` is `delete`.
   */
  watch(options?: WatchOptions): AsyncGenerator<KeyEvent<Register<V>>>
  watch(options?: WatchOptions, ...more: unknown[]): AsyncGenerator<KeyEvent<Register<V>>> {
    return watching([options, ...more], (stop) => watch(this.source, options, stop))
  }

  /** Like `watch`, with cursors from which a later watcher can resume, and marks where changes may be missing. */
  changes(options?: ChangesOptions): AsyncGenerator<(KeyEvent<Register<V>> & Cursored) | ChangeMark>
  changes(
    options?: ChangesOptions,
    ...more: unknown[]
  ): AsyncGenerator<(KeyEvent<Register<V>> & Cursored) | ChangeMark> {
    return watching([options, ...more], (stop) => changes(this.source, options, stop))
  }

  /** @internal The source of a watcher. */
  get source(): FollowSource<Register<V>> {
    return {
      config: this.#config,
      entryOf: (_, found) => new ReadFinisher<V>(undefined, true).finish(found as RegisterResult),
      isThere: ({ found }) => found,
    }
  }

  /**
   * Existing keys in key order, each read as `get` does, at different moments. A value that cannot be decoded throws
   * when it is read, and the scan continues.
   */
  async *scan(given: RangeOptions = NOTHING): AsyncGenerator<{ readonly key: string; readonly entry: Register<V> }> {
    const options = checked(() => optionsOf(given, RANGE_FIELDS, 'a scan'))
    const range = checked(() => rangeOf(options, this.#config.limits))
    const { signal, timeoutMs } = options
    const read = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) }
    await this.#finishTransactions(read)
    let left = range.limit
    // Expired values look live in a page. Each one that was read in vain widens the next step.
    let missed = 0
    for await (const page of pagesOf(this.#config, { ...range, omitsValues: true }, options)) {
      for (let at = 0; at < page.length && left > 0;) {
        const keys = likelyToHold(page.slice(at), left + missed)
        at += keys.length
        const { results, errors } = await this.#readMany(keys, read, true)
        for (const key of keys) {
          const entry = results.get(key)
          if (entry === undefined) throw errors.get(key) as QuorateError
          if (!entry.found) {
            missed++
            continue
          }
          yield { key, entry }
          if (--left === 0) return
        }
      }
    }
  }

  /** Waits until the replicas, which list the keys of a scan, have the keys of all committed transactions. */
  #finishTransactions(options: LookOptions): Promise<unknown> {
    return whenOpen(this.#config, options, async (keyspace) => {
      if (!keyspace.isLed) return
      const { timeoutMs } = options
      const tag = new PassThrough<RegisterResult>()
      const call = { kind: 'register-get', tag, timeoutMs, keyspace, key: slotKey(0), stale: false } as const
      await start(this.#config.engine, call, options.signal)
    })
  }

  /** @internal Writes an encoded value, or deletes with `null`. Throws for invalid arguments. */
  write(key: string, value: Uint8Array | null, given: ChangeOptions): Promise<Changed> {
    const options = optionsOf(given, CHANGE_FIELDS, 'a change')
    return this.#asAttempt(key, options, this.#write(key, value, options))
  }

  /** Like `asAttempt`, with errors that can be settled. */
  #asAttempt<T>(key: string, { operation }: UpdateOptions, write: Promise<T>): Promise<T> {
    if (operation === undefined) return write
    const settle = (): Promise<Settled> =>
      whenOpen(this.#config, NOTHING, (keyspace) => this.#settle(keyspace, key, operation))
    return asAttempt(operation, write, (error) => new RegisterError(error, settle))
  }

  #write(key: string, value: Uint8Array | null, options: ChangeOptions): Promise<Changed> {
    const { ifRevision } = options
    if (ifRevision !== undefined && !(Number.isSafeInteger(ifRevision) && ifRevision >= 0)) {
      throw invalid(`ifRevision is ${shown(ifRevision)}: use the revision of a get, or 0 for a key that must not exist`)
    }
    const where = { key, coding: undefined }
    if (options.ttlMs !== 'keep' || value === null || ifRevision === 0) {
      return this.#change(where, { kind: 'set', value, ifRevision }, options)
    }
    if (ifRevision === undefined) return this.#change(where, { kind: 'update', change: () => value }, options)
    // The condition on the revision also covers the expiry time.
    const allowance = new Allowance(options, this.#config)
    return this.#read(key, allowance.left).then(({ expiresAt }) => {
      const set = { kind: 'set', value, ifRevision, expires: expiresAt?.getTime() } as const
      return this.#change(where, set, { ...options, ...allowance.left, ttlMs: Infinity })
    })
  }

  #change<T>(
    { key, others, coding }: Computed<T>,
    change: RegisterChange,
    options: UpdateOptions,
  ): Promise<Updated<T>> {
    const { operation, token, ttlMs } = this.#planOf(key, options)
    const { timeoutMs } = options
    return whenOpen(this.#config, options, (keyspace) => {
      const decode = change.kind === 'update' ? coding?.decode : undefined
      const tag = new ChangeFinisher<T>(decode, (name) => this.#settle(keyspace, key, name))
      const call = { kind: 'change', tag, timeoutMs, keyspace, key, others, change, operation, token, ttlMs } as const
      return start(this.#config.engine, call, options.signal)
    })
  }

  /** The fields of a change call that come from its options. Throws for invalid ones. */
  #planOf(key: string, options: UpdateOptions): Pick<ChangeCall, 'operation' | 'token' | 'ttlMs'> {
    checkKey(key, this.#config.limits)
    const operation = options.operation === undefined ? undefined : parseOperationName(options.operation)
    if (operation !== undefined && operation.coordinatingIncarnation !== 0) {
      throw invalid(`operation does not belong to ${this.name}: pass the one from its error, or from operation(key)`)
    }
    const { fence: token } = options
    if (token !== undefined && ruleOnToken(token, undefined) !== 'passes') {
      throw invalid(`fence is ${shown(token)}: use a fencing token from withLock or campaign`)
    }
    const ttlMs = ttlIn(options)
    return { operation, token, ttlMs: ttlMs === 'keep' ? undefined : ttlMs }
  }

  /** Writes the value of an update, if the key still has the revision that the update has read. */
  async #writeUnlessChanged<T>(
    where: Computed<T> & { readonly coding: Coding<T> },
    value: T,
    { revision, expires }: Visible,
    options: UpdateOptions,
  ): Promise<Changed | undefined> {
    const keepsExpiry = typeof options.ttlMs !== 'number' && revision > 0 && where.others === undefined
    const bytes = checked(() => where.coding.encode(value))
    // A leader cancels an operation whose condition fails. That must not happen to one that the next attempt uses again.
    // It is needed only for revision 0, which can come back. Other attempts get a turn at the leader instead.
    const isUpdate = options.operation !== undefined || revision > 0
    const set = { kind: 'set', value: bytes, ifRevision: revision, isUpdate } as const
    try {
      // A value without an expiry time stays without one, regardless of the keyspace's `ttlMs`.
      if (keepsExpiry) return await this.#change(where, { ...set, expires }, { ...options, ttlMs: Infinity })
      return await this.#change(where, set, options)
    } catch (error) {
      if (error instanceof QuorateError && error.code === 'QUORATE_CONDITION_FAILED') return undefined
      throw error
    }
  }

  #settle(keyspace: Keyspace, key: string, name: string): Promise<Settled> {
    const operation = parseOperationName(name)
    const change = { kind: 'cancel' } as const
    const call = { kind: 'change', tag: new SettleFinisher(), keyspace, key, change, operation } as const
    return start(this.#config.engine, call, undefined)
  }
}

interface Coding<T> {
  readonly decode: (value: Uint8Array | null) => T
  readonly encode: (made: T) => Uint8Array
}

/** The key of a change, the other keys of a transaction, and the encoding if the value is computed. */
interface Computed<T> {
  readonly key: string
  readonly others?: readonly string[]
  readonly coding: Coding<T> | undefined
}

function readOptions(given: LookOptions): LookOptions {
  const options = optionsOf(given, LOOK_FIELDS, 'a get')
  const { level } = options
  if (level !== undefined && !LEVELS.has(level)) {
    throw invalid(`level is ${shown(level)}: use 'linearizable' or 'stale'`)
  }
  return options
}

/**
 * The first keys of a page that probably yield `wanted` entries. A page's records may not be chosen: an older proposal
 * may still replace a value or a delete. So every key is read, and this only limits how many at once.
 */
function likelyToHold(entries: ScanResult['entries'], wanted: number): readonly string[] {
  let found = 0
  const enough = entries.findIndex(({ record }) => {
    if (record.kind === 'register' && record.state.value !== null) found++
    return found === wanted
  })
  return (enough < 0 ? entries : entries.slice(0, enough + 1)).map(({ key }) => key)
}

/** An update with an asynchronous function that has met another change. Those of one process would only defeat each other. */
class RepeatedUpdate<Out> extends QueuedCall<Out> {
  readonly #attempt: () => Promise<Out | undefined>

  constructor(allowance: Allowance, attempt: () => Promise<Out | undefined>) {
    super(allowance)
    this.#attempt = attempt
  }

  override async serve(): Promise<void> {
    this.unwatch()
    const updated = await this.#attempt()
    if (updated === undefined) this.watch()
    else this.resolve(updated)
  }
}

/** Thrown when the function of an update returns a promise. The round continues without the update. */
class AsyncChange extends Error {
  readonly made: Promise<unknown>
  /** The argument of the function. */
  readonly replaced: Visible

  constructor(made: PromiseLike<unknown>, replaced: Visible) {
    super('the update function returned a promise')
    this.made = Promise.resolve(made)
    // It may reject before the round is over, or after the call has ended. Neither is an unhandled rejection.
    this.made.catch(() => {})
    this.replaced = replaced
  }
}
