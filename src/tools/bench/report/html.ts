/**
 * The report as one HTML file that needs nothing from outside: every table, and the charts as SVG.
 */
import { BARS_STYLE, barsSvg } from './bars.ts'
import { GRID_STYLE, gridHtml } from './grid.ts'
import { escaped, PLOT_STYLE, plotSvg } from './plot-svg.ts'
import type { Plot } from './plot.ts'
import type { ColumnGroup, MoreColumns, Section } from './section.ts'

const LIGHT =
  '--page:#fff;--ink:#1c2126;--soft:#5d6670;--rule:#e3e7ea;--band:#f3e3c3;--card:#f7f9fa;--good:#0a6b3d;--bad:#b3261e;' +
  '--c0:#0072b2;--c1:#c44e00;--c2:#00845f;--c3:#a84a86;--c4:#8a6d00;--c5:#2b8fc7;--c6:#6b4fa0;--c7:#6b6f73'
const DARK =
  '--page:#14181c;--ink:#e8ecef;--soft:#a4adb5;--rule:#2c343b;--band:#3d3320;--card:#1b2127;--good:#5fd39a;--bad:#ff8a80;' +
  '--c0:#5eb3ec;--c1:#ff9a4d;--c2:#41cf9f;--c3:#e79ac8;--c4:#e3c34a;--c5:#9ad4f5;--c6:#b9a3ea;--c7:#b5babf'
const STYLE = [
  `:root{color-scheme:light dark;${LIGHT}}@media (prefers-color-scheme:dark){:root{${DARK}}}`,
  'body{font:15px/1.5 system-ui,sans-serif;background:var(--page);color:var(--ink);max-width:84em;margin:1em auto;padding:0 1.2em}',
  'h1{font-size:1.7em;margin:0 0 .2em}h2{font-size:1.25em;margin:2.2em 0 .5em}h3{font-size:1.05em;margin:1.4em 0 .4em}',
  'a{color:var(--c0)}p,li{max-width:60em}.note{color:var(--soft)}.wide{overflow-x:auto}.wide+.wide{margin-top:1.2em}',
  'table{border-collapse:collapse;font-variant-numeric:tabular-nums;font-size:14px}',
  'td,th{padding:.22em .7em;text-align:right;border-bottom:1px solid var(--rule);white-space:nowrap}',
  'th{color:var(--soft);font-weight:600}td:first-child,th:first-child,.words td:last-child,.words th:last-child{text-align:left}',
  '.words td:last-child{white-space:normal}th[colspan]{text-align:center}.lead{font-size:1.15em}',
  '.missed,.failed{color:var(--bad)}.met{color:var(--good)}dl{display:grid;grid-template-columns:max-content auto;gap:.1em 1em}',
  'dt{color:var(--soft)}dd{margin:0;overflow-wrap:anywhere}code{font:13px ui-monospace,monospace}',
  'svg{max-width:100%;height:auto;background:var(--card);border-radius:6px;margin:.5em 0}',
  'figure{margin:1em 0;max-width:60em;overflow-x:auto}.row{display:grid;grid-template-columns:repeat(auto-fill,minmax(min(24em,100%),1fr));gap:.8em}',
  '.opening{display:flex;flex-wrap:wrap;gap:0 1.5em}.opening figure{flex:1 1 20em;max-width:31em;margin:0}.narrow{display:none}',
  'details{margin:.5em 0}summary{cursor:pointer}td:first-child{white-space:normal}',
  // On a phone each row is a block, whose cells carry their headings.
  '@media (max-width:45em){.broad,tr:has(th){display:none}.narrow,table,tbody{display:block}',
  'tr{display:grid;grid-template-columns:repeat(4,1fr);border-bottom:1px solid var(--rule);padding:.4em 0;align-items:end}',
  'td{border:0;padding:.1em .3em .1em 0;text-align:left;white-space:normal;overflow-wrap:anywhere}',
  'td:first-child,.words td:last-child{grid-column:1/-1}td:first-child{font-weight:600}',
  'td::before{content:attr(data-head);display:block;font-size:11px;color:var(--soft)}}',
].join('')

