/**
 * What a backup keeps of a keyspace: the record of each key, tombstones included, and how it is merged into a cluster.
 */
import type { GetResult } from '../../core/ap/get.ts'
import type { ScanResult } from '../../core/ap/scan.ts'
import { NO_BALLOT } from '../../core/base/ballot.ts'
import { covers } from '../../core/model/records/causal-context.ts'
import { contextOf } from '../../core/model/records/merge.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { RegisterRecord, StoredRecord } from '../../core/model/records/record.ts'
import { UNWRITTEN } from '../../core/model/paxos/register-state.ts'
import type { RegisterResult } from '../../core/registers/register-write.ts'
import { slotKey } from '../../core/model/records/journal-key.ts'
import { allOf, many } from '../calls/many.ts'
import { NOTHING } from '../calls/call-options.ts'
import { pagesOf, whenOpen, type KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'
import { checkKey } from '../calls/key-text.ts'
import { Plain, start } from '../calls/tickets.ts'
import type { Store } from '../node/store.ts'

/** What a backup has of one key. */
export interface KeyCopy {
  readonly key: string
  readonly record: StoredRecord
}

/** What a backup is made of. */
export interface SavedKeyspace {
  readonly definition: KeyspaceDefinition
  /** The keys after this one, in order. */
  copies(after: string): AsyncIterable<KeyCopy>
}

/** A keyspace that is backed up, or restored. */
export class BackupKeyspace implements SavedKeyspace {
  readonly definition: KeyspaceDefinition
  readonly #config: KeyspaceConfig

  constructor(store: Store, definition: KeyspaceDefinition) {
    this.definition = definition
    this.#config = store.handle(definition)
  }

  /**
   * The keys after this one, in order. Each is read by a quorum, at a moment of its own: registers with a linearizable
   * read, and the others as a scan reads them.
   */
  async *copies(after: string): AsyncGenerator<KeyCopy> {
    const isCp = this.definition.mode === 'cp'
    // A leader writes the last transactions to the registers before it answers.
    if (this.definition.leader === true) await this.#look(slotKey(0))
    for await (const page of pagesOf(this.#config, { prefix: '', after, limit: Infinity }, NOTHING)) {
      yield* isCp ? await this.#registers(page) : page
    }
  }

  /**
   * Merges the copy into what the cluster has. Can be repeated. Returns false if the key was deleted since, so long ago that
   * its tombstone is collected, and stays deleted.
   */
  async restore({ key, record }: KeyCopy): Promise<boolean> {
    checkKey(key, this.#config.limits)
    return whenOpen(this.#config, NOTHING, async (keyspace) => {
      const { engine } = this.#config
      const where = { keyspace, key }
      if (record.kind !== 'register') {
        const call = { kind: 'restore', tag: new Plain<GetResult>(), ...where, record } as const
        const { record: held } = await start(engine, call, undefined)
        return record.kind === 'lww' || covers(contextOf(held), record.context)
      }
      const { value, revision, expires, token } = record.state
      const change = { kind: 'restore', value, revision, expires } as const
      const call = { kind: 'change', tag: new Plain<RegisterResult>(), ...where, change } as const
      await start(engine, token === 0 ? call : { ...call, token }, undefined)
      return true
    })
  }

  /** What the page says of a register may never have been chosen, so each is read. */
  async #registers(page: ScanResult['entries']): Promise<readonly KeyCopy[]> {
    const { inFlightMax } = this.#config.limits
    const scanned = new Map(page.map(({ key, record }) => [key, record as RegisterRecord]))
    const read = await many({
      keys: [...scanned.keys()],
      inFlightMax,
      prepare: (key) => ({ bytes: scanned.get(key)?.state.value?.length ?? 0, run: () => this.#look(key) }),
    })
    return [...allOf(read).results].map(([key, found]) => copyOf(key, scanned.get(key) as RegisterRecord, found))
  }

  #look(key: string): Promise<RegisterResult> {
    return whenOpen(this.#config, NOTHING, (keyspace) => {
      const call = { kind: 'look', tag: new Plain<RegisterResult>(), keyspace, key, stale: false } as const
      return start(this.#config.engine, call, undefined)
    })
  }
}

/** Reads do not tell the revision of a deleted register, nor the token: both are those that the scan found. */
function copyOf(key: string, { state }: RegisterRecord, { value = null, revision, expires }: RegisterResult): KeyCopy {
  const deletedAt = state.value === null ? state.revision : state.revision + 1
  const now = { ...UNWRITTEN, value, expires, revision: value === null ? deletedAt : revision, token: state.token }
  return { key, record: { kind: 'register', promised: NO_BALLOT, accepted: NO_BALLOT, state: now } }
}

/** The keyspace of a backup in this cluster: with the options that it has there, if the values are of the same kind. */
export async function keyspaceToRestore(store: Store, saved: KeyspaceDefinition): Promise<BackupKeyspace> {
  const there = await store.registered(saved.name)
  const isSameKind = there?.conflicts === saved.conflicts && there.type === saved.type
  return new BackupKeyspace(store, there !== undefined && isSameKind ? there : saved)
}
