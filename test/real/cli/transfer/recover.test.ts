/**
 * `quorate recover` over the directories of replicas that were stopped, and what a new cluster makes of its file; and in place.
 */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { recoverCommand } from '../../../../src/cli/operate/recover.ts'
import { restoreCommand } from '../../../../src/cli/transfer/restore.ts'
import { open, openNode, startLocalCluster, type LocalCluster, type Store } from '../../../../src/index.ts'
import { freePorts } from '../../../support/ports.ts'
import { fileOf } from '../../../support/transfer-files.ts'
import { runCommand, type Ran } from '../../../support/run-command.ts'
import { PATIENTLY } from '../../../support/patience.ts'

const dataDir = mkdtempSync(path.join(tmpdir(), 'quorate-recover-'))
const NOWHERE = { urls: {} }
const ENTRIES = 1_500

let next: LocalCluster

function mapsOf(store: Store) {
  return {
    carts: store.map<readonly string[]>('carts'),
    notes: store.map<string>('notes', { conflicts: 'lww' }),
    likes: store.map('likes', { type: 'counter' }),
    stock: store.map<number>('stock', { mode: 'cp' }),
    orders: store.map<number>('orders', { mode: 'cp', leader: true }),
  }
}

function recover(file: string, ...ids: readonly string[]): Promise<Ran> {
  const directories = ids.flatMap((id) => ['--data', path.join(dataDir, id)])
  return runCommand(recoverCommand, NOWHERE, [file, ...directories, '--json'])
}

beforeAll(async () => {
  const old = await startLocalCluster({ replicas: 3, dataDir })
  const { carts, notes, likes, stock, orders } = mapsOf(old.store)
  await notes.setMany(Array.from({ length: ENTRIES }, (_, i) => [`note-${i}`, `text ${i}`] as const))
  await carts.set('alice', ['milk', 'tea'])
  await carts.set('gone', [])
  await carts.delete('gone')
  for (let i = 0; i < 5; i++) await likes.add('post', 2)
  for (const value of [1, 2, 3]) await stock.set('milk', value)
  await orders.set('a', 10)
  await orders.set('b', 10)
  await orders.transact(['a', 'b'], ([a = 0, b = 0]) => [a - 3, b + 3])
  // At once: the registers may lack what the journal has.
  await Promise.all(['a', 'b', 'c'].map((id) => old.kill(id)))
  await old.close()
  next = await startLocalCluster({ replicas: 3 })
})

afterAll(() => next.close())

test('two of three directories: have everything that was acknowledged, and a new cluster takes it over', async () => {
  const file = fileOf('', '.gz')
  const { code, stdout } = await recover(file, 'a', 'c')
  expect(code).toBe(0)
  expect(JSON.parse(stdout)).toMatchObject({
    replicas: ['a', 'c'],
    keyspaces: { carts: { entries: 2, damaged: 0 }, notes: { entries: ENTRIES }, orders: { entries: 2 } },
  })
  expect((await runCommand(restoreCommand, next, [file])).code).toBe(0)
  const { carts, notes, likes, stock, orders } = mapsOf(next.store)
  expect([await carts.get('alice'), await carts.get('gone')]).toEqual([['milk', 'tea'], undefined])
  expect([await notes.get('note-0'), await notes.get(`note-${ENTRIES - 1}`)]).toEqual(['text 0', `text ${ENTRIES - 1}`])
  expect(await likes.get('post')).toBe(10)
  expect([await stock.get('milk'), (await stock.details('milk')).revision]).toEqual([3, 3])
  expect([await orders.get('a'), await orders.get('b')]).toEqual([7, 13])
})

