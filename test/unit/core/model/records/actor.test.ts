/** The actors of an incarnation. */
import { expect, test } from 'vitest'
import { actorOf, ACTORS, hasDotsOf, ordinalOf } from '../../../../../src/core/model/records/actor.ts'

test.for([1, 77, 2 ** 52 - 1])(
  'the actors of incarnation %d: differ, and each leads back to its ordinal',
  (incarnation) => {
    const ordinals = Array.from({ length: ACTORS }, (_, ordinal) => ordinal)
    const actors = ordinals.map((ordinal) => actorOf(incarnation, ordinal))
    expect([actors[0], new Set(actors).size, Math.max(...actors) < 2 ** 52]).toEqual([incarnation, ACTORS, true])
    expect(actors.map((actor) => ordinalOf(actor, incarnation))).toEqual(ordinals)
  },
)

test.for([
  ['of another incarnation', 78, 77],
  ['of another incarnation with the same low bits', 77 + 2 ** 32, 77],
  ['that a restore has renamed', 77 + 2 ** 52, 77],
  ['that is the first of the renamed ones', 2 ** 52, 2 ** 43],
] as const)('an actor %s: has no ordinal', ([, actor, incarnation]) => {
  expect(ordinalOf(actor, incarnation)).toBe(-1)
})

test.for<readonly [string, readonly number[], boolean]>([
  ['of the first actor', [77, 1], true],
  ['of a later actor', [5, 1, actorOf(77, 3), 1], true],
  ['of others, with the incarnation as a counter', [5, 77], false],
])('a context with dots %s: has dots of the incarnation, or not', ([, pairs, has]) => {
  expect([hasDotsOf({ vector: pairs, cloud: [] }, 77), hasDotsOf({ vector: [], cloud: pairs }, 77)]).toEqual([has, has])
})
