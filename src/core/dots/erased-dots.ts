/**
 * What a replica remembers of the records with siblings that have left it, so that it can still coordinate their keys.
 *
 * | it keeps | so that |
 * | --- | --- |
 * | by keyspace, the highest counter of its actor | no dot is assigned twice, and an old context replaces nothing new |
 * | by partition, the newest timestamp of its writes to keys that moved away | their retries are refused when the keys return |
 * | the partitions that it has not fetched again | it does not take a live dot of its own for a removed one |
 *
 * Each keyspace has its own counter, since its dots have to stay below those of the next keyspace of its name.
 */
import { partitionOf } from '../model/membership/placement.ts'
import { hasDotsOf, ordinalOf } from '../model/records/actor.ts'
import { highestSeen } from '../model/records/causal-context.ts'
import { numbersIn, numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { DottedRecord, RecordWrite } from '../model/records/record.ts'
import type { Step } from '../protocol/step.ts'

/** Releases up to 0.3.0 stored one context for all keyspaces. It is only read. */
const SHARED_KEY = '/erased/dots'
const FLOOR_PREFIX = '/erased/dots/'
const AWAY_PREFIX = '/moved/'

interface KeyspaceFloor {
  counter: number
  /** By partition. */
  readonly movedAt: Map<number, number>
}

interface Actors {
  /** The actor of the incarnation under which the replica assigns dots now. Its earlier ones assign no more. */
  readonly own: number
  readonly inherited: number
}

export class ErasedDots {
  readonly #incarnation: number
  readonly #actors: Actors
  readonly #floors = new Map<number, KeyspaceFloor>()
  readonly #away = new Map<number, Set<number>>()
  #sharedCounter = 0

  constructor({ incarnation, actors }: { readonly incarnation: number; readonly actors: Actors }) {
    this.#incarnation = incarnation
    this.#actors = actors
  }

  get #actor(): number {
    return this.#actors.own
  }

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load({ key, record }: RecordWrite): boolean {
    if (key === SHARED_KEY && record.kind === 'dotted') this.#sharedCounter = highestSeen(record.context, this.#actor)
    else if (key.startsWith(AWAY_PREFIX) && record.kind === 'lww') {
      this.#away.set(Number(key.slice(AWAY_PREFIX.length)), new Set(numbersIn(record)))
    } else if (key.startsWith(FLOOR_PREFIX) && record.kind === 'lww') {
      const [actor, counter = 0, ...pairs] = numbersIn(record)
      const floor = this.#floorOf(Number(key.slice(FLOOR_PREFIX.length)))
      if (actor === this.#actor) floor.counter = counter
      for (let i = 0; i < pairs.length; i += 2) floor.movedAt.set(pairs[i] as number, pairs[i + 1] as number)
    } else return false
    return true
  }

  /** No removed record of the keyspace had a dot of the present actor above this counter. */
  counterOf(keyspace: number): number {
    return Math.max(this.#sharedCounter, this.#floors.get(keyspace)?.counter ?? 0)
  }

  /** Whether a write of this replica with this timestamp may have been in a record that moved away. */
  mayHaveMoved({
    keyspace,
    key,
    at,
  }: {
    readonly keyspace: number
    readonly key: string
    readonly at: number
  }): boolean {
    return at <= (this.#floors.get(keyspace)?.movedAt.get(partitionOf(key)) ?? 0)
  }

  /** By keyspace: the partitions in which other replicas may hold live dots of this one that it lacks. */
  get away(): ReadonlyMap<number, ReadonlySet<number>> {
    return this.#away
  }

  /** The replica has fetched the records of these partitions again. */
  regained(keyspace: number, partitions: readonly number[], step: Step): void {
    for (const partition of partitions) this.#away.get(keyspace)?.delete(partition)
    this.#persistAway(keyspace, step)
  }

  /** Notes records that are about to be removed. */
  raise(removed: readonly RecordWrite[], { hasMoved }: { readonly hasMoved: boolean }, step: Step): void {
    const [raised, left] = [new Set<number>(), new Set<number>()]
    const { inherited } = this.#actors
    for (const { keyspace, key, record } of removed) {
      if (record.kind !== 'dotted' || !hasDotsOf(record.context, this.#incarnation, inherited)) continue
      const floor = this.#floorOf(keyspace)
      const counter = Math.max(highestSeen(record.context, this.#actor), highestSeen(record.context, inherited))
      if (counter > floor.counter) raised.add(keyspace)
      floor.counter = Math.max(floor.counter, counter)
      if (!hasMoved) continue
      const partition = partitionOf(key)
      const at = this.#newestOwnWriteIn(record)
      if (at > (floor.movedAt.get(partition) ?? 0)) {
        floor.movedAt.set(partition, at)
        raised.add(keyspace)
      }
      const away = this.#away.get(keyspace) ?? new Set()
      if (!away.has(partition)) left.add(keyspace)
      this.#away.set(keyspace, away.add(partition))
    }
    for (const keyspace of left) this.#persistAway(keyspace, step)
    for (const keyspace of raised) {
      const { counter, movedAt } = this.#floorOf(keyspace)
      writeOwn(FLOOR_PREFIX + keyspace, numbersRecord(1, [this.#actor, counter, ...[...movedAt].flat()]), step)
    }
  }

  /** The keyspace was dropped. */
  forget(keyspace: number, step: Step): void {
    if (this.#floors.delete(keyspace)) writeOwn(FLOOR_PREFIX + keyspace, undefined, step)
    if (this.#away.delete(keyspace)) writeOwn(AWAY_PREFIX + keyspace, undefined, step)
  }

  #newestOwnWriteIn({ siblings, replaced }: DottedRecord): number {
    let newest = replaced[0] ?? 0
    for (const { actor, at } of siblings)
      if (ordinalOf(actor, this.#incarnation, this.#actors.inherited) >= 0) newest = Math.max(newest, at)
    return newest
  }

  #floorOf(keyspace: number): KeyspaceFloor {
    const floor = this.#floors.get(keyspace) ?? { counter: 0, movedAt: new Map<number, number>() }
    this.#floors.set(keyspace, floor)
    return floor
  }

  #persistAway(keyspace: number, step: Step): void {
    const partitions = [...(this.#away.get(keyspace) ?? [])]
    if (partitions.length === 0) this.#away.delete(keyspace)
    writeOwn(AWAY_PREFIX + keyspace, partitions.length === 0 ? undefined : numbersRecord(1, partitions), step)
  }
}
