/** One replica is dead, and a second one restarts. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS } from '../../support/rack.ts'

const AWAY_MS = 300

test('a write that gets its dot while the second replica is expected: waits for it, although a connection is refused', () =>
  inRack({}, async (rack) => {
    rack.spread(20)
    await rack.named('abc')
    const map = (await rack.client('f', 'abc')).map('m')
    await map.set('first', 0)
    await sleep(3_000)
    rack.crash('c')
    await sleep(700)
    const restarted = sleep(100).then(async () => {
      rack.crash('b')
      await sleep(AWAY_MS)
      return rack.named('b', 'abc')
    })
    const haveWaited = KEYS.map(async (key, at) => {
      await sleep(8 * at)
      const beganAtMs = performance.now()
      const [{ status }] = await Promise.allSettled([map.set(key, 1)])
      return status === 'fulfilled' && performance.now() - beganAtMs > AWAY_MS
    })
    expect(await Promise.all(haveWaited)).toContain(true)
    await restarted
  }))
