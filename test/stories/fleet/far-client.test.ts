/** A client learns of each new layout late, while its requests are under way to replicas that are losing their keys. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { inRack, KEYS, settledFleet, urlOf } from '../../support/rack.ts'

test('an orderly deploy beside a client 150 ms away: leaves no addition in doubt', () =>
  inRack({ isInMemory: true }, async (rack) => {
    await settledFleet(rack, 'abc')
    rack.delay('abcde', 'f', 75)
    for (const name of 'abcde') rack.delay('f', name, 75)
    const client = await rack.machine('f').run(() => connect({ discover: ['a', 'b', 'c', 'd', 'e'].map(urlOf) }))
    const hits = client.map('hits', { type: 'counter' })
    await rack.machine('f').run(() => hits.add('first', 1))
    const calls: Promise<unknown>[] = []
    const add = (): number =>
      calls.push(hits.add(KEYS[calls.length % KEYS.length] as string, 1).then(() => 'ok', String))
    const timer = rack.machine('f').run(() => setInterval(add, 10))
    for (const [next, old] of ['da', 'eb', 'ac']) {
      await rack.fleet(next as string)
      await rack.stop(old as string)
      await sleep(500)
    }
    clearInterval(timer)
    expect(new Set(await Promise.all(calls))).toEqual(new Set(['ok']))
    const sums = await Promise.all(KEYS.map((key) => rack.node('d').map('hits', { type: 'counter' }).get(key)))
    expect(sums.reduce((all, one) => all + one)).toBe(calls.length)
  }))
