/** A process of a fleet with a size does not stop with the only copy of a key while a successor may still come. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { withFleetTarget } from '../../../src/core/fleet/fleet-target.ts'
import type { FleetFacts } from '../../../src/core/fleet/roster.ts'
import { NO_MEMBERS, setOf } from '../../../src/core/model/membership/member-set.ts'
import { inRack, KEYS, keysIn, settledFleet, type Rack } from '../../support/rack.ts'

async function withSingleCopies(rack: Rack): Promise<void> {
  await settledFleet(rack, 'abc')
  await rack
    .node('a')
    .map('drafts', { n: 1 })
    .setMany(KEYS.map((key) => [key, 1] as const))
}

test('its successor starts some seconds after the signal: gets the keys', () =>
  inRack({ size: 3 }, async (rack) => {
    await withSingleCopies(rack)
    await Promise.all([rack.stop('c'), sleep(8_000).then(() => rack.fleet('d'))])
    rack.delete('c')
    await sleep(15_000)
    expect(await keysIn(rack.node('a'), 'drafts')).toEqual(KEYS)
  }))

test('no successor comes: it closes in time, and has its keys when it returns', () =>
  inRack({ size: 3 }, async (rack) => {
    await withSingleCopies(rack)
    const beganAtMs = performance.now()
    expect((await rack.stop('c')).error).toBeUndefined()
    expect(performance.now() - beganAtMs).toBeLessThan(29_000)
    await rack.fleet('c')
    expect(await keysIn(rack.node('a'), 'drafts')).toEqual(KEYS)
  }))

test('in memory, no successor comes: its stop reports the loss', () =>
  inRack({ size: 3, isInMemory: true }, async (rack) => {
    await withSingleCopies(rack)
    const { error } = await rack.stop('c')
    expect(error?.code).toBe('QUORATE_UNAVAILABLE')
    expect(error?.message).toContain('no other process is there to take its keys. Its data was in memory')
  }))

test.for([1, 3])('in memory with n: %i, drain() waits for no successor: warns if keys end with the process', (n) =>
  inRack({ size: 3, isInMemory: true }, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('drafts', { n }).set('first', 1)
    await sleep(2_000)
    expect((await rack.machine('c').run(() => rack.node('c').drain())).error).toBeUndefined()
    expect(rack.log.join().includes('acknowledged writes may be lost')).toBe(n === 1)
  }),
)

test.for([0, 5_000])('in memory, all stop within %i ms: none reports an error', (delayMs) =>
  inRack({ size: 3, isInMemory: true }, async (rack) => {
    await withSingleCopies(rack)
    const stops = await Promise.all([rack.stop('a'), rack.stop('b'), sleep(delayMs).then(() => rack.stop('c'))])
    expect(stops.map(({ error }) => error)).toEqual([undefined, undefined, undefined])
  }),
)

test('a map with quorums that name the first process is created before the others join: outlasts that process', () =>
  inRack({}, async (rack) => {
    await rack.fleet('a')
    await rack
      .node('a')
      .map('drafts', { write: 'all of (a)' })
      .setMany(KEYS.map((key) => [key, 1] as const))
    await settledFleet(rack, 'bc')
    await rack.stop('a')
    rack.delete('a')
    await rack.fleet('d')
    await sleep(30_000)
    expect(await keysIn(rack.node('b'), 'drafts')).toEqual(KEYS)
  }))

test.for([
  ['with a size of 1', { size: 1 }],
  ['without a size', {}],
] as const)('a lone process that quorums name, %s: hands its keys and its name over in each deploy', ([, settings]) =>
  inRack({ ...settings, isInMemory: true }, async (rack) => {
    const draftsOn = (name: string) => rack.node(name).map('drafts', { write: 'all of (a)' })
    const countsOn = (name: string) => rack.node(name).map<number>('counts', { mode: 'cp', phase2: 'all of (a)' })
    await rack.fleet('a')
    await draftsOn('a').setMany(KEYS.map((key) => [key, 1] as const))
    await countsOn('a').set('calls', 0)
    let calls = 0
    for (const [old, next] of [
      ['a', 'b'],
      ['b', 'c'],
    ] as const) {
      await rack.fleet(next)
      await sleep(2_000)
      const stopped = rack.stop(old)
      while (rack.isOpen(old)) {
        await draftsOn(next).set('last', calls)
        expect(await countsOn(next).update('calls', (count = 0) => count + 1)).toBe(++calls)
        await sleep(10)
      }
      expect([(await stopped).error, rack.node(next).id]).toEqual([undefined, 'a'])
      expect([rack.copiesOn(next, 'drafts'), await draftsOn(next).get('last')]).toEqual([KEYS.length, calls - 1])
    }
  }),
)

test.for([
  ['three with a size', 'abc', { size: 3 }, '2 of (a, b, c)'],
  ['three without a size', 'abc', {}, 'a and (b or c)'],
  ['four with a size', 'abcd', { size: 4 }, '2 of (a, b, c)'],
  ['two with a size', 'ab', { size: 2 }, 'a and b'],
  ['two without a size', 'ab', {}, 'a and b'],
] as const)('single copies beside quorums that name replicas, %s: outlast a deploy', ([, first, settings, write]) =>
  inRack({ ...settings, isInMemory: true }, async (rack) => {
    const n = Math.max(3, first.length)
    const ordersOn = (name: string) => rack.node(name).map('orders', { write, ...(n > 3 && { n }) })
    const countsOn = (name: string) =>
      rack.node(name).map<number>('counts', { mode: 'cp', phase2: write, ...(n > 3 && { n }) })
    await settledFleet(rack, first)
    const entries = KEYS.map((key) => [key, 1] as const)
    await rack.node('a').map('drafts', { n: 1 }).setMany(entries)
    await ordersOn('a').setMany(entries)
    await countsOn('a').set('calls', 0)
    await sleep(5_000)
    let [calls, next, caller] = [0, 'f', 'b']
    for (const old of first) {
      const { id } = rack.node(old)
      const exchanged = Promise.all([rack.stop(old), sleep(1_000, next).then((name) => rack.fleet(name))])
      while (rack.isOpen(old)) {
        await ordersOn(caller).set('last', calls)
        expect(await ordersOn(caller).get('last', { level: write })).toBe(calls)
        expect(await countsOn(caller).update('calls', (count = 0) => count + 1)).toBe(++calls)
        await sleep(10)
      }
      const [{ error }] = await exchanged
      expect([error, rack.node(next).id]).toEqual([undefined, id])
      expect(await keysIn(rack.node(next), 'drafts')).toEqual(KEYS)
      expect(rack.copiesOn(next, 'orders')).toBe(KEYS.length)
      caller = next
      next = old
      await sleep(5_000)
    }
  }),
)

test('quorums name its zone, and its successor is in another: its stop reports that its data is needed', () =>
  inRack({ size: 3 }, async (rack) => {
    await Promise.all([rack.fleet('ab', { zone: 'east' }), rack.fleet('c', { zone: 'west' })])
    await rack.node('a').map('orders', { write: '1 of @east and 1 of @west' }).set('first', 1)
    await rack.node('a').map('drafts', { n: 1 }).set('first', 1)
    await rack.fleet('d', { zone: 'east' })
    const { error } = await rack.stop('c')
    expect(error?.message).toContain('the quorums of keyspace orders')
  }))

/** Fills a map with single copies and one that names a, b and c, and replaces the processes with these names. Returns who has each name. */
async function afterHandovers(rack: Rack, first: string, names: string): Promise<(name: string) => string> {
  const running = new Set(first)
  const machineOf = (name: string): string => [...running].find((one) => rack.node(one).id === name) ?? name
  await settledFleet(rack, first)
  await rack
    .node('a')
    .map('drafts', { n: 1 })
    .setMany(KEYS.map((key) => [key, 1] as const))
  await rack.node('a').map('orders', { n: first.length, write: '2 of (a, b, c)' }).set('first', 1)
  let next = 'f'
  for (const name of names) {
    const old = machineOf(name)
    await rack.fleet(next)
    await rack.stop(old)
    running.add(next).delete(old)
    next = old
    await sleep(5_000)
  }
  return machineOf
}

