/** One of the members that a cluster began with leaves, and an added one takes its position as a voter. */
import { afterEach, expect, test } from 'vitest'
import type { Client, Node } from '../../../src/index.ts'
import { PATIENTLY, until } from '../../support/patience.ts'
import { caughtWarnings } from '../../support/warnings.ts'
import { errorOf } from '../../support/clusters.ts'
import { closeAll, Cluster, FIRST, isWhole, KEYS, pause, stopAll } from '../../support/growing-cluster.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

afterEach(closeAll)

const PATIENT = { timeoutMs: PATIENTLY.timeout }
const KINDS = { carts: {}, accounts: { mode: 'cp' }, ledger: { mode: 'cp', leader: true } } as const

const idsOf = (store: Node | Client): string =>
  store
    .members()
    .map(({ id }) => id)
    .join('')
const mapsOf = (client: Client): ReturnType<typeof client.map<number>>[] =>
  Object.entries(KINDS).map(([name, options]) => client.map<number>(name, options))
const tokenOf = (client: Client): Promise<number> => client.withLock('nightly', ({ token }) => token, PATIENT)

async function valuesOf(client: Client): Promise<readonly unknown[]> {
  return [...new Set(await Promise.all(mapsOf(client).flatMap((map) => KEYS.map((key) => map.get(key)))))]
}

async function add(cluster: Cluster, client: Client, id: string): Promise<Node> {
  await client.addMember(id, { url: cluster.urlOf(id), ...PATIENT })
  const added = await cluster.start(id, { onFatal: () => {} })
  await until(() => isWhole(added) && client.members().every(({ joins }) => joins === undefined))
  return added
}

/** Writes and reads all keys in rounds. The function that it returns ends that, and gives the last value and what failed. */
function load(client: Client): () => Promise<{ readonly value: number; readonly failures: readonly unknown[] }> {
  const state = { isOver: false, value: 0, failures: [] as unknown[] }
  const calls = (async () => {
    while (!state.isOver) {
      const value = ++state.value
      const rounds = mapsOf(client).flatMap((map) =>
        KEYS.map(async (key) => {
          await map.set(key, value)
          expect(await map.get(key)).toBe(value)
        }),
      )
      state.failures.push(...(await Promise.allSettled(rounds)).filter(({ status }) => status === 'rejected'))
      await pause()
    }
  })()
  return async () => {
    state.isOver = true
    await calls
    return state
  }
}

const removal = (id: string): string => `replica ${id} was removed from the cluster, and has stopped`

test('all first members leave, one after the other: calls go on, tokens rise, and new processes find the cluster', async () => {
  const warnings = caughtWarnings()
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const tokens = [await tokenOf(client)]
  const end = load(client)
  for (const [leaver, newcomer] of [
    ['a', 'd'],
    ['b', 'e'],
    ['c', 'f'],
  ] as const) {
    const added = await add(cluster, client, newcomer)
    await client.removeMember(leaver, PATIENT)
    await until(() => isWhole(added))
    tokens.push(await tokenOf(client))
  }
  const { value, failures } = await end()
  expect(failures).toEqual([])
  expect(idsOf(client)).toBe('def')
  expect(tokens).toEqual([...new Set(tokens)].toSorted((one, other) => one - other))

  await stopAll()
  await cluster.startAll(['d', 'e', 'f'])
  expect((await errorOf(cluster.start('a'))).message).toMatch(/replica a was removed from the cluster/)
  const later = await cluster.client({ a: cluster.urlOf('d'), b: cluster.urlOf('e'), c: cluster.urlOf('f') })
  await cluster.nodes.get('d')?.close()
  expect(await valuesOf(later)).toEqual([value])
  expect(await tokenOf(later)).toBeGreaterThan(tokens.at(-1) as number)
  await later.map('new').set('k', 1)
  expect((await later.dropKeyspace('carts')).dropped).toBe(true)
  expect((await later.listKeyspaces()).map(({ name }) => name)).toEqual(['accounts', 'ledger', 'new'])
  expect(warnings).toEqual(FIRST.map(removal))
})

test('a first member that is lost for good: the next voter has everything, also when another voter goes', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const newcomer = await add(cluster, client, 'd')
  await Promise.all(mapsOf(client).flatMap((map) => KEYS.map((key) => map.set(key, 1))))
  const token = await tokenOf(client)
  const broken: string[] = []
  client.observe((notice) => {
    if (notice.kind === 'partition') broken.splice(0, Infinity, ...notice.links.map(({ replica }) => replica))
  })
  await cluster.nodes.get('b')?.close()
  await until(() => broken.includes('b'))
  await client.removeMember('b', PATIENT)
  expect(broken).not.toContain('b')
  await until(() => isWhole(newcomer))
  await cluster.nodes.get('a')?.close()
  expect(idsOf(client)).toBe('acd')
  expect(await valuesOf(client)).toEqual([1])
  expect(await tokenOf(client)).toBeGreaterThan(token)
})

test('another voter is lost right after one has left: it can be replaced, and locks go on', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const newcomer = await add(cluster, client, 'd')
  const token = await tokenOf(client)
  const warnings = caughtWarnings()
  await client.removeMember('a', PATIENT)
  await cluster.nodes.get('c')?.close()
  await until(() => newcomer.members().find(({ id }) => id === 'c')?.state !== 'reachable')
  const successor = await cluster.start('c', { process: 'c-2' })
  await until(() => isWhole(newcomer) && isWhole(successor))
  expect(await tokenOf(client)).toBeGreaterThan(token)
  expect(client.health().ready).toBe(true)
  await until(() => warnings.length > 0)
  expect(warnings).toEqual([removal('a')])
})

test('a voter that cannot leave: refused with the reason, and nothing changes', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const refusal = async (id: string): Promise<string> => {
    const { code, message } = await errorOf(client.removeMember(id, PATIENT))
    return `${code} ${message}`
  }
  await client.map('named', { write: '2 of (a, b, c)' }).set('k', 1)
  const newcomer = await add(cluster, client, 'd')
  expect(await refusal('a')).toMatch(/INVALID_OPTION .*quorums of keyspace named name replicas/)
  expect(idsOf(client)).toBe(`${FIRST.join('')}d`)

  await client.alterKeyspace('named', { r: 2, w: 2 }, PATIENT)
  const warnings = caughtWarnings()
  await client.removeMember('a', PATIENT)
  await until(() => isWhole(newcomer))
  await client.alterKeyspace('named', { r: 3, w: 1 }, PATIENT)
  expect(await client.map('named').get('k')).toBe(1)
  await until(() => warnings.length > 0)
  expect(warnings).toEqual([removal('a')])
})
