/**
 * The driver under unstorage itself, on a real cluster. unstorage does not publish the tests of its own drivers.
 */
import { createStorage, type Storage, type StorageValue } from 'unstorage'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { quorateDriver } from '../../../src/adapters/unstorage.ts'
import { startLocalCluster, type LocalCluster } from '../../../src/index.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

let cluster: LocalCluster
let storage: Storage

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 3 })
})

afterAll(() => cluster.close())

beforeEach(async () => {
  storage = createStorage({ driver: quorateDriver(cluster.store.map('files')) })
  await storage.clear()
})

test('items: are set, read, listed and removed', async () => {
  await storage.setItem('a/b', { x: [1] })
  await storage.setItem('a:c', 'text')
  await storage.setItem('d', 5)
  expect([await storage.getItem('a:b'), await storage.getItem('a/c'), await storage.getItem('d')]).toEqual([
    { x: [1] },
    'text',
    5,
  ])
  expect([await storage.hasItem('d'), await storage.hasItem('e')]).toEqual([true, false])
  expect(await storage.getItem('e')).toBeNull()
  expect(await storage.getKeys()).toEqual(['a:b', 'a:c', 'd'])
  expect(await storage.getKeys('a')).toEqual(['a:b', 'a:c'])
  await storage.removeItem('a:b')
  expect(await storage.getKeys()).toEqual(['a:c', 'd'])
})

test('many items: values that are absent are null', async () => {
  await storage.setItems<StorageValue>([
    { key: 'a', value: 1 },
    { key: 'b', value: 'x' },
  ])
  const items = await storage.getItems(['b', 'none', 'a', 'b'])
  expect(items.map(({ value }) => value)).toEqual(['x', null, 1, 'x'])
})

test('raw values: come back equal', async () => {
  const value = { bytes: Buffer.from([0, 255]), at: new Date(5) }
  await storage.setItemRaw('raw', value)
  expect(await storage.getItemRaw('raw')).toEqual(value)
})

test('mounts: see their own part, and clear it alone', async () => {
  await storage.setItem('ab', 2)
  storage.mount('other', quorateDriver(cluster.store.map('other')))
  await storage.setItem('other:x', 1)
  expect(await storage.getKeys()).toEqual(expect.arrayContaining(['ab', 'other:x']))
  expect(await cluster.store.map('other').get('x')).toBe('1')
  await storage.clear('other')
  expect(await storage.getKeys()).toEqual(['ab'])
})

test('clear of the driver: with a base, deletes what is below it', async () => {
  const driver = quorateDriver(cluster.store.map('files'))
  await storage.setItem('a:b', 1)
  await storage.setItem('ab', 2)
  await driver.clear('a:')
  expect(await driver.getKeys()).toEqual(['ab'])
})

test('ttl: is in seconds', async () => {
  await storage.setItem('a', 1, { ttl: 3600 })
  const [version] = (await cluster.store.map('files').details('a')).versions
  const leftMs = (version?.expiresAt?.getTime() ?? 0) - Date.now()
  expect(leftMs).toBeGreaterThan(3_000_000)
  expect(leftMs).toBeLessThan(3_700_000)
})
