/** Calls without options lose nothing, and show what the map has. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { listOf } from '../../support/clusters.ts'
import { inRack, KEYS, keysIn } from '../../support/rack.ts'

const MINUTE_MS = 60_000

test.for([
  ['no ttlMs', {}, {}, false],
  ['a ttlMs of the call', {}, { ttlMs: Infinity }, true],
  ['a ttlMs of the handle', { ttlMs: 10 * MINUTE_MS }, {}, true],
] as const)('an update of a login of one minute, with %s', ([, ofHandle, ofCall, stays]) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const [map, keyspace] = [
      rack.node('a').map<number>('m', ofHandle),
      rack.node('a').keyspace<number>('k', { mode: 'ap', ...ofHandle }),
    ]
    await Promise.all([map.set('login', 0, { ttlMs: MINUTE_MS }), keyspace.put('login', 0, { ttlMs: MINUTE_MS })])
    await Promise.all([map.update('login', () => 1, ofCall), keyspace.update('login', () => 1, ofCall)])
    await sleep(2 * MINUTE_MS)
    expect([await map.has('login'), (await keyspace.get('login')).found]).toEqual([stays, stays])
  }),
)

test('a delete of a keyspace without a context: deletes', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').keyspace('carts').put('alice', 1)
    await rack.node('b').keyspace('carts').delete('alice')
    expect((await rack.node('c').keyspace('carts').get('alice')).found).toBe(false)
  }))

test('a delete that outranks a value: commands do not list the key, as the map does not', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const keyspace = rack.node('a').keyspace('logins')
    const { context } = await keyspace.get('k')
    await keyspace.put('k', 'renewed')
    await sleep(10)
    await keyspace.delete('k', { context })
    expect(await rack.node('a').map('logins').has('k')).toBe(false)
    expect([(await listOf(keyspace.scan())).length, await listOf(keyspace.scanAsMap({}))]).toEqual([1, []])
  }))

test('a replica whose clock is three hours ahead: ends no CP value early, also if it reads the value itself', () =>
  inRack({}, async (rack) => {
    rack.machine('c').clock.setOffset(180 * MINUTE_MS)
    await rack.named('abc')
    await sleep(20_000)
    const loginsAt = (name: string) => rack.node(name).map('logins', { mode: 'cp' })
    await rack
      .machine('a')
      .run(() => Promise.all(KEYS.map((key) => loginsAt('a').set(key, 1, { ttlMs: 120 * MINUTE_MS }))))
    await rack.machine('c').run(() => Promise.all(KEYS.map((key) => loginsAt('c').get(key))))
    await sleep(5 * MINUTE_MS)
    expect(await rack.machine('a').run(() => keysIn(rack.node('a'), 'logins'))).toEqual(KEYS)
  }))

test('disks that fill up one after another: every replica reads what two of them have acknowledged', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('carts').set('first', 1, { level: 'all' })
    rack.machine('c').disk.isFull = true
    await sleep(3_000)
    await Promise.all(KEYS.map((key) => rack.node('a').map('carts').set(key, 1)))
    await sleep(2_000)
    rack.machine('a').disk.isFull = rack.machine('b').disk.isFull = true
    await sleep(10_000)
    for (const name of 'abc') expect(await keysIn(rack.node(name), 'carts')).toEqual(KEYS)
  }))

test.for([5, { read: 5, write: 5 }])(
  'a handle at the level %j, which three copies cannot form: its process is not ready',
  (level) =>
    inRack({}, async (rack) => {
      await rack.named('abc')
      await rack.node('b').map('carts').set('alice', 1)
      await expect(rack.node('a').map('carts', { level }).get('alice')).rejects.toThrow(/5/)
      await sleep(1_500)
      expect(rack.node('a').health().ready).toBe(false)
    }),
)

test('a CP handle with a level for reads and one for writes: takes both', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const prices = rack.node('a').map('prices', { mode: 'cp', level: { read: 'one', write: 'quorum' } })
    await prices.set('tea', 2)
    expect(await prices.get('tea', { level: 'quorum' })).toBe(2)
  }))

test('a delete of an lww keyspace: does not erase a put that was called after it', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const keyspace = rack.node('a').keyspace('seats', { mode: 'ap', conflicts: 'lww' })
    for (const key of ['at the first call', 'later']) {
      await Promise.all([keyspace.delete(key), keyspace.put(key, 'new')])
      expect((await keyspace.get(key)).value).toBe('new')
    }
  }))

test('an update that merges siblings: keeps the latest of their expiries', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const keyspace = rack.node('a').keyspace<string[]>('lists', { mode: 'ap', resolve: (lists) => lists.flat() })
    await keyspace.put('k', ['for ever'])
    await keyspace.put('k', ['brief'], { ttlMs: 10_000 })
    await keyspace.update('k', (list = []) => [...list, 'more'])
    await sleep(20_000)
    expect((await keyspace.get('k')).value).toContain('for ever')
  }))

test('all clocks jump ahead, as when a laptop wakes: a CP value that is written at once gets its whole lifetime', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const logins = rack.node('a').map('logins', { mode: 'cp' })
    await rack.machine('a').run(() => logins.set('old', 1, { ttlMs: MINUTE_MS }))
    await sleep(6_000)
    for (const name of 'abc') rack.machine(name).clock.setOffset(60 * MINUTE_MS)
    await rack.machine('a').run(() => logins.set('new', 1, { ttlMs: 10 * MINUTE_MS }))
    await sleep(2_000)
    expect(await rack.machine('a').run(() => Promise.all([logins.has('old'), logins.has('new')]))).toEqual([
      false,
      true,
    ])
  }))

test('one of two members has a clock that is ahead: the values of the other expire in time', () =>
  inRack({}, async (rack) => {
    rack.machine('b').clock.setOffset(10 * MINUTE_MS)
    await rack.named('ab')
    await sleep(6_000)
    const logins = rack.node('a').map('logins', { mode: 'cp' })
    await rack.machine('a').run(() => logins.set('k', 1, { ttlMs: 15_000 }))
    await sleep(16_000)
    expect(await rack.machine('a').run(() => logins.has('k'))).toBe(false)
  }))
