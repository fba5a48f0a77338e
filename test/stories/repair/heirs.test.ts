/** A replica whose data ends passes its actor to a successor, so contexts follow the members. No heir loses a change for that. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { BackupKeyspace, type KeyCopy } from '../../../src/api/backup/backup.ts'
import { parseContextToken } from '../../../src/api/keyspaces/context-token.ts'
import type { KeyspaceDefinition, Store } from '../../../src/index.ts'
import { inRack, KEYS, settledFleet, urlOf, type Rack } from '../../support/rack.ts'

const IN_MEMORY = { isInMemory: true, exchangeMs: 0 }

const hits = (store: Store) => store.map('hits', { type: 'counter' })

/** How many of the rounds have changed the key at this place. */
const countOf = (rounds: readonly (readonly PromiseSettledResult<unknown>[])[], at: number): number =>
  rounds.filter((round) => round[at]?.status === 'fulfilled').length

async function actorsIn(store: Store, key: string): Promise<number> {
  const { context } = await store.keyspace('settings').get(key)
  return parseContextToken(context, { keyspace: 'settings', key }).vector.length / 2
}

async function untilServing(rack: Rack, name: string): Promise<void> {
  while (rack.node(name).status().standing !== 'serving' || !rack.node(name).health().ready) await sleep(50)
}

/** Restarts replicas in memory in good order, one after the other. */
async function restart(rack: Rack, names: string, founders: string): Promise<void> {
  for (const name of names) {
    await rack.stop(name)
    await rack.named(name, founders)
    await untilServing(rack, name)
    await sleep(1_500)
  }
}

async function writeThrough(rack: Rack, names: string): Promise<void> {
  for (const name of names) {
    await rack.node(name).map('settings').set('theme', name)
    await hits(rack.node(name)).add('all', 1)
  }
}

/** A process with a new disk joins a fleet, and then an old one stops and loses its disk. */
async function surge(rack: Rack, { from, to }: Readonly<Record<'from' | 'to', string>>): Promise<void> {
  await rack.fleet(to)
  await sleep(3_000)
  await rack.stop(from)
  rack.wipe(from)
  await sleep(3_000)
}

describe('a context', () => {
  test('has three actors after five deploys of three replicas in memory', () =>
    inRack(IN_MEMORY, async (rack) => {
      await rack.named('abc')
      for (let deploy = 0; deploy < 5; deploy++) {
        await writeThrough(rack, 'abc')
        await restart(rack, 'abc', 'abc')
      }
      expect([await actorsIn(rack.node('a'), 'theme'), await hits(rack.node('b')).get('all')]).toEqual([3, 15])
    }))

  test('has four actors after a fleet of three without volumes has replaced nine processes', () =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      let live = 'abc'
      for (const to of 'defabcdef') {
        await writeThrough(rack, live)
        await surge(rack, { from: live.charAt(0), to })
        live = live.slice(1) + to
      }
      expect([await actorsIn(rack.node('f'), 'theme'), await hits(rack.node('e')).get('all')]).toEqual([4, 27])
    }))

  test('that is older than a delete and a deploy replaces no later write', () =>
    inRack({ ...IN_MEMORY, horizonMs: 8_000, hintAgeMsMax: 4_000 }, async (rack) => {
      await rack.named('abc')
      const notes = (name: string) => rack.node(name).keyspace<string>('notes')
      for (const name of 'aabbcc') await notes(name).update('key', () => 'old')
      const { context } = await notes('a').get('key')
      await notes('a').delete('key', { context })
      await sleep(30_000)
      assert.equal((await notes('a').get('key')).deleted, false, 'the tombstone is still there')
      await restart(rack, 'abc', 'abc')
      for (const name of 'abc') await notes(name).put('key', name)
      await notes('a').put('key', 'late', { context })
      expect((await notes('b').get('key')).siblings.toSorted()).toEqual(['a', 'b', 'c', 'late'])
    }))
})

