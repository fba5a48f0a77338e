/** Which returned values the manual allows. Each rule gives what it has found, as sentences. */
import { isDeepStrictEqual } from 'node:util'
import { QuorateError } from '../../src/index.ts'
import type { MapName } from './programs.ts'
import { KEY, MAP_NAMES, type Observed, type Recorded } from './run.ts'

type Value = string | undefined

/** A call on the key, against a map in one process. */
interface KeyCall extends Pick<Recorded, 'beganAtMs' | 'endedAtMs'> {
  /** Whether it may also not have happened. */
  readonly isInDoubt: boolean
  /** The value after it; `false` if it cannot have found this one. */
  readonly apply: (value: Value) => Value | false
}

function keyCallOf({ call, name, outcome, result, beganAtMs, endedAtMs }: Recorded): KeyCall {
  const isInDoubt = outcome !== 'ok'
  const apply = (value: Value): Value | false => {
    if (call.kind === 'get') return value === result && value
    if (call.kind === 'set' || call.kind === 'delete') return call.kind === 'set' ? name : undefined
    const made = `${value ?? 'none'}+${name}`
    return (isInDoubt || made === result) && made
  }
  return { beganAtMs, endedAtMs: isInDoubt ? Infinity : endedAtMs, isInDoubt, apply }
}

/** Whether an order that respects real time explains the calls (Wing and Gong, 1993). `isPossible` prunes values that nobody saw. */
function hasOrder(calls: readonly KeyCall[], isPossible: (value: string) => boolean): boolean {
  const failed = new Set<string>()
  const search = (left: readonly number[], value: Value): boolean => {
    if (left.every((at) => calls[at]?.isInDoubt === true)) return true
    const state = `${left.join()} ${value}`
    if (failed.has(state)) return false
    failed.add(state)
    const firstEndMs = Math.min(...left.map((at) => (calls[at] as KeyCall).endedAtMs))
    return left.some((at) => {
      const { beganAtMs, apply } = calls[at] as KeyCall
      const next = beganAtMs <= firstEndMs && apply(value)
      if (next === false || (next?.includes('+') === true && !isPossible(next))) return false
      return search(
        left.filter((other) => other !== at),
        next,
      )
    })
  }
  return search([...calls.keys()], undefined)
}

function story(calls: readonly Recorded[]): string {
  const lines = calls.map(({ by, call, name, beganAtMs, endedAtMs, outcome, result }) => {
    const gave = call.kind === 'get' || typeof result === 'string' ? ` ${String(result)}` : ''
    return `${beganAtMs.toFixed(1)} to ${endedAtMs.toFixed(1)} ms: ${by} ${call.kind} ${name}: ${outcome}${gave}`
  })
  return lines.join('\n')
}

function callsOn({ calls }: Observed, map: MapName): readonly Recorded[] {
  return calls.filter(({ call, outcome }) => {
    const hasEffect = call.kind === 'get' ? outcome === 'ok' : outcome !== 'none'
    return 'map' in call && call.map === map && call.kind !== 'set-brief' && hasEffect
  })
}

function ordered(observed: Observed, map: MapName, calls: readonly Recorded[]): readonly string[] {
  const last = observed.entries[map][0]?.[KEY]
  const final: KeyCall = {
    beganAtMs: Number.MAX_VALUE,
    endedAtMs: Number.MAX_VALUE,
    isInDoubt: false,
    apply: (value) => value === last && value,
  }
  const seen = [last, ...calls.map(({ result }) => result)].filter((value) => typeof value === 'string')
  const isSeen = (value: string): boolean => seen.some((one) => `${one}+`.startsWith(`${value}+`))
  if (hasOrder([...calls.map(keyCallOf), final], isSeen)) return []
  return [`no order of the calls on ${map} explains their values, and ${last} in the end:\n${story(calls)}`]
}

/** docs/levels.md: the calls on a key of a CP map take effect one after the other, under any faults. */
function registersAreLinearizable(observed: Observed): readonly string[] {
  return (['registers', 'led'] as const).flatMap((map) => ordered(observed, map, callsOn(observed, map)))
}

/** docs/levels.md: so do those of a default map while every process reaches every replica, except a `get` during a `set`. */
function mapIsOrdered(observed: Observed): readonly string[] {
  const calls = callsOn(observed, 'plain')
  const sets = calls.filter(({ call }) => call.kind === 'set' || call.kind === 'delete')
  const isDuringSet = (get: Recorded): boolean =>
    sets.some((set) => set.beganAtMs <= get.endedAtMs && get.beganAtMs <= set.endedAtMs)
  return ordered(
    observed,
    'plain',
    calls.filter((one) => one.call.kind !== 'get' || !isDuringSet(one)),
  )
}

