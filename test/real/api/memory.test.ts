/** Memory: flat over many calls, whoever ends them. */
import { setMaxListeners } from 'node:events'
import { expect, test } from 'vitest'
import { freshKeyspace, listOf, sharedCluster } from '../../support/clusters.ts'
import { collectGarbage } from '../../support/garbage.ts'

const cluster = sharedCluster({ timeoutMs: 60_000 })
const KEYS = 50

async function heapUsed(): Promise<number> {
  // Two turns, so that what waits for the end of one is gone.
  for (let i = 0; i < 2; i++) await new Promise((resolve) => setImmediate(resolve))
  collectGarbage()
  return process.memoryUsage().heapUsed
}

test('20,000 calls of every kind after a warm-up: leave nothing behind', async () => {
  const { store } = cluster()
  const siblings = freshKeyspace<string>(store)
  const latest = freshKeyspace<string>(cluster().node('a'), { conflicts: 'lww' })
  const { signal } = new AbortController()
  setMaxListeners(KEYS, signal)

  async function calls(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const keys = Array.from({ length: KEYS }, (_, i) => `k${i}`)
      await Promise.all(keys.map((key) => siblings.update(key, () => `v${round}`, { signal })))
      await Promise.all(keys.map((key) => latest.put(key, `v${round}`, { signal })))
      await Promise.all(keys.map((key) => latest.get(key, { level: 'one' })))
      await Promise.allSettled(keys.map((key) => siblings.get(key, { level: 99 })))
      await Promise.allSettled(keys.map((key) => siblings.get(key, { signal: AbortSignal.abort() })))
      if (round % 10 === 0) await listOf(siblings.scan())
    }
  }

  await calls(40)
  const before = await heapUsed()
  await calls(70)
  const after = await heapUsed()
  // Twenty bytes a call would be 0.4 MB; a promise or a record left behind would be far more.
  expect((after - before) / 2 ** 20).toBeLessThan(1.5)
  expect(store.status().inFlight).toBe(0)
  expect(cluster().node('a').status()).toMatchObject({ inFlight: 0, held: 0 })
})

test('keys that are cut from large strings: keep none of those alive', async () => {
  const node = cluster().node('a')
  const ap = node.map('cut').with(node.session())
  const cp = node.map('cut-cp', { mode: 'cp' })
  const counters = node.map('cut-counters', { type: 'counter' })
  const led = cluster().ids.map((id) => cluster().node(id).map('cut-led', { mode: 'cp', leader: true }))
  async function use(key: string): Promise<void> {
    await Promise.all(led.map((map) => map.set(key, 1)))
    for (const map of [ap, cp, cp]) await map.set(key, 1)
    for (const map of [ap, cp]) await map.get(key, { maxStaleMs: 100 })
    await counters.add(key, 1)
    await node.withLock(key, () => {})
  }
  await use('first')
  const before = await heapUsed()
  for (let at = 0; at < 30; at++) await use(Buffer.alloc(500_000, `${at}-`).toString().slice(0, 32))
  // The strings have 15 MB.
  expect(((await heapUsed()) - before) / 1e6).toBeLessThan(5)
})

test('a map with one key: takes less than 100 kB, with its three replicas', async () => {
  const before = await heapUsed()
  for (let at = 0; at < 30; at++) await cluster().store.map(`small-${at}`).set('k', 1)
  expect(((await heapUsed()) - before) / 30).toBeLessThan(100_000)
})

test('handles with a ttlMs that is computed for each: are freed, and one that is kept still works', async () => {
  const node = cluster().node('a')
  const kept = node.map('computed', { ttlMs: 999_999 })
  let ttlMs = 1_000_000
  async function use(count: number): Promise<void> {
    for (let done = 0; done < count; done++) await node.map('computed', { ttlMs: ttlMs++ }).get('k')
  }
  await kept.set('k', 1)
  await use(600)
  const before = await heapUsed()
  await use(1_500)
  // Kept, they would take 6 MB.
  expect(((await heapUsed()) - before) / 1e6).toBeLessThan(2)
  expect(await kept.get('k')).toBe(1)
})
