/** A process holds a reserved ballot for a CP key while the cluster changes around it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import type { Client, CpKeyspace, Node } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { inOneWorld, world } from '../../support/virtual-world.ts'
import { caughtWarnings } from '../../support/warnings.ts'
import { ownClusters } from '../../support/clusters.ts'
import { closeAll, Cluster, FIRST, isWhole } from '../../support/growing-cluster.ts'

inOneWorld()

afterEach(closeAll)

const start = ownClusters({ replicas: 3 })
const PATIENT = { timeoutMs: 20_000 }

const countsOf = (store: Client | Node): CpKeyspace<number> => store.keyspace<number>('counts', { mode: 'cp' })

/** Returns the values with which the function was called. The kept state shows as an additional first one. */
async function increment(counts: CpKeyspace<number>): Promise<readonly number[]> {
  const seen: number[] = []
  const next = (value = 0): number => {
    seen.push(value)
    return value + 1
  }
  await counts.update('k', next, PATIENT)
  return seen
}

/** Writes 1 and 2, which reserves the key. */
async function reserve(store: Client | Node): Promise<CpKeyspace<number>> {
  const counts = countsOf(store)
  for (const value of [1, 2]) await counts.put('k', value, PATIENT)
  return counts
}

test('another process has written: the function sees the kept value first, and then the current one', async () => {
  const cluster = await start()
  const counts = await reserve(cluster.node('a'))
  await sleep(10)
  await countsOf(cluster.node('b')).put('k', 7)
  await sleep(10)
  expect(await increment(counts)).toEqual([2, 7])
})

test('a function that changes the bytes it gets, and throws: leaves the kept value as it was', async () => {
  const blobs = (await start()).node('a').keyspace<Uint8Array>('blobs', { mode: 'cp' })
  for (const byte of [1, 2]) await blobs.put('k', Uint8Array.of(byte))
  const spoil = (bytes: Uint8Array | undefined): never => {
    bytes?.fill(9)
    throw new Error('no')
  }
  await expect(blobs.update('k', spoil)).rejects.toThrow('no')
  expect([...((await blobs.get('k')).value ?? [])]).toEqual([2])
})

test('every replica loses its disk in turn after a write of another process: that write is not lost', async () => {
  const cluster = await Cluster.start()
  const counts = await reserve(await cluster.client())
  await countsOf(await cluster.client()).put('k', 7, PATIENT)
  for (const id of FIRST) {
    await cluster.nodes.get(id)?.close()
    world().machine().disk.remove(`growing/${id}`)
    const node = await cluster.start(id)
    await until(() => isWhole(node))
  }
  expect((await increment(counts)).at(-1)).toBe(7)
  expect((await counts.get('k', PATIENT)).value).toBe(8)
})

test.for(['def', 'abcd'])(
  'the members become %s, and another process writes: the kept value is not used',
  async (target) => {
    const warnings = caughtWarnings()
    const cluster = await Cluster.start()
    const [writer, other] = [await cluster.client(), await cluster.client()]
    const counts = await reserve(writer)
    const ids = target.split('')
    const joining = ids.filter((id) => id > 'c')
    const join = { joins: false, peers: {}, join: cluster.urlOf('a') }
    await Promise.all([other.setMembers(ids), ...joining.map((id) => cluster.start(id, join))])
    await countsOf(other).put('k', 7, PATIENT)
    expect(await increment(counts)).toEqual([7])
    const removed = FIRST.filter((id) => !ids.includes(id))
    await until(() => warnings.length >= removed.length)
    expect(warnings.toSorted()).toEqual(
      removed.map((id) => `replica ${id} was removed from the cluster, and has stopped`),
    )
  },
)

test('another process deletes the key, and it is garbage-collected: the value does not come back', async () => {
  const cluster = await start({ heartbeatMs: 100, horizonMs: 2_000, hintAgeMsMax: 1_000 })
  const counts = await reserve(cluster.node('a'))
  await countsOf(cluster.node('b')).delete('k')
  await until(() => cluster.ids.every((id) => cluster.node(id).status().reaping?.erased === 1))
  expect(await increment(counts)).toEqual([2, 0])
  expect(await counts.get('k')).toMatchObject({ value: 1, revision: 4 })
})

test('the keyspace is dropped and created again: it starts empty, also after the release', async () => {
  const cluster = await start()
  await reserve(cluster.node('a'))
  await cluster.node('b').dropKeyspace('counts')
  const counts = countsOf(cluster.node('a'))
  expect(await increment(counts)).toEqual([0])
  await sleep(62_000)
  expect(await counts.get('k')).toMatchObject({ value: 1, revision: 1 })
})

test('the quorums are changed: the kept value is not used', async () => {
  const cluster = await start()
  const counts = await reserve(cluster.node('a'))
  await cluster.node('b').alterKeyspace('counts', { phase1: 3, phase2: 1 })
  await cluster.node('b').keyspace<number>('counts', { mode: 'cp', phase1: 3, phase2: 1 }).put('k', 7)
  expect(await increment(counts)).toEqual([7])
})
