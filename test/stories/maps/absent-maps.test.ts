/** Reads of a map that does not exist, through handles that name no registered option. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { explore } from '../../../src/tools/testing/index.ts'

const ONCE = { seed: '1:none' }

test.for([undefined, { level: 'stale' }, { ttlMs: 9_000 }, { maxStaleMs: 100 }, { mode: undefined }] as const)(
  'reads with the options %j: find nothing, and leave the mode to the first write',
  (options) =>
    explore(ONCE, async ({ nodes: [page, shop] }) => {
      const seats = page.map('seats', options)
      expect(await seats.details('1a')).toMatchObject({ found: false, receipt: { strict: true, reached: 2 } })
      expect([
        await seats.with(page.session()).has('1a'),
        (await seats.getMany(['1a'])).size,
        await seats.clear(),
      ]).toEqual([false, 0, 0])
      expect([
        (await page.keyspace('seats').get('1a')).found,
        (await page.keyspace('seats').scan().next()).done,
      ]).toEqual([false, true])
      await expect(seats.get('1a', { level: 'qourum' })).rejects.toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
      await shop.map('seats', { mode: 'cp' }).set('1a', 'alice')
      await sleep(100)
      expect(await seats.get('1a')).toBe('alice')
    }),
)

test('a bounded read: needs no majority within its bound, and misses no write of its process', () =>
  explore(ONCE, async ({ nodes: [a], faults }) => {
    const flags = a.map('flags', { maxStaleMs: 600_000 })
    await flags.get('dark')
    faults.partition(['a'])
    expect(await flags.get('dark')).toBeUndefined()
    await expect(a.map('flags').get('dark')).rejects.toMatchObject({ retry: 'safe' })
    await faults.heal()
    await a.map('flags').set('dark', true)
    expect(await flags.get('dark')).toBe(true)
  }))

test.for(['ap', 'cp'] as const)(
  'watchers: report the empty state, and follow the %s map that is created later',
  (mode) =>
    explore(ONCE, async ({ nodes: [page, shop] }) => {
      const [one, all] = [page.map('seats').watch({ key: '1a' }), page.map('seats').changes()]
      const next = () =>
        Promise.all([one, all].map(async (events) => ((await events.next()).value as { kind: string }).kind))
      expect(await next()).toEqual(['delete', 'synced'])
      const waiting = next()
      await sleep(1_000)
      await shop.map('seats', { mode }).set('1a', 'alice')
      expect(await waiting).toEqual(['set', 'set'])
      await shop.map('seats').delete('1a')
      expect(await next()).toEqual(['delete', 'delete'])
      await Promise.all([one.return(undefined), all.return(undefined)])
    }),
)

test('a watcher that lacks its replicas when the map is created: waits for them', () =>
  explore(ONCE, async ({ nodes: [page, shop], faults }) => {
    const events = page.map('seats').watch({ key: '1a' })
    await events.next()
    await shop.map('seats').set('1a', 'alice', { level: 'all' })
    faults.partition(['a'])
    const waiting = events.next()
    await sleep(20_000)
    await faults.heal()
    expect((await waiting).value).toMatchObject({ value: 'alice' })
    await events.return(undefined)
  }))
