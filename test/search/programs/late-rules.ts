/** What the manual promises about operations, contexts, sessions and handles, however late they are used. */
import { hasCode, withoutRetries, type Observed, type Recorded } from './history.ts'
import { isLate, keyspaceOf } from './late-calls.ts'
import { hasOrder } from './orders.ts'
import { isHealthy, type Program } from './programs.ts'

/** The calls on each key of a keyspace, with the attempts of a write as one. */
function byKey({ calls }: Observed, keyspace: string): readonly (readonly Recorded[])[] {
  const all = withoutRetries(calls).filter(({ call }) => isLate(call) && keyspaceOf(call) === keyspace)
  return [...new Set(all.map(({ key }) => key))].map((key) => all.filter((one) => one.key === key))
}

const succeeded = (calls: readonly Recorded[], kind: string): readonly Recorded[] =>
  calls.filter(({ call, outcome }) => call.kind === kind && outcome === 'ok')

const isDoneBefore = (write: Recorded, read: Recorded): boolean =>
  write.outcome === 'ok' && write.endedAtMs < read.beganAtMs
const mayPrecede = (write: Recorded, read: Recorded): boolean =>
  write.outcome !== 'none' && write.beganAtMs <= read.endedAtMs
const valuesOf = ({ result }: Recorded): readonly string[] => (result ?? []) as readonly string[]

/** docs/guide/datatypes.md: an addition that is repeated with its operation never counts twice, and one that succeeded counts. */
export function paymentsCountOnce(observed: Observed): readonly string[] {
  return byKey(observed, 'paid').flatMap((calls) =>
    succeeded(calls, 'balance').flatMap((read) =>
      calls.flatMap((pay) => {
        if (pay.call.kind !== 'pay') return []
        const times = Math.floor(Number(read.result) / 8 ** pay.call.digit) % 8
        const isAllowed = times >= Number(isDoneBefore(pay, read)) && times <= Number(mayPrecede(pay, read))
        return isAllowed ? [] : [`${pay.name} counts ${times} times in ${read.name} of ${read.key}`]
      }),
    ),
  )
}

/** Whether the write has the context of a read that returned this value, or of the put that wrote it. */
function hasSeen({ source }: Recorded, put: Recorded): boolean {
  if (source === undefined) return false
  // After `start-over`, a retry can write a value again that an earlier read has returned.
  if (source.endedAtMs < put.beganAtMs) return false
  return source.name === put.name || valuesOf(source).includes(put.name) || hasSeen(source, put)
}

/** docs/reference/errors.md: `operation(key)` fixes the timestamp, which follows only what its own process has read. */
function mayBeStampedEarlier({ call, by, source }: Recorded, { steps }: Program): boolean {
  const isNamed = 'in' in call && call.in === 'stamps' && 'attempt' in call && call.attempt === 'named'
  return isNamed && by !== source?.by && steps.some((step) => 'fault' in step && step.fault.kind === 'skew')
}

/** docs/guide/keyspaces.md and docs/reference/errors.md: a write replaces what its context has seen, and a put applies at most once. */
export function replacedValuesStayAway(observed: Observed, program: Program): readonly string[] {
  return [...byKey(observed, 'carts'), ...byKey(observed, 'stamps')].flatMap((calls) =>
    succeeded(calls, 'read').flatMap((read) =>
      valuesOf(read).flatMap((value, at) => {
        const found = `${read.name} of ${read.key} finds ${value}`
        const put = calls.find(({ name }) => name === value)
        if (put === undefined || !mayPrecede(put, read)) return [`${found}, which was not written`]
        if (valuesOf(read).indexOf(value) < at) return [`${found} twice`]
        const replacing = calls.find(
          (write) => isDoneBefore(write, read) && hasSeen(write, put) && !mayBeStampedEarlier(write, program),
        )
        return replacing === undefined ? [] : [`${found}, which ${replacing.name} had replaced`]
      }),
    ),
  )
}

/** docs/reference/guarantees.md: with siblings, a write is replaced only by one that has seen it. */
export function contextsReplaceNoMore(observed: Observed): readonly string[] {
  return byKey(observed, 'carts').flatMap((calls) =>
    succeeded(calls, 'read').flatMap((read) => {
      const isReplaced = (put: Recorded): boolean =>
        calls.some((write) => mayPrecede(write, read) && hasSeen(write, put))
      return succeeded(calls, 'put')
        .filter((put) => isDoneBefore(put, read) && !valuesOf(read).includes(put.name) && !isReplaced(put))
        .map((put) => `${read.name} of ${read.key} misses ${put.name}, which no write had seen`)
    }),
  )
}

