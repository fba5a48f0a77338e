/** Replicas that lost their data, or came back with an older copy of it. real-disk.test.ts has the same with real directories. */
import { join, resolve } from 'node:path'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { openNode, type LocalCluster, type Node } from '../../../src/index.ts'
import type { Notice } from '../../../src/core/protocol/notice.ts'
import { caughtUp, errorOf, freshKeyspace, GONE, ownClusters, REACHABLE, seen } from '../../support/clusters.ts'
import { PATIENTLY } from '../../support/patience.ts'
import type { VirtualDisk } from '../../../src/tools/virtual/disk.ts'
import { inOneWorld, world } from '../../support/virtual-world.ts'
import { setTimeout as sleep } from 'node:timers/promises'

inOneWorld()

/** It votes again after twice the time of a call. */
const OPTIONS = { heartbeatMs: 100, timeoutMs: 1_500, exchangeMs: 0 }
// Before the clusters, so that it runs after they have closed.
afterEach(() => disk().remove(dataDir))
const start = ownClusters(OPTIONS)
const dataDir = 'lost'
const disk = (): VirtualDisk => world().machine().disk

function standingOf(cluster: LocalCluster, id: string): string {
  return cluster.node(id).status().standing
}

describe('a replica whose disk was lost', () => {
  test('takes writes and no part in reads, until exchanges have brought everything back', async () => {
    const cluster = await start({ dataDir })
    const keyspace = freshKeyspace<number>(cluster.store)
    for (let i = 0; i < 50; i++) await keyspace.put(`k${i}`, i)
    const before = cluster.node('b').status().incarnation
    await cluster.kill('b')
    disk().remove(join(dataDir, 'b'))
    // It needs an exchange with both others: as long as it does not meet one of them, it has not caught up.
    cluster.cut({ from: 'b', to: 'c' })
    cluster.cut({ from: 'c', to: 'b' })
    await cluster.restart('b')
    await seen(cluster.store, { b: REACHABLE })
    expect(cluster.node('b').status().incarnation).not.toBe(before)
    await vi.waitFor(() => expect(cluster.node('b').status().catchingUp).toEqual([keyspace.name]), PATIENTLY)
    const alone = await errorOf(keyspace.get('k1', { level: 'all' }))
    expect(alone).toMatchObject({
      code: 'QUORATE_UNAVAILABLE',
      replicas: { b: expect.stringMatching('catching-up') as string },
    })
    await keyspace.put('new', 1, { level: 'all' })
    for (let i = 0; i < 50; i += 7) expect((await keyspace.get(`k${i}`)).value).toBe(i)
    expect(standingOf(cluster, 'b')).toBe('catching-up')
    cluster.heal()
    await seen(cluster.node('b'), { a: REACHABLE, c: REACHABLE })
    const here = cluster.node('b').keyspace<number>(keyspace.name)
    while (standingOf(cluster, 'b') === 'catching-up') {
      for (let i = 0; i < 50; i += 7) expect((await keyspace.get(`k${i}`)).value).toBe(i)
      expect((await here.get('k3')).value).toBe(3)
      await sleep(20)
    }
    await cluster.kill('a')
    await seen(cluster.store, { a: GONE })
    await seen(cluster.node('b'), { a: GONE })
    for (let i = 0; i < 50; i++) expect((await here.get(`k${i}`, { level: 'one' })).value).toBe(i)
    expect((await keyspace.get('k7')).value).toBe(7)
  })

  test('while another is away that may have the only other copy: it goes on waiting', async () => {
    const cluster = await start()
    const keyspace = freshKeyspace<string>(cluster.store)
    await keyspace.put('k', 'v')
    await cluster.kill('c')
    await cluster.kill('b')
    await cluster.restart('b')
    await seen(cluster.store, { b: REACHABLE, c: GONE })
    await vi.waitFor(() => expect(standingOf(cluster, 'b')).toBe('catching-up'), PATIENTLY)
    await new Promise((done) => setTimeout(done, 3 * OPTIONS.timeoutMs))
    expect(standingOf(cluster, 'b')).toBe('catching-up')
    expect(await errorOf(keyspace.get('k'))).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'none' })
    await keyspace.put('k', 'w')
    // It kept everything in memory, so now two are lost: they have to make do with what is left.
    await cluster.restart('c')
    await Promise.all([caughtUp(cluster, 'b'), caughtUp(cluster, 'c')])
    expect((await keyspace.get('k', { level: 'all' })).siblings).toContain('w')
  })
})

