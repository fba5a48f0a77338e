/**
 * Writes many keys. A call encodes all its values before it returns, and leaves the writes that it has not started by then to
 * runtime/calls/write-backlog.ts.
 */
import type { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { CallContext } from '../../runtime/async-context.ts'
import type { WaitingWrites } from '../../runtime/calls/write-backlog.ts'
import { checked, type PutManyOptions } from '../calls/call-options.ts'
import { checkDistinct, checkPairs, gathered, runAll, type Many } from '../calls/many.ts'
import type { Ends } from '../calls/tickets.ts'
import { encodeValue } from '../values/value-codec.ts'
import { whenOpen, type KeyspaceConfig } from './keyspace-calls.ts'

/** A call with no more keys starts their writes itself. */
export const FEW_KEYS = 128
/** The timeout of a write counts from its start, so it waits for only this share of it. */
const WAIT_TIMEOUTS = 0.1

export interface ManyWrites<T> {
  readonly config: KeyspaceConfig
  readonly options: PutManyOptions
  /** Refuses a key before its write starts. */
  readonly check?: (key: string) => void
  /** Starts the write of one key, which reports to `ends`. */
  readonly write: (write: EncodedWrite<T>) => void
}

/** In place of a value, for the batches of adapters: a value with its own options, or a delete. */
export class BatchValue {
  readonly #write: BatchWrite

  constructor(write: BatchWrite) {
    this.#write = write
  }

  static writeOf(value: unknown): BatchWrite | undefined {
    return typeof value === 'object' && value !== null && #write in value ? value.#write : undefined
  }
}

export type BatchWrite =
  | { readonly kind: 'delete' }
  | { readonly kind: 'set'; readonly value: unknown; readonly options?: PutManyOptions }

export async function writeMany<T>(entries: unknown, writes: ManyWrites<T>): Promise<Many<T>> {
  const pairs = checked(() => checkPairs(entries))
  return gathered(pairs.keys, await new ManyWriter(writes, pairs).run())
}

/** No literal, like all that lives as long as a call (ap-calls.ts). */
class EncodedWrite<T> {
  readonly key: string
  readonly value: Uint8Array | null
  readonly options: PutManyOptions
  readonly ends: Ends<T>
  readonly index: number
  dueAtMs: number = Infinity

  constructor(key: string, value: Uint8Array | null, options: PutManyOptions, ends: Ends<T>, index: number) {
    this.options = options
    this.key = key
    this.value = value
    this.ends = ends
    this.index = index
  }
}

class ManyWriter<T> implements WaitingWrites {
  readonly keyspace: string
  readonly keys: ReadonlySet<string>
  ended: Promise<unknown> = Promise.resolve()
  readonly #writes: ManyWrites<T>
  readonly #keys: readonly string[]
  /** By index: the encoded value until its write is ready, `null` for a delete, or why it is refused. */
  readonly #values: (Uint8Array | null | Error)[]
  /** By index: the options of the keys that have their own. */
  readonly #options = new Map<number, PutManyOptions>()
  readonly #context = new CallContext()
  readonly #ready: EncodedWrite<T>[] = []
  /** The index of the next key to get ready. */
  #next = 0
  /** By index: the writes that have started before that. */
  readonly #hastened = new Map<number, Promise<T>>()
  #indexes: ReadonlyMap<string, number> | undefined
  #waits = false
  /** Why the keyspace could not be opened. */
  #failure: Error | undefined

  constructor(writes: ManyWrites<T>, pairs: ReturnType<typeof checkPairs>) {
    this.keyspace = writes.config.name
    this.keys = checkDistinct(pairs.keys)
    this.#writes = writes
    this.#keys = pairs.keys
    this.#values = pairs.values.map((value, index) => this.#encode(value, index))
  }

  get size(): number {
    return this.#writes.config.opened() === undefined ? 0 : this.#ready.length
  }

  get dueAtMs(): number {
    return this.#ready[0]?.dueAtMs ?? Infinity
  }

  get isOver(): boolean {
    return this.#ready.length === 0 && this.#next === this.keys.size
  }

  run(): Promise<(T | QuorateError)[]> {
    const { config, options } = this.#writes
    const { gate, limits } = config
    const count = this.keys.size
    // Writes that keep the expiry time are updates, which take their places in the queues of their keys as they start.
    this.#waits = count > FEW_KEYS && options.ttlMs !== 'keep' && gate.isCallable
    const outcomes = runAll<T>({ count, inFlightMax: limits.inFlightMax }, (index, ends) => this.#prepare(index, ends))
    if (this.isOver || (!this.#waits && !gate.isCallable)) return outcomes
    this.#waits = true
    this.ended = Promise.allSettled([outcomes])
    // Later calls have to find these writes also while the keyspace opens. Its opening begins the turn that starts them.
    gate.startSoon(this)
    whenOpen(config, options, async () => gate.startSoon(this)).catch((error: unknown) => {
      this.#failure = errorFrom(error)
      for (const { ends, index } of this.#ready.splice(0)) ends.reject(error, index)
    })
    return outcomes
  }

  start(count: number): void {
    this.#context.run(() => {
      for (const write of this.#ready.splice(0, count)) this.#start(write)
    })
  }

  hasten(key: string): void {
    this.#indexes ??= new Map(this.#keys.map((one, index) => [one, index]))
    const index = this.#indexes.get(key) as number
    if (index < this.#next) return this.start(this.#ready.findIndex((write) => write.index === index) + 1)
    if (this.#hastened.has(index) || this.#failure !== undefined) return
    const written = this.#context.run(
      () => new Promise<T>((resolve, reject) => this.#start(this.#encoded(index, { resolve, reject }))),
    )
    // Its error is reported when its turn comes.
    written.catch(() => {})
    this.#hastened.set(index, written)
  }

  /** Returns the size of the value. */
  #prepare(index: number, ends: Ends<T>): number {
    this.#next = index + 1
    if (this.#failure !== undefined) throw this.#failure
    const hastened = this.#hastened.get(index)
    if (hastened !== undefined) {
      ends.resolve(hastened, index)
      return 0
    }
    const write = this.#encoded(index, ends)
    if (this.#waits) this.#queue(write)
    else this.#start(write)
    return (write.value ?? write.key).length
  }

  #queue(write: EncodedWrite<T>): void {
    const { config, options } = this.#writes
    const timeoutMs = options.timeoutMs ?? (config.opened() ?? config.limits).timeoutMs
    // To read the engine's clock begins a turn, at whose end the backlog finds this write.
    write.dueAtMs = config.gate.now.monoMs + WAIT_TIMEOUTS * timeoutMs
    this.#ready.push(write)
  }

  #encode(value: unknown, index: number): Uint8Array | null | Error {
    const own = BatchValue.writeOf(value)
    if (own?.kind === 'delete') return null
    if (own?.options !== undefined) this.#options.set(index, own.options)
    try {
      return encodeValue(own === undefined ? value : own.value, this.#writes.config.limits.valueBytesMax)
    } catch (error) {
      return errorFrom(error)
    }
  }

  #encoded(index: number, ends: Ends<T>): EncodedWrite<T> {
    const { check, options } = this.#writes
    const key = this.#keys[index] as string
    const value = this.#values[index] as Uint8Array | null | Error
    check?.(key)
    if (value !== null && !ArrayBuffer.isView(value)) throw value
    this.#values[index] = null
    return new EncodedWrite(key, value, this.#options.get(index) ?? options, ends, index)
  }

  #start(write: EncodedWrite<T>): void {
    try {
      this.#writes.write(write)
    } catch (error) {
      write.ends.reject(error, write.index)
    }
  }
}