test('names have passed to other ids, and two members are given up: new processes get the vacant names', () =>
  inRack({ size: 3, isInMemory: true, leaseMsMax: 2_000 }, async (rack) => {
    const machineOf = await afterHandovers(rack, 'abc', 'ab')
    const { memberChanges } = rack.node(machineOf('b'))
    rack.crash(machineOf('a') + machineOf('c'))
    await sleep(5_000)
    await memberChanges.recover({}, memberChanges.unreached)
    await settledFleet(rack, 'de')
    expect([rack.node('d').id, rack.node('e').id].toSorted()).toEqual(['a', 'c'])
  }))

test('a name has passed to the id d, and the size is raised: the fourth member is named d', () =>
  inRack({ size: 3, isInMemory: true }, async (rack) => {
    await afterHandovers(rack, 'abc', 'a')
    await rack.fleet('e', { size: 4 })
    await sleep(30_000)
    expect(rack.node('e').id).toBe('d')
  }))

test('a name has passed to another id, and the size is lowered: the named members keep their keys', () =>
  inRack({ size: 4, isInMemory: true }, async (rack) => {
    const machineOf = await afterHandovers(rack, 'abcd', 'a')
    await rack.fleet('e', { size: 3 })
    await sleep(30_000)
    expect(rack.copiesOn(['a', 'b', 'c'].map(machineOf).join(''), 'drafts')).toBe(KEYS.length)
  }))

