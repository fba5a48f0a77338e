/** A read that meets an old copy takes one round trip, and one that does not gets no value twice. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { MapOptions, Store } from '../../../src/index.ts'
import { inRack, type Rack } from '../../support/rack.ts'

const ROUND_TRIP_MS = 80
const MAPS: readonly MapOptions<string>[] = [{}, { conflicts: 'lww' }, { r: 3, w: 2 }, { mode: 'cp' }]

/** The machines c and d are far from a and b. */
async function apart(rack: Rack): Promise<void> {
  await rack.named('abc')
  for (const near of 'ab') {
    rack.delay('cd', near, ROUND_TRIP_MS / 2)
    for (const far of 'cd') rack.delay(near, far, ROUND_TRIP_MS / 2)
  }
  await sleep(15_000)
}

async function medianMs(rack: Rack, reader: Store, options: MapOptions<string>, bytes: number): Promise<number> {
  const times: number[] = []
  await reader.map('m', options).get('k')
  for (let round = 0; round < 9; round++) {
    await sleep(500)
    const written = String(round).padEnd(bytes)
    await rack.node('a').map('m', options).set(`k${round}`, 'old')
    await sleep(500)
    await rack.node('b').map('m', options).set(`k${round}`, written)
    const { value, receipt } = await reader.map('m', options).details(`k${round}`)
    expect(value).toBe(written)
    times.push(receipt.ms)
  }
  return times.toSorted((one, other) => one - other)[4] as number
}

test.for(MAPS)('a small value in %j: comes with the first answer', (options) =>
  inRack({}, async (rack) => {
    await apart(rack)
    expect(await medianMs(rack, rack.node('c'), options, 900)).toBeLessThan(1.5 * ROUND_TRIP_MS)
  }),
)

test.for(MAPS)('a large value in %j: is fetched when the digests differ', (options) =>
  inRack({}, async (rack) => {
    await apart(rack)
    expect(await medianMs(rack, rack.node('c'), options, 5_000)).toBeGreaterThan(1.5 * ROUND_TRIP_MS)
  }),
)

test.for(MAPS)('equal copies in %j: the value does not cross the link', (options) =>
  inRack({}, async (rack) => {
    await apart(rack)
    const map = rack.node('c').map('m', options)
    await map.set('k', 'v'.repeat(800))
    await sleep(1_000)
    const before = rack.sentBytes
    for (let read = 0; read < 20; read++) await map.get('k')
    expect((rack.sentBytes - before) / 20).toBeLessThan(600)
  }),
)
