/**
 * Choosing R and W by measurement: a shop in three regions asks what other quorums would do to its own calls, takes the advice that suits
 * it, and checks the result. Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { startLocalCluster } from 'quorate'

const ONE_WAY_MS = 20
const cluster = await startLocalCluster({ replicas: 3, timeoutMs: 30_000 })
for (const from of cluster.ids) {
  for (const to of cluster.ids) if (from !== to) cluster.slow({ from, to, delayMs: ONE_WAY_MS })
}
const shop = cluster.node('a')
const prices = cluster.ids.map((id) => cluster.node(id).map('prices'))
await Promise.all(prices.map((map) => map.set('item-0', 1)))

// Customers in each region look prices up all the time, and now and then one of the prices changes.
const closing = new AbortController()
const customers = prices.map(async (map) => {
  for (let call = 0; !closing.signal.aborted; call++) {
    const key = `item-${Math.floor(10 * Math.random())}`
    await Promise.all([call % 5 === 0 ? map.set(key, call) : map.get(key), sleep(10)])
  }
})

console.log('watching the calls for 4 s')
const advice = await shop.advise('prices', { durationMs: 4_000 })
closing.abort()
await Promise.all(customers)
for (const { read, write, readMs, writeMs, stale, isCurrent } of advice.settings) {
  const times = `a read takes ${readMs.p50?.toFixed(0) ?? '?'} ms, a write ${writeMs.p50?.toFixed(0) ?? '?'} ms`
  const share = stale === 'never' ? 'none' : `at most ${(100 * stale.high).toFixed(1)} %`
  console.log(`R = ${read}, W = ${write}: ${times}, stale reads: ${share}${isCurrent ? ' (now)' : ''}`)
}

// This shop must never show an old price, and accepts that a change of a price needs every region.
const chosen = advice.settings.find(({ read, stale }) => read === 1 && stale === 'never')
assert.ok(chosen !== undefined)
await shop.alterKeyspace('prices', { read: chosen.read, write: chosen.write })
console.log(`changed to R = ${chosen.read}, W = ${chosen.write}`)

await cluster.node('c').map('prices').set('item-0', 2)
const { value, receipt } = await shop.map('prices').details('item-0')
console.log(`a read now takes ${receipt.ms.toFixed(0)} ms`)
assert.deepEqual([chosen.write, value, receipt.level, receipt.strict], [3, 2, '1', true])
await cluster.close()
console.log('checked: after the change, a read of one replica has the price that another region has just set')
