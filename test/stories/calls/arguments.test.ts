/**
 * Nonsense as arguments: every public method refuses it at once, with an error that has a code, whatever getters and
 * proxies throw on the way.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { QuorateError, startLocalCluster, type LocalCluster } from '../../../src/index.ts'
import { listOf } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

let cluster: LocalCluster

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 1 })
  await Promise.all([keyspaces.ap().put('k', 1), keyspaces.cp().put('k', 1), keyspaces.led().put('k', 1)])
})

afterAll(() => cluster.close())

const keyspaces = {
  ap: () => cluster.store.keyspace('ap', { mode: 'ap' }),
  cp: () => cluster.store.keyspace('cp', { mode: 'cp' }),
  led: () => cluster.store.keyspace('led', { mode: 'cp', leader: true }),
  map: () => cluster.store.map('map', { mode: 'ap' }),
  cpMap: () => cluster.store.map('cp-map', { mode: 'cp' }),
}

function refuse(): never {
  throw new RangeError('it does not want to be looked at')
}

const TRAPS = ['get', 'has', 'ownKeys', 'getPrototypeOf', 'getOwnPropertyDescriptor'] as const

/** What is no text, no function, and no object with options either. */
const NONSENSE: readonly (readonly [string, unknown])[] = [
  ['null', null],
  ['a number', 7],
  ['a big integer', 7n],
  ['a symbol', Symbol('s')],
  ['true', true],
  ['a list', [1]],
  ['a proxy that throws', new Proxy({}, Object.fromEntries(TRAPS.map((trap) => [trap, refuse])))],
  ['a proxy that is revoked', revoked()],
]

