/** A fleet never stays empty beside its own data, and the volumes of an earlier fleet do not stop it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { dayAt } from '../../../src/api/discovery/first-start.ts'
import { inRack, KEYS, keysIn, settledFleet, urlOf, type Rack } from '../../support/rack.ts'

const ENTRIES = KEYS.map((key) => [key, 1] as const)
const PAST = '2001-01-31'
const MINUTE_MS = 60_000

const linesOf = ({ log }: Rack, name: string, part: string): string[] =>
  log.filter((line) => line.includes(` ${name}: `) && line.includes(part))

/** All three stop for the night, and the volume of c is replaced. */
async function night(rack: Rack): Promise<void> {
  await settledFleet(rack, 'abc')
  await rack.node('a').map('carts').setMany(ENTRIES)
  await Promise.all(['a', 'b', 'c'].map((name) => rack.stop(name)))
  rack.wipe('c')
  rack.log.length = 0
}

/** Collects the machines whose stores have stopped by themselves. */
function watched(): { readonly ended: string[]; readonly of: (name: string) => { onFatal: () => void } } {
  const ended: string[] = []
  return { ended, of: (name) => ({ onFatal: () => void ended.push(name) }) }
}

test('an empty process starts first, after the day of firstStart: it says at once what to do, and joins the data', () =>
  inRack({}, async (rack) => {
    await night(rack)
    const empty = rack.fleet('c', { firstStart: PAST })
    await sleep(500)
    expect(linesOf(rack, 'c', `only be created on ${PAST}`)).toEqual([
      expect.stringContaining(`QUORATE_FIRST_START=${dayAt(Date.now())}`),
    ])
    await sleep(90_000)
    expect(rack.isOpen('c')).toBe(false)
    await Promise.all([rack.fleet('ab', { firstStart: PAST }), empty])
    expect(await keysIn(rack.node('c'), 'carts')).toEqual(KEYS)
    expect(linesOf(rack, 'a', 'FIRST_START')).toEqual([])
  }))

test('on the day of firstStart a fleet starts, and a later process joins without a word about it', () =>
  inRack({}, async (rack) => {
    await rack.fleet('abc', { firstStart: dayAt(Date.now()) })
    await rack.fleet('d', { firstStart: PAST })
    expect(rack.log.filter((line) => /FIRST_START|nothing answers/.test(line))).toEqual([])
  }))

test('without firstStart: each process logs the line to add once, and health() has no warning', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    for (const name of 'abc') {
      expect(linesOf(rack, name, `QUORATE_FIRST_START=${dayAt(Date.now())}`)).toHaveLength(1)
      expect(rack.node(name).health().warnings).toEqual([])
    }
  }))

test.for(['tomorrow', '2027-02-30', '31.01.2027', '2027-01-31T12:00:00Z', 20_270_131])(
  'a firstStart of %s: is refused',
  (firstStart) =>
    inRack({}, async (rack) => {
      await expect(rack.fleet('a', { firstStart: firstStart as string })).rejects.toMatchObject({
        code: 'QUORATE_INVALID_OPTION',
      })
    }),
)

test('an empty process starts first, and the data returns after four minutes: the data wins, and the early write is set aside', () =>
  inRack({}, async (rack) => {
    await night(rack)
    const stores = watched()
    await rack.fleet('c', stores.of('c'))
    await rack.node('c').map('carts').set('early', 1)
    await sleep(4 * MINUTE_MS)
    await rack.fleet('ab')
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
    await sleep(2_000)
    expect(stores.ended).toEqual(['c'])
    await rack.fleet('c')
    expect(await keysIn(rack.node('c'), 'carts')).toEqual(KEYS)
    expect(rack.has('c', 'replica.older-copy-1')).toBe(true)
    await sleep(5_000)
    expect(rack.node('c').health().warnings.join()).toContain('replica.older-copy-1')
  }))

test('the data returns after six minutes: it is refused, and both sides name the way out', () =>
  inRack({}, async (rack) => {
    await night(rack)
    await rack.fleet('c')
    await sleep(6 * MINUTE_MS)
    const refusal = { code: 'QUORATE_INVALID_OPTION', message: expect.stringContaining('To keep that data') as string }
    await Promise.all(['a', 'b'].map((name) => expect(rack.fleet(name)).rejects.toMatchObject(refusal)))
    await sleep(MINUTE_MS)
    expect(linesOf(rack, 'c', 'runs without the data')).toHaveLength(2)
    const warning = rack.node('c').health().warnings.join()
    for (const part of [urlOf('a'), urlOf('b'), 'start the others first']) expect(warning).toContain(part)

    await rack.stop('c')
    rack.wipe('c')
    await rack.fleet('ab')
    await rack.fleet('c')
    expect(await keysIn(rack.node('c'), 'carts')).toEqual(KEYS)
  }))

