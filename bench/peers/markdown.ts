/**
 * The figures of a run as Markdown tables, for the two pages that publish them.
 */
import os from 'node:os'
import { median } from '../harness/statistics.ts'
import type { Count } from './counts.ts'
import { ratioText, type Result } from './result.ts'

export interface Figures {
  readonly counts: readonly (Count & { readonly measured: number })[]
  readonly rates: readonly Result[]
  readonly workloads: readonly Result[]
}

/** Each block replaces the text between the same pair of comments in the page that it names. */
export function markdownOf({ counts, rates, workloads }: Figures): string {
  const cpus = os.cpus()
  const rounds =
    rates[0] === undefined
      ? ''
      : ` Ranges are over ${rates[0].runs ?? 1} separate runs, with ${rates[0].of.length} rounds in all.`
  const machine = `Measured on ${cpus.length} cores (${cpus[0]?.model}) with Node.js ${process.versions.node}.${rounds}`
  const calls = groupsOf(rates, ({ title, against }) => `${title} ${against}`)
  const steps = groupsOf(counts, ({ unit, call }) => `${unit} ${call}`)
  const figures = [
    machine,
    table(['call', 'quorate', 'against', 'its rate', 'rate', 'cost'], calls.map(figuresRow)),
    table(
      ['workload', 'quorate', 'against', 'its figure', 'ratio'],
      workloads.map((one) => figuresRow([one])),
    ),
  ]
  return [
    block('figures: docs/reference/benchmarks.md', figures),
    block('counts: docs/internals/performance.md', [
      table(['count', 'call', 'caller', 'today', 'goal'], steps.map(countRow)),
    ]),
  ].join('\n')
}

type Group<Item> = readonly [Item, ...Item[]]

export function groupsOf<Item>(items: readonly Item[], keyOf: (item: Item) => string): Group<Item>[] {
  const groups = new Map<string, Group<Item>>()
  for (const item of items) {
    const group = groups.get(keyOf(item))
    groups.set(keyOf(item), group === undefined ? [item] : [...group, item])
  }
  return [...groups.values()]
}

/** With two results, each cell has the client's figure and the embedded node's. */
function figuresRow(results: Group<Result>): string[] {
  const [{ title, against, to, show, cpuUs, runs }] = results
  const each = (textOf: (result: Result) => string): string => results.map(textOf).join(' / ')
  const cost = cpuUs === undefined ? [] : [each((one) => ratioText(one.cpuUs ?? cpuUs, runs))]
  return [
    title,
    each(({ of }) => show(median(of))),
    against,
    show(median(to)),
    each((one) => ratioText(one, runs)),
    ...cost,
  ]
}

function countRow(counts: Group<Figures['counts'][number]>): string[] {
  const each = (field: 'caller' | 'measured' | 'goal'): string => counts.map((count) => count[field]).join(' / ')
  return [counts[0].unit, counts[0].call, each('caller'), each('measured'), each('goal')]
}

function table(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = rows.length === 0 ? [] : [columns, columns.map(() => '---'), ...rows]
  return lines.map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

function block(name: string, paragraphs: readonly string[]): string {
  return `${[`<!-- ${name} -->`, ...paragraphs.filter((text) => text !== ''), '<!-- end -->'].join('\n\n')}\n`
}
