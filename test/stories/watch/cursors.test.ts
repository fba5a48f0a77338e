/** A cursor of `changes` outlasts the restart of one replica. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Store } from '../../../src/index.ts'
import { explore } from '../../../src/tools/testing/index.ts'
import { listOf } from '../../support/clusters.ts'

function follow(store: Store, since?: string): Promise<readonly { kind: string; cursor: string }[]> {
  const stop = new AbortController()
  setTimeout(() => stop.abort(), 2_000)
  return listOf(store.map('inbox').changes({ initial: false, ...(since && { since }), signal: stop.signal }))
}

test.for(['a', 'b', 'c'])('%s restarts: the feed resumes with the one missed change', (id) =>
  explore({ replicas: 3, seed: 1 }, async (simulation) => {
    const a = simulation.nodes[0] as Store
    await a.map('inbox').setMany([
      ['one', 1],
      ['two', 2],
    ])
    await sleep(100)
    const cursor = (await follow(a)).at(-1)?.cursor
    const other = simulation.nodes[id === 'b' ? 2 : 1] as Store
    simulation.faults.kill(id)
    await other.map('inbox').set('three', 3)
    await simulation.faults.restart(id)
    await sleep(3_000)
    const events = (await follow(other, cursor)).filter(({ kind }) => kind !== 'synced')
    expect(events).toMatchObject([{ kind: 'set', key: 'three' }])
  }),
)

test('a write while a new feed waits for a paused replica: is reported', () =>
  explore({ replicas: 3, seed: 1 }, async ({ nodes, faults }) => {
    const a = nodes[0] as Store
    await a.map('inbox').set('one', 1)
    await sleep(100)
    faults.pause('c')
    const events = follow(a)
    await sleep(50)
    await a.map('inbox').set('two', 2)
    expect((await events).filter(({ kind }) => kind !== 'synced')).toMatchObject([{ kind: 'set', key: 'two' }])
  }))
