/** What the callers of a program have seen, and how it is printed. */
import { QuorateError } from '../../../src/index.ts'
import type { MachineName, ReplicaId } from './fleet.ts'
import type { Call, MapName, Program, Step } from './programs.ts'

export interface Recorded {
  readonly by: MachineName
  readonly call: Call
  /** That of its step. A retry has the call and the name of the first attempt. */
  readonly name: string
  readonly key: string
  /** The call whose context or revision it uses. */
  readonly source: Recorded | undefined
  /** For a retry. */
  readonly first: Recorded | undefined
  /** Whether it is one of the reads after all faults have healed. */
  readonly isLast: boolean
  readonly beganAtMs: number
  /** Also when its process was killed. */
  endedAtMs: number
  /** `open` until it ends, and for good if its process was killed. */
  outcome: 'ok' | 'none' | 'unknown' | 'open'
  result?: unknown
  error?: unknown
  isKilled?: boolean
  /** Whether it repeats a call as that one's error has said. */
  isAdvised?: boolean
  /** What it leaves for later calls. */
  operation?: string | undefined
  context?: string
  revision?: number
  session?: string
}

/** A replica has lost its data, or was left out of a target. */
export interface Loss {
  readonly id: ReplicaId
  /** When the data began. */
  readonly sinceMs: number
}

/** One life of the cluster's data. A program has another after each `start-over`. */
export interface Observed {
  readonly beganAtMs: number
  /** Every attempt. */
  readonly calls: readonly Recorded[]
  /** After all faults have healed: the entries of each map that was used, through two processes and as watchers know them. */
  readonly maps: ReadonlyMap<MapName, Readonly<Record<string, Record<string, string>>>>
  readonly count: number
  readonly tags: ReadonlySet<string>
  readonly accounts: readonly (number | undefined)[]
  readonly merged: readonly string[]
  readonly notes: readonly string[]
  /** `n` in the end, of the keyspaces in which the program has never named it. */
  readonly copies: Readonly<Record<string, number>>
  /** Also a member that makes calls and was left out of a target: it may take along what only it has. */
  readonly hasLostDisk: boolean
  readonly losses: readonly Loss[]
  /** The due times for which the scheduled job began. */
  readonly dues: readonly number[]
}

/** A step that is no call. */
export interface Happening {
  readonly step: Step
  readonly beganAtMs: number
  error?: unknown
}

export type Line = Recorded | Happening

export const isOpen = ({ outcome, isKilled }: Recorded): boolean => outcome === 'open' && isKilled !== true

export const hasCode = (error: unknown, code: QuorateError['code']): error is QuorateError =>
  error instanceof QuorateError && error.code === code

/** The attempts of each write as one call: it begins with the first, and ends with the first that succeeds, or else with the last. */
export function withoutRetries(attempts: readonly Recorded[]): readonly Recorded[] {
  const writes = new Map<Recorded, Recorded[]>()
  for (const one of attempts) writes.set(one.first ?? one, [...(writes.get(one.first ?? one) ?? []), one])
  return [...writes.values()].map((all) => {
    const first = all[0] as Recorded
    const done = all.filter(({ outcome }) => outcome === 'ok')
    if (all.length === 1) return first
    const result = done.find((one) => one.result !== undefined)?.result
    if (done.length > 0) return { ...first, outcome: 'ok', result, endedAtMs: Math.min(...done.map(endOf)) }
    const outcome = all.every((one) => one.outcome === 'none') ? 'none' : 'unknown'
    return { ...first, outcome, endedAtMs: Math.max(...all.map(endOf)) }
  })
}

const endOf = ({ endedAtMs }: Recorded): number => endedAtMs

function wordsOf({ kind, ...others }: { readonly kind: string }): string {
  return Object.keys(others).length === 0 ? kind : `${kind} ${JSON.stringify(others).replaceAll('"', '')}`
}

const messageOf = (error: unknown): string =>
  error instanceof QuorateError ? `${error.code}: ${error.message}` : String(error)

function textOf(line: Line): string {
  if ('step' in line) {
    const { step, error } = line
    const what =
      'fault' in step ? step.fault : 'change' in step ? step.change : 'chore' in step ? step.chore : step.call
    return `${'by' in step ? `${step.by}: ` : ''}${wordsOf(what)}${error === undefined ? '' : ` -> ${messageOf(error)}`}`
  }
  const { by, call, name, key, first, outcome, result, error, beganAtMs, endedAtMs } = line
  const isValue = Array.isArray(result) || typeof result === 'string' || typeof result === 'number'
  const value = call.kind === 'balance' ? `0o${Number(result).toString(8)}` : isValue ? JSON.stringify(result) : 'ok'
  const end = outcome === 'ok' ? value : outcome === 'open' ? 'no end' : `${outcome}, ${messageOf(error)}`
  const what = `${first === undefined ? '' : 'retry of '}${name} ${wordsOf(call)} on ${key}`
  return `${by}: ${what} -> ${end} (${(endedAtMs - beganAtMs).toFixed(1)} ms)`
}

/** The setting, and a line for each call and step. Of the many updates of a busy program only those in `findings` are shown. */
export function story(program: Program, lines: readonly Line[], findings: readonly string[]): readonly string[] {
  const { steps: _steps, seed: _seed, ...setting } = program
  const named = new Set(findings.join(' ').split(/[\s,:]+/))
  const shown = lines.filter((line) => 'step' in line || line.call.kind !== 'push' || named.has(line.name))
  const texts = shown.map((line) => `${line.beganAtMs.toFixed(1).padStart(10)} ms  ${textOf(line)}`)
  return [`  ${wordsOf({ kind: 'with', ...setting })}`, ...texts]
}
