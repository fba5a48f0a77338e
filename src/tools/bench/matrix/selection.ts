/**
 * The selection of cells to measure: by default three slices through it, and the full product of what is asked for.
 */
import { UsageError } from '../../../api/service/environment.ts'
import type { ZonedReplica } from '../../../core/model/quorum/quorum-text.ts'
import type { MatrixOptions } from '../report/section.ts'
import { checkSetting, pairNamed, settingsOf } from './question.ts'
import { PROFILES, type Profile } from './profiles.ts'
import { isPossible, type Cell } from './run.ts'
import { membersOf, SETTINGS, type Setting } from './settings.ts'
import { SITUATIONS, type Situation } from './situations.ts'
import { adjusted, WORKLOADS, type Workload } from './workloads.ts'

interface Named {
  readonly name: string
}

/** The constants of the slices that vary something else. */
const USUAL = { profile: 'LNKD-DISK', situation: 'healthy', workload: 'ycsb-a' } as const
/** Situations are compared where nothing else takes long. */
const CALM_PROFILE = 'LAN'
const NO_SCANS = 'the benchmark does not scan CP maps: choose another workload'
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

/** @throws UsageError for an unknown name, with the known ones, and for a cell that cannot run. */
export function cellsOf(wanted: MatrixOptions, options: Choosing): Cell[] {
  const cells = distinct(combinations(wanted, options))
  if (cells.length === 0) throw new UsageError(NO_SCANS)
  return cells.map((cell) => prepared(cell, wanted, options.members))
}

function prepared(cell: Cell, { load }: MatrixOptions, members?: readonly ZonedReplica[]): Cell {
  checkSetting(cell.setting, members ?? membersOf(cell.setting, cell.profile.zones))
  const { name, fromMs, forMs } = cell.situation
  const lastMs = fromMs + (forMs === Infinity ? 0 : forMs)
  if ((load?.durationMs ?? Infinity) <= lastMs)
    throw new UsageError(`${name} needs a --duration above ${lastMs / 1000} seconds`)
  return { ...cell, workload: adjusted(cell.workload, load) }
}

function settingsNamed(names: readonly string[]): Setting[] {
  const pairs = names.flatMap((name) => (SETTINGS.some((known) => known.name === name) ? [] : (pairNamed(name) ?? [])))
  return pick('setting', [...SETTINGS, ...pairs], names)
}

function combinations(wanted: MatrixOptions, options: Choosing): Cell[] {
  const { question, load } = wanted
  const profiles = [...PROFILES, ...options.extra]
  const asked = [wanted.settings, wanted.profiles, wanted.situations, wanted.workloads, question, load]
  const isAsked = asked.some((names) => names !== undefined) || options.extra.length > 0
  const settings =
    question === undefined
      ? settingsNamed(wanted.settings ?? (options.quick ? QUICK.settings : ['all']))
      : [...settingsNamed(wanted.settings ?? []), ...settingsOf(question)]
  if (isAsked) {
    const usual = options.extra.length > 0 ? options.extra.map(({ name }) => name) : [USUAL.profile]
    return product({
      settings,
      profiles: pick('profile', profiles, wanted.profiles ?? usual),
      situations: pick('situation', SITUATIONS, wanted.situations ?? [USUAL.situation]),
      workloads: pick('workload', WORKLOADS, wanted.workloads ?? [USUAL.workload]),
    })
  }
  const [one, calm] = [named(profiles, USUAL.profile), named(profiles, CALM_PROFILE)]
  const [healthy, usual] = [named(SITUATIONS, USUAL.situation), named(WORKLOADS, USUAL.workload)]
  const some = <T extends Named>(all: readonly T[], names: readonly string[]): readonly T[] =>
    options.quick ? all.filter(({ name }) => names.includes(name)) : all
  return [
    ...product({ settings, profiles: some(profiles, QUICK.profiles), situations: [healthy], workloads: [usual] }),
    ...product({ settings, profiles: [calm], situations: some(SITUATIONS, QUICK.situations), workloads: [usual] }),
    ...product({ settings, profiles: [one], situations: [healthy], workloads: some(WORKLOADS, QUICK.workloads) }),
  ]
}

/** A cell by its name, `setting/profile/situation/workload`, with the settings and the load that flags have given. */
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
  }
  if (!isPossible(cell)) throw new UsageError(NO_SCANS)
  return prepared(cell, wanted)
}

export function nameOf({ setting, profile, situation, workload }: Cell): string {
  return [setting, profile, situation, workload].map(({ name }) => name).join('/')
}

/** The profile, situation and workload that the cells of a table share. */
export interface Group {
  /** By the names of the command line. */
  readonly key: string
  /** In words. */
  readonly title: string
}

export function groupOf({ profile, situation, workload }: Omit<Cell, 'setting'>): Group {
  const common = [profile, situation, workload]
  return { key: common.map(({ name }) => name).join(', '), title: common.map(({ title }) => title).join(', ') }
}

function product(of: {
  readonly settings: readonly Setting[]
  readonly profiles: readonly Profile[]
  readonly situations: readonly Situation[]
  readonly workloads: readonly Workload[]
}): Cell[] {
  const cells = of.profiles.flatMap((profile) =>
    of.situations.flatMap((situation) =>
      of.workloads.flatMap((workload) => of.settings.map((setting) => ({ setting, profile, situation, workload }))),
    ),
  )
  return cells.filter(isPossible)
}

function distinct(cells: readonly Cell[]): Cell[] {
  return [...new Map(cells.map((cell) => [nameOf(cell), cell])).values()]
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