test('a cluster that is created while listed addresses are silent: names them until they answer', () =>
  inRack({ discover: ['a', 'b'].map(urlOf) }, async (rack) => {
    const stores = watched()
    await rack.fleet('a')
    rack.cutOff('b')
    await rack.fleet('b', stores.of('b'))
    expect(linesOf(rack, 'b', `although nothing answers at ${urlOf('a')}`)).toHaveLength(1)
    await sleep(10_000)
    expect(rack.node('b').health().warnings.join()).toContain(`without an answer from ${urlOf('a')}`)
    expect(rack.node('b').health().createdAt).not.toBe(rack.node('a').health().createdAt)
  }))

test('a larger cluster is made beside a fleet, which is restarted one by one before they meet: the fleet goes on', () =>
  inRack({}, async (rack) => {
    const stores = watched()
    const own = { discover: ['a', 'b'].map(urlOf) }
    await Promise.all(['a', 'b'].map((name) => rack.fleet(name, { ...own, ...stores.of(name) })))
    await rack.node('a').map('carts').setMany(ENTRIES)
    await sleep(6 * MINUTE_MS)
    rack.cutOff('ab')
    await Promise.all(['c', 'd', 'e'].map((name) => rack.fleet(name, stores.of(name))))
    await rack.node('c').map('carts').set('visitor', 1)
    await sleep(6 * MINUTE_MS)
    for (const name of 'ab') {
      rack.crash(name)
      await rack.fleet(name, stores.of(name))
      await sleep(10_000)
    }
    rack.heal()
    await sleep(MINUTE_MS)
    expect(stores.ended.toSorted()).toEqual(['c', 'd', 'e'])
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }))

/** The machines d, e and f keep the volumes of an earlier fleet. Its successor has run on a, b and c for six minutes. */
async function successor(rack: Rack, stores: ReturnType<typeof watched>): Promise<void> {
  await settledFleet(rack, 'def')
  await rack.node('d').map('carts').set('old', 1)
  rack.crash('def')
  await Promise.all(['a', 'b', 'c'].map((name) => rack.fleet(name, stores.of(name))))
  await rack.node('a').map('carts').setMany(ENTRIES)
  await sleep(6 * MINUTE_MS)
}

test.for([{}, { size: 3 }])('two stray volumes beside a fleet with %j: are refused', (settings) =>
  inRack(settings, async (rack) => {
    const stores = watched()
    await successor(rack, stores)
    const refusal = { code: 'QUORATE_INVALID_OPTION' }
    await Promise.all(['d', 'e'].map((name) => expect(rack.fleet(name)).rejects.toMatchObject(refusal)))
    expect(stores.ended).toEqual([])
  }),
)

test.for([{}, { size: 3 }])('two stray volumes with a late network, beside a fleet with %j: give way', (settings) =>
  inRack(settings, async (rack) => {
    const stores = watched()
    await successor(rack, stores)
    rack.cutOff('de')
    await Promise.all(['d', 'e'].map((name) => rack.fleet(name, stores.of(name))))
    rack.heal()
    await sleep(MINUTE_MS)
    expect(stores.ended.toSorted()).toEqual(['d', 'e'])
    expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
  }),
)

test.for([{}, { size: 3 }])(
  'one stray volume runs first when a fleet with %j restarts: the fleet returns',
  (settings) =>
    inRack(settings, async (rack) => {
      await successor(rack, watched())
      rack.crash('abc')
      await rack.fleet('d')
      await rack.fleet('abc')
      expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
    }),
)

test.for([{}, { size: 3 }])(
  'a fleet with %j that is a minute old returns beside three empty processes: its data wins',
  (settings) =>
    inRack(settings, async (rack) => {
      const stores = watched()
      await settledFleet(rack, 'abc')
      await rack.node('a').map('carts').setMany(ENTRIES)
      rack.crash('abc')
      await Promise.all(['d', 'e', 'f'].map((name) => rack.fleet(name, stores.of(name))))
      await rack.node('d').map('carts').set('early', 1)
      await rack.fleet('abc')
      expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
    }),
)

test('a fleet restarts all at once while one process runs a cluster of its own unseen: the fleet goes on', () =>
  inRack({}, async (rack) => {
    const stores = watched()
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').setMany(ENTRIES)
    rack.cutOff('d')
    await rack.fleet('d', stores.of('d'))
    await rack.node('d').map('carts').set('visitor', 1)
    await sleep(6 * MINUTE_MS)
    rack.crash('abc')
    await Promise.all(['a', 'b', 'c'].map((name) => rack.fleet(name, stores.of(name))))
    rack.heal()
    await sleep(MINUTE_MS)
    expect(stores.ended).toEqual(['d'])
  }))

test.for([{}, { size: 3 }])(
  'the volume of a lone process runs first when a fleet with %j restarts: it gives way',
  (settings) =>
    inRack({}, async (rack) => {
      const stores = watched()
      await rack.fleet('d')
      await rack.node('d').map('carts').set('old', 1)
      rack.crash('d')
      await rack.fleet('abc', settings)
      await rack.node('a').map('carts').setMany(ENTRIES)
      await sleep(6 * MINUTE_MS)
      rack.crash('abc')
      await rack.fleet('d', { ...settings, ...stores.of('d') })
      await rack.fleet('abc', settings)
      expect(await keysIn(rack.node('a'), 'carts')).toEqual(KEYS)
    }),
)
