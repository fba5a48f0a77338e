/** Which returned values the manual allows. Each rule gives what it has found, as sentences. */
import { isDeepStrictEqual } from 'node:util'
import { fillersOf } from './calls.ts'
import { QuorateError } from '../../../src/index.ts'
import { BRIEF_MS } from './calls.ts'
import { hasCode, withoutRetries, type Observed, type Recorded } from './history.ts'
import { isDropped, isLate, keyspaceOf } from './late-calls.ts'
import * as late from './late-rules.ts'
import { hasOrder, isRead, type Value } from './orders.ts'
import { isHealthy, type Call, type MapName, type Program } from './programs.ts'

/** A `clear` is a delete of the key, or a read that finds nothing. */
function callsOn({ calls }: Observed, map: MapName): readonly Recorded[] {
  return withoutRetries(calls).flatMap((one) => {
    const { call, outcome, result, error } = one
    if (('map' in call ? call.map : 'in' in call && call.in) !== map || call.kind === 'set-brief') return []
    if (call.kind === 'bounded-get') return []
    if (isRead(one)) return outcome === 'ok' ? [one] : []
    if (outcome === 'none') return hasCode(error, 'QUORATE_CONDITION_FAILED') ? [one] : []
    if (call.kind !== 'clear') return [one]
    const as: Call = result === 0 ? { kind: 'scan', map } : { kind: 'delete', map, way: 'map' }
    return [{ ...one, call: as, result: undefined }]
  })
}

/**
 * docs/reference/guarantees.md: a bounded read is like a strict one that began `maxStaleMs` earlier, but after the last write of its own
 * process. One that reaches back to an earlier life of the data may show that.
 */
function boundedReadsOf(observed: Observed, map: MapName): readonly Recorded[] {
  const writes = callsOn(observed, map).filter(
    ({ call, outcome }) => outcome === 'ok' && /^(set|delete|.*update)$/.test(call.kind),
  )
  return observed.calls.flatMap((one) => {
    const { call, by, outcome } = one
    if (call.kind !== 'bounded-get' || call.map !== map || outcome !== 'ok') return []
    const ownMs = writes
      .filter((write) => write.by === by && write.endedAtMs < one.beganAtMs)
      .map(({ endedAtMs }) => endedAtMs + 1e-6)
    const beganAtMs = Math.max(one.beganAtMs - call.maxStaleMs, ...ownMs)
    const isOfEarlierLife =
      typeof one.result === 'string' && !observed.calls.some(({ name }) => (one.result as string).endsWith(name))
    return beganAtMs < observed.beganAtMs && isOfEarlierLife ? [] : [{ ...one, beganAtMs }]
  })
}

/** Each by itself, since all at once would overlap too much for the search. */
function boundsHold(observed: Observed): readonly string[] {
  return (['registers', 'led'] as const).flatMap((map) => {
    const calls = callsOn(observed, map)
    const old = boundedReadsOf(observed, map).filter((read) => ordered(observed, map, [...calls, read]).length > 0)
    return old.map(({ name }) => `${name} is older than its bound`)
  })
}

/** No other key of its map begins like this. */
function lastOf({ maps }: Observed, map: MapName): Value {
  return Object.entries(maps.get(map)?.['client'] ?? {}).find(([key]) => key.startsWith('key'))?.[1]
}

/** With a leader, a write in doubt can still take effect after a `get`. */
function ordered(observed: Observed, map: MapName, calls: readonly Recorded[]): readonly string[] {
  const [first] = calls
  if (first === undefined) return []
  const result = lastOf(observed, map)
  const times = { beganAtMs: Number.MAX_VALUE, endedAtMs: Number.MAX_VALUE }
  const last: Recorded = { ...first, call: { kind: 'scan', map }, outcome: 'ok', result, error: undefined, ...times }
  const all = observed.maps.has(map) ? [...calls, last] : calls
  if (hasOrder(all, { areReadsFinal: map === 'registers', sinceMs: observed.beganAtMs })) return []
  return [`no order of the calls on ${map} explains their values${all === calls ? '' : `, and ${result} in the end`}`]
}

/** docs/reference/guarantees.md: the calls on a key of a CP map take effect one after the other, under any faults. */
function registersAreLinearizable(observed: Observed): readonly string[] {
  return (['registers', 'led'] as const).flatMap((map) => ordered(observed, map, callsOn(observed, map)))
}