export interface PageAbout {
  readonly command: string
  readonly at: Date
  /** The conditions of the run, such as the machine, as names and texts. */
  readonly facts: readonly (readonly [string, string])[]
}

/** The ids of sections, by their titles. */
type Anchors = ReadonlyMap<string, string>

/** The first section opens the page, the advice ends it, and the others are folded. */
export function htmlReport(sections: readonly Section[], about: PageAbout): string {
  const meta = '<meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">'
  const head = `<!doctype html><html lang="en">${meta}<title>quorate bench</title><style>${STYLE}${GRID_STYLE}${PLOT_STYLE}${BARS_STYLE}</style>`
  const failures = sections.flatMap((section) => section.failures ?? [])
  const alarm = failures.map((text) => `<p class="failed">${escaped(text)}</p>`).join('')
  const anchors: Anchors = new Map(sections.map(({ title }, at) => [title, `s${at}`]))
  const [first, ...others] = sections.filter(({ isDetail, isClosing }) => isDetail !== true && isClosing !== true)
  const details = sections.filter(({ isDetail }) => isDetail === true)
  const body = [
    `<h1>quorate bench</h1>${alarm}`,
    ...(first?.grids ?? []).map(gridHtml),
    `<div class="opening">${(first?.opening ?? []).map((plot) => figureOf(plot, plotSvg(plot, 'narrow'))).join('')}</div>`,
    first === undefined ? '' : sectionHtml(first, anchors),
    others.length === 0 ? '' : '<h2>Further results</h2>',
    ...others.map((section) => detailHtml(section, anchors)),
    details.length === 0 ? '' : '<h2>More tables</h2>',
    ...details.map((section) => detailHtml(section, anchors)),
    ...sections.filter(({ isClosing }) => isClosing === true).map((section) => sectionHtml(section, anchors)),
    aboutHtml(about),
  ]
  return `${head}<body><main>${body.join('')}</main></body></html>\n`
}

/** The bar charts of these sections as one SVG file, with the colours that they have in the page. */
export function pictureFile(sections: readonly Section[]): string {
  const colours = `svg{${LIGHT};background:var(--card)}@media (prefers-color-scheme:dark){svg{${DARK}}}`
  return barsSvg(sections.flatMap(({ bars }) => bars ?? [])).replace(
    '</svg>',
    `<style>${colours}${PLOT_STYLE}${BARS_STYLE}</style></svg>\n`,
  )
}

function aboutHtml({ command, at, facts }: PageAbout): string {
  const all = [['command', command], ['began', at.toISOString()], ...facts] as const
  const list = all.map(([name, text]) => `<dt>${escaped(name)}</dt><dd><code>${escaped(text)}</code></dd>`).join('')
  return `<section id="about"><h2>How this was measured</h2><dl>${list}</dl></section>`
}

function sectionHtml(section: Section, anchors: Anchors): string {
  const { title } = section
  return `<section id="${anchors.get(title)}"><h2>${escaped(title)}</h2>${contents(section, anchors)}</section>`
}

function detailHtml(section: Section, anchors: Anchors): string {
  const { title } = section
  // Browsers open it when a link leads into it.
  const inside = `<div id="${anchors.get(title)}">${(section.grids ?? []).map(gridHtml).join('')}${contents(section, anchors)}</div>`
  return `<details><summary>${escaped(title)}</summary>${inside}</details>`
}

/** A text, as a link where it is the title of a section. */
function linked(text: string, anchors: Anchors): string {
  const id = anchors.get(text)
  return id === undefined ? escaped(text) : `<a href="#${id}">${escaped(text)}</a>`
}

