/**
 * The anomalies of one run, found by `quorate/check`. It works alike for virtual and real time.
 */
import { HistoryIndex } from '../../check/ap/history-index.ts'
import type { History } from '../../check/history/history.ts'
import type { Answer, KeyHistory } from '../../check/ap/key-history.ts'
import { linearize } from '../../check/registers/linearization.ts'
import { checkNoLostWrites } from '../../check/ap/lost-writes.ts'
import { registersOf } from '../../check/registers/register-operations.ts'
import { checkSessions } from '../../check/ap/sessions.ts'
import { noteMissed } from '../../check/ap/staleness.ts'
import { CheckerFindings } from '../../check/history/verdict.ts'
import { LOADED, type Observed } from './run.ts'
import { asApHistory, asRegisterHistory } from './translate.ts'

export interface ReadSeen {
  readonly startNs: number
  readonly versionsBehind: number
  /** Since the oldest write that it missed was acknowledged. */
  readonly behindNs: number
  /** The time of that acknowledgement. */
  readonly missedAckNs: number
  /** Since the latest acknowledgement of its key. */
  readonly ageNs: number
}

export type Linearizability = 'yes' | 'no' | 'undecided' | 'siblings'

export interface Seen {
  readonly reads: readonly ReadSeen[]
  /** Reads of one client that went back behind an earlier one, and that missed its own writes. */
  readonly backwards: number
  readonly ownMissed: number
  readonly sessionReads: number
  /** Only the writes of keys that were read at the end count, since the others cannot be checked. */
  readonly acknowledged: number
  /** Acknowledged writes that nothing is left of at the end. */
  readonly lost: number
  /** Acknowledged writes that others replaced without having seen them. */
  readonly overwritten: number
  readonly linearizable: Linearizability | undefined
}

/** The bound of the search for one key's linearization. */
const WORK_MAX = 200_000

export interface MeasureOptions {
  /** Whether writes follow reads, so that what they replace unseen was lost. */
  readonly informed: boolean
  readonly linearizability: boolean
}

export type Judged = Pick<Observed, 'history' | 'isCp' | 'conflicts' | 'skewMs'>

export function measure(
  { history, isCp, conflicts, skewMs }: Judged,
  { informed, linearizability }: MeasureOptions,
): Seen {
  const ap = isCp ? asApHistory(history) : history
  const index = new HistoryIndex(ap, { conflicts, skewMs })
  const sessions = checkSessions(index)
  const count = (rule: string): number => sessions.violations.filter((found) => found.rule === rule).length
  const gets = index.keys.flatMap((key) => key.gets)
  const lost = checkNoLostWrites(index).violations.length
  const unseen = informed ? index.keys.reduce((sum, key) => sum + lostUpdates(key).length, 0) : lost
  return {
    reads: readsOf(index),
    backwards: count('mr'),
    ownMissed: count('ryw'),
    sessionReads: gets.filter(({ session }) => session !== undefined).length,
    acknowledged: index.keys
      .flatMap((key) => (key.finals.length > 0 ? key.writes : []))
      .filter(({ ackRank, value }) => ackRank < Infinity && value !== LOADED).length,
    lost,
    overwritten: Math.max(0, unseen - lost),
    linearizable: linearizability ? checkRegisters(isCp ? history : asRegisterHistory(history)) : undefined,
  }
}

function checkRegisters(history: History | undefined): Linearizability {
  if (history === undefined) return 'siblings'
  let verdict: Linearizability = 'yes'
  for (const { operations } of registersOf(history, new CheckerFindings())) {
    const { kind } = linearize({ operations, settling: false, workMax: WORK_MAX }).finding
    if (kind === 'stuck') return 'no'
    if (kind === 'undecided') verdict = 'undecided'
  }
  return verdict
}

/** The names of the acknowledged updates that the final value does not descend from: the items that a cart would lack. */
export function lostUpdates(key: KeyHistory): string[] {
  if (key.finals.length === 0) return []
  const kept = new Set([LOADED, ...key.finals.flatMap(({ values }) => values)])
  for (const value of kept) for (const seen of key.find(value)?.saw ?? []) kept.add(seen)
  return key.writes.filter(({ ackRank, value }) => ackRank < Infinity && !kept.has(value)).map(({ value }) => value)
}

function readsOf(index: HistoryIndex): ReadSeen[] {
  const ages = new Map<KeyHistory, readonly number[]>()
  const keyOf = new Map<Answer, KeyHistory>()
  for (const key of index.keys) {
    const acks = key.writes.map(({ ackedAt }) => ackedAt).filter((at) => at < Infinity)
    ages.set(
      key,
      acks.toSorted((a, b) => a - b),
    )
    for (const get of key.gets) keyOf.set(get, key)
  }
  const reads: ReadSeen[] = []
  noteMissed(index, (read, { versions, oldestAckedAt }) => {
    const acks = ages.get(keyOf.get(read) as KeyHistory) ?? []
    const ageNs = read.startedAt - latestBefore(acks, read.startedAt)
    const behindNs = versions > 0 ? read.startedAt - oldestAckedAt : 0
    reads.push({ startNs: read.startedAt, versionsBehind: versions, behindNs, missedAckNs: oldestAckedAt, ageNs })
  })
  return reads
}

/** The last instant of a rising list that is not after another; the first one if all are. */
function latestBefore(instants: readonly number[], at: number): number {
  let [low, high] = [0, instants.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((instants[middle] as number) <= at) low = middle + 1
    else high = middle
  }
  return instants[Math.max(0, low - 1)] ?? at
}
