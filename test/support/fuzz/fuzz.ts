/**
 * Fuzzes a parser with valid inputs that are mutated, nested and repeated. Each input has to give a result or a coded error, and
 * both the processor time and the size of the result have to follow the size of the input.
 *
 * A test that calls `fuzz` needs a process of its own, since some machines tell only the processor time of a whole process.
 */
import { types } from 'node:util'
import { createContext, Script } from 'node:vm'
import * as fc from 'fast-check'
import { threadMs } from '../../../bench/harness/thread-time.ts'
import { collectGarbage } from '../garbage.ts'
import { holds } from '../property.ts'

/** Puts a part inside itself, so many levels deep. */
export type Nesting = (part: Buffer, depth: number) => Buffer

export interface Parser {
  readonly valid: fc.Arbitrary<Uint8Array | string>
  /** Pieces of its syntax, which mutations insert. */
  readonly words?: readonly (Uint8Array | string)[]
  readonly nestings?: readonly Nesting[]
  /** The largest input that is worth a try. */
  readonly bytesMax?: number
  /** The time that it may take besides that for each byte, if it has a search with a fixed limit. */
  readonly searchMs?: number
  /** Returns `undefined` if it refuses the input without an error. */
  readonly parse: (input: Buffer) => unknown
  /** Whether an error is one of its refusals. By default those have a code of quorate. */
  readonly refuses?: (error: unknown) => boolean
}

export interface Figures {
  inputs: number
  accepted: number
  slowest: { readonly ms: number; readonly bytes: number }
}

const BYTES_MAX = 2 ** 20
/** Below this size a pause of the engine outweighs the parser, so only `ENDLESS_MS` applies. */
const TIMED_BYTES_MIN = 100_000
/** Some ten times what a sound parser takes. A quadratic one exceeds it at every size that is timed. */
const MS_PER_BYTE = 0.002
const FIXED_MS = 25
/** The parts and characters of a result, for each byte of the input. */
const RESULT_PER_BYTE = 16
const RESULT_FIXED = 1_000
/** The compiler and the garbage collector also take time, so an input counts with the best of its tries. */
const TRIES = 3
/** An exponential parser would never return. */
const ENDLESS_MS = 20_000

type Change = (input: Buffer) => Buffer

/** Throws with the smallest input that is found to break a rule. */
export async function fuzz(parser: Parser, numRuns: number): Promise<Figures> {
  const figures: Figures = { inputs: 0, accepted: 0, slowest: { ms: 0, bytes: 0 } }
  const inputs = fc.tuple(parser.valid, fc.array(changesOf(parser), { maxLength: 3 })).map(([valid, changes]) => {
    let input: Buffer = Buffer.from(valid)
    for (const change of changes) input = change(input).subarray(0, parser.bytesMax ?? BYTES_MAX)
    return new Input(input)
  })
  const property = fc.property(inputs, async ({ bytes }) => {
    const { ms, result } = await bestTry(parser, bytes)
    if (sizeOf(result, RESULT_FIXED + RESULT_PER_BYTE * bytes.length) === Infinity)
      throw new Error(`${bytes.length} bytes give a far larger result`)
    figures.inputs++
    if (result !== undefined) figures.accepted++
    if (ms > figures.slowest.ms) figures.slowest = { ms, bytes: bytes.length }
  })
  await holds(property, { numRuns, endOnFailure: true })
  return figures
}

/** Prints only its beginning, since it can have a megabyte. */
class Input {
  readonly bytes: Buffer

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }

  [fc.toStringMethod](): string {
    return `${this.bytes.length} bytes: ${JSON.stringify(this.bytes.toString('latin1', 0, 400))}`
  }
}