/** docs/reference/guarantees.md: so do those of a default map while every process reaches every replica, except a `get` during a `set`. */
function mapIsOrdered(observed: Observed, program: Program): readonly string[] {
  if (!isHealthy(program)) return []
  const calls = callsOn(observed, 'plain')
  const sets = calls.filter(({ call }) => call.kind === 'set' || call.kind === 'delete')
  const isDuringSet = (get: Recorded): boolean =>
    sets.some((set) => set.beganAtMs <= get.endedAtMs && get.beganAtMs <= set.endedAtMs)
  return ordered(
    observed,
    'plain',
    calls.filter((one) => one.call.kind !== 'scan' && (one.call.kind !== 'get' || !isDuringSet(one))),
  )
}

/** docs/reference/guarantees.md: under any faults a strict read sees, and a write replaces, what was acknowledged before it began. */
function readsAreFresh(observed: Observed): readonly string[] {
  const calls = [...callsOn(observed, 'plain'), ...boundedReadsOf(observed, 'plain')]
  const writes = calls.filter((one) => !isRead(one))
  const isStale = (value: unknown, atMs: number): boolean => {
    const name = typeof value === 'string' ? value.split('+').at(-1) : undefined
    const sources = writes.filter((one) => (name === undefined ? one.call.kind === 'delete' : one.name === name))
    const endsMs = sources.map(({ outcome, endedAtMs }) => (outcome === 'ok' ? endedAtMs : Infinity))
    const endMs = Math.max(-Infinity, ...endsMs)
    return writes.some(({ outcome, beganAtMs, endedAtMs }) => outcome === 'ok' && endMs < beganAtMs && endedAtMs < atMs)
  }
  const stale = calls.filter((one) => isRead(one) && isStale(one.result, one.beganAtMs)).map(({ name }) => name)
  if (isStale(lastOf(observed, 'plain'), Infinity)) stale.push(`the last read, of ${lastOf(observed, 'plain')},`)
  return stale.map((name) => `${name} misses a write that was acknowledged before it`)
}

/** docs/reference/guarantees.md: at any level a write is replaced only by one that had seen it, and a session reads its own writes. */
function weakCallsLoseNothing({ calls, merged, hasLostDisk }: Observed): readonly string[] {
  return calls.flatMap(({ call, name, outcome, result }) => {
    if (outcome !== 'ok') return []
    if (call.kind === 'session' && result !== true) return [`the session of ${name} does not read its write`]
    return call.kind === 'merge' && !hasLostDisk && !merged.includes(name) ? [`resolve never gets ${name}`] : []
  })
}

/** docs/operate/keyspaces.md: a drop removes what was written before it, and nothing that was written after it. */
function dropsAreExact({ calls, notes }: Observed): readonly string[] {
  const drops = calls.filter(({ call, outcome }) => call.kind === 'drop' && outcome !== 'none')
  return calls.flatMap(({ call, name, outcome, beganAtMs, endedAtMs }) => {
    if (call.kind !== 'note' || outcome !== 'ok') return []
    const isBefore = drops.some((drop) => drop.outcome === 'ok' && endedAtMs < drop.beganAtMs)
    const isAfter = drops.every((drop) => drop.outcome === 'ok' && drop.endedAtMs < beganAtMs)
    if (notes.includes(name)) return isBefore ? [`${name} outlives a drop`] : []
    return isAfter ? [`${name} is lost, and no drop came after it`] : []
  })
}

/** docs/guide/adapters.md: the rate limiter gives no count twice. */
function hitsAreCounted({ calls }: Observed): readonly string[] {
  const hits = calls.filter(({ call, outcome }) => call.kind === 'hit' && outcome === 'ok')
  return new Set(hits.map(({ result }) => result)).size === hits.length ? [] : ['two hits have one count']
}

/** docs/reference/errors.md: a call ends, and fails only with a code. */
function callsEnd({ calls }: Observed): readonly string[] {
  return calls.flatMap(({ by, call, outcome, error, isKilled }) => {
    if (outcome === 'open') return isKilled === true ? [] : [`${call.kind} by ${by} never ends`]
    return outcome === 'ok' || error instanceof QuorateError ? [] : [`${call.kind} by ${by} throws ${String(error)}`]
  })
}

