/** Each earlier release beside this one: whose data and backups each reads, and whose processes it refuses. */
import { execFile } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { promisify } from 'node:util'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { connect, open, openNode, type Client, type Node, type NodeOptions } from '../../../src/index.ts'
import { matching } from '../../unit/core/matching.ts'
import { until } from '../../support/patience.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { Cluster } from './cluster.ts'
import { freePorts } from '../../support/ports.ts'
import { DISTANT, PREVIOUS, RELEASES, unpacked } from './released.ts'
import { killAll } from './replica.ts'

const IDS = ['a', 'b', 'c'] as const
const KEYSPACES = {
  siblings: { mode: 'ap', conflicts: 'siblings' },
  lww: { mode: 'ap', conflicts: 'lww' },
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
} as const
const NAMES = Object.keys(KEYSPACES) as (keyof typeof KEYSPACES)[]
const KEYS = Array.from({ length: 10 }, (_, at) => `key-${at}`)
const DELETED = 'key-3'
const BEFORE_FORMAT_3 = ['0.1.0', '0.2.0', '0.3.0'] as const
const PASS_THROUGH = matching(`upgrade all replicas and clients to ${PREVIOUS} first`)

afterAll(killAll)

async function started(main: string, ids: readonly string[] = IDS): Promise<Cluster> {
  const cluster = await Cluster.start({ main, ids })
  onTestFinished(() => cluster.close())
  return cluster
}

function kept<Store extends { close(): Promise<void> }>(store: Store): Store {
  onTestFinished(() => store.close())
  return store
}

/** Uses only calls that every release has. */
async function fill(client: Client): Promise<void> {
  for (const name of NAMES) {
    const keyspace = client.keyspace<string>(name, KEYSPACES[name] as { readonly mode: 'ap' })
    const all = KEYSPACES[name].mode === 'ap' ? { level: 'all' as const } : {}
    for (const key of KEYS) await keyspace.put(key, `${name} ${key}`, all)
    const { context } = await keyspace.get(DELETED)
    await keyspace.delete(DELETED, { ...all, ...(name === 'siblings' && { context }) })
  }
}

async function expectFilled(client: Client): Promise<void> {
  for (const name of NAMES) {
    const found = await Promise.all(KEYS.map((key) => client.map<string>(name, KEYSPACES[name]).get(key)))
    expect(found).toEqual(KEYS.map((key) => (key === DELETED ? undefined : `${name} ${key}`)))
  }
}

/** Runs a command line against the replica `a` of a cluster. */
async function quorate(main: string, cluster: Cluster, ...words: readonly string[]): Promise<unknown> {
  const replica = `a=ws://127.0.0.1:${(await cluster.proxies.portsFor('shell'))['a']}`
  return promisify(execFile)(process.execPath, [main, ...words, '--replica', replica])
}

describe('data directories', () => {
  test.for(RELEASES)('of %s, closed or after a crash: open whole, as the same incarnations', async (version) => {
    const release = await unpacked(version)
    const cluster = await started(release.main)
    const writer = await cluster.client('old', {}, release.connect)
    await fill(writer)
    await writer.close()
    const incarnations = (): Promise<number[]> =>
      Promise.all(IDS.map(async (id) => (await cluster.status(id)).incarnation))
    const before = await incarnations()
    await Promise.all([cluster.replica('a').kill('SIGTERM'), cluster.kill('b', 'c')])
    for (const id of IDS) cluster.runs(id, sharedCli())
    await cluster.up(...IDS)
    await expectFilled(await cluster.client('new'))
    expect(await incarnations()).toEqual(before)
  })

  test.for(BEFORE_FORMAT_3)(
    'that this release has used, new or of %s: are refused by it, and stay whole',
    async (version) => {
      const release = await unpacked(version)
      for (const first of [sharedCli(), release.main]) {
        const cluster = await started(first, ['a'])
        await cluster.replica('a').kill('SIGTERM')
        cluster.runs('a', sharedCli())
        await cluster.up('a')
        const client = await cluster.client('new')
        await fill(client)
        for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
          await cluster.replica('a').kill(signal)
          const opened = release.openNode({ id: 'a', listen: { port: 0 }, peers: {}, dataDir: cluster.disk('a') })
          await expect(opened.then(kept)).rejects.toMatchObject({
            code: 'QUORATE_STORAGE',
            message: matching('in format 3'),
          })
          await cluster.up('a')
        }
        await expectFilled(await cluster.client('later'))
      }
    },
  )

  test.for(['0.4.0', '0.6.0', PREVIOUS] as const)(
    'of this release, closed or after a crash: are opened whole by %s',
    async (version) => {
      const release = await unpacked(version)
      const cluster = await started(sharedCli())
      await fill(await cluster.client('new'))
      await Promise.all([cluster.replica('a').kill('SIGTERM'), cluster.kill('b', 'c')])
      for (const id of IDS) cluster.runs(id, release.main)
      await cluster.up(...IDS)
      await expectFilled(await cluster.client('old', {}, release.connect))
    },
  )
})

