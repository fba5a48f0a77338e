/**
 * The output of a part of the benchmark: human-readable rows, and the same rows with every figure for programs.
 */
import type { Bars } from './bars.ts'
import type { Plot } from './plot.ts'
import type { BenchProgress } from './progress.ts'

/** The settings that flags describe: every combination of these. */
export interface Question {
  readonly n?: readonly number[] | undefined
  /** Counts, levels or expressions. */
  readonly r?: readonly (number | string)[] | undefined
  readonly w?: readonly (number | string)[] | undefined
  /** 0 stands for no bound. */
  readonly maxStaleMs?: readonly number[] | undefined
  readonly conflicts?: readonly ('siblings' | 'lww')[] | undefined
  readonly modes?: readonly ('ap' | 'cp')[] | undefined
  readonly sloppy?: true | undefined
  readonly leader?: true | undefined
}

/** The changes that flags make to each workload. */
export interface Load {
  readonly readPercent?: number | undefined
  readonly call?: 'set' | 'update' | undefined
  readonly keys?: number | undefined
  readonly distribution?: 'uniform' | 'zipfian' | undefined
  readonly valueBytes?: number | undefined
  readonly inFlight?: number | undefined
  readonly rate?: number | undefined
  readonly durationMs?: number | undefined
}

/** Where calls come from: the processes that hold the replicas, as in an embedded program, or processes without data. */
export type CallerKind = 'node' | 'client'

/** The selection of cells. Names are those of the command line, where `all` stands for every one. */
export interface MatrixOptions {
  readonly question?: Question | undefined
  readonly load?: Load | undefined
  readonly callers?: readonly CallerKind[] | undefined
  readonly settings?: readonly string[] | undefined
  readonly profiles?: readonly string[] | undefined
  readonly situations?: readonly string[] | undefined
  readonly workloads?: readonly string[] | undefined
  /** A file with the latencies of a network. */
  readonly profileFile?: string | undefined
  /** The profile to take from that file, if it has several. */
  readonly profileName?: string | undefined
  /** In milliseconds: between Dublin and Frankfurt, and from each of them to Virginia. */
  readonly roundTripsMs?: readonly [number, number, number] | undefined
  /** Runs of each cell. */
  readonly runs?: number | undefined
}

/** A promise about a ratio, and whether it was kept. */
export interface Goal {
  readonly ratio: number
  readonly relation: 'at least' | 'at most'
  readonly bound: number
  readonly met: boolean
}

export interface Row {
  readonly name: string
  /** What the page shows in place of the name, which identifies the row for programs. */
  readonly label?: string
  /** One text for each column after the name. */
  readonly cells: readonly string[]
  readonly goal?: Goal
  /** The measured figures, with units in the names. */
  readonly figures: Readonly<Record<string, unknown>>
}

export interface ColumnGroup {
  readonly title: string
  readonly columns: number
}

export interface MoreColumns {
  readonly title: string
  /** Headings, that of the name first. */
  readonly columns: readonly string[]
  /** The cells of each row, its name first. */
  readonly rows: readonly (readonly string[])[]
  readonly notes: readonly string[]
}

/** Figures by R and W. */
export interface Grid {
  readonly title: string
  /** The conditions of its runs. */
  readonly about: string
  /** What the line between the cells means. */
  readonly legend: string
  readonly n: number
  /** The title of each figure of a cell. */
  readonly panels: readonly string[]
  readonly cells: readonly {
    readonly r: number
    readonly w: number
    readonly figures: readonly { readonly value: number; readonly text: string }[]
  }[]
}

export interface Section {
  readonly part: string
  readonly title: string
  /** Its identity when two runs are compared. Its title by default. */
  readonly key?: string
  /** Sentences above the table that sum it up; none by default. */
  readonly lead?: readonly string[]
  /** What the table says. A terminal then shows both before the grids. */
  readonly conclusion?: readonly string[]
  /** Headings over several columns each, from the second column on; none by default. */
  readonly groups?: readonly ColumnGroup[]
  /** Headings, that of the name first. A terminal breaks them at their line feeds. */
  readonly columns: readonly string[]
  readonly rows: readonly Row[]
  /** They stand before everything else of the section. */
  readonly grids?: readonly Grid[] | undefined
  /** The columns that do not fit beside the others, as a second table of the same rows. */
  readonly continued?: Pick<MoreColumns, 'columns' | 'rows'>
  /** Whether it ends the report. Only the first part that has such sections gets them shown. */
  readonly isClosing?: true
  /** Sentences that belong under the table. */
  readonly notes: readonly string[]
  /** More about the same rows. Only the page has it. */
  readonly more?: MoreColumns
  /** Pictures at the top of the page, if this is its first section; none by default. */
  readonly opening?: readonly Plot[]
  /** Pictures for the page alone; none by default. */
  readonly plots?: readonly Plot[]
  /** Its main figures as a bar chart, for the page and for README. */
  readonly bars?: Bars
  /** Whether the last column is of words. */
  readonly endsInWords?: true
  /** Whether it is too much for a terminal: only files have it. */
  readonly isDetail?: true
  /** Failures, which make the exit status 1; none by default. */
  readonly failures?: readonly string[]
}

/** The size of a run. */
export interface Scale {
  /** The parts that run. */
  readonly only: readonly string[]
  readonly quick: boolean
  readonly seed: number
  readonly matrix: MatrixOptions
}

/** One of the parts that `--only` names. */
export interface Part {
  readonly name: string
  readonly about: string
  /** Whether it runs unless `--only` names others; it does not by default. */
  readonly byDefault?: true
  /** About how long it will take on this machine, if that can be told. */
  estimateMs?(scale: Scale): Promise<number>
  run(scale: Scale, progress: BenchProgress, watcher?: Watcher): Promise<Section[]>
}

/** The user who waits for a part. */
export interface Watcher {
  /** When it aborts, the part returns what it has measured. */
  readonly signal: AbortSignal
  /** Reports sections before the part ends. The part does not return them again. */
  readonly show: (sections: readonly Section[]) => void
}

/** Columns of every section about goals. */
export const GOAL_COLUMNS = ['', 'measured', 'against', 'ratio', 'goal', ''] as const

function goalOf(given: Omit<Goal, 'met'>): Goal {
  const { ratio, relation, bound } = given
  return { ...given, met: relation === 'at least' ? ratio >= bound : ratio <= bound }
}

/** A row with a ratio and its goal. */
export function goalRow(given: {
  readonly name: string
  readonly measured: string
  readonly against: string
  readonly goal: Omit<Goal, 'met'>
  readonly figures: Readonly<Record<string, unknown>>
}): Row {
  const goal = goalOf(given.goal)
  const wanted = `${goal.relation} ${goal.bound}`
  const cells = [given.measured, given.against, goal.ratio.toFixed(2), wanted, goal.met ? 'met' : 'MISSED']
  return { name: given.name, cells, goal, figures: given.figures }
}

/** Formats a duration: microseconds below a millisecond, and seconds from one second on. */
export function span(us: number): string {
  if (!Number.isFinite(us)) return '-'
  if (us >= 1e6) return `${(us / 1e6).toFixed(2)} s`
  if (us < 1000) return `${us < 10 ? us.toFixed(1) : us.toFixed(0)} µs`
  return `${(us / 1000).toFixed(us < 10_000 ? 2 : 1)} ms`
}
