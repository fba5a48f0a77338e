/**
 * An order is placed twice, in two regions that cannot reach each other. Is the customer billed twice?
 *
 * In an AP map with R = W = 1 each region looks at its own copy, finds nothing, and bills. In a CP map the region
 * without a majority refuses, and the others bill once. Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { QuorateError, startLocalCluster } from 'quorate'

/** @type {Readonly<Record<string, string>>} */
const REGIONS = { a: 'us-east', b: 'us-west', c: 'eu' }
const cluster = await startLocalCluster({ replicas: 3, zones: Object.values(REGIONS) })
/** @type {string[]} */
const charges = []

/**
 * Reads one replica and writes one replica: always answers, whatever the others have.
 * @param {string} id
 * @param {string} order
 */
async function orderEventually(id, order) {
  const orders = cluster.node(id).map('orders-ap', { r: 1, w: 1 })
  if (await orders.has(order)) return 'was billed before'
  await orders.set(order, REGIONS[id])
  charges.push(`${order} by ${REGIONS[id]}`)
  return 'billed'
}

/**
 * Only the call that creates the order bills.
 * @param {string} id
 * @param {string} order
 */
async function orderOnce(id, order) {
  const orders = cluster.node(id).map('orders-cp', { mode: 'cp' })
  try {
    if (!(await orders.setIfAbsent(order, REGIONS[id]))) return 'was billed before'
  } catch (error) {
    if (error instanceof QuorateError && error.code === 'QUORATE_UNAVAILABLE') return 'refused: try another region'
    throw error
  }
  charges.push(`${order} by ${REGIONS[id]}`)
  return 'billed'
}

/** Heals the network, and resolves once this replica reaches all others again. */
function healed(/** @type {string} */ id) {
  const node = cluster.node(id)
  cluster.heal()
  return new Promise((resolve) => {
    node.observe(() => node.members().every(({ state }) => state === 'reachable') && resolve(id))
  })
}

console.log('An AP map answers from the nearest copy. A CP map asks a majority of the three regions.')
console.log('AP: before the partition, us-east says', await orderEventually('a', 'order 1'))
console.log('CP: before the partition, us-east says', await orderOnce('a', 'order 1'))
charges.length = 0

console.log('us-east is cut off from us-west and eu; the customer clicks, and clicks again in another region')
cluster.partition(['a'], ['b', 'c'])
console.log('AP: us-east says', await orderEventually('a', 'order 2'))
console.log('AP: us-west says', await orderEventually('b', 'order 2'))
const eventually = charges.splice(0)
console.log('CP: us-east says', await orderOnce('a', 'order 2'))
console.log('CP: us-west says', await orderOnce('b', 'order 2'))

await healed('a')
console.log('the network heals, and the customer clicks in us-east once more')
console.log('CP: us-east says', await orderOnce('a', 'order 2'))
const once = charges.splice(0)

const both = await cluster.node('a').map('orders-ap').details('order 2', { level: 'all' })
console.log(`AP: charged ${eventually.join(' and ')}; the siblings show it afterwards: ${both.siblings.join(' | ')}`)
console.log(`CP: charged ${once.join(' and ')}`)
assert.deepEqual(eventually, ['order 2 by us-east', 'order 2 by us-west'])
assert.deepEqual(new Set(both.siblings), new Set(['us-east', 'us-west']))
assert.deepEqual(once, ['order 2 by us-west'])
await cluster.close()
console.log('checked: billed twice with the AP map, once with the CP map')