describe('backups', () => {
  test.for(['0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0'] as const)(
    'of %s: are restored, and before 0.4.0 it refuses those of this release',
    async (version) => {
      const release = await unpacked(version)
      const [old, present] = await Promise.all([started(release.main, ['a']), started(sharedCli(), ['a'])])
      await fill(await old.client('old', {}, release.connect))
      await quorate(release.main, old, 'backup', old.file('backup'))
      await quorate(sharedCli(), present, 'restore', old.file('backup'))
      await expectFilled(await present.client('new'))
      if (version >= '0.4.0') return
      await quorate(sharedCli(), present, 'backup', present.file('backup'))
      await expect(quorate(release.main, old, 'restore', present.file('backup'))).rejects.toMatchObject({
        stderr: matching('the backup has format 2'),
      })
    },
  )

  test.for([
    { from: 'previous', by: 'this', into: 'this' },
    { from: 'this', by: 'this', into: 'previous' },
    { from: 'this', by: 'previous', into: 'previous' },
  ] as const)(
    'of $from release: the command of $by release restores them into $into release',
    async ({ from, by, into }) => {
      const mains = { this: sharedCli(), previous: (await unpacked(PREVIOUS)).main }
      const [source, target] = await Promise.all([started(mains[from], ['a']), started(mains[into], ['a'])])
      await fill(await source.client('writer'))
      await quorate(mains[from], source, 'backup', source.file('backup'))
      // Only of a keyspace that exists does a restore ask what was collected.
      await (await target.client('early')).map('siblings', KEYSPACES.siblings).set('other', 'value')
      await quorate(mains[by], target, 'restore', source.file('backup'))
      await expectFilled(await target.client('reader'))
    },
  )
})

describe.for(DISTANT)('processes of %s', (version) => {
  const urlOf = (port: number): string => `ws://127.0.0.1:${port}`
  const alone = (port: number): NodeOptions => ({ id: 'a', listen: { port }, peers: {} })
  const REFUSAL = { code: 'QUORATE_PROTOCOL', message: PASS_THROUGH }

  test('upgraded one by one through each release from 0.3.0 on: serve all keys after each step', async () => {
    const first = await unpacked(version)
    const between = RELEASES.slice(Math.max(RELEASES.indexOf('0.3.0'), RELEASES.indexOf(version) + 1))
    const cluster = await started(first.main)
    const writer = await cluster.client('old', {}, first.connect)
    await fill(writer)
    await writer.close()
    const releases = [...(await Promise.all(between.map(unpacked))), { main: sharedCli(), connect }]
    for (const [at, release] of releases.entries()) {
      const client = await cluster.client(`reader-${at}`, { timeoutMs: 60_000 }, release.connect)
      for (const id of IDS) {
        await cluster.replica(id).kill('SIGTERM')
        cluster.runs(id, release.main)
        await cluster.up(id)
        await until(() => client.status().replicas[id]?.state === 'reachable')
        await expectFilled(client)
      }
      await client.close()
    }
  })

  test('a client: is told the release to pass through', async () => {
    const [port = 0] = await freePorts(1)
    kept(await openNode(alone(port)))
    const connected = (await unpacked(version)).connect({ replicas: { a: urlOf(port) }, timeoutMs: 1_000 })
    // From 0.4.0 on, a release has words of its own for the refusal.
    const refusal = version >= '0.4.0' ? { code: REFUSAL.code } : { message: PASS_THROUGH }
    await expect(connected.then(kept)).rejects.toMatchObject(refusal)
  })

  test('a replica: is refused by clients, and by processes that join or discover', async () => {
    const [port = 0, own = 0] = await freePorts(2)
    kept(await (await unpacked(version)).openNode(alone(port)))
    const url = urlOf(port)
    const dataDir = mkdtempSync(path.join(tmpdir(), 'quorate-joining-'))
    const lines: string[] = []
    const note = (line: string): void => void lines.push(line)
    const logger = { info: note, warn: note, error: note }
    const ways = [
      () => connect({ replicas: { a: url } }),
      () => openNode({ id: 'b', listen: { port: own }, advertise: urlOf(own), join: [url], dataDir }),
      () => open({ discover: [url], listen: { port: own }, logger }),
    ]
    for (const way of ways) await expect(way().then(kept), String(way)).rejects.toMatchObject(REFUSAL)
    for (const line of lines) expect(line).toMatch('waiting for its cluster')
  })

  test('a replica of the same cluster: both sides give the release as the reason', async () => {
    const [a = 0, b = 0] = await freePorts(2)
    const old = kept(await (await unpacked(version)).openNode({ id: 'a', listen: { port: a }, peers: { b: urlOf(b) } }))
    const present = kept(await openNode({ id: 'b', listen: { port: b }, peers: { a: urlOf(a) } }))
    const shows = (node: Node): boolean => JSON.stringify(node.status()).includes(`to ${PREVIOUS} first`)
    await until(() => shows(present) && (version === '0.1.0' || version >= '0.4.0' || shows(old)))
    expect([present.status().replicas['a']?.state, old.status().replicas['b']?.state]).toEqual([
      'unreachable',
      'unreachable',
    ])
  })
})
