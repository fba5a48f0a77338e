/**
 * The tests of the box office. They take the runner's `test`, so that the three files beside this one can share them.
 */
const assert = require('node:assert/strict')
const { explore } = require('quorate/testing')
const { joinWaitlist, joinWaitlistCarelessly, sellSeat, sellSeatCarelessly } = require('./service.cjs')

/** Three customers join, each through another node. All who were told so are on the list. */
const nobodyIsForgotten = (/** @type {typeof joinWaitlist} */ join) =>
  explore({ replicas: 3 }, async ({ nodes, faults }) => {
    /** @type {string[]} */
    const joined = []
    const customers = () => nodes.map((node) => join(node, `fan-${node.id}`).then(() => joined.push(`fan-${node.id}`)))
    await faults.during(() => Promise.allSettled(customers()))

    const names = /** @type {string[]} */ ((await nodes[0].map('waitlists').get('premiere')) ?? [])
    for (const name of joined) assert.ok(names.includes(name), `${name} has joined, and the list is ${names.join()}`)
  })

/** Three customers want one seat. Calls can fail, but a customer who was sold the seat has it. */
const seatIsSoldOnce = (/** @type {typeof sellSeat} */ sell) =>
  explore({ replicas: 3 }, async ({ nodes, faults }) => {
    /** @type {string[]} */
    const sold = []
    const buyers = () => nodes.map(async (node) => (await sell(node, `fan-${node.id}`)) && sold.push(`fan-${node.id}`))
    await faults.during(() => Promise.allSettled(buyers()))

    const owner = await nodes[0].map('seats', { mode: 'cp' }).get('1a')
    for (const buyer of sold) assert.ok(buyer === owner, `the seat was sold to ${buyer}, and ${String(owner)} has it`)
  })

/** Passes if the exploration finds this fault, and prints its report. */
const finds = (/** @type {Promise<void>} */ explored, /** @type {RegExp} */ fault) =>
  assert.rejects(explored, (/** @type {Error} */ { message }) => {
    process.stdout.write(`\n${message}\n\n`)
    return fault.test(message)
  })

module.exports = (/** @type {(name: string, run: () => Promise<void>) => unknown} */ test) => {
  test('get and set in an AP map lose an update', () => finds(nobodyIsForgotten(joinWaitlistCarelessly), /has joined/))
  test('update loses none', () => nobodyIsForgotten(joinWaitlist))
  test('a lock alone sells a seat twice', () => finds(seatIsSoldOnce(sellSeatCarelessly), /was sold to/))
  test('a lock with its fencing token sells it once', () => seatIsSoldOnce(sellSeat))
}
