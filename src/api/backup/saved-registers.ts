/** Reads the registers of a CP keyspace for a backup: their values with the revisions, tokens and times that a restore compares. */
import type { ScanResult } from '../../core/ap/scan.ts'
import { isSameBallot, NO_BALLOT } from '../../core/base/ballot.ts'
import { compareKeys } from '../../core/base/key-order.ts'
import { newestOf, UNWRITTEN } from '../../core/model/paxos/register-state.ts'
import { stampOf } from '../../core/model/records/hybrid-time.ts'
import type { RegisterRecord, StoredRecord } from '../../core/model/records/record.ts'
import type { RegisterResult } from '../../core/registers/register-write.ts'
import { NOTHING, SCAN_PAGE_MAX } from '../calls/call-options.ts'
import { allOf, many } from '../calls/many.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import { pageOf, pagesOf, whenOpen, type KeyspaceConfig } from '../keyspaces/keyspace-calls.ts'

/** The record of one key in a backup. */
export interface KeyCopy {
  readonly key: string
  readonly record: StoredRecord
}

export interface KeyRange {
  readonly after: string
  /** `undefined` if it has no end. */
  readonly through: string | undefined
}

export interface ListedKeys {
  /** All keys by default. */
  readonly prefix?: string
  /** As many as a scan takes by default. */
  readonly pageKeys?: number
}

/** The most reads of a deleted register that keeps changing. */
const TRIES = 3

export class RegisterSource {
  /** Only keys with this prefix are listed. */
  readonly prefix: string
  readonly #config: KeyspaceConfig
  readonly #pageKeys: number

  constructor(config: KeyspaceConfig, { prefix = '', pageKeys = SCAN_PAGE_MAX }: ListedKeys = {}) {
    this.#pageKeys = pageKeys
    this.#config = config
    this.prefix = prefix
  }

  /** The records as the replicas have them, tombstones included. */
  page(after: string): Promise<ScanResult> {
    return pageOf(this.#config, { prefix: this.prefix, after, limit: this.#pageKeys }, NOTHING)
  }

  /**
   * A scanned state may never be chosen, so each register is read. A read does not return the revision of a deleted register, and
   * a scanned revision that is too high would make a restore delete a later write. A read completes or discards all earlier
   * proposals, so a tombstone is chosen if the scans before and after it both find it.
   *
   * @param after a key before the first of the page
   */
  async copiesOf(page: readonly KeyCopy[], after: string, triesLeft: number = TRIES): Promise<readonly KeyCopy[]> {
    const scanned = new Map(page.map(({ key, record }) => [key, record as RegisterRecord]))
    const read = await many({
      keys: [...scanned.keys()],
      inFlightMax: this.#config.limits.inFlightMax,
      prepare: (key) => ({ bytes: scanned.get(key)?.state.value?.length ?? 0, run: () => this.read(key) }),
    })
    const found = allOf(read).results
    const deleted = [...scanned.keys()].filter((key) => (found.get(key)?.value ?? null) === null)
    const rescanned = await this.recordsOf(deleted, after)
    const isChosen = (key: string): boolean => {
      const { state, accepted } = scanned.get(key) as RegisterRecord
      const isTombstone = state.value === null && !isSameBallot(accepted, NO_BALLOT)
      return isTombstone && isSameBallot(accepted, rescanned.get(key)?.accepted ?? NO_BALLOT)
    }
    const changed = [...rescanned].filter(([key]) => !isChosen(key)).map(([key, record]) => ({ key, record }))
    const again = changed.length > 0 && triesLeft > 1 ? await this.copiesOf(changed, after, triesLeft - 1) : []
    const later = new Map(again.map((copy) => [copy.key, copy]))
    return [...scanned].map(
      ([key, record]) => later.get(key) ?? copyOf(key, record, found.get(key) as RegisterResult, isChosen(key)),
    )
  }

  /** @param keys in the order of a scan */
  async recordsOf(keys: readonly string[], after: string): Promise<ReadonlyMap<string, RegisterRecord>> {
    const [wanted, last] = [new Set(keys), keys.at(-1)]
    const records = new Map<string, RegisterRecord>()
    if (last === undefined) return records
    for await (const page of pagesOf(this.#config, { prefix: this.prefix, after, limit: Infinity }, NOTHING)) {
      for (const { key, record } of page) if (wanted.has(key)) records.set(key, record as RegisterRecord)
      if (page.some(({ key }) => compareKeys(key, last) >= 0)) break
    }
    return records
  }

  read(key: string): Promise<RegisterResult> {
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
