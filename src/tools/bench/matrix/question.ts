/**
 * The settings that a user puts together from flags, and the check that a cluster can run a setting.
 */
import { UsageError } from '../../../api/service/environment.ts'
import { QuorateError } from '../../../core/base/errors.ts'
import { membershipOf } from '../../../core/model/membership/membership.ts'
import { expressionsPerZone, proveQuorums } from '../../../core/model/membership/prove-quorums.ts'
import { resolveKeyspace } from '../../../core/model/options/options.ts'
import { USUAL_COPIES } from '../../../core/model/options/quorum-options.ts'
import { namesOf, type Expression } from '../../../core/model/quorum/expression.ts'
import { findDisjoint } from '../../../core/model/quorum/intersect.ts'
import type { Level } from '../../../core/model/quorum/level.ts'
import { parseExpression } from '../../../core/model/quorum/parse-expression.ts'
import { isExpression, isLevel, type ZonedReplica } from '../../../core/model/quorum/quorum-text.ts'
import type { Question } from '../report/section.ts'
import { callOf, LINEARIZABLE, SETTINGS, type Setting } from './settings.ts'

/** A sloppy keyspace gets this many replicas beyond N as its fallbacks. */
const FALLBACKS = 2

interface Choice {
  readonly n: number | undefined
  readonly maxStaleMs: number | undefined
  readonly r?: Level | undefined
  readonly w?: Level | undefined
  readonly isLww?: boolean
}

/** Every combination of the flags. A quorum set gets the majority of the same replicas beside it. */
export function settingsOf(question: Question): Setting[] {
  const each = <T>(list: readonly T[] | undefined): readonly (T | undefined)[] => list ?? [undefined]
  const { modes = ['ap'], conflicts = ['siblings'] } = question
  const sets = [...(question.r ?? []), ...(question.w ?? [])].filter(isExpression)
  const named = [...new Set(sets.flatMap(replicasIn))]
  const pairs = each(question.r).flatMap((r) => each(question.w).map((w) => ({ r, w })))
  const quorums = sets.length > 0 ? [...pairs, {}] : pairs
  const copies = question.n ?? [named.length > USUAL_COPIES ? named.length : undefined]
  const shared = copies.flatMap((n) => each(question.maxStaleMs).map((ms) => ({ n, maxStaleMs: ms || undefined })))
  const settings = shared.flatMap((choice) =>
    modes.flatMap((mode) =>
      mode === 'cp'
        ? [cpSetting(choice, question)]
        : conflicts.flatMap((kept) =>
            quorums.map((pair) => apSetting({ ...choice, ...pair, isLww: kept === 'lww' }, question, sets)),
          ),
    ),
  )
  return settings.map((setting) => ({ ...setting, named, replicas: Math.max(setting.replicas, named.length) }))
}

function replicasIn(expression: string): readonly string[] {
  // A misspelt level would otherwise be taken for the name of a replica to start.
  if (/^[\w.-]{2,}$/.test(expression)) return []
  const words = expression.split(/[^\w.@-]+/)
  const parsed = asUsage(JSON.stringify(expression), () => parseExpression(expression, { anyZone: true }))
  return namesOf(parsed).filter((name) => words.includes(name) && !name.startsWith('@'))
}

function apSetting(choice: Choice, { sloppy }: Question, sets: readonly string[]): Setting {
  const { n, r, w, isLww = false } = choice
  const word = (letter: string, level: Level | undefined): string | false => {
    if (typeof level !== 'string') return level !== undefined && `${letter}${level}`
    return `${letter}-${sets.includes(level) ? `set${sets.indexOf(level) + 1}` : level}`
  }
  const words = [
    word('r', r),
    word('w', w),
    (r ?? w) === undefined && 'majority',
    isLww && 'lww',
    sloppy === true && 'sloppy',
  ]
  const options = {
    n,
    [typeof r === 'number' ? 'r' : 'read']: r,
    [typeof w === 'number' ? 'w' : 'write']: w,
    conflicts: isLww ? 'lww' : undefined,
    sloppy,
  }
  const setting = settingOf(['map', ...words], options, choice)
  const { promises = [] } = SETTINGS.find(({ name }) => name === setting.name) ?? {}
  const replicas = setting.replicas + (sloppy === true ? FALLBACKS : 0)
  return { ...setting, promises, replicas, ...(sets.length > 0 && (r ?? w) === undefined && { isBaseline: true }) }
}

function cpSetting(choice: Choice, { leader }: Question): Setting {
  const setting = settingOf(['cp', leader === true && 'leader'], { mode: 'cp', n: choice.n, leader }, choice)
  return { ...setting, promises: choice.maxStaleMs === undefined ? LINEARIZABLE : ['acknowledged writes kept'] }
}

function settingOf([kind, ...words]: readonly (string | false)[], options: object, choice: Choice): Setting {
  const { n = USUAL_COPIES, maxStaleMs } = choice
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
  return {
    name: [kind, n !== USUAL_COPIES && `n${n}`, ...words, maxStaleMs && `stale-${maxStaleMs}`]
      .filter(Boolean)
      .join('-'),
    about: 'as the flags say',
    replicas: n,
    keyspace: { mode: 'ap', ...given },
    ...(maxStaleMs !== undefined && { maxStaleMs }),
    isMap: true,
    isAsked: true,
    promises: [],
  }
}

/** The setting of a name such as `map-r1-w3` or `map-n5-r2-w4`. */
export function pairNamed(name: string): Setting | undefined {
  const [, n, r, w] = /^map(?:-n([1-9]|1[0-5]))?-r(\d\d?)-w(\d\d?)$/.exec(name) ?? []
  if (r === undefined) return undefined
  const [setting] = settingsOf({ n: n === undefined ? undefined : [Number(n)], r: [Number(r)], w: [Number(w)] })
  return setting && { ...setting, name }
}

/** @throws UsageError if these replicas cannot run the setting as its label says. */
export function checkSetting(setting: Setting, members: readonly ZonedReplica[]): void {
  const call = callOf(setting)
  const { n, read, write } = asUsage(call, () => {
    const membership = membershipOf(members)
    const resolved = resolveKeyspace('bench', setting.keyspace, membership)
    proveQuorums(resolved, membership)
    return resolved.definition
  })
  if (setting.maxStaleMs === undefined || !isLevel(read) || !isLevel(write)) return
  const copies = members.slice(0, n)
  const layout = { replicas: copies.map(({ id }) => id), zones: copies.map(({ zone }) => zone), zone: '' }
  const missesOne = (reads: Expression): boolean =>
    expressionsPerZone(write, layout).some((writes) => findDisjoint({ reads, writes }) !== undefined)
  if (expressionsPerZone(read, layout).some(missesOne)) {
    throw new UsageError(`${call}: a bound on staleness needs R + W > N`)
  }
}

function asUsage<Result>(subject: string, check: () => Result): Result {
  try {
    return check()
  } catch (error) {
    throw error instanceof QuorateError ? new UsageError(`${subject}: ${error.message.replace(/\.$/, '')}`) : error
  }
}
