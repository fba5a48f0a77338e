/** The law One: a cluster never becomes two. CP keys and the strict calls on default maps are linearizable over all processes, and a lock has one holder. */
import { checkLinearizable, type RegisterLine } from '../../src/tools/check/index.ts'
import { textOf, type Finding, type Operation, type Tenure } from './history.ts'

/** A call that has not ended by `untilMs` is in doubt. An update in doubt counts as a plain write, since its last read is unknown. */
function linesOf(operation: Operation, process: number, untilMs: number): readonly RegisterLine[] {
  const { kind, key, value, seen, outcome, beganAtMs, endedAtMs } = operation
  const isInDoubt = endedAtMs >= untilMs
  if (outcome === 'none' || beganAtMs >= untilMs || kind === 'watch' || kind === 'bounded get') return []
  const line = (atMs: number, fields: object): RegisterLine =>
    ({ process, key, time: Math.round(atMs * 1e6), ...fields }) as RegisterLine
  const found = seen?.[0] ?? null
  if (value === undefined) {
    // A scan reads only the keys that it lists, so it settles no write in doubt. Kept judges what it leaves out.
    // A `has` that finds a value does not say which.
    if (isInDoubt || seen === undefined || (kind === 'scan' && found === null)) return []
    return [line(beganAtMs, { type: 'invoke', f: 'read' }), line(endedAtMs, { type: 'ok', f: 'read', value: found })]
  }
  const compares = kind === 'setIfAbsent' || (seen !== undefined && !isInDoubt)
  const change = compares ? { f: 'cas', value: [found, value] } : { f: 'write', value }
  const end = outcome === 'declined' ? { type: 'fail', reason: 'precondition' } : { type: 'ok' }
  return [
    line(beganAtMs, { type: 'invoke', ...change }),
    ...(isInDoubt ? [] : [line(endedAtMs, { ...end, ...change })]),
  ]
}

/** Dozens of calls can overlap on a busy key behind a broken link, which takes more than the checker's default budget. */
const WORK_MAX = 60_000_000

/**
 * The calls of a history that begins at an instant. Each earlier write whose result it shows is in doubt there, since the key can have
 * any state that it once had.
 */
export function historyFrom(operations: readonly Operation[], fromMs: number): readonly Operation[] {
  const later = operations.filter(({ beganAtMs }) => beganAtMs >= fromMs)
  const mayShow = ({ value, outcome }: Operation): boolean =>
    value !== undefined &&
    outcome !== 'none' &&
    later.some(({ seen }) => seen !== undefined && (seen[0] ?? null) === value)
  const before = operations.filter(({ beganAtMs }) => beganAtMs < fromMs)
  // A `setIfAbsent` that is declined has found a value, and does not say which.
  const last = before.findLast(({ value }) => typeof value === 'string')
  const earlier = before.filter((one) => one === last || mayShow(one))
  return [
    ...earlier.map((one): Operation => ({ ...one, kind: 'set', outcome: 'unknown', endedAtMs: Infinity })),
    ...later,
  ]
}

/** The calls on a key of a default map that have to be linearizable. `undefined` if a write has a weak level. */
export function strictCallsOf(calls: readonly Operation[]): readonly Operation[] | undefined {
  const isStrict = ({ level }: Operation): boolean => level === undefined || level === 'quorum' || level === 'all'
  if (calls.some((one) => one.value !== undefined && !isStrict(one))) return undefined
  // A scan repairs nothing, so a later call can miss what it has found.
  const judged = calls.filter(
    (one) => one.value !== undefined || (isStrict(one) && one.isUnsure !== true && one.kind !== 'scan'),
  )
  return judged.map((one) => (one.shown === undefined ? one : { ...one, seen: one.shown }))
}

/** Judges the calls on one key up to an instant. */
export function judgeRegister(operations: readonly Operation[], untilMs: number): Finding | undefined {
  const lines = operations.flatMap((one, at) => linesOf(one, at, untilMs)).toSorted((a, b) => a.time - b.time)
  const {
    violations: [violation],
    undecided,
  } = checkLinearizable(lines, { workMax: WORK_MAX })
  if (undecided.length > 0)
    return { kind: 'one/undecided', what: `the checker cannot decide the history of ${undecided.join()}` }
  if (violation === undefined) return undefined
  const involved = new Set(
    violation.lines.map((number) => operations[(lines[number - 1] as RegisterLine).process] as Operation),
  )
  const texts = [...involved].map((one) => `${textOf(one)}${one.seen ? `, which saw ${one.seen[0] ?? 'nothing'}` : ''}`)
  return { kind: 'one/linearizable', what: `no order explains ${texts.join('; ')}` }
}

/** Judges the tenures of one lock, in the order in which they began. */
export function judgeLock(tenures: readonly Tenure[]): Finding | undefined {
  for (const [at, later] of tenures.entries()) {
    for (const earlier of tenures.slice(0, at)) {
      const got = `${later.by} gets the lock with token ${later.token}`
      if (later.beganAtMs < Math.min(earlier.endedAtMs, later.endedAtMs))
        return { kind: 'one/lock', what: `${got} while ${earlier.by} holds it` }
      if (later.token <= earlier.token)
        return { kind: 'one/token', what: `${got} after ${earlier.by} had ${earlier.token}` }
    }
  }
  return undefined
}
