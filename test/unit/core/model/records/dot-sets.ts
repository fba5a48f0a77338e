/**
 * Causal contexts the dumb way: a set with one string for each dot that was seen.
 *
 * The oracle of the tests of causal contexts, and what they draw examples with.
 */
import * as fc from 'fast-check'
import type { CausalContext } from '../../../../../src/core/model/records/causal-context.ts'

/** `actor:counter` of each dot. */
export type DotSet = ReadonlySet<string>

export interface Dot {
  readonly actor: number
  readonly counter: number
}

export function dotName({ actor, counter }: Dot): string {
  return `${actor}:${counter}`
}

/** Every dot that two lists of pairs stand for, canonical or not. */
export function dotsOf({ vector, cloud }: CausalContext): DotSet {
  const dots = new Set<string>()
  for (let i = 0; i < vector.length; i += 2) {
    for (let counter = 1; counter <= (vector[i + 1] as number); counter++) dots.add(`${vector[i]}:${counter}`)
  }
  for (let i = 0; i < cloud.length; i += 2) {
    const counter = cloud[i + 1] as number
    const first = counter < 0 ? (cloud[i - 1] as number) : counter
    for (let dot = first; dot <= Math.abs(counter); dot++) if (dot !== 0) dots.add(`${cloud[i]}:${dot}`)
  }
  return dots
}

/** The one canonical form of a set, found by counting up from 1. */
export function canonicalOf(dots: DotSet): CausalContext {
  const parsed = [...dots].map((name) => name.split(':').map(Number) as [number, number])
  const vector: number[] = []
  const cloud: number[] = []
  for (const actor of [...new Set(parsed.map(([of]) => of))].toSorted((a, b) => a - b)) {
    let upTo = 0
    while (dots.has(`${actor}:${upTo + 1}`)) upTo++
    if (upTo > 0) vector.push(actor, upTo)
    const beyond = parsed.filter(([of, counter]) => of === actor && counter > upTo).map(([, counter]) => counter)
    const isLike = (counter: number, by: number): boolean => beyond.includes(counter + by)
    for (const counter of beyond.toSorted((a, b) => a - b)) {
      // Of three or more that follow each other, those in the middle are left out, and the last has a minus sign.
      const isBetween = isLike(counter, -1) && isLike(counter, 1)
      const isLast = isLike(counter, -2) && isLike(counter, -1)
      if (!isBetween) cloud.push(actor, isLast ? -counter : counter)
    }
  }
  return { vector, cloud }
}

/** Small actors and counters, so that contexts overlap, touch and leave gaps. */
export const anyDot: fc.Arbitrary<Dot> = fc.record({
  actor: fc.integer({ min: 1, max: 4 }),
  counter: fc.integer({ min: 1, max: 8 }),
})

export const anyDotSet: fc.Arbitrary<DotSet> = fc
  .array(anyDot, { maxLength: 16 })
  .map((dots) => new Set(dots.map(dotName)))

export const anyContext: fc.Arbitrary<CausalContext> = anyDotSet.map(canonicalOf)

/** Lists of pairs as a stranger might send them: in any order, doubled, with counters of 0. */
export const anyPairs: fc.Arbitrary<CausalContext> = fc.record({
  vector: fc
    .array(fc.tuple(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 0, max: 6 })))
    .map((pairs) => pairs.flat()),
  cloud: fc
    .array(fc.tuple(fc.integer({ min: 1, max: 4 }), fc.integer({ min: 0, max: 6 })))
    .map((pairs) => pairs.flat()),
})
