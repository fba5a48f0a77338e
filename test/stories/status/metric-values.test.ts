/** The metrics of repair and elections, scraped: each has the number of what was caused. */
import { afterEach, beforeEach, expect, test } from 'vitest'
import { until } from '../../support/patience.ts'
import { GONE, REACHABLE, seen } from '../../support/clusters.ts'
import { ask, put, serveCluster, type Served } from '../../support/http.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

let served: Served
beforeEach(async () => void (served = await serveCluster()))
afterEach(() => served.close())

/** The values of the series, by name as they stand in the text. Those that are not there are left out. */
async function scraped(...series: readonly string[]): Promise<Readonly<Record<string, number>>> {
  const { text } = await ask(`${served.http.url}/metrics`)
  const lines = text.split('\n').map((line) => [line.slice(0, line.lastIndexOf(' ')), line] as const)
  return Object.fromEntries(
    lines.filter(([name]) => series.includes(name)).map(([name, line]) => [name, Number(line.slice(name.length + 1))]),
  )
}

async function becomes(wanted: Readonly<Record<string, number>>): Promise<void> {
  const names = Object.keys(wanted)
  await until(async () => {
    const now = await scraped(...names)
    return names.every((name) => now[name] === wanted[name])
  })
}

test('hints: are told while a replica is away, and counted once it has them', async () => {
  const { cluster } = served
  const a = cluster.node('a')
  const pairs = a.keyspace('pairs', { mode: 'ap', n: 2, sloppy: true })
  await pairs.put('first', 1, { level: 'all' })
  cluster.partition(['a', 'b'], ['c'])
  await seen(a, { c: GONE })
  const kept = (): number => a.health().hintBytes['c'] ?? 0
  // Until one is a key of `b` and `c`, which `a` keeps for `c`.
  for (let key = 0; key < 100 && kept() === 0; key++) await pairs.put(`key ${key}`, key)
  expect(kept()).toBeGreaterThan(0)
  expect(await scraped('quorate_hint_bytes{replica="c"}', 'quorate_hint_bytes{replica="b"}')).toEqual({
    'quorate_hint_bytes{replica="c"}': kept(),
    'quorate_hint_bytes{replica="b"}': 0,
  })
  expect(await scraped('quorate_hints_delivered_total')).toEqual({ quorate_hints_delivered_total: 0 })
  cluster.heal()
  await becomes({ 'quorate_hint_bytes{replica="c"}': 0, quorate_hints_delivered_total: 1 })
})

test('partitions and majorities: each loss and each return is counted, and broken links are told', async () => {
  const { cluster } = served
  const a = cluster.node('a')
  const before = { quorate_quorum_losses_total: 0, quorate_quorum_regained_total: 1, quorate_partitions_total: 0 }
  await becomes({ ...before, quorate_broken_links: 0 })
  cluster.partition(['a'], ['b', 'c'])
  await seen(a, { b: GONE, c: GONE })
  await becomes({ ...before, quorate_quorum_losses_total: 1, quorate_partitions_total: 1, quorate_broken_links: 2 })
  cluster.heal()
  await seen(a, { b: REACHABLE, c: REACHABLE })
  await becomes({ quorate_quorum_regained_total: 2, quorate_partitions_total: 1, quorate_broken_links: 0 })
  expect(a.health()).toMatchObject({ quorumLosses: 1, quorumRegained: 2, partitions: 1, broken: [] })
})

test('siblings, read repairs and leaders: are counted once each', async () => {
  const { cluster, http } = served
  const a = cluster.node('a')
  await put(`${http.url}/kv/carts/calm`, 1)
  await ask(`${http.url}/kv/carts/calm?level=all`)
  const siblings = 'quorate_sibling_reads_total{keyspace="carts"}'
  expect(await scraped(siblings)).toEqual({})
  for (const value of ['milk', 'tea']) await put(`${http.url}/kv/carts/alice?level=all`, value)
  await ask(`${http.url}/kv/carts/alice?level=all`)
  expect(await scraped(siblings)).toEqual({ [siblings]: 1 })

  // Written where `c` does not get it, and read before anything else brings it there.
  const repairs = 'quorate_read_repairs_total{keyspace="strict"}'
  const strict = a.keyspace('strict', { mode: 'ap', sloppy: false })
  await strict.put('x', 1, { level: 'all' })
  expect(await scraped(repairs)).toEqual({})
  cluster.partition(['a', 'b'], ['c'])
  await strict.put('x', 2, { level: 2 })
  cluster.heal()
  await seen(a, { c: REACHABLE })
  await strict.get('x', { level: 'all' })
  expect(await scraped(repairs)).toEqual({ [repairs]: a.health().repairs['strict'] })
  expect(a.health().repairs['strict']).toBe(1)

  const changes = 'quorate_leader_changes_total'
  const { [changes]: known = 0 } = await scraped(changes)
  for (const id of ['a', 'b']) {
    const seat = cluster.node(id).campaign('reports')
    await new Promise((resolve) => seat.once('elected', resolve))
    if (id === 'a') expect(await scraped(changes)).toEqual({ [changes]: known + 1 })
    seat.close()
  }
})
