/** A replica starts on an empty disk, and takes writes for longer than its predecessor did before it can ask the others about its past. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, type Rack } from '../../support/rack.ts'

/** Starts b empty behind a sidecar that takes its time, while c goes on writing. */
async function returnsEmpty(rack: Rack): Promise<void> {
  rack.delete('b')
  const allow = rack.refuseOutgoing('b')
  await rack.named('b', 'abc')
  for (let beat = 0; beat < 15; beat++, await sleep(1_000))
    await rack.node('c').map('visits', { level: 'one' }).set('home', beat)
  allow()
  await sleep(15_000)
}

async function started(rack: Rack): Promise<void> {
  await rack.named('abc')
  await sleep(3_000)
  await rack.node('a').map('visits').set('home', 0)
}

test('the other copy of a write is down: reads fail until it is back, and then find the write', () =>
  inRack({}, async (rack) => {
    await started(rack)
    await rack.node('a').map('carts').set('ada', 'nothing')
    await sleep(500)
    rack.cutOff('c')
    await sleep(3_000)
    await rack.node('a').map('carts').set('ada', 'tea')
    rack.crash('ab')
    await sleep(3_000)
    rack.heal()
    await returnsEmpty(rack)
    const carts = rack.node('c').map('carts')
    await expect(carts.get('ada')).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })

    await rack.named('a', 'abc')
    await sleep(15_000)
    rack.crash('a')
    await sleep(3_000)
    expect(await carts.get('ada')).toBe('tea')
  }))

test('both others are up: it recovers its records and votes, and serves without one of them', () =>
  inRack({ leaseMsMax: 5_000 }, async (rack) => {
    await started(rack)
    await rack.node('a').map('seats', { mode: 'cp' }).set('1a', 'ada')
    rack.crash('b')
    await returnsEmpty(rack)
    expect(rack.log.filter((line) => line.includes('knows an earlier incarnation, whose data'))).toHaveLength(1)
    rack.crash('a')
    await sleep(3_000)
    expect(
      await rack
        .node('b')
        .map<string>('seats')
        .update('1a', (name) => `${name} and bob`),
    ).toBe('ada and bob')
  }))
