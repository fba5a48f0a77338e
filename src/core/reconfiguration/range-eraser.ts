/**
 * Erases the records of keys that have moved away, page by page, while the replica serves.
 *
 * If a key moves back, other replicas may hold dots of this one that it no longer knows (tombstones/erased-dots.ts). So this
 * file also finds out when the replica has fetched the records of such a partition again.
 */
import type { Membership } from '../model/membership/membership.ts'
import { isIn } from '../model/membership/member-set.ts'
import { partitionOf, type Placement, type Placements } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import { ScanCursor, type RecordPage } from '../model/records/scan-cursor.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import { SessionRounds, type CopySessions } from './session-round.ts'
import type { ErasedDots } from '../tombstones/erased-dots.ts'
import type { Remove } from '../tombstones/record-remover.ts'

export interface RangeEraserConfig {
  readonly index: number
  readonly membership: Membership
  readonly options: { readonly heartbeatMs: number }
  /** The replica's own records at the start. */
  readonly own: readonly RecordWrite[]
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly placements: Placements
  readonly antiEntropy: CopySessions
  readonly hints: { has(name: Pick<RecordWrite, 'keyspace' | 'key'>): boolean }
  readonly read: (keyspace: number, key: string) => RecordWrite['record'] | undefined
  readonly remove: Remove
  readonly dots: Pick<ErasedDots, 'away' | 'regained'>
  /** Whether the replica has caught up on the keys that it will hold after the current move. */
  readonly hasCaughtUp: () => boolean
}

/** The address to which pages of the scan are returned. */
export const RANGE_SCAN: Address = -5

/** Stored while records of moved keys may remain. */
const DUE_KEY = '/moved'
const SCAN_RECORDS = 1_024
const PAUSE_MS = 5
const RETRY_MS = 5_000

export class RangeEraser {
  readonly #config: RangeEraserConfig
  /** Whether the replica may hold partitions that it has not fetched again. */
  #mayHaveReturned = true
  #catchingUp: SessionRounds | undefined
  #isDue = false
  #scan: ScanCursor | undefined
  #scanAtMs: number | undefined
  #pages = 0

  constructor(config: RangeEraserConfig) {
    this.#config = config
    this.#isDue = config.own.some(({ key }) => key === DUE_KEY)
  }

  /** Keys have moved. */
  reconfigured(step: Step): void {
    this.#isDue = this.#mayHaveReturned = true
    this.#scan = this.#scanAtMs = this.#catchingUp = undefined
    writeOwn(DUE_KEY, numbersRecord(1, []), step)
  }

  tick({ monoMs }: Now, step: Step): void {
    const { membership, definitions, options } = this.#config
    if (this.#mayHaveReturned) this.#catchUp(monoMs, step)
    if (!this.#isDue || membership.layout.next !== undefined || this.#scan?.isWaiting === true) return
    // Calls that began under joint quorums may still write here.
    this.#scanAtMs ??= monoMs + options.heartbeatMs
    step.wakeAt = Math.min(step.wakeAt, Math.max(monoMs + PAUSE_MS, this.#scanAtMs))
    if (monoMs < this.#scanAtMs) return
    this.#scan ??= new ScanCursor(definitions.keys())
    const page = this.#scan.request(++this.#pages)
    if (page !== undefined) {
      step.scans.push({ to: RANGE_SCAN, request: { kind: 'scan', round: 0, prefix: '', limit: SCAN_RECORDS, ...page } })
      return
    }
    this.#isDue = false
    writeOwn(DUE_KEY, undefined, step)
  }

  /** The host has read a page; `undefined` if it could not be read. */
  paged(id: number, page: RecordPage | undefined, now: Now, step: Step): void {
    const scan = this.#scan
    if (scan?.expects(id) !== true) return
    this.#scanAtMs = now.monoMs + (page === undefined ? RETRY_MS : PAUSE_MS)
    step.wakeAt = Math.min(step.wakeAt, this.#scanAtMs)
    if (page === undefined) return scan.retry()
    const moved = page.entries.flatMap((name) => this.#movedAway(name) ?? [])
    this.#config.remove(moved, 'moved', step)
    scan.advance(page)
  }

  /** The record as it is stored now, if the replica no longer needs it. It may have changed since the page was read. */
  #movedAway({ keyspace, key }: RecordWrite): RecordWrite | undefined {
    const { hints, read } = this.#config
    if (this.#holds(keyspace, partitionOf(key)) || hints.has({ keyspace, key })) return undefined
    const record = read(keyspace, key)
    return record && { keyspace, key, record }
  }

  /** The catch-up of a move restores the records that it moves. A replica that missed it needs a session with every other one. */
  #catchUp(nowMs: number, step: Step): void {
    const { membership, hasCaughtUp, dots } = this.#config
    this.#mayHaveReturned = [...dots.away.keys()].some((keyspace) => this.#returnedIn(keyspace).length > 0)
    if (!this.#mayHaveReturned) return
    if (membership.layout.next === undefined) this.#catchingUp ??= new SessionRounds(this.#config, 'all')
    const hasAll = this.#catchingUp?.areDone(nowMs) === true
    if (!hasAll && !hasCaughtUp()) return
    for (const keyspace of dots.away.keys()) {
      const isMoving = (partition: number): boolean =>
        this.#placementOf(keyspace)?.listAt(partition).joint !== undefined
      const fetched = this.#returnedIn(keyspace).filter((partition) => hasAll || isMoving(partition))
      if (fetched.length > 0) dots.regained(keyspace, fetched, step)
    }
    // The others wait for the end of the move.
    this.#mayHaveReturned = false
  }

  #returnedIn(keyspace: number): readonly number[] {
    const { definitions, dots } = this.#config
    const away = definitions.has(keyspace) ? [...(dots.away.get(keyspace) ?? [])] : []
    return away.filter((partition) => this.#holds(keyspace, partition))
  }

  /** Records of unknown keyspaces are kept. */
  #holds(keyspace: number, partition: number): boolean {
    const placement = this.#placementOf(keyspace)
    return placement === undefined || isIn(placement.holdersOf(partition), this.#config.index)
  }

  #placementOf(keyspace: number): Placement | undefined {
    const definition = this.#config.definitions.get(keyspace)
    return definition && this.#config.placements.of(definition)
  }
}
