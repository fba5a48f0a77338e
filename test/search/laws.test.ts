/** The judge of the search reports histories that break a law, and accepts the nearest ones that do not. */
import { expect, test } from 'vitest'
import { lostAmong, type CartUpdate } from './cart.ts'
import { drawPlan } from './draw.ts'
import type { Operation } from './history.ts'
import { KeyLaw, strengthOf } from './kept.ts'
import { pairsIn } from './kinds.ts'
import type { Fate } from './ledger.ts'
import { judgeLock, judgeRegister } from './one.ts'
import type { Level, MapPlan, Plan } from './plan.ts'
import { shrink } from './shrink.ts'
import { isMet } from './levels.ts'

function call(atMs: number, fields: Partial<Operation>): Operation {
  const usual = {
    kind: 'get',
    by: 'pod',
    cluster: 0,
    map: 'p',
    key: 'k',
    level: undefined,
    value: undefined,
    outcome: 'ok',
  } as const
  return { ...usual, beganAtMs: atMs, endedAtMs: atMs + 5, ...fields }
}

function lawOf(writes: readonly Operation[], harm: Partial<Fate> = {}): KeyLaw {
  const fate = {
    keepers: new Set(['a']),
    copies: 1,
    isDurable: true,
    losses: 0,
    destroyedAtMs: Infinity,
    outvotedAtMs: Infinity,
    replaced: [],
    ...harm,
  }
  const plan = { maps: { p: { mode: 'ap' } } } as const
  const fates = new Map(writes.map((write) => [write, fate]))
  return new KeyLaw(
    { plan, fates, hasWrongClocks: false, wasCalm: () => true, exceptions: new Set() },
    { map: 'p', key: 'k' },
  )
}

const SET = call(10, { kind: 'set', value: 'x' })
const WEAK = { ...SET, level: 'one' }
const DELETE = call(20, { kind: 'delete', value: null })
const IN_DOUBT = { outcome: 'unknown', endedAtMs: Infinity } as const

test.for<[Partial<MapPlan>, Level | undefined, boolean, boolean]>([
  [{}, undefined, true, true],
  [{}, 'one', false, false],
  [{ level: 'one' }, 'all', true, true],
  [{ n: 5, r: 2, w: 3 }, undefined, false, true],
  [{ n: 3, r: 1, w: 3 }, 'one', true, false],
  [{ write: 'a and (b or c)' }, 'two', false, false],
  [{ sloppy: true }, undefined, true, false],
])('strength: the map %j at level %s', ([map, level, reads, writes]) => {
  expect(strengthOf({ mode: 'ap', ...map }, { kind: 'get', level })).toEqual({ reads, writes })
})

test.for<[string, Operation[], Partial<Fate>, number, string?]>([
  ['a strict write', [SET], {}, 1, 'seen/absent'],
  ['a write at one', [WEAK], {}, 1],
  ['a write in doubt', [{ ...SET, ...IN_DOUBT }], {}, 0],
  ['a write whose disks were destroyed', [SET], { destroyedAtMs: 20 }, 0],
  ['a write of which a copy was rolled back', [SET], { outvotedAtMs: 20 }, 1],
  ['a delete in doubt', [SET, { ...DELETE, ...IN_DOUBT }], {}, 0],
  ['a refused delete', [SET, { ...DELETE, outcome: 'none' }], {}, 1, 'seen/absent'],
  ['a write that follows a delete', [DELETE, call(30, { value: 'y' })], {}, 1, 'seen/absent'],
  ['an update that follows a delete', [DELETE, call(30, { kind: 'update', value: 'y' })], {}, 1, 'seen/absent'],
  [
    'an update that follows a weak delete',
    [{ ...DELETE, level: 'one' }, call(30, { kind: 'update', value: 'y' })],
    {},
    1,
  ],
  [
    'an update of a set that follows a weak delete',
    [
      { ...DELETE, level: 'one' },
      call(30, { kind: 'set', value: 'x', level: 'one' }),
      call(40, { kind: 'update', value: 'y', seen: ['x'] }),
    ],
    {},
    2,
    'seen/absent',
  ],
  [
    'an update long after a weak delete',
    [call(-2_000, { kind: 'delete', value: null, level: 'one' }), call(30, { kind: 'update', value: 'y' })],
    {},
    1,
    'seen/absent',
  ],
  ['two concurrent writes', [SET, { ...SET, value: 'y' }], {}, 2, 'seen/absent'],
])('kept: an empty key after %s', ([, writes, harm, missing, kind]) => {
  const law = lawOf(writes, harm)
  expect([law.missing(() => false).length, law.judge(call(50, { seen: [] }))?.kind]).toEqual([missing, kind])
})

test('kept: a value is reported after a delete that has seen it, and after a refused write', () => {
  const read = call(50, { seen: ['x'] })
  expect(lawOf([SET, DELETE]).returned(read)?.kind).toBe('kept/returned')
  expect(lawOf([WEAK, DELETE]).returned(read)).toBeUndefined()
  expect(lawOf([WEAK, DELETE], { replaced: [WEAK] }).returned(read)?.kind).toBe('kept/returned')
  expect(lawOf([{ ...SET, outcome: 'none' }]).judge(read)?.kind).toBe('kept/invented')
})

