/** Round trips that a running cluster measures by itself, and what is predicted from them. */
import { setTimeout } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { latenciesFrom, predict } from '../../../src/tools/predict/index.ts'
import { startLocalCluster } from '../../../src/api/local-cluster.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const FAR_MS = 500

it('one replica far away, W = 1: its slow answers are measured though no call waits for them', async () => {
  await using cluster = await startLocalCluster({ exchangeMs: 0 })
  const store = cluster.node('a')
  const keyspace = store.keyspace<number>('k', { mode: 'ap', conflicts: 'lww', r: 1, w: 1 })
  cluster.slow({ from: 'c', to: 'a', delayMs: FAR_MS })
  const samples = store.latencies()
  const isEnough = (): boolean => samples.count(2).writes >= 20 && samples.count(0).writes >= 20
  for (let i = 0; !isEnough(); i++) {
    await keyspace.put(`k${i}`, i)
    await keyspace.get(`k${i}`)
    await setTimeout(10)
  }
  // Reads go elsewhere once it is known to be far.
  for (let i = 0; i < 20; i++) await keyspace.get(`k${i % 10}`, { r: 3 })
  expect(samples.count(2).reads).toBeGreaterThan(0)
  const far = samples.legs(2)
  expect(Math.min(...(far?.w ?? []).map((ms, at) => ms + (far?.a[at] as number)))).toBeGreaterThanOrEqual(FAR_MS - 1)
  const prediction = predict({
    n: 3,
    r: 1,
    w: 2,
    latencies: latenciesFrom(samples, [0, 1, 2]),
    trials: 10_000,
    reads: 'quorum',
  })
  expect(prediction.writeMs(0.5)).toBeLessThan(FAR_MS - 1)
  expect(
    predict({ n: 3, r: 1, w: 3, latencies: latenciesFrom(samples, [0, 1, 2]), trials: 10_000 }).writeMs(0.5),
  ).toBeGreaterThanOrEqual(FAR_MS - 1)
})
