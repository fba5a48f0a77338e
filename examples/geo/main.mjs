/**
 * Three zones on three continents: local quorums are quick and go on when a zone is cut off; quorums of every zone are slow
 * and see everything. Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { startLocalCluster } from 'quorate'

const ONE_WAY_MS = 40
const zones = ['us', 'us', 'us', 'eu', 'eu', 'eu', 'asia', 'asia', 'asia']
// Nine replicas in one process make 81 connections, which takes a busy machine a while.
const cluster = await startLocalCluster({ replicas: 9, zones, timeoutMs: 30_000 })
const zoneOf = (/** @type {string} */ id) => zones[cluster.ids.indexOf(id)] ?? ''
const idsIn = (/** @type {string} */ zone) => cluster.ids.filter((id) => zoneOf(id) === zone)
const nodeIn = (/** @type {string} */ zone) => cluster.node(idsIn(zone)[0] ?? '')

/** @type {(zone: string) => import('quorate').ReplicatedMap<string>} */
const profilesIn = (zone) => nodeIn(zone).map('profiles', { n: 9, read: 'local-quorum', write: 'local-quorum' })

/** The zones of the replicas that had a write when it was acknowledged. */
function zonesWith(/** @type {import('quorate').Receipt} */ { replicas }) {
  const ids = Object.keys(replicas).filter((id) => replicas[id]?.state === 'current')
  return [...new Set(ids.map(zoneOf))].toSorted().join(', ')
}

/** Heals the network, and resolves once this node reaches all others again. */
function healed(/** @type {import('quorate').Node} */ node) {
  cluster.heal()
  return new Promise((resolve) => {
    node.observe(() => node.members().every(({ state }) => state === 'reachable') && resolve(node))
  })
}

for (const from of cluster.ids) {
  for (const to of cluster.ids) if (zoneOf(from) !== zoneOf(to)) cluster.slow({ from, to, delayMs: ONE_WAY_MS })
}

const [eu, us] = [profilesIn('eu'), profilesIn('us')]
// The first call of a process also registers the map, which takes a majority from several regions. It is not timed.
await Promise.all([eu.set('alice', 'hello', { level: 'all' }), us.has('alice')])
const near = await eu.set('alice', 'bonjour')
console.log(`a write at local-quorum in eu: ${near.ms.toFixed(0)} ms, acknowledged in ${zonesWith(near)}`)
const far = await eu.set('alice', 'salut', { level: 'each-quorum' })
console.log(`a write at each-quorum: ${far.ms.toFixed(0)} ms, acknowledged in ${zonesWith(far)}`)
console.log(`strict against reads in any zone: ${near.strict} and ${far.strict}`)
assert.equal(zonesWith(far), 'asia, eu, us')
assert.deepEqual([near.strict, far.strict], [false, true])
assert.equal(await us.get('alice'), 'salut')

console.log('the cable to eu breaks')
cluster.partition(idsIn('eu'))
await eu.set('alice', 'allô')
console.log('eu goes on at local-quorum')
await assert.rejects(us.set('alice', 'howdy', { level: 'each-quorum' }), { code: 'QUORATE_UNAVAILABLE' })
console.log('each-quorum in us is refused')

await healed(nodeIn('us'))
assert.equal(await us.get('alice', { level: 'each-quorum' }), 'allô')
console.log('mended: a read at each-quorum sees what eu wrote meanwhile')
await cluster.close()
console.log('checked: local quorums went on alone; quorums of every zone met, and refused what they could not see')
