/**
 * Counts the requests for each key while an operator watches.
 *
 * The table is bounded. When it is full, the less busy half is forgotten, so a count can be too low, but never too high. A key
 * stays if it is busier than the median of the table.
 */
import type { ToReplica } from '../protocol/message.ts'

export interface KeyCounts {
  /** The fingerprint of the records. */
  readonly keyspace: number
  readonly key: string
  reads: number
  writes: number
}

const KEYS_MAX = 4_096

export class KeyRequestCounts {
  readonly #recordsOf: (keyspace: number) => number
  readonly #keyspaces = new Map<number, Map<string, KeyCounts>>()
  #size = 0

  /** @param recordsOf gives the fingerprint of the records for the one that a request names */
  constructor(recordsOf: (keyspace: number) => number) {
    this.#recordsOf = recordsOf
  }

  get counts(): readonly KeyCounts[] {
    return [...this.#keyspaces.values()].flatMap((keys) => [...keys.values()])
  }

  /** Counts a request if it reads or writes keys. The first phase of Paxos is left out, so that a change counts once. */
  request(message: ToReplica): void {
    const { kind } = message
    if (kind === 'read' || kind === 'read-register') this.add(message.keyspace, message.key, false)
    else if (kind === 'write' || kind === 'assign' || kind === 'accept' || kind === 'amend')
      this.add(message.keyspace, message.key, true)
    else if (kind === 'accept-update' && message.proposal !== undefined) this.add(message.keyspace, message.key, true)
    else if (kind === 'read-keys') for (const key of message.keys) this.add(message.keyspace, key, false)
  }

  /** @param named the fingerprint that the request names */
  add(named: number, key: string, isWrite: boolean): void {
    this.addToRecords(this.#recordsOf(named), key, isWrite)
  }

  /** @param keyspace the fingerprint of the records */
  addToRecords(keyspace: number, key: string, isWrite: boolean): void {
    let counts = this.#keyspaces.get(keyspace)?.get(key)
    if (counts === undefined) {
      if (this.#size >= KEYS_MAX) this.#forgetHalf()
      counts = { keyspace, key, reads: 0, writes: 0 }
      this.#keyspaces.set(keyspace, (this.#keyspaces.get(keyspace) ?? new Map<string, KeyCounts>()).set(key, counts))
      this.#size++
    }
    if (isWrite) counts.writes++
    else counts.reads++
  }

  #forgetHalf(): void {
    const byUse = this.counts.toSorted((a, b) => a.reads + a.writes - b.reads - b.writes)
    for (const { keyspace, key } of byUse.slice(0, KEYS_MAX / 2)) {
      const keys = this.#keyspaces.get(keyspace)
      keys?.delete(key)
      if (keys?.size === 0) this.#keyspaces.delete(keyspace)
    }
    this.#size -= KEYS_MAX / 2
  }
}