function contents(section: Section, anchors: Anchors): string {
  const { lead = [], conclusion = [], notes, plots = [], bars, more } = section
  const large = plots.filter(({ small }) => small !== true).map(figureHtml)
  const small = plots.filter((plot) => plot.small === true).map((plot) => plotSvg(plot))
  const grid = small.length === 0 ? '' : `<div class="row">${small.join('')}</div>`
  const opening = [...lead, ...conclusion].map(
    (text) => `<p class="lead">${escaped(text).replaceAll(' = ', '&nbsp;=&nbsp;')}</p>`,
  )
  return [
    ...opening,
    sectionTable(section, anchors),
    continuedHtml(section),
    ...notesHtml(notes),
    more === undefined ? '' : moreHtml(more),
    bars === undefined ? '' : `<figure>${barsSvg([bars])}</figure>`,
    ...large,
    grid,
  ].join('')
}

function figureHtml(plot: Plot): string {
  return figureOf(plot, `<div class="broad">${plotSvg(plot)}</div><div class="narrow">${plotSvg(plot, 'narrow')}</div>`)
}

function figureOf({ about }: Plot, picture: string): string {
  return `<figure>${picture}<figcaption class="note">${escaped(about)}</figcaption></figure>`
}

function sectionTable({ groups = [], columns, rows, endsInWords }: Section, anchors: Anchors): string {
  if (rows.length === 0) return ''
  const above = groups.flatMap(({ title, columns: count }) => Array.from({ length: count }, () => `${title} `))
  const heads = columns.slice(1).map((column, at) => `${above[at] ?? ''}${column}`)
  const lines = rows.map(({ name, label = name, cells, goal }) => {
    const mark = goal === undefined ? '' : ` class="${goal.met ? 'met' : 'missed'}"`
    return `<tr${mark}><td>${linked(label, anchors)}</td>${cellsHtml(cells, heads)}</tr>`
  })
  return tableHtml(`${groupsHtml(groups, columns.length)}${headsHtml(columns)}${lines.join('')}`, {
    // Verdicts are words as well.
    endsInWords: endsInWords === true || rows.some(({ goal }) => goal !== undefined),
  })
}

function continuedHtml({ continued, rows }: Section): string {
  if (continued === undefined) return ''
  const { columns } = continued
  const lines = continued.rows.map(([name = '', ...cells], at) => {
    return `<tr><td>${escaped(rows[at]?.label ?? name)}</td>${cellsHtml(cells, columns.slice(1))}</tr>`
  })
  return tableHtml(`${headsHtml(columns)}${lines.join('')}`, { endsInWords: false })
}

function moreHtml({ title, columns, rows, notes }: MoreColumns): string {
  const lines = rows.map((cells) => `<tr>${cellsHtml(cells, columns)}</tr>`)
  const table = tableHtml(`${headsHtml(columns)}${lines.join('')}`, { endsInWords: true })
  return `<details><summary>${escaped(title)}</summary>${table}${notesHtml(notes).join('')}</details>`
}

function tableHtml(rows: string, { endsInWords }: { readonly endsInWords: boolean }): string {
  return `<div class="wide"><table${endsInWords ? ' class="words"' : ''}>${rows}</table></div>`
}

function groupsHtml(groups: readonly ColumnGroup[], columns: number): string {
  if (groups.length === 0) return ''
  const heads = groups.map(({ title, columns: count }) => `<th colspan="${count}">${escaped(title)}</th>`)
  const rest = columns - 1 - groups.reduce((sum, group) => sum + group.columns, 0)
  return `<tr><td></td>${heads.join('')}${'<td></td>'.repeat(rest)}</tr>`
}

function headsHtml(columns: readonly string[]): string {
  return `<tr>${columns.map((column) => `<th scope="col">${escaped(column)}</th>`).join('')}</tr>`
}

function cellsHtml(cells: readonly string[], heads: readonly string[]): string {
  return cells.map((cell, at) => `<td data-head="${escaped(heads[at] ?? '')}">${escaped(cell)}</td>`).join('')
}

function notesHtml(notes: readonly string[]): string[] {
  return notes.map((note) => `<p class="note">${escaped(note)}</p>`)
}
