/**
 * The writes of calls on many keys that have not started yet.
 *
 * To start a thousand writes at once would hold the application's event loop, so each turn starts only some of those that are
 * ready. Further ones get ready as earlier ones end (api/calls/many.ts). Calls of other keys can overtake them, but no later call
 * of their own key. Scans wait for them. The ready ones also start before a lock is given up, and before the engine stops.
 */
import type { Call } from '../../core/requests/coordinator-calls.ts'

/** The writes of one call. Its methods never throw. */
export interface WaitingWrites {
  readonly keyspace: string
  /** All keys of the call. */
  readonly keys: ReadonlySet<string>
  /** How many are ready. */
  readonly size: number
  /** The oldest of them starts by this time, however long that turn gets. */
  readonly dueAtMs: number
  /** Whether none is left to start. */
  readonly isOver: boolean
  /** Resolves when all have ended. */
  readonly ended: Promise<unknown>
  /** Starts the oldest ones. */
  start(count: number): void
  /** Starts the write of one of its keys, unless it has started. */
  hasten(key: string): void
}

/** Writes that wait for an earlier one of their key (api/maps/folded-writes.ts). Its methods never throw. */
export interface DeferredWrites {
  /** Starts those that this call must not overtake. */
  precede(call: Call): void
  startAll(): void
}

/** A turn starts writes for this long, and at most so many. The clock is read after each step. */
const TURN_MS = 6
const TURN_WRITES = 512
const STEP_WRITES = 16
/** A turn leaves no more than these, so that a program that outruns the store meets admission control. */
const WAITING_MAX = 4_096

export class WriteBacklog {
  readonly deferred: Set<DeferredWrites> = new Set()
  /** Oldest first. */
  readonly #calls = new Set<WaitingWrites>()
  readonly #clockMs: () => number
  /** The writes of a turn. They grow step by step, since the first ones of a process take ten times as long. */
  #share = 0
  #isNew = false
  #starting: WaitingWrites | undefined

  constructor(clockMs: () => number) {
    this.#clockMs = clockMs
  }

  get calls(): number {
    return this.#calls.size + this.deferred.size
  }

  /** The number of writes that are ready. */
  get size(): number {
    let sum = 0
    for (const { size } of this.#calls) sum += size
    return sum
  }

  /** Whether the call that the engine gets now is one of these writes. */
  get isStarting(): boolean {
    return this.#starting !== undefined
  }

  add(writes: WaitingWrites): void {
    for (const deferred of this.deferred) deferred.startAll()
    this.#isNew ||= this.calls === 0
    this.#calls.add(writes)
  }

  /** Starts the writes that this call must not overtake. `room` is the number of further calls that the coordinator takes. */
  precede(call: Call, room: number): void {
    if (call.kind === 'drop' || call.kind === 'alter' || (!this.isStarting && this.size >= room)) this.startAll()
    for (const deferred of this.deferred) deferred.precede(call)
    if (!('keyspace' in call)) return
    const { name } = call.keyspace
    if ('key' in call) this.hasten(name, call.key)
    else if (this.#callsOn(name).length > 0) this.startAll()
    if (call.kind === 'change') for (const key of call.others ?? []) this.hasten(name, key)
  }

  /** Starts the earlier writes of one key. */
  hasten(keyspace: string, key: string): void {
    for (const writes of this.#calls) {
      if (writes === this.#starting) return
      if (writes.keyspace === keyspace) this.#hasten(writes, key)
    }
  }

  /** The end of the calls that have writes of this keyspace to start; `undefined` if there are none. */
  endOf(keyspace: string): Promise<unknown> | undefined {
    const calls = this.#callsOn(keyspace)
    return calls.length === 0 ? undefined : Promise.all(calls.map(({ ended }) => ended))
  }

  #callsOn(keyspace: string): readonly WaitingWrites[] {
    return [...this.#calls].filter((writes) => writes.keyspace === keyspace)
  }

  /** Starts all that are ready. */
  startAll(): void {
    for (const deferred of this.deferred) deferred.startAll()
    this.#startWhile(() => true)
  }

  /** Starts the share of this turn. The first one has spent it on encoding. */
  endTurn(): void {
    if (this.#calls.size === 0) return
    const excess = this.size - WAITING_MAX
    const share = this.#isNew ? 0 : (this.#share = Math.min(TURN_WRITES, this.#share + STEP_WRITES))
    const nowMs = this.#clockMs()
    this.#isNew = false
    this.#startWhile(
      ({ dueAtMs }, started) =>
        started < excess || dueAtMs <= nowMs || (started < share && this.#clockMs() < nowMs + TURN_MS),
    )
  }

  #hasten(writes: WaitingWrites, key: string): void {
    if (!writes.keys.has(key)) return
    const later = this.#starting
    this.#starting = writes
    writes.hasten(key)
    this.#starting = later
  }

  #startWhile(continues: (writes: WaitingWrites, started: number) => boolean): void {
    if (this.isStarting) return
    let started = 0
    for (const writes of this.#calls) {
      this.#starting = writes
      while (writes.size > 0 && continues(writes, started)) {
        started += Math.min(writes.size, STEP_WRITES)
        writes.start(STEP_WRITES)
      }
      if (writes.isOver) this.#calls.delete(writes)
    }
    this.#starting = undefined
  }
}
