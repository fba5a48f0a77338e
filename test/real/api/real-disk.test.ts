/** Local clusters over real directories, on the real clock. What is no matter of files runs on the virtual disk elsewhere. */
import { randomBytes } from 'node:crypto'
import { cp, mkdtemp, open, readdir, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { open as openStore, openNode, startLocalCluster, type Node, type Notice } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { withDatabase } from '../runtime/storage/level-directories.ts'
import { freshKeyspace, ownClusters, REACHABLE, seen } from '../../support/clusters.ts'

const start = ownClusters({})

test('data on disk: is there after every replica was killed and started again', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'quorate-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  const own = await start({ dataDir })
  const keyspace = freshKeyspace<string>(own.store)
  await keyspace.put('k', 'kept', { level: 'all' })
  const before = own.node('a').status()
  expect(before).toMatchObject({ durable: true, registered: [{ name: keyspace.name }] })
  for (const id of own.ids) await own.kill(id)
  for (const id of own.ids) await own.restart(id)
  await seen(own.store, { a: REACHABLE, b: REACHABLE, c: REACHABLE })
  const after = own.node('a').status()
  expect(after.incarnation).toBe(before.incarnation)
  expect(after.registered).toEqual(before.registered)
  expect((await keyspace.get('k', { level: 'all' })).value).toBe('kept')
  expect((await readdir(dataDir)).toSorted()).toEqual(['a', 'b', 'c'])
  await own.close()
})

test('an older copy of a directory: is moved aside as it is, and the replica gets a new one', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'quorate-lost-'))
  const dataDir = join(folder, 'b')
  await using a = await openNode({ id: 'a', peers: { b: 'ws://127.0.0.1:1' } })
  const openB = (): Promise<Node> => openNode({ id: 'b', peers: { a: a.url }, dataDir })
  const serveOnce = async (): Promise<number> => {
    await using b = await openB()
    await until(() => b.status().replicas['a']?.state === 'reachable')
    return b.status().incarnation
  }
  const incarnation = await serveOnce()
  await cp(dataDir, join(folder, 'copy'), { recursive: true })
  await serveOnce()
  await rm(dataDir, { recursive: true })
  await cp(join(folder, 'copy'), dataDir, { recursive: true })
  await using late = await openB()
  const notices: Notice[] = []
  late.observe((notice) => notices.push(notice))
  await until(() => notices.some(({ kind }) => kind === 'set-aside'))
  expect(late.status().incarnation).not.toBe(incarnation)
  expect((await readdir(folder)).toSorted()).toEqual(['b', 'b.older-copy-1', 'copy'])
  await using aside = await openNode({ id: 'b', dataDir: `${dataDir}.older-copy-1` })
  expect(aside.status().incarnation).toBe(incarnation)
})

describe('a record that is damaged on disk', () => {
  test('after a start: is named and left out, and all others are exchanged', async () => {
    const dataDir = await mkdtemp(join(tmpdir(), 'quorate-healing-'))
    try {
      const options = { mode: 'ap', n: 3, r: 2, w: 2, conflicts: 'lww' } as const
      await using cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 250, exchangeMs: 300, dataDir })
      const keyspace = cluster.store.keyspace<number>('carts', options)
      for (let i = 0; i < 30; i++) await keyspace.put(`k${i}`, i, { level: 'all' })
      await cluster.kill('c')
      await withDatabase(join(dataDir, 'c'), async (database) => {
        for await (const [key, value] of database.iterator()) {
          if (!key.toString().endsWith('k7')) continue
          value[value.length - 1] = (value[value.length - 1] as number) ^ 1
          await database.put(key, value)
        }
      })
      for (let i = 0; i < 30; i += 3) await keyspace.put(`k${i}`, 100 + i)
      await cluster.restart('c')
      const here = cluster.node('c').keyspace<number>('carts', options)
      await until(async () => {
        const { results } = await here.getMany(['k0', 'k27'], { level: 'one', repair: 'off' })
        return [...results.values()].every(({ value = 0 }) => value >= 100)
      })
      expect(cluster.node('c').status().damaged).toEqual([{ keyspace: 'carts', key: 'k7' }])
      expect((await keyspace.get('k7')).value).toBe(7)
    } finally {
      await rm(dataDir, { recursive: true, force: true })
    }
  })

  test('while the replica runs: the read that meets it tells, once, and others answer in its place', async () => {
    const dataDir = await mkdtemp(join(tmpdir(), 'quorate-healing-'))
    try {
      await using cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 250, exchangeMs: 300, dataDir })
      const keyspace = cluster.store.keyspace<string>('carts')
      await keyspace.put('k', 'what was written', { level: 'all' })
      // After a start the record lies in a table, and in no memory. What has just been written would be brought again.
      await new Promise((resolve) => setTimeout(resolve, 1_500))
      await cluster.kill('c')
      await cluster.restart('c')
      const node = cluster.node('c')
      const told: unknown[] = []
      node.observe((notice) => void (notice.kind === 'damaged' && told.push(notice)))
      await until(async () => (await node.repair())['a']?.outcome === 'done')
      expect([node.status().damaged, node.health().damaged]).toEqual([[], 0])
      await spoil(join(dataDir, 'c'), 'what was written')
      const here = node.keyspace<string>('carts')
      for (let i = 0; i < 3; i++) {
        const { value, receipt } = await here.get('k')
        expect([value, receipt?.replicas['c']?.state]).toEqual(['what was written', 'silent'])
      }
      await until(async () => told.length > 0)
      expect(told).toEqual([{ kind: 'damaged', keyspace: 'carts', key: 'k' }])
      expect([node.status().damaged, node.health().damaged]).toEqual([[{ keyspace: 'carts', key: 'k' }], 1])
    } finally {
      await rm(dataDir, { recursive: true, force: true })
    }
  })
})

