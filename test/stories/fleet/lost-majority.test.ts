/** What a fleet tells its operator before, during and after the loss of its majority. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { keyspaceToRestore } from '../../../src/api/backup/backup.ts'
import { optionsToSave, originOf } from '../../../src/api/backup/restore-options.ts'
import type { Node } from '../../../src/index.ts'
import { inRack, KEYS, settledFleet } from '../../support/rack.ts'

test('empty processes in place of two lost members: name quorate recover, and then wait for its end', () =>
  inRack({ leaseMsMax: 20_000 }, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('a').map('carts').set('alice', 'milk', { level: 'all' })
    const lost = [rack.node('b').id, rack.node('c').id].toSorted()
    const waits = (): string => String(rack.log.splice(0).filter((line) => line.includes('waiting for its cluster')))
    rack.crash('bc')
    const joining = rack.fleet('bc', { isInMemory: true })
    await sleep(20_000)
    expect(waits()).toMatch(new RegExp(`${lost.join(', ')} cannot be reached.*quorate recover`))

    await rack.node('a').memberChanges.recover({}, lost)
    await joining
    const meanwhile = waits()
    expect(meanwhile).toContain(`quorate recover is giving up ${lost.join(', ')}`)
    expect(meanwhile).not.toContain('compare the addresses')
    expect(await rack.node('b').map('carts').get('alice')).toBe('milk')
  }))

test.for([{}, { size: 3 }])(
  'a fleet of three with %j that was recovered at one member: warns until it has three again',
  (how) =>
    inRack({ leaseMsMax: 2_000, ...how }, async (rack) => {
      await settledFleet(rack, 'abc')
      const lost = [rack.node('b').id, rack.node('c').id]
      rack.crash('bc')
      await sleep(5_000)
      await rack.node('a').memberChanges.recover({}, lost)
      await settledFleet(rack, 'd')
      expect(rack.node('a').health().warnings.join()).toContain('has shrunk to two members')
      await settledFleet(rack, 'e')
      expect(rack.node('a').health().warnings).toEqual([])
    }),
)

test('reads of r: 1, w: 3 in a fleet: survive as many failures as advice and health() say', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abc')
    const flags = rack.node('a').map('flags', { r: 1, w: 3 })
    const margin = (): number | undefined => rack.node('a').health().keyspaces[0]?.margins?.read
    await flags.set('sale', true)
    const advising = rack.node('a').advise('flags', { durationMs: 2_000 })
    await sleep(1_000)
    await flags.get('sale')
    const { settings } = await advising
    const survived = settings.filter(({ read }) => read === 1).map(({ write, survives }) => [write, survives.reads])
    expect([Object.fromEntries(survived), margin()]).toEqual([{ 1: 2, 2: 2, 3: 1 }, 1])

    rack.crash('b')
    await sleep(5_000)
    expect([await flags.get('sale'), margin()]).toEqual([true, 0])
    rack.crash('c')
    await sleep(5_000)
    await expect(flags.get('sale')).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
    expect(margin()).toBe(-1)
  }))

/** Fills two maps with these quorums and one with the defaults, and returns the check that a process has all their keys. */
async function withNamedQuorums(node: Node, quorum: string): Promise<(reader: Node) => Promise<void>> {
  const entries = KEYS.map((key) => [key, 1] as const)
  const mapsOf = (store: Node) => [
    store.map('carts'),
    store.map('drafts', { write: quorum }),
    store.map('seats', { mode: 'cp', phase2: quorum }),
  ]
  for (const map of mapsOf(node)) await map.setMany(entries)
  await sleep(30_000)
  return async (reader) => {
    for (const map of [...mapsOf(reader), reader.map('drafts')]) {
      expect(await Promise.all(KEYS.map((key) => map.get(key)))).toEqual(KEYS.map(() => 1))
      await map.set('new', reader.id)
      expect(await map.get('new')).toBe(reader.id)
    }
  }
}

const unfitIn = (node: Node): readonly string[] => node.health().warnings.filter((line) => line.includes('need all'))

