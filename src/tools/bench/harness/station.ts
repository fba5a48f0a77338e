/**
 * The stores from which the calls of a run come: a node or a client in this process, or the node of a replica process.
 */
import type { Store } from '../../../api/node/store.ts'
import type { KeyspaceOptions, MapOptions } from '../../../index.ts'
import { Caller, Log, nowNs, type CallSeen, type Handles, type Step } from './caller.ts'

/** The options of the clusters that the benchmark starts. */
export const TIMING = { heartbeatMs: 500, timeoutMs: 2_000 } as const
/** The calls before and after the measured ones may wait for an election, or for the slowest replica. */
export const UNMEASURED: { readonly timeoutMs: number } = { timeoutMs: 5 * TIMING.timeoutMs }
/** Each replica process numbers its callers in a range of this size. A scan takes a number for each key. */
const PROCESS_NUMBERS = 10_000_000

export interface Opening {
  readonly keyspace: string
  readonly options: Readonly<Record<string, unknown>>
  /** Whether the calls go through `store.keyspace`, and not through `store.map`. */
  readonly isKeyspace: boolean
  readonly valueBytes: number
}

/** Opens the keyspace, so that no measured call has to. */
export type Station = (opening: Opening, log: Log) => Promise<OpenStation>

interface Visit {
  readonly key: string
  readonly value?: string
}

export interface OpenStation {
  /** Whether its reads are strict. */
  readonly isStrict: boolean
  readonly newCaller: () => Pick<Caller, 'make'>
  /** Sets the key, or without a value reads it. The log does not get this call. */
  readonly visit: (call: Visit) => Promise<string | undefined>
  /** Completes the log, after the last call. */
  readonly finish: () => Promise<void>
}

export function handlesOf(store: Store, { keyspace, options, isKeyspace }: Opening): Handles {
  return {
    map: store.map<string>(keyspace, options as MapOptions<string>),
    keyspace: isKeyspace ? store.keyspace<string>(keyspace, options as object as KeyspaceOptions<string>) : undefined,
  }
}

export function localStation(store: Store): Station {
  return async (opening, log) => {
    const { options, valueBytes } = opening
    const handles = handlesOf(store, opening)
    const { receipt } = await handles.map.details('opening', UNMEASURED)
    await handles.keyspace?.get('opening', UNMEASURED)
    const repairs = (): number => store.health().repairs[opening.keyspace] ?? 0
    const repairsBefore = repairs()
    return {
      isStrict: receipt.strict,
      newCaller: () =>
        new Caller({
          ...handles,
          log,
          isCp: options['mode'] === 'cp',
          isLww: options['conflicts'] === 'lww',
          valueBytes,
        }),
      visit: ({ key, value }) =>
        value === undefined ? handles.map.get(key) : handles.map.set(key, value).then(() => undefined),
      finish: async () => void (log.counts.readRepairs += repairs() - repairsBefore),
    }
  }
}

export type StationQuestion =
  | { readonly kind: 'open-station'; readonly opening: Opening; readonly firstProcess: number }
  | { readonly kind: 'call'; readonly caller: number; readonly step: Step; readonly dueNs: number | undefined }
  | ({ readonly kind: 'visit' } & Visit)
  | { readonly kind: 'finish-station' }

/** The replica process makes and times each call itself, so the way of the question is no part of the latency. */
export function remoteStation(ask: (question: StationQuestion) => Promise<unknown>): Station {
  return async (opening, log) => {
    const firstProcess = PROCESS_NUMBERS * (1 + log.nextProcess())
    const opened = (await ask({ kind: 'open-station', opening, firstProcess })) as Opened
    const aheadNs = originNs() - opened.originNs
    let callers = 0
    return {
      isStrict: opened.isStrict,
      newCaller: () => {
        const caller = callers++
        return {
          make: (step, dueNs) => {
            const question = { kind: 'call', caller, step, dueNs: dueNs && dueNs + aheadNs } as const
            return ask(question) as Promise<CallSeen>
          },
        }
      },
      visit: (call) => ask({ kind: 'visit', ...call }) as Promise<string | undefined>,
      finish: async () => log.add((await ask({ kind: 'finish-station' })) as Log, aheadNs),
    }
  }
}

interface Opened {
  readonly isStrict: boolean
  readonly originNs: number
}

/** The other end of `remoteStation`. */
export class StationHost {
  readonly #store: Store
  #callers: Pick<Caller, 'make'>[] = []
  #log = new Log()
  #station: OpenStation | undefined

  constructor(store: Store) {
    this.#store = store
  }

  async answer(question: StationQuestion): Promise<Opened | CallSeen | Log | string | undefined> {
    if (question.kind === 'open-station') {
      this.#log = new Log(question.firstProcess)
      this.#callers = []
      this.#station = await localStation(this.#store)(question.opening, this.#log)
      return { isStrict: this.#station.isStrict, originNs: originNs() }
    }
    const station = this.#station as OpenStation
    if (question.kind === 'call')
      return (this.#callers[question.caller] ??= station.newCaller()).make(question.step, question.dueNs)
    if (question.kind === 'visit') return station.visit(question)
    await station.finish()
    return this.#log
  }
}

/**
 * When the clock of this process showed 0, on the monotonic clock that all processes of a machine share. An interruption between
 * the two readings only adds to the result, so the least of several is the best.
 */
function originNs(): number {
  const readings = Array.from({ length: 20 }, () => {
    const ownNs = nowNs()
    return Number(process.hrtime.bigint()) - ownNs
  })
  return Math.min(...readings)
}
