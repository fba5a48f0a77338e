/** Calls that AP and CP keyspaces share. */
import type { GetResult } from '../../core/ap/get-plan.ts'
import type { ScanResult } from '../../core/ap/scan.ts'
import { orderOf } from '../../core/base/key-order.ts'
import type { ResolvedCore } from '../../core/model/options/options.ts'
import type { ScanCall } from '../../core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import { operationName, type OperationId } from '../../core/requests/operation-name.ts'
import {
  afterOpening,
  behindWrites,
  checked,
  levelIn,
  NOTHING,
  SCAN_PAGE,
  SCAN_PAGE_MAX,
  within,
  type CallOptions,
  type DefaultTimeouts,
  type GetOptions,
  type ScannedRange,
  type ScanOptions,
} from '../calls/call-options.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import { checkKey } from '../calls/key-text.ts'
import { called, PassThrough, start } from '../calls/tickets.ts'
import type { WriteOrder } from '../calls/write-order.ts'
import type { Looking, SharedLookUp } from './keyspace-finder.ts'
import { withRepairs } from './page-reads.ts'
import type { Session } from './session.ts'
import { SessionReads } from './session-reads.ts'
import type { Feeds } from './watch-feed.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { performance } from '../../runtime/system/timers.ts'

export interface KeyspaceConfig {
  readonly name: string
  readonly gate: CallGate
  readonly limits: ResolvedCore
  readonly timeouts: DefaultTimeouts
  /** Idempotent. */
  readonly open: () => Promise<Keyspace>
  /** The keyspace, once open. */
  readonly opened: () => Keyspace | undefined
  /** @internal The result of `open`, if a call has asked for it. */
  readonly opening: () => Promise<Keyspace> | undefined
  /** @internal Shared by the handles of the keyspace. */
  readonly order: () => WriteOrder
  readonly newOperation: (keyspace: Keyspace, key: string) => OperationId
  /** @internal The clock of a call that replaces what it takes for expired (core/peers/clock-offsets.ts). */
  readonly expiredUpToMs: () => number
  /** The change feeds that the watchers of this process share. */
  readonly feeds: Feeds
  /** The session of an AP handle. */
  readonly session?: Session | undefined
  /** Set if reads do not create the keyspace. */
  readonly finder?: Finder | undefined
  /** For a read of an absent keyspace: throws for a level that a new one would refuse in either mode. */
  readonly checkLevel?: (key: string, level: GetOptions['level']) => void
}

/** As in keyspace-finder.ts. */
export interface Finder {
  find(looking: Looking): SharedLookUp
  pause(): Promise<void>
}

/** For a read: resolves to a receipt if the keyspace does not exist. There is no promise if the read can go ahead. */
export function absenceOf(
  {
    finder,
    opened,
    name,
    session,
    timeouts,
  }: Pick<KeyspaceConfig, 'finder' | 'opened' | 'name' | 'session' | 'timeouts'>,
  options: GetOptions,
): Promise<Receipt | undefined> | undefined {
  if (finder === undefined || opened() !== undefined) return undefined
  const looking = { level: levelIn(options), maxStaleMs: options.maxStaleMs }
  const { absence, deadline } = finder.find(lookingOf(session, name, looking))
  const looked = deadline === undefined ? absence : within(absence, options, { ...timeouts, opening: deadline })
  // The look-up can in turn wait for the opening of a write.
  return within(looked, options, timeouts)
}

/** A session takes no earlier answer, and no weak one if it has seen keys of the keyspace. */
export function lookingOf(session: Session | undefined, name: string, looking: Looking): Looking {
  if (session === undefined) return looking
  return { ...looking, maxStaleMs: 0, level: session.hasSeenAnyIn(name) ? undefined : looking.level }
}

type Openable = Pick<KeyspaceConfig, 'open' | 'opened' | 'timeouts'>

