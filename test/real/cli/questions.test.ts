/** An operator's five questions through the real command line and the metrics, about replicas on real disks. */
import { mkdtemp, readFile, statfs } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openNode, startLocalCluster, type LocalCluster } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { PREVIOUS, unpacked } from '../process/released.ts'
import { quorate, type Run } from '../../support/cli.ts'
import { startHttp } from '../../../src/http/http-server.ts'
import { ask } from '../../support/http.ts'

const SECRET = 'the secret of the cluster'
const SHOP = 'the secret of the shop'
let cluster: LocalCluster

beforeAll(async () => {
  cluster = await startLocalCluster({
    dataDir: await mkdtemp(path.join(tmpdir(), 'quorate-questions-')),
    secret: SECRET,
  })
  const [carts, flags] = [cluster.store.map('carts'), cluster.store.map('flags')]
  for (const key of ['alice', 'bob', 'carol'])
    await carts.set(key, key === 'bob' ? 'x'.repeat(50_000) : 1, { level: 'all' })
  await carts.delete('carol', { level: 'all' })
  await flags.set('dark', true, { level: 'all' })
  for (const id of cluster.ids) cluster.node(id).setClients([{ name: 'shop', secret: SHOP, may: ['read flags/*'] }])
})
afterAll(() => cluster.close())

function run(line: string, secret = SECRET, url = cluster.urls['a']): Promise<Run> {
  return quorate([...line.split(' '), '--replica', `a=${url}`], { env: { QUORATE_SECRET: secret } })
}

test('status --safe-to-stop: exits with 0 for one of three, and with 1 for the host of all', async () => {
  await until(() => cluster.ids.every((id) => cluster.node(id).status().refuses.length === 0))
  expect(await run('status --safe-to-stop b')).toMatchObject({ code: 0, stdout: `safe to stop b on ${hostname()}\n` })
  const { code, stdout } = await run(`status --safe-to-stop ${hostname()} --json`)
  const verdict = JSON.parse(stdout) as { objections: { code: string }[] }
  expect([code, verdict]).toMatchObject([1, { safe: false, stopping: [{ id: 'a' }, { id: 'b' }, { id: 'c' }] }])
  expect(verdict.objections.map((objection) => objection.code)).toEqual(['no-quorum', 'no-quorum', 'no-voters'])
})

test('keyspaces --sizes: counts each key once, and shows each disk', async () => {
  const { stdout } = await run('keyspaces --sizes')
  expect(stdout).toMatch(/^carts +2 +1 +50\.0 kB\nflags +1 +0 +\d+ B$/m)
  expect(stdout.match(/^[abc] +\S+ +3 +1 +50\.0 kB +\d+ % full, [\d.]+ .B of [\d.]+ .B free$/gm)).toHaveLength(3)
})

test('the metrics: have every series that an alert rule names, and the size of the real disk', async () => {
  const node = cluster.node('a')
  const [http, seat] = [await startHttp({ store: node, secret: SECRET }), node.campaign('rules')]
  await new Promise((resolve) => seat.once('elected', resolve))
  await node.map('flags').get('dark')
  const { text } = await ask(`${http.url}/metrics`, { headers: { authorization: `Bearer ${SECRET}` } })
  seat.close()
  await http.close()
  const rules = await readFile(new URL('../../../docs/alerts.rules.yml', import.meta.url), 'utf8')
  const names = new Set(rules.match(/quorate_\w+/g))
  expect(names.size).toBeGreaterThan(7)
  // Only a fleet has this series.
  expect(names.delete('quorate_cluster_created_seconds')).toBe(true)
  expect([...names].filter((name) => !new RegExp(`^${name}[ {]`, 'm').test(text))).toEqual([])
  const { blocks, bsize } = await statfs(tmpdir())
  expect(text).toContain(`\nquorate_disk_size_bytes ${blocks * bsize}\n`)
})

