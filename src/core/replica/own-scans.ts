/**
 * Scans of its storage that a replica requests, for others or for itself.
 */
import { TREE_SCAN } from '../anti-entropy/anti-entropy.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { ScanEffect } from '../protocol/step.ts'
import { EXPIRY_SCAN, TOMBSTONE_SCAN } from '../tombstones/sweep.ts'
import { ERASER_SCAN } from '../registry/record-eraser.ts'
import { HINT_SCAN } from '../offers/hint-offers.ts'
import { LEFTOVER_SCAN } from '../offers/leftovers.ts'

/** A page of records that a storage returns for a `ScanEffect`. */
export interface ScannedPage {
  readonly entries: readonly RecordWrite[]
  readonly done: boolean
  /** The last key that it covers, where that is not the last of its entries. */
  readonly through?: string | undefined
}

const OWN_SCANS = new Set([TREE_SCAN, TOMBSTONE_SCAN, EXPIRY_SCAN, ERASER_SCAN, LEFTOVER_SCAN, HINT_SCAN])

/** Whether the replica requested this scan for itself, so that no answer is sent. */
export function isOwnScan({ to }: ScanEffect): boolean {
  return OWN_SCANS.has(to)
}
