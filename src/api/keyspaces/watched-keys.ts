/** Lists the keys that a watcher has to read. The page has no values, since the feed reads each key in order with its other reads. */
import type { ScanResult } from '../../core/ap/scan.ts'
import { performance } from '../../runtime/system/timers.ts'
import { SCAN_PAGE_MAX, type ScanOptions } from '../calls/call-options.ts'
import { pageOf, type KeyspaceConfig } from './keyspace-calls.ts'
import { isMostlyDeleted, patienceAfter } from './register-paging.ts'

export async function keysToWatch(
  config: KeyspaceConfig,
  { prefix, after, mode }: { readonly prefix: string; readonly after: string; readonly mode: 'ap' | 'cp' },
  options: ScanOptions,
): Promise<ScanResult> {
  const where = { prefix, after, limit: SCAN_PAGE_MAX, omitsValues: true }
  const beganAtMs = performance.now()
  const page = await pageOf(config, { ...where, isLive: mode === 'ap' }, options)
  if (mode === 'ap' || page.next === undefined || !isMostlyDeleted(page)) return page
  const skipsWithinMs = patienceAfter(performance.now() - beganAtMs)
  const skipping = await pageOf(config, { ...where, skipsWithinMs }, options)
  return skipping.next === after ? page : skipping
}
