/** Two of three replicas with fixed ids start on empty disks, and the operator follows the runbook. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack } from '../../support/rack.ts'

test('a CP map refuses until one emptied replica is given up, and then has the keys of the third', () =>
  inRack({ leaseMsMax: 5_000 }, async (rack) => {
    await rack.named('abc')
    const store = rack.node('b')
    const seats = store.map('seats', { mode: 'cp' })
    await seats.set('1a', 'ada')
    await sleep(3_000)
    rack.crash('ac')
    for (const name of 'ac') rack.delete(name)
    await rack.named('ac', 'abc')
    await sleep(30_000)
    await expect(seats.get('1a')).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    const refusing = store.members().filter(({ refuses }) => refuses.includes('cp-votes'))
    expect(refusing.map(({ id }) => id)).toEqual(['a', 'c'])

    await store.map('carts').set('ada', 'tea')
    await rack.stop('a')
    await sleep(3_000)
    await store.memberChanges.recover({ timeoutMs: 60_000 }, ['a'])
    expect([await seats.get('1a'), await store.map('carts').get('ada')]).toEqual(['ada', 'tea'])
  }))
