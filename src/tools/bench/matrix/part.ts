/**
 * The matrix: what each setting costs and what it gives, in virtual time, where staleness is known exactly and a seed
 * replays each run.
 */
import { UsageError } from '../../../api/service/environment.ts'
import type { MatrixOptions, Part, Row, Scale, Section } from '../report/section.ts'
import { adviceSections, fastestOf, pricesOf } from './advice.ts'
import { brokenPromises, comparisonsOf, tableSection, type Comparison } from './comparison.ts'
import { percentileText } from './figures.ts'
import { frontPlots } from './pictures.ts'
import { estimateMs, playAll, type Job } from './pool.ts'
import { profileFrom, profileOf, type Profile } from './profiles.ts'
import type { Cell } from './run.ts'
import { select, type Group } from './selection.ts'
import { callOf } from './settings.ts'
import type { CellResult } from './tally.ts'

const SOURCE = { part: 'matrix' } as const
/** Groups of cells that come first and have all pictures. */
const FEATURED = ['LNKD-DISK, healthy, ycsb-a', 'LAN, healing, ycsb-a', 'LNKD-DISK, healthy, carts']
/** With more rows, only the page has the other tables. */
const ROWS_MAX = 60

export const matrix: Part = {
  name: 'matrix',
  about: 'settings, networks, faults and workloads against each other, in virtual time',
  byDefault: true,
  estimateMs: async (scale) => estimateMs((await jobsOf(scale)).jobs),
  run: async (scale, progress, watcher) => {
    const { jobs, leftOut } = await jobsOf(scale)
    progress.part('matrix', jobs.length)
    const results = await playAll(jobs, { progress, signal: watcher?.signal })
    return matrixSections(
      jobs.map(({ cell }) => cell),
      results,
      leftOut,
    )
  },
}

async function jobsOf({ quick, seed, matrix: wanted }: Scale): Promise<{ jobs: Job[]; leftOut: string[] }> {
  const extra = await extraProfiles(wanted)
  const { cells, leftOut } = select(wanted, { quick, extra })
  return { jobs: cells.map((cell) => ({ cell, extra, wanted, firstSeed: seed, runs: wanted.runs ?? 1 })), leftOut }
}

export async function extraProfiles({ profileFile, profileName, roundTripsMs }: MatrixOptions): Promise<Profile[]> {
  if (profileFile === undefined) return roundTripsMs === undefined ? [] : [profileOf(roundTripsMs)]
  try {
    return [await profileFrom(profileFile, profileName)]
  } catch (error) {
    throw new UsageError(`--profile-file ${profileFile}: ${(error as Error).message}`)
  }
}

/** @param results of the cells, in the same order. */
export function matrixSections(
  cells: readonly Cell[],
  ended: readonly (CellResult | undefined)[],
  leftOut: readonly string[] = [],
): Section[] {
  const results = ended.filter((result) => result !== undefined)
  if (results.length === 0) return []
  const rank = ({ key }: Group): number => (FEATURED.includes(key) ? FEATURED.indexOf(key) : FEATURED.length)
  const groups = comparisonsOf(cells, ended).toSorted((a, b) => rank(a) - rank(b))
  const featured = groups.filter(({ key }) => FEATURED.includes(key)).length || 1
  const tables = groups.map((group, at): Section => {
    const table = tableSection(group, { ...SOURCE, leftOut }, at === 0)
    if (at < featured) return table
    return {
      ...table,
      plots: frontPlots(group.title, group.results),
      ...(results.length > ROWS_MAX && { isDetail: true as const }),
    }
  })
  return [
    ...(groups.length > 1 ? [contentsSection(groups)] : []),
    ...tables,
    settingsSection(cells),
    breachSection(results),
    ...adviceSections(groups[0] as Comparison, SOURCE),
  ]
}

function settingsSection(cells: readonly Cell[]): Section {
  const rows = [...new Map(cells.map(({ setting }) => [setting.name, setting])).values()].map((setting): Row => {
    const { name, replicas, about } = setting
    return { name, cells: [String(replicas), callOf(setting)], figures: { replicas, about } }
  })
  return {
    part: 'matrix',
    title: 'The settings',
    columns: ['setting', 'replicas', ''],
    endsInWords: true,
    rows,
    notes: [
      '--settings takes the names of presets, and of pairs such as map-r1-w3. With lww, of concurrent writes the latest by the clock is kept.',
    ],
  }
}

/** The tables that follow, each with the setting to choose there. */
function contentsSection(groups: readonly Comparison[]): Section {
  const chosen = groups.map(({ results }) => fastestOf(results.filter(wasCorrect)))
  const rows = groups.map(({ title }, at): Row => {
    const tied = chosen[at] as CellResult[]
    const [best] = tied
    const figures = { fastestCorrect: best?.setting, tied: tied.map(({ setting }) => setting) }
    if (best === undefined) return { name: title, cells: ['no setting', ''], figures }
    const cells = tied.length > 1 ? [`${tied.length} are tied`, ''] : [best.setting, percentileText(best.all, 'p99Us')]
    return { name: title, cells, figures }
  })
  const winners = new Map(chosen.flatMap((tied) => (tied.length === 1 ? tied : [])).map((best) => [best.setting, best]))
  return {
    part: 'matrix',
    title: `The matrix: ${groups.length} comparisons of settings`,
    columns: ['network, fault, workload, callers', 'fastest correct', 'its p99'],
    rows,
    notes: [
      'Correct: the setting guarantees fresh reads, and in these runs it lost no acknowledged write. Settings ' +
        'with clearly fewer failed calls rank first. Settings are tied if the runs cannot tell their mean times apart.',
      ...[...winners.values()].map((best) => `${best.setting} is ${best.call}: ${pricesOf(best)}.`),
    ],
  }
}

/** A setting that only happened to have no stale read would win with one seed, and be ruled out with the next. */
function wasCorrect({ alwaysFresh, staleShare, lostShare, overwrittenShare }: CellResult): boolean {
  return alwaysFresh && staleShare + lostShare + overwrittenShare === 0
}

/** The broken guarantees with their counts. One that the store had promised is a failure. */
function breachSection(results: readonly CellResult[]): Section {
  const byGuarantee = new Map<
    string,
    { cells: number; readonly name: string; readonly seed: number; readonly caller: string }
  >()
  const failures = results.flatMap((result) => brokenPromises(result, SOURCE))
  for (const cell of results) {
    const name = [cell.setting, cell.profile, cell.situation, cell.workload].join('/')
    for (const { guarantee, seed } of cell.breaches) {
      const known = byGuarantee.get(guarantee)
      if (known === undefined) byGuarantee.set(guarantee, { cells: 1, name, seed, caller: cell.caller })
      else known.cells++
    }
  }
  const rows = [...byGuarantee].map(([guarantee, { cells, name, seed, caller }]): Row => {
    const example = `--replay ${name} --seed ${seed}${caller === 'node' ? '' : ` --caller ${caller}`}`
    return {
      name: guarantee,
      cells: [`${cells} of ${results.length}`, name, String(seed)],
      figures: { cells, of: results.length, example },
    }
  })
  const verdict = failures.length === 0 ? 'No setting broke a guarantee that it gives. ' : ''
  return {
    part: 'matrix',
    title: 'Guarantees that settings do not give',
    columns: ['not guaranteed, and broken', 'in cells', 'for example', 'seed'],
    rows,
    notes: [`${verdict}--replay CELL --seed SEED shows what happened in an example.`],
    failures,
  }
}
