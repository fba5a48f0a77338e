/** An empty successor is no source for a CP map in which its predecessor alone could acknowledge a write. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, KEYS, keysIn, settledFleet, type Rack } from '../../support/rack.ts'

const FLEET = { size: 3, leaseMsMax: 4_000 }
const ENTRIES = KEYS.map((key) => [key, 1] as const)

/** Cuts off c with its keys of `seats` and `carts`, and lets d take over its id. */
async function replaceHolder(rack: Rack): Promise<void> {
  await settledFleet(rack, 'abc')
  await rack.node('a').map('seats', { mode: 'cp', n: 1 }).setMany(ENTRIES)
  await rack.node('a').map('carts', { n: 1 }).setMany(ENTRIES)
  rack.cutOff('c')
  rack.fleet('d').catch(() => {})
  await logged(rack, 'it votes for leaders and locks', 'd')
}

async function logged(rack: Rack, text: string, name: string): Promise<void> {
  const isThere = (): boolean => rack.log.some((line) => line.includes(` ${name}: `) && line.includes(text))
  for (let seconds = 0; seconds < 60 && !isThere(); seconds++) await sleep(1_000)
  expect(isThere()).toBe(true)
}

/** `timeoutMs` would not limit the wait for the keys. */
async function secondCopy(rack: Rack, map: string, withinMs = 15_000): Promise<void> {
  const waiting = new AbortController()
  const timer = setTimeout(() => waiting.abort(), withinMs)
  await rack.node('a').alterKeyspace(map, { n: 2 }, { signal: waiting.signal })
  clearTimeout(timer)
}

/** Asks for a second copy of `seats`, which has to wait. */
async function expectMoveToWait(rack: Rack): Promise<void> {
  const store = rack.node('a')
  await secondCopy(rack, 'seats', 5_000).catch(() => {})
  const values = await Promise.all(
    KEYS.map((key) =>
      store
        .map('seats')
        .get(key)
        .catch(() => 'fails'),
    ),
  )
  expect(new Set(values)).toEqual(new Set([1, 'fails']))
  expect(store.memberChanges.why).toContain('acknowledged writes of keyspace seats may be on none of the members')
}

test('the move of a CP map with one copy: waits, and ends with all keys once the old disk is merged', () =>
  inRack(FLEET, async (rack) => {
    await replaceHolder(rack)
    await expectMoveToWait(rack)
    rack.heal()
    await logged(rack, 'records kept', 'c')
    expect(await rack.node('a').mergeSetAside({ timeoutMs: 30_000 })).toMatchObject({ hasRestoredVotes: true })
    await secondCopy(rack, 'seats')
    expect(await keysIn(rack.node('a'), 'seats')).toEqual(KEYS)
  }))

test('the move of a CP map with one copy: ends once the member is given up. That of an AP map does not wait', () =>
  inRack(FLEET, async (rack) => {
    await replaceHolder(rack)
    const store = rack.node('a')
    await secondCopy(rack, 'carts')
    await expectMoveToWait(rack)
    rack.crash('d')
    await sleep(5_000)
    expect(await store.memberChanges.recover({ timeoutMs: 30_000 })).toHaveLength(1)
    await secondCopy(rack, 'seats')
    await store.map('seats').setMany(ENTRIES)
    expect(await keysIn(store, 'seats')).toEqual(KEYS)
  }))
