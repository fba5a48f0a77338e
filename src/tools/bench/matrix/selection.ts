/**
 * The selection of cells to measure: by default three slices through it, and the full product of what is asked for.
 */
import { UsageError } from '../../../api/service/environment.ts'
import type { ZonedReplica } from '../../../core/model/quorum/quorum-text.ts'
import type { CallerKind, MatrixOptions } from '../report/section.ts'
import { checkSetting, pairNamed, settingsOf } from './question.ts'
import { PROFILES, type Profile } from './profiles.ts'
import type { Cell } from './run.ts'
import { membersOf, SETTINGS, type Setting } from './settings.ts'
import { SITUATIONS, type Situation } from './situations.ts'
import { adjusted, takes, WORKLOADS, type Workload } from './workloads.ts'

type Combination = Omit<Cell, 'caller'>

interface Named {
  readonly name: string
}

/** The constants of the slices that vary something else. */
const USUAL = { profile: 'LNKD-DISK', situation: 'healthy', workload: 'ycsb-a' } as const
/** Situations are compared where nothing else takes long. */
const CALM_PROFILE = 'LAN'
const ZONED_PROFILE = 'three-regions'
const QUICK = {
  settings: [
    'map-r2-w2',
    'n3-r1-w1',
    'n3-r1-w2',
    'n3-r2-w1',
    'n3-r2-w2',
    'n3-r1-w3',
    'n3-r3-w1',
    'siblings-r2-w2',
    'sloppy',
    'cp',
    'cp-leader',
    'cp-stale-read',
  ],
  profiles: ['LNKD-DISK'],
  situations: ['healing'],
  workloads: ['carts'],
}

export interface Choosing {
  readonly quick: boolean
  /** A profile from a file. */
  readonly extra: readonly Profile[]
  /** Those of a running cluster. By default each setting gets the replicas that it needs. */
  readonly members?: readonly ZonedReplica[]
}

export interface Selection {
  readonly cells: Cell[]
  /** A sentence for each combination that cannot run. */
  readonly leftOut: string[]
}

/** @throws UsageError for an unknown name, with the known ones, and if nothing that was asked for can run. */
export function select(wanted: MatrixOptions, options: Choosing): Selection {
  const cells: Cell[] = []
  const reasons = new Set<string>()
  for (const caller of wanted.callers ?? (['node'] as const)) {
    for (const combination of combinations(wanted, options)) {
      try {
        cells.push(prepared({ ...combination, caller }, wanted, options.members))
      } catch (error) {
        if (!(error instanceof UsageError)) throw error
        reasons.add(error.message)
      }
    }
  }
  const [reason] = reasons
  if (reason !== undefined && cells.every(({ setting }) => setting.isBaseline)) throw new UsageError(reason)
  const distinct = new Map(cells.map((cell) => [`${nameOf(cell)}/${cell.caller}`, cell]))
  return { cells: [...distinct.values()], leftOut: [...reasons].map((why) => `Left out: ${why}.`) }
}

/** @throws UsageError for a cell that cannot run. */
function prepared(cell: Cell, { load }: MatrixOptions, running?: readonly ZonedReplica[]): Cell {
  const { setting, profile, situation, workload } = cell
  const members = running ?? membersOf(setting, profile.zones)
  checkSetting(setting, members)
  if (setting.keyspace.mode === 'cp' && takes(workload, 'scan'))
    throw new UsageError('the benchmark does not scan CP maps: choose another workload')
  const { name, fromMs, forMs, trouble, isZoneWide } = situation
  if (isZoneWide === true && new Set(members.map(({ zone }) => zone)).size < 2)
    throw new UsageError(`${name} needs replicas in several zones, as in --profiles ${ZONED_PROFILE}`)
  const lastMs = fromMs + (forMs === Infinity ? 0 : forMs)
  if ((load?.durationMs ?? Infinity) <= lastMs)
    throw new UsageError(`${name} needs a --duration above ${lastMs / 1000} seconds`)
  // Only a client can see the only replica die, or be cut off from it.
  const caller = members.length === 1 && (trouble === 'dead' || trouble === 'partition') ? 'client' : cell.caller
  return { ...cell, caller, workload: adjusted(workload, load) }
}

function settingsNamed(names: readonly string[]): Setting[] {
  const pairs = names.flatMap((name) => (SETTINGS.some((known) => known.name === name) ? [] : (pairNamed(name) ?? [])))
  return pick('setting', [...SETTINGS, ...pairs], names)
}

