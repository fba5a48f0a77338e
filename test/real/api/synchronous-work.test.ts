/** Synchronous work between two calls: the second counts its timeout and its expiry from when it was made. */
import { expect, onTestFinished, test } from 'vitest'
import { startLocalCluster, type ReplicatedMap } from '../../../src/index.ts'

const WORK_MS = 2_500
const SHORTER_MS = 2_000

const CASES = [
  { mode: 'ap', replicas: 3 },
  { mode: 'cp', replicas: 3 },
  { mode: 'ap', replicas: 1 },
] as const

function work(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

async function afterRead({ mode, replicas }: (typeof CASES)[number]): Promise<ReplicatedMap<number>> {
  const cluster = await startLocalCluster({ replicas })
  onTestFinished(() => cluster.close())
  const map = cluster.store.map<number>('m', { mode })
  await map.set('k', 0)
  await map.get('other')
  return map
}

test.for(CASES)('calls have their whole timeout: %j', async (setting) => {
  const map = await afterRead(setting)
  work(WORK_MS)
  const call = { timeoutMs: SHORTER_MS }
  const [read] = await Promise.all([map.get('k', call), map.set('set', 1, call), map.update('updated', () => 1, call)])
  expect(read).toBe(0)
})

test.for(CASES)('a loop of calls and work finds no healthy replica unreachable: %j', async (setting) => {
  const map = await afterRead(setting)
  const writes = Array.from({ length: 7 }, (_, at) => {
    work(500)
    return map.set(`key-${at}`, at, { timeoutMs: 60_000 })
  })
  expect(await Promise.allSettled(writes)).toMatchObject(writes.map(() => ({ status: 'fulfilled' })))
})

test.for(CASES)('a value has its whole time to live, also after a call that was not awaited: %j', async (setting) => {
  const map = await afterRead(setting)
  const earlier = map.get('other', { timeoutMs: 60_000 })
  work(WORK_MS)
  const calledAtMs = Date.now()
  await Promise.all([earlier, map.set('k', 1, { ttlMs: 60_000 })])
  expect(Number((await map.details('k')).expiresAt)).toBeGreaterThan(calledAtMs + 60_000 - 10)
})