function changesOf({ words = [], nestings = [], bytesMax = BYTES_MAX }: Parser): fc.Arbitrary<Change> {
  /** Each order of magnitude is as likely as any other. */
  const counts = fc.noBias(fc.integer({ min: 4, max: 80 })).map((quarters) => Math.round(2 ** (quarters / 4)))
  const places = fc.noBias(fc.nat(2 ** 20))
  const parts = fc.oneof(
    fc.tuple(fc.oneof(fc.constant(0), places), fc.oneof(fc.nat(8), fc.nat(200), fc.constant(Infinity))).map(anyPart),
    places.map(literalPart),
  )
  const replacing = (replacements: fc.Arbitrary<Change>): fc.Arbitrary<Change> =>
    fc.tuple(parts, replacements).map(([partOf, replace]) => (input) => {
      const [from, to] = partOf(input)
      return Buffer.concat([input.subarray(0, from), replace(input.subarray(from, to)), input.subarray(to)])
    })
  const pieces = fc
    .oneof(fc.uint8Array({ maxLength: 8 }), ...words.map((word) => fc.constant(word)))
    .map((piece) => Buffer.from(piece))
  const repeated = (part: Buffer, count: number): Buffer =>
    part.length === 0 ? part : Buffer.alloc(Math.min(count * part.length, bytesMax / 2), part)
  const mutations = pieces.map((piece) => () => piece)
  const repetitions = counts.map((count) => (part: Buffer) => repeated(part, count))
  const floods = fc.tuple(pieces, counts).map(([piece, count]) => {
    return (part: Buffer) => Buffer.concat([repeated(piece, count), part])
  })
  const nested = nestings.map((nest) => counts.map((depth) => (part: Buffer) => nest(part, Math.min(depth, 50_000))))
  return fc.oneof(...[mutations, repetitions, floods, ...nested].map(replacing), ...nested)
}

type PartOf = (input: Buffer) => readonly [from: number, to: number]

function anyPart([place, length]: readonly [number, number]): PartOf {
  return (input) => [place % (input.length + 1), (place % (input.length + 1)) + length]
}

/** A string, a word or a number. In most syntaxes, what is nested in its place is still valid. */
function literalPart(place: number): PartOf {
  return (input) => {
    const literals = [...input.toString('latin1', 0, 1_000).matchAll(/"[^"]*"|:?\w+/g)]
    const { index = 0, 0: text = '' } = literals[place % literals.length] ?? {}
    return [index, index + text.length]
  }
}

/** The nesting of a syntax with brackets. */
export function between(opening: Uint8Array | string, closing: Uint8Array | string = ''): Nesting {
  const times = (piece: Buffer, depth: number): Buffer =>
    piece.length === 0 ? piece : Buffer.alloc(depth * piece.length, piece)
  return (part, depth) => Buffer.concat([times(Buffer.from(opening), depth), part, times(Buffer.from(closing), depth)])
}

async function bestTry(parser: Parser, input: Buffer): Promise<{ readonly ms: number; readonly result: unknown }> {
  const budgetMs =
    input.length < TIMED_BYTES_MIN ? Infinity : FIXED_MS + (parser.searchMs ?? 0) + MS_PER_BYTE * input.length
  let bestMs = Infinity
  for (let tries = 0; tries < TRIES; tries++) {
    // A collection of what earlier inputs left goes on in steps, and would fall into all tries.
    if (tries === 1) collectGarbage()
    const beforeMs = threadMs()
    const result = await outcomeOf(parser, input)
    bestMs = Math.min(bestMs, threadMs() - beforeMs)
    if (bestMs <= budgetMs) return { ms: bestMs, result }
  }
  throw new Error(`${input.length} bytes take ${Math.round(bestMs)} ms, and may take ${Math.round(budgetMs)}`)
}

const watched: { work?: () => unknown } = createContext({})
const WORK = new Script('work()')

async function outcomeOf({ parse, refuses = hasCode }: Parser, input: Buffer): Promise<unknown> {
  try {
    watched.work = () => parse(input)
    const result: unknown = WORK.runInContext(watched, { timeout: ENDLESS_MS })
    return types.isPromise(result) ? await result : result
  } catch (error) {
    if (refuses(error)) return undefined
    throw error
  }
}

function hasCode(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown }
  return typeof code === 'string' && code.startsWith('QUORATE_') && code !== 'QUORATE_INVARIANT'
}

/** The parts and characters of a value as it would be printed, or `Infinity` if there are more than `sizeMax`. */
function sizeOf(value: unknown, sizeMax: number): number {
  let size = 0
  for (const left = [value]; left.length > 0;) {
    const next = left.pop()
    size += typeof next === 'string' ? next.length : ArrayBuffer.isView(next) ? next.byteLength : 1
    if (size > sizeMax) return Infinity
    if (typeof next !== 'object' || next === null || ArrayBuffer.isView(next)) continue
    const parts = Symbol.iterator in next ? (next as Iterable<unknown>) : Object.entries(next).flat()
    for (const part of parts) left.push(part)
  }
  return size
}
