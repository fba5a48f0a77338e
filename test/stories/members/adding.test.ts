/** A member is added to a cluster that runs. */
import { afterEach, expect, test } from 'vitest'
import type { Client, Node } from '../../../src/index.ts'
import { PATIENTLY, until } from '../../support/patience.ts'
import { caughtWarnings } from '../../support/warnings.ts'
import { errorOf } from '../../support/clusters.ts'
import { closeAll, Cluster, FIRST, isWhole, KEYS, pause, open, stopAll } from '../../support/growing-cluster.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

afterEach(closeAll)

test('a fourth member: takes its share of the keys while calls go on, and stays after restarts', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const carts = client.map<number>('carts')
  const accounts = client.map<number>('accounts', { mode: 'cp' })
  const ledger = client.map<number>('ledger', { mode: 'cp', leader: true })
  const maps = [carts, accounts, ledger]
  await Promise.all(maps.flatMap((map) => KEYS.map((key) => map.set(key, 0))))

  const failures: unknown[] = []
  const progress = { isOver: false }
  let round = 0
  const calls = (async () => {
    while (!progress.isOver) {
      round++
      const value = round
      const written = maps.flatMap((map) => KEYS.slice(0, 9).map((key) => map.set(key, value)))
      failures.push(...(await Promise.allSettled(written)).filter(({ status }) => status === 'rejected'))
      const read = await Promise.allSettled(maps.map((map) => map.get('k1')))
      for (const result of read) if (result.status !== 'fulfilled' || result.value !== value) failures.push(result)
      await pause()
    }
  })()
  const patiently = { timeoutMs: PATIENTLY.timeout }
  await client.addMember('d', { url: cluster.urlOf('d'), ...patiently })
  expect(client.members().at(-1)).toMatchObject({ id: 'd', joins: 'copying' })
  // Once more changes nothing.
  await client.addMember('d', { url: cluster.urlOf('d'), ...patiently })
  expect(client.members().map(({ id }) => id)).toEqual([...FIRST, 'd'])
  const added = await cluster.start('d')
  await until(() => isWhole(added) && client.members().every(({ joins }) => joins === undefined))
  progress.isOver = true
  await calls
  expect(failures).toEqual([])
  expect(KEYS.filter((key) => added.copy('carts', key)?.values.length === 1).length).toBeGreaterThan(KEYS.length / 3)
  expect(await client.withLock('one', () => 'done')).toBe('done')

  await stopAll()
  const nodes = await cluster.startAll([...FIRST, 'd'])
  const later = await cluster.client()
  const values = await Promise.all(['carts', 'accounts', 'ledger'].map((name) => later.map<number>(name).get('k1')))
  expect(values).toEqual([round, round, round])
  expect(later.members().map(({ id }) => id)).toEqual(['a', 'b', 'c', 'd'])

  // The new process of b does not know d, which has to agree as well.
  await nodes[1]?.close()
  const successor = await cluster.start('b', { process: 'b-2' })
  expect(successor.members().map(({ process }) => process)).toEqual(['a', 'b-2', 'c', 'd'])
})

test('a member that cannot be added: refused with the reason, and nothing changes', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const refusal = async (id: string, options: { url: string; zone?: string }): Promise<unknown> => {
    const { code, message } = await errorOf(client.addMember(id, { ...options }))
    return `${code} ${message}`
  }
  expect(await refusal('a', { url: cluster.urlOf('d') })).toMatch(/INVALID_OPTION .*a is a member already/)
  expect(await refusal('d', { url: cluster.urlOf('b') })).toMatch(/INVALID_OPTION .*the address of replica b/)
  expect(await refusal('d', { url: 'http://x' })).toMatch(/INVALID_OPTION url/)
  // Its keys would move, since it was created with counts.
  await client.map('named').set('k', 1)
  await client.alterKeyspace('named', { write: '2 of (a, b, c)' }, { timeoutMs: PATIENTLY.timeout })
  expect(await refusal('d', { url: cluster.urlOf('d') })).toMatch(/INVALID_OPTION .*quorums of keyspace named name/)
  expect(client.members()).toHaveLength(3)
})

