/** A handle asserts the options that it names. The others are the cluster's, and a default `n` grows with it. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { backupCommand } from '../../../src/cli/transfer/backup.ts'
import { restoreCommand } from '../../../src/cli/transfer/restore.ts'
import { openNode, startLocalCluster, type MapOptions, type Node, type Store } from '../../../src/index.ts'
import { fileOf } from '../../support/transfer-files.ts'
import { runCommand } from '../../support/run-command.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { closeAll, isWhole, open } from '../../support/growing-cluster.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

afterEach(closeAll)

/** A cluster that begins with one member, `a`. */
async function small() {
  const ports = await freePorts(3)
  const folder = mkdtempSync(path.join(tmpdir(), 'named-'))
  const portOf = (id: string): number => ports['abc'.indexOf(id)] as number
  const urls = { a: `ws://127.0.0.1:${portOf('a')}` }
  const start = async (id: string): Promise<Node> => {
    const about = { id, listen: { port: portOf(id) }, dataDir: path.join(folder, id), leaseMsMax: 2_000 }
    const node = await openNode({ ...about, timeoutMs: 20_000, ...(id !== 'a' && { join: urls.a }) })
    open.add(node)
    return node
  }
  const grow = async (a: Node): Promise<readonly [Node, Node]> => {
    const others = [await start('b'), await start('c')] as const
    await a.setMembers(['a', 'b', 'c'])
    await until(() => [a, ...others].every(isWhole))
    return others
  }
  return { a: await start('a'), urls, start, grow }
}

async function copiesIn(store: Store): Promise<Readonly<Record<string, number>>> {
  return Object.fromEntries((await store.listKeyspaces()).map(({ name, n }) => [name, n]))
}

const WITHOUT_N: Readonly<Record<string, MapOptions<number>>> = {
  expiring: { ttlMs: 3_600_000 },
  newest: { conflicts: 'lww' },
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
  everywhere: { write: 'all' },
}
const THREE_EACH = Object.fromEntries(Object.keys(WITHOUT_N).map((name) => [name, 3]))

function mapsOf(store: Store) {
  return Object.entries(WITHOUT_N).map(([name, options]) => store.map<number>(name, options))
}

describe('options that a handle omits', () => {
  test('a map with only options of its own: opens the keyspace in either mode, after any changes', async () => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    const [a, b] = [cluster.node('a'), cluster.node('b')]
    await a.map('stock', { mode: 'cp', n: 2 }).set('tea', 1)
    await a.map('notes', { conflicts: 'lww', sloppy: true }).set('tea', 2)
    await a.alterKeyspace('notes', { r: 1, w: 3 })
    await a.alterKeyspace('notes', { r: 3, w: 1 })
    for (const options of [{}, { ttlMs: 60_000 }, { timeoutMs: 9_000 }]) {
      expect([await b.map('stock', options).get('tea'), await b.map('notes', options).get('tea')]).toEqual([1, 2])
    }
    expect((await b.keyspace('stock', { mode: 'cp' }).get('tea')).value).toBe(1)
    expect((await b.keyspace('notes', { mode: 'ap', r: 3 }).get('tea')).value).toBe(2)
  })

  test('a typed handle: takes the registered quorums', async () => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    await cluster.node('a').map('likes', { type: 'counter', r: 1, w: 3 }).add('post', 2)
    expect(await cluster.node('b').map('likes', { type: 'counter' }).get('post')).toBe(2)
  })

  test('two maps that differ in ttlMs: each writes with its own', async () => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    const { store } = cluster
    await store.map('stock', { mode: 'cp' }).set('kept', 1)
    await store.map('stock', { ttlMs: 1_000 }).set('brief', 1)
    await store.map('stock', { mode: 'cp' }).set('also', 1)
    await until(async () => (await store.map('stock').get('brief')) === undefined)
    expect([await store.map('stock').get('kept'), await store.map('stock').get('also')]).toEqual([1, 1])
  })

  test('a value that changes while the first call looks up the mode: is stored as it was given', async () => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    const carts = cluster.store.map<string[]>('carts', { ttlMs: 60_000 })
    const cart = ['milk']
    const calls = [carts.set('alice', cart), carts.setMany({ bob: cart })]
    cart.push('tea')
    await Promise.all(calls)
    expect([await carts.get('alice'), await carts.get('bob')]).toEqual([['milk'], ['milk']])
  })
})

