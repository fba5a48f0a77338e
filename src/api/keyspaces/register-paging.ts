/**
 * Chooses the pages of a scan in a CP keyspace.
 *
 * An ordinary page needs a quorum, and lists deleted keys. After one that has mostly those, the scan skips them, which needs all
 * replicas (core/ap/register-scan.ts). It waits for them only in proportion to the time that deleted keys have already taken, so a
 * distant or silent replica slows it by a factor at worst.
 */
import type { ScanResult } from '../../core/ap/scan.ts'
import { diesAt } from '../../core/model/records/tombstone.ts'
import { SCAN_PAGE, SCAN_PAGE_MAX } from '../calls/call-options.ts'
import type { Paging } from './keyspace-calls.ts'

/** The first page has so many more keys than are wanted, so that a few deleted ones cost no further page. */
const SPARE_KEYS = 3
const GROWTH = 4
/** How long the round trips of a skipping page may take, as a multiple of the time spent. The reads of a page take several times as long as the page. */
const PATIENCE = 16

export class RegisterPaging implements Paging {
  #limit: number
  #isSkipping = false
  /** The time of the pages with mostly deleted keys, and the amount of it at which skipping is tried again. */
  #spentMs = 0
  #retriesAtMs = 0

  constructor(wanted: number) {
    this.#limit = Math.min(wanted + SPARE_KEYS, SCAN_PAGE)
  }

  get next(): Paging['next'] {
    const skipsWithinMs = this.#isSkipping ? patienceAfter(this.#spentMs) : undefined
    return { limit: this.#limit, omitsValues: true, skipsWithinMs }
  }

  took({ entries, next }: ScanResult, { after, ms }: Parameters<Paging['took']>[1]): void {
    if (this.#isSkipping) {
      const hasFailed = next === after
      if (hasFailed) this.#retriesAtMs = 2 * this.#spentMs
      this.#isSkipping = !hasFailed && entries.length < this.#limit
      return
    }
    this.#limit = Math.min(GROWTH * this.#limit, SCAN_PAGE_MAX)
    if (!isMostlyDeleted({ entries })) return
    this.#spentMs += ms
    this.#isSkipping = this.#spentMs >= this.#retriesAtMs
  }
}

export function isMostlyDeleted({ entries }: Pick<ScanResult, 'entries'>): boolean {
  return 2 * entries.filter(({ record }) => diesAt(record) === -Infinity).length > entries.length
}

/** The time for a skipping page, after deleted keys have taken this long. */
export function patienceAfter(spentMs: number): number {
  return PATIENCE * Math.max(1, spentMs)
}
