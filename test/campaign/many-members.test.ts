/** The life of a cluster with more members than a mask of positions has bits. It runs in virtual time. */
import path from 'node:path'
import { expect, test } from 'vitest'
import { connect, openNode, type Client, type Node, type ReplicatedMap } from '../../src/index.ts'
import { runVirtual } from '../../src/tools/virtual/world.ts'
import { until } from '../support/patience.ts'
import { errorOf, GONE, listOf, seen } from '../support/clusters.ts'

/** A hundred have 9,900 links, which takes minutes. `MEMBERS=35` is the least that leaves the first 31 indexes. */
const MEMBERS = Number(process.env['MEMBERS'] ?? 100)
/** Each node pings all others, which takes most of the time here. */
const TIMES = { heartbeatMs: 4_000, timeoutMs: 5_000, leaseMsMax: 10_000 } as const
const ENTRIES = Array.from({ length: 400 }, (_, at) => [`k${String(at).padStart(3, '0')}`, at] as const)
const KEYS = ENTRIES.map(([key]) => key)

const idOf = (index: number): string => `m${String(index).padStart(3, '0')}`

class WideCluster {
  readonly founders: readonly string[]
  readonly nodes = new Map<string, Node>()
  store!: Client

  constructor(size: number) {
    this.founders = Array.from({ length: size }, (_, index) => idOf(index))
  }

  async found(): Promise<void> {
    await Promise.all(this.founders.map((id) => this.start(id)))
    this.store = await connect({ replicas: urlsOf(this.founders), ...TIMES })
    for (const node of this.nodes.values()) await until(() => node.status().refuses.length === 0)
  }

  async start(id: string): Promise<void> {
    const peers = urlsOf(this.founders.filter((other) => other !== id))
    const members = this.founders.includes(id) ? { peers } : { join: urlOf(idOf(31)) }
    const place = { listen: { port: portOf(id) }, advertise: urlOf(id), dataDir: path.join('wide', id) }
    this.nodes.set(id, await openNode({ id, ...place, ...members, ...TIMES }))
  }

  async stop(id: string): Promise<void> {
    await this.nodes.get(id)?.close()
    this.nodes.delete(id)
    if (this.store.members().some((member) => member.id === id)) await seen(this.store, { [id]: GONE })
  }

  async close(): Promise<void> {
    await Promise.all([this.store, ...this.nodes.values()].map((one) => one?.close()))
  }
}

/** All ports of a virtual world are free. */
function portOf(id: string): number {
  return 11_000 + Number(id.slice(1))
}

function urlOf(id: string): string {
  return `ws://127.0.0.1:${portOf(id)}`
}

function urlsOf(ids: readonly string[]): Record<string, string> {
  return Object.fromEntries(ids.map((id) => [id, urlOf(id)]))
}

function mapsOf(store: Client): readonly ReplicatedMap<number>[] {
  return [store.map<number>('ap'), store.map<number>('cp', { mode: 'cp' })]
}

async function expectAllValues(store: Client): Promise<void> {
  for (const map of mapsOf(store)) {
    expect(await Promise.all(KEYS.map((key) => map.get(key)))).toEqual(ENTRIES.map(([, value]) => value))
    expect(await listOf(map.keys())).toEqual(KEYS)
  }
  const counters = store.map('counters', { type: 'counter' })
  expect(await Promise.all(KEYS.map((key) => counters.get(key)))).toEqual(KEYS.map(() => 3))
}

/** A replica that is stopped gets the writes that others have kept for it. */
async function expectHints(cluster: WideCluster, id: string): Promise<void> {
  const { store, nodes } = cluster
  const sloppy = store.keyspace<number>('sloppy', { mode: 'ap', sloppy: true, w: 3 })
  await sloppy.get('k')
  await cluster.stop(id)
  const receipts = await Promise.all(ENTRIES.map(([key, value]) => sloppy.put(key, value)))
  const owners = receipts.flatMap(({ receipt }) => Object.values(receipt.standIns))
  expect(new Set(owners)).toEqual(new Set([id]))
  await expectAllValues(store)
  let delivered = 0
  for (const node of nodes.values()) {
    node.observe((notice) => {
      if (notice.kind === 'handoff' && notice.owner === id && notice.state === 'ended') delivered += notice.count
    })
  }
  await cluster.start(id)
  await until(() => delivered === owners.length)
}

/** Alter needs all members, and drop tells which it has missed. */
async function expectRegistry(cluster: WideCluster, id: string): Promise<void> {
  const { store } = cluster
  const { length } = store.members()
  await store.alterKeyspace('cp', { phase1: 1, phase2: 3 })
  await cluster.stop(id)
  const { message, replicas } = await errorOf(store.alterKeyspace('ap', { w: 3 }))
  expect(message).toContain(`needs ${length} of ${length}, has ${length - 1}`)
  expect(Object.keys(replicas).filter((other) => replicas[other] === 'unreachable')).toEqual([id])
  expect(await store.dropKeyspace('ap')).toMatchObject({ waiting: [id] })
  expect(await listOf(store.map('ap').keys())).toEqual([])
}

/** All kinds of calls, while members with high indexes stop, leave and join. */
async function liveWith(size: number): Promise<void> {
  const cluster = new WideCluster(size)
  try {
    await cluster.found()
    await live(cluster)
  } finally {
    await cluster.close()
  }
}

async function live(cluster: WideCluster): Promise<void> {
  const { store, founders } = cluster
  const { length } = founders
  const told = new Map<string, unknown>()
  const ending = new AbortController()
  const watching = (async (): Promise<void> => {
    for await (const { key, value } of store.map('ap').watch({ signal: ending.signal })) told.set(key, value)
  })()
  watching.catch(() => {})
  for (const map of mapsOf(store)) await Promise.all(ENTRIES.map(([key, value]) => map.set(key, value)))
  const counters = store.map('counters', { type: 'counter' })
  await Promise.all(KEYS.flatMap((key) => [counters.add(key, 1), counters.add(key, 2)]))
  const token = await store.withLock('lock', (lock) => lock.token)
  await expectAllValues(store)
  expect((await errorOf((async () => store.map('wide', { n: 16 }).get('k'))())).message).toMatch(/at most 15 copies/)
  await expectHints(cluster, idOf(length - 2))

  const [voter, lost, last] = [idOf(0), idOf(length - 3), idOf(length - 1)]
  const added = [idOf(length), idOf(length + 1)]
  await cluster.stop(lost)
  await Promise.all(added.map((id) => cluster.start(id)))
  const target = [...founders, ...added].filter((id) => ![voter, lost, last].includes(id))
  await store.setMembers(target, { timeoutMs: 120_000 })
  expect(store.members().map(({ id }) => id)).toEqual(target)
  for (const id of [voter, last]) await cluster.stop(id)
  await expectAllValues(store)
  expect(await store.withLock('lock', (lock) => lock.token)).toBeGreaterThan(token)
  await Promise.all(KEYS.map((key) => store.map('ap').set(key, 'last')))
  await until(() => KEYS.every((key) => told.get(key) === 'last'))
  ending.abort()
  await watching
  await expectRegistry(cluster, idOf(length + 1))
}

test(`${MEMBERS} members: all calls work, also while some stop, leave and join`, { timeout: 3_600_000 }, async () => {
  await expect(runVirtual({ seed: 1 }, () => liveWith(MEMBERS))).resolves.toBeUndefined()
})
