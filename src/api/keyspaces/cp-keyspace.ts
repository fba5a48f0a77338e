/**
 * The application's handle for a CP keyspace: linearizable registers with compare-and-set.
 *
 * Every call is answered by quorums of the key's replicas or fails: the side of a partition without a quorum refuses
 * before anything is sent. Arguments are checked first; errors are rejected promises.
 */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { isThenable, shown } from '../../core/base/shape.ts'
import { REMOVED, type RegisterChange, type Visible } from '../../core/model/paxos/change.ts'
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
  isAsync,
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
import { QUEUED, type WriteKind, type WriteOrder } from '../calls/write-order.ts'
import { QUEUED_PER_IN_FLIGHT, tooManyWrites } from '../calls/call-queues.ts'
import { nextTurn } from '../../runtime/system/timers.ts'
import { ChainedUpdate, type Link } from './chained-update.ts'
import { checkKey } from '../calls/key-text.ts'
import { AnswerSizes, checkKeys, distinctKeys, guarded, many, type Many, type ReadyCall } from '../calls/many.ts'
import {
  ChangeFinisher,
  LinkFinisher,
  RegisterGet,
  ReadFinisher,
  RegisterError,
  SettleFinisher,
  type Changed,
  type Listed,
  type Register,
  type Settled,
  type Updated,
} from './register.ts'
import { called, PassThrough, start } from '../calls/tickets.ts'
import { TransactionCoding, Unchanged, unchanged, type TransactionChange } from '../values/transaction-values.ts'
import { leavesAbsent, REMOVE } from '../values/remove.ts'
import { decodeValue, encodeResult, encodeValue } from '../values/value-codec.ts'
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
import { RegisterPaging } from './register-paging.ts'

export interface CpKeyspaceConfig extends KeyspaceConfig {
  /** Returns the last known leader. */
  readonly leader: () => Leader | undefined
}

const SETTLE_FIRST = "repeat the transaction only if the error's settle() reports cannot-land"
/** An update with a plain function. The core keeps the order among those. */
const PLAIN_UPDATE: WriteKind = { joinsQueue: true, group: 'update' }
const KEEPING_WRITE: WriteKind = { group: 'update' }
/** A conditional write that reads the expiry time first. All later writes wait for it. */
const READING_WRITE: WriteKind = { group: 'read' }
/** A call that shares rounds with transactions. `WriteOrder.sharing` keeps the order among those. */
const SHARING: WriteKind = { group: 'sharing' }
const WRITE: WriteKind = {}
const LEVELS: ReadonlySet<unknown> = new Set(['linearizable', 'stale'])

/** The low-level API of a CP keyspace, which returns revisions and receipts. `store.keyspace(name, { mode: 'cp' })` returns it. */
export class CpKeyspace<V = unknown> {
  readonly mode = 'cp'
  readonly name: string
  readonly #config: CpKeyspaceConfig
  readonly #order: WriteOrder
  /** The sizes that the last `getMany` has measured. */
  #sizes: AnswerSizes | undefined

  constructor(config: CpKeyspaceConfig) {
    this.name = config.name
    this.#config = config
    this.#order = config.order()
  }

  /** The last known leader, if the keyspace has one. `undefined` before the first call. */
  get leader(): Leader | undefined {
    return this.#config.leader()
  }