test('one of two that no quorum names hands its single copies over: the fleet can still grow', () =>
  inRack({ isInMemory: true }, async (rack) => {
    await rack.fleet('a')
    await settledFleet(rack, 'b')
    await rack.node('a').map('drafts', { n: 1 }).set('first', 1)
    await rack.node('a').map('orders', { n: 3, write: 'all of (a)' }).set('first', 1)
    await Promise.all([rack.stop('b'), rack.fleet('c')])
    await settledFleet(rack, 'd')
    expect(rack.node('a').memberChanges.layout.now.holders).toHaveLength(3)
  }))

test.for([
  ['three in memory', 'abc', { isInMemory: true }, 'a and (b or c)'],
  ['three on disks', 'abc', {}, '2 of (a, b, c)'],
  ['two', 'ab', {}, 'all of (a)'],
] as const)(
  'a fleet of %s loses a named member by scaling down: keeps all maps, and grows again',
  ([, first, how, write]) =>
    inRack(how, async (rack) => {
      const mapsOn = (name: string) => [
        rack.node(name).map('drafts', { n: 1 }),
        rack.node(name).map('orders', { write }),
        rack.node(name).map('seats', { mode: 'cp', phase2: write }),
      ]
      const countOn = async (name: string, count: number): Promise<void> => {
        for (const map of mapsOn(name)) {
          const counts = await Promise.all(KEYS.map((key) => map.update(key, (old = 0) => Number(old) + 1)))
          expect(counts).toEqual(KEYS.map(() => count))
        }
      }
      await settledFleet(rack, first)
      const [named = '', other = ''] = first
        .split('')
        .toSorted((a, b) => rack.node(a).id.localeCompare(rack.node(b).id))
      await countOn(named, 1)
      expect((await rack.stop(named)).error).toBeUndefined()
      await countOn(other, 2)
      expect(rack.node(other).health().warnings.join()).toContain('need all replicas')
      await settledFleet(rack, 'd')
      await countOn('d', 3)
      expect(rack.node('d').id).toBe('a')
      expect(rack.node('d').health().warnings.join()).toContain('single copies of keyspace drafts')
      expect(rack.node('d').health().warnings.join()).not.toContain('need all replicas')
    }),
)

