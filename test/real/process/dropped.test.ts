/** A real replica that is dead while keyspaces are dropped: nothing of them is left on any disk, and nothing comes back. */
import { afterAll, expect, test } from 'vitest'
import { sharedCli } from '../../support/built-cli.ts'
import { Cluster } from './cluster.ts'
import { killAll } from './replica.ts'
import { until } from '../../support/patience.ts'
import { Retries } from '../../support/retries.ts'

const QUORUMS = { n: 3, read: '2', write: '2' } as const
const CARTS = { name: 'carts', mode: 'ap', ...QUORUMS, conflicts: 'siblings' } as const
const ACCOUNTS = { name: 'accounts', mode: 'cp', ...QUORUMS, conflicts: 'registers' } as const
const KEYS = Array.from({ length: 50 }, (_, i) => `k${i}`)

let cluster: Cluster | undefined

afterAll(async () => {
  await cluster?.close()
  killAll()
})

test('a replica that was dead: erases what was dropped, and takes part in the new keyspace', async () => {
  cluster = await Cluster.start({ main: sharedCli(), ids: ['a', 'b', 'c'], serve: ['--heartbeat-ms', '500'] })
  const here = cluster
  const client = await here.client('writer', { heartbeatMs: 500 })
  const [carts, accounts] = [client.map<string>('carts'), client.map<string>('accounts', { mode: 'cp' })]
  const entries = KEYS.map((key) => [key, 'before'] as const)
  await carts.setMany(entries, { level: 'all' })
  await accounts.setMany(entries)
  await here.settled('carts', 'accounts')
  await here.kill('c')
  for (const name of ['carts', 'accounts']) {
    await until(async () => (await client.dropKeyspace(name)).dropped)
  }
  const again = client.map<string>('carts')
  await again.set('k0', 'after')

  await here.up('c')
  await until(async () => {
    const { registered, erasing, standing } = await here.status('c')
    const [only, ...others] = registered
    return only?.drops === 1 && others.length === 0 && erasing.length === 0 && standing === 'serving'
  })
  expect(await new Retries(10).of(() => again.get('k0', { level: 'all' }))).toBe('after')
  expect(await again.get('k1', { level: 'all' })).toBeUndefined()
  const counts: number[][] = []
  for (const definition of [CARTS, ACCOUNTS, { ...CARTS, drops: 1 }]) {
    counts.push([...(await here.files(definition)).values()].map(({ size }) => size))
  }
  expect(counts).toEqual([
    [0, 0, 0],
    [0, 0, 0],
    [1, 1, 1],
  ])
})