/** docs/reference/errors.md: the repetition that an error advises is accepted, and applies no update twice. */
function adviceHolds({ calls, maps, merged }: Observed): readonly string[] {
  const stored = [...maps.values()].flatMap((views) => Object.values(views['client'] ?? {}))
  const texts = [...calls.map(({ result }) => result), ...stored].filter((value) => typeof value === 'string')
  const lists = [merged, ...texts.map((text) => text.split('+'))]
  return calls.flatMap(({ isAdvised, call, name, error }) => {
    if (isAdvised !== true) return []
    if (hasCode(error, 'QUORATE_INVALID_OPTION')) return [`the advised retry of ${call.kind} ${name} is refused`]
    return lists.some((names) => names.indexOf(name) !== names.lastIndexOf(name)) ? [`${name} counts twice`] : []
  })
}

/** Whether the manual lets this call fail although every replica is reachable. */
function mayFail(one: Recorded, { calls, beganAtMs }: Observed, { steps, hasShortGrace }: Program): boolean {
  const { call, error, first, source } = one
  if (call.kind === 'note') return isDropped(error)
  if (call.kind === 'try-lock') {
    const holder = hasCode(error, 'QUORATE_CONDITION_FAILED') ? error.leader : undefined
    return calls.some(
      (other) => other.call.kind.endsWith('lock') && other.outcome === 'ok' && other.result === holder?.generation,
    )
  }
  if (!isLate(call)) return false
  if (call.kind === 'swap') return hasCode(error, 'QUORATE_CONDITION_FAILED')
  if ('attempt' in call && call.attempt === 'hasty' && first === undefined) return true
  // What was learnt from data that is gone.
  if (beganAtMs > (source ?? first ?? one).beganAtMs) return true
  if (call.kind.startsWith('own-')) return steps.some((step) => 'change' in step && step.change.kind === 'start-over')
  if (!('attempt' in call) || (first === undefined && call.attempt !== 'named')) return false
  // A replica remembers 16 replaced writes of a key, and none once it has given up the key or collected its tombstone.
  const writes = calls.filter(
    (other) => other.key === one.key && keyspaceIn(other.call) === keyspaceOf(call) && !isRead(other),
  )
  const moves = steps.some((step) => 'change' in step && 'isAwaited' in step.change)
  return one.outcome === 'unknown' && (writes.length > 16 || moves || hasShortGrace)
}

const keyspaceIn = (call: Call): string | undefined =>
  'map' in call ? call.map : isLate(call) ? keyspaceOf(call) : undefined

/** While every replica is reachable, and after all faults have healed. `handlesFit` reports refused handles. */
function noCallFails(observed: Observed, program: Program): readonly string[] {
  return observed.calls.flatMap((one) => {
    const { by, call, name, error, isLast } = one
    if (error === undefined || hasCode(error, 'QUORATE_KEYSPACE_MISMATCH')) return []
    const isAllowed = !isLast && (!isHealthy(program) || mayFail(one, observed, program))
    return isAllowed ? [] : [`${call.kind} ${name} by ${by}: ${(error as Error).message}`]
  })
}

/** docs/reference/errors.md: with outcome `none` nothing was written. */
function failedWritesStayAway({ calls: attempts, maps, tags, merged, notes }: Observed): readonly string[] {
  // The steps of other late calls write several keys, and have rules of their own.
  const calls = withoutRetries(attempts).filter(
    ({ call }) => !isLate(call) || call.kind === 'append' || call.kind === 'swap',
  )
  const values = [
    ...attempts.map(({ result }) => result),
    ...[...maps.values()].flatMap((views) => Object.values(views).flatMap((view) => Object.values(view))),
    ...merged,
    ...notes,
    ...tags,
  ]
  const names = new Set(values.flatMap((value) => (typeof value === 'string' ? value.split('+') : [])))
  return calls.flatMap(({ name, outcome }) =>
    outcome === 'none' && names.has(name) ? [`${name} has failed, and was read`] : [],
  )
}

