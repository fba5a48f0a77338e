/** A cluster is given other members and other numbers of copies while calls go on. */
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import {
  connect,
  openNode,
  type Client,
  type Node,
  type NodeOptions,
  type QuorateError,
  type Store,
} from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { inOneWorld, world } from '../../support/virtual-world.ts'
import { caughtWarnings } from '../../support/warnings.ts'
import { errorOf } from '../../support/clusters.ts'

inOneWorld()

const IDS = 'abcdefgh'
const KEYS = Array.from({ length: 24 }, (_, at) => `k${at}`)
const KINDS = { carts: {}, accounts: { mode: 'cp' }, ledger: { mode: 'cp', leader: true } } as const
const DATA = 'members'
const PATIENT = { timeoutMs: 30_000 }

const open = new Set<Node | Client>()
let ports: readonly number[] = []

afterEach(async () => {
  await Promise.all([...open].map((store) => store.close()))
  open.clear()
  ports = []
  world().machine().disk.remove(DATA)
})

const urlOf = (id: string): string => `ws://127.0.0.1:${ports[IDS.indexOf(id)]}`
const idsOf = (store: Store): string =>
  store
    .members()
    .map(({ id }) => id)
    .toSorted()
    .join('')
const mapsOf = (store: Store): ReturnType<typeof store.map<number>>[] =>
  Object.entries(KINDS).map(([name, options]) => store.map<number>(name, options))
const fill = (store: Store, value: number): Promise<unknown> =>
  Promise.all(mapsOf(store).flatMap((map) => KEYS.map((key) => map.set(key, value, PATIENT))))
const copiesOf = (nodes: readonly Node[], keyspace: string): readonly number[] => [
  ...new Set(KEYS.map((key) => nodes.filter((node) => node.copy(keyspace, key)?.values.length === 1).length)),
]

async function valuesOf(store: Store): Promise<readonly unknown[]> {
  return [...new Set(await Promise.all(mapsOf(store).flatMap((map) => KEYS.map((key) => map.get(key, PATIENT)))))]
}

async function start(id: string, more: Partial<NodeOptions> = {}): Promise<Node> {
  if (ports.length === 0) ports = await freePorts(IDS.length)
  const listen = { port: ports[IDS.indexOf(id)] as number }
  const node = await openNode({ id, listen, dataDir: `${DATA}/${id}`, onFatal: () => {}, ...more })
  open.add(node)
  return node
}

async function found(ids: string, { started = ids } = {}): Promise<Node[]> {
  ports = await freePorts(IDS.length)
  return Promise.all(started.split('').map((id) => start(id, peersOf(ids.replace(id, '')))))
}

const join = (ids: string, at: string): Promise<Node[]> =>
  Promise.all(ids.split('').map((id) => start(id, { join: urlOf(at) })))

async function clientAt(id: string): Promise<Client> {
  const client = await connect({ replicas: { [id]: urlOf(id) } })
  open.add(client)
  return client
}

test('1, 3, 5, 3 and 1 members: no call fails, a lock stays held, and copies and voters follow', async () => {
  await start('a')
  const client = await clientAt('a')
  await fill(client, 0)
  const state = { isOver: false, value: 0 }
  const load = (async () => {
    for (; !state.isOver; await sleep(70)) {
      await fill(client, ++state.value)
      expect(await valuesOf(client)).toEqual([state.value])
    }
  })()
  const copies: number[][] = []
  const token = await client.withLock('nightly', async (lock) => {
    for (const [coming, at, ids] of [
      ['bc', 'a', 'abc'],
      ['de', 'b', 'abcde'],
      ['f', 'e', 'def'],
      ['', 'f', 'f'],
    ] as const) {
      await Promise.all([client.setMembers(ids.split('')), join(coming, at)])
      expect(idsOf(client)).toBe(ids)
      copies.push((await client.listKeyspaces()).map(({ n }) => n))
    }
    expect(lock.signal.aborted).toBe(false)
    return lock.token
  })
  state.isOver = true
  await load
  // Accounts, carts and ledger.
  expect(copies).toEqual([
    [3, 3, 3],
    [3, 3, 5],
    [3, 3, 3],
    [1, 1, 1],
  ])
  const later = await clientAt('f')
  expect(await valuesOf(later)).toEqual([state.value])
  expect(await later.withLock('nightly', (lock) => lock.token)).toBe(token + 1)
})

const peersOf = (ids: string): Partial<NodeOptions> => ({
  peers: Object.fromEntries(ids.split('').map((id) => [id, urlOf(id)])),
})

async function leaveData(): Promise<void> {
  const alone = await start('a')
  await fill(alone, 1)
  await alone.close()
}

