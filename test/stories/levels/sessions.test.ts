/** Every read through a session shows the session's writes or fails, and in a healthy cluster it does not fail. */
import { setTimeout as sleep } from 'node:timers/promises'
import { unpack } from 'msgpackr'
import { expect, test } from 'vitest'
import { parseContextToken } from '../../../src/api/keyspaces/context-token.ts'
import type { MapOptions, QuorateError, ReplicatedMap } from '../../../src/index.ts'
import { listOf } from '../../support/clusters.ts'
import { inRack, settledFleet, type Rack } from '../../support/rack.ts'

const SHORT_GRACE = { horizonMs: 8_000, hintAgeMsMax: 4_000 }

type Drafts = ReplicatedMap<string>

/** Runs work through a session at `one`, and returns the session's token. */
async function inSession(rack: Rack, name: string, work: (drafts: Drafts) => Promise<unknown>): Promise<string> {
  const session = rack.node(name).session()
  await work(rack.node(name).map<string>('drafts', { level: 'one' }).with(session))
  return session.token
}

function draftsOf(rack: Rack, name: string, token: string): Drafts {
  return rack.node(name).map<string>('drafts', { level: 'one' }).with(rack.node(name).session(token))
}

async function firstState(drafts: Drafts): Promise<unknown[]> {
  const state: unknown[] = []
  for await (const event of drafts.changes()) {
    if (event.kind === 'synced') break
    if (event.kind === 'set') state.push([event.key, event.value])
  }
  return state
}

const OWN = [
  ['changed', 'second'],
  ['new', 'first'],
  ['other', 'first'],
]

test.for<[string, (drafts: Drafts) => Promise<unknown>, unknown]>([
  ['entries', (drafts) => listOf(drafts.entries()), OWN],
  ['keys', (drafts) => listOf(drafts.keys()), ['changed', 'new', 'other']],
  ['keys with a limit', (drafts) => listOf(drafts.keys({ limit: 2 })), ['changed', 'new']],
  ['values with a prefix', (drafts) => listOf(drafts.values({ prefix: 'c' })), ['second']],
  ['a feed of changes', firstState, OWN],
  [
    'a watcher of one key',
    async (drafts) =>
      (await listOf(drafts.watch({ key: 'new', signal: AbortSignal.timeout(1_000) }))).map(({ value }) => value),
    ['first'],
  ],
])('%s, at a replica that the writes have not reached: shows them', ([, read, expected]) =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    for (const name of 'abc')
      await rack
        .node(name)
        .map('drafts')
        .setMany({ changed: 'first', deleted: 'first', other: 'first' }, { level: 'all' })
    rack.delay('a', 'b', 100)
    const token = await inSession(rack, 'a', (drafts) =>
      Promise.all([drafts.set('new', 'first'), drafts.set('changed', 'second'), drafts.delete('deleted')]),
    )
    expect(await read(draftsOf(rack, 'b', token))).toEqual(expected)
  }),
)

test('a scan of counters, at a replica that the addition has not reached: shows it', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const visitsOf = (name: string) => rack.node(name).map('visits', { type: 'counter', level: 'one' })
    for (const name of 'ab') await visitsOf(name).get('home')
    rack.delay('a', 'b', 100)
    const session = rack.node('a').session()
    await visitsOf('a').with(session).add('home', 2)
    expect(await listOf(visitsOf('b').with(rack.node('b').session(session.token)).entries())).toEqual([['home', 2]])
  }))

test.for<[MapOptions<string>, string | undefined]>([
  [{}, 'anew'],
  [{}, undefined],
  [{ sloppy: true }, undefined],
  [{ conflicts: 'lww' }, undefined],
])(
  'a key of a map with %j that was collected, and is now %s: is read, afterwards also with one replica',
  ([options, value]) =>
    inRack(SHORT_GRACE, async (rack) => {
      await rack.named('abc')
      const drafts = rack.node('b').map<string>('drafts', options)
      await drafts.set('other', 'first')
      const token = await inSession(rack, 'a', (own) => own.set('letter', 'first', { level: 'all' }))
      await drafts.delete('letter')
      await sleep(30_000)
      if (value !== undefined) await drafts.set('letter', value, { level: 'all' })
      const resumed = draftsOf(rack, 'c', token)
      expect(await resumed.get('letter')).toBe(value)
      rack.cutOff('c')
      await sleep(3_000)
      expect(await resumed.get('letter')).toBe(value)
    }),
)

test.for(['new', 'changed'])(
  'a write of a %s key lies on a pod that was replaced: the read fails until it is back',
  (key) =>
    inRack({}, async (rack) => {
      await settledFleet(rack, 'abc')
      await rack.node('c').map('drafts').set('changed', 'first', { level: 'all' })
      rack.cutOff('c')
      await sleep(3_000)
      const token = await inSession(rack, 'c', (drafts) => drafts.set(key, 'second'))
      await rack.fleet('d')
      await sleep(20_000)
      await expect(draftsOf(rack, 'a', token).get(key)).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
      await expect(listOf(draftsOf(rack, 'a', token).keys())).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
      rack.heal()
      await sleep(25_000)
      expect(await draftsOf(rack, 'a', token).get(key)).toBe('second')
    }),
)