/** docs/reference/errors.md: only a retry whose coordinating replica has lost its data stays unknown for that reason. */
export function lossesAreReal({ calls, losses, beganAtMs }: Observed): readonly string[] {
  return calls.flatMap((one) => {
    const first = one.first ?? one
    if (!/has lost its data(?!, or cannot)/.test(String(one.error)) || first.beganAtMs < beganAtMs) return []
    const isReal = losses.some(({ sinceMs }) => sinceMs <= first.endedAtMs)
    return isReal ? [] : [`${one.name} of ${one.key} is told that a replica has lost its data, and none has`]
  })
}

/** docs/reference/errors.md: the outcome of a call with an operation covers all its attempts. */
export function outcomesCoverAttempts({ calls, beganAtMs }: Observed): readonly string[] {
  return calls.flatMap(({ first, outcome, error, name, key, beganAtMs: atMs }) => {
    if (outcome !== 'none' || first === undefined || hasCode(error, 'QUORATE_INVALID_OPTION')) return []
    const wasApplied = first.outcome === 'ok' && first.beganAtMs >= beganAtMs && first.endedAtMs < atMs
    return wasApplied ? [`a retry of ${name} on ${key} has the outcome none, and the first attempt had succeeded`] : []
  })
}

/** `CpKeyspace.get`: no older change takes effect after it. So a key that it found absent stays absent. */
export function absentKeysStayAbsent(observed: Observed): readonly string[] {
  return byKey(observed, 'seats').flatMap((calls) => {
    const known = calls.filter(({ call, outcome }) => (call.kind === 'claim' ? outcome !== 'none' : outcome === 'ok'))
    const isOrdered = hasOrder(known, { areReadsFinal: true, sinceMs: observed.beganAtMs })
    return isOrdered ? [] : [`no order of the calls on ${calls[0]?.key} explains their values`]
  })
}

/** docs/reference/guarantees.md: a session reads its own writes and never goes back in time. Only the session writes these keys. */
export function sessionsGoForward(observed: Observed): readonly string[] {
  if (observed.hasLostDisk) return []
  return byKey(observed, 'own').flatMap((calls) => {
    const placeOf = (name: string): number => calls.findIndex((one) => one.name === name)
    let known = -1
    return calls.flatMap((one, at) => {
      if (one.outcome !== 'ok') return []
      if (one.call.kind !== 'own-get') known = at
      if (one.call.kind !== 'own-get') return []
      const newest = Math.max(-1, ...valuesOf(one).map(placeOf))
      const isDeleted = calls
        .slice(known, at)
        .some(({ call, outcome }) => call.kind === 'own-delete' && outcome !== 'none')
      if (newest < known && !isDeleted) return [`${one.name} of ${one.key} misses ${calls[known]?.name} of its session`]
      known = Math.max(known, newest)
      const old = valuesOf(one).filter((name) => calls[placeOf(name)]?.outcome === 'ok' && placeOf(name) < known)
      const isReplaced = (name: string): boolean =>
        calls.slice(placeOf(name) + 1, at).some(({ call, outcome }) => call.kind !== 'own-get' && outcome === 'ok')
      return old
        .filter(isReplaced)
        .map((name) => `${one.name} of ${one.key} finds ${name}, which its session had replaced`)
    })
  })
}

/** docs/reference/guarantees.md: while all replicas are reachable no update is lost, also while keys move. */
export function updatesAreKept(observed: Observed, program: Program): readonly string[] {
  return byKey(observed, 'lists').flatMap((calls) =>
    succeeded(isHealthy(program) ? calls : [], 'list').flatMap((read) =>
      succeeded(calls, 'push').flatMap(({ name }) => {
        const times = valuesOf(read).filter((value) => value === name).length
        return times === 1 ? [] : [`the update ${name} has succeeded, and is ${times} times in ${read.key}`]
      }),
    ),
  )
}

/** docs/reference/configuration.md: a handle asserts only the options that it names, and these programs name no wrong ones. */
export function handlesFit({ calls }: Observed): readonly string[] {
  const refused = calls.filter(({ error }) => hasCode(error, 'QUORATE_KEYSPACE_MISMATCH'))
  return refused.map(({ by, name }) => `the handle of ${by} is refused in ${name}`)
}

/** docs/operate/keyspaces.md: a keyspace without an `n` of its own grows with the cluster to three copies. */
export function copiesGrow({ copies }: Observed): readonly string[] {
  return Object.entries(copies).flatMap(([name, n]) =>
    n === 3 ? [] : [`${name} has n = ${n}, which no call has named`],
  )
}