describe('options that a handle names', () => {
  test.each<[MapOptions, string]>([
    [{ n: 2 }, 'n is 3 in the cluster and 2 here.'],
    [{ w: 3, ttlMs: 1_000 }, 'write is "2" in the cluster and "3" here.'],
    [{ conflicts: 'siblings' }, 'conflicts is "lww" in the cluster and "siblings" here.'],
    [{ sloppy: true }, 'sloppy is false in the cluster and true here.'],
    [{ mode: 'cp' }, 'mode is "ap" in the cluster and "cp" here.'],
  ])('%j: is a mismatch that names only this option', async (options, difference) => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    await cluster.node('a').map('notes', { conflicts: 'lww', r: 1 }).set('tea', 1)
    await expect(cluster.node('b').map('notes', options).get('tea')).rejects.toMatchObject({
      code: 'QUORATE_KEYSPACE_MISMATCH',
      message: expect.stringContaining(`other options: ${difference}`) as string,
    })
  })

  test('conflicts, for a CP keyspace: is a mismatch that names the mode', async () => {
    await using cluster = await startLocalCluster({ replicas: 1 })
    await cluster.node('a').map('seats', { mode: 'cp' }).set('1a', 'alice')
    await expect(cluster.store.map('seats', { conflicts: 'lww' }).get('1a')).rejects.toThrow(
      `conflicts is not set in the cluster and "lww" here. Open it with { mode: 'cp' }`,
    )
  })

  test('more copies than a cluster with fixed ids has: are refused at once', async () => {
    const { a } = await small()
    expect(() => a.map('carts', { n: 3 })).toThrow(expect.objectContaining({ code: 'QUORATE_INVALID_OPTION' }))
  })
})

describe('a cluster that grows from one member to three', () => {
  test('handles from before, first used afterwards: register three copies, as the others expect', async () => {
    const { a, grow } = await small()
    const early = mapsOf(a)
    const [b] = await grow(a)
    for (const map of early) await map.set('tea', 1)
    for (const map of mapsOf(b)) expect(await map.get('tea')).toBe(1)
    expect(await copiesIn(b)).toEqual(THREE_EACH)
  })

  test('handles from before, of keyspaces that another process registers afterwards: fit', async () => {
    const { a, grow } = await small()
    const early = mapsOf(a)
    const [b] = await grow(a)
    for (const map of mapsOf(b)) await map.set('tea', 1)
    for (const map of early) expect(await map.get('tea')).toBe(1)
  })

  test('keyspaces that are registered at each stage of the move: end with three copies', async () => {
    const { a, grow } = await small()
    const writes: Promise<unknown>[] = []
    const stop = a.observe(({ kind }) => {
      if (kind === 'member') writes.push(a.map(`map-${writes.length}`, { ttlMs: 60_000 }).set('tea', 1))
    })
    const [b] = await grow(a)
    stop()
    await Promise.all(writes)
    expect(writes.length).toBeGreaterThan(4)
    expect(Object.values(await copiesIn(b))).toEqual(writes.map(() => 3))
  })

  test('an n that was named or altered: stays, also over a restart and a change of other options', async () => {
    const { a: first, start, grow } = await small()
    await first.map('named', { n: 1 }).set('tea', 1)
    for (const name of ['altered', 'usual']) await first.map(name).set('tea', 1)
    await first.alterKeyspace('altered', { n: 1 })
    await first.alterKeyspace('named', { sloppy: true })
    await first.close()
    const [b] = await grow(await start('a'))
    expect(await copiesIn(b)).toEqual({ named: 1, altered: 1, usual: 3 })
    expect(await b.map('named', { n: 1 }).get('tea')).toBe(1)
  })

  test('a named count: stays, and a named level keeps its meaning', async () => {
    const { a, grow } = await small()
    await a.map('carts', { r: 1, write: 'all' }).set('tea', 1)
    const [b] = await grow(a)
    expect(await b.listKeyspaces()).toMatchObject([{ n: 3, read: '1', write: '3' }])
    expect(await b.map('carts', { r: 1, write: 'all' }).get('tea')).toBe(1)
  })
})

describe('a backup of a cluster of one', () => {
  async function saved(): Promise<string> {
    const { a, urls } = await small()
    for (const map of [...mapsOf(a), a.map('named', { n: 1 })]) await map.set('tea', 1)
    const file = fileOf('', '.gz')
    expect((await runCommand(backupCommand, { urls }, [file])).code).toBe(0)
    await closeAll()
    return file
  }

  test('restored into three members: a default n is three, and a named one stays', async () => {
    const file = await saved()
    await using cluster = await startLocalCluster({ replicas: 3 })
    expect((await runCommand(restoreCommand, cluster, [file])).code).toBe(0)
    expect(await copiesIn(cluster.store)).toEqual({ ...THREE_EACH, named: 1 })
    for (const map of mapsOf(cluster.store)) expect(await map.get('tea')).toBe(1)
  })

  test('restored into one member that then grows: the same', async () => {
    const file = await saved()
    const { a, urls, grow } = await small()
    expect((await runCommand(restoreCommand, { urls }, [file])).code).toBe(0)
    const [b] = await grow(a)
    expect(await copiesIn(b)).toEqual({ ...THREE_EACH, named: 1 })
    for (const map of mapsOf(b)) expect(await map.get('tea')).toBe(1)
  })
})