test.for([-1_000, 0, 30])(
  'a directory that is opened with more peers, %i ms after them: grows, and survives the loss of its first member',
  async (laterMs) => {
    await leaveData()
    const after = (ms: number, id: string): Promise<Node> =>
      sleep(Math.max(0, ms)).then(() => start(id, peersOf('abc'.replace(id, ''))))
    const [first, second] = await Promise.all([after(laterMs, 'a'), after(-laterMs, 'b'), after(-laterMs, 'c')])
    await second.setMembers(['a', 'b', 'c'])
    await first.close()
    expect(await valuesOf(second)).toEqual([1])
    await fill(second, 2)
  },
)

test('peers that have begun without the directory: it warns, and they join when they are started again', async () => {
  await leaveData()
  const early = await Promise.all([start('b', peersOf('ac')), start('c', peersOf('ab'))])
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  const first = await start('a', peersOf('bc'))
  await until(() => warned.mock.calls.length > 0)
  expect(warned.mock.calls[0]?.[0]).toMatch(/were started before it, as a cluster of their own/)
  warned.mockRestore()
  await Promise.all(early.map((node) => node.close()))
  await Promise.all([start('b', peersOf('ac')), start('c', peersOf('ab'))])
  await first.setMembers(['a', 'b', 'c'])
  expect(await valuesOf(first)).toEqual([1])
})

test('a node that leaves itself out with others: its call ends well', async () => {
  const [a] = (await found('abcde')) as [Node]
  await fill(a, 1)
  await a.setMembers(['c', 'd', 'e'])
  expect(await valuesOf(await clientAt('e'))).toEqual([1])
})

test('another n: keys get so many copies, and those that moved away are freed', async () => {
  const nodes = await found('abcde')
  const [a] = nodes as [Node]
  await fill(a, 1)
  for (const n of [5, 2, 3]) {
    for (const name of ['carts', 'accounts']) {
      expect((await a.alterKeyspace(name, { n })).definition).toMatchObject({ n, write: String(Math.floor(n / 2) + 1) })
      await until(() => String(copiesOf(nodes, name)) === String(n))
    }
    await fill(a, n)
    expect(await valuesOf(await clientAt('e'))).toEqual([n])
  }
})

test('a key that is deleted while it is on other members: does not come back with its first ones', async () => {
  const nodes = await found('abc')
  const [a] = nodes as [Node]
  const carts = a.map<number>('carts')
  await Promise.all(KEYS.map((key) => carts.set(key, 1)))
  nodes.push(...(await join('def', 'a')))
  await a.setMembers('abcdef'.split(''))
  await until(() => String(copiesOf(nodes, 'carts')) === '3')
  await Promise.all(KEYS.map((key, at) => (at % 2 === 0 ? carts.delete(key) : carts.set(key, 2))))
  await a.setMembers('abc'.split(''))
  await Promise.all(KEYS.filter((_, at) => at % 4 === 1).map((key) => carts.set(key, 3)))
  const expected = KEYS.map((_, at) => [undefined, 3, undefined, 2][at % 4])
  expect(await Promise.all(KEYS.map((key) => carts.get(key, { level: 'all' })))).toEqual(expected)
})

test('two targets at once: one is reached, and the other call says so', async () => {
  const [a, b] = (await found('abc')) as [Node, Node]
  await fill(a, 1)
  await join('de', 'c')
  const ends = await Promise.allSettled([a.setMembers('abd'.split('')), b.setMembers('abe'.split(''))])
  const refused = ends.flatMap((end) => (end.status === 'rejected' ? [end.reason as unknown] : []))
  expect(refused).toMatchObject([{ code: 'QUORATE_PREEMPTED' }])
  expect(await valuesOf(a)).toEqual([1])
})

test('a target that names a process which was not started: says so, and a later one takes it back', async () => {
  const [a] = (await found('abc')) as [Node]
  await fill(a, 1)
  const late = await errorOf(a.setMembers('abd'.split(''), { timeoutMs: 1_000 }))
  expect(late).toMatchObject({
    code: 'QUORATE_TIMEOUT',
    message: expect.stringMatching(/d has not been started/) as string,
  })
  await a.setMembers('abc'.split(''))
  expect(idsOf(a)).toBe('abc')
  for (const ids of [[], ['a', 'a'], ['a b'], 'abc']) {
    expect(await errorOf(a.setMembers(ids as string[]))).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  }
})

test('a cluster of which one member never came: begins when it is told to go without it', async () => {
  const [a] = (await found('abc', { started: 'ab' })) as [Node]
  await a.setMembers(['a', 'b'], PATIENT)
  await fill(a, 1)
  expect(await a.withLock('nightly', () => 'held')).toBe('held')
})

