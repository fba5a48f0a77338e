/**
 * A box office, as each process of a fleet runs it. Both of its jobs are here twice: as first written, and mended.
 */
const { setTimeout: sleep } = require('node:timers/promises')

/** @typedef {import('quorate').Store} Store */

/** The time that the payment provider takes. */
const PAYMENT_MS = 50

/**
 * Loses updates: two processes read the same list, and the map then shows only one of their writes.
 * @type {(store: Store, name: string) => Promise<unknown>}
 */
async function joinWaitlistCarelessly(store, name) {
  const waitlists = store.map('waitlists')
  const names = /** @type {string[] | undefined} */ (await waitlists.get('premiere'))
  return waitlists.set('premiere', [...(names ?? []), name])
}

/**
 * Mended: `update` is atomic.
 * @type {(store: Store, name: string) => Promise<unknown>}
 */
function joinWaitlist(store, name) {
  const waitlists = store.map('waitlists')
  return waitlists.update('premiere', (names) => [.../** @type {string[]} */ (names ?? []), name])
}

/**
 * Sells a seat twice: a process that stalls during the payment loses the lock, and still writes when it goes on.
 * @type {(store: Store, buyer: string) => Promise<boolean>}
 */
function sellSeatCarelessly(store, buyer) {
  const seats = store.map('seats', { mode: 'cp' })
  return store.withLock('seat-1a', async () => {
    if ((await seats.get('1a')) !== undefined) return false
    await sleep(PAYMENT_MS)
    await seats.set('1a', buyer)
    return true
  })
}

/**
 * Mended: the read already stores the lock's fencing token, so from then on the map refuses the writes of earlier holders.
 * @type {(store: Store, buyer: string) => Promise<boolean>}
 */
function sellSeat(store, buyer) {
  const seats = store.map('seats', { mode: 'cp' })
  return store.withLock('seat-1a', async ({ token }) => {
    const owner = await seats.update('1a', (known = null) => known, { fence: token })
    if (owner !== null) return false
    await sleep(PAYMENT_MS)
    await seats.set('1a', buyer, { fence: token })
    return true
  })
}

module.exports = { joinWaitlistCarelessly, joinWaitlist, sellSeatCarelessly, sellSeat }
