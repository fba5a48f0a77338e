/**
 * Reads the data directories of stopped replicas, without a cluster: the last resort when a majority is lost for good.
 *
 * The copies of each key are merged as replicas would merge them. Writes that only the lost replicas acknowledged are missing,
 * and the last change of a register may never have been acknowledged.
 */
import { committedOf } from '../../core/model/records/proposal.ts'
import { compareKeys } from '../../core/base/key-order.ts'
import { NO_BALLOT, isSameBallot } from '../../core/base/ballot.ts'
import { wallOf } from '../../core/model/records/hybrid-time.ts'
import { mergeRecords, versionsOf } from '../../core/model/records/merge.ts'
import { rebuild, storedEntries, type Unwritten } from '../../core/model/paxos/journal.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { isLater } from '../../core/model/options/revision.ts'
import { readLayout, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { isJournalKey } from '../../core/model/records/journal-key.ts'
import type { RecordWrite, RegisterRecord, StoredRecord } from '../../core/model/records/record.ts'
import { newestOf, UNWRITTEN } from '../../core/model/paxos/register-state.ts'
import { droppedIn, registeredIn, type Registered } from '../../core/registry/registered-keyspaces.ts'
import type { KeyCopy, SavedKeyspace } from './backup.ts'
import { optionsToSave, originOf, type Origin } from './restore-options.ts'
import { openLevelStorage } from '../../runtime/storage/disk/level-storage.ts'
import type { Storage } from '../../runtime/storage/storage.ts'

const PAGE_ENTRIES = 1_000
const PAGE_BYTES = 4 * 1024 * 1024

/** Open data directories. They are not changed, so replicas can be started on them again. */
export class Survivors {
  readonly #storages: readonly Storage[]

  private constructor(storages: readonly Storage[]) {
    this.#storages = storages
  }

  /** Throws `QUORATE_STORAGE` for a directory without data, and for one that a running replica uses. */
  static async open(directories: readonly string[]): Promise<Survivors> {
    const storages: Storage[] = []
    try {
      for (const directory of directories) storages.push(await openLevelStorage({ directory }))
      return new Survivors(storages)
    } catch (error) {
      await Promise.all(storages.map((storage) => storage.close()))
      throw error
    }
  }

  /** The ids of the replicas that these directories belong to. */
  get replicas(): readonly string[] {
    return this.#storages.map(({ identity }) => identity.replicaId)
  }

  keyspaces(): SurvivingKeyspace[] {
    const definitions = definitionsIn(this.#storages.flatMap((storage) => storage.own()))
    return definitions.map((definition) => new SurvivingKeyspace(this.#storages, definition, this.#layout))
  }

  /** A restore treats the records as those of another cluster, so it gets no incarnations. */
  get origin(): Origin | undefined {
    const layout = this.#layout
    return layout && originOf({ incarnations: [], membership: { members: layout.members, layout } })
  }

  /** The latest layout in the directories. Those of 0.2.0 have none. */
  get #layout(): ClusterLayout | undefined {
    const layouts = this.#storages.flatMap((storage) => readLayout(storage.own()) ?? [])
    return layouts.toSorted((a, b) => b.number - a.number)[0]
  }

  async close(): Promise<void> {
    await Promise.all(this.#storages.map((storage) => storage.close()))
  }
}

/** The keyspaces that some replica has registered and none knows to be dropped, sorted by name. */
export function definitionsIn(own: readonly RecordWrite[]): KeyspaceDefinition[] {
  const found = new Map<string, Registered>()
  const drops = new Map<string, number>()
  for (const write of own) {
    const { name, drops: count = 0 } = registeredIn(write)?.definition ?? droppedIn(write) ?? { name: '' }
    drops.set(name, Math.max(count, drops.get(name) ?? 0))
  }
  for (const write of own) {
    const registered = registeredIn(write)
    const { name = '', drops: before = 0 } = registered?.definition ?? {}
    if (registered === undefined || before !== drops.get(name)) continue
    const known = found.get(name)
    if (known?.confirmed !== true || isLater(registered.definition, known.definition)) found.set(name, registered)
  }
  return [...found.values()].map(({ definition }) => definition).toSorted((a, b) => compareKeys(a.name, b.name))
}

export class SurvivingKeyspace implements SavedKeyspace {
  readonly definition: KeyspaceDefinition
  /** The number of keys read, tombstones included. */
  count = 0
  /** The start of the newest write that was found, in Unix milliseconds; 0 if there was none. */
  newestMs = 0
  /** Records that could not be read. */
  damaged = 0
  readonly #storages: readonly Storage[]
  readonly #keyspace: number

  constructor(storages: readonly Storage[], definition: KeyspaceDefinition, layout?: ClusterLayout) {
    this.#storages = storages
    this.definition = optionsToSave(definition, layout)
    this.#keyspace = definitionFingerprint(definition)
  }

  async *copies(after: string): AsyncGenerator<KeyCopy> {
    const journal = this.#journal()
    const streams = this.#storages.map((storage) => new Copies(this.#entries(storage, after)))
    await Promise.all(streams.map((stream) => stream.next()))
    for (;;) {
      const heads = streams.flatMap(({ head }) => head ?? [])
      if (heads.length === 0) break
      const { key } = heads.reduce((first, head) => (compareKeys(head.key, first.key) < 0 ? head : first))
      let merged: StoredRecord | undefined
      for (const stream of streams) {
        if (stream.head?.key !== key) continue
        merged = mergeRecords(merged, stream.head.record)
        await stream.next()
      }
      const copy = this.#copyOf(key, merged, journal.get(key) ?? [])
      journal.delete(key)
      if (copy !== undefined) yield copy
    }
    // A transaction may have been committed before any register of its keys was written.
    for (const [key, unwritten] of journal) {
      const copy = compareKeys(key, after) > 0 ? this.#copyOf(key, NOTHING, unwritten) : undefined
      if (copy !== undefined) yield copy
    }
  }

  async *#entries(storage: Storage, since: string): AsyncGenerator<RecordWrite> {
    const range = { keyspace: this.#keyspace, prefix: '', limit: PAGE_ENTRIES, sizeBytesMax: PAGE_BYTES }
    for (let after = since, done = false; !done;) {
      const page = await storage.scan({ ...range, after, skipsDamaged: true })
      this.damaged += page.damaged?.length ?? 0
      yield* page.entries
      done = page.done
      const last = [page.entries.at(-1)?.key ?? after, ...(page.damaged ?? [])]
      after = last.reduce((a, b) => (compareKeys(a, b) < 0 ? b : a))
    }
  }

  /** By key: changes of transactions that may be missing from its register. */
  #journal(): Map<string, Unwritten[]> {
    const found = new Map<string, Unwritten[]>()
    if (this.definition.leader !== true) return found
    const merged = (key: string): StoredRecord | undefined =>
      this.#storages.map((storage) => storage.read(this.#keyspace, key)).reduce(mergeRecords, undefined)
    for (const { slot, ballot, changes } of storedEntries(merged)) {
      for (const [key, change] of changes) found.set(key, [...(found.get(key) ?? []), { slot, ballot, change }])
    }
    return found
  }

  /** `undefined` for the journal, and for a register that never accepted a value. */
  #copyOf(key: string, stored: StoredRecord | undefined, unwritten: readonly Unwritten[]): KeyCopy | undefined {
    const record = committedOf(stored)
    const isReserved = this.definition.leader === true && isJournalKey(key)
    if (record === undefined || isReserved) return undefined
    if (record.kind !== 'register') {
      for (const { at } of versionsOf(record)) this.#saw(at)
      this.count++
      return { key, record }
    }
    const state = rebuild(record.state, record.accepted, unwritten)
    if (isSameBallot(record.accepted, NO_BALLOT) && unwritten.length === 0) return undefined
    this.#saw(newestOf(state))
    this.count++
    const { value, revision, expires, token } = state
    return {
      key,
      record: { ...NOTHING, state: { ...UNWRITTEN, value, revision, expires, token, forgottenAt: newestOf(state) } },
    }
  }

  #saw(at: number): void {
    this.newestMs = Math.max(this.newestMs, wallOf(at))
  }
}

const NOTHING: RegisterRecord = { kind: 'register', promised: NO_BALLOT, accepted: NO_BALLOT, state: UNWRITTEN }

/** The records of one directory, with a lookahead of one. */
class Copies {
  head: RecordWrite | undefined
  readonly #entries: AsyncGenerator<RecordWrite>

  constructor(entries: AsyncGenerator<RecordWrite>) {
    this.#entries = entries
  }

  async next(): Promise<void> {
    const next = await this.#entries.next()
    this.head = next.done === true ? undefined : next.value
  }
}
