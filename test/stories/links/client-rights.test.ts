/** Clients with rights of their own, as applications use them: on a cluster of three replicas. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { stampOf } from '../../../src/core/model/records/hybrid-time.ts'
import { definitionFingerprint } from '../../../src/core/model/options/keyspace-definition.ts'
import {
  connect,
  openNode,
  startLocalCluster,
  type Client,
  type LocalCluster,
  type NodeOptions,
} from '../../../src/index.ts'
import { encodeValue } from '../../../src/api/values/value-codec.ts'
import { matching } from '../../unit/core/matching.ts'
import { until } from '../../support/patience.ts'
import { RawLink } from './raw-link.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const secret = 'a secret of the cluster'
const clients = [
  {
    name: 'shop',
    secret: 'a secret of the shop',
    may: ['read flags/*', 'read settings/*', 'read new/*', 'read accounts/*', 'write carts/*', 'lead reports'],
  },
  { name: 'owner', secret: 'a secret of the owner', may: ['write *'] },
]
/** For a machine that is busy. */
const PATIENT = { timeoutMs: 100_000, heartbeatMs: 3_000 }
let cluster: LocalCluster
let shop: Client
let owner: Client

beforeAll(async () => {
  // Nothing is repaired but by reads.
  cluster = await startLocalCluster({ replicas: 3, secret, exchangeMs: 0, ...PATIENT })
  for (const id of cluster.ids) cluster.node(id).setClients(clients)
  const replicas = cluster.urls
  shop = await connect({ replicas, secret: 'a secret of the shop', ...PATIENT })
  owner = await connect({ replicas, secret: 'a secret of the owner', encrypt: true, ...PATIENT })
  await owner.map('flags', { mode: 'ap' }).set('dark', true)
  await owner.map('accounts', { mode: 'cp' }).set('alice', 5)
})

afterAll(async () => {
  await Promise.all([shop.close(), owner.close()])
  await cluster.close()
})

test('a reader: reads, is refused a write, and its links stay', async () => {
  const flags = shop.map<boolean>('flags')
  expect(await flags.get('dark')).toBe(true)
  const lost: unknown[] = []
  const stop = shop.observe((notice) => notice.kind === 'reachability' && lost.push(notice))
  const refused = { code: 'QUORATE_FORBIDDEN', outcome: 'none', retry: 'no' }
  const message = matching('client shop lacks the right "write flags/dark"')
  await expect(flags.set('dark', false)).rejects.toMatchObject({ ...refused, message })
  await expect(flags.update('dark', () => false)).rejects.toMatchObject(refused)
  await expect(flags.delete('dark')).rejects.toMatchObject(refused)
  await expect(shop.map('accounts').set('alice', 6)).rejects.toMatchObject(refused)
  expect(await flags.get('dark')).toBe(true)
  stop()
  expect(lost).toEqual([])
})

test('what a client has no right for: keys, keyspaces that are new, locks, groups and members', async () => {
  const refused = { code: 'QUORATE_FORBIDDEN', outcome: 'none' }
  const forbidden = expect.objectContaining(refused) as Error
  await expect(shop.map('secrets').get('a')).rejects.toMatchObject(refused)
  const message = matching('new is not registered yet, and client shop lacks the right "write new/*"')
  expect(await shop.map('new').get('a')).toBeUndefined()
  await expect(shop.map('new', { mode: 'ap' }).get('a')).rejects.toMatchObject({ ...refused, message })
  await expect(shop.withLock('nightly', () => 1)).rejects.toMatchObject(refused)
  expect(() => shop.campaign('nightly')).toThrow(forbidden)
  expect(() => shop.observe('nightly')).toThrow(forbidden)
  await expect(shop.replaceMember('c', { process: 'd', url: 'ws://127.0.0.1:9' })).rejects.toMatchObject(refused)
  expect(await shop.withLock('reports', ({ token }) => token)).toBeGreaterThan(0)
})

test('what it may write: maps, counters and registers, which the first use registers', async () => {
  const carts = shop.map<string[]>('carts')
  await carts.set('alice', ['milk'])
  expect(await carts.update('alice', (cart = []) => [...cart, 'tea'])).toEqual(['milk', 'tea'])
  const likes = owner.map('likes', { type: 'counter' })
  await likes.add('post', 2)
  expect(await likes.get('post')).toBe(2)
})

test('watching: what it may read', async () => {
  for await (const event of shop.map('flags').watch({ key: 'dark' })) {
    expect(event).toMatchObject({ key: 'dark', value: true })
    break
  }
  const secrets = owner.map('secrets')
  await secrets.set('a', 1)
  await expect(shop.map('secrets').watch()[Symbol.asyncIterator]().next()).rejects.toMatchObject({
    code: 'QUORATE_FORBIDDEN',
  })
})

