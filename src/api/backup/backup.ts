/**
 * What a backup keeps of a keyspace: the record of each key, tombstones included, and how it is merged into a cluster.
 */
import type { GetResult } from '../../core/ap/get.ts'
import type { ScanResult } from '../../core/ap/scan.ts'
import { NO_BALLOT } from '../../core/base/ballot.ts'
import { covers } from '../../core/model/records/causal-context.ts'
import { contextOf, versionsOf } from '../../core/model/records/merge.ts'
import { optionsFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { RegisterRecord, StoredRecord } from '../../core/model/records/record.ts'
import { newestOf, UNWRITTEN } from '../../core/model/paxos/register-state.ts'
import type { RegisterResult } from '../../core/registers/register-write.ts'
import { slotKey } from '../../core/model/records/journal-key.ts'
import { allOf, many } from '../calls/many.ts'
import { NOTHING } from '../calls/call-options.ts'
import { pagesOf, whenOpen, type KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'
import { checkKey } from '../calls/key-text.ts'
import { Plain, start } from '../calls/tickets.ts'
import type { Store } from '../node/store.ts'
import { withoutDroppedDots } from '../../core/ap/dropped-dots.ts'
import { QuorateError } from '../../core/base/errors.ts'
import { stepOf } from '../../core/model/options/revision.ts'
import { stampOf } from '../../core/model/records/hybrid-time.ts'
import { highestOf } from '../../core/model/records/rank.ts'
import { optionsFor, type Origin, type SavedOptions } from './restore-options.ts'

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

/**
 * What became of a key of a backup.
 *
 * - `outdated`: the cluster has a newer write or delete, which stays.
 * - `deleted`: the same for a delete so old that its tombstone is collected.
 */
export type Restored = 'restored' | 'outdated' | 'deleted'

/** A keyspace that is backed up, or restored. */
export class BackupKeyspace implements SavedKeyspace {
  readonly definition: KeyspaceDefinition
  readonly #config: KeyspaceConfig
  readonly #isUnrelated: boolean

  /** @param isUnrelated whether what is restored was written in another keyspace of this name. */
  constructor(store: Store, definition: KeyspaceDefinition, isUnrelated = false) {
    this.#isUnrelated = isUnrelated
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

  /** Merges the copy into what the cluster has. Can be repeated. */
  async restore({ key, record }: KeyCopy): Promise<Restored> {
    checkKey(key, this.#config.limits)
    return whenOpen(this.#config, NOTHING, async (keyspace) => {
      const { engine } = this.#config
      const where = { keyspace, key }
      if (record.kind !== 'register') {
        const saved = record.kind === 'lww' ? record : withoutDroppedDots(record, keyspace.definition)
        const call = { kind: 'restore', tag: new Plain<GetResult>(), ...where, record: saved } as const
        const { record: held } = await start(engine, call, undefined)
        if (saved.kind === 'dotted' && !covers(contextOf(held), saved.context)) return 'deleted'
        const [now, then] = [highestOf(versionsOf(held)), highestOf(versionsOf(saved))]
        return this.definition.type !== undefined || isSame(now?.value, then?.value) ? 'restored' : 'outdated'
      }
      const { value, revision, expires, token, forgottenAt } = record.state
      const change = {
        kind: 'restore',
        value,
        revision,
        expires,
        ...(this.#isUnrelated && { writtenAt: forgottenAt }),
      } as const
      const call = { kind: 'change', tag: new Plain<RegisterResult>(), ...where, change } as const
      const now = await start(engine, token === 0 ? call : { ...call, token }, undefined)
      return isSame(now.value, value) || (expires ?? Infinity) <= Date.now() ? 'restored' : 'outdated'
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

function isSame(a: Uint8Array | null | undefined, b: Uint8Array | null | undefined): boolean {
  return a && b ? Buffer.compare(a, b) === 0 : !a && !b
}

/**
 * Reads do not tell the revision of a deleted register, its token, or when it was changed: these are what the scan found,
 * unless the register has changed since. `forgottenAt` of the copy is that time.
 */
function copyOf(key: string, { state }: RegisterRecord, { value = null, revision, expires }: RegisterResult): KeyCopy {
  const deletedAt = state.value === null ? state.revision : state.revision + 1
  const hasChanged = value !== null && revision !== state.revision
  const forgottenAt = Math.max(newestOf(state), hasChanged ? stampOf(Date.now()) : 0)
  const now = {
    ...UNWRITTEN,
    value,
    expires,
    revision: value === null ? deletedAt : revision,
    token: state.token,
    forgottenAt,
  }
  return { key, record: { kind: 'register', promised: NO_BALLOT, accepted: NO_BALLOT, state: now } }
}

/**
 * The keyspace of a backup in this cluster: with the options that it has there, if the values are of the same kind. One that
 * is missing is registered, also if the backup has no keys of it.
 */
export async function keyspaceToRestore(store: Store, saved: SavedOptions, origin: Origin): Promise<BackupKeyspace> {
  const access = store.backupAccess
  const wanted = optionsFor(access.membership, saved, origin)
  const { former, ...options } = wanted
  const there = await store.registered(options.name)
  const isSameKind = there?.conflicts === options.conflicts && there.type === options.type
  let definition = there !== undefined && isSameKind ? there : (await store.handle(options).open()).definition
  const isAsSaved = optionsFingerprint(definition) === optionsFingerprint(options)
  const isAltered = definition.revised !== undefined && stepOf(definition.revised) === 0
  if (former !== undefined && isAsSaved && !isAltered)
    definition = await access.alter(definition, wanted).catch(unlessForbidden(definition))
  const isSameCluster = origin.incarnations.some((incarnation) => access.incarnations.includes(incarnation))
  return new BackupKeyspace(store, definition, !isSameCluster || (definition.drops ?? 0) !== saved.drops)
}

/** A client that may only write keys still gets those back. */
function unlessForbidden(definition: KeyspaceDefinition): (error: unknown) => KeyspaceDefinition {
  return (error) => {
    if (error instanceof QuorateError && error.code === 'QUORATE_FORBIDDEN') return definition
    throw error
  }
}
