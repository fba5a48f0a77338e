/** The evidence on which a process creates a cluster. */
import { expect, test } from 'vitest'
import {
  whyNotCreate,
  type CreationRules,
  type ProbedAddress,
  type Sighting,
} from '../../../../src/core/fleet/sighting.ts'

const RULES: CreationRules = {
  heartbeatMs: 1_000,
  silentMs: 10_000,
  size: undefined,
  whyJoinOnly: undefined,
  service: undefined,
  hasOwnAddress: false,
  mayListChange: false,
}

function sightingOf(answers: readonly ProbedAddress['answer'][], isExpected: boolean): Sighting {
  const probes = answers.map((answer, at) => {
    return { url: `ws://10.0.0.${at + 2}:7101`, answer, isExpected, isListed: true, sinceMs: 0, hasAnswered: false }
  })
  const nobody = {
    clusters: [],
    returning: [],
    hasTwin: false,
    searchers: { count: 0, ahead: [] },
    bootstrap: undefined,
  }
  return { site: 'ws://10.0.0.1:7101', isListed: true, listedAtMs: 0, problem: undefined, probes, ...nobody }
}

function createsAtSecond(sighting: Sighting, rules: Partial<CreationRules> = {}): number | undefined {
  return Array.from({ length: 600 }, (_, second) => second).find((second) => {
    return whyNotCreate(sighting, { ...RULES, ...rules }, 1_000 * second) === undefined
  })
}

test.for<[string, readonly ProbedAddress['answer'][], number | undefined]>([
  ['DNS', [], 3],
  ['DNS', ['searcher', 'searcher'], 3],
  ['DNS', ['searcher', 'closed'], 60],
  ['DNS', ['searcher', 'silence'], undefined],
  ['DNS', ['searcher', 'refusal'], undefined],
  ['a list', ['closed', 'closed'], 3],
  ['a list', ['searcher', 'silence'], 10],
  ['a list', ['silence', 'silence'], 60],
  ['a list', ['closed', 'refusal'], undefined],
])('addresses from %s that give %j: creates at second %s', ([source, answers, second]) => {
  expect(createsAtSecond(sightingOf(answers, source === 'DNS'))).toBe(second)
})

test('a size and a list: creates at once, unless another machine refuses the connection', () => {
  const elsewhere = sightingOf(['closed'], false)
  const sightings = [sightingOf(['searcher'], false), { ...elsewhere, site: 'ws://10.0.0.2:7102' }, elsewhere]
  expect(sightings.map((sighting) => createsAtSecond(sighting, { size: 1 }))).toEqual([0, 0, 3])
})

test('another machine refuses the connection: waits for three heartbeats, and for three seconds at least', () => {
  const sighting = sightingOf(['closed'], false)
  expect([100, 2_000].map((heartbeatMs) => createsAtSecond(sighting, { heartbeatMs }))).toEqual([3, 6])
})

test('a process that is not listed: creates only with a size and an address of its own', () => {
  const unlisted = { ...sightingOf(['searcher'], true), isListed: false }
  const service = 'shop:7101'
  const rules = [{ hasOwnAddress: true }, { size: 2, service }, { size: 2, service, hasOwnAddress: true }, { size: 2 }]
  expect(rules.map((one) => createsAtSecond(unlisted, one))).toEqual([undefined, undefined, 3, 3])
})
