/** Which sources count for a replica that catches up on moving keys. */
import { expect, test } from 'vitest'
import { setOf } from '../../../../src/core/model/membership/member-set.ts'
import { membershipFor } from '../../../../src/core/model/membership/membership.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { AcceptorReport, Announced } from '../../../../src/core/protocol/message.ts'
import { MovingKeys } from '../../../../src/core/recovery/moving-keys.ts'
import { RangeCatchUp } from '../../../../src/core/recovery/range-catch-up.ts'
import { added, copying, bootstrapped, joint } from '../layouts.ts'

const AP: KeyspaceDefinition = { name: 'ap', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'lww' }
const CP: KeyspaceDefinition = { ...AP, name: 'cp', mode: 'cp', conflicts: 'registers' }
const [A, B, C, D] = [0, 1, 2, 3]
const LAYOUT = joint(copying(added(bootstrapped('abc'), 'd'), { holders: [B, C, D], voters: [B, C, D] }))
const KNOWN = 77
/** The last announcement before the move. */
const LAST_ID = 10

/** Its bound tells whose it is. */
function reportOf(member: number, abstains: readonly number[] = []): AcceptorReport {
  return { abstains, kept: 0, recoveryEpochs: [], boots: [], bound: member, revision: 0, forgottenAt: 0 }
}

class Bench {
  readonly catchUp: RangeCatchUp
  readonly #index: number
  #id = LAST_ID

  constructor(index = D) {
    this.#index = index
    this.catchUp = new RangeCatchUp({ index, membership: membershipFor(LAYOUT), definitionsHash: () => KNOWN }, LAST_ID)
  }

  answer(peer: number, said: Partial<Announced> = {}): this {
    const before = { incarnation: 0, run: 0, bootCounter: 0 }
    const usual = { id: ++this.#id, before, incarnation: 1, whole: true, known: KNOWN, acceptor: reportOf(peer) }
    this.catchUp.answered({ ...usual, ...said } as Announced, peer, { incarnation: 5, nowMs: this.#id })
    return this
  }

  session(peer: number): this {
    this.catchUp.sessionCompleted({ peer, sequence: 1, beganAtMs: this.#id, nextId: this.#id + 1 })
    return this
  }

  /** An answer, a session, and the answer that confirms it. */
  copy(peer: number, said: Partial<Announced> = {}): this {
    return this.answer(peer, said).session(peer).answer(peer, said)
  }

  /** The members whose reports count. */
  result(
    definitions: readonly KeyspaceDefinition[],
    isInSync = true,
    reached = [A, B, C, D],
  ): readonly number[] | undefined {
    const own = { reached: setOf(reached), isInSync, report: reportOf(this.#index) }
    return this.catchUp.resultFor(new MovingKeys(definitions, LAYOUT), own)?.map(({ bound }) => bound)
  }
}

test('sessions with two of three old replicas: suffice, and a third that has only answered does not count', () => {
  const bench = new Bench().copy(A).answer(C)
  expect(bench.result([AP])).toBeUndefined()
  expect(bench.copy(B).result([AP, CP])).toEqual([A, B, D])
})

test('a session: counts once the next answer shows the same incarnation', () => {
  const bench = (): Bench => new Bench().copy(A).answer(B).session(B)
  expect(bench().result([AP])).toBeUndefined()
  expect(bench().answer(B, { incarnation: 2 }).result([AP])).toBeUndefined()
})

test.for([
  [LAST_ID, undefined],
  [LAST_ID + 1, [A, B, D]],
] as const)('a session after the answer %d: counts only if that was asked for during the move', ([id, result]) => {
  expect(new Bench().copy(A).answer(B, { id }).session(B).answer(B).result([AP])).toEqual(result)
})

test('a source that recovers: counts only together with all others', () => {
  const bench = new Bench().copy(A).copy(B, { whole: false })
  expect(bench.result([AP])).toBeUndefined()
  expect(bench.copy(C, { whole: false }).result([AP])).toEqual([A, B, C, D])
})

test('a replica that stays: is a source of its own while it is in sync', () => {
  const bench = new Bench(B).copy(A)
  expect([bench.result([AP], true), bench.result([AP], false)]).toEqual([[A, B], undefined])
})

test.for<readonly [string, Partial<Announced>]>([
  ['does not vote in the keyspace', { acceptor: reportOf(B, [definitionFingerprint(CP)]) }],
  ['knows other keyspaces', { known: KNOWN + 1 }],
])('an acceptor that %s: does not seal it', ([, said]) => {
  expect(new Bench().copy(A).copy(B, said).answer(C).result([CP])).toBeUndefined()
})

test('without keyspaces: a majority of the voters still has to know of none', () => {
  const bench = new Bench().answer(A).answer(B, { known: KNOWN + 1 })
  expect(bench.result([])).toBeUndefined()
  expect(bench.answer(B).result([])).toEqual([D])
})

test('sessions: are asked of other sources that have answered, until one is complete', () => {
  const bench = new Bench(B).answer(B).answer(D)
  const pending = (): readonly number[] => bench.catchUp.pendingSources(setOf([A, B, C]))
  expect(pending()).toEqual([])
  bench.answer(A).answer(C)
  expect(pending()).toEqual([A, C])
  bench.session(A)
  expect(pending()).toEqual([C])
  bench.answer(A)
  expect(pending()).toEqual([C])
})

test('a replica that has ordered updates so far: is waited for while it is reached', () => {
  const [bench, siblings] = [new Bench().copy(A).copy(B), { ...AP, conflicts: 'siblings' } as const]
  expect([bench.result([siblings]), bench.result([siblings], true, [A, B, D])]).toEqual([undefined, [A, B, D]])
  expect(bench.copy(C).result([siblings])).toEqual([A, B, C, D])
})
