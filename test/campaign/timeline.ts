/**
 * Who knew what when: one column for each process, one row for each thing that it learned or that was done to it.
 */
import type { Noted } from './storm.ts'

const COLUMN = 34

export function drawTimeline(notes: readonly Noted[]): string {
  const columns = [...new Set(notes.map(({ who }) => who))].toSorted()
  const startMs = notes[0]?.atMs ?? 0
  const head = `${'ms'.padStart(7)}  ${columns.map((who) => who.padEnd(COLUMN)).join('')}`
  const rows = notes.flatMap(({ atMs, who, what }) => {
    const before = ' '.repeat(columns.indexOf(who) * COLUMN)
    const [first = '', ...more] = linesOf(what)
    const time = (atMs - startMs).toFixed(0).padStart(7)
    return [`${time}  ${before}${first}`, ...more.map((line) => `${' '.repeat(9)}${before}  ${line}`)]
  })
  return [head, ...rows].map((row) => row.trimEnd()).join('\n')
}

/** Wrapped between words, so that no text runs into the next column. */
function linesOf(text: string): string[] {
  const lines = ['']
  for (const word of text.split(' ')) {
    const longer = `${lines.at(-1)} ${word}`.trimStart()
    if (longer.length < COLUMN - 3) lines[lines.length - 1] = longer
    else lines.push(word)
  }
  return lines.filter((line) => line !== '')
}
