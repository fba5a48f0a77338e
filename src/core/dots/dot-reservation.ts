/**
 * Lets a replica send a dot before it is on disk, so that its own flush and those of the other replicas overlap.
 *
 * A crash can then lose dots that other replicas have, and none of them may be assigned again. So the replica first
 * stores a reservation: all further counters of its actor may be in use. It releases the reservation when it closes or
 * is idle. A replica that starts with a reservation leaves those counters to the lost writes, and continues under its
 * next actor (records/actor.ts). Lost dots are then like those of any other replica, and return by repair.
 *
 * Skipping a reserved range of counters under the same actor would not be enough. The next write would either claim to
 * have seen the lost ones, or leave a permanent gap in its context. And a counter's next sum would replace a lost sum
 * that readers have seen.
 *
 * The cost is one more entry in the context of each key that is written after such a crash. A replica that has used up
 * its actors sends dots only after the flush.
 */
import { actorOf, INHERITED, NO_ACTOR } from '../model/records/actor.ts'
import { numbersIn, numbersRecord, OWN_KEYSPACE, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Records } from '../model/records/storage-view.ts'
import type { Now, Step } from '../protocol/step.ts'

/**
 * Bounds the entries that one data directory adds to a context. A directory that has used more actors under 0.3.0 keeps the
 * one that it has.
 */
export const ACTORS_USED_MAX = 8

const KEY = '/dots'
/** A reservation is released after this time without use. */
const IDLE_MS = 10_000

export class DotReservation {
  /** The actor of the dots that are assigned in this run, and its index among the incarnation's actors. */
  actor: number
  ordinal: number
  /** The actor that this data has inherited, also if it no longer uses it (actor-heir.ts). */
  inherited: number
  /** No dot of this run, or of an earlier user of its actor, lies further above the first counter of its keyspace. */
  highest = 0
  /** The same for the earlier users alone. The dots of this run lie above it. */
  floor = 0
  readonly #incarnation: number
  #ownOrdinal: number
  readonly #records: Records
  #state: 'none' | 'staged' | 'durable' = 'none'
  #usedAtMs = 0

  constructor(incarnation: number, records: Records, own: readonly RecordWrite[]) {
    const record = own.find(({ key }) => key === KEY)?.record
    const [ordinal = 0, isReserved = 0, inherited = NO_ACTOR] = record?.kind === 'lww' ? numbersIn(record) : []
    this.ordinal = this.#ownOrdinal = ordinal + isReserved
    this.inherited = inherited
    this.#incarnation = incarnation
    this.actor = actorOf(incarnation, this.ordinal)
    this.#records = records
  }

  /** The actor of the incarnation, which it uses unless it is an heir. */
  get own(): number {
    return actorOf(this.#incarnation, this.#ownOrdinal)
  }

  get isHeir(): boolean {
    return this.actor === this.inherited
  }

  /** Data inherits once, since records remember their replaced writes by the ordinal. */
  inherit({ actor, floor }: { readonly actor: number; readonly floor: number }, step: Step): void {
    if (this.inherited !== NO_ACTOR || this.#ownOrdinal > 0) return
    this.actor = this.inherited = actor
    this.ordinal = INHERITED
    this.floor = floor
    this.highest = Math.max(this.highest, floor)
    this.#store(step)
  }

  /** The present actor assigns no more dots here. */
  retire(step: Step): void {
    if (!this.isHeir) this.#ownOrdinal++
    this.ordinal = this.#ownOrdinal
    this.actor = this.own
    this.floor = 0
    this.#store(step)
  }

  #store(step: Step): void {
    const inherited = this.inherited === NO_ACTOR ? [] : [this.inherited]
    writeOwn(KEY, numbersRecord(1, [this.#ownOrdinal, this.#state === 'none' ? 0 : 1, ...inherited]), step)
  }

  /** Whether the record that was read last is not on disk yet. */
  get hasReadStaged(): boolean {
    return this.#records.touchedStaged === true
  }

  /** Whether `use` has yet to store the reservation, or to find it on disk. */
  get isPending(): boolean {
    return this.#isPossible && this.#state !== 'durable'
  }

  get #isPossible(): boolean {
    return this.#records.durable === true && this.#ownOrdinal < ACTORS_USED_MAX - 1
  }

  /** `use` for a reservation that is not pending, which needs no write. */
  renew(now: Now): boolean {
    this.#usedAtMs = now.monoMs
    return this.#state === 'durable'
  }

  /** Whether the dot of the next write may be sent before the flush. If not, it reserves dots for later writes. */
  use(now: Now, step: Step): boolean {
    if (!this.#isPossible) return false
    if (this.#state === 'none') {
      this.#state = 'staged'
      this.#store(step)
    } else if (this.#state === 'staged') {
      this.#records.read(OWN_KEYSPACE, KEY)
      if (this.#records.touchedStaged === false) this.#state = 'durable'
    }
    return this.renew(now)
  }

  tick(now: Now, step: Step): void {
    if (now.monoMs - this.#usedAtMs >= IDLE_MS) this.release(step)
  }

  /** Writes become durable in order, so all dots are on disk once this is. */
  release(step: Step): void {
    if (this.#state === 'none') return
    this.#state = 'none'
    this.#store(step)
  }
}
