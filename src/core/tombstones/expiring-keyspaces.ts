/**
 * The keyspaces in which this replica has had values that expire. The list is stored, so that a start reads no other keyspace.
 *
 * The list is only a hint. A release without it can have added such values, and the walk for tombstones then reports them.
 */
import { numbersIn, numbersRecord, writeOwn, type Writes } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'

const KEY = '/expiring'

export class ExpiringKeyspaces {
  readonly #keyspaces: Set<number>
  /** `unknown`: the data has no list, and has yet to be read. `changed`: the stored list lacks a keyspace. */
  #state: 'unknown' | 'changed' | 'stored'

  /** @param own the replica's own records at the start */
  constructor(own: readonly RecordWrite[], { hasData }: { readonly hasData: boolean }) {
    const record = own.find(({ key }) => key === KEY)?.record
    this.#keyspaces = new Set(record?.kind === 'lww' ? numbersIn(record) : [])
    this.#state = record !== undefined ? 'stored' : hasData ? 'unknown' : 'changed'
  }

  mayHave(keyspace: number): boolean {
    return this.#state === 'unknown' || this.#keyspaces.has(keyspace)
  }

  add(keyspace: number): void {
    if (this.#keyspaces.has(keyspace)) return
    this.#keyspaces.add(keyspace)
    if (this.#state === 'stored') this.#state = 'changed'
  }

  /** A walk has ended, and has added all that it found. */
  walked(): void {
    if (this.#state === 'unknown') this.#state = 'changed'
  }

  /** Stores the list if it has changed, without the keyspaces that were dropped. */
  store(registered: ReadonlyMap<number, unknown>, step: Writes): void {
    if (this.#state !== 'changed' || registered.size === 0) return
    for (const keyspace of this.#keyspaces) if (!registered.has(keyspace)) this.#keyspaces.delete(keyspace)
    writeOwn(KEY, numbersRecord(1, [...this.#keyspaces]), step)
    this.#state = 'stored'
  }
}
