/**
 * Three zones on three continents: local quorums are quick and go on when a zone is cut off; quorums of every zone are slow
 * and see everything. Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateError, startLocalCluster } from 'quorate'

const ONE_WAY_MS = 40
/** How often a call is repeated while too few replicas can be reached. */
const TRIES = 20
const zones = ['us', 'us', 'us', 'eu', 'eu', 'eu', 'asia', 'asia', 'asia']
const cluster = await patiently(() => startLocalCluster({ replicas: 9, zones, heartbeatMs: 300 }))
const zoneOf = (/** @type {string} */ id) => zones[cluster.ids.indexOf(id)] ?? ''
const idsIn = (/** @type {string} */ zone) => cluster.ids.filter((id) => zoneOf(id) === zone)

/** @type {(zone: string) => import('quorate').ApKeyspace<string>} */
const profilesIn = (zone) => {
  const node = cluster.node(idsIn(zone)[0] ?? '')
  return node.keyspace('profiles', { mode: 'ap', n: 9, read: 'local-quorum', write: 'local-quorum' })
}

/**
 * Repeats a call that fails, as far as its error allows. With `operation` a write is applied at most once.
 * @template Result
 * @param {(again: { operation?: string }) => Promise<Result>} call
 * @returns {Promise<Result>}
 */
async function patiently(call) {
  let again = {}
  for (let triesLeft = TRIES; ; triesLeft--) {
    try {
      return await call(again)
    } catch (error) {
      if (!(error instanceof QuorateError) || error.retry === 'no') throw error
      if (triesLeft === 0) {
        console.error(`given up after ${TRIES} tries: ${error.message}`)
        process.exit(1)
      }
      if (error.operation !== undefined) again = { operation: error.operation }
      await sleep(100)
    }
  }
}

/** The zones of the replicas that had a write when it was acknowledged. */
const zonesWith = (/** @type {import('quorate').Receipt} */ { replicas }) => {
  const ids = Object.keys(replicas).filter((id) => replicas[id]?.state === 'current')
  return [...new Set(ids.map(zoneOf))].toSorted().join(', ')
}

for (const from of cluster.ids) {
  for (const to of cluster.ids) if (zoneOf(from) !== zoneOf(to)) cluster.slow({ from, to, delayMs: ONE_WAY_MS })
}

const near = await patiently((again) => profilesIn('eu').put('alice', 'bonjour', again))
console.log(
  `a write at local-quorum in eu: ${near.receipt.ms.toFixed(0)} ms, acknowledged in ${zonesWith(near.receipt)}`,
)
const far = await patiently((again) => {
  return profilesIn('eu').put('alice', 'salut', { level: 'each-quorum', context: near.context, ...again })
})
console.log(`a write at each-quorum: ${far.receipt.ms.toFixed(0)} ms, acknowledged in ${zonesWith(far.receipt)}`)
console.log(`strict against reads in any zone: ${near.receipt.strict} and ${far.receipt.strict}`)
assert.equal(zonesWith(far.receipt), 'asia, eu, us')
assert.deepEqual([near.receipt.strict, far.receipt.strict], [false, true])

console.log('the cable to eu breaks')
cluster.partition(idsIn('eu'))
const seen = await patiently(() => profilesIn('eu').get('alice'))
await patiently((again) => profilesIn('eu').put('alice', 'allô', { context: seen.context, ...again }))
console.log('eu goes on at local-quorum')
await assert.rejects(profilesIn('us').put('alice', 'howdy', { level: 'each-quorum' }), { code: 'QUORATE_UNAVAILABLE' })
console.log('each-quorum in us is refused')

cluster.heal()
let read = await patiently(() => profilesIn('us').get('alice', { level: 'each-quorum' }))
while (read.value !== 'allô') read = await patiently(() => profilesIn('us').get('alice', { level: 'each-quorum' }))
console.log('mended: a read at each-quorum sees what eu wrote meanwhile')
await cluster.close()
console.log('checked: local quorums went on alone; quorums of every zone met, and refused what they could not see')