const SECOND = call(20, { kind: 'set', value: 'y' })

test.for<[string, Operation[], Partial<Operation>, string?]>([
  ['a strict write has replaced', [SET, SECOND], {}, 'seen/stale'],
  ['a strict delete has removed', [SET, DELETE], {}, 'seen/stale'],
  ['hides the later one among the siblings', [SET, SECOND], { seen: ['x', 'y'], shown: ['x'] }, 'seen/stale'],
  ['a write at one has followed', [SET, { ...SECOND, level: 'one' }], {}],
  ['a write in doubt has followed', [SET, { ...SECOND, ...IN_DOUBT }], {}],
  ['a concurrent write has met', [SET, { ...SECOND, beganAtMs: 12 }], {}],
  ['was replaced while the read was open', [SET, SECOND], { beganAtMs: 22 }],
  ['was replaced before a read at one', [SET, SECOND], { level: 'one' }],
])('seen: a read returns a value that %s', ([, writes, read, kind]) => {
  expect(lawOf(writes).judge(call(50, { seen: ['x'], ...read }))?.kind).toBe(kind)
})

const update = (beganAtMs: number, parent?: number, isStrict = true): CartUpdate => ({
  isStrict,
  beganAtMs,
  endedAtMs: beganAtMs + 5,
  parent,
})

test.for<[string, CartUpdate[], { number: number; hasRival: boolean }[]]>([
  ['follow each other', [update(0), update(10, 0), update(20, 1)], []],
  ['read the same value at once', [update(0), update(10, 0), update(12, 0)], [{ number: 1, hasRival: true }]],
  ['miss an earlier one', [update(0), update(10, 0), update(20, 0)], [{ number: 1, hasRival: false }]],
  ['give way to a weak one', [update(0), update(10, 0), update(12, 0, false)], [{ number: 1, hasRival: false }]],
  ['leave a weak one out', [update(0), update(10, 0, false), update(20, 0)], []],
  ['leave one in doubt out', [update(0), { ...update(10, 0), endedAtMs: Infinity }, update(20, 0)], []],
])('seen: updates that %s', ([, updates, lost]) => {
  expect(lostAmong(updates, 2)).toEqual(lost)
})

test('one: a seat that is sold twice is reported', () => {
  const sale = (atMs: number, value: string): Operation => call(atMs, { kind: 'setIfAbsent', value, seen: [] })
  expect(judgeRegister([sale(10, 'x'), sale(20, 'y')], Infinity)?.kind).toBe('one/linearizable')
  expect(judgeRegister([sale(10, 'x'), { ...sale(20, 'y'), outcome: 'declined' }], Infinity)).toBeUndefined()
  expect(judgeRegister([{ ...sale(10, 'x'), ...IN_DOUBT }, sale(20, 'y')], Infinity)).toBeUndefined()
})

test.for<[number, number, string?]>([
  [10, 2],
  [9, 2, 'one/lock'],
  [10, 1, 'one/token'],
])('one: a second holder from %i ms with token %i', ([beganAtMs, token, kind]) => {
  const first = { by: 'a', cluster: 0, token: 1, beganAtMs: 0, endedAtMs: 10 }
  expect(judgeLock([first, { by: 'b', cluster: 0, token, beganAtMs, endedAtMs: 20 }])?.kind).toBe(kind)
})

test.for<[Partial<MapPlan>, 'read' | 'write', string, boolean]>([
  [{}, 'read', 'ab', true],
  [{}, 'write', 'a', false],
  [{ r: 3, w: 1 }, 'write', 'c', true],
  [{ r: 3, w: 1 }, 'read', 'ab', false],
  [{ r: 3, w: 1, level: 'one' }, 'read', 'a', true],
  [{ write: 'a and b or c' }, 'write', 'ab', true],
  [{ write: 'a and b or c' }, 'read', 'ab', false],
  [{ level: 'local-quorum' }, 'write', 'ab', true],
  [{ level: 'local-quorum' }, 'write', 'ac', false],
  [{ level: 'each-quorum' }, 'write', 'ab', false],
])('served: the map %j for a %s with %s up', ([map, side, up, isQuorum]) => {
  const copies = ['a', 'b', 'c'].map((id) => ({ id, zone: id === 'c' ? 'us' : 'eu', isUp: up.includes(id) }))
  expect(isMet({ mode: 'ap', ...map }, { kind: 'get', level: undefined, side, zone: 'eu' }, copies)).toBe(isQuorum)
})

test('kinds: meet only at the same time', () => {
  const pairs = pairsIn([
    { kinds: ['cut'], fromMs: 0, toMs: 5_000 },
    { kinds: ['set'], fromMs: 3_000, toMs: 3_000 },
    { kinds: ['get'], fromMs: 9_000, toMs: 9_000 },
  ])
  expect(pairs).toEqual(['set + set', 'get + get', 'cut + set', 'cut + cut'])
})

test('shrinking: leaves only what the failure needs', async () => {
  const fails = async (plan: Plan): Promise<boolean> =>
    plan.style === 'overlapping' && plan.steps.some((step) => 'keys' in step && step.keys.includes('p0003'))
  expect(await shrink(drawPlan(1), '', fails)).toMatchObject({ setting: { pods: 1 }, steps: [{ keys: ['p0003'] }] })
})
