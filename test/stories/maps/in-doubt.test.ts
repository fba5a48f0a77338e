/** Updates and transactions that are retried, resent or restarted: what their function sees, and what their caller is told. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import type { CpKeyspace, LocalCluster, RegisterError } from '../../../src/index.ts'
import { errorOf, ownClusters } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const start = ownClusters({ replicas: 3, heartbeatMs: 1_000 })
const LONG = { timeoutMs: 30_000 }

interface Opened<V> {
  readonly cluster: LocalCluster
  /** The id of the leader; without one, of any node. */
  readonly leader: string
  readonly followers: readonly [string, string]
  readonly at: (id: string) => CpKeyspace<V>
}

async function open<V = number>(isLed: boolean): Promise<Opened<V>> {
  const cluster = await start({ valueBytesMax: 4_096 })
  const at = (id: string): CpKeyspace<V> => {
    return (id === 'store' ? cluster.store : cluster.node(id)).keyspace<V>('accounts', { mode: 'cp', leader: isLed })
  }
  for (const id of [...cluster.ids, 'store']) await at(id).get('nothing', LONG)
  const leader = at('a').leader?.id ?? 'a'
  return { cluster, leader, followers: cluster.ids.filter((id) => id !== leader) as [string, string], at }
}

function takeTen(balance = 0): number {
  if (balance < 10) throw new Error('insufficient funds')
  return balance - 10
}

describe.for([
  ['without a leader', false, false],
  ['at the leader', true, true],
  ['through a leader', true, false],
] as const)('an update with an operation, %s', ([, isLed, isLocal]) => {
  async function accounts(): Promise<CpKeyspace<number>> {
    const { at, leader } = await open(isLed)
    return at(isLocal ? leader : 'store')
  }

  test.for([
    ['a function', takeTen],
    ['an async function', async (balance?: number) => takeTen(balance)],
  ] as const)('repeated with %s: does not call it on its own effect', async ([, change]) => {
    const keyspace = await accounts()
    await keyspace.put('k', 10)
    const operation = await keyspace.operation('k')
    expect(await keyspace.update('k', change, { operation })).toMatchObject({ value: 0, revision: 2 })
    expect(await keyspace.update('k', change, { operation })).toMatchObject({ value: undefined, revision: 2 })
    expect(await keyspace.get('k')).toMatchObject({ value: 0, revision: 2 })
  })

  test('another write while its async function runs: calls the function again', async () => {
    const keyspace = await accounts()
    const operation = await keyspace.operation('k')
    const addOne = async (n = 0): Promise<number> => {
      await sleep(1)
      if (n === 0) await keyspace.put('k', 5)
      return n + 1
    }
    expect(await keyspace.update('k', addOne, { operation })).toMatchObject({ value: 6, revision: 2 })
  })

  test('applied by another call while its async function runs: returns no value that was not stored', async () => {
    const keyspace = await accounts()
    await keyspace.put('k', 1)
    const operation = await keyspace.operation('k')
    const overtaken = async (n = 0): Promise<number> => {
      await sleep(1)
      await keyspace.put('k', 5)
      await keyspace.update('k', (later = 0) => later + 1, { operation })
      return n + 1
    }
    expect(await keyspace.update('k', overtaken, { operation })).toMatchObject({ value: undefined, revision: 3 })
  })
})

test.for([false, true])(
  'an update of a leader that is deposed, with an operation (%s): returns what it stored',
  async (isNamed) => {
    const { cluster, leader, followers, at } = await open(true)
    await at(leader).put('k', 10)
    const options = { ...LONG, ...(isNamed && { operation: await at(leader).operation('k') }) }
    for (const from of followers) cluster.cut({ from, to: leader })
    const updated = at(leader).update('k', takeTen, options)
    await sleep(100)
    for (const to of followers) cluster.cut({ from: leader, to })
    await sleep(5_000)
    expect((await at(followers[0]).get('k', LONG)).value).toBe(0)
    cluster.heal()
    expect(await updated).toMatchObject({ value: 0, revision: 2 })
  },
)

describe('a transaction that was applied, and is sent again', () => {
  /** Adds one to `n`. The answer is so late that the transaction is sent again after `meanwhile`. */
  async function resent(meanwhile: (keyspace: CpKeyspace<number | string>) => Promise<unknown>): Promise<unknown> {
    const { cluster, leader, followers, at } = await open<number | string>(true)
    for (const key of ['n', 'p', 'q']) await at(leader).put(key, 0)
    const late = ([n, ...others]: unknown[]): (number | string)[] => {
      cluster.slow({ from: leader, to: followers[0], delayMs: 1_300 })
      return [(n as number) + 1, ...(others as number[])]
    }
    const transacted = at(followers[0]).transact(['n', 'p', 'q'], late, LONG)
    await sleep(100)
    expect((await at(leader).get('n')).value).toBe(1)
    await meanwhile(at(leader))
    return transacted
  }

  test('after its keys have grown too large for one: returns its values', async () => {
    const grow = (keyspace: CpKeyspace<number | string>): Promise<unknown> => {
      return Promise.all(['p', 'q'].map((key) => keyspace.put(key, 'x'.repeat(3_000))))
    }
    expect(await resent(grow)).toEqual([1, 0, 0])
  })

  test('after one of its keys has forgotten it: returns its values', async () => {
    const churn = (keyspace: CpKeyspace<number | string>): Promise<unknown> => {
      return Promise.all(Array.from({ length: 130 }, (_, i) => keyspace.put('p', i)))
    }
    expect(await resent(churn)).toEqual([1, 0, 0])
  })
})

describe('an update that one replica has stored when the keyspace is altered', () => {
  async function restarted(requireFence: boolean): Promise<number> {
    const { cluster, leader, followers, at } = await open(false)
    await at(followers[0]).put('k', 10)
    const slowly = (balance?: number): number => {
      for (const to of followers) cluster.slow({ from: leader, to, delayMs: 300 })
      return takeTen(balance)
    }
    const altering = sleep(50).then(() => cluster.store.alterKeyspace('accounts', { phase1: 3, requireFence }))
    const [balance] = await Promise.all([
      cluster.node(leader).map<number>('accounts').update('k', slowly, LONG),
      altering,
    ])
    return balance
  }

  test('returns the value that it stored', async () => {
    expect(await restarted(false)).toBe(0)
  })

  test('so that it is refused from then on: is in doubt, and can be settled', async () => {
    const error = await errorOf(restarted(true))
    expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION', outcome: 'unknown' })
    expect(await (error as RegisterError).settle()).toEqual({ outcome: 'landed', revision: 2 })
  })
})
