/**
 * `quorate backup` and `quorate restore` between real clusters.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, lstatSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { gunzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { backupCommand } from '../../../../src/cli/transfer/backup.ts'
import { restoreCommand } from '../../../../src/cli/transfer/restore.ts'
import {
  startLocalCluster,
  type CounterKeyspace,
  type Elected,
  type LocalCluster,
  type ReplicatedMap,
  type Store,
} from '../../../../src/index.ts'
import { fileOf } from '../../../support/transfer-files.ts'
import { runCommand, type Ran } from '../../../support/run-command.ts'

let old: LocalCluster
let next: LocalCluster
let saved: Ran
/** By keyspace: the last change of a register in the old cluster. */
const operations = new Map<string, string>()
/** By keyspace: when the value of a register expires. */
const ends = new Map<string, Date | undefined>()
const file = fileOf('', '.gz')
const NAMES = ['carts', 'notes', 'likes', 'stock', 'orders']

function restore(cluster: LocalCluster, from: string, ...options: readonly string[]): Promise<Ran> {
  return runCommand(restoreCommand, cluster, [from, ...options])
}

/** The same handles in each cluster, as the options are registered. */
function keyspacesOf(store: Store) {
  return {
    carts: store.keyspace('carts'),
    notes: store.keyspace('notes', { mode: 'ap', conflicts: 'lww' }),
    likes: store.keyspace('likes', { type: 'counter' }),
    stock: store.keyspace('stock', { mode: 'cp' }),
    orders: store.keyspace('orders', { mode: 'cp', leader: true }),
  }
}

beforeAll(async () => {
  ;[old, next] = await Promise.all([startLocalCluster({ replicas: 3 }), startLocalCluster({ replicas: 3 })])
  const { carts, notes, likes, stock, orders } = keyspacesOf(old.store)
  await carts.put('alice', 'milk')
  await carts.put('alice', 'tea')
  await carts.put('gone', 1)
  await carts.delete('gone', { context: (await carts.get('gone')).context })
  await notes.put('note', 'old')
  await likes.add('post', 5)
  for (const registers of [stock, orders]) {
    for (const value of [1, 2]) await registers.put('milk', value, { fence: 7 })
    const operation = await registers.operation('milk')
    await registers.put('milk', 3, { fence: 7, operation })
    operations.set(registers.name, operation)
    await registers.put('gone', 1)
    await registers.delete('gone')
    await registers.put('day', 1, { ttlMs: 86_400_000 })
    ends.set(registers.name, (await registers.get('day')).expiresAt)
  }
  saved = await runCommand(backupCommand, old, [file, ...NAMES.flatMap((name) => ['--keyspace', name])])
})

afterAll(() => Promise.all([old.close(), next.close()]))

