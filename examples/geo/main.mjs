/**
 * A map with a home region. Its calls stay at home, and are still strict from everywhere, which no pair of R and W can do.
 * Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { startLocalCluster } from 'quorate'

const ONE_WAY_MS = 40
const zones = ['dublin', 'dublin', 'dublin', 'virginia', 'virginia', 'virginia']
// Six replicas in one process make many connections, which takes a busy machine a while.
const cluster = await startLocalCluster({ replicas: 6, zones, timeoutMs: 30_000 })
const zoneOf = (/** @type {string} */ id) => zones[cluster.ids.indexOf(id)] ?? ''
const idsIn = (/** @type {string} */ zone) => cluster.ids.filter((id) => zoneOf(id) === zone)
const nodeIn = (/** @type {string} */ zone) => cluster.node(idsIn(zone)[0] ?? '')

for (const from of cluster.ids) {
  for (const to of cluster.ids) if (zoneOf(from) !== zoneOf(to)) cluster.slow({ from, to, delayMs: ONE_WAY_MS })
}

// Each key has six copies, and a write waits for two of the three in Dublin. The store derives the read quorum from that.
/** @type {(zone: string) => import('quorate').ReplicatedMap<string>} */
const ordersIn = (zone) => nodeIn(zone).map('orders', { n: 6, write: 'majority of @dublin' })
// Updates stay at home too.
/** @type {import('quorate').ReplicatedMap<number>} */
const stock = nodeIn('dublin').map('stock', { n: 6, write: 'majority of @dublin' })
const [home, abroad] = [ordersIn('dublin'), ordersIn('virginia')]

// The first call of a process also registers its map, which takes a majority from both regions. It is not timed.
await Promise.all([home.set('alice', 'nothing'), abroad.has('alice'), stock.set('tea', 10)])

const written = await home.set('alice', 'tea')
console.log(`a write in Dublin: ${written.ms.toFixed(0)} ms`)
for (const [where, orders] of Object.entries({ Dublin: home, Virginia: abroad })) {
  const { value, receipt } = await orders.details('alice')
  console.log(`a read in ${where}: ${receipt.ms.toFixed(0)} ms, finds ${value}, strict: ${receipt.strict}`)
  assert.deepEqual([value, receipt.strict], ['tea', true])
}

console.log('the cable between the regions breaks')
cluster.partition(idsIn('dublin'))
await home.set('alice', 'tea and scones')
assert.equal(await stock.update('tea', (left = 0) => left - 1), 9)
console.log('Dublin goes on: it reads, writes and updates')
await assert.rejects(abroad.get('alice'), { code: /^QUORATE_(UNAVAILABLE|TIMEOUT)$/ })
const nearest = await abroad.details('alice', { level: 'one' })
console.log(
  `Virginia refuses strict reads. At the level one it finds ${nearest.value}, strict: ${nearest.receipt.strict}`,
)

cluster.heal()
const virginia = nodeIn('virginia')
await new Promise((resolve) => {
  virginia.observe(() => virginia.members().every(({ state }) => state === 'reachable') && resolve(virginia))
})
assert.equal(await abroad.get('alice'), 'tea and scones')
console.log('mended: Virginia sees what Dublin wrote meanwhile')
await cluster.close()
console.log('checked: calls stayed at home, and no strict read missed a write')