/** Changes a byte of this text in the files of a database that is in use. */
async function spoil(directory: string, text: string): Promise<void> {
  let spoiled = 0
  for (const name of await readdir(directory)) {
    const at = name.endsWith('.ldb') ? (await readFile(join(directory, name))).indexOf(text) : -1
    if (at < 0) continue
    const file = await open(join(directory, name), 'r+')
    await file.write('W', at)
    await file.close()
    spoiled++
  }
  expect(spoiled).toBe(1)
}

test.concurrent.for(['drop', 'clear', 'drop and a restart'])(
  'disk space: comes back after a %s, without further writes',
  async (how, { onTestFinished: atEnd }) => {
    const dataDir = await mkdtemp(join(tmpdir(), 'quorate-'))
    let node = await openNode({ id: 'a', dataDir })
    atEnd(() => node.close().then(() => rm(dataDir, { recursive: true })))
    const blobs = node.map('blobs')
    await node.map('other').set('stays', 1)
    await blobs.setMany(Array.from({ length: 200 }, (_, at) => [`${at}`, randomBytes(100_000)] as const))
    const usedBytes = async (): Promise<number> => {
      const sizes = (await readdir(dataDir)).map((name) =>
        stat(join(dataDir, name)).then(
          ({ size }) => size,
          () => 0,
        ),
      )
      return (await Promise.all(sizes)).reduce((sum, size) => sum + size)
    }
    expect(await usedBytes()).toBeGreaterThan(20_000_000)
    if (how === 'drop and a restart') node = await node.close().then(() => openNode({ id: 'a', dataDir }))
    await (how === 'clear' ? blobs.clear() : node.dropKeyspace('blobs'))
    await until(() => node.status().erasing.length === 0)
    if (how === 'drop and a restart') node = await node.close().then(() => openNode({ id: 'a', dataDir }))
    await until(async () => (await usedBytes()) < 1_000_000)
    expect(await node.map('other').get('stays')).toBe(1)
  },
)

const MEBIBYTE = 1024 * 1024

test.for([0, -1, MEBIBYTE - 1, MEBIBYTE + 0.5, Infinity, Number.NaN, '64 MiB', null])(
  'cacheBytesMax: %s is refused',
  async (cacheBytesMax) => {
    await expect(openNode({ id: 'a', cacheBytesMax: cacheBytesMax as number })).rejects.toMatchObject({
      code: 'QUORATE_INVALID_OPTION',
      message: expect.stringContaining('give a whole number of bytes') as unknown,
    })
  },
)

test('cacheBytesMax: given to open(), a quarter of it in writes starts the next commit log', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'quorate-cache-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  await using store = await openStore({ dataDir, cacheBytesMax: MEBIBYTE, timeoutMs: 30_000 })
  const map = store.map<string>('pages')
  const value = 'x'.repeat(MEBIBYTE / 8)
  for (let i = 0; i < 12; i++) await map.set(`k${i}`, value)
  await until(async () => !(await readdir(join(dataDir, 'replica'))).includes('commits-1'))
  expect(await readdir(join(dataDir, 'replica'))).toContainEqual(expect.stringMatching(/^commits-\d+$/))
  expect(await map.get('k0')).toBe(value)
})

test('cacheBytesMax: 350 small values of a map fit into a quarter of a mebibyte', async () => {
  const dataDir = await mkdtemp(join(tmpdir(), 'quorate-cache-'))
  onTestFinished(() => rm(dataDir, { recursive: true }))
  await using store = await openStore({ dataDir, cacheBytesMax: MEBIBYTE, timeoutMs: 30_000 })
  const map = store.map<string>('pages')
  await map.setMany(Array.from({ length: 350 }, (_, i) => [`k${i}`, 'x'.repeat(128)] as const))
  await map.set('last', 'x')
  const logs = (await readdir(join(dataDir, 'replica'))).filter((name) => name.startsWith('commits-'))
  expect(logs).toEqual(['commits-1'])
})