test('a new cluster: has siblings, deletes, counters and registers again, and restoring twice changes nothing', async () => {
  expect(saved).toEqual({ code: 0, stdout: `saved 10 entries of ${NAMES.join(', ')} to ${file}\n`, stderr: '' })
  const { carts, likes, notes, stock, orders } = keyspacesOf(next.store)
  // The leader then knows the register, but not what the backup includes.
  await orders.get('milk')
  for (let times = 0; times < 2; times++) {
    expect(await restore(next, file)).toEqual({ code: 0, stdout: 'restored 10 entries\n', stderr: '' })
    expect(new Set((await carts.get('alice')).siblings)).toEqual(new Set(['milk', 'tea']))
    expect(await carts.get('gone')).toMatchObject({ found: false, deleted: true })
    expect((await notes.get('note')).value).toBe('old')
    expect(await likes.get('post')).toBe(5)
    for (const registers of [stock, orders]) {
      expect(await registers.get('milk')).toMatchObject({ value: 3, revision: 3 })
      expect((await registers.get('gone')).found).toBe(false)
      expect(await registers.get('day')).toMatchObject({ value: 1, expiresAt: ends.get(registers.name) })
    }
  }
  // The context of a read in the old cluster still tells what its writer has seen.
  const { context } = await keyspacesOf(old.store).carts.get('alice')
  await carts.put('alice', 'both', { context })
  expect((await carts.get('alice')).siblings).toEqual(['both'])
  await likes.add('post', 2)
  for (const registers of [stock, orders]) {
    const retry = registers.put('milk', 3, { fence: 7, operation: operations.get(registers.name) })
    await expect(retry, 'a retry is not applied again').rejects.toMatchObject({ outcome: 'unknown' })
    await expect(registers.put('milk', 4, { fence: 6 })).rejects.toMatchObject({ code: 'QUORATE_FENCED' })
    expect(await registers.put('milk', 4, { fence: 7, ifRevision: 3 })).toMatchObject({ revision: 4 })
    expect(await registers.put('gone', 2)).toMatchObject({ revision: 3 })
  }
  expect((await restore(next, file)).code).toBe(0)
  expect((await carts.get('alice')).siblings).toEqual(['both'])
  expect(await likes.get('post')).toBe(7)
  for (const registers of [stock, orders]) expect(await registers.get('milk')).toMatchObject({ value: 4, revision: 4 })
})

test('locks and groups of a new cluster: their tokens go on above those that the registers have seen', async () => {
  const { stock } = keyspacesOf(next.store)
  const name = 'order:17'
  const tokenOf = (): Promise<number> => next.store.withLock(name, ({ token }) => token)
  expect(await tokenOf()).toBeGreaterThan(7)
  const first = await restore(next, file, '--lock', name, '--group', 'scheduler')
  expect(first).toMatchObject({ code: 0, stderr: '' })
  const token = await tokenOf()
  expect(token).toBeGreaterThan(8)
  await stock.put('locked', 1, { fence: token })
  expect((await restore(next, file, '--lock', name, '--token', '500')).code).toBe(0)
  expect(await tokenOf()).toBeGreaterThan(501)
  const seat = next.store.campaign('scheduler')
  const [{ generation }] = (await once(seat, 'elected')) as [Elected]
  expect(generation).toBeGreaterThan(8)
  // It leads above the tokens of the backup, so there is nothing to wait for.
  expect((await restore(next, file, '--group', 'scheduler')).code).toBe(0)
  expect(seat.generation).toBe(generation)
  seat.close()
})

test('without names, all keyspaces are saved', async () => {
  const all = await runCommand(backupCommand, old, [fileOf('', '.gz')])
  const names = (await old.store.listKeyspaces()).map(({ name }) => name)
  expect(names).toEqual(NAMES.toSorted())
  expect(all.code).toBe(0)
  expect(all.stdout).toContain(`saved 10 entries of ${names.join(', ')} to `)
})

test('the live cluster: newer writes and deletes stay', async () => {
  const { carts, notes, likes, stock } = keyspacesOf(old.store)
  await carts.put('alice', 'new', { context: (await carts.get('alice')).context })
  await carts.put('gone', 'again', { context: (await carts.get('gone')).context })
  await notes.delete('note')
  await likes.add('post', 1)
  await stock.delete('milk')
  expect((await restore(old, file)).code).toBe(0)
  expect((await carts.get('alice')).siblings).toEqual(['new'])
  expect((await carts.get('gone')).siblings).toEqual(['again'])
  expect((await notes.get('note')).found).toBe(false)
  expect(await likes.get('post')).toBe(6)
  expect((await stock.get('milk')).found).toBe(false)
})

