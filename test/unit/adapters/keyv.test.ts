/**
 * The adapter under Keyv itself, on a real cluster.
 */
import { Keyv as Keyv6 } from 'keyv'
import Keyv from 'keyv-5'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { KeyvQuorate } from '../../../src/adapters/keyv.ts'
import { startLocalCluster, type LocalCluster } from '../../../src/index.ts'
import { caughtWarnings } from '../../support/warnings.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

let cluster: LocalCluster
let adapter: KeyvQuorate
let keyv: Keyv

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 3 })
})

afterAll(() => cluster.close())

beforeEach(async () => {
  adapter = new KeyvQuorate(cluster.store.map('cache'))
  await adapter.clear()
})

/** The tests use only what both releases have. */
const RELEASES = [
  {
    release: 5,
    separator: ':',
    over: (store: KeyvQuorate, namespace: string) => new Keyv({ store, namespace, throwOnErrors: true }),
    deleted: true,
  },
  {
    release: 6,
    separator: '::',
    over: (store: KeyvQuorate, namespace: string) => new Keyv6({ store, namespace }) as unknown as Keyv,
    deleted: [true, false, true],
  },
]

describe.for(RELEASES)('Keyv $release', ({ separator, over, deleted }) => {
  beforeEach(() => void (keyv = over(adapter, 'own')))

  test('set, get, has, delete: values come back, and a delete says whether the key was there', async () => {
    for (const value of ['text', '"', '', 0, false, null, { a: [1] }, Buffer.from('x')]) {
      expect(await keyv.set('a', value)).toBe(true)
      expect(await keyv.get('a')).toEqual(value)
    }
    expect([await keyv.has('a'), await keyv.has('b')]).toEqual([true, false])
    expect([await keyv.delete('a'), await keyv.delete('a')]).toEqual([true, false])
    expect(await keyv.get('a')).toBeUndefined()
  })

  test('many keys: in the order in which they are asked for, absent ones as undefined', async () => {
    await keyv.setMany([
      { key: 'a', value: 1 },
      { key: 'b', value: 2 },
      { key: 'a', value: 3 },
    ])
    expect(await keyv.get(['b', 'none', 'a', 'b'])).toEqual([2, undefined, 3, 2])
    expect(await keyv.hasMany(['a', 'none'])).toEqual([true, false])
    await keyv.delete(['a', 'none'])
    expect(await keyv.get(['a', 'b'])).toEqual([undefined, 2])
  })

  test('a time to live: the store itself forgets the value', async () => {
    await keyv.set('a', 1, 60_000)
    await keyv.setMany([{ key: 'b', value: 1, ttl: 60_000 }])
    await keyv.set('c', 1)
    for (const [key, lasts] of Object.entries({ a: true, b: true, c: false })) {
      const [version] = (await cluster.store.map('cache').details(`own${separator}${key}`)).versions
      expect(version?.expiresAt !== undefined, key).toBe(lasts)
    }
  })

  test('namespaces in one map: do not see or clear each other', async () => {
    const [one, two] = ['one', 'two'].map((namespace) => {
      return over(new KeyvQuorate(cluster.store.map('cache')), namespace)
    }) as [Keyv, Keyv]
    await one.set('a', 1)
    await two.set('a', 2)
    await one.clear()
    expect([await one.get('a'), await two.get('a')]).toEqual([undefined, 2])
  })

  test('deleteMany: answers in the form of the release', async () => {
    await Promise.all([keyv.set('a', 1), keyv.set('b', 2)])
    expect(await keyv.deleteMany(['a', 'none', 'b'])).toEqual(deleted)
  })
})

test('deleteMany without Keyv: says whether any key was there', async () => {
  await adapter.set('a', 1)
  expect([await adapter.deleteMany(['a', 'none']), await adapter.deleteMany(['a'])]).toEqual([true, false])
})

test('the iterator: gives the keys of one namespace, or all, in order', async () => {
  await new KeyvQuorate(cluster.store.map('cache')).setMany(
    ['two::a', 'one:b', 'one:a'].map((key) => ({ key, value: key })),
  )
  const keysOf = async (namespace?: string): Promise<string[]> => {
    const keys: string[] = []
    for await (const [key] of adapter.iterator(namespace)) keys.push(key)
    return keys
  }
  expect(await keysOf('one')).toEqual(['one:a', 'one:b'])
  expect(await keysOf()).toEqual(['one:a', 'one:b', 'two::a'])
})

test('without the key prefix: serves one namespace, and clears once there is no namespace', async () => {
  const bare = new Keyv({ store: new KeyvQuorate(cluster.store.map('bare')), useKeyPrefix: false, throwOnErrors: true })
  const warnings = caughtWarnings()
  await bare.set('price', 4)
  expect([await bare.get('price'), warnings]).toEqual([4, [expect.stringContaining('useKeyPrefix')]])
  await expect(bare.clear()).rejects.toThrow('useKeyPrefix')
  const other = Object.assign(new KeyvQuorate(cluster.store.map('bare')), { namespace: 'other' })
  await expect(other.set('price', 6)).rejects.toThrow('would share the keys')
  bare.namespace = undefined
  await bare.set('price', 5)
  expect(await bare.get('price')).toBe(5)
  await bare.clear()
  expect(await bare.get('price')).toBeUndefined()
})