/** docs/guide/datatypes.md and docs/guide/transactions.md: each change counts once, and a transaction is whole. */
function changesCountOnce({ calls, count, tags, accounts: [from = 0, to = 0] }: Observed): readonly string[] {
  const counts = (kind: string, total: number): readonly string[] => {
    const made = withoutRetries(calls).filter(({ call, outcome }) => call.kind === kind && outcome !== 'none')
    const sure = made.filter(({ outcome }) => outcome === 'ok').length
    return total >= sure && total <= made.length ? [] : [`${sure} to ${made.length} of ${kind} came to ${total}`]
  }
  const lost = calls.filter(({ call, name, outcome }) => {
    const parts = call.kind === 'tag-many' ? [name, `${name}+too`] : call.kind === 'tag' ? [name] : []
    return (outcome === 'ok' || parts.some((part) => tags.has(part))) && !parts.every((part) => tags.has(part))
  })
  const torn = from + to === 0 ? [] : [`the accounts have ${from} and ${to}`]
  return [
    ...counts('count', count),
    ...counts('transfer', to),
    ...torn,
    ...lost.map(({ name }) => `the set lacks ${name}`),
  ]
}

/** docs/guide/leadership.md: every holder has another token, and a later one a higher one. */
function tokensRise({ calls }: Observed): readonly string[] {
  const locks = calls.filter(({ call, outcome }) => call.kind.endsWith('lock') && outcome === 'ok')
  const isWrong = (one: Recorded, other: Recorded): boolean => {
    return (
      one !== other &&
      (one.result === other.result || (one.endedAtMs < other.beganAtMs && Number(one.result) > Number(other.result)))
    )
  }
  return locks.some((one) => locks.some((other) => isWrong(one, other))) ? ['tokens do not rise'] : []
}

/** docs/guide/watching.md and docs/guide/maps.md: in the end readers and watchers agree, and expired values are gone for both. */
function allAgree(observed: Observed, { keys: [key] }: Program): readonly string[] {
  return [...observed.maps].flatMap(([map, views]) => {
    const value = lastOf(observed, map)
    // Nothing deletes the further keys of a setMany, so those of one that succeeded have to be there.
    const written = callsOn(observed, map).flatMap(({ call, name, outcome }) =>
      outcome === 'ok' ? fillersOf(call, name) : [],
    )
    const fillers = Object.entries(views['client'] ?? {}).filter(([other]) => other.startsWith('~'))
    const expected = {
      ...Object.fromEntries([...written.map((other) => [other, 'any value'] as const), ...fillers]),
      ...(value !== undefined && { [key]: value }),
    }
    const wrong = Object.entries(views).filter(([, view]) => !isDeepStrictEqual(view, expected))
    return wrong.map(
      ([who, view]) => `${map} has ${JSON.stringify(expected)}, and the ${who} view ${JSON.stringify(view)}`,
    )
  })
}

/** docs/guide/maps.md: `details` has the expiry time. Only with right clocks is it within the time to live. */
function expiriesAreShown({ calls }: Observed, { faults }: Program): readonly string[] {
  const limitMs = faults === 'none' ? BRIEF_MS + 1 : Infinity
  const wrong = calls.filter(({ call, result }) => call.kind === 'set-brief' && !(Number(result ?? 0) <= limitMs))
  return wrong.map(({ name, result }) => `${name} expires in ${String(result)} ms`)
}

/** docs/guide/schedule.md. */
function jobsRunOnce({ dues }: Observed): readonly string[] {
  return new Set(dues).size === dues.length ? [] : [`a due time has two runs: ${dues.join()}`]
}

const RULES: Readonly<Record<string, (observed: Observed, program: Program) => readonly string[]>> = {
  ...late,
  callsEnd,
  adviceHolds,
  failedWritesStayAway,
  registersAreLinearizable,
  boundsHold,
  changesCountOnce,
  tokensRise,
  allAgree,
  jobsRunOnce,
  expiriesAreShown,
  readsAreFresh,
  weakCallsLoseNothing,
  dropsAreExact,
  hitsAreCounted,
  noCallFails,
  mapIsOrdered,
}

export interface Finding {
  readonly rule: string
  readonly text: string
}

export function findings(observed: Observed, program: Program): readonly Finding[] {
  return Object.entries(RULES).flatMap(([rule, check]) => check(observed, program).map((text) => ({ rule, text })))
}