function combinations(wanted: MatrixOptions, options: Choosing): Combination[] {
  const { question, load } = wanted
  const profiles = [...PROFILES, ...options.extra]
  const asked = [wanted.settings, wanted.profiles, wanted.situations, wanted.workloads, question, load]
  const isAsked = asked.some((names) => names !== undefined) || options.extra.length > 0
  const settings =
    question === undefined
      ? settingsNamed(wanted.settings ?? (options.quick ? QUICK.settings : ['all']))
      : [...settingsNamed(wanted.settings ?? []), ...settingsOf(question)]
  const usualFor = ({ isZoneWide }: Situation, usual: string): string => (isZoneWide === true ? ZONED_PROFILE : usual)
  if (isAsked) {
    const chosen = wanted.profiles ?? (options.extra.length > 0 ? options.extra.map(({ name }) => name) : undefined)
    const workloads = pick('workload', WORKLOADS, wanted.workloads ?? [USUAL.workload])
    return pick('situation', SITUATIONS, wanted.situations ?? [USUAL.situation]).flatMap((situation) => {
      const networks = pick('profile', profiles, chosen ?? [usualFor(situation, USUAL.profile)])
      return product({ settings, profiles: networks, situations: [situation], workloads })
    })
  }
  const one = named(profiles, USUAL.profile)
  const [healthy, usual] = [named(SITUATIONS, USUAL.situation), named(WORKLOADS, USUAL.workload)]
  const some = <T extends Named>(all: readonly T[], names: readonly string[]): readonly T[] =>
    options.quick ? all.filter(({ name }) => names.includes(name)) : all
  return [
    ...product({ settings, profiles: some(profiles, QUICK.profiles), situations: [healthy], workloads: [usual] }),
    ...some(SITUATIONS, QUICK.situations).flatMap((situation) => {
      const network = named(profiles, usualFor(situation, CALM_PROFILE))
      return product({ settings, profiles: [network], situations: [situation], workloads: [usual] })
    }),
    ...product({ settings, profiles: [one], situations: [healthy], workloads: some(WORKLOADS, QUICK.workloads) }),
  ]
}

/** A cell by its name, `setting/profile/situation/workload`, with the settings, the load and the caller that flags have given. */
export function cellNamed(text: string, extra: readonly Profile[], wanted: MatrixOptions = {}): Cell {
  const [setting, profile, situation, workload, more] = text.split('/')
  if (workload === undefined || more !== undefined) {
    throw new UsageError(`${JSON.stringify(text)} is not a cell: use SETTING/PROFILE/SITUATION/WORKLOAD`)
  }
  const asked = wanted.question && settingsOf(wanted.question).find(({ name }) => name === setting)
  const [chosen] = asked === undefined ? settingsNamed([setting as string]) : [asked]
  const cell = {
    setting: chosen as Setting,
    profile: pick('profile', [...PROFILES, ...extra], [profile as string])[0] as Profile,
    situation: pick('situation', SITUATIONS, [situation as string])[0] as Situation,
    workload: pick('workload', WORKLOADS, [workload])[0] as Workload,
    caller: wanted.callers?.[0] ?? 'node',
  }
  return prepared(cell, wanted)
}

export function nameOf({ setting, profile, situation, workload }: Cell): string {
  return [setting, profile, situation, workload].map(({ name }) => name).join('/')
}

/** The profile, situation, workload and caller that the cells of a table share. */
export interface Group {
  /** By the names of the command line. */
  readonly key: string
  /** In words. */
  readonly title: string
}

export const FROM: Readonly<Record<CallerKind, string>> = { node: 'from nodes', client: 'from clients' }

export function groupOf({ profile, situation, workload, caller }: Omit<Cell, 'setting'>): Group {
  const common = [profile, situation, workload]
  const title = [...common.map((one) => one.title), FROM[caller]].join(', ')
  return { key: common.map(({ name }) => name).join(', '), title }
}

function product(of: {
  readonly settings: readonly Setting[]
  readonly profiles: readonly Profile[]
  readonly situations: readonly Situation[]
  readonly workloads: readonly Workload[]
}): Combination[] {
  return of.profiles.flatMap((profile) =>
    of.situations.flatMap((situation) =>
      of.workloads.flatMap((workload) => of.settings.map((setting) => ({ setting, profile, situation, workload }))),
    ),
  )
}

function named<T extends Named>(all: readonly T[], name: string): T {
  return all.find((one) => one.name === name) as T
}

/** The items with these names, in their own order. */
function pick<T extends Named>(what: string, all: readonly T[], names: readonly string[]): T[] {
  if (names.includes('all')) return [...all]
  for (const name of names) {
    if (all.some((one) => one.name === name)) continue
    const known = all.map((one) => one.name).join(', ')
    throw new UsageError(`there is no ${what} ${JSON.stringify(name)}: use ${known}, or all`)
  }
  return all.filter(({ name }) => names.includes(name))
}