test('a lost majority: nothing is given up until recover says so, and then tokens go on rising', async () => {
  const [a, ...lost] = (await found('abc')) as [Node, Node, Node]
  await fill(a, 1)
  await a.repair()
  const token = await a.withLock('nightly', (lock) => lock.token)
  await Promise.all(lost.map((node) => node.close()))
  await until(() => a.members().filter(({ state }) => state === 'reachable').length === 1)
  expect((await errorOf(a.setMembers(['a']))).message).toMatch(
    /may be on none of the members that are left.*quorate recover/,
  )
  expect(await a.memberChanges.recover({})).toEqual(['b', 'c'])
  expect(await valuesOf(a)).toEqual([1])
  expect(await a.withLock('nightly', (lock) => lock.token)).toBeGreaterThan(token)
  // Their data is of a cluster that is no more.
  const returned = start('b', { peers: { a: urlOf('a'), c: urlOf('c') } })
  expect((await errorOf(returned)).message).toMatch(/b was removed from the cluster/)
})

test('a client that was cut off during many changes: goes on through a member that has stayed', async () => {
  const [a] = (await found('abc')) as [Node]
  const client = await world()
    .machine('sleeper')
    .run(() => clientAt('a'))
  await fill(client, 1)
  world().machine('sleeper').pause()
  for (const ids of ['abd', 'ade', 'aef', 'afg', 'agh'])
    await Promise.all([a.setMembers(ids.split('')), join(ids.slice(2), 'a')])
  await fill(a, 2)
  world().machine('sleeper').resume()
  await until(() => idsOf(client) === 'agh')
  expect(await valuesOf(client)).toEqual([2])
})

test('a dead member: can be left out although a replica learns late of a keyspace that writes to all', async () => {
  const [a, , c, d] = (await found('abcd')) as [Node, Node, Node, Node]
  await fill(a, 1)
  await c.close()
  await a.map<number>('settings', { r: 1, w: 3 }).get('k0')
  await d.close()
  const returned = await start('c', peersOf('abd'))
  await a.setMembers(['a', 'b', 'c'], PATIENT)
  expect(await valuesOf(returned)).toEqual([1])
})

test.for(['ap', 'ap with an operation', 'cp', 'cp with a leader'] as const)(
  'the last member of a zone leaves, %s: local writes from there fail, and none that was applied is called undone',
  async (mode) => {
    const warnings = caughtWarnings()
    ports = await freePorts(IDS.length)
    const zoneOf = (id: string): string => (id === 'c' ? 'us' : 'eu')
    const peers = (ids: string): Record<string, { url: string; zone: string }> =>
      Object.fromEntries(ids.split('').map((id) => [id, { url: urlOf(id), zone: zoneOf(id) }]))
    const [a] = (await Promise.all(
      ['a', 'b', 'c'].map((id) => start(id, { zone: zoneOf(id), peers: peers('abc'.replace(id, '')) })),
    )) as [Node]
    const client = await connect({ replicas: peers('abc'), zone: 'us' })
    open.add(client)
    const seatsOf = (store: Store): Pick<ReturnType<typeof mapsOf>[number], 'get' | 'set'> =>
      mode.startsWith('ap')
        ? store.map<number>('seats', { read: 'each-quorum', write: 'local-quorum' })
        : store.map<number>('seats', {
            mode: 'cp',
            leader: mode !== 'cp',
            phase1: 'each-quorum',
            phase2: 'local-quorum',
          })
    const seats = seatsOf(client)
    await seats.set('first', 1)
    const put = async (key: string): Promise<unknown> => {
      const versions = client.keyspace<number>('seats', { mode: 'ap', read: 'each-quorum', write: 'local-quorum' })
      return versions.put(key, 1, { operation: await versions.operation(key) })
    }
    const write = async (writer: number): Promise<readonly [key: string, error: QuorateError]> => {
      await sleep(writer)
      for (let at = 0; ; at++) {
        const key = `${writer}.${at}`
        try {
          if (mode !== 'ap with an operation') await seats.set(key, 1)
          else await put(key)
        } catch (error) {
          return [key, error as QuorateError]
        }
      }
    }
    const failing = Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(write))
    await a.setMembers(['a', 'b'])
    for (const [key, { code, outcome, message }] of await failing) {
      expect([code, message]).toEqual([
        'QUORATE_INVALID_OPTION',
        expect.stringContaining('no replica of this keyspace is in zone "us"'),
      ])
      expect([outcome, await seatsOf(a).get(key)]).not.toEqual(['none', 1])
    }
    expect(warnings).toEqual([])
  },
)
