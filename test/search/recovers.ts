/** The law Recovers: load that was served before some trouble is served again after it, and the callers of one key or lock all get turns. */
import type { Finding } from './history.ts'

/** A call of the load. */
export interface Attempt {
  readonly by: string
  readonly beganAtMs: number
  /** `Infinity` until it has ended. For a lock, the time until it was held or refused. */
  tookMs: number
  error?: string
}

/** The default of the store. */
export const TIMEOUT_MS = 5_000
/** The time for which trouble may outlast its cause. */
const RECOVERY_MS = 10_000
/** A call may end so much later than its timeout, or than twice its earlier time. */
const SLACK_MS = 250
/** The least that a process gets of an even share, where all are equally near. */
const SHARE_MIN = 0.25

export const isServed = ({ tookMs, error }: Attempt): boolean => tookMs < Infinity && error === undefined

export const medianMsOf = (calls: readonly Attempt[]): number =>
  Math.round(calls.map(({ tookMs }) => tookMs).toSorted((a, b) => a - b)[calls.length >> 1] ?? Infinity)

const processesOf = (calls: readonly Attempt[]): string[] => [...new Set(calls.map(({ by }) => by))]
const ownOf = (calls: readonly Attempt[], process: string): Attempt[] => calls.filter(({ by }) => by === process)
const whyOf = (calls: readonly Attempt[]): string => calls.find(({ error }) => error)?.error ?? 'no error'

/** The time from the end of the trouble to the judgement. The load uses `share` of a link, and the rest carries what was missed. */
export function allowanceMs({ missedMs, share }: { readonly missedMs: number; readonly share: number }): number {
  return RECOVERY_MS + (missedMs * share) / (1 - share)
}

/** Compares the calls of each process. All those `before` were served. A leader can move, which makes any process the slowest. */
export function judgeRecovery(
  { before, after }: Record<'before' | 'after', readonly Attempt[]>,
  { hasLeader = false } = {},
): Finding | undefined {
  const slowestMs = Math.max(...processesOf(before).map((process) => medianMsOf(ownOf(before, process))))
  for (const process of processesOf(before)) {
    const [earlier, later] = [ownOf(before, process), ownOf(after, process)]
    const served = later.filter(isServed).length
    const was = `all calls of ${process} were served before the trouble, in ${medianMsOf(earlier)} ms`
    if (served === 0 || served < later.length)
      return { kind: 'recovers/refused', what: `${was}, and ${served} of ${later.length} after it: ${whyOf(later)}` }
    if (medianMsOf(later) > Math.max(2 * medianMsOf(earlier), hasLeader ? slowestMs : 0) + SLACK_MS)
      return { kind: 'recovers/slow', what: `${was}. After it they take ${medianMsOf(later)} ms` }
  }
  return undefined
}

/**
 * Judges a crowd on one key or lock of a healthy cluster. `waiting` calls were open at a time, and one alone takes `aloneMs`. All
 * have to be served if one after the other they would need half of the timeout.
 */
export function judgeTurns(
  calls: readonly Attempt[],
  { waiting, aloneMs, isEven }: { readonly waiting: number; readonly aloneMs: number; readonly isEven: boolean },
): Finding | undefined {
  const served = calls.filter(isServed)
  const counts = processesOf(calls).map((process) => ownOf(served, process).length)
  const fitting = Math.floor(TIMEOUT_MS / 2 / aloneMs)
  const what = `${served.length} of ${calls.length} calls are served (${counts.join(', ')} by process), with ${waiting} at a time and ${aloneMs} ms for one alone: ${whyOf(calls)}`
  if (served.length < (waiting <= fitting ? calls.length : fitting)) return { kind: 'recovers/crowd', what }
  // Each process has its first turn after those of the others, and in a single burst its calls may be over by then.
  if (waiting === calls.length && counts.length > fitting) return undefined
  const due = Math.floor((SHARE_MIN * served.length) / counts.length)
  return Math.min(...counts) < (isEven ? due : Math.min(1, due)) ? { kind: 'recovers/turns', what } : undefined
}

/** Judges calls whose process ran all the time. */
export function judgeDeadlines(calls: readonly Attempt[]): Finding | undefined {
  const late = calls.filter(({ tookMs }) => tookMs > TIMEOUT_MS + SLACK_MS)
  if (late[0] === undefined) return undefined
  const { by, beganAtMs, tookMs } = late[0]
  const first = `That of ${by} at ${(beganAtMs / 1_000).toFixed(1)} s takes ${Math.round(tookMs)} ms`
  return { kind: 'recovers/late', what: `${late.length} calls outlast their timeout. ${first}` }
}
