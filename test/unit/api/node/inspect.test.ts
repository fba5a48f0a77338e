/** `quorate inspect` and the vector of `details`, on replicas whose copies a partition has made different. */
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { inspectCommand } from '../../../../src/cli/keys/inspect.ts'
import { actorOf, actorOfRun } from '../../../../src/core/model/records/actor.ts'
import { vectorText } from '../../../../src/core/model/records/vector-text.ts'
import { connect, openNode, startLocalCluster, type LocalCluster } from '../../../../src/index.ts'
import { runCommand } from '../../../support/run-command.ts'
import { until } from '../../../support/patience.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const ALL = { level: 'all' } as const
const ONE = { level: 'one' } as const

async function started(): Promise<LocalCluster> {
  const cluster = await startLocalCluster()
  onTestFinished(() => cluster.close())
  return cluster
}

async function rows(cluster: LocalCluster, key = 'k'): Promise<string[]> {
  const { code, stdout, stderr } = await runCommand(inspectCommand, cluster, ['m', key])
  expect(code, stderr).toBe(0)
  return stdout.trimEnd().replaceAll(/ {2,}/g, ' | ').split('\n')
}

test('siblings: copies are behind or concurrent, and stay so until a read repairs them', async () => {
  const cluster = await started()
  const [a, b] = [cluster.node('a').map('m'), cluster.node('b').map('m')]
  await a.set('k', 'pear', ALL)
  await b.get('k')
  cluster.partition(['a'], ['b'])
  await a.set('k', 'plum', ONE)
  await b.set('k', 'fig', ONE)
  const apart = [
    'replica | state | vector | value',
    'a | concurrent with b | a:2 | "plum"',
    'b | concurrent with a | a:1 b:1 | "fig"',
    'c | behind a, b | a:1 | "pear"',
  ]
  expect([await rows(cluster), await rows(cluster)]).toEqual([apart, apart])
  const { stdout } = await runCommand(inspectCommand, cluster, ['m', 'k', '--json'])
  expect((JSON.parse(stdout) as { copies: unknown[] }).copies[2]).toEqual({
    replica: 'c',
    state: 'behind',
    behind: ['a', 'b'],
    concurrentWith: [],
    vector: 'a:1',
    versions: [{ state: 'live', value: 'pear' }],
  })
  expect((await cluster.store.map('m').details('k', ALL)).vector).toBe('a:2 b:1')
  expect((await rows(cluster)).join('\n').match(/current \| a:2 b:1 \| "\w+"\n \| "\w+"/g)).toHaveLength(3)
})

test.for([
  [{ conflicts: 'lww' }, 'written'],
  [{ sloppy: true }, 'vector'],
  [{ mode: 'cp' }, 'revision'],
  [{ mode: 'cp', leader: true }, 'revision'],
] as const)('a map with %j: the replica that has missed a delete stays behind', async ([options, order]) => {
  const cluster = await started()
  const map = cluster.node('a').map('m', options)
  await map.set('k', 'pear')
  await until(async () => (await rows(cluster)).filter((row) => row.endsWith('"pear"')).length === 3)
  cluster.partition(['c'])
  await map.delete('k', { timeoutMs: 30_000 })
  const [head, a, , c] = await rows(cluster)
  expect(head).toBe(`replica | state | ${order} | value`)
  expect(a).toMatch(/^a \| current \| \S+ \| \(deleted\)$/)
  expect(c).toMatch(/^c \| behind a, b \| \S+ \| "pear"$/)
  expect(await rows(cluster)).toContain(c)
  expect(await rows(cluster, 'other')).toContain('a | current | - | (no copy)')
})

test('counters, sets and maps of fields: have their value and a vector', async () => {
  const cluster = await started()
  const node = cluster.node('b')
  await node.map('m', { type: 'counter' }).add('k', 5, ALL)
  await node.map('set', { type: 'set' }).add('k', 'x', ALL)
  await node.map('fields', { type: 'map' }).set('k', 'x', 1, ALL)
  expect(await rows(cluster)).toContain('a | current | b:1 | 5')
  expect((await node.map('m', { type: 'counter' }).details('k')).vector).toBe('b:1')
  expect((await runCommand(inspectCommand, cluster, ['set', 'k'])).stdout).toMatch(/b:1 .*\["x"\]/)
  expect((await runCommand(inspectCommand, cluster, ['fields', 'k'])).stdout).toMatch(/b:1 +\{"x":1\}/)
})

