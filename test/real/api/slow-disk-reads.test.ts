/** A disk on which each read takes a millisecond: no turn of the event loop waits for many, and calls keep their order. */
import path from 'node:path'
import { ClassicLevel } from 'classic-level'
import { expect, onTestFinished, test, vi } from 'vitest'
import { openNode, startLocalCluster } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { newDirectory } from '../runtime/storage/level-directories.ts'

const KEYS = Array.from({ length: 32 }, (_, n) => `k${n}`)

/** Returns the most reads that one database has made in one turn during the work. */
async function readsInOneTurn(work: () => Promise<unknown>): Promise<number> {
  const getSync = Reflect.get(ClassicLevel.prototype, 'getSync') as (key: unknown) => unknown
  const cell = new Int32Array(new SharedArrayBuffer(4))
  const counts = new Map<unknown, number>()
  let most = 0
  const slow = vi.spyOn(ClassicLevel.prototype, 'getSync').mockImplementation(function (this: unknown, key) {
    if (counts.size === 0) setImmediate(() => counts.clear())
    counts.set(this, (counts.get(this) ?? 0) + 1)
    most = Math.max(most, ...counts.values())
    Atomics.wait(cell, 0, 0, 1)
    return getSync.call(this, key)
  })
  await work().finally(() => slow.mockRestore())
  expect(most).toBeGreaterThan(0)
  return most
}

async function clusterIn(directory: string): ReturnType<typeof startLocalCluster> {
  const cluster = await startLocalCluster({ replicas: 3, dataDir: path.join(directory, 'data') })
  onTestFinished(() => cluster.close())
  return cluster
}

test.for([{}, { conflicts: 'lww' }, { mode: 'cp' }] as const)('new and cold keys of a map with %o', async (options) => {
  const directory = await newDirectory()
  const first = await clusterIn(directory)
  const written = first.node('a').map<string>('m', options)
  const write = (): Promise<unknown> =>
    Promise.all([written.setMany(KEYS.map((key) => [key, 'earlier'])), ...KEYS.map((key) => written.set(key, key))])
  expect(await readsInOneTurn(write)).toBeLessThanOrEqual(11)
  await first.close()
  const second = await clusterIn(directory)
  const map = second.node('a').map<string>('m', options)
  const read = async (): Promise<void> => expect(await Promise.all(KEYS.map((key) => map.get(key)))).toEqual(KEYS)
  expect(await readsInOneTurn(read)).toBeLessThanOrEqual(11)
  await second.close()
})

test('a replica that has missed the keys: merges them over many turns', async () => {
  const cluster = await clusterIn(await newDirectory())
  const map = cluster.store.map<string>('m')
  await map.set('first', 'first', { level: 'all' })
  await cluster.kill('c')
  await map.setMany(KEYS.map((key) => [key, key]))
  const catchUp = async (): Promise<void> => {
    await cluster.restart('c')
    const own = cluster.node('c').map<string>('m', { level: 'one' })
    await until(async () => {
      const keys: string[] = []
      for await (const key of own.keys()) keys.push(key)
      return keys.length > KEYS.length
    })
    await cluster.node('c').repair()
  }
  expect(await readsInOneTurn(catchUp)).toBeLessThanOrEqual(11)
  await cluster.close()
})

test('a watcher that resumes behind cold keys: gets them all, and no gap', async () => {
  const node = await openNode({ id: 'a', listen: { port: 0 }, dataDir: await newDirectory(), cacheBytesMax: 1_048_576 })
  onTestFinished(() => node.close())
  const map = node.map<string>('m')
  await map.set('first', 'first')
  let since = ''
  for await (const { kind, cursor } of map.changes({ prefix: 'k' })) {
    since = cursor
    if (kind === 'synced') break
  }
  await map.setMany(KEYS.map((key) => [key, key]))
  // These push the keys out of the cache.
  for (let n = 0; n < 100; n++) await map.set(`large${n}`, 'x'.repeat(100_000))
  const events: string[] = []
  const resume = async (): Promise<void> => {
    for await (const change of map.changes({ prefix: 'k', since })) {
      if (change.kind !== 'synced') events.push(change.kind === 'set' ? change.value : change.kind)
      if (events.length === KEYS.length) break
    }
  }
  expect(await readsInOneTurn(resume)).toBeLessThanOrEqual(11)
  expect(events.toSorted()).toEqual(KEYS.toSorted())
})
