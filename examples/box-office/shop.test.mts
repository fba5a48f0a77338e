/** The shop under faults, in virtual time. Run it: `npx tsx --test shop.test.mts` */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { explore, type SimulatedNode, type Simulation } from 'quorate/testing'
import { Shop, type Mode } from './shop.mts'

/** Opens the shop in a node's process, also after a restart, which may come while no majority can be reached. */
async function openShop(node: SimulatedNode, mode: Mode): Promise<Shop> {
  const shop = new Shop(node)
  const follow = () => void shop.follow(mode).catch(() => setTimeout(follow, 1_000))
  await shop.prepare()
  await shop.pick(node.id, '1A')
  await node.onStart(follow)
  return shop
}

/** A customer at each process wants the same seat. Resolves to those who were sold it, and whether they have got a refund. */
async function rush({ nodes, faults, clock }: Simulation, mode: Mode): Promise<{ isRefunded: boolean }[]> {
  const desks = await Promise.all(nodes.map(async (node) => ({ customer: node.id, shop: await openShop(node, mode) })))
  const bought = await faults.during(() =>
    Promise.all(desks.map(({ shop, customer }) => shop.buy(customer, mode).catch(() => []))),
  )
  await clock.advance('1m')
  const served = desks.filter((_, at) => bought[at]?.length === 1)
  const views = await Promise.all(served.map(({ shop, customer }) => shop.view(customer, mode)))
  return views.map(({ refunds }) => ({ isRefunded: refunds.includes('1A') }))
}

await test('CP: a seat is sold once', () =>
  explore({ runs: 20 }, async (simulation) => assert.ok((await rush(simulation, 'cp')).length <= 1)))

await test('AP: a seat can be sold twice, and all buyers but one get a refund', async () => {
  let doubleSales = 0
  await explore({ runs: 20 }, async (simulation) => {
    const buyers = await rush(simulation, 'ap')
    if (buyers.length > 1) doubleSales++
    assert.ok(buyers.filter(({ isRefunded }) => !isRefunded).length <= 1)
  })
  assert.ok(doubleSales > 0)
})

await test('AP: without a fault, a seat is sold once too', () =>
  explore({ runs: 20 }, async ({ nodes, clock }) => {
    const shops = await Promise.all(nodes.map((node) => openShop(node, 'ap')))
    await clock.advance('5s')
    const bought = await Promise.all(shops.map((shop, at) => shop.buy(nodes[at]?.id ?? '', 'ap')))
    assert.deepEqual(bought.flat(), ['1A'])
  }))
