/**
 * The report on a terminal: one aligned table for each section, and what was missed or failed at the end.
 */
import { styleText } from 'node:util'
import { gridLines } from './grid.ts'
import type { ColumnGroup, Row, Section } from './section.ts'

type Paint = (style: 'bold' | 'dim' | 'green' | 'red', text: string) => string

export interface ReportOptions {
  readonly colour: boolean
}

/** Sentences are broken so that they fit this many columns, as the tables do. */
const WIDTH = 100
const GAP = 2

/** The sections that fit a terminal, each followed by an empty line. */
export function renderSections(sections: readonly Section[], options: ReportOptions): string {
  const shown = sections.filter(({ isDetail }) => isDetail !== true)
  return shown.map((section) => `${renderSection(section, painter(options))}\n\n`).join('')
}

/** The number of goals that were missed, and each failure. */
export function renderEnd(sections: readonly Section[], options: ReportOptions): string {
  const paint = painter(options)
  const goals = sections.flatMap(({ rows }) => rows.flatMap(({ goal }) => (goal ? [goal] : [])))
  const missed = goals.filter(({ met }) => !met).length
  const verdict = missed === 0 ? `all ${goals.length} goals met` : `${missed} of ${goals.length} goals missed`
  const failures = sections.flatMap((section) => section.failures ?? [])
  const lines = [
    ...(goals.length > 0 ? [paint(missed === 0 ? 'green' : 'red', verdict)] : []),
    ...failures.map((failure) => paint('red', failure)),
  ]
  return lines.map((line) => `${line}\n`).join('')
}

function painter({ colour }: ReportOptions): Paint {
  return (style, text) => (colour ? styleText(style, text, { validateStream: false }) : text)
}

function renderSection(section: Section, paint: Paint): string {
  const {
    title,
    lead = [],
    groups = [],
    columns,
    rows,
    notes,
    endsInWords,
    grids = [],
    continued,
    conclusion,
  } = section
  const headings = headingLines(columns)
  const widths = widthsOf([...headings, ...rows.map(({ name, cells }) => [name, ...cells])])
  const lines = rows.map((row) => paintGoal(row, alignedLine([row.name, ...row.cells], widths, endsInWords), paint))
  const heads = [
    ...(groups.length > 0 ? [groupLine(groups, widths)] : []),
    ...headings.map((line) => alignedLine(line, widths, endsInWords)),
  ]
  const titled = (text: string): string[] => wrapped(text).map((line) => paint('bold', line))
  const drawn = grids.map((grid) => [...titled(grid.title), ...gridLines(grid, WIDTH), paint('dim', grid.legend)])
  return [
    ...(conclusion === undefined ? drawn.flatMap((grid) => [...grid, '']) : []),
    ...titled(title),
    ...lead.flatMap(wrapped),
    ...(lead.length > 0 ? [''] : []),
    ...(rows.length > 0 ? heads : []).map((head) => paint('dim', head)),
    ...lines,
    ...(conclusion === undefined ? [] : [conclusion.flatMap(wrapped), ...drawn].flatMap((part) => ['', ...part])),
    ...(continued === undefined ? [] : ['', ...tableLines([continued.columns, ...continued.rows], paint)]),
    ...notes.flatMap(wrapped).map((note) => paint('dim', note)),
  ].join('\n')
}

type Table = readonly (readonly string[])[]

/** Headings with fewer lines than others stand at the bottom. */
function headingLines(columns: readonly string[]): Table {
  const broken = columns.map((column) => column.split('\n'))
  const length = Math.max(...broken.map((lines) => lines.length))
  return Array.from({ length }, (_, at) => broken.map((lines) => lines.at(at - length) ?? ''))
}

function widthsOf(table: Table): number[] {
  return (table[0] ?? []).map((_, column) => Math.max(...table.map((line) => width(line[column] ?? ''))))
}

function tableLines(table: Table, paint: Paint): string[] {
  const widths = widthsOf(table)
  const [head = '', ...lines] = table.map((cells) => alignedLine(cells, widths))
  return [paint('dim', head), ...lines]
}

/** "R = 2" and "7 ms" stay in one line, and so does a command at the end of a text. */
const BREAK = /(?<!=|: quorate.*) (?!(?:=|%|ms|s)(?:\W|$))/

function wrapped(text: string): string[] {
  const lines: string[] = []
  for (const word of text.split(BREAK)) {
    const last = lines.at(-1)
    if (last !== undefined && width(last) + 1 + width(word) <= WIDTH) lines[lines.length - 1] = `${last} ${word}`
    else lines.push(word)
  }
  return lines
}

/** Each title in the middle of a line over its columns. */
function groupLine(groups: readonly ColumnGroup[], widths: readonly number[]): string {
  let column = 1
  const texts = groups.map(({ title, columns }) => {
    const under = widths.slice(column, column + columns)
    const room = under.reduce((sum, one) => sum + one + GAP, -GAP) - width(title) - 2
    column += columns
    const left = Math.max(0, room >> 1)
    return `${'─'.repeat(left)} ${title} ${'─'.repeat(Math.max(0, room - left))}`
  })
  const gap = ' '.repeat(GAP)
  return `${gap}${' '.repeat(widths[0] ?? 0)}${gap}${texts.join(gap)}`
}

function paintGoal({ goal }: Row, line: string, paint: Paint): string {
  if (goal === undefined) return line
  const end = goal.met ? 'met' : 'MISSED'
  return line.slice(0, -end.length) + paint(goal.met ? 'green' : 'red', end)
}

/** Names to the left, figures to the right, what stands last to the left again when it is a verdict. */
function alignedLine(cells: readonly string[], widths: readonly number[], endsInWords = false): string {
  const aligned = cells.map((cell, column) => {
    const room = ' '.repeat(Math.max(0, (widths[column] ?? 0) - width(cell)))
    const isLeft = column === 0 || isVerdict(cell) || (endsInWords && column === widths.length - 1)
    return isLeft ? cell + room : room + cell
  })
  return `  ${aligned.join(' '.repeat(GAP)).trimEnd()}`
}

function isVerdict(cell: string): boolean {
  return cell === 'met' || cell === 'MISSED'
}

/** Nothing in a report takes more than one column or one UTF-16 unit for each character. */
function width(text: string): number {
  return text.length
}