  /** Creates the identity of one write to this key, for a program that wants to store it before writing. */
  operation(key: string): Promise<string> {
    return newOperation(this.#config, key)
  }

  /**
   * Reads a key. The result includes every change that was acknowledged before the read began. An earlier write that the read has
   * not seen can no longer take effect. The exception is a keyspace with a leader, where a write with the outcome `unknown` can
   * still take effect after the read. These guarantees do not hold with `level: 'stale'`, where the nearest replica answers, or
   * with `maxStaleMs`.
   */
  get(key: string, options: LookOptions = NOTHING): Promise<Register<V>> {
    return called('get', this, key, () => this.#read(key, options))
  }

  /** @internal Whether the key exists. */
  async has(key: string, options: LookOptions = NOTHING): Promise<boolean> {
    return (await checked(() => this.#read(key, options, new ReadFinisher<V>(undefined, 'keys')))).found
  }

  #read(key: string, given: LookOptions, tag = new ReadFinisher<V>()): Promise<Register<V>> {
    checkKey(key, this.#config.limits)
    const options = readOptions(given)
    const { level = 'linearizable', maxStaleMs } = options
    const omitsValues = tag.isForPresence && maxStaleMs === undefined
    return whenOpen(this.#config, options, (keyspace, timeoutMs) => {
      const call = new RegisterGet(tag, { timeoutMs, keyspace, key, stale: level === 'stale', maxStaleMs, omitsValues })
      return start(this.#config.gate, call, options.signal)
    })
  }

  /**
   * Writes a value. With `ifRevision`, the value is written only if the key has that revision, where 0 means that the
   * key must not exist.
   */
  put(key: string, value: V, options: ChangeOptions = NOTHING): Promise<Changed> {
    return called('put', this, key, () =>
      this.write(key, encodeValue(value, this.#config.limits.valueBytesMax), options),
    )
  }

  /** Deletes a key, whether it exists or not. With `ifRevision`, the key is deleted only if it has that revision. */
  delete(key: string, options: ChangeOptions = NOTHING): Promise<Changed> {
    return called('delete', this, key, () => this.write(key, null, options))
  }

  /**
   * Replaces the value by the function's result, atomically. The function gets `undefined` for a key that does not
   * exist. It can be called with an outdated value, and is then called again, so it should only compute the new value
   * and must not call the store. If the function throws for the current value, the update fails and writes nothing.
   * `timeoutMs` and `signal` cover the whole update.
   */
  update(
    key: string,
    change: (value: V | undefined) => V | Promise<V>,
    given: UpdateOptions = NOTHING,
  ): Promise<Updated<V>> {
    return called(
      'update',
      this,
      key,
      () => this.#update(key, { coding: this.#single, own: change }, given) as Promise<Updated<V>>,
    )
  }

  /** @internal The update of a map, whose function can also delete the key, or leave it absent. */
  edit(key: string, change: (value: V | undefined) => unknown, given: UpdateOptions = NOTHING): Promise<V | undefined> {
    const { decode, encode } = this.#single
    const coding: Coding<unknown> = { decode, encode: (made) => (made === REMOVE ? REMOVED : encode(made as V)) }
    const updated = this.#update(
      key,
      { coding, own: change as (value: unknown) => unknown, around: stoppingIfAbsent },
      given,
    )
    return updated.then(({ value }) => (value === REMOVE ? undefined : (value as V)), unlessAbsent)
  }

  /** @internal Writes the value again, with the expiry of the options. Resolves to whether there was one. */
  renew(key: string, options: UpdateOptions): Promise<boolean> {
    const updated = this.#update(key, { coding: AS_STORED, own: (value) => value, around: stoppingIfAbsent }, options)
    return updated.then(
      () => true,
      (error: unknown) => unlessAbsent(error) ?? false,
    )
  }

  #update<T>(key: string, { coding, own, around }: UpdateFunction<T>, given: UpdateOptions): Promise<Updated<T>> {
    const options = checked(() => {
      checkChange(own)
      const taken = optionsOf(given, CHANGE_FIELDS.slice(1), 'an update')
      this.#planOf(key, taken)
      return taken
    })
    const allowance = new Allowance(options, this.#config)
    const change = around?.(ownFunction(own)) ?? ownFunction(own)
    return this.asAttempt(
      key,
      options,
      this.#compute({ key, coding, change, isAsync: isAsync(own), options, allowance }),
    )
  }

  /** @internal Deletes a key, and resolves to the value that it had. On a busy key it takes its turn as an update does. */
  async take(key: string, options: UpdateOptions): Promise<V | undefined> {
    const change = { kind: 'update', change: presentValue, deletes: true } as const
    return this.#change({ key, coding: this.#single }, change, options).then(({ value }) => value, unlessAbsent)
  }

  /**
   * Changes several keys at once, or none of them. The function gets their values, with `undefined` for keys that do
   * not exist, and returns the new values in the same order. A new value of `undefined` deletes its key. If the
   * function returns nothing at all, nothing is written. The call resolves to the values that the keys have after the
   * transaction.
   *
   * Transactions are serializable, among each other and with all calls on single keys. They need a keyspace with
   * `leader: true`. A transaction can have up to 64 keys, whose values must take less than `valueBytesMax` together.
   * The function must follow the same rules as the function of `update`.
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
      const { options } = taken
      const allowance = new Allowance(options, this.#config)
      await whenOpen(this.#config, options, async ({ isLed, name }) => {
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
        const { value } = await this.#compute({
          key,
          others,
          coding,
          change: apply,
          isAsync: isAsync(change),
          options,
          allowance,
        })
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
    if (keys.length === 0 || keys.length > TRANSACTION_KEYS_MAX) {
      throw invalid(`a transaction has ${keys.length} keys: use 1 to ${TRANSACTION_KEYS_MAX} distinct keys`)
    }
    const twice = keys.find((key, at) => keys.indexOf(key) < at)
    if (twice !== undefined) throw invalid(`a transaction has the key ${shown(twice)} twice: use distinct keys`)
    return keys
  }

  get #single(): Coding<V | undefined> {
    const { valueBytesMax } = this.#config.limits
    return {
      decode: (value) => (value === null || value.length === 0 ? undefined : (decodeValue(value) as V)),
      encode: (value) => encodeResult(value, valueBytesMax),
    }
  }

  /** Replaces the value of the keys by the function's result. */
  #compute<T>(update: Update<T>): Promise<Updated<T>> {
    const kind = this.#sharesRounds(update) ? SHARING : update.isAsync ? QUEUED : PLAIN_UPDATE
    this.#config.gate.hastenWrites(this.name, update.key)
    if (!this.#order.mustWait(update.key, kind)) return this.#begin(update)
    return this.#order.wait(update.key, kind, update.allowance, () => this.#begin(update))
  }

  async #begin<T>(update: Update<T>): Promise<Updated<T>> {
    const { key, coding, options, allowance } = update
    const isQueued = update.isAsync || this.#isBehindAsync(key) || this.#sharesRounds(update)
    if (this.#config.gate.isCallable && isQueued) return this.#chain(update)
    // Without a leader the function runs in the round, so that no later write overtakes it.
    const readsFirst = this.#config.opened()?.isLed !== false
    if (readsFirst) this.#order.began(key, PLAIN_UPDATE)
    let chained: Promise<Updated<T>>
    try {
      const change = this.#applying(coding, update.change)
      return await this.#change(update, { kind: 'update', change }, { ...options, ...allowance.left })
    } catch (error) {
      if (error instanceof ForeignThrow) throw error.cause
      if (!(error instanceof AsyncChange)) throw error
      chained = this.#chain({ ...update, isAsync: true }, error)
    } finally {
      if (readsFirst) this.#order.ended(key)
    }
    return chained
  }

  #isBehindAsync(key: string): boolean {
    const { queues } = this.#order
    if (!queues.has(key) || this.#order.isInFunction(key)) return false
    return queues.some(key, hasAsyncFunction)
  }

  /** With a leader, asynchronous functions share rounds with each other, and with the plain ones that follow on one of their keys. */
  #sharesRounds<T>({ key, others, isAsync: waits }: Update<T>): boolean {
    if (waits) return this.#config.opened()?.isLed === true
    const { users } = this.#order.sharing
    const isBehindAsync = (one: string): boolean =>
      users.some(one, hasAsyncFunction) && !users.some(one, ({ allowance }) => allowance.isInFunction)
    return isBehindAsync(key) || others?.some(isBehindAsync) === true
  }

  /** @param begun the first run of the function, if a round has made it */
  #chain<T>(update: Update<T>, begun?: AsyncChange): Promise<Updated<T>> {
    const { key, others, coding, change, options, allowance } = update
    const { gate, limits } = this.#config
    const { queues, sharing } = this.#order
    const isSharing = this.#sharesRounds(update)
    const call: ChainedUpdate<T, Updated<T>> = new ChainedUpdate(allowance, {
      key,
      others,
      valueBytesMax: limits.valueBytesMax,
      isAsync: update.isAsync,
      isRetry: options.operation !== undefined,
      read: async () => {
        try {
          return { out: await this.#change(update, READ_OF_UPDATE, { ...options, ...allowance.left }) }
        } catch (error) {
          if (error instanceof AsyncChange) return { now: error.replaced }
          throw error
        }
      },
      compute: ({ value }) => gate.uninterrupted(() => change(coding.decode(value))),
      linkOf: (value, given) => this.#linkOf(update, value, given),
      requeue: () => (isSharing ? call.share(sharing) : void queues.add(key, call, limits)),
    })
    const isFirst = isSharing ? call.keys.every((one) => sharing.users.countOn(one) === 0) : !queues.has(key)
    if (begun !== undefined) call.adopt(begun.replaced, begun.made as Promise<T>, { isFirst })
    if (!isSharing) return queues.add(key, call, limits)
    const waiting = Math.max(...call.keys.map((one) => sharing.users.countOn(one)))
    if (waiting >= QUEUED_PER_IN_FLIGHT * limits.inFlightMax)
      return nextTurn().then(() => Promise.reject(tooManyWrites(waiting)))
    call.share(sharing)
    call.beginWaiting()
    return this.#order.track(key, SHARING, call.promise)
  }

  /** Wraps the function for a round, which calls it in the middle of the engine's turn. It must not call the store. */
  #applying<T>({ decode, encode }: Coding<T>, change: (value: T) => T | Promise<T>): (now: Visible) => Uint8Array {
    const { gate } = this.#config
    return bound((now) => {
      const value = decode(now.value)
      return gate.uninterrupted(() => {
        const made = ForeignThrow.around(change, value)
        if (isThenable(made)) throw new AsyncChange(made, now)
        return encode(made)
      })
    })
  }

  /**
   * Reads many keys with the same options. Keys that fail are listed in `errors`. Until your program has read `errors`,
   * looking up a failed key in `results` throws its error.
   */
  getMany(keys: readonly string[], given: LookOptions = NOTHING): Promise<Many<Register<V>>> {
    return called('getMany', this, undefined, () =>
      this.#readMany(
        checked(() => distinctKeys(keys)),
        checked(() => readOptions(given)),
      ).then(guarded),
    )
  }

  #readMany(keys: readonly string[], options: LookOptions, listing?: Listed): Promise<Many<Register<V>>> {
    const { inFlightMax } = this.#config.limits
    const sizes = (this.#sizes = new AnswerSizes(this.#sizes))
    const prepare = (key: string): ReadyCall<Register<V>> => {
      return { bytes: sizes.likely, run: () => this.#read(key, options, new ReadFinisher<V>(sizes, listing)) }
    }
    return many({ keys, inFlightMax, prepare })
  }

  /**
   * Watches a key, or all keys with a prefix: the watcher reports their current values and revisions first, unless `initial` is
   * false, and then each change that has taken effect. A slow reader gets the latest state of each key. If a key has no value,
   * the event's `kind` is `delete`.
   */
  watch(options?: WatchOptions): AsyncGenerator<KeyEvent<Register<V>>>
  watch(options?: WatchOptions, ...more: unknown[]): AsyncGenerator<KeyEvent<Register<V>>> {
    return watching([options, ...more], (stop) => watch(this.source, options, stop))
  }

  /**
   * Like `watch`, but each event has a cursor from which a later watcher can resume. The feed reports `{ kind: 'gap' }`
   * where changes may be missing.
   */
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
      entryOf: (_, found) => new ReadFinisher<V>(undefined, 'entries').finish(found as RegisterResult),
      isThere: ({ found }) => found,
    }
  }

  /**
   * Lists the existing keys in order. Each key is read as by `get`, but the keys are read at different moments, so the
   * scan is not a snapshot. A value that cannot be decoded throws when it is read, and the scan continues.
   */
  scan(given: RangeOptions = NOTHING): AsyncGenerator<{ readonly key: string; readonly entry: Register<V> }> {
    return this.list('entries', given)
  }

  /** @internal A scan. With `'keys'`, its entries have no values. */
  async *list(listing: Listed, given: RangeOptions = NOTHING): ReturnType<CpKeyspace<V>['scan']> {
    const options = checked(() => optionsOf(given, RANGE_FIELDS, 'a scan'))
    const range = checked(() => rangeOf(options, this.#config.limits))
    const { signal, timeoutMs } = options
    const read = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) }
    await this.#finishTransactions(read)
    let left = range.limit
    // Expired values look live in a page. Each one that was read in vain widens the next step.
    let missed = 0
    for await (const page of pagesOf(this.#config, range, options, new RegisterPaging(range.limit))) {
      for (let at = 0; at < page.length && left > 0;) {
        const keys = likelyToHold(page.slice(at), left + missed)
        at += keys.length
        const { results, errors } = await this.#readMany(keys, read, listing)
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
    return whenOpen(this.#config, options, async (keyspace, timeoutMs) => {
      if (!keyspace.isLed) return
      const tag = new PassThrough<RegisterResult>()
      const call = { kind: 'register-get', tag, timeoutMs, keyspace, key: slotKey(0), stale: false } as const
      await start(this.#config.gate, call, options.signal)
    })
  }

  /** @internal Writes an encoded value, or deletes with `null`. Throws for invalid arguments. */
  write(key: string, value: Uint8Array | null, given: ChangeOptions): Promise<Changed> {
    const options = optionsOf(given, CHANGE_FIELDS, 'a change')
    const isUpdate = options.ttlMs === 'keep' && value !== null && options.ifRevision === undefined
    const waits = this.#order.mustWait(key, isUpdate ? KEEPING_WRITE : WRITE)
    return this.asAttempt(
      key,
      options,
      waits ? this.#writeLater(key, value, options) : this.#write(key, value, options),
    )
  }

  #writeLater(key: string, value: Uint8Array | null, options: ChangeOptions): Promise<Changed> {
    const allowance = new Allowance(options, this.#config)
    this.#config.gate.hastenWrites(this.name, key)
    return this.#order.wait(key, WRITE, allowance, () => this.#write(key, value, { ...options, ...allowance.left }))
  }

  /** @internal Like the function `asAttempt`, with errors that can be settled. */
  asAttempt<T>(key: string, { operation }: UpdateOptions, write: Promise<T>): Promise<T> {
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
    if (ifRevision === undefined) {
      const written = this.#change(where, { kind: 'update', change: () => value }, options)
      return this.#config.opened()?.isLed === false ? written : this.#order.track(key, KEEPING_WRITE, written)
    }
    // The condition on the revision also covers the expiry time.
    const allowance = new Allowance(options, this.#config)
    const written = this.#read(key, allowance.left).then(({ expiresAt }) => {
      const set = { kind: 'set', value, ifRevision, expires: expiresAt?.getTime() } as const
      return this.#change(where, set, { ...options, ...allowance.left, ttlMs: Infinity })
    })
    return this.#order.track(key, READING_WRITE, written)
  }

  /** @internal This keyspace, for a call that fails unless the check passes once the keyspace is open. Throws if it is, and does not. */
  checking(check: (keyspace: Keyspace) => void): CpKeyspace<V> {
    const config = this.#config
    const opened = config.opened()
    if (opened !== undefined) {
      check(opened)
      return this
    }
    const open = async (): Promise<Keyspace> => {
      const keyspace = await config.open()
      check(keyspace)
      return keyspace
    }
    const checkedOpened = (): Keyspace | undefined => {
      const keyspace = config.opened()
      if (keyspace !== undefined) check(keyspace)
      return keyspace
    }
    return new CpKeyspace({ ...config, open, opened: checkedOpened })
  }

  #change<T>(
    { key, others, coding }: Computed<T>,
    change: RegisterChange,
    options: UpdateOptions,
    Tag: typeof ChangeFinisher<T> = ChangeFinisher,
  ): Promise<Updated<T>> {
    const { operation, token, ttlMs } = this.#planOf(key, options)
    return whenOpen(this.#config, options, (keyspace, timeoutMs) => {
      const decode = change.kind === 'update' ? coding?.decode : undefined
      const tag = new Tag(decode, (name) => this.#settle(keyspace, key, name))
      const call = { kind: 'change', tag, timeoutMs, keyspace, key, others, change, operation, token, ttlMs } as const
      return start(this.#config.gate, call, options.signal)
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

  /** The write of a function's result, on the condition that the key has the state that the function got. */
  #linkOf<T>(update: Update<T>, value: T, given: Visible): Link<Updated<T>> {
    const { others, coding, options, allowance } = update
    const { gate } = this.#config
    const { revision } = given
    const { ttlMs, operation } = options
    const bytes = checked(() => coding.encode(value))
    // The next update has to know the expiry time. That of a retry counts from its first attempt, which the core knows.
    const namesExpiry = revision > 0 && others === undefined && (typeof ttlMs !== 'number' || operation === undefined)
    const expires = namesExpiry && bytes !== REMOVED ? expiryAfter(given, ttlMs, gate.now.wallMs) : undefined
    // A leader cancels an operation whose condition fails. That must not happen to one that the next attempt uses again.
    // It is needed only for revision 0 of one key, which can come back. Other attempts get a turn at the leader instead.
    const isUpdate = operation !== undefined || revision > 0 || others !== undefined
    const set = {
      kind: 'set',
      value: bytes === REMOVED ? null : bytes,
      ifRevision: revision,
      isUpdate,
      expires,
    } as const
    const write: Link<Updated<T>>['write'] = async ({ isPredicted }) => {
      const change = isPredicted ? { ...set, ifContent: { value: given.value, expires: given.expires } } : set
      try {
        // A value without an expiry time stays without one, regardless of the keyspace's `ttlMs`.
        const left = { ...options, ...allowance.left, ttlMs: namesExpiry ? Infinity : ttlMs }
        const changed = await this.#change<T>(update, change, left, LinkFinisher)
        // Another call with the same operation can have applied it meanwhile, to a later value.
        const isForeign = operation !== undefined && revision > 0 && changed.revision !== revision + 1
        return { out: { ...changed, value: isForeign ? undefined : value } }
      } catch (error) {
        if (!(error instanceof QuorateError) || error.code !== 'QUORATE_CONDITION_FAILED') throw error
        return this.#config.opened()?.isLed === true ? { now: error.current as Visible } : {}
      }
    }
    return { write, value: bytes, expires }
  }

  #settle(keyspace: Keyspace, key: string, name: string): Promise<Settled> {
    const operation = parseOperationName(name)
    const change = { kind: 'cancel' } as const
    const call = { kind: 'change', tag: new SettleFinisher(), keyspace, key, change, operation } as const
    return start(this.#config.gate, call, undefined)
  }
}

function hasAsyncFunction(call: object): boolean {
  return call instanceof ChainedUpdate && call.isAsync
}

/** Ends a call that finds no value without a change. */
class NoValue extends Error {}

function unlessAbsent(error: unknown): undefined {
  if (error instanceof NoValue) return undefined
  throw error
}

function stoppingIfAbsent<T>(change: Update<T>['change']): Update<T>['change'] {
  return (given) => {
    const passed = (made: T): T => {
      if (leavesAbsent(given, made)) throw new NoValue()
      return made
    }
    const made = change(given)
    return isThenable(made) ? Promise.resolve(made).then(passed) : passed(made)
  }
}

const AS_STORED: Coding<Uint8Array | undefined> = {
  decode: (value) => (value === null || value.length === 0 ? undefined : value),
  encode: (value) => value as Uint8Array,
}

interface UpdateFunction<T> {
  readonly coding: Coding<T>
  readonly own: Update<T>['change']
  readonly around?: (change: Update<T>['change']) => Update<T>['change']
}

function presentValue({ value }: Visible): Uint8Array {
  if (value === null) throw new NoValue()
  return value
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

/** An update or a transaction. */
interface Update<T> extends Computed<T> {
  readonly coding: Coding<T>
  readonly change: (value: T) => T | Promise<T>
  readonly isAsync: boolean
  readonly options: UpdateOptions
  readonly allowance: Allowance
}

function expiryAfter({ expires }: Visible, ttlMs: UpdateOptions['ttlMs'], wallMs: number): number | undefined {
  if (typeof ttlMs !== 'number') return expires
  return ttlMs === Infinity ? undefined : Math.floor(wallMs) + Math.ceil(ttlMs)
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

/**
 * Carries what a function has thrown through its round, if that is no `Error` of this realm: a plain object, or an error of
 * `node:assert` under Jest. The core ends a call with a result or an `Error`, and tells them apart by their class.
 */
class ForeignThrow extends Error {
  static around<In, Out>(change: (value: In) => Out, value: In): Out {
    try {
      return change(value)
    } catch (cause) {
      throw cause instanceof Error ? cause : new ForeignThrow('the update function threw', { cause })
    }
  }
}

/** Unlike a get, it follows the earlier changes of this process, and checks the operation and the fencing token. */
const READ_OF_UPDATE: RegisterChange = {
  kind: 'update',
  change: (now) => {
    throw new AsyncChange(Promise.resolve(), now)
  },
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
