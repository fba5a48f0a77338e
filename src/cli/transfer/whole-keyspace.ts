/** A keyspace with a leader, for a backup or an export. All its keys are read before the first is written, so that each is written once. */
import { BackupKeyspace, type SavedKeyspace } from '../../api/backup/backup.ts'
import type { KeyCopy } from '../../api/backup/saved-registers.ts'
import type { Store } from '../../api/node/store.ts'
import { decodeValue } from '../../api/values/value-codec.ts'
import type { CollectionsResult } from '../../core/ap/collection-survey.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { RegisterRecord } from '../../core/model/records/record.ts'
import type { Progress } from '../terminal/progress.ts'
import { repeated, type Outgoing } from './outgoing.ts'
import { Spool } from './spool.ts'

export class WholeKeyspace implements SavedKeyspace {
  readonly definition: KeyspaceDefinition
  /** After `gather`: why the copies may hold parts of transactions, as a sentence. `undefined` if they do not. */
  doubt: string | undefined
  readonly #keyspace: BackupKeyspace
  readonly #progress: Progress
  readonly #spool = new Spool()

  constructor(store: Store, definition: KeyspaceDefinition, progress: Progress) {
    this.definition = definition
    this.#keyspace = new BackupKeyspace(store, definition)
    this.#progress = progress
  }

  collections(): Promise<CollectionsResult> {
    return this.#keyspace.collections()
  }

  async gather(prefix = ''): Promise<boolean | undefined> {
    let count = 0
    const put = (copies: readonly KeyCopy[]): Promise<void> => {
      this.#progress.show('read', (count += copies.length))
      return this.#spool.put(copies)
    }
    const store = { put, keysIn: this.#spool.keysIn.bind(this.#spool) }
    const { hasTransactions, doubt } = await this.#keyspace.gatherInto({ store, repeated }, { prefix })
    const remedy = 'Repeat the command later, or while no transactions run.'
    this.doubt = doubt && `The file may hold parts of transactions of ${this.definition.name}: ${doubt}. ${remedy}`
    return doubt === undefined ? hasTransactions : undefined
  }

  /** The keys that `gather` has read. They can be listed once. */
  async *copies(): AsyncGenerator<KeyCopy> {
    for await (const page of this.#spool.pages()) yield* page
    await this.close()
  }

  /** The entries for an export. */
  async *outgoing(prefix: string): AsyncGenerator<Outgoing> {
    await this.gather(prefix)
    for await (const { key, record } of this.copies()) {
      const { value, expires } = (record as RegisterRecord).state
      const expiresAt = expires === undefined ? undefined : new Date(expires)
      if (value !== null) yield { key, read: () => [{ value: decodeValue(value), deleted: false, expiresAt }] }
    }
  }

  close(): Promise<void> {
    return this.#spool.close()
  }
}
