/** An error says `none` only if nothing was applied: by no step of the call, and by no earlier attempt of a retry. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { setTimeout as pause } from 'node:timers/promises'
import { runInNewContext } from 'node:vm'
import { describe, expect, test, vi } from 'vitest'
import { Batches } from '../../../src/cli/transfer/batches.ts'
import { typedTarget } from '../../../src/cli/transfer/typed-entries.ts'
import { connect, QuorateError, type RegisterError } from '../../../src/index.ts'
import { caughtWarnings } from '../../support/warnings.ts'
import { cutOffSilently, errorOf, GONE, ownClusters, seen } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ replicas: 3, heartbeatMs: 1_000, timeoutMs: 15_000 })
const aborted = { signal: AbortSignal.abort() }

describe('a call on many keys', () => {
  test('setMany: a key in doubt behind one that is refused gives unknown', async () => {
    const cluster = await start()
    const map = cluster.node('a').map('m')
    await map.set('k', 0)
    cutOffSilently(cluster, 'a')
    expect(await errorOf(map.setMany({ '': 1, k: 2 }, { timeoutMs: 100 }))).toMatchObject({ outcome: 'unknown' })
    expect(await map.get('k', { level: 'one' })).toBe(2)
  })

  test('setMany: the error has the counts of the key that it names, and the advice of the call', async () => {
    const cluster = await start()
    const map = cluster.node('a').map('m')
    await map.set('k', 0)
    cutOffSilently(cluster, 'a')
    const error = await errorOf(map.setMany({ k: 2 }, { timeoutMs: 100 }))
    expect(error).toMatchObject({ outcome: 'below-level', retry: 'safe', required: 2, received: 1 })
    expect(error.operation).toBeUndefined()
  })

  test.for([
    { fences: [1, 5], outcome: 'unknown', left: ['1'] },
    { fences: [5, 5], outcome: 'none', left: ['0', '1'] },
  ])('clear: at 2, of keys fenced at $fences, gives $outcome', async ({ fences, outcome, left }) => {
    const map = (await start()).store.map('m', { mode: 'cp' })
    for (const [key, fence] of fences.entries()) await map.set(String(key), 1, { fence })
    expect(await errorOf(map.clear({ fence: 2 }))).toMatchObject({ code: 'QUORATE_FENCED', outcome })
    expect([...(await map.getMany(['0', '1'])).keys()]).toEqual(left)
  })
})

test('a session with room for one key: calls that fail take none, and two writes at once both succeed', async () => {
  const { store } = await start()
  const session = store.session()
  for (let key = 1; key < 10_000; key++) session.see('other', String(key), { vector: [1, 1], cloud: [] })
  const likes = store.map('likes', { type: 'counter' })
  expect(await errorOf(likes.with(session).add('w', 1, aborted))).toMatchObject({ code: 'QUORATE_ABORTED' })
  await Promise.all([likes.with(session).add('x'), likes.with(session).add('y')])
  const continued = likes.with(store.session(session.token))
  expect(await errorOf(continued.add('z'))).toMatchObject({ code: 'QUORATE_LIMIT', outcome: 'none' })
  expect([await continued.get('x'), await continued.get('y'), await likes.get('z')]).toEqual([1, 1, 0])
})

test.for(['ap', 'cp'] as const)(
  'an update with an operation, %s: passes on the errors of its function and its result',
  async (mode) => {
    const keyspace = (await start({ valueBytesMax: 1_024 })).store.keyspace<string>('k', { mode: mode as 'ap' })
    const options = async (): Promise<{ operation: string }> => ({ operation: await keyspace.operation('k') })
    const own = new QuorateError('QUORATE_UNAVAILABLE', 'of another store')
    const throwing = (): never => {
      throw own
    }
    for (const change of [throwing, () => Promise.reject(own)])
      expect(await errorOf(keyspace.update('k', change, await options()))).toBe(own)
    const tooLarge = keyspace.update('k', () => 'x'.repeat(2_048), await options())
    expect(await errorOf(tooLarge)).toMatchObject({ code: 'QUORATE_LIMIT', outcome: 'none' })
  },
)

describe('a retry that ends before it is sent: is in doubt', () => {
  test.for(['siblings', 'lww'] as const)('%s', async (conflicts) => {
    const cluster = await start()
    const carts = cluster.node('a').keyspace<number>('carts', { mode: 'ap', conflicts })
    const operation = await carts.operation('k')
    await carts.put('k', 1, { operation })
    const inDoubt = { outcome: 'unknown', operation }
    expect(await errorOf(carts.put('k', 1, { operation, ...aborted }))).toMatchObject(inDoubt)
    expect(await errorOf(carts.put('k', 1, aborted))).toMatchObject({ outcome: 'none' })
    cluster.partition(['a'])
    await seen(cluster.node('a'), { b: GONE, c: GONE })
    // These two read first.
    for (const call of [
      () => carts.update('k', () => 1, { operation }),
      () => carts.put('k', 1, { operation, ttlMs: 'keep' }),
    ])
      expect(await errorOf(call())).toMatchObject({ ...inDoubt, retry: 'same-operation' })
  })

  test('a counter, in a process that is overloaded or cannot open the keyspace', async () => {
    const cluster = await start()
    const client = await connect({ replicas: cluster.urls, inFlightMax: 1 })
    const likes = client.map('likes', { type: 'counter' })
    const operation = await likes.operation('k')
    await likes.add('k', 1, { operation })
    const inDoubt = { outcome: 'unknown', retry: 'same-operation', operation }
    const [, error] = await Promise.all([likes.get('k'), errorOf(likes.add('k', 1, { operation }))])
    expect(error).toMatchObject({ code: 'QUORATE_OVERLOADED', ...inDoubt })
    expect(error.retryAfterMs).toBeGreaterThan(0)
    await client.close()
    cutOffSilently(cluster, 'a')
    const unopened = cluster.node('a').map('new', { type: 'counter' })
    const options = { operation, timeoutMs: 10 }
    expect(await errorOf(unopened.add('k', 1, options))).toMatchObject(inDoubt)
    expect(await errorOf(unopened.delete('k', options))).toMatchObject(inDoubt)
  })

  test.for([false, true])('a register, with leader: %s, where settle finds the first attempt', async (leader) => {
    const accounts = (await start()).store.keyspace<number>('accounts', { mode: 'cp', leader })
    const operation = await accounts.operation('k')
    await accounts.put('k', 1, { operation })
    const options = { operation, ...aborted }
    for (const call of [() => accounts.put('k', 1, options), () => accounts.update('k', () => 1, options)]) {
      const error = (await errorOf(call())) as RegisterError
      expect(error).toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'unknown', operation })
      expect(await error.settle()).toEqual({ outcome: 'landed', revision: 1 })
    }
    const failing = { operation: await accounts.operation('k'), ifRevision: 7 }
    expect(await errorOf(accounts.put('k', 2, failing))).toMatchObject({ outcome: 'none' })
  })
})

test('import of a counter: an addition in doubt, which the next read misses, counts once', async () => {
  const cluster = await start()
  const [here, there] = [
    cluster.node('b').map('n', { type: 'counter' }),
    cluster.node('a').map('n', { type: 'counter' }),
  ]
  await Promise.all([here.get('k'), there.get('k')])
  // Replica a coordinates the first attempt, and cannot pass it on.
  vi.spyOn(here, 'add').mockImplementationOnce((key, amount) => {
    cutOffSilently(cluster, 'a')
    return there.add(key, amount, { timeoutMs: 100 })
  })
  const target = typedTarget(here)
  const batches = new Batches(async ({ key }) => void (await target.set(key, 10)))
  await batches.add([{ line: 1, key: 'k', chars: 1 }])
  await Promise.all([batches.flush(), pause(5_000).then(() => cluster.heal())])
  await pause(5_000)
  expect(await here.get('k', { level: 'all' })).toBe(10)
})

test.for([
  ['counter', 1],
  ['set', ['x']],
  ['map', { field: 'x' }],
] as const)('an import into a %s: writes at its level', async ([type, value]) => {
  const cluster = await start()
  const target = typedTarget(cluster.node('a').map('t', { type: type as 'set' }))
  await target.has('k')
  cutOffSilently(cluster, 'c')
  await target.set('k', value)
  expect(await errorOf(target.set('other', value, { level: 'all' }))).toMatchObject({ required: 3 })
})

test('a change of members that the caller stops waiting for: is in doubt, and happens', async () => {
  const warnings = caughtWarnings()
  const cluster = await start({ replicas: 4 })
  const node = cluster.node('a')
  await node.map('m').set('k', 1)
  expect(await errorOf(node.removeMember('d', aborted))).toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'none' })
  expect(await errorOf(node.removeMember('d', { timeoutMs: 1 }))).toMatchObject({ outcome: 'unknown' })
  await pause(30_000)
  expect(Object.keys(node.status().replicas)).not.toContain('d')
  expect(warnings).toEqual(['replica d was removed from the cluster, and has stopped'])
})

test('an alteration that is aborted after its first step: is in doubt', async () => {
  const node = (await start()).node('a')
  await node.map('m', { r: 3, w: 1 }).set('k', 1)
  const stop = new AbortController()
  // The first call on keys is the scan that follows the step.
  const abort = (): void => stop.abort()
  subscribe('tracing:quorate:call:start', abort)
  const error = await errorOf(node.alterKeyspace('m', { r: 1, w: 3 }, { signal: stop.signal }))
  unsubscribe('tracing:quorate:call:start', abort)
  expect(error).toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'unknown', cause: { outcome: 'none' } })
  expect((await node.registered('m'))?.revised).toBeDefined()
})

test.for([{}, { mode: 'cp' }, { mode: 'cp', leader: true }] as const)(
  'an update with %j, whose function throws something that is no Error of this realm: rejects with it',
  async (options) => {
    const map = (await start()).node('a').map<number>('m', options)
    await map.set('k', 100)
    for (const thrown of [runInNewContext('new Error("too little money")'), { status: 409 }, 'a text'] as unknown[]) {
      const throwing = (): never => {
        throw thrown
      }
      await expect(map.update('k', throwing)).rejects.toBe(thrown)
      await expect(map.update('k', () => Promise.resolve().then(throwing))).rejects.toBe(thrown)
      if ('leader' in options) await expect(map.transact(['k', 'other'], throwing)).rejects.toBe(thrown)
    }
    expect(await map.get('k')).toBe(100)
  },
)