function revoked(): unknown {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

const EMPTY = 'an object without a prototype'

/** Objects that cannot even be shown. */
const OBJECTS: readonly (readonly [string, unknown])[] = [
  [EMPTY, Object.create(null)],
  ['an object that cannot be shown', { toString: refuse, toJSON: refuse, [Symbol.toPrimitive]: refuse }],
]

type Call = (nonsense: never) => unknown

/** How a call with nonsense ends: the code and outcome of its error, or what came instead of one. */
async function endOf(call: Call, nonsense: unknown): Promise<string> {
  try {
    await call(nonsense as never)
    return 'it succeeded'
  } catch (error) {
    return error instanceof QuorateError ? `${error.code} ${error.outcome}` : 'it threw something without a code'
  }
}

const REFUSED = /^QUORATE_(?:INVALID_OPTION|LIMIT) none$/

const { ap, cp, led, map, cpMap } = keyspaces
const work = (): number => 1

const texts: Readonly<Record<string, Call>> = {
  'ap.get': (key) => ap().get(key),
  'ap.put': (key) => ap().put(key, 1),
  'ap.delete': (key) => ap().delete(key),
  'ap.update': (key) => ap().update(key, work),
  'ap.operation': (key) => ap().operation(key),
  'ap.getMany': (key) => ap().getMany([key]),
  'ap.putMany': (key) => ap().putMany([[key, 1]]),
  'ap.scan, prefix': (prefix) => listOf(ap().scan({ prefix })),
  'ap.scan, after': (after) => listOf(ap().scan({ after })),
  'cp.get': (key) => cp().get(key),
  'cp.put': (key) => cp().put(key, 1),
  'cp.delete': (key) => cp().delete(key),
  'cp.update': (key) => cp().update(key, work),
  'cp.operation': (key) => cp().operation(key),
  'cp.getMany': (key) => cp().getMany([key]),
  'cp.scan, prefix': (prefix) => listOf(cp().scan({ prefix })),
  'cp.scan, after': (after) => listOf(cp().scan({ after })),
  'led.put': (key) => led().put(key, 1),
  'map.get': (key) => map().get(key),
  'map.set': (key) => map().set(key, 1),
  'map.delete': (key) => map().delete(key),
  'map.update': (key) => map().update(key, work),
  'map.getMany': (key) => map().getMany([key]),
  'map.details': (key) => map().details(key),
  'map.entries, prefix': (prefix) => listOf(map().entries({ prefix })),
  'cpMap.get': (key) => cpMap().get(key),
  'cpMap.set': (key) => cpMap().set(key, 1),
  'cpMap.update': (key) => cpMap().update(key, work),
  'store.map': (name) => cluster.store.map(name),
  'store.keyspace': (name) => cluster.store.keyspace(name),
  'store.registered': (name) => cluster.store.registered(name),
  'store.adopt': (name) => cluster.store.adopt(name),
  'store.session': (token) => cluster.store.session(token),
  'store.campaign': (group) => cluster.store.campaign(group),
  'store.withLock': (name) => cluster.store.withLock(name, work),
  'store.observe': (group) => cluster.store.observe(group),
  'cluster.node': (id) => cluster.node(id),
  'cluster.kill': (id) => cluster.kill(id),
  'cluster.restart': (id) => cluster.restart(id),
  'cluster.partition, replica': (id) => cluster.partition([id]),
  'cluster.cut, from': (from) => cluster.cut({ from, to: 'a' }),
  'cluster.slow, to': (to) => cluster.slow({ from: 'a', to, delayMs: 1 }),
  'node.copy, keyspace': (name) => cluster.node('a').copy(name, 'k'),
  'node.copy, key': (key) => cluster.node('a').copy('ap', key),
}

const others: Readonly<Record<string, Call>> = {
  'ap.update, function': (change) => ap().update('k', change),
  'cp.update, function': (change) => cp().update('k', change),
  'led.update, function': (change) => led().update('k', change),
  'map.update, function': (change) => map().update('k', change),
  'map.getMany, keys': (keys) => map().getMany(keys),
  'map.setMany, entries': (entries) => map().setMany(entries),
  'cpMap.update, function': (change) => cpMap().update('k', change),
  'ap.with': (session) => ap().with(session),
  'ap.getMany, keys': (keys) => ap().getMany(keys),
  'cp.getMany, keys': (keys) => cp().getMany(keys),
  'ap.putMany, entries': (entries) => ap().putMany(entries),
  'store.withLock, work': (given) => cluster.store.withLock('l', given),
  'cluster.partition': (group) => cluster.partition(group),
  'cluster.cut': (link) => cluster.cut(link),
  'cluster.slow': (link) => cluster.slow(link),
}

const options: Readonly<Record<string, Call>> = {
  'ap.get': (given) => ap().get('k', given),
  'ap.put': (given) => ap().put('k', 1, given),
  'ap.delete': (given) => ap().delete('k', given),
  'ap.update': (given) => ap().update('k', work, given),
  'ap.getMany': (given) => ap().getMany(['k'], given),
  'ap.putMany': (given) => ap().putMany([['k', 1]], given),
  'ap.scan': (given) => listOf(ap().scan(given)),
  'cp.get': (given) => cp().get('k', given),
  'cp.put': (given) => cp().put('k', 1, given),
  'cp.delete': (given) => cp().delete('k', given),
  'cp.update': (given) => cp().update('k', work, given),
  'cp.getMany': (given) => cp().getMany(['k'], given),
  'cp.scan': (given) => listOf(cp().scan(given)),
  'led.get': (given) => led().get('k', given),
  'led.update': (given) => led().update('k', work, given),
  'map.get': (given) => map().get('k', given),
  'map.set': (given) => map().set('k', 1, given),
  'map.delete': (given) => map().delete('k', given),
  'map.update': (given) => map().update('k', work, given),
  'map.getMany': (given) => map().getMany(['k'], given),
  'map.setMany': (given) => map().setMany([['k', 1]], given),
  'map.entries': (given) => listOf(map().entries(given)),
  'cpMap.get': (given) => cpMap().get('k', given),
  'cpMap.set': (given) => cpMap().set('k', 1, given),
  'cpMap.update': (given) => cpMap().update('k', work, given),
  'store.keyspace': (given) => cluster.store.keyspace('other', given),
  'store.campaign': (given) => cluster.store.campaign('g', given),
  'store.withLock': (given) => cluster.store.withLock('l', work, given),
  'node.repair': (given) => cluster.node('a').repair(given),
  'node.drain': (given) => cluster.node('a').drain(given),
}

/** Fields of options, none of which takes an object without fields or a list. */
const FIELDS: Readonly<Record<string, readonly string[]>> = {
  'ap.get': ['signal', 'timeoutMs', 'level', 'r', 'read', 'repair'],
  'ap.put': ['signal', 'timeoutMs', 'level', 'w', 'write', 'context', 'operation', 'ttlMs'],
  'ap.update': ['signal', 'timeoutMs', 'level', 'context', 'operation', 'ttlMs'],
  'ap.scan': ['signal', 'timeoutMs', 'level', 'prefix', 'after', 'limit'],
  'cp.get': ['signal', 'timeoutMs', 'level'],
  'cp.put': ['signal', 'timeoutMs', 'ifRevision', 'operation', 'fence'],
  'cp.update': ['signal', 'timeoutMs', 'operation', 'fence'],
  'cp.scan': ['signal', 'timeoutMs', 'prefix', 'after', 'limit'],
  'map.get': ['signal', 'timeoutMs', 'level', 'repair'],
  'map.set': ['signal', 'timeoutMs', 'level', 'ttlMs'],
  'map.update': ['signal', 'timeoutMs', 'level', 'ttlMs'],
  'cpMap.set': ['signal', 'timeoutMs', 'fence'],
  'cpMap.update': ['signal', 'timeoutMs', 'fence'],
  'store.keyspace': ['mode', 'n', 'r', 'w', 'read', 'write', 'conflicts', 'resolve', 'sloppy', 'repair', 'timeoutMs'],
  'store.campaign': ['leaseMs', 'onFence', 'fenceMs', 'signal'],
  'store.withLock': ['leaseMs', 'timeoutMs', 'signal'],
  'node.repair': ['onProgress', 'signal'],
  'node.drain': ['withinMs'],
}

describe.each([...NONSENSE, ...OBJECTS])('%s', (what, nonsense) => {
  test.each(Object.entries(texts))('as a text of %s: is refused', async (_name, call) => {
    expect(await endOf(call, nonsense)).toMatch(REFUSED)
  })
  // An object without fields has no entries to be set, and that is fine.
  const isEmpty = ([name]: readonly [string, Call]): boolean => what === EMPTY && name === 'map.setMany, entries'
  const wrong = Object.entries(others).filter((other) => !isEmpty(other))
  test.each(wrong)('for %s: is refused', async (_name, call) => {
    expect(await endOf(call, nonsense)).toMatch(REFUSED)
  })

  test.each(Object.entries(FIELDS))('as any option of %s: is refused', async (name, fields) => {
    const isNumber = typeof nonsense === 'number' || typeof nonsense === 'boolean'
    for (const field of fields) {
      // Some of them may be numbers or choices.
      if (isNumber && !['signal', 'prefix', 'after', 'context', 'operation'].includes(field)) continue
      // A keyspace takes null for an option that is left out.
      if (nonsense === null && name === 'store.keyspace') continue
      const rest = name === 'store.keyspace' && field !== 'mode' ? { mode: 'ap' } : {}
      expect(await endOf(options[name] as Call, { ...rest, [field]: nonsense }), field).toMatch(REFUSED)
    }
  })
})

describe.each(NONSENSE)('%s', (_, nonsense) => {
  test.each(Object.entries(options))('as the options of %s: is refused', async (_name, call) => {
    expect(await endOf(call, nonsense)).toMatch(REFUSED)
  })
})

test.each(Object.entries(FIELDS))('options of %s with a getter that throws: are refused', async (name, fields) => {
  for (const field of fields) {
    const rest = name === 'store.keyspace' ? { mode: 'ap' } : {}
    const given = Object.defineProperty(rest, field, { get: refuse, enumerable: true })
    expect(await endOf(options[name] as Call, given), field).toMatch(REFUSED)
  }
})

test('after all of it: calls are answered, and none is in flight', async () => {
  expect((await ap().get('k')).found).toBe(true)
  expect((await cp().get('k')).found).toBe(true)
  expect((await led().get('k')).found).toBe(true)
  expect(cluster.store.status().inFlight).toBe(0)
})

test('an error says what was given, and lists no field without a value', async () => {
  const seats = cluster.store.map('seats', { mode: 'cp' })
  const calls = [
    seats.get(42 as never),
    seats.getMany('1a' as never),
    seats.setMany([
      ['1a', 1],
      ['1a', 2],
    ]),
    seats.set('1a', 1, { fence: -1 }),
  ]
  const errors = (await Promise.all(calls.map((call) => call.catch((error: unknown) => error)))) as Error[]
  expect(errors.map(({ message }) => /42|"1a"|-1/.exec(message)?.[0])).toEqual(['42', '"1a"', '"1a"', '-1'])
  expect(errors.flatMap((error): unknown[] => Object.values(error))).not.toContain(undefined)
})