test('a file that is cut off or damaged: is refused before anything is written, or by line', async () => {
  const text = gunzipSync(readFileSync(file)).toString().replace('"carts"', '"fresh"')
  const lines = text.trimEnd().split('\n')
  const cut = fileOf(text.slice(0, text.length / 2))
  expect(await restore(next, cut)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('the backup is incomplete') as string,
  })
  const short = fileOf([...lines.slice(0, 3), lines.at(-1)].join('\n'))
  const refused = await restore(next, short)
  expect(refused).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/line 4: the backup had 10 keys, and 1 /) as string,
  })
  const damaged = fileOf(text.replace(lines[2] as string, `${lines[2]?.slice(0, -12)}"]`))
  expect((await restore(next, damaged)).stderr).toMatch(/line 3: this line is damaged/)
  expect((await restore(next, fileOf('{"key":"a","value":1}\n{"end":1}'))).stderr).toMatch(/line 1: .*quorate import/)
  expect(await next.store.keyspace('fresh').get('alice')).toMatchObject({ found: false })
})

test('registers of another cluster: the later change stays, whichever has the higher revision', async () => {
  const [there, here] = [old, next].map(({ store }) => store.map<string>('both', { mode: 'cp' })) as [
    ReplicatedMap,
    ReplicatedMap,
  ]
  for (const value of ['1', '2', '3', '4'])
    await Promise.all([there.set('newer here', value), here.set('newer there', value)])
  await sleep(5)
  await Promise.all([there.set('newer there', 'later'), here.set('newer here', 'later')])
  const both = fileOf('')
  await runCommand(backupCommand, old, [both, '--keyspace', 'both'])
  const { stdout } = await restore(next, both)
  expect(stdout).toBe(
    'restored 2 entries; 1 of them met a newer write or delete, which stays, such as "newer here" in both\n',
  )
  expect([await here.get('newer here'), await here.get('newer there')]).toEqual(['later', 'later'])
})

test('a file that is replaced: keeps its mode, and a link stays a link', async () => {
  const [target, link] = [fileOf('old'), `${fileOf('')}.link`]
  chmodSync(target, 0o640)
  symlinkSync(target, link)
  expect((await runCommand(backupCommand, old, [link])).code).toBe(0)
  expect([statSync(target).mode & 0o777, lstatSync(link).isSymbolicLink()]).toEqual([0o640, true])
  expect(readFileSync(target, 'utf8')).toMatch(/^\{"quorate":"backup"/)
})

test('a named pipe: carries a backup to a restore, and stays a pipe', async () => {
  const pipe = `${fileOf('')}.pipe`
  execFileSync('mkfifo', [pipe])
  const ran = await Promise.all([runCommand(backupCommand, old, [pipe, '--keyspace', 'likes']), restore(next, pipe)])
  expect([...ran.map(({ code }) => code), statSync(pipe).isFIFO()]).toEqual([0, 0, true])
})

test('backups from before a drop and from after its restore: count each addition once in another cluster', async () => {
  const visitsIn = ({ store }: LocalCluster): CounterKeyspace => store.map('visits', { type: 'counter' })
  const files = [fileOf(''), fileOf(''), fileOf('')] as const
  const saveTo = (to: string): Promise<Ran> => runCommand(backupCommand, old, [to, '--keyspace', 'visits'])
  await visitsIn(old).add('home', 10)
  await saveTo(files[0])
  await old.store.dropKeyspace('visits')
  await restore(old, files[0])
  await saveTo(files[1])
  await visitsIn(old).add('home', 1)
  await saveTo(files[2])
  const counts: number[] = []
  for (const one of [...files, ...files]) {
    await restore(next, one)
    counts.push(await visitsIn(next).get('home'))
  }
  expect(counts).toEqual([10, 10, 11, 11, 11, 11])
})

test('a restore that fails after some keyspaces: has the outcome unknown, and says that it can be repeated', async () => {
  await using cluster = await startLocalCluster()
  await cluster.store.keyspace('stock', { mode: 'ap' }).put('k', 1)
  const { code, stderr, data } = await restore(cluster, file)
  expect(code).toBe(1)
  expect(data).toMatchObject({ error: { code: 'QUORATE_KEYSPACE_MISMATCH', outcome: 'unknown' } })
  expect(stderr).toContain('The command can be repeated')
})