test('a disk with the last write is lost, and another key is collected: an lww map does not return the older value', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await rack.named('abc')
    const draftsAt = (name: string): Drafts => rack.node(name).map('drafts', { conflicts: 'lww', level: 'one' })
    await draftsAt('c').set('alice', 'first', { level: 'all' })
    rack.cutOff('c')
    await sleep(3_000)
    const session = rack.node('c').session()
    await draftsAt('c').with(session).set('alice', 'second')
    rack.crash('c')
    rack.delete('c')
    rack.heal()
    await rack.named('c', 'abc')
    await draftsAt('a').delete('bob')
    await sleep(40_000)
    const read = draftsAt('a').with(rack.node('a').session(session.token)).get('alice')
    await expect(read).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
  }))

const KINDS: readonly MapOptions<string>[] = [{}, { conflicts: 'lww' }]

/** Deletes a key, and waits until its tombstone is collected. */
async function collect(rack: Rack, key: string): Promise<void> {
  const before = rack.node('a').status().reaping.erased
  await rack.node('a').map('drafts').delete(key)
  await sleep(40_000)
  expect(rack.node('a').status().reaping.erased).toBeGreaterThan(before)
}

/** How a read by name, a scan and an update end. */
function answersOf(drafts: Drafts, key: string): Promise<unknown[]> {
  const reads = [drafts.get(key), listOf(drafts.keys()), drafts.update(key, (draft) => `${draft}.`)]
  return Promise.all(reads.map((read) => read.catch((error: QuorateError) => error.code)))
}

const TIMEOUTS = Array.from({ length: 3 }, () => 'QUORATE_TIMEOUT')

test.for(KINDS)(
  'in a map with %j, other keys are collected while a write lies on a replaced pod: reads fail',
  (options) =>
    inRack(SHORT_GRACE, async (rack) => {
      await settledFleet(rack, 'abc')
      await rack.node('c').map('drafts', options).set('earlier', 'first', { level: 'all' })
      await collect(rack, 'earlier')
      rack.cutOff('c')
      await sleep(3_000)
      const token = await inSession(rack, 'c', (drafts) => drafts.set('mine', 'first'))
      await rack.fleet('d')
      await sleep(20_000)
      expect(await answersOf(draftsOf(rack, 'a', token), 'mine')).toEqual(TIMEOUTS)
      await collect(rack, 'later')
      expect(await answersOf(draftsOf(rack, 'a', token), 'mine')).toEqual(TIMEOUTS)
    }),
)

test('a pod stops, starts again behind a partition, takes a write, and is replaced: reads fail', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('c').map('drafts').set('earlier', 'first', { level: 'all' })
    await collect(rack, 'earlier')
    await rack.stop('c')
    rack.cutOff('c')
    await rack.fleet('c')
    const token = await inSession(rack, 'c', (drafts) => drafts.set('mine', 'first'))
    await rack.fleet('d')
    await sleep(150_000)
    expect(await answersOf(draftsOf(rack, 'a', token), 'mine')).toEqual(TIMEOUTS)
  }))

test.for(KINDS)(
  'in a map with %j, the disk with a new key is lost: reads fail until the session sets it again',
  (options) =>
    inRack(SHORT_GRACE, async (rack) => {
      await rack.named('abc')
      await rack.node('c').map('drafts', options).set('other', 'first', { level: 'all' })
      rack.cutOff('c')
      await sleep(3_000)
      const token = await inSession(rack, 'c', (drafts) => drafts.set('mine', 'first'))
      rack.crash('c')
      rack.delete('c')
      rack.heal()
      await rack.named('c', 'abc')
      await collect(rack, 'other')
      const drafts = draftsOf(rack, 'a', token)
      expect(await answersOf(drafts, 'mine')).toEqual(TIMEOUTS)
      await drafts.set('mine', 'second')
      expect(await drafts.get('mine')).toBe('second')
      await collect(rack, 'mine')
      expect(await drafts.get('mine')).toBeUndefined()
    }),
)

test.for<[string, 'one' | 'quorum', (rack: Rack) => Promise<unknown>]>([
  ['a deploy', 'one', (rack) => rack.fleet('d').then(() => rack.stop('c'))],
  ['a stop and a late successor', 'one', (rack) => rack.stop('c').then(() => rack.fleet('d'))],
  ['a crash', 'quorum', (rack) => Promise.resolve(rack.crash('c')).then(() => rack.fleet('d'))],
])('%s takes no write at %s, so its key is read as absent once it is collected', ([, level, replace]) =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('c').map('drafts').set('other', 'first')
    const token = await inSession(rack, 'c', async (drafts) => {
      await drafts.set('mine', 'first', { level })
      await drafts.get('mine')
    })
    await replace(rack)
    await sleep(60_000)
    await collect(rack, 'mine')
    expect(await draftsOf(rack, 'a', token).get('mine')).toBeUndefined()
  }),
)

