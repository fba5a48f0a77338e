/**
 * The matrix: what each setting costs and what it gives, in virtual time, where staleness is known exactly and thousands
 * of runs take seconds.
 */
import { UsageError } from '../../../api/service/environment.ts'
import type { KeyspaceOptions } from '../../../core/model/options/options.ts'
import type { Plot } from '../report/plot.ts'
import { span, type MatrixOptions, type Part, type Row, type Section } from '../report/section.ts'
import { CELL_GROUPS, CELL_LEGEND, cellColumns, cellDetails, cellRow } from './cell-row.ts'
import { agePlots, distributionPlots, frontPlots, timelinePlots } from './pictures.ts'
import { askAll } from './pool.ts'
import { profileFrom, type Profile } from './profiles.ts'
import { OPERATIONS, type Cell } from './run.ts'
import { cellsOf, groupOf, nameOf, type Group } from './selection.ts'
import { callOf, SETTINGS, type Setting } from './settings.ts'
import type { CellResult } from './tally.ts'

const RUNS = { quick: 2, full: 10 } as const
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
    const runs = wanted.runs ?? (quick ? RUNS.quick : RUNS.full)
    progress.part('matrix', cells.length)
    const questions = cells.map((cell) => {
      return { kind: 'cell' as const, name: nameOf(cell), extra, firstSeed: seed, runs }
    })
    const results = await askAll<CellResult>(questions, (at) => progress.step(questions[at]?.name ?? ''))
    return matrixSections(cells, results, { runs })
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

interface ResultGroup extends Group {
  readonly results: CellResult[]
}

/** Featured groups come first. */
function groupsOf(cells: readonly Cell[], results: readonly CellResult[]): ResultGroup[] {
  const groups = new Map<string, ResultGroup>()
  cells.forEach((cell, at) => {
    const group = groupOf(cell)
    const known = groups.get(group.key) ?? { ...group, results: [] }
    known.results.push(results[at] as CellResult)
    groups.set(group.key, known)
  })
  const rank = ({ key }: Group): number => (FEATURED.includes(key) ? FEATURED.indexOf(key) : FEATURED.length)
  return [...groups.values()].toSorted((a, b) => rank(a) - rank(b))
}

/** @param results of the cells, in the same order. */
export function matrixSections(
  cells: readonly Cell[],
  results: readonly CellResult[],
  { runs }: { readonly runs: number },
): Section[] {
  const groups = groupsOf(cells, results)
  const featured = groups.filter(({ key }) => FEATURED.includes(key)).length || 1
  const tables = groups.map(({ key, title, results: some }, at): Section => {
    const isFeatured = at < featured
    return {
      part: 'matrix',
      title,
      key,
      groups: CELL_GROUPS,
      columns: cellColumns(some),
      rows: some.map((result) => cellRow(result)),
      notes: [
        `${key}: ${runs} runs of ${OPERATIONS} operations for each line, by six clients of three coordinators.`,
        ...(at === 0 ? [CELL_LEGEND] : []),
      ],
      plots: isFeatured ? picturesOf(title, some) : frontPlots(title, some),
      more: cellDetails(some, { seeds: true }),
      ...(!isFeatured && results.length > ROWS_MAX && { isDetail: true as const }),
    }
  })
  return [
    ...(groups.length > 1 ? [contentsSection(groups)] : []),
    ...tables,
    settingsSection(results),
    breachSection(results),
  ]
}

function settingsSection(results: readonly CellResult[]): Section {
  const measured = new Set(results.map(({ setting }) => setting))
  const rows = SETTINGS.filter(({ name }) => measured.has(name)).map(({ name, replicas, about }): Row => {
    return { name, cells: [String(replicas), callOf(name)], figures: { replicas, about } }
  })
  return {
    part: 'matrix',
    title: 'The settings',
    columns: ['setting', 'replicas', ''],
    endsInWords: true,
    rows,
    notes: ['--settings takes these names. With lww, of concurrent writes the latest by the clock is kept.'],
  }
}

/** The tables that follow, each with the setting to choose there. */
function contentsSection(groups: readonly ResultGroup[]): Section {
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
      ...SETTINGS.filter(({ name }) => rows.some(({ cells }) => cells[0] === name)).map(priceOf),
    ],
  }
}

/** What a setting gives up, although no run may have shown it. */
function priceOf({ name, keyspace, promises }: Setting): string {
  const { n, r, w, write, conflicts } = keyspace as KeyspaceOptions
  const prices = [
    !promises.includes('fresh reads') && 'reads can be stale',
    w === 1 && 'one lost disk loses acknowledged writes',
    r !== undefined && r === n && 'reads fail while any replica is down',
    ((w !== undefined && w === n) || write === 'all') && 'writes fail while any replica is down',
    conflicts === 'lww' && 'of concurrent writes only one is kept',
    'leader' in keyspace && 'calls wait for an election when the leader fails',
    keyspace.mode === 'cp' ? 'a minority refuses all writes' : 'two updates of a key can both succeed',
  ]
  return `${name} is ${callOf(name)}: ${prices.filter(Boolean).join('; ')}.`
}

function fastestCorrect(cells: readonly CellResult[]): CellResult | undefined {
  return cells
    .filter(({ staleShare, lostShare, overwrittenShare }) => staleShare + lostShare + overwrittenShare === 0)
    .toSorted((a, b) => a.unavailableShare - b.unavailableShare || a.all.p99Us - b.all.p99Us)[0]
}

function picturesOf(title: string, cells: readonly CellResult[]): Plot[] {
  const heals = cells.some(({ recoveryMs }) => recoveryMs !== undefined)
  const others = heals ? timelinePlots(title, cells) : [...distributionPlots(title, cells), ...agePlots(title, cells)]
  return [...frontPlots(title, cells), ...others]
}

/** The broken guarantees with their counts. One that the store had promised is a failure. */
function breachSection(results: readonly CellResult[]): Section {
  const byGuarantee = new Map<string, { cells: number; readonly name: string; readonly seed: number }>()
  const failures: string[] = []
  for (const cell of results) {
    const name = [cell.setting, cell.profile, cell.situation, cell.workload].join('/')
    for (const { guarantee, seed, promised } of cell.breaches) {
      const known = byGuarantee.get(guarantee)
      if (known === undefined) byGuarantee.set(guarantee, { cells: 1, name, seed })
      else known.cells++
      if (promised) failures.push(`The store broke a guarantee, ${guarantee}: --replay ${name} --seed ${seed}`)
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