describe('an older copy of the data', () => {
  test('is noticed and set aside, and the replica goes on as after a loss', async () => {
    const cluster = await start({ dataDir })
    const keyspace = freshKeyspace<string>(cluster.store)
    await keyspace.put('old', 'v', { level: 'all' })
    await cluster.kill('b')
    disk().copy({ from: join(dataDir, 'b'), to: join(dataDir, 'copy') })
    await cluster.restart('b')
    await seen(cluster.store, { b: REACHABLE })
    await keyspace.put('new', 'w', { level: 'all' })
    const { incarnation } = cluster.node('b').status()
    await cluster.kill('b')
    disk().remove(join(dataDir, 'b'))
    disk().copy({ from: join(dataDir, 'copy'), to: join(dataDir, 'b') })
    await cluster.restart('b')
    const notices: Notice[] = []
    cluster.node('b').observe((notice) => notices.push(notice))
    await vi.waitFor(() => expect(notices.map(({ kind }) => kind)).toContain('set-aside'), PATIENTLY)
    expect(notices).toContainEqual({
      kind: 'older-copy',
      replica: 'b',
      why: expect.stringMatching(/^[ac] reports that (?:it has been in a later state|another process)/) as string,
    })
    expect(notices).toContainEqual({ kind: 'set-aside', replica: 'b', directory: resolve(dataDir, 'b.older-copy-1') })
    expect(cluster.node('b').status().incarnation).not.toBe(incarnation)
    await seen(cluster.store, { b: REACHABLE })
    while (standingOf(cluster, 'b') === 'catching-up') {
      expect((await keyspace.get('new')).siblings).toEqual(['w'])
      await sleep(10)
    }
    const here = cluster.node('b').keyspace<string>(keyspace.name)
    await seen(cluster.node('b'), { a: REACHABLE, c: REACHABLE })
    expect((await here.get('new', { level: 'all' })).siblings).toEqual(['w'])
    // What was set aside is as it was: still the replica's own, of the incarnation that it was.
    const nowhere = { a: 'ws://127.0.0.1:1', c: 'ws://127.0.0.1:2' }
    const aside = await openNode({ id: 'b', peers: nowhere, dataDir: join(dataDir, 'b.older-copy-1') })
    expect(aside.status().incarnation).toBe(incarnation)
    await aside.close()
  })

  test('noticed while the store opens: whoever observes it right afterwards is told', async () => {
    const directory = join(dataDir, 'b')
    const a = await openNode({ id: 'a', peers: { b: 'ws://127.0.0.1:1' }, ...OPTIONS })
    const open = (): Promise<Node> => openNode({ id: 'b', peers: { a: a.url }, dataDir: directory, ...OPTIONS })
    await (await open()).close()
    disk().copy({ from: directory, to: `${directory}-copy` })
    await (await open()).close()
    disk().copy({ from: `${directory}-copy`, to: directory })
    const notices: Notice[] = []
    const late = await open()
    late.observe((notice) => notices.push(notice))
    await vi.waitFor(() => expect(notices.map(({ kind }) => kind)).toContain('set-aside'), PATIENTLY)
    expect(notices.map(({ kind }) => kind)).toContain('older-copy')
    await Promise.all([late.close(), a.close()])
  })

  test('of a replica that nobody can tell of it: no strict call is served', async () => {
    const cluster = await start({ dataDir })
    const keyspace = freshKeyspace<string>(cluster.store)
    await keyspace.put('k', 'v', { level: 'all' })
    const readOne = cluster.store.keyspace('read-one', { mode: 'ap', r: 1, w: 3 })
    await readOne.put('k', 'v')
    await Promise.all(['a', 'b', 'c'].map((id) => cluster.kill(id)))
    await cluster.restart('b')
    await seen(cluster.store, { b: REACHABLE, a: GONE, c: GONE })
    expect(await keyspace.get('k', { level: 'one' })).toMatchObject({ value: 'v', receipt: { strict: false } })
    const error = await errorOf(readOne.get('k'))
    expect(error.replicas['b']).toMatch('refused: catching-up (it has just started')
    await cluster.restart('c')
    await caughtUp(cluster, 'b')
    await caughtUp(cluster, 'c')
    await seen(cluster.store, { c: REACHABLE })
    expect((await keyspace.get('k')).value).toBe('v')
  })
})
