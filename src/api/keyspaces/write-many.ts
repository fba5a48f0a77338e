/** Writes many keys. A call encodes its first values before it returns; a large one leaves their start to runtime/write-backlog.ts. */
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
  const { config, options, check, write } = writes
  const { inFlightMax, valueBytesMax } = config.limits
  const { keys, values } = checked(() => checkPairs(entries))
  const distinct = checkDistinct(keys)
  // Writes that keep the expiry time are updates, which take their places in the queues of their keys as they start.
  const mayWait = keys.length > FEW_KEYS && options.ttlMs !== 'keep' && config.engine.isCallable
  const waiting = mayWait ? new EncodedWrites(writes, distinct) : undefined
  const outcomes = await runAll<T>({ count: keys.length, inFlightMax }, (index, ends) => {
    const key = keys[index] as string
    check?.(key)
    const value = encodeValue(values[index], valueBytesMax)
    if (waiting === undefined) write(key, value, ends, index)
    else waiting.add(new EncodedWrite(key, value, ends, index))
    return value.length
  })
  return gathered(keys, outcomes)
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

class EncodedWrites<T> implements WaitingWrites {
  readonly keyspace: string
  readonly keys: ReadonlySet<string>
  readonly #writes: ManyWrites<T>
  readonly #waiting: EncodedWrite<T>[] = []
  readonly #context = new CallContext()

  constructor(writes: ManyWrites<T>, keys: ReadonlySet<string>) {
    this.keyspace = writes.config.name
    this.keys = keys
    this.#writes = writes
  }

  get size(): number {
    return this.#waiting.length
  }

  get dueAtMs(): number {
    return this.#waiting[0]?.dueAtMs ?? Infinity
  }

  add(write: EncodedWrite<T>): void {
    const { config, options } = this.#writes
    const timeoutMs = options.timeoutMs ?? (config.opened() ?? config.limits).timeoutMs
    write.dueAtMs = config.engine.now.monoMs + WAIT_TIMEOUTS * timeoutMs
    if (this.#waiting.push(write) > 1) return
    whenOpen(config, options, async () => config.engine.startSoon(this)).catch((error: unknown) => {
      for (const { ends, index } of this.#waiting.splice(0)) ends.reject(error, index)
    })
  }

  start(count: number): void {
    this.#context.run(() => {
      for (const { key, value, ends, index } of this.#waiting.splice(0, count)) {
        try {
          this.#writes.write(key, value, ends, index)
        } catch (error) {
          ends.reject(error, index)
        }
      }
    })
  }
}