test('directories of a cluster that began with one member: a default n is three again, and a chosen one stays', async () => {
  const ports = await freePorts(3)
  const join = `ws://127.0.0.1:${ports[0]}`
  const start = (id: string, at: number) =>
    openNode({ id, listen: { port: ports[at] }, dataDir: path.join(dataDir, id), ...(at > 0 && { join }) })
  const first = await start('x', 0)
  await first.map('usual', { mode: 'cp' }).set('tea', 1)
  await first.map('named', { n: 1 }).set('tea', 1)
  await first.map('altered').set('tea', 1)
  const nodes = [first, await start('y', 1), await start('z', 2)]
  await first.setMembers(['x', 'y', 'z'])
  await first.alterKeyspace('altered', { n: 2 })
  await Promise.all(nodes.map((node) => node.close()))
  const file = fileOf('', '.gz')
  expect((await recover(file, 'x', 'y', 'z')).code).toBe(0)
  await using cluster = await startLocalCluster({ replicas: 3 })
  expect((await runCommand(restoreCommand, cluster, [file])).code).toBe(0)
  const copies = (await cluster.store.listKeyspaces()).map(({ name, n }) => `${name} ${n}`)
  expect(copies).toEqual(['altered 2', 'named 1', 'usual 3'])
  expect(await cluster.store.map('usual', { mode: 'cp' }).get('tea')).toBe(1)
})

test('a directory without data, or none at all: is refused, and nothing is made there', async () => {
  const file = fileOf('')
  expect((await runCommand(recoverCommand, NOWHERE, [file])).code).toBe(2)
  const refused = await recover(file, 'nowhere')
  expect([refused.code, refused.stderr]).toEqual([1, expect.stringContaining('contains no data of a replica')])
})

test('in place: the one that is left gives up the others once they are named, and serves what it has', async () => {
  await using cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 200, leaseMsMax: 500 })
  const a = cluster.node('a')
  const maps = [a.map('carts'), a.map('everywhere', { w: 3 }), a.map('stock', { mode: 'cp' })]
  for (const map of maps) await map.set('k', 1)
  await a.repair()
  const run = (...args: readonly string[]): Promise<Ran> =>
    runCommand(recoverCommand, NOWHERE, ['--replica', a.url, '--timeout', '1500', ...args])
  expect(await run('--confirm', 'b,c')).toMatchObject({
    code: 1,
    stderr: 'nothing was given up: all members can be reached.',
  })
  await Promise.all([cluster.kill('b'), cluster.kill('c')])
  const [unasked, other] = await Promise.all([run(), run('--confirm', 'b')])
  expect(unasked).toMatchObject({ code: 2, stderr: expect.stringContaining('add --confirm b,c') as string })
  expect(other).toMatchObject({ code: 1, stderr: expect.stringContaining('cannot be reached are b,c') as string })
  expect(a.members()).toHaveLength(3)
  const { stdout, stderr } = await runCommand(recoverCommand, NOWHERE, [
    '--replica',
    a.url,
    '--confirm',
    'c,b',
    '--json',
  ])
  expect([JSON.parse(stdout), stderr]).toEqual([
    { givenUp: ['b', 'c'], members: ['a'], mayLackWrites: ['carts', 'stock'], servedAlone: ['carts', 'stock'] },
    '',
  ])
  for (const map of maps) expect(await map.update('k', (value) => Number(value) + 1)).toBe(2)
})

test('in place, after two replicas have come back empty: names the maps that can lack writes, and both others vote', async () => {
  await using cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 200, leaseMsMax: 500 })
  const a = cluster.node('a')
  const maps = [a.map('carts'), a.map('everywhere', { w: 3 }), a.map('stock', { mode: 'cp' })]
  for (const map of maps) await map.set('k', 1)
  await a.repair()
  await Promise.all(['b', 'c'].map((id) => cluster.kill(id)))
  await Promise.all(['b', 'c'].map((id) => cluster.restart(id)))
  await expect
    .poll(() => a.members().map(({ refuses }) => refuses), PATIENTLY)
    .toEqual([[], ['cp-votes'], ['cp-votes']])
  await a.repair()
  await cluster.kill('c')
  const { stdout } = await runCommand(recoverCommand, NOWHERE, ['--replica', a.url, '--confirm', 'c', '--json'])
  expect(JSON.parse(stdout)).toEqual({
    givenUp: ['c'],
    members: ['a', 'b'],
    mayLackWrites: ['carts', 'stock'],
    servedAlone: [],
  })
  for (const map of maps) expect(await map.update('k', (value) => Number(value) + 1)).toBe(2)
})

test('the folder of open(): stands for the replica in it', async () => {
  const store = await open({ dataDir: path.join(dataDir, 'service') })
  await store.map('carts').set('alice', 1)
  await store.close()
  expect(JSON.parse((await recover(fileOf('', '.gz'), 'service')).stdout)).toMatchObject({ saved: 1, replicas: ['a'] })
})
