/** Records that leave a replica: retries and old contexts do no more afterwards than they would have done before. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import type { Node, NodeOptions, QuorateError, Store } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { errorOf } from '../../support/clusters.ts'
import { closeAll, Cluster, FIRST, isWhole, KEYS } from '../../support/growing-cluster.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

afterEach(closeAll)

const ALL = { level: 'all' } as const
const GRACE_MS = 8_000
const SHORT_GRACE = { horizonMs: GRACE_MS, hintAgeMsMax: GRACE_MS / 2 } as const

async function started(more: Partial<NodeOptions> = {}): Promise<{ cluster: Cluster; a: Node; store: Store }> {
  const cluster = await Cluster.create()
  const nodes = await Promise.all(FIRST.map((id) => cluster.start(id, more)))
  await until(() => nodes.every(isWhole))
  await Promise.all(['d', 'e'].map((id) => cluster.spare(id, more)))
  return { cluster, a: nodes[0] as Node, store: await cluster.client() }
}

/** Takes keys of `a` away, until it has erased them. Returns the way back. */
type Trip = (store: Store, keyspace: string) => Promise<() => Promise<unknown>>

const TRIPS: readonly (readonly [string, Trip])[] = [
  [
    'to more members',
    async (store) => {
      await store.setMembers([...FIRST, 'd', 'e'])
      await sleep(2_000)
      return () => store.setMembers([...FIRST])
    },
  ],
  [
    'with a lower n',
    async (store, keyspace) => {
      await store.alterKeyspace(keyspace, { n: 2 })
      await sleep(2_000)
      return () => store.alterKeyspace(keyspace, { n: 3 })
    },
  ],
]

const each = <Result>(call: (key: string, at: number) => Promise<Result>): Promise<Result[]> =>
  Promise.all(KEYS.map(call))
const failures = async (call: (key: string, at: number) => Promise<unknown>): Promise<QuorateError[]> =>
  (await Promise.allSettled(KEYS.map(call))).flatMap((end) =>
    end.status === 'rejected' ? [end.reason as QuorateError] : [],
  )

async function restarted(cluster: Cluster, more: Partial<NodeOptions> = {}): Promise<Node> {
  await cluster.nodes.get('a')?.close()
  const a = await cluster.start('a', more)
  await until(() => a.status().refuses.length === 0)
  await sleep(2_000)
  return a
}

