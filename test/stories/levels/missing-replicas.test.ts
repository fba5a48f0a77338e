/** What calls, margins and the fleet do while some replicas of a map are missing. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connect, startLocalCluster } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { caughtWarnings } from '../../support/warnings.ts'
import { inRack, settledFleet } from '../../support/rack.ts'

test('a local level: has no margins once the last replica of the zone has left', () =>
  runVirtual({ seed: 1 }, async () => {
    const warnings = caughtWarnings()
    const cluster = await startLocalCluster({ replicas: 3, zones: ['eu', 'us', 'as'] })
    const client = await connect({ replicas: { a: cluster.urls['a'] as string }, zone: 'as' })
    await client.map('flags', { read: 'local-one', write: 'all' }).set('sale', true)
    expect(client.health().keyspaces[0]?.margins?.read).toBe(0)
    await client.removeMember('c')
    expect(client.health().keyspaces).toMatchObject([{ margins: undefined }])
    expect(warnings.join()).toContain('replica c was removed')
  }))

test('a replica that restarts alone: counts for the levels that it serves', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await rack.node('a').map('visits', { r: 1, w: 1 }).set('home', 1, { level: 'all' })
    rack.crash('abc')
    await rack.named('a', 'abc')
    await sleep(3_000)
    expect(await rack.node('a').map('visits').get('home')).toBe(1)
    expect(rack.node('a').health().keyspaces[0]?.margins).toMatchObject({ read: 0, write: 0, all: -1 })
  }))

test('a read with a bound: survives what its level survives', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const flags = rack.node('a').map('flags', { r: 1, w: 3, maxStaleMs: 100 })
    await flags.set('sale', true)
    rack.crash('bc')
    await sleep(3_000)
    expect(await flags.details('sale')).toMatchObject({ value: true, receipt: { strict: true, settled: false } })
  }))

test('a map with a copy on each of five members: lets the others take over the keys of a lost one', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abcde')
    const [carts, wide] = [rack.node('a').map('carts'), rack.node('a').map('wide', { n: 5 })]
    for (const map of [carts, wide]) await map.set('key', 1)
    rack.crash('e')
    await sleep(130_000)
    expect(
      rack
        .node('a')
        .health()
        .keyspaces.map(({ margins }) => margins?.write),
    ).toEqual([1, 1])
    expect((await wide.set('key', 2)).level).toBe('3')
  }))

test('a map whose quorum would fall without a silent member: keeps that member, and lets another one leave', () =>
  inRack({}, async (rack) => {
    await settledFleet(rack, 'abcdef')
    await rack.node('a').map('wide', { n: 6 }).set('key', 1)
    rack.crash('f')
    await sleep(130_000)
    expect((await rack.node('a').map('wide').set('key', 2)).level).toBe('4')
    expect(rack.node('a').health().warnings.join()).toContain('keyspace wide')
    await rack.stop('e')
    expect(rack.node('a').health().keyspaces[0]?.margins?.write).toBeGreaterThan(0)
  }))

test('the options of a fleet: can be altered while one process runs', () =>
  inRack({}, async (rack) => {
    await rack.fleet('a')
    const flags = rack.node('a').map('flags')
    await flags.set('sale', true)
    await rack.node('a').alterKeyspace('flags', { r: 1, w: 3 })
    await rack.node('a').alterKeyspace('flags', { n: 4 })
    expect((await flags.set('sale', false)).reached).toBe(1)
    await settledFleet(rack, 'bcd')
    expect((await flags.set('sale', true)).reached).toBe(4)
  }))

test('the delete of commands and of /kv: needs only the write quorum', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const events = rack.node('a').keyspace('events', { mode: 'ap', r: 3, w: 1 })
    await events.put('door', 'open')
    rack.crash('c')
    await sleep(3_000)
    expect((await events.delete('door', {})).receipt.strict).toBe(false)
    expect((await events.get('door', { level: 2 })).deleted).toBe(true)
  }))

test('a read that waits for longer than a record may travel: still repairs and answers', () =>
  inRack({ horizonMs: 8_000, hintAgeMsMax: 2_000 }, async (rack) => {
    await rack.named('abc')
    const carts = rack.node('a').map('carts')
    await carts.set('first', 1)
    rack.crash('c')
    rack.machine('b').disk.isFull = true
    await carts.set('alice', 1, { level: 'one' })
    await sleep(100)
    rack.machine('b').disk.isFull = false
    rack.machine('b').pause()
    setTimeout(() => rack.machine('b').resume(), 1_950)
    expect(await carts.get('alice')).toBe(1)
  }))
