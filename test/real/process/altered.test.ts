/** Real replicas whose keyspaces change their options under load. All are killed while a change is half-way. */
import { afterAll, expect, test } from 'vitest'
import type { AlterResult } from '../../../src/core/registry/alter.ts'
import { PassThrough, start } from '../../../src/api/calls/tickets.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { Cluster } from './cluster.ts'
import { killAll } from './replica.ts'
import { until } from '../../support/patience.ts'

const KEYS = Array.from({ length: 300 }, (_, i) => `k${i}`)

let cluster: Cluster | undefined

afterAll(async () => {
  await cluster?.close()
  killAll()
})

test('options that change under load: no call fails, and a change that all replicas died in is finished later', async () => {
  cluster = await Cluster.start({ main: sharedCli(), ids: ['a', 'b', 'c'], serve: ['--heartbeat-ms', '500'] })
  const here = cluster
  const [client, worker] = [
    await here.client('changer', { heartbeatMs: 500 }),
    await here.client('worker', { heartbeatMs: 500 }),
  ]
  const carts = worker.keyspace<number>('carts', { mode: 'ap', conflicts: 'lww' })
  const seats = worker.keyspace<number>('seats', { mode: 'cp' })
  await carts.putMany(KEYS.map((key) => [key, 0]))
  await Promise.all(KEYS.map((key) => seats.put(key, 0)))
  await here.settled('carts', 'seats')

  const load = { isOver: false }
  const written = new Map<string, number>()
  const work = async (key: string): Promise<void> => {
    for (let round = 1; !load.isOver; round++) {
      await Promise.all([carts.put(key, round), seats.put(key, round)])
      written.set(key, round)
      const [cart, seat] = await Promise.all([carts.get(key), seats.get(key)])
      expect([cart.value, seat.value]).toEqual([round, round])
    }
  }
  const works = Promise.all(KEYS.slice(0, 20).map(work))
  await client.alterKeyspace('carts', { r: 1, w: 3 })
  await client.alterKeyspace('seats', { phase1: 3, phase2: 1 })
  await client.alterKeyspace('carts', { r: 3, w: 2 })
  load.isOver = true
  await works

  // The process that changes the options goes no further than to where the keys have to be copied.
  const present = await client.registered('carts')
  if (present === undefined) throw new Error('carts is not registered')
  const wanted = { ...present, read: '1', write: '3' }
  const call = {
    kind: 'alter',
    tag: new PassThrough<AlterResult>(),
    name: 'carts',
    present,
    wanted,
    isCopied: false,
  } as const
  expect(await start(client.handle(present).gate, call, undefined)).toMatchObject({ needsCopy: true })
  await here.kill('a', 'b', 'c')
  await here.up('a', 'b', 'c')
  await here.settled('carts', 'seats')

  const again = await here.client('again', { heartbeatMs: 500 })
  const after = again.keyspace<number>('carts')
  const read = async (key: string): Promise<unknown> => {
    const { value, receipt } = await after.get(key)
    return [value, receipt?.level, receipt?.strict]
  }
  await until(async () => Array.isArray(await read('k0').catch((error: unknown) => error)))
  expect(await read('k0')).toEqual([written.get('k0'), '1 and 3', true])
  // Nobody calls again: the replicas finish it.
  await until(async () => ((await read('k0')) as readonly unknown[])[1] === '1')
  for (const key of KEYS.slice(0, 20)) {
    expect(await read(key)).toEqual([written.get(key), '1', true])
    expect((await again.keyspace<number>('seats', { mode: 'cp', phase1: 3, phase2: 1 }).get(key)).value).toBe(
      written.get(key),
    )
  }
  const registered = await Promise.all(here.ids.map(async (id) => (await here.status(id)).registered))
  for (const all of registered)
    expect(all.map(({ name, read: reads }) => [name, reads])).toEqual([
      ['carts', '1'],
      ['seats', '3'],
    ])
})