test('one of two is given up, and quorums name it: the survivor still hands all maps over', () =>
  inRack({ leaseMsMax: 2_000 }, async (rack) => {
    await rack.fleet('a')
    await settledFleet(rack, 'b')
    const expectWhole = await withNamedQuorums(rack.node('b'), 'all of (a)')
    rack.crash('a')
    await sleep(5_000)
    await rack.node('b').memberChanges.recover({}, ['a'])
    await rack.fleet('cd')
    expect((await rack.stop('b')).error).toBeUndefined()
    await expectWhole(rack.node('c'))
  }))

test.for([{}, { size: 3 }])(
  'two named members of three are given up, with %j: waiting processes get their names',
  (how) =>
    inRack({ leaseMsMax: 20_000, ...how }, async (rack) => {
      await settledFleet(rack, 'abc')
      const expectWhole = await withNamedQuorums(rack.node('a'), '2 of (a, b, c)')
      const lost = [rack.node('b').id, rack.node('c').id].toSorted()
      rack.crash('bc')
      const joining = rack.fleet('de')
      await sleep(20_000)
      await rack.node('a').memberChanges.recover({}, lost)
      await joining
      await sleep(30_000)
      expect([rack.node('d').id, rack.node('e').id].toSorted()).toEqual(lost)
      expect(unfitIn(rack.node('d'))).toEqual([])
      rack.crash('a')
      await expectWhole(rack.node('d'))
    }),
)

test.for(['2 of (a, b, c)', 'majority of @west and majority of @east'])(
  'members are given up that %s needs: calls need all replicas, until the maps are altered',
  (quorum) =>
    inRack({ leaseMsMax: 2_000 }, async (rack) => {
      await Promise.all([rack.fleet('a', { zone: 'west' }), rack.fleet('bc', { zone: 'east' })])
      await sleep(32_000)
      const expectWhole = await withNamedQuorums(rack.node('a'), quorum)
      const lost = [rack.node('b').id, rack.node('c').id]
      rack.crash('bc')
      await sleep(5_000)
      await rack.node('a').memberChanges.recover({}, lost)
      await expectWhole(rack.node('a'))
      await rack.fleet('d', { zone: 'west' })
      await sleep(32_000)
      await expectWhole(rack.node('d'))
      expect(unfitIn(rack.node('d'))).toHaveLength(2)

      await rack.node('d').alterKeyspace('drafts', { r: 2, w: 2 })
      await rack.node('d').alterKeyspace('seats', { phase1: 2, phase2: 2 })
      await rack.fleet('e', { zone: 'west' })
      await sleep(32_000)
      rack.crash('a')
      await expectWhole(rack.node('e'))
      expect(unfitIn(rack.node('e'))).toEqual([])
    }),
)

test('named members with fixed ids are given up, and others are added: those get all maps', () =>
  inRack({ leaseMsMax: 2_000 }, async (rack) => {
    await rack.named('abc')
    const expectWhole = await withNamedQuorums(rack.node('a'), '2 of (a, b, c)')
    rack.crash('bc')
    await sleep(5_000)
    await rack.node('a').memberChanges.recover({}, ['b', 'c'])
    await rack.named('de', 'a')
    await rack.node('a').setMembers(['a', 'd', 'e'])
    await expectWhole(rack.node('d'))
    expect(rack.copiesOn('ade', 'drafts')).toBe(3 * KEYS.length)
    await rack.node('d').alterKeyspace('drafts', { write: '2 of (a, d, e)' })
    await rack.node('d').alterKeyspace('seats', { phase2: '2 of (a, d, e)' })
    rack.crash('a')
    await expectWhole(rack.node('e'))
  }))