function fingerprintOf(name: string): number {
  const definition = cluster
    .node('a')
    .status()
    .registered.find((registered) => registered.name === name)
  if (definition === undefined) throw new Error(`${name} is not registered`)
  return definitionFingerprint(definition)
}

test('a reader finds stale copies: the replicas repair them among themselves, and the read succeeds', async () => {
  await owner.map('settings', { mode: 'ap', conflicts: 'lww' }).set('size', 1)
  const valuesAt = (id: string): unknown => cluster.node(id).copy('settings', 'size')
  await until(() => cluster.ids.every((id) => valuesAt(id) !== undefined))
  const link = new RawLink(cluster.node('a'), secret)
  try {
    await until(() => link.isUp)
    // A write that reached one replica.
    const record = { kind: 'lww', op: 1, at: stampOf(Date.now() + 50), value: encodeValue(2, 100) } as const
    const at = { keyspace: fingerprintOf('settings'), key: 'size', asOf: await link.clock() }
    expect(await link.ask({ kind: 'write', id: 1, round: 0, ...at, record, repairs: false })).toMatchObject([
      { kind: 'written' },
    ])
  } finally {
    await link.close()
  }
  const entry = await shop.keyspace<number>('settings').get('size', { level: 'all', repair: 'blocking' })
  expect(entry).toMatchObject({ value: 2, receipt: { settled: true, replicas: { a: { state: 'current' } } } })
  expect(Object.values(entry.receipt?.replicas ?? {}).some(({ repaired }) => repaired)).toBe(true)
  expect(cluster.ids.filter((id) => JSON.stringify(valuesAt(id)).includes('[2]')).length).toBeGreaterThanOrEqual(2)
})

test('a reader finds a register with a change under way: a replica completes it, and the read succeeds', async () => {
  const keyspace = fingerprintOf('accounts')
  const ballot = { counter: 2 ** 49, proposer: 9, step: 0 }
  const links = cluster.ids.map((id) => new RawLink(cluster.node(id), secret))
  try {
    await until(() => links.every(({ isUp }) => isUp))
    // A proposer that stops after the first phase.
    const prepare = { kind: 'prepare', id: 1, round: 0, keyspace, key: 'alice', recoveryEpochs: [], ballot } as const
    const answers = await Promise.all(links.map((link) => link.ask(prepare)))
    expect(answers.flat().map(({ kind }) => kind)).toEqual(['promised', 'promised', 'promised'])
    expect(await shop.map('accounts').details('alice')).toMatchObject({ value: 5, receipt: { settled: true } })
    const promised = await links[0]?.ask({ ...prepare, kind: 'read-register', digest: true })
    expect(promised?.[0]).toMatchObject({
      kind: 'read-register-ok',
      accepted: { counter: expect.any(Number) as number },
    })
  } finally {
    await Promise.all(links.map((link) => link.close()))
  }
})

test('rights change while all run: links of that client end and come back, and those of others stay', async () => {
  const others: unknown[] = []
  const stop = owner.observe((notice) => notice.kind === 'reachability' && others.push(notice))
  const [first, ...rest] = clients
  const now = [{ ...first, may: [...(first?.may ?? []), 'write flags/*'] }, ...rest] as typeof clients
  for (const id of cluster.ids) cluster.node(id).setClients(now)
  // The client connects again, and is told its new rights.
  await new Promise((resolve) => setTimeout(resolve, 1_000))
  await shop.map('flags').set('dark', false)
  expect(await owner.map('flags').get('dark')).toBe(false)
  stop()
  expect(others).toEqual([])
})

test.for([
  ['no secret of the cluster', { secret: undefined }, {}, /clients needs a `secret`/],
  ['no list', { clients: { shop: 1 } }, {}, /clients is .*give a list/],
  ['a short secret', {}, { secret: 'short' }, /clients\.x\.secret is too short/],
  ['the secret of the cluster', {}, { secret }, /clients\.x has the secret of the cluster/],
  ['a right that is none', {}, { may: ['all'] }, /clients\.x\.may has "all"/],
  [
    'a right that has their secret',
    {},
    { may: ['read a secret of some client'] },
    /^(?!.*some client).*use rights such as/,
  ],
  ['a name with spaces', {}, { name: 'a b' }, /not a name for clients\[0\]/],
  ['a misspelt field', {}, { rights: [] }, /"rights" is not an option/],
] as const)('clients with %s: the node does not start', async ([, options, client, message]) => {
  const valid = { name: 'x', secret: 'a secret of some client', may: [] }
  const given = { id: 'a', secret, clients: [{ ...valid, ...client }], ...options } as unknown as NodeOptions
  await expect(openNode(given)).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION', message: matching(message) })
})