describe.for(TRIPS)('keys that move away %s, and come back', ([, leave]) => {
  test('a retried addition: counts once, and a new one counts', async () => {
    const { cluster, a, store } = await started()
    const paid = a.map('paid', { type: 'counter' })
    const operations = await each((key) => paid.operation(key))
    await each((key, at) => paid.add(key, 100, { operation: operations[at] }))
    await each((key) => paid.add(key, 1))
    await (
      await leave(store, 'paid')
    )()
    const later = (await restarted(cluster)).map('paid', { type: 'counter' })
    const refused = await failures((key, at) => later.add(key, 100, { operation: operations[at] }))
    expect(new Set(refused.map(({ code, outcome }) => `${code} ${outcome}`))).toEqual(
      new Set(['QUORATE_UNAVAILABLE unknown']),
    )
    await each(async (key) => later.add(key, 10, { operation: await later.operation(key) }))
    expect(new Set(await each((key) => later.get(key, ALL)))).toEqual(new Set([111]))
  })

  test('a retried put: does not undo the delete that followed it', async () => {
    const { a, store } = await started()
    const notes = a.keyspace<string>('notes')
    const operations = await each((key) => notes.operation(key))
    const put = (key: string, at: number) => notes.put(key, 'secret', { operation: operations[at] })
    await each(async (key, at) => notes.delete(key, { context: (await put(key, at)).context }))
    await (
      await leave(store, 'notes')
    )()
    await failures(put)
    expect((await each((key) => notes.get(key, ALL))).filter(({ found }) => found)).toEqual([])
  })

  test('a retry while they are away: finds its write, or says that the key has left', async () => {
    const { a, store } = await started()
    const notes = a.keyspace<string>('notes')
    const operations = await each((key) => notes.operation(key))
    const put = (key: string, at: number) => notes.put(key, 'first', { operation: operations[at] })
    await each(put)
    await leave(store, 'notes')
    expect(await failures(put)).toEqual([])
    await each((key) => a.map('notes').set(key, 'second'))
    const refused = await failures(put)
    expect(refused.length).toBeGreaterThan(0)
    for (const { message } of refused) expect(message).toContain('the key is no longer on the replica')
    expect(new Set((await each((key) => notes.get(key, ALL))).flatMap(({ siblings }) => siblings))).toEqual(
      new Set(['second']),
    )
  })

  test('a put with a context from before their collection: replaces nothing new', async () => {
    const { cluster, a, store } = await started(SHORT_GRACE)
    for (let i = 0; i < 3; i++) await each((key) => a.map('notes').set(key, 'old'))
    const contexts = await each(async (key) => (await a.keyspace('notes').get(key)).context)
    const back = await leave(store, 'notes')
    await each((key) => store.map('notes').delete(key))
    await sleep(3 * GRACE_MS)
    await back()
    const notes = (await restarted(cluster, SHORT_GRACE)).keyspace<string>('notes')
    await each((key) => notes.put(key, 'new', ALL))
    await each((key, at) => notes.put(key, 'late', { context: contexts[at] }))
    const ends = await each(async (key) => (await notes.get(key, ALL)).siblings.toSorted().join())
    expect(new Set(ends)).toEqual(new Set(['late,new']))
  })

  test('a put without a context, above the counters of other keys: keeps the value that came back', async () => {
    const { a, store } = await started()
    const notes = a.keyspace<string>('notes')
    await each(async (key, at) => {
      for (let i = 0; i <= at % 6; i++) await a.map('notes').set(key, 'old')
    })
    await (
      await leave(store, 'notes')
    )()
    await each((key) => notes.put(key, 'new'))
    const ends = await each(async (key) => (await notes.get(key, ALL)).siblings.toSorted().join())
    expect(new Set(ends)).toEqual(new Set(['new,old']))
    expect(isWhole(a)).toBe(true)
  })
})

describe('a keyspace that is dropped', () => {
  const KINDS = [
    { mode: 'ap' },
    { mode: 'ap', conflicts: 'lww' },
    { mode: 'cp' },
    { mode: 'cp', leader: true },
  ] as const

  test.for(KINDS)(
    'a retry from before, with %o: is refused, and one from afterwards is recognised',
    async (options) => {
      const store = await (await Cluster.start()).client()
      const opened = () => store.keyspace<string>('notes', options as { mode: 'ap' })
      const operation = await opened().operation('k')
      await opened().put('k', 'secret', { operation })
      await store.dropKeyspace('notes')
      const error = await errorOf(opened().put('k', 'secret', { operation }))
      expect([error.code, (await opened().get('k')).found]).toEqual(['QUORATE_INVALID_OPTION', false])

      const later = { operation: await opened().operation('k') }
      await opened().put('k', 'first', later)
      await store.map('notes').set('k', 'second')
      await opened().put('k', 'first', later)
      expect(await store.map('notes').get('k')).toBe('second')
    },
  )

  test('a context from before, after tombstones of another dropped name were collected: replaces nothing new', async () => {
    const { a } = await started(SHORT_GRACE)
    for (let drops = 0; drops < 2; drops++) {
      await a.map('other').set('k', 1)
      await a.dropKeyspace('other')
    }
    await a.map('other').delete('k')
    await until(() => a.status().reaping.erased > 0)
    const { context } = await a.keyspace('notes').put('k', 'old')
    await a.dropKeyspace('notes')
    await a.keyspace('notes').put('k', 'new')
    await a.keyspace('notes').put('k', 'late', { context })
    expect((await a.keyspace<string>('notes').get('k')).siblings.toSorted()).toEqual(['late', 'new'])
  })
})