test('a lost zone of one member returns with two: its CP quorums do not choose two values', () =>
  inRack({ leaseMsMax: 2_000 }, async (rack) => {
    await Promise.all([rack.fleet('ab', { zone: 'west' }), rack.fleet('c', { zone: 'east' })])
    await sleep(32_000)
    const seatsOn = (name: string) =>
      rack.node(name).map('seats', { mode: 'cp', phase1: '1 of @east', phase2: '1 of @east' })
    await seatsOn('a').set('first', 'a')
    const lost = [rack.node('b').id, rack.node('c').id]
    rack.crash('bc')
    await sleep(5_000)
    await rack.node('a').memberChanges.recover({}, lost)
    await rack.fleet('de', { zone: 'east' })
    await sleep(32_000)
    await seatsOn('d').set('second', 'd')
    expect(await seatsOn('e').get('second')).toBe('d')
    rack.cutOff('d')
    const claims = await Promise.allSettled(['d', 'e'].map((name) => seatsOn(name).setIfAbsent('third', name)))
    expect(claims.map(({ status }) => status)).toEqual(['rejected', 'rejected'])
    rack.heal()
    await sleep(10_000)
    await seatsOn('d').set('third', 'agreed')
    expect(await seatsOn('e').get('third')).toBe('agreed')
  }))

test('members are lost during a change to quorums that name them: the map can be changed again', () =>
  inRack({ leaseMsMax: 2_000 }, async (rack) => {
    await rack.named('abc')
    const [a, write] = [rack.node('a'), '2 of (a, b, c)']
    await a.map('drafts').set('k', 1, { level: 'all' })
    rack.delay('bc', 'a', 100)
    const altering = a.alterKeyspace('drafts', { write }).catch((error: unknown) => error)
    while (a.wiring.replica?.keyspaces()[0]?.definition.write !== write) await sleep(10)
    rack.crash('bc')
    expect(await altering).toBeInstanceOf(Error)
    await sleep(5_000)
    await a.memberChanges.recover({}, ['b', 'c'])
    await a.alterKeyspace('drafts', { read: 'quorum', write: 'quorum' })
    expect([await a.map('drafts').get('k'), unfitIn(a)]).toEqual([1, []])
  }))

test('a map with a leader whose quorums name lost members: is served, and a backup keeps its number of copies', () =>
  inRack({ leaseMsMax: 5_000 }, async (rack) => {
    await rack.named('abc')
    const a = rack.node('a')
    const orders = a.map('orders', { mode: 'cp', leader: true, phase2: '2 of (a, b, c)' })
    await orders.set('k', 1)
    await sleep(30_000)
    rack.crash('bc')
    await sleep(5_000)
    await a.memberChanges.recover({}, ['b', 'c'])
    await sleep(10_000)
    expect(await orders.get('k')).toBe(1)
    expect(unfitIn(a).join()).toContain('quorate export')
    const definition = await a.backupAccess.registered('orders')
    expect(definition && optionsToSave(definition, a.memberChanges.layout)).toMatchObject({ n: 3 })
  }))

test('a zone is given up, so that each-quorum no longer meets a phase 2 of one: a CP write needs all replicas', () =>
  inRack({ leaseMsMax: 2_000 }, async (rack) => {
    await Promise.all([rack.fleet('abc', { zone: 'west' }), rack.fleet('def', { zone: 'east' })])
    await sleep(32_000)
    const seats = rack.node('a').map('seats', { mode: 'cp', phase1: 'each-quorum', phase2: 1 })
    await seats.set('first', 1)
    const lost = ['d', 'e', 'f'].map((name) => rack.node(name).id)
    rack.crash('def')
    await sleep(5_000)
    await rack.node('a').memberChanges.recover({}, lost)
    expect((await seats.set('second', 1)).reached).toBe(3)
    expect(unfitIn(rack.node('b'))).toHaveLength(1)
  }))

test('a backup whose quorums name a lost zone: the restore names the keyspace, and takes one with other quorums', () =>
  inRack({ zone: 'west' }, async (rack) => {
    await rack.named('a')
    const a = rack.node('a')
    const definition = {
      name: 'drafts',
      mode: 'ap',
      n: 1,
      read: '1 of @east',
      write: '1 of @east',
      conflicts: 'siblings',
    } as const
    const open = () => keyspaceToRestore(a, { definition, drops: 0, former: undefined }, originOf(a.backupAccess))
    await expect(open()).rejects.toThrow(/keyspace drafts .*no zone @east.*first create/)
    await a.map('drafts').set('k', 1)
    expect((await open()).definition.name).toBe('drafts')
  }))
