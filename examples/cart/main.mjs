/**
 * The shopping cart of Dynamo (DeCandia et al., SOSP 2007): always writable, and no item that was put in is ever lost.
 *
 * Its known price is that an item that was taken out may come back if carts are merged as plain lists. A keyspace of sets
 * merges what was put in and taken out, and does not have this problem. Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { startLocalCluster } from 'quorate'

const union = (/** @type {readonly string[][]} */ lists) => [...new Set(lists.flat())].toSorted()

const cluster = await startLocalCluster({ replicas: 3 })
const always = { n: 3, r: 1, w: 1 }
const listsAt = (/** @type {string} */ id) => cluster.node(id).map('lists', { ...always, resolve: union })
const cartsAt = (/** @type {string} */ id) => cluster.node(id).map('carts', { ...always, type: 'set' })

/** Heals the network, and resolves once this replica reaches all others again. */
function healed(/** @type {string} */ id) {
  const node = cluster.node(id)
  cluster.heal()
  return new Promise((resolve) => {
    node.observe(() => node.members().every(({ state }) => state === 'reachable') && resolve(id))
  })
}

await listsAt('a').set('alice', ['milk', 'tea'])
for (const item of ['milk', 'tea']) await cartsAt('a').add('alice', item)
// Reads at level all repair the other replicas.
await listsAt('c').get('alice', { level: 'all' })
await cartsAt('c').get('alice', { level: 'all' })

console.log('alice has milk and tea; her phone reaches one side of a partition, her laptop the other')
cluster.partition(['a'], ['b', 'c'])
await listsAt('a').update('alice', (items = []) => items.filter((item) => item !== 'tea'))
await listsAt('b').update('alice', (items = []) => [...items, 'bread'])
await cartsAt('a').remove('alice', 'tea')
await cartsAt('b').add('alice', 'bread')
console.log('the phone takes the tea out, the laptop puts bread in: both are accepted')

await healed('a')
const list = await listsAt('a').details('alice', { level: 'all' })
const items = [...(await cartsAt('a').get('alice', { level: 'all' }))].map(String).toSorted()
console.log(`${list.siblings.length} siblings as lists: ${list.siblings.map((one) => one.join(' + ')).join(' | ')}`)
console.log(`the version vector of the key, which counts the writes through each replica: ${list.vector}`)
console.log(`merged as lists: ${list.value?.join(', ')}. The tea is back`)
console.log(`as a set: ${items.join(', ')}`)
assert.deepEqual(list.value, ['bread', 'milk', 'tea'])
assert.deepEqual(items, ['bread', 'milk'])
await cluster.close()
console.log('checked: no item was lost, and in the set no item came back')
