/**
 * Mutants that nobody chose: all places of some files at which a condition can be fixed, a bound moved or a statement left out,
 * and a sample of them. A place keeps its name, and so its chance, while its file changes around it.
 */
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import path from 'node:path'
import { parseSync, Visitor, type Expression, type Span } from 'oxc-parser'
import type { Area } from './areas.ts'

export interface Drawn extends Span {
  readonly name: string
  /** Below `src`. */
  readonly file: string
  readonly line: number
  /** What is changed, for people. */
  readonly change: string
  /** The code with a switch: `mutate` gives its second argument, or the third if this mutant is on. */
  readonly switched: string
}

const BOUNDS: Readonly<Record<string, string>> = { '<': '<=', '<=': '<', '>': '>=', '>=': '>' }

const CHECK = /^(invariant|checkCounter|checkBallots|checkFreed)\(/

function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 8)
}

function placesIn(file: string, text: string, mayUnsetFields: boolean): Drawn[] {
  const places: Drawn[] = []
  const spared: Span[] = []
  const seen = new Map<string, number>()
  const code = ({ start, end }: Span): string => text.slice(start, end)
  const add = ({ start, end }: Span, how: string, switched: (name: string) => string): void => {
    const change = `${code({ start, end }).replaceAll(/\s+/g, ' ')} → ${how}`
    seen.set(change, (seen.get(change) ?? 0) + 1)
    const name = hashOf(`${file} ${change} ${seen.get(change)}`)
    const line = text.slice(0, start).split('\n').length
    places.push({ name, file, line, start, end, change, switched: switched(`'${name}'`) })
  }
  const fix = (test: Expression, value: boolean): void =>
    add(test, `${value}`, (name) => `mutate(${name}, (${code(test)}), ${value})`)
  const branch = ({ test }: { readonly test: Expression }): void => [true, false].forEach((value) => fix(test, value))
  new Visitor({
    IfStatement: branch,
    ConditionalExpression: branch,
    LogicalExpression: ({ operator, left, right }) => {
      const tests = [left, right].filter(({ type }) => type === 'BinaryExpression' || type === 'UnaryExpression')
      if (operator !== '??') for (const test of tests) fix(test, operator === '&&')
    },
    BinaryExpression: (node) => {
      const other = BOUNDS[node.operator]
      const both = (name: string): string => `(a, b) => mutate(${name}, a ${node.operator} b, a ${other} b)`
      if (other !== undefined)
        add(node, other, (name) => `applyBound(${both(name)}, ${code(node.left)}, ${code(node.right)})`)
    },
    MethodDefinition: ({ kind, value }) => {
      if (kind !== 'constructor' || mayUnsetFields) return
      spared.push(...(value.body?.body ?? []).filter((node) => /^this\.#?\w+ = /.test(code(node))))
    },
    ExpressionStatement: (node) => {
      if (CHECK.test(code(node))) spared.push(node)
      if (!code(node).startsWith('super('))
        add(node, 'nothing', (name) => `{ if (mutate(${name}, true, false)) ${code(node)} }`)
    },
  }).visit(parseSync(file, text).program)
  return places.filter((place) => !spared.some(({ start, end }) => start <= place.start && place.end <= end))
}

/** Every place of the area. A check of an invariant changes nothing while the rest is right, so it is none. */
export function placesOf(tree: string, { sources, isLenient }: Area): readonly Drawn[] {
  const folder = path.join(tree, 'src')
  const filesAt = (name: string): readonly string[] =>
    statSync(path.join(folder, name)).isDirectory()
      ? readdirSync(path.join(folder, name)).flatMap((inner) => filesAt(`${name}/${inner}`))
      : [name].filter((file) => file.endsWith('.ts'))
  return sources.flatMap(({ paths, lines = /^/ }) =>
    paths.flatMap(filesAt).flatMap((file) => {
      const text = readFileSync(path.join(folder, file), 'utf8')
      const textOfLines = text.split('\n')
      return placesIn(file, text, isLenient === true).filter(({ line }) => lines.test(textOfLines[line - 1] ?? ''))
    }),
  )
}

/** The places that come first in the seed's order, without those that overlap an earlier one. Seed 0 orders by name. */
export function draw(tree: string, area: Area, seed = 0): readonly Drawn[] {
  const turnOf = ({ name }: Drawn): string => (seed === 0 ? name : hashOf(`${seed} ${name}`))
  const sample: Drawn[] = []
  for (const place of placesOf(tree, area).toSorted((a, b) => (turnOf(a) < turnOf(b) ? -1 : 1))) {
    const overlaps = ({ file, start, end }: Drawn): boolean =>
      file === place.file && start < place.end && place.start < end
    if (sample.length < area.count && !sample.some(overlaps)) sample.push(place)
  }
  return sample
}

const SWITCH = `
function mutate(name, usual, mutated) { return globalThis.mutate?.(name, usual, mutated) ?? usual }
function applyBound(compare, a, b) { return compare(a, b) }
`

/** The text of a file with the switches of its mutants. */
export function withSwitches(text: string, mutants: readonly Drawn[]): string {
  const lastFirst = mutants.toSorted((a, b) => b.start - a.start)
  return (
    lastFirst.reduce((all, { start, end, switched }) => all.slice(0, start) + switched + all.slice(end), text) + SWITCH
  )
}
