/** Synchronous work between two calls: the second counts its timeout and its expiry from when it was made. */
import { expect, onTestFinished, test } from 'vitest'
import { startLocalCluster, type ReplicatedMap } from '../../../src/index.ts'

const WORK_MS = 2_500
const SHORTER_MS = 2_000

async function afterWork(mode: 'ap' | 'cp'): Promise<ReplicatedMap<number>> {
  const cluster = await startLocalCluster({ replicas: 3 })
  onTestFinished(() => cluster.close())
  const map = cluster.store.map<number>('m', { mode })
  await map.set('k', 0)
  await map.get('other')
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, WORK_MS)
  return map
}

test.for(['ap', 'cp'] as const)('calls in a map with mode %s have their whole timeout', async (mode) => {
  const map = await afterWork(mode)
  const call = { timeoutMs: SHORTER_MS }
  const [read] = await Promise.all([map.get('k', call), map.set('set', 1, call), map.update('updated', () => 1, call)])
  expect(read).toBe(0)
})

test.for(['ap', 'cp'] as const)('a value in a map with mode %s has its whole time to live', async (mode) => {
  const map = await afterWork(mode)
  const calledAtMs = Date.now()
  await map.set('k', 1, { ttlMs: 60_000 })
  expect(Number((await map.details('k')).expiresAt)).toBeGreaterThan(calledAtMs + 60_000 - 10)
})
