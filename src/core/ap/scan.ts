/**
 * One page of a scan: replicas walk their keys, and the pages are merged in key order.
 *
 * Every key of the page is covered by a read quorum of its replicas, so a scan at a strict level shows every write that
 * was acknowledged before it began. It does not repair, and two scans are not monotonic.
 */
import { firstEnd, isReached, orderOf } from '../base/key-order.ts'
import { mergeRecords } from '../model/records/merge.ts'
import { isJournalKey } from '../model/records/journal-key.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { CoveringScan, type ScanPlan } from './covering-scan.ts'

export interface ScanResult {
  readonly kind: 'scan'
  /** In the order of the scan, tombstones included. */
  readonly entries: readonly { readonly key: string; readonly record: StoredRecord }[]
  /** The next page begins after this key; `undefined` at the end. */
  readonly next: string | undefined
  /** @internal The keys of the page, listed or not, that a read has to repair first (live-scan.ts). Omitted if there are none. */
  readonly unsettled?: readonly string[]
}

/** @internal */
export interface Page {
  readonly member: number
  readonly entries: readonly RecordWrite[]
  /** The last key that the page covers; `undefined` at the end. */
  readonly through: string | undefined
}

/** @internal */
export class ScanOperation extends CoveringScan {
  readonly #pages = new Map<number, Page>()

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind !== 'scan-page') return
    this.members.answered |= this.at(position)
    const { entries, done } = answer
    const member = this.memberAt(position)
    this.#pages.set(member, { member, entries, through: done ? undefined : entries.at(-1)?.key })
    if (this.needs.met(this.members.answered)) this.succeed(mergePages([...this.#pages.values()], this.plan), turn)
  }

  protected override ask(position: number, turn: Turn): void {
    const { id, round, keyspaceFingerprint: keyspace } = this
    const { prefix, after, limit } = this.plan
    this.requestPage(position, { kind: 'scan', id, round, keyspace, prefix, after, limit }, turn)
  }
}

/**
 * @internal Merges the pages of members up to the end of the shortest one, which all cover. The next call returns the
 * rest.
 */
export function mergePages(pages: readonly Page[], plan: ScanPlan): ScanResult {
  const { keyspace, limit } = plan
  const order = orderOf(plan)
  const bound = firstEnd(
    pages.map(({ through }) => through),
    order,
  )
  const merged = new Map<string, StoredRecord>()
  for (const { member, entries } of pages) {
    for (const { key, record } of entries) {
      if (!isReached(key, bound, order)) break
      if (!keyspace.listOf(key).replicas.includes(member) || (keyspace.isLed && isJournalKey(key))) continue
      merged.set(key, mergeRecords(merged.get(key), record) as StoredRecord)
    }
  }
  const sorted = [...merged].toSorted((a, b) => order(a[0], b[0])).map(([key, record]) => ({ key, record }))
  const entries = sorted.slice(0, limit)
  const next = entries.length < sorted.length ? entries.at(-1)?.key : bound
  return { kind: 'scan', entries, next }
}
