/** Anti-entropy between replicas with disks, while a key is written without a pause. It runs in virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { partitionOf } from '../../../src/core/model/membership/placement.ts'
import { startLocalCluster } from '../../../src/index.ts'
import { SimDisk } from '../../../src/tools/sim/world/disk.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

test('a busy key: makes no disk search its keys by hash position', async () => {
  await using cluster = await startLocalCluster({ replicas: 3, dataDir: 'busy', exchangeMs: 0 })
  const nodes = cluster.ids.map((id) => cluster.node(id))
  const keys = Array.from({ length: 10_000 }, (_, at) => `k${at}`).filter(
    (key) => partitionOf(key) === partitionOf('busy'),
  )
  await cluster.store.map('views', { mode: 'ap' }).setMany([...keys, 'busy'].map((key) => [key, 0] as const))
  for (const node of nodes) await node.repair()
  const lookups = vi.spyOn(SimDisk.prototype, 'lookUp')
  onTestFinished(() => lookups.mockRestore())
  const stop = new AbortController()
  const writers = nodes.map(async (node) => {
    while (!stop.signal.aborted) await node.map('views', { mode: 'ap' }).set('busy', 1)
  })
  for (let round = 0; round < 4; round++) for (const node of nodes) await node.repair()
  stop.abort()
  await Promise.all(writers)
  expect(new Set(lookups.mock.calls.map(([{ lookup }]) => lookup.kind))).toEqual(new Set(['named']))
})
