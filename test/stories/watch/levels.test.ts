/** A watcher needs the replicas that a read at its level needs. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { inRack, urlOf } from '../../support/rack.ts'

test.each([
  ['the map', { r: 1, w: 3 }, {}],
  ['the handle', { level: 'one' }, {}],
  ['the call', {}, { r: 1 }],
])('a watcher at a level of one, named in %s: runs with one replica of three', (_, options, call) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const flags = rack.node('a').map('flags', options)
    const counts = rack.node('a').map('counts', { ...options, type: 'counter' })
    await Promise.all([flags.set('sale', 1), counts.add('sale')])
    rack.crash('bc')
    await sleep(3_000)
    const watchers = [flags.watch({ key: 'sale', ...call }), flags.watch(call), counts.watch(call)]
    for (const watcher of watchers) expect((await watcher.next()).value).toMatchObject({ value: 1 })
    await Promise.all([flags.set('sale', 2, { w: 1 }), counts.add('sale', 1, { w: 1 })])
    for (const watcher of watchers) expect((await watcher.next()).value).toMatchObject({ value: 2 })
    await expect(flags.watch({ level: 'quorum' }).next()).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
  }),
)

test('a watcher that can listen but not read: fails within the timeout of its map', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const seats = rack.node('a').map('seats', { mode: 'cp', phase1: 1, phase2: 3 })
    await seats.set('1a', 'alice')
    rack.crash('c')
    await sleep(3_000)
    const first = Promise.race([seats.watch({ key: '1a' }).next(), sleep(6_000)])
    await expect(first).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
  }))

test('a watcher at a level of one: reports no state that lacks the one before, while the timeout lasts', () =>
  inRack({ exchangeMs: 0 }, async (rack) => {
    await rack.named('abc')
    const peers = { a: urlOf('a'), b: urlOf('b'), c: urlOf('c') }
    const client = await rack.machine('d').run(() => connect({ replicas: peers }))
    const flags = client.map<number>('flags', { level: 'one' })
    await flags.set('sale', 1, { level: 'all' })
    rack.cutOff('ad')
    await sleep(3_000)
    await flags.set('sale', 3)
    const watcher = flags.watch({ key: 'sale' })
    expect((await watcher.next()).value).toMatchObject({ value: 3 })
    rack.heal()
    rack.cutOff('a')
    await sleep(3_000)
    await rack.node('b').map('flags').set('sale', 2)
    expect(await Promise.race([watcher.next(), sleep(3_000, 'nothing')])).toBe('nothing')
    expect(await flags.get('sale')).toBe(2)
    await watcher.return(undefined)
  }))
