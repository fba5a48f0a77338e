/** A map over a CP keyspace. Register writes already replace the value, so this only unwraps the results. */
import { QuorateError } from '../../core/base/errors.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { errorOfKey, failedAsOne, throwRepeatable, unrepeatable } from '../calls/call-errors.ts'
import {
  Allowance,
  CHANGE_FIELDS,
  checkBound,
  checked,
  NOTHING,
  optionsOf,
  type ChangeOptions,
  type LookOptions,
  type RangeOptions,
  type TransactOptions,
} from '../calls/call-options.ts'
import type { CpKeyspace } from '../keyspaces/cp-keyspace.ts'
import { asCpRead, asCpWrite, checkMajority } from '../calls/cp-levels.ts'
import type { MapBackend, MapDetails, MapEdit, MapEntry, MapSetOptions, Wanted } from './map.ts'
import type { TransactionChange } from '../values/transaction-values.ts'
import type { MapFound } from './watch-values.ts'
import { allOf, guarded, MapValues, type Many } from '../calls/many.ts'
import { writeMany } from '../keyspaces/write-many.ts'
import type { FollowSource } from '../keyspaces/watch.ts'

const DELETE_FIELDS = ['fence', 'timeoutMs', 'signal']

export class CpMap<V> implements MapBackend<V> {
  readonly #keyspace: CpKeyspace<V>
  #hasSession = false

  constructor(keyspace: CpKeyspace<V>) {
    this.#keyspace = keyspace
  }

  /** Linearizable reads see every acknowledged write, so a session records nothing, and allows no older answer. */
  with(): CpMap<V> {
    const map = new CpMap(this.#keyspace)
    map.#hasSession = true
    return map
  }

  /** The keyspace and the options for a write that may name a level. */
  #writing<Options extends object | undefined>(given: Options): readonly [CpKeyspace<V>, Options] {
    if (given === NOTHING) return [this.#keyspace, given]
    return checked(() => {
      const { options, isAtQuorum } = asCpWrite(given)
      return [isAtQuorum ? this.#keyspace.checking(checkMajority) : this.#keyspace, options]
    })
  }

  #reading(given: LookOptions | undefined): LookOptions | undefined {
    const options = given && asCpRead(given, 'key')
    if (!this.#hasSession) return options
    if (options?.maxStaleMs === undefined)
      return options?.level === 'stale' ? { ...options, level: 'linearizable' } : options
    checkBound(options.maxStaleMs)
    return { ...options, maxStaleMs: 0 }
  }

  async get(key: string, options: LookOptions | undefined): Promise<V | undefined> {
    return (await this.#keyspace.get(key, this.#reading(options))).value
  }

  async has(key: string, options: LookOptions | undefined): Promise<boolean> {
    return this.#keyspace.has(key, this.#reading(options))
  }

  async details(key: string, options: LookOptions | undefined): Promise<MapDetails<V>> {
    const { found, value, revision, expiresAt, receipt } = await this.#keyspace.get(key, this.#reading(options))
    return { found, value, siblings: found ? [value as V] : [], versions: [], revision, expiresAt, receipt }
  }

  async write(key: string, value: V | undefined, options: MapSetOptions = NOTHING): Promise<Receipt> {
    const [keyspace, change] = this.#writing(options)
    const made = value === undefined ? keyspace.delete(key, change) : keyspace.put(key, value, change)
    return (await made).receipt
  }

  async update(key: string, change: MapEdit<V>, options: MapSetOptions | undefined): Promise<V | undefined> {
    const [keyspace, how] = this.#writing(options)
    return keyspace.edit(key, change, how)
  }

  async expire(key: string, options: MapSetOptions): Promise<boolean> {
    const [keyspace, how] = this.#writing(options)
    return keyspace
      .renew(
        key,
        checked(() => optionsOf(how, ['ttlMs', ...DELETE_FIELDS], 'a write')),
      )
      .catch(throwRepeatable)
  }

  /** @internal */
  asAttempt<T>(key: string, operation: string, write: Promise<T>): Promise<T> {
    return this.#keyspace.asAttempt(key, { operation }, write)
  }

  setIfAbsent(key: string, value: V, given: MapSetOptions): Promise<boolean> {
    const options = optionsOf(given, ['ttlMs', 'operation', ...DELETE_FIELDS], 'a write')
    return isApplied(this.#keyspace.put(key, value, { ...options, ifRevision: 0 }))
  }

  /** A key that does not exist costs only a read, and leaves nothing on the replicas. */
  async getAndDelete(key: string, given: MapSetOptions): Promise<V | undefined> {
    const options = checked(() => optionsOf(given, DELETE_FIELDS, 'a delete'))
    const allowance = new Allowance(options, this.#keyspace.source.config)
    if (!(await this.#keyspace.get(key, allowance.left)).found) return undefined
    try {
      return await this.#keyspace.take(key, { ...options, ...allowance.left })
    } catch (error) {
      throw unrepeatable(
        error,
        "another call cannot return a value that this one has deleted; the error's settle() tells whether it has",
      )
    }
  }

  transact(
    keys: readonly string[],
    change: TransactionChange<V>,
    options: TransactOptions | undefined,
  ): Promise<(V | undefined)[]> {
    return this.#keyspace.transact(keys, change, options)
  }

  async getMany(keys: readonly string[], options: LookOptions | undefined): Promise<MapValues<V>> {
    const { results, errors } = await this.#keyspace.getMany(keys, this.#reading(options))
    failedAsOne(errors.values())
    const values: [string, V][] = []
    for (const [key, { found, value }] of results) if (found) values.push([key, value as V])
    return guarded(
      new MapValues(values, new Map([...errors].map(([key, error]) => [key, errorOfKey(error, this.#keyspace, key)]))),
    )
  }

  async setMany(entries: Iterable<readonly [string, V]>, given: MapSetOptions = NOTHING): Promise<Many<Receipt>> {
    const [keyspace, unleveled] = this.#writing(given)
    const options = checked(() => optionsOf(unleveled, CHANGE_FIELDS, 'a change'))
    const write = async (key: string, value: Uint8Array | null, how: ChangeOptions): Promise<Receipt> =>
      (await keyspace.write(key, value, how)).receipt
    const written = writeMany<Receipt>(entries, {
      config: this.#keyspace.source.config,
      options,
      write: ({ key, value, options: how, ends, index }) => ends.resolve(write(key, value, how), index),
    })
    return allOf(await written, { isConditional: options.ifRevision !== undefined })
  }

  get source(): FollowSource<MapFound<V>> {
    const { config, entryOf } = this.#keyspace.source
    return {
      config,
      entryOf: (key, found) => {
        const register = entryOf(key, found)
        return { isThere: register.found, read: () => register.value as V }
      },
      isThere: ({ isThere }) => isThere,
    }
  }

  async *pages(options: RangeOptions | undefined, wanted?: Wanted): AsyncGenerator<Iterable<MapEntry<V>>> {
    for await (const { key, entry } of this.#keyspace.list(
      wanted === undefined ? 'entries' : 'keys',
      asCpRead(options, 'scan'),
    ))
      yield [{ key, read: () => entry.value as V }]
  }
}

async function isApplied(conditional: Promise<unknown>): Promise<boolean> {
  try {
    await conditional
    return true
  } catch (error) {
    if (error instanceof QuorateError && error.code === 'QUORATE_CONDITION_FAILED' && error.outcome === 'none')
      return false
    throw error
  }
}