test('quorums that name replicas: their keys stay on these while a member is added and leaves', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const patiently = { timeoutMs: PATIENTLY.timeout }
  const names = ['carts', 'accounts', 'spread']
  const maps = [
    client.map<number>('carts', { write: 'a and (b or c)' }),
    client.map<number>('accounts', { mode: 'cp', phase2: '2 of (a, b, c)' }),
    client.map<number>('spread'),
  ]
  const writeAndRead = async (value: number): Promise<void> => {
    const read = await Promise.all(maps.flatMap((map) => KEYS.map((key) => map.get(key))))
    expect(new Set(read)).toEqual(new Set([value === 1 ? undefined : value - 1]))
    await Promise.all(maps.flatMap((map) => KEYS.map((key) => map.set(key, value))))
  }
  await writeAndRead(1)
  await client.addMember('d', { url: cluster.urlOf('d'), ...patiently })
  const added = await cluster.start('d')
  await until(() => isWhole(added) && client.members().every(({ joins }) => joins === undefined))
  await writeAndRead(2)

  // Other quorums move no keys either, and have to fit the replicas that have them.
  await client.alterKeyspace('carts', { r: 2, w: 2 }, patiently)
  const unfit = await errorOf(client.alterKeyspace('spread', { write: '2 of (a, b, c)' }, patiently))
  expect(unfit.message).toMatch(/does not fit every key/)
  await writeAndRead(3)
  const isOnAdded = (name: string): boolean => KEYS.some((key) => added.copy(name, key)?.values.length === 1)
  expect(names.filter(isOnAdded)).toEqual(['spread'])

  const warnings = caughtWarnings()
  await client.removeMember('d', patiently)
  await writeAndRead(4)
  await until(() => warnings.length > 0)
  expect(warnings).toEqual(['replica d was removed from the cluster, and has stopped'])
})

test('an id that is used again elsewhere: is dialed there first, not where its earlier member was', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const patiently = { timeoutMs: PATIENTLY.timeout }
  await client.addMember('d', { url: cluster.urlOf('d'), ...patiently })
  await cluster.start('d', { onFatal: () => {} })
  await client.setMembers([...FIRST, 'd'], patiently)
  await pause().then(pause).then(pause)
  await client.removeMember('d', patiently)
  const dialed = new Set<string | undefined>()
  await client.addMember('d', { url: cluster.urlOf('e'), ...patiently })
  for (let look = 0; look < 10; look++, await pause()) dialed.add(client.status().replicas['d']?.url)
  expect(dialed).not.toContain(cluster.urlOf('d'))
  expect(dialed).toContain(cluster.urlOf('e'))
})

test('a member that is removed as soon as it has started: it stops, and its id can be used again', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const patiently = { timeoutMs: PATIENTLY.timeout }
  const idsOf = (store: Node | Client): readonly string[] => store.members().map(({ id }) => id)
  await client.addMember('d', { url: cluster.urlOf('d'), ...patiently })
  const stopped: string[] = []
  const added = await cluster.start('d', { onFatal: ({ message }) => void stopped.push(message) })
  await client.removeMember('d', patiently)
  await until(() => stopped.length > 0)
  expect(stopped).toEqual(['replica d was removed from the cluster, and has stopped'])
  await added.close()
  expect(idsOf(client)).toEqual(FIRST)
  // Once more changes nothing.
  await client.removeMember('d', patiently)

  const refusal = async (made: Promise<unknown>): Promise<string> => {
    const { code, message } = await errorOf(made)
    return `${code} ${message}`
  }
  expect(await refusal(client.removeMember('x'))).toMatch(/INVALID_OPTION x is not a replica/)
  expect(await refusal(cluster.start('d', { process: 'd-2' }))).toMatch(/d was removed from the cluster/)
  await client.addMember('d', { url: cluster.urlOf('e'), ...patiently })
  const nodes = [...open].filter((store) => store !== client && store !== added)
  await until(() => nodes.every((node) => idsOf(node).join('') === 'abcd'))
  // Its data is that of the earlier member.
  expect(await refusal(cluster.start('d'))).toMatch(/d was removed from the cluster/)
})

