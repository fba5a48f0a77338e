/**
 * The matrix: what each setting costs and what it gives, in virtual time, where staleness is known exactly and a seed
 * replays each run.
 */
import { UsageError } from '../../../api/service/environment.ts'
import { span, type MatrixOptions, type Part, type Row, type Section } from '../report/section.ts'
import { adviceSections, brokenPromises, comparisonsOf, pricesOf, tableSection, type Comparison } from './comparison.ts'
import { frontPlots } from './pictures.ts'
import { askAll } from './pool.ts'
import { profileFrom, type Profile } from './profiles.ts'
import type { Cell } from './run.ts'
import { cellsOf, nameOf, type Group } from './selection.ts'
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
  run: async ({ quick, seed, matrix: wanted }, progress) => {
    const extra = await extraProfiles(wanted)
    const cells = cellsOf(wanted, { quick, extra })
    const runs = wanted.runs ?? 1
    progress.part('matrix', cells.length)
    const questions = cells.map((cell) => {
      return { kind: 'cell' as const, name: nameOf(cell), extra, wanted, firstSeed: seed, runs }
    })
    const results = await askAll<CellResult>(questions, (at) => progress.step(questions[at]?.name ?? ''))
    return matrixSections(cells, results)
  },
}

export async function extraProfiles({ profileFile, profileName }: MatrixOptions): Promise<Profile[]> {
  if (profileFile === undefined) return []
  try {
    return [await profileFrom(profileFile, profileName)]
  } catch (error) {
    throw new UsageError(`--profile-file ${profileFile}: ${(error as Error).message}`)
  }
}

/** @param results of the cells, in the same order. */
export function matrixSections(cells: readonly Cell[], results: readonly CellResult[]): Section[] {
  const rank = ({ key }: Group): number => (FEATURED.includes(key) ? FEATURED.indexOf(key) : FEATURED.length)
  const groups = comparisonsOf(cells, results).toSorted((a, b) => rank(a) - rank(b))
  const featured = groups.filter(({ key }) => FEATURED.includes(key)).length || 1
  const tables = groups.map((group, at): Section => {
    const table = tableSection(group, SOURCE, at === 0)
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
  const rows = [...new Set(cells.map(({ setting }) => setting))].map((setting): Row => {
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
  const chosen = new Map(
    groups.flatMap(({ results }) => fastestCorrect(results) ?? []).map((best) => [best.setting, best]),
  )
  const rows = groups.map(({ title, results }): Row => {
    const best = fastestCorrect(results)
    const shown = best === undefined ? ['none', ''] : [best.setting, span(best.all.p99Us)]
    return { name: title, cells: shown, figures: { fastestCorrect: best?.setting } }
  })
  return {
    part: 'matrix',
    title: `The matrix: ${groups.length} comparisons of settings`,
    columns: ['network, fault, workload', 'fastest correct', 'its p99'],
    rows,
    notes: [
      'Correct: in these runs no read was stale and no acknowledged write was lost. Of these settings, those that answered the most calls.',
      ...[...chosen.values()].map((best) => `${best.setting} is ${best.call}: ${pricesOf(best)}.`),
    ],
  }
}

function fastestCorrect(cells: readonly CellResult[]): CellResult | undefined {
  return cells
    .filter(({ staleShare, lostShare, overwrittenShare }) => staleShare + lostShare + overwrittenShare === 0)
    .toSorted((a, b) => a.unavailableShare - b.unavailableShare || a.all.p99Us - b.all.p99Us)[0]
}

/** The broken guarantees with their counts. One that the store had promised is a failure. */
function breachSection(results: readonly CellResult[]): Section {
  const byGuarantee = new Map<string, { cells: number; readonly name: string; readonly seed: number }>()
  const failures = results.flatMap((result) => brokenPromises(result, SOURCE))
  for (const cell of results) {
    const name = [cell.setting, cell.profile, cell.situation, cell.workload].join('/')
    for (const { guarantee, seed } of cell.breaches) {
      const known = byGuarantee.get(guarantee)
      if (known === undefined) byGuarantee.set(guarantee, { cells: 1, name, seed })
      else known.cells++
    }
  }
  const rows = [...byGuarantee].map(([guarantee, { cells, name, seed }]): Row => {
    const example = `--replay ${name} --seed ${seed}`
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
