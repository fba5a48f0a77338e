/** Reads the records of a keyspace for a backup, tombstones included, and merges them back into a cluster. */
import type { GetResult } from '../../core/ap/get-plan.ts'
import { isSameBallot, NO_BALLOT } from '../../core/base/ballot.ts'
import { compareKeys } from '../../core/base/key-order.ts'
import type { CollectionsResult } from '../../core/ap/collection-survey.ts'
import { isAbsent } from '../../core/ap/restore.ts'
import { diesAt } from '../../core/model/records/tombstone.ts'
import { versionsOf } from '../../core/model/records/merge.ts'
import { optionsFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { RegisterRecord, StoredRecord } from '../../core/model/records/record.ts'
import { isErased, newestOf, UNWRITTEN } from '../../core/model/paxos/register-state.ts'
import type { RegisterResult } from '../../core/registers/register-write.ts'
import { slotKey } from '../../core/model/records/journal-key.ts'
import { allOf, many } from '../calls/many.ts'
import { NOTHING } from '../calls/call-options.ts'
import { pageOf, pagesOf, whenOpen, type KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'
import { checkKey } from '../calls/key-text.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import type { Store } from '../node/store.ts'
import { withoutDroppedDots } from '../../core/ap/dropped-dots.ts'
import { QuorateError, restated } from '../../core/base/errors.ts'
import { stepOf } from '../../core/model/options/revision.ts'
import { stampOf } from '../../core/model/records/hybrid-time.ts'
import { highestOf } from '../../core/model/records/rank.ts'
import { AbsentKeys, type Absence } from './absent-keys.ts'
import { optionsFor, type Origin, type SavedOptions } from './restore-options.ts'
import { performance } from '../../runtime/system/timers.ts'

/** The record of one key in a backup. */
export interface KeyCopy {
  readonly key: string
  readonly record: StoredRecord
}

/** A source of records for a backup. */
export interface SavedKeyspace {
  /** The options for the backup (`optionsToSave`). */
  readonly definition: KeyspaceDefinition
  /** The keys after this one, in order. */
  copies(after: string): AsyncIterable<KeyCopy>
  /** Only a running cluster says how far it has collected tombstones. */
  collections?(): Promise<CollectionsResult>
}

/**
 * The result of restoring one key.
 *
 * - `outdated`: the cluster has a newer write or delete, which stays.
 * - `deleted`: the cluster has a newer delete whose tombstone was already collected.
 * - `undecided`: the key was either deleted in that way or lost, and was left out.
 */
export type Restored = 'restored' | 'outdated' | 'deleted' | 'undecided'

/** What a restore does with absent keys that a collected tombstone may have deleted. */
export const ABSENT_CHOICES = ['skip', 'restore'] as const
export type AbsentChoice = (typeof ABSENT_CHOICES)[number]

interface RestorePlan {
  /** True if the restored records come from another keyspace of this name. */
  readonly isUnrelated?: boolean
  /** Omitted if all absent keys are restored. */
  readonly absentKeys?: () => Promise<AbsentKeys>
}

/** Tombstones are also collected while a restore runs, so it asks the members again after this time. */
const ASK_AGAIN_MS = 1_000

/** The most reads of a deleted register that keeps changing. */
const TRIES = 3

/** A keyspace that is being backed up or restored. */
export class BackupKeyspace implements SavedKeyspace {
  readonly definition: KeyspaceDefinition
  readonly #config: KeyspaceConfig
  readonly #plan: RestorePlan

  constructor(store: Store, definition: KeyspaceDefinition, plan: RestorePlan = {}) {
    this.#plan = plan
    this.definition = definition
    this.#config = store.handle(definition)
  }

  /**
   * The keys after this one, in order. Each is read from a quorum at its own moment: registers with a linearizable read, other
   * keys as in a scan.
   */
  async *copies(after: string): AsyncGenerator<KeyCopy> {
    const isCp = this.definition.mode === 'cp'
    // A leader writes the last transactions to the registers before it answers.
    if (this.definition.leader === true) await this.#readRegister(slotKey(0))
    let previous = after
    for await (const page of this.#pages(after)) {
      yield* isCp ? await this.#registers(page, previous) : page
      previous = page.at(-1)?.key ?? previous
    }
  }

  collections(): Promise<CollectionsResult> {
    return whenOpen(this.#config, NOTHING, (keyspace) => {
      const call = { kind: 'collections', tag: new PassThrough<CollectionsResult>(), keyspace } as const
      return start(this.#config.gate, call, undefined)
    })
  }

  /** Merges the copy into the cluster's record. Idempotent. */
  async restore({ key, record }: KeyCopy): Promise<Restored> {
    checkKey(key, this.#config.limits)
    const absence = await this.#absenceOf(record)
    const skipsAbsent = absence !== 'lost'
    return whenOpen(this.#config, NOTHING, async (keyspace) => {
      const { gate } = this.#config
      const where = { keyspace, key }
      if (record.kind !== 'register') {
        const saved = record.kind === 'lww' ? record : withoutDroppedDots(record, keyspace.definition)
        const call = {
          kind: 'restore',
          tag: new PassThrough<GetResult>(),
          ...where,
          record: saved,
          skipsAbsent,
        } as const
        const { record: held } = await start(gate, call, undefined)
        if (skipsAbsent && isAbsent({ saved, held })) return absence
        const [now, then] = [highestOf(versionsOf(held)), highestOf(versionsOf(saved))]
        return this.definition.type !== undefined || isSame(now?.value, then?.value) ? 'restored' : 'outdated'
      }
      if (skipsAbsent && (await this.#lacksRegister(key))) return absence
      const { value, revision, expires, token, forgottenAt } = record.state
      const change = {
        kind: 'restore',
        value,
        revision,
        expires,
        ...(this.#plan.isUnrelated === true && { writtenAt: forgottenAt }),
      } as const
      const call = { kind: 'change', tag: new PassThrough<RegisterResult>(), ...where, change } as const
      const now = await start(gate, token === 0 ? call : { ...call, token }, undefined)
      return isSame(now.value, value) || (expires ?? Infinity) <= Date.now() ? 'restored' : 'outdated'
    })
  }

  /** A saved delete or an expired value brings nothing back, and a register with a fencing token is never collected. */
  async #absenceOf(record: StoredRecord): Promise<Absence> {
    const isHarmless = record.kind === 'register' && (record.state.value === null || record.state.token > 0)
    if (this.#plan.absentKeys === undefined || isHarmless || diesAt(record) <= Date.now()) return 'lost'
    return (await this.#plan.absentKeys()).absenceOf(record)
  }

  /** A read does not tell a missing register from a deleted one, and a scan does. */
  async #lacksRegister(key: string): Promise<boolean> {
    if (((await this.#readRegister(key)).value ?? null) !== null) return false
    // A client that has rights to single keys cannot scan, and leaves the key out.
    const page = await pageOf(this.#config, { prefix: key, after: '', limit: 1 }, NOTHING).catch(
      unlessForbidden(undefined),
    )
    const record = page?.entries.find((entry) => entry.key === key)?.record
    return record?.kind !== 'register' || record.state.revision === 0 || isErased(record.state)
  }

  #pages(after: string): AsyncGenerator<readonly KeyCopy[]> {
    return pagesOf(this.#config, { prefix: '', after, limit: Infinity }, NOTHING)
  }

  /**
   * A scanned state may never be chosen, so each register is read. A read does not return the revision of a deleted register, and
   * a scanned revision that is too high would make a restore delete a later write. A read completes or discards all earlier
   * proposals, so a tombstone is chosen if the scans before and after it both find it.
   *
   * @param after a key before the first of the page
   */
  async #registers(page: readonly KeyCopy[], after: string, triesLeft = TRIES): Promise<readonly KeyCopy[]> {
    const scanned = new Map(page.map(({ key, record }) => [key, record as RegisterRecord]))
    const read = await many({
      keys: [...scanned.keys()],
      inFlightMax: this.#config.limits.inFlightMax,
      prepare: (key) => ({ bytes: scanned.get(key)?.state.value?.length ?? 0, run: () => this.#readRegister(key) }),
    })
    const found = allOf(read).results
    const deleted = [...scanned.keys()].filter((key) => (found.get(key)?.value ?? null) === null)
    const rescanned = await this.#scanKeys(deleted, after)
    const isChosen = (key: string): boolean => {
      const { state, accepted } = scanned.get(key) as RegisterRecord
      const isTombstone = state.value === null && !isSameBallot(accepted, NO_BALLOT)
      return isTombstone && isSameBallot(accepted, rescanned.get(key)?.accepted ?? NO_BALLOT)
    }
    const changed = [...rescanned].filter(([key]) => !isChosen(key)).map(([key, record]) => ({ key, record }))
    const again = changed.length > 0 && triesLeft > 1 ? await this.#registers(changed, after, triesLeft - 1) : []
    const later = new Map(again.map((copy) => [copy.key, copy]))
    return [...scanned].map(
      ([key, record]) => later.get(key) ?? copyOf(key, record, found.get(key) as RegisterResult, isChosen(key)),
    )
  }

  /** @param keys in the order of a scan */
  async #scanKeys(keys: readonly string[], after: string): Promise<ReadonlyMap<string, RegisterRecord>> {
    const [wanted, last] = [new Set(keys), keys.at(-1)]
    const records = new Map<string, RegisterRecord>()
    if (last === undefined) return records
    for await (const page of this.#pages(after)) {
      for (const { key, record } of page) if (wanted.has(key)) records.set(key, record as RegisterRecord)
      if (page.some(({ key }) => compareKeys(key, last) >= 0)) break
    }
    return records
  }

  #readRegister(key: string): Promise<RegisterResult> {
    return whenOpen(this.#config, NOTHING, (keyspace) => {
      const call = {
        kind: 'register-get',
        tag: new PassThrough<RegisterResult>(),
        keyspace,
        key,
        stale: false,
      } as const
      return start(this.#config.gate, call, undefined)
    })
  }
}

function isSame(a: Uint8Array | null | undefined, b: Uint8Array | null | undefined): boolean {
  return a && b ? Buffer.compare(a, b) === 0 : !a && !b
}

/**
 * A read returns neither the revision of a deleted register, nor its token, nor the time of its last change. These come from the
 * scan, unless the register has changed since. The copy carries that time in `forgottenAt`.
 *
 * @param isChosen whether the scanned state is a chosen tombstone. Any other gets the lowest revision, which outranks no write.
 */
function copyOf(key: string, { state }: RegisterRecord, found: RegisterResult, isChosen: boolean): KeyCopy {
  const { value = null, revision, expires } = found
  const hasChanged = value !== null && revision !== state.revision
  const forgottenAt = Math.max(newestOf(state), hasChanged ? stampOf(Date.now()) : 0)
  const now = {
    ...UNWRITTEN,
    value,
    expires,
    revision: value === null ? Math.min(state.revision, isChosen ? Infinity : 1) : revision,
    token: state.token,
    forgottenAt,
  }
  return { key, record: { kind: 'register', promised: NO_BALLOT, accepted: NO_BALLOT, state: now } }
}

/**
 * Opens the keyspace of a backup in this cluster. An existing one keeps its options if its values are of the same kind. A missing
 * one is registered, even if the backup has no keys for it.
 */
export async function keyspaceToRestore(
  store: Store,
  saved: SavedOptions,
  origin: Origin,
  absent: AbsentChoice = 'skip',
): Promise<BackupKeyspace> {
  const access = store.backupAccess
  const wanted = optionsFor(access.membership, saved, origin)
  const { former, ...options } = wanted
  const isNew = (await access.registered(options.name)) === undefined
  let { definition } = await store
    .handle(options)
    .open()
    .catch((error: unknown) => {
      throw isNew ? withRemedy(error, options.name) : error
    })
  const isAsSaved = optionsFingerprint(definition) === optionsFingerprint(options)
  const isAltered = definition.revised !== undefined && stepOf(definition.revised) === 0
  if (former !== undefined && isAsSaved && !isAltered)
    definition = await access.alter(definition, wanted).catch(unlessForbidden(definition))
  const isSameCluster = origin.incarnations.some((incarnation) => access.incarnations.includes(incarnation))
  const wasDropped = (definition.drops ?? 0) !== saved.drops
  const isUnrelated = !isSameCluster || wasDropped
  if (absent === 'restore' || isNew) return new BackupKeyspace(store, definition, { isUnrelated })
  const ask = async (): Promise<AbsentKeys> => {
    const now = await keyspace.collections()
    const { clusterId, incarnations, membership } = store.backupAccess
    return new AbsentKeys({
      clusterId,
      origin,
      before: saved.collected ?? [],
      now,
      layout: membership.layout,
      incarnations,
      wasDropped,
    })
  }
  // In another cluster, the tombstones that are collected meanwhile are those of the backup itself.
  const absentKeys = keptFor(isUnrelated ? Infinity : ASK_AGAIN_MS, ask)
  const keyspace: BackupKeyspace = new BackupKeyspace(store, definition, { isUnrelated, absentKeys })
  return keyspace
}

/** The quorums of a backup can name replicas or zones that this cluster lacks. */
function withRemedy(error: unknown, name: string): unknown {
  if (!(error instanceof QuorateError)) return error
  if (error.code !== 'QUORATE_INVALID_OPTION' && error.code !== 'QUORATE_QUORUMS_DISJOINT') return error
  const [why] = error.message.split('\n')
  const remedy = 'Use members that fit, or first create the keyspace with the same mode and other quorums'
  const message = `keyspace ${name} cannot be created with the options in the backup (${why}). ${remedy}`
  return restated(error, { message, keyspace: name })
}

/** Callers share one question, and its answer for this long. A failure is not kept. */
function keptFor<Answer>(lastsMs: number, ask: () => Promise<Answer>): () => Promise<Answer> {
  let answer: Promise<Answer> | undefined
  let untilMs = Infinity
  return () => {
    if (answer !== undefined && performance.now() < untilMs) return answer
    untilMs = Infinity
    answer = ask()
    answer.then(
      () => (untilMs = performance.now() + lastsMs),
      () => (answer = undefined),
    )
    return answer
  }
}

/** A client that may only write keys can still restore them. */
function unlessForbidden<Result>(otherwise: Result): (error: unknown) => Result {
  return (error) => {
    if (error instanceof QuorateError && error.code === 'QUORATE_FORBIDDEN') return otherwise
    throw error
  }
}
