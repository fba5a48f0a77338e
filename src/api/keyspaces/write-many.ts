/**
 * Writes many keys. A call encodes its first values before it returns, and leaves the writes that it has not started by then to
 * runtime/write-backlog.ts.
 */
import type { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { CallContext } from '../../runtime/async-context.ts'
import type { WaitingWrites } from '../../runtime/write-backlog.ts'
import { checked, type PutManyOptions } from '../calls/call-options.ts'
import { checkDistinct, checkPairs, gathered, runAll, type Many } from '../calls/many.ts'
import type { Ends } from '../calls/tickets.ts'
import { encodeValue } from '../values/value-codec.ts'
import { whenOpen, type KeyspaceConfig } from './keyspace-calls.ts'

/** A call with no more keys starts their writes itself. */
const FEW_KEYS = 128
/** The timeout of a write counts from its start, so it waits for only this share of it. */
const WAIT_TIMEOUTS = 0.1

export interface ManyWrites<T> {
  readonly config: KeyspaceConfig
  readonly options: PutManyOptions
  /** Refuses a key before its value is encoded. */
  readonly check?: (key: string) => void
  /** Starts the write of one key, which reports to `ends`. */
  readonly write: (key: string, value: Uint8Array, ends: Ends<T>, index: number) => void
}

export async function writeMany<T>(entries: unknown, writes: ManyWrites<T>): Promise<Many<T>> {
  const pairs = checked(() => checkPairs(entries))
  return gathered(pairs.keys, await new ManyWriter(writes, pairs).run())
}

/** No literal, like all that lives as long as a call (ap-calls.ts). */
class EncodedWrite<T> {
  readonly key: string
  readonly value: Uint8Array
  readonly ends: Ends<T>
  readonly index: number
  dueAtMs = Infinity

  constructor(key: string, value: Uint8Array, ends: Ends<T>, index: number) {
    this.key = key
    this.value = value
    this.ends = ends
    this.index = index
  }
}

class ManyWriter<T> implements WaitingWrites {
  readonly keyspace: string
  readonly keys: ReadonlySet<string>
  readonly #writes: ManyWrites<T>
  readonly #pairs: ReturnType<typeof checkPairs>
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
    this.#pairs = pairs
  }

  get size(): number {
    return this.#ready.length
  }

  get dueAtMs(): number {
    return this.#ready[0]?.dueAtMs ?? Infinity
  }

  get isOver(): boolean {
    return this.size === 0 && this.#next === this.keys.size
  }

  run(): Promise<(T | QuorateError)[]> {
    const { config, options } = this.#writes
    const { engine, limits } = config
    const count = this.keys.size
    // Writes that keep the expiry time are updates, which take their places in the queues of their keys as they start.
    this.#waits = count > FEW_KEYS && options.ttlMs !== 'keep' && engine.isCallable
    const outcomes = runAll<T>({ count, inFlightMax: limits.inFlightMax }, (index, ends) => this.#prepare(index, ends))
    if (this.isOver || (!this.#waits && !engine.isCallable)) return outcomes
    this.#waits = true
    whenOpen(config, options, async () => engine.startSoon(this)).catch((error: unknown) => {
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
    this.#indexes ??= new Map(this.#pairs.keys.map((one, index) => [one, index]))
    const index = this.#indexes.get(key) as number
    if (index < this.#next) return this.start(this.#ready.findIndex((write) => write.index === index) + 1)
    if (this.#hastened.has(index)) return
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
    return write.value.length
  }

  #queue(write: EncodedWrite<T>): void {
    const { config, options } = this.#writes
    const timeoutMs = options.timeoutMs ?? (config.opened() ?? config.limits).timeoutMs
    // To read the engine's clock begins a turn, at whose end the backlog finds this write.
    write.dueAtMs = config.engine.now.monoMs + WAIT_TIMEOUTS * timeoutMs
    this.#ready.push(write)
  }

  #encoded(index: number, ends: Ends<T>): EncodedWrite<T> {
    const { check, config } = this.#writes
    const key = this.#pairs.keys[index] as string
    check?.(key)
    return new EncodedWrite(key, encodeValue(this.#pairs.values[index], config.limits.valueBytesMax), ends, index)
  }

  #start({ key, value, ends, index }: EncodedWrite<T>): void {
    try {
      this.#writes.write(key, value, ends, index)
    } catch (error) {
      ends.reject(error, index)
    }
  }
}