test('advise: counts the calls of the members, for a client that may read the map', async () => {
  const stop = new AbortController()
  const reading = (async () => {
    while (!stop.signal.aborted) await cluster.node('b').map('flags').get('dark')
  })()
  const { stdout } = await run('advise flags --duration 1', SHOP)
  stop.abort()
  await reading
  expect(stdout).toMatch(
    /^flags: [1-9][\d,]* reads? and 0 writes in 1 s, from 1 process, without scans and watchers\n +setting +read p50/,
  )
  expect(stdout.match(/^ +r \d, w \d /gm)).toHaveLength(9)
  expect((await run('advise carts --duration 1', SHOP)).stderr).toContain('QUORATE_FORBIDDEN')
  expect((await run('advise flags --duration 0')).code).toBe(2)
})

test('status --slow: names the replica behind a slow link', async () => {
  for (const to of ['a', 'b']) cluster.slow({ from: 'c', to, delayMs: 400 })
  const pings = (): number[] =>
    [
      ['a', 'c'],
      ['b', 'c'],
      ['c', 'a'],
      ['c', 'b'],
    ].map(([from = '', to = '']) => cluster.node(from).status().replicas[to]?.pingMs ?? 0)
  await until(() => Math.min(...pings()) >= 390)
  const { stdout } = await run('status --slow')
  cluster.heal()
  expect(stdout.split('\n').filter((line) => line.includes('link: slow'))).toEqual([expect.stringMatching(/^c /)])
})

test('keyspaces --large-keys and --busy-keys: name keys only to those who may read them', async () => {
  expect((await run('keyspaces --large-keys')).stdout).toMatch(/^keyspace +bytes +key\ncarts +50\.0 kB +bob\n/)
  const reading = setInterval(() => void cluster.store.map('carts').get('alice'), 50)
  const [all, own] = await Promise.all([run('keyspaces --busy-keys'), run('keyspaces flags --busy-keys', SHOP)])
  clearInterval(reading)
  expect(all.stdout).toMatch(/^keyspace +reads\/s +writes\/s +key\ncarts +[\d.]+ +0 +alice\n$/)
  expect(own).toMatchObject({ code: 0, stdout: 'no requests in two seconds\n' })
  expect((await run('keyspaces flags --large-keys', SHOP)).stdout).toMatch(/dark\n$/)
  for (const line of ['keyspaces carts --large-keys', 'keyspaces --busy-keys'])
    expect(await run(line, SHOP)).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringContaining('QUORATE_FORBIDDEN') as string,
    })
})

test('status --move: says what the change waits for', async () => {
  expect((await run('status --move --json')).stdout).toBe('{"move":null}\n')
  const waiting = new AbortController()
  const setting = cluster.store.setMembers(['a', 'b', 'c', 'd'], { signal: waiting.signal }).catch(() => {})
  await until(() => cluster.node('a').status().move?.waitsFor === 'd has not been started')
  expect((await run('status --move')).stdout).toBe(
    'move: d joins\n  step: 1 of 4, no keys move yet\n  waiting: d has not been started\n',
  )
  waiting.abort()
  await setting
})

test.for(['status --slow --move', 'keyspaces carts', 'keyspaces --sizes --busy-keys'])(
  '%s: is a usage error',
  async (line) => {
    expect((await run(line)).code).toBe(2)
  },
)

test('a replica of the previous release: answers, and keeps its link', async () => {
  const [previous, ports] = await Promise.all([unpacked(PREVIOUS), freePorts(2)])
  const [a = '', b = ''] = ports.map((port) => `ws://127.0.0.1:${port}`)
  const nodes = await Promise.all([
    openNode({ id: 'a', listen: { port: ports[0] }, peers: { b }, secret: SECRET }),
    previous.openNode({ id: 'b', listen: { port: ports[1] }, peers: { a }, secret: SECRET }),
  ])
  try {
    await nodes[0].map('carts').set('alice', 1)
    const { keyspaces, unknown } = await nodes[0].keyspaceSizes()
    expect([keyspaces[0]?.keys, unknown]).toEqual([1, {}])
    expect((await nodes[0].advise('carts', { durationMs: 1_000 })).unknown).toEqual({})
    expect(nodes[0].status().replicas['b']?.state).toBe('reachable')
  } finally {
    await Promise.all(nodes.map((node) => node.crash()))
  }
})
