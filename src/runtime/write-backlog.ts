/**
 * The writes of large calls on many keys, between their encoding and their start.
 *
 * To start a thousand writes at once would hold the application's event loop, so each turn starts only some. Calls of other
 * keys can overtake them. They start before a later call of their keys, before a lock or leadership is given up, and before the
 * engine drains or stops.
 */
import type { Call } from '../core/requests/coordinator-calls.ts'

/** The writes of one call. */
export interface WaitingWrites {
  readonly keyspace: string
  /** All keys of the call. */
  readonly keys: ReadonlySet<string>
  /** How many wait. */
  readonly size: number
  /** The oldest one starts by this time, however long that turn gets. */
  readonly dueAtMs: number
  /** Starts the oldest ones. Never throws. */
  start(count: number): void
}

/** A turn starts writes for this long, and at most so many. The clock is read after each step. */
const TURN_MS = 6
const TURN_WRITES = 512
const STEP_WRITES = 16
/** A turn leaves no more than these, so that a program that outruns the store meets admission control. */
const WAITING_MAX = 4_096

export class WriteBacklog {
  readonly #calls: WaitingWrites[] = []
  readonly #clockMs: () => number
  /** The writes of a turn. They grow step by step, since the first ones of a process take ten times as long. */
  #share = 0
  #isNew = false
  #isStarting = false

  constructor(clockMs: () => number) {
    this.#clockMs = clockMs
  }

  get isEmpty(): boolean {
    return this.#calls.length === 0
  }

  get #size(): number {
    return this.#calls.reduce((sum, { size }) => sum + size, 0)
  }

  /** It stays until its size is 0, and may grow meanwhile. */
  add(writes: WaitingWrites): void {
    this.#isNew ||= this.isEmpty
    this.#calls.push(writes)
  }

  /** Starts the writes that this call must not overtake. `room` is the number of further calls that the coordinator takes. */
  precede(call: Call, room: number): void {
    if (this.#isStarting) return
    if (this.#size >= room) return this.startAll()
    const last = this.#calls.findLast((writes) => mayMeet(call, writes))
    if (last !== undefined) this.#startWhile(() => last.size > 0)
  }

  startAll(): void {
    this.#startWhile(() => true)
  }

  /** Starts the share of this turn. The first one has spent it on encoding. */
  endTurn(): void {
    if (this.isEmpty) return
    const excess = this.#size - WAITING_MAX
    const share = this.#isNew ? 0 : (this.#share = Math.min(TURN_WRITES, this.#share + STEP_WRITES))
    const nowMs = this.#clockMs()
    this.#isNew = false
    this.#startWhile((started) => started < excess || (started < share && this.#clockMs() < nowMs + TURN_MS))
    this.#startWhile(() => this.#calls.some(({ dueAtMs }) => dueAtMs <= nowMs))
  }

  #startWhile(continues: (started: number) => boolean): void {
    if (this.#isStarting) return
    this.#isStarting = true
    for (let started = 0; !this.isEmpty && continues(started);) {
      const first = this.#calls[0] as WaitingWrites
      const count = Math.min(first.size, STEP_WRITES)
      first.start(count)
      started += count
      if (first.size === 0) this.#calls.shift()
    }
    this.#isStarting = false
  }
}

function mayMeet(call: Call, { keyspace, keys }: WaitingWrites): boolean {
  if (!('keyspace' in call)) return call.kind === 'drop' || call.kind === 'alter'
  if (call.keyspace.name !== keyspace) return false
  return !('key' in call) || keys.has(call.key) || (call.kind === 'change' && call.others !== undefined)
}