test('a pod takes a write while it restarts, and stays: the key is read as absent once it is collected', () =>
  inRack(SHORT_GRACE, async (rack) => {
    await settledFleet(rack, 'abc')
    await rack.node('c').map('drafts').set('other', 'first')
    await rack.stop('c')
    rack.cutOff('c')
    await rack.fleet('c')
    const token = await inSession(rack, 'c', (drafts) => drafts.set('mine', 'first'))
    rack.heal()
    await sleep(20_000)
    await collect(rack, 'mine')
    expect(await draftsOf(rack, 'a', token).get('mine')).toBeUndefined()
  }))

test('a token with exposed keys has the form that 0.5.0 reads: an id, and pairs of a name and its context', () =>
  inRack({}, async (rack) => {
    await rack.named('a')
    const token = await inSession(rack, 'a', (drafts) => drafts.set('mine', 'first'))
    const [id, pairs, ...rest] = unpack(Buffer.from(token, 'base64url')) as [string, [string, string][]]
    const keyspaces = pairs.map(([name, context]) => {
      const [keyspace = '', key = ''] = name.split('/')
      parseContextToken(context, { keyspace, key })
      return keyspace
    })
    expect([id.length, keyspaces, rest]).toEqual([8, ['drafts', ''], []])
    expect(rack.node('a').session(token).token).toBe(token)
  }))

/** Pod c takes the work of a session, and is then killed and replaced. */
async function beforeLostPod(
  rack: Rack,
  isCutOff: boolean,
  work: (drafts: Drafts) => Promise<unknown>,
): Promise<Drafts> {
  await settledFleet(rack, 'abc')
  await rack.node('c').map('drafts').setMany({ other: 'first', older: 'first' }, { level: 'all' })
  if (isCutOff) rack.cutOff('c')
  await sleep(3_000)
  const token = await inSession(rack, 'c', work)
  await sleep(1_000)
  rack.crash('c')
  await rack.fleet('d')
  await sleep(20_000)
  return draftsOf(rack, 'a', token)
}

const BRIEF = { ttlMs: 90_000 }

test.for<[string, (drafts: Drafts) => Promise<unknown>]>([
  ['set', (drafts) => drafts.set('mine', 'first', BRIEF)],
  ['updated', (drafts) => drafts.update('mine', () => 'first', BRIEF)],
  ['set and read', (drafts) => drafts.set('mine', 'first', BRIEF).then(() => drafts.get('mine'))],
  ['set and deleted', (drafts) => drafts.set('mine', 'first').then(() => drafts.delete('mine'))],
])('a key that the session has %s is gone by itself, and a pod was lost: it is read as absent', ([, work]) =>
  inRack(SHORT_GRACE, async (rack) => {
    const drafts = await beforeLostPod(rack, false, work)
    await sleep(150_000)
    expect(rack.node('a').status().reaping.erased).toBeGreaterThan(0)
    expect(await answersOf(drafts, 'mine')).toEqual([undefined, ['older', 'other'], 'undefined.'])
  }),
)

test('a write that expires is lost with its pod: reads fail until its time is over', () =>
  inRack(SHORT_GRACE, async (rack) => {
    const drafts = await beforeLostPod(rack, true, (own) => own.set('mine', 'first', BRIEF))
    expect(await answersOf(drafts, 'mine')).toEqual(TIMEOUTS)
    await sleep(90_000)
    expect(await drafts.get('mine')).toBeUndefined()
  }))

test.for<[string, string, (drafts: Drafts) => Promise<unknown>]>([
  ['has replaced a value that the others still have', 'older', (drafts) => drafts.set('older', 'second', BRIEF)],
  [
    'was replaced by one that stays',
    'mine',
    (drafts) => drafts.set('mine', 'first', BRIEF).then(() => drafts.set('mine', 'second')),
  ],
])('a lost write that expires %s: reads go on failing', ([, key, work]) =>
  inRack(SHORT_GRACE, async (rack) => {
    const drafts = await beforeLostPod(rack, true, work)
    await sleep(150_000)
    await expect(drafts.get(key)).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
  }),
)

test('a lost delete has not seen the value that the others have: the session does not read that value', () =>
  inRack(SHORT_GRACE, async (rack) => {
    const drafts = await beforeLostPod(rack, true, async (own) => {
      await rack.node('a').map('drafts').set('mine', 'unseen')
      await sleep(100)
      await own.delete('mine')
    })
    await expect(drafts.get('mine')).rejects.toMatchObject({ code: 'QUORATE_TIMEOUT' })
  }))

test('a key that has expired is set anew by another caller, after a pod was lost: the session reads the new value', () =>
  inRack(SHORT_GRACE, async (rack) => {
    const drafts = await beforeLostPod(rack, true, (own) => own.set('mine', 'first', { ttlMs: 5_000 }))
    await rack.node('b').map('drafts').set('mine', 'second', { level: 'all' })
    expect(await drafts.get('mine')).toBe('second')
  }))