/** Runs synchronously if the keyspace is open. Opening counts towards the call's timeout, and its signal aborts it. */
export function whenOpen<T>(
  { open, opened, timeouts }: Openable,
  options: CallOptions,
  run: (keyspace: Keyspace, timeoutMs: number | undefined) => Promise<T>,
): Promise<T> {
  const keyspace = opened()
  return keyspace === undefined ? afterOpening(open(), options, timeouts, run) : run(keyspace, options.timeoutMs)
}

/** A new identity for one write to this key. */
export async function newOperation(config: KeyspaceConfig, key: string): Promise<string> {
  checked(() => checkKey(key, config.limits))
  return whenOpen(config, NOTHING, async (keyspace) => operationName(config.newOperation(keyspace, key)))
}

/** Only a scan for live keys repairs, and needs `limits`. */
type Scanning = Pick<KeyspaceConfig, 'gate' | 'name' | 'session'> & Partial<Pick<KeyspaceConfig, 'limits'>>
type Scanned = Pick<ScanCall, 'prefix' | 'after' | 'isReverse' | 'limit' | 'isLive' | 'omitsValues' | 'skipsWithinMs'>

/** @internal */
export function pageOf(config: Openable & Scanning, where: Scanned, options: ScanOptions): Promise<ScanResult> {
  const { signal } = options
  const level = levelIn(options)
  const read = (keyspace: Keyspace, timeoutMs: number | undefined): Promise<ScanResult> => {
    const call = { kind: 'scan', tag: new PassThrough<ScanResult>(), timeoutMs, keyspace, level, ...where } as const
    const { gate, session, limits } = config
    const get = (key: string): Promise<GetResult> =>
      start(gate, { kind: 'get', tag: new PassThrough<GetResult>(), keyspace, key, level, timeoutMs }, signal)
    const page = start<ScanResult>(gate, call, signal).then((found) => {
      if (found.unsettled === undefined) return found
      return withRepairs(found, {
        gate,
        get,
        order: orderOf(where),
        inFlightMax: limits?.inFlightMax ?? 1,
        omitsValues: where.omitsValues === true,
      })
    })
    if (session === undefined || keyspace.definition.mode === 'cp') return page
    return page.then((found) =>
      new SessionReads({ session, gate, keyspace, level, timeoutMs, signal }).complete(found, where),
    )
  }
  return called('scan', config, undefined, () => whenOpen(config, options, read))
}

/** Chooses the pages of one scan. */
export interface Paging {
  /** The kind and length of the next page. */
  readonly next: Omit<Scanned, 'prefix' | 'after'>
  took(page: ScanResult, how: { readonly after: string; readonly ms: number }): void
}

function doubling({ limit, isLive, omitsValues }: Scanned): Paging {
  const next = { limit: isLive === true ? Math.min(limit, SCAN_PAGE) : SCAN_PAGE, isLive, omitsValues }
  return { next, took: () => void (next.limit = Math.min(2 * next.limit, SCAN_PAGE_MAX)) }
}

/** @internal The records of a scan, page by page. */
export async function* pagesOf(
  config: Openable & Scanning & Pick<KeyspaceConfig, 'finder'>,
  range: Scanned & ScannedRange,
  options: ScanOptions,
  paging: Paging = doubling(range),
): AsyncGenerator<ScanResult['entries']> {
  const { prefix, until, isReverse } = range
  const isInRange = (key: string): boolean => until === undefined || key === '' || orderOf(range)(key, until) < 0
  let after: string | undefined = range.after
  const earlier = config.gate.endOfWrites(config.name)
  if (earlier !== undefined) await behindWrites(earlier, options)
  const absence = absenceOf(config, options)
  if (absence !== undefined && (await absence) !== undefined) return
  while (after !== undefined && isInRange(after) && range.limit > 0) {
    const beganAtMs = performance.now()
    const page = await pageOf(config, { prefix, after, isReverse, ...paging.next }, options)
    paging.took(page, { after, ms: performance.now() - beganAtMs })
    yield until === undefined ? page.entries : page.entries.filter(({ key }) => isInRange(key))
    after = page.next
  }
}
