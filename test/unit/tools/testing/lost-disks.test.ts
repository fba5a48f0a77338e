/** The test kit destroys disks when it is asked to, and a plain sleep passes for its nodes too. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { explore, type Simulation } from '../../../../src/tools/testing/index.ts'
import { everywhere } from './bugs.ts'

const payments =
  (level: string) =>
  async (simulation: Simulation): Promise<void> => {
    const confirmed = await everywhere(simulation, async (node) => {
      for (const state of ['open', 'paid']) await node.map('payments').set(`${node.id} ${state}`, true, { level })
      return node.id
    })
    for (const id of confirmed)
      assert.ok(await simulation.nodes[0]?.map('payments').get(`${id} paid`, { level: 'all' }))
  }

test('a payment at level one: is lost only where disks are', async () => {
  await expect(explore({ losesDisks: true }, payments('one'))).rejects.toThrow('loses its disk')
  await expect(explore({ runs: 20 }, payments('one'))).resolves.toBeUndefined()
})

test('a payment at a quorum: survives the lost disks', async () => {
  await expect(explore({ runs: 30, losesDisks: true }, payments('quorum'))).resolves.toBeUndefined()
})

test('loseDisk: takes the writes that no other node has', () =>
  explore({ runs: 1 }, async ({ nodes: [a], faults }) => {
    const map = a?.map('payments') ?? assert.fail()
    await map.set('copied', 1)
    faults.partition(['a'], { noticed: true })
    await map.set('alone', 1, { level: 'one' })
    faults.loseDisk('a')
    await faults.heal()
    expect([await map.get('copied'), await map.get('alone', { level: 'all' })]).toEqual([1, undefined])
  }))

test('a plain sleep: lets tombstones age', () =>
  explore({ runs: 1, replicas: 1, horizonMs: 60_000, hintAgeMsMax: 4_000 }, async ({ nodes: [a] }) => {
    await a?.map('carts').set('alice', 1)
    await a?.map('carts').delete('alice')
    await sleep(100_000)
    expect(a?.status().reaping?.erased).toBe(1)
  }))