/** docs/errors.md: a call ends, and fails only with a code. */
function callsEnd({ calls }: Observed): readonly string[] {
  return calls.flatMap(({ by, call, outcome, error, isKilled }) => {
    if (outcome === 'open') return isKilled === true ? [] : [`${call.kind} by ${by} never ends`]
    return outcome === 'ok' || error instanceof QuorateError ? [] : [`${call.kind} by ${by} throws ${String(error)}`]
  })
}

function noCallFails({ calls }: Observed): readonly string[] {
  return calls.flatMap(({ by, call, error }) =>
    error === undefined ? [] : [`${call.kind} by ${by}: ${(error as Error).message}`],
  )
}

/** docs/errors.md: with outcome `none` nothing was written. */
function failedWritesStayAway({ calls, entries, tags }: Observed): readonly string[] {
  const values = [
    ...calls.map(({ result }) => result),
    ...Object.values(entries).flatMap((all) => all.flatMap((one): unknown[] => Object.values(one))),
    ...tags,
  ]
  const names = new Set(values.flatMap((value) => (typeof value === 'string' ? value.split('+') : [])))
  return calls.flatMap(({ name, outcome }) =>
    outcome === 'none' && names.has(name) ? [`${name} has failed, and was read`] : [],
  )
}

/** docs/datatypes.md and docs/leadership.md: each change counts once, and a transaction is whole. */
function changesCountOnce({ calls, count, tags, accounts: [from = 0, to = 0] }: Observed): readonly string[] {
  const counts = (kind: string, total: number): readonly string[] => {
    const made = calls.filter(({ call, outcome }) => call.kind === kind && outcome !== 'none')
    const sure = made.filter(({ outcome }) => outcome === 'ok').length
    return total >= sure && total <= made.length ? [] : [`${sure} to ${made.length} of ${kind} came to ${total}`]
  }
  const lost = calls.filter(({ call, name, outcome }) => call.kind === 'tag' && outcome === 'ok' && !tags.has(name))
  const torn = from + to === 0 ? [] : [`the accounts have ${from} and ${to}`]
  return [
    ...counts('count', count),
    ...counts('transfer', to),
    ...torn,
    ...lost.map(({ name }) => `the set lacks ${name}`),
  ]
}

/** docs/leadership.md: every holder has another token, and a later one a higher one. */
function tokensRise({ calls }: Observed): readonly string[] {
  const locks = calls.filter(({ call, outcome }) => call.kind === 'lock' && outcome === 'ok')
  const isWrong = (one: Recorded, other: Recorded): boolean => {
    return (
      one !== other &&
      (one.result === other.result || (one.endedAtMs < other.beganAtMs && Number(one.result) > Number(other.result)))
    )
  }
  return locks.some((one) => locks.some((other) => isWrong(one, other))) ? [`tokens do not rise:\n${story(locks)}`] : []
}

/** docs/watching.md and docs/keyspaces.md: in the end readers and watchers agree, and expired values are gone for both. */
function allAgree({ entries, watched }: Observed): readonly string[] {
  return MAP_NAMES.flatMap((map) => {
    const value = entries[map][0]?.[KEY]
    const expected = value === undefined ? {} : { [KEY]: value }
    const views = Object.entries({ client: entries[map][0], node: entries[map][1], ...watched[map] })
    const wrong = views.filter(([, view]) => !isDeepStrictEqual(view, expected))
    return wrong.map(
      ([who, view]) => `${map} has ${JSON.stringify(expected)}, and the ${who} view ${JSON.stringify(view)}`,
    )
  })
}

/** docs/schedule.md. */
function jobsRunOnce({ dues }: Observed): readonly string[] {
  return new Set(dues).size === dues.length ? [] : [`a due time has two runs: ${dues.join()}`]
}

const ALWAYS = [
  callsEnd,
  failedWritesStayAway,
  registersAreLinearizable,
  changesCountOnce,
  tokensRise,
  allAgree,
  jobsRunOnce,
]

export function findings(observed: Observed, { isHealthy }: { readonly isHealthy: boolean }): readonly string[] {
  return [...ALWAYS, ...(isHealthy ? [noCallFails, mapIsOrdered] : [])].flatMap((rule) => rule(observed))
}