describe('every addition counts', () => {
  test('if the record of a client arrives only after the heir has added too', () =>
    inRack(IN_MEMORY, async (rack) => {
      await rack.named('abc')
      await writeThrough(rack, 'abc')
      const client = await rack.client('d', 'abc')
      await hits(client).get('all', { level: 'all' })
      for (const name of 'bc') rack.cutLink('d', name)
      await sleep(5_000)
      await hits(client).add('all', 100, { level: 'one' })
      await restart(rack, 'a', 'abc')
      await hits(rack.node('a')).add('all', 1_000)
      rack.heal()
      await sleep(5_000)
      expect(await hits(rack.node('b')).get('all', { level: 'all' })).toBe(1_103)
    }))

  test('if an heir gains keys behind a cut, and adds to them as soon as it is back', () =>
    inRack(IN_MEMORY, async (rack) => {
      await rack.named('abcd')
      const addToAll = (amount: number, how?: object) =>
        Promise.allSettled(KEYS.map((key) => hits(rack.node('d')).add(key, amount, how)))
      await addToAll(10_000)
      await rack.node('a').addMember('e', { url: urlOf('e') })
      await rack.named('e', 'abcd')
      await sleep(15_000)
      await restart(rack, 'd', 'abcd')
      rack.cutOff('d')
      await sleep(5_000)
      await rack.node('a').removeMember('e')
      rack.heal()
      while (rack.node('d').members().length > 4) await sleep(1)
      const adding = []
      for (let round = 0; round < 20; round++, await sleep(1)) adding.push(addToAll(1, { level: 'one' }))
      const rounds = await Promise.all(adding)
      await sleep(10_000)
      const sums = await Promise.all(KEYS.map((key) => hits(rack.node('a')).get(key, { level: 'all' })))
      expect(sums).toEqual(KEYS.map((_, at) => 10_000 + countOf(rounds, at)))
    }))

  test('if both copies of a counter are lost, and a backup brings it back beside later additions', () =>
    inRack({ isInMemory: true }, async (rack) => {
      await rack.named('abcde')
      const pairs = (name: string) => rack.node(name).map('pairs', { type: 'counter', n: 2, r: 1, w: 2 })
      const backup = async (): Promise<BackupKeyspace> =>
        new BackupKeyspace(rack.node('c'), (await rack.node('c').registered('pairs')) as KeyspaceDefinition)
      for (const name of 'abcde') await Promise.all(KEYS.map((key) => pairs(name).add(key, 100)))
      const saved: KeyCopy[] = []
      for await (const copy of (await backup()).copies('')) saved.push(copy)
      await rack.stop('a')
      rack.crash('b')
      await rack.named('a', 'abcde')
      await sleep(3_000)
      // No layout can record the second loss before the heir has added.
      for (const name of 'cde') rack.cutLink('b', name)
      const opening = rack.named('b', 'abcde')
      const adding = []
      for (let round = 0; round < 10; round++, await sleep(1_000))
        adding.push(Promise.allSettled(KEYS.map((key) => pairs('a').add(key, 1, { level: 'one' }))))
      const rounds = await Promise.all(adding)
      rack.heal()
      await Promise.all([opening, sleep(30_000)])
      await Promise.all(KEYS.map((key) => pairs('a').add(key, 1)))
      for (const copy of saved) await (await backup()).restore(copy)
      const sums = await Promise.all(KEYS.map((key) => pairs('c').get(key, { level: 'all' })))
      expect(sums).toEqual(KEYS.map((_, at) => 501 + countOf(rounds, at)))
    }))

  test('if an heir goes on behind a cut, is replaced, and returns after further deploys', () =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      await writeThrough(rack, 'abc')
      await surge(rack, { from: 'a', to: 'd' })
      await surge(rack, { from: 'b', to: 'e' })
      await writeThrough(rack, 'cde')
      rack.cutOff('e')
      await sleep(5_000)
      await hits(rack.node('e')).add('all', 100, { level: 'one' })
      await rack.fleet('f')
      await sleep(60_000)
      await surge(rack, { from: 'c', to: 'a' })
      await surge(rack, { from: 'd', to: 'b' })
      await writeThrough(rack, 'fab')
      rack.heal()
      await sleep(60_000)
      expect(await hits(rack.node('f')).get('all')).toBe(109)
    }))
})
