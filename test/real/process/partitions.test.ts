/**
 * Five real replica processes through one partition after the other, with a client on each side: a CP keyspace is writable
 * on the side with a majority and nowhere else, an AP keyspace on every side, and both have everything afterwards.
 */
import { afterAll, afterEach, expect, test, vi } from 'vitest'
import type { Client } from '../../../src/index.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { Cluster } from './cluster.ts'
import { killAll } from './replica.ts'
import { PATIENTLY, until } from '../../support/patience.ts'
import { Retries } from '../../support/retries.ts'

const IDS = ['a', 'b', 'c', 'd', 'e'] as const
type Side = readonly (typeof IDS)[number][]

/** One after the other, without healing in between: so the third one cuts the majority of the second. */
const PARTITIONS: readonly { readonly name: string; readonly sides: readonly Side[] }[] = [
  {
    name: 'three and two',
    sides: [
      ['a', 'b', 'c'],
      ['d', 'e'],
    ],
  },
  { name: 'two, two and one', sides: [['a', 'b'], ['c', 'd'], ['e']] },
  {
    name: 'another majority',
    sides: [
      ['c', 'd', 'e'],
      ['a', 'b'],
    ],
  },
  { name: 'its majority falls apart', sides: [['c'], ['d', 'e'], ['a', 'b']] },
  { name: 'each alone', sides: [['a'], ['b'], ['c'], ['d'], ['e']] },
  { name: 'four and one', sides: [['a', 'c', 'd', 'e'], ['b']] },
]

const main = sharedCli()
let cluster: Cluster | undefined

afterEach(async () => {
  await cluster?.close()
  cluster = undefined
})

afterAll(() => {
  killAll()
})

/** Waits until this client reaches these replicas and no others. */
function sees(client: Client, side: Side): Promise<void> {
  return until(() => {
    const { replicas } = client.status()
    return IDS.every((id) => {
      const state = replicas[id]?.state ?? 'unreachable'
      return side.includes(id) ? state === 'reachable' : ['unreachable', 'one-way'].includes(state)
    })
  })
}

test('partitions that follow each other: one side at most accepts CP writes, every side AP writes', async () => {
  cluster = await Cluster.start({ main, ids: IDS })
  const clients = new Map<string, Client>()
  for (const id of IDS) clients.set(id, await cluster.client(`beside-${id}`))
  const through = (id: string): Client => clients.get(id) as Client
  const seats = (id: string) => through(id).keyspace<string>('seats', { mode: 'cp', n: 5 })
  const carts = (id: string) => through(id).keyspace<string>('carts', { mode: 'ap', n: 5, r: 3, w: 3 })
  await seats('a').put('first', 'free')
  await carts('a').put('first', 'empty', { level: 'all' })
  await cluster.settled('seats', 'carts')
  let revision = 0
  for (const { name, sides } of PARTITIONS) {
    cluster.proxies.partition(...sides.map((side) => [...side, ...side.map((id) => `beside-${id}`)]))
    await Promise.all(sides.flatMap((side) => side.map((id) => sees(through(id), side))))
    for (const side of sides) {
      const value = `${name}: ${side.join()}`
      const [id] = side as [string]
      const put = seats(id).put('seat', value)
      if (side.length >= 3) {
        const written = await vi.waitFor(() => put.catch(() => seats(id).put('seat', value)), PATIENTLY)
        expect(written.revision, value).toBeGreaterThan(revision)
        revision = written.revision
        expect(await seats(side.at(-1) as string).get('seat')).toMatchObject({ value, revision })
      } else {
        await expect(put, value).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'none' })
      }
      await carts(id).put(name, value, { level: 'one' })
    }
  }
  const retries = new Retries(10)
  cluster.proxies.heal()
  await Promise.all(IDS.map((id) => sees(through(id), IDS)))
  for (const id of IDS) {
    expect(await seats(id).get('seat')).toMatchObject({ value: 'four and one: a,c,d,e', revision })
    for (const { name, sides } of PARTITIONS) {
      const { siblings } = await retries.of(() => carts(id).get(name, { level: 'all' }))
      expect(siblings.toSorted()).toEqual(sides.map((side) => `${name}: ${side.join()}`).toSorted())
    }
  }
})
