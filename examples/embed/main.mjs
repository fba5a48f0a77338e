/**
 * The store inside a program: three replicas, two maps, and a network partition.
 * Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { startLocalCluster } from 'quorate'

const cluster = await startLocalCluster({ replicas: 3 })
/** @type {(id: string) => import('quorate').ReplicatedMap<string[]>} */
const cartsAt = (id) => cluster.node(id).map('carts')

await cartsAt('a').set('alice', ['milk'])
await cartsAt('b').set('alice', ['tea'])
console.log('two sets:', await cartsAt('c').get('alice'))
assert.deepEqual(await cartsAt('c').get('alice'), ['tea'])

// Ten updates at once, through all three replicas. The map loses none, whatever fails meanwhile.
/** @type {(id: string) => import('quorate').ReplicatedMap<string[]>} */
const ordersAt = (id) => cluster.node(id).map('orders')
const items = Array.from({ length: 10 }, (_, i) => `item ${i}`)
await Promise.all(
  items.map((item, i) => ordersAt(['a', 'b', 'c'][i % 3] ?? 'a').update('alice', (order = []) => [...order, item])),
)
const { value = [], receipt } = await ordersAt('a').details('alice')
console.log(`ten updates at once: ${value.length} items, read from ${receipt.reached} replicas`)
assert.deepEqual(value.toSorted(), items)

// Without the others, a refuses what needs a majority, and still answers what one replica can.
cluster.partition(['a'], ['b', 'c'])
console.log('cut off, level one:', await cartsAt('a').get('alice', { level: 'one' }))
await assert.rejects(cartsAt('a').set('alice', ['jam']), { code: 'QUORATE_UNAVAILABLE', outcome: 'none' })
console.log('cut off, level quorum: refused')

cluster.heal()
await cluster.close()
console.log('checked: the last set is the value, no update was lost, and the side without a majority refused')