test('quorums name d, which leaves with no successor: the map opens, and the next process gets the name', () =>
  inRack({ isInMemory: true }, async (rack) => {
    for (const name of 'abcd') await settledFleet(rack, name)
    await rack.stop('a')
    const write = '2 of (b, c, d)'
    await rack.node('d').map('drafts', { n: 1 }).set('first', 1)
    await rack.node('d').map('orders', { write }).set('first', 1)
    await rack.stop('d')
    await sleep(5_000)
    expect(await rack.node('b').map('orders', { write }).get('first')).toBe(1)
    await settledFleet(rack, 'e')
    expect(await rack.node('e').map('orders', { write }).get('first')).toBe(1)
    expect(rack.node('e').id).toBe('d')
  }))

test.for([true, false])('a named voter of four holders stops, with a spare: %s: its successor votes', (hasSpare) =>
  inRack({ isInMemory: true }, async (rack) => {
    for (const name of 'abcd') await settledFleet(rack, name)
    const ordersOn = (name: string) =>
      rack.node(name).map('orders', { mode: 'cp', leader: true, phase2: '2 of (a, b, c)' })
    await rack
      .node('a')
      .map('drafts', { n: 1 })
      .setMany(KEYS.map((key) => [key, 1] as const))
    await ordersOn('a').set('first', 1)
    await sleep(2_000)
    if (hasSpare) await rack.fleet('e')
    expect((await rack.stop('a')).error).toBeUndefined()
    await sleep(5_000)
    expect(await ordersOn('d').get('first')).toBe(1)
    await settledFleet(rack, hasSpare ? '' : 'e')
    expect(await keysIn(rack.node('e'), 'drafts')).toEqual(KEYS)
    rack.crash('b')
    await sleep(10_000)
    expect(await ordersOn('e').get('first')).toBe(1)
  }),
)

test('drain() with no time limit of its own, beside named quorums: hands the single copies over', () =>
  inRack({}, async (rack) => {
    await withSingleCopies(rack)
    await rack.node('a').map('orders', { write: '2 of (a, b, c)' }).set('first', 1)
    await sleep(2_000)
    await rack.machine('c').run(() => rack.node('c').drain())
    expect(await keysIn(rack.node('a'), 'drafts')).toEqual(KEYS)
  }))

test('another member is down, beside named quorums: its stop reports that its data is needed', () =>
  inRack({}, async (rack) => {
    await withSingleCopies(rack)
    await rack.node('a').map('orders', { write: '2 of (a, b, c)' }).set('first', 1)
    await sleep(2_000)
    rack.crash('b')
    await sleep(5_000)
    expect((await rack.stop('c')).error?.code).toBe('QUORATE_UNAVAILABLE')
  }))

test('a fleet that has grown from three to five loses a named member for a while: its quorums fit again', () =>
  inRack({ isInMemory: true }, async (rack) => {
    await rack.fleet('abc', { size: 3 })
    await settledFleet(rack, 'de')
    await sleep(32_000)
    await rack.node('d').map('drafts', { n: 1 }).set('first', 1)
    await rack
      .node('d')
      .map('orders', { write: '2 of (a, b, c)' })
      .setMany(KEYS.map((key) => [key, 1] as const))
    await sleep(2_000)
    await rack.stop('a')
    await settledFleet(rack, 'f')
    expect(rack.copiesOn('f', 'orders')).toBe(KEYS.length)
    expect(rack.node('f').health().warnings.join()).not.toContain('need all replicas')
  }))