test('values: control characters are escaped, and an expired value is not shown', async () => {
  const cluster = await started()
  await cluster.node('a').map('m').set('k', '\u001B[2J\n\u009B', ALL)
  expect(await rows(cluster)).toContain(String.raw`c | current | a:1 | "\u001b[2J\n\u009b"`)
  await cluster
    .node('a')
    .map('m')
    .set('k', 'pear', { ...ALL, ttlMs: 1 })
  await until(async () => (await rows(cluster)).includes('c | current | a:2 | (expired)'))
})

test.for(['ap', 'cp'] as const)('%s without a majority: the one copy is shown', async (mode) => {
  const cluster = await started()
  await cluster.node('a').map('m', { mode }).set('k', 'pear')
  await Promise.all([cluster.kill('b'), cluster.kill('c')])
  const own = `a | current | ${mode === 'ap' ? 'a:1' : 1} | "pear"`
  expect((await rows(cluster)).slice(1)).toEqual([own, 'b | unreachable', 'c | unreachable'])
})

test('a replica that is silent until the timeout: hides no other copy', async () => {
  await using cluster = await startLocalCluster({ timeoutMs: 1_000, heartbeatMs: 2_000 })
  await cluster.store.map('m').set('k', 'pear', ALL)
  cluster.cut({ from: 'c', to: 'a' })
  expect(await cluster.node('a').inspectKey('m', 'k')).toMatchObject([
    { state: 'current' },
    { state: 'current' },
    { state: 'unknown', reason: 'silent' },
  ])
})

test.for(['ap', 'cp'] as const)(
  '%s, on a replica that has restarted alone: its unconfirmed copy is shown',
  async (mode) => {
    await using cluster = await startLocalCluster({ dataDir: await mkdtemp(path.join(tmpdir(), 'inspect-')) })
    await cluster.node('a').map('m', { mode }).set('k', 'pear')
    await until(async () => (await rows(cluster)).filter((row) => row.endsWith('"pear"')).length === 3)
    await cluster.kill('c')
    cluster.partition(['c'])
    await cluster.restart('c')
    expect((await rows(cluster))[3]).toMatch(/^c \| current .* "pear"$/)
  },
)

test('cp, after a replica has lost its data: a new client gets the recovered copy', async () => {
  const cluster = await started()
  await cluster.node('a').map('m', { mode: 'cp' }).set('k', 'pear')
  await cluster.kill('c')
  await cluster.restart('c')
  await until(async () => (await rows(cluster)).filter((row) => row.includes('current')).length === 3)
  expect(await rows(cluster)).toContain('c | current | 1 | "pear"')
})

test('an unknown map: is an error, and is not created', async () => {
  const cluster = await started()
  const { code, stderr } = await runCommand(inspectCommand, cluster, ['m', 'k'])
  expect([code, stderr.startsWith('not found'), await cluster.store.listKeyspaces()]).toEqual([1, true, []])
})

test.for([{}, { mode: 'cp' }, { mode: 'cp', leader: true }] as const)(
  'a client with rights, in a map with %j: inspects only keys that it may read',
  async (options) => {
    const secret = 'the secret of the reporting client'
    await using node = await openNode({
      id: 'a',
      secret: 'the secret of the whole cluster',
      clients: [{ name: 'reports', secret, may: ['read m/open*'] }],
    })
    await node.map('m', options).setMany([
      ['open', 1],
      ['closed', 2],
    ])
    await using client = await connect({ replicas: { a: node.url }, secret })
    expect(await client.inspectKey('m', 'open')).toMatchObject([{ versions: [{ value: 1 }] }])
    await expect(client.inspectKey('m', 'closed')).rejects.toMatchObject({ code: 'QUORATE_FORBIDDEN' })
  },
)

test('a vector: keeps gaps, further actors of a replica and unknown ones apart', () => {
  const a = { name: 'a', incarnation: 77, run: 5 }
  const context = {
    vector: [77, 2, actorOf(77, 1), 1, 0xabcdef0000001, 3],
    cloud: [77, 4, 77, 6, 77, -9, actorOfRun(a), 2],
  }
  expect(vectorText({ kind: 'dotted', context, siblings: [], replaced: [] }, [a])).toBe(
    '?abcdef:3 a:2+4+6..9 a#2:1 a#run:0+2',
  )
})