test('a member that leaves: others take its keys over while calls go on, and it stops', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const patiently = { timeoutMs: PATIENTLY.timeout }
  await client.addMember('d', { url: cluster.urlOf('d'), ...patiently })
  const stopped: string[] = []
  const added = await cluster.start('d', { onFatal: ({ message }) => void stopped.push(message) })
  await until(() => isWhole(added) && client.members().every(({ joins }) => joins === undefined))
  const carts = client.map<number>('carts')
  const accounts = client.map<number>('accounts', { mode: 'cp' })
  const maps = [carts, accounts]
  await Promise.all(maps.flatMap((map) => KEYS.map((key) => map.set(key, 1))))
  const wide = client.map('wide', { n: 4 })
  await wide.set('k', 1)
  expect((await errorOf(client.removeMember('d'))).message).toMatch(
    /keyspace wide has 4 copies.* 3 replicas would be left/,
  )
  await client.dropKeyspace('wide')

  const progress = { isOver: false, round: 1 }
  const failures: unknown[] = []
  const calls = (async () => {
    while (!progress.isOver) {
      const value = ++progress.round
      const written = maps.flatMap((map) => KEYS.map((key) => map.set(key, value)))
      failures.push(...(await Promise.allSettled(written)).filter(({ status }) => status === 'rejected'))
      const read = await Promise.allSettled(maps.flatMap((map) => KEYS.map((key) => map.get(key))))
      for (const result of read) if (result.status !== 'fulfilled' || result.value !== value) failures.push(result)
      await pause()
    }
  })()
  const seen = new Set<string | undefined>()
  const look = setInterval(() => seen.add(client.members().at(-1)?.joins), 20)
  await client.removeMember('d', patiently)
  clearInterval(look)
  progress.isOver = true
  await calls
  expect(failures).toEqual([])
  expect(seen).toContain('leaving')
  await until(() => stopped.length > 0)
  expect(stopped).toEqual(['replica d was removed from the cluster, and has stopped'])
  expect(client.members().map(({ id }) => id)).toEqual(FIRST)

  await stopAll()
  await cluster.startAll(FIRST)
  const later = await cluster.client()
  const values = await Promise.all(KEYS.flatMap((key) => ['carts', 'accounts'].map((name) => later.map(name).get(key))))
  expect(values.every((value) => value === progress.round)).toBe(true)
  await later.addMember('e', { url: cluster.urlOf('e'), ...patiently })
  expect(later.members().map(({ id }) => id)).toEqual([...FIRST, 'e'])
})

test('a member that is lost for good: the others take its keys over without it, and it stops if it returns', async () => {
  const cluster = await Cluster.start()
  const client = await cluster.client()
  const patiently = { timeoutMs: PATIENTLY.timeout }
  await client.addMember('d', { url: cluster.urlOf('d'), ...patiently })
  const added = await cluster.start('d')
  await until(() => isWhole(added) && client.members().every(({ joins }) => joins === undefined))
  const maps = [client.map<number>('carts'), client.map<number>('accounts', { mode: 'cp' })]
  await Promise.all(maps.flatMap((map) => KEYS.map((key) => map.set(key, 1))))
  await added.close()
  await client.removeMember('d', patiently)
  expect(client.members().map(({ id }) => id)).toEqual(FIRST)
  const values = await Promise.all(maps.flatMap((map) => KEYS.map((key) => map.get(key))))
  expect(values.every((value) => value === 1)).toBe(true)
  await Promise.all(maps.flatMap((map) => KEYS.map((key) => map.set(key, 2))))
  expect((await errorOf(cluster.start('d'))).message).toMatch(/d was removed from the cluster/)
})