test.for([
  ['a spare', 'd', ['b', 'c', 'd']],
  ['no spare', '', ['b', 'c']],
] as const)(
  'a named member stops beside %s: a proposer that holds no keys moves them only to save single copies',
  ([, spare, heirs]) =>
    inRack({ isInMemory: true }, async (rack) => {
      await withSingleCopies(rack)
      await rack.node('a').map('orders', { write: 'a and (b or c)' }).set('first', 1)
      await sleep(2_000)
      await settledFleet(rack, spare)
      const { layout } = rack.node('a').memberChanges
      const members = layout.members.map((member) =>
        member.id === 'a' ? { ...member, intent: 'stops' as const } : member,
      )
      const facts = {
        definitions: await rack.node('a').registeredKeyspaces(),
        reached: setOf([...members.keys()]),
        attendance: members.map(() => 'up' as const),
        unseen: NO_MEMBERS,
        refusing: NO_MEMBERS,
        young: NO_MEMBERS,
        isRollout: false,
        isCalm: true,
      }
      const targetWith = (changed: Partial<FleetFacts>): readonly string[] => {
        const outcome = withFleetTarget({ ...layout, members }, { ...facts, ...changed })
        return ('verdict' in outcome ? layout : outcome).target.toSorted()
      }
      expect(targetWith({})).toEqual(heirs)
      expect(targetWith({ definitions: facts.definitions.filter(({ n }) => n > 1) })).toEqual(['a', 'b', 'c'])
    }),
)

test.for([{}, { size: 3 }])(
  'a named member without single copies stops beside a spare, with %j: no call fails',
  (how) =>
    inRack(how, async (rack) => {
      await settledFleet(rack, 'abc')
      const ordersOn = (name: string) => rack.node(name).map('orders', { write: 'a and (b or c)' })
      await ordersOn('a').set('first', 0)
      await sleep(2_000)
      await settledFleet(rack, 'd')
      const stopped = rack.stop(['a', 'b', 'c'].find((name) => rack.node(name).id === 'a') ?? '')
      for (let count = 1; count <= 100; count++) {
        expect(await ordersOn('d').update('first', (old) => Number(old) + 1)).toBe(count)
        await sleep(150)
      }
      expect([(await stopped).error, rack.node('d').id]).toEqual([undefined, 'a'])
    }),
)

test.for([100, 400, 800, 1_500])(
  'a named member crashes %i ms into its handover: the spare takes its place',
  (afterMs) =>
    inRack({ size: 3 }, async (rack) => {
      await settledFleet(rack, 'abc')
      const write = '2 of (a, b, c)'
      const mapsOn = (name: string) => [
        rack.node(name).map('orders', { write: 'a and (b or c)' }),
        rack.node(name).map('seats', { mode: 'cp', phase2: write }),
      ]
      for (const map of mapsOn('a')) await map.set('first', 1)
      await settledFleet(rack, 'd')
      const named = ['a', 'b', 'c'].find((name) => rack.node(name).id === 'a') ?? ''
      void rack.stop(named).catch(() => {})
      await sleep(afterMs)
      rack.crash(named)
      await sleep(40_000)
      for (const map of mapsOn('d')) expect(await map.update('first', (old) => Number(old) + 1)).toBe(2)
    }),
)

test.for([
  ['of three, with the other spare', 'abc', 'de', 'a and b or c'],
  ['of two', 'ab', 'd', 'all of (a, b)'],
] as const)(
  'a stopping named member %s crashes before any move is sealed: a spare takes its place',
  ([, first, spares, write]) =>
    inRack({ size: first.length }, async (rack) => {
      await settledFleet(rack, first)
      const [stays = '', ...others] = first.split('').toSorted((a, b) => rack.node(a).id.localeCompare(rack.node(b).id))
      const orders = rack.node(stays).map('orders', { write })
      await orders.setMany(KEYS.map((key) => [key, 1] as const))
      for (const spare of spares) await settledFleet(rack, spare)
      const named = others.at(-1) ?? ''
      const { id } = rack.node(named)
      void rack.stop(named).catch(() => {})
      const { memberChanges } = rack.node(stays)
      while (memberChanges.layout.next === undefined && rack.isOpen(named)) await sleep(1)
      rack.crash(named + spares.slice(1))
      await sleep(60_000)
      expect([memberChanges.layout.next, rack.node('d').id]).toEqual([undefined, id])
      expect(rack.copiesOn('d', 'orders')).toBe(KEYS.length)
    }),
)
