/** Changes of one field of a map of fields, or of one element of a set, that come faster than a round trip. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Node, QuorateError } from '../../../src/index.ts'
import { errorOf } from '../../support/clusters.ts'
import { inRack, type Rack } from '../../support/rack.ts'

const ROUND_TRIP_MS = 70
const CALLS = 150

function farApart(story: (store: Node, rack: Rack) => Promise<void>): Promise<void> {
  return inRack({}, async (rack) => {
    rack.spread(ROUND_TRIP_MS)
    await rack.named('abc')
    await sleep(3_000)
    const store = rack.node('a')
    await Promise.all([accountsOf(store).set('other', 'seen', 0), roomsOf(store).add('other', 'nobody')])
    await story(store, rack)
  })
}

const accountsOf = (store: Node) => store.map<number>('accounts', { type: 'map' })
const roomsOf = (store: Node) => store.map<string>('rooms', { type: 'set' })

const fieldsOf = (store: Node): Promise<unknown> => accountsOf(store).get('alice')

test.for<[string, (store: Node, at: number) => Promise<unknown>, (store: Node) => Promise<unknown>, unknown]>([
  ['one field', (store, at) => accountsOf(store).set('alice', 'seen', at), fieldsOf, { seen: CALLS }],
  [
    'two fields in turn',
    (store, at) => accountsOf(store).set('alice', at % 2 === 0 ? 'even' : 'odd', at),
    fieldsOf,
    { even: CALLS, odd: CALLS - 1 },
  ],
  [
    'a field that is set and removed',
    (store, at) =>
      at % 2 === 0 ? accountsOf(store).remove('alice', 'seen') : accountsOf(store).set('alice', 'seen', at),
    fieldsOf,
    {},
  ],
  [
    'a field, each call with a signal',
    (store, at) => accountsOf(store).set('alice', 'seen', at, { signal: AbortSignal.timeout(4_000) }),
    fieldsOf,
    { seen: CALLS },
  ],
  [
    'a field, each call with a session',
    (store, at) => accountsOf(store).with(store.session()).set('alice', 'seen', at),
    fieldsOf,
    { seen: CALLS },
  ],
  [
    'an element that is added and removed',
    (store, at) => (at % 2 === 0 ? roomsOf(store).add('hall', 'bob') : roomsOf(store).remove('hall', 'bob')),
    (store) => roomsOf(store).get('hall'),
    new Set(['bob']),
  ],
])('%s, 60 times a second: no change takes more than five round trips, and the last stays', ([, change, read, last]) =>
  farApart(async (store, rack) => {
    const times: Promise<number>[] = []
    for (let at = 1; at <= CALLS; at++, await sleep(16)) {
      const beganAtMs = performance.now()
      times.push(change(store, at).then(() => performance.now() - beganAtMs))
    }
    expect(Math.max(...(await Promise.all(times)))).toBeLessThan(5 * ROUND_TRIP_MS)
    expect(await read(rack.node('b'))).toEqual(last)
  }),
)

test('a delete between two changes of a field: the later one does not overtake it', () =>
  farApart(async (store) => {
    const accounts = accountsOf(store)
    const set = (value: number): Promise<unknown> => accounts.set('alice', 'seen', value)
    await Promise.all([set(1), set(2), accounts.delete('alice'), set(3)])
    expect(await fieldsOf(store)).toEqual({ seen: 3 })
  }))

test('addMany between two removals of an element: the later one does not overtake it', () =>
  farApart(async (store) => {
    const rooms = roomsOf(store)
    const remove = (): Promise<unknown> => rooms.remove('hall', 'bob')
    await Promise.all([rooms.add('hall', 'bob'), remove(), rooms.addMany('hall', ['bob', 'eve']), remove()])
    expect(await rooms.get('hall')).toEqual(new Set(['eve']))
  }))

test('a waiting change is aborted: it is not written, and the one before it is', () =>
  farApart(async (store) => {
    const [accounts, stop] = [accountsOf(store), new AbortController()]
    const written = [1, 2].map((value) => accounts.set('alice', 'seen', value))
    const aborted = accounts.set('alice', 'seen', 3, { signal: stop.signal })
    stop.abort()
    await expect(aborted).rejects.toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'none' })
    await Promise.all(written)
    expect(await fieldsOf(store)).toEqual({ seen: 2 })
  }))

test('a change at another level: is sent by itself, and reaches its own quorum', () =>
  farApart(async (store) => {
    const set = (value: number, level: 'all' | 'one') => accountsOf(store).set('alice', 'seen', value, { level })
    const [, strong] = await Promise.all([set(1, 'all'), set(2, 'all'), set(3, 'one')])
    expect([strong.reached, await fieldsOf(store)]).toEqual([3, { seen: 3 }])
  }))

test('the session of a replaced change: does not read an earlier value at a replica that lags', () =>
  farApart(async (store, rack) => {
    rack.cutOff('c')
    await sleep(3_000)
    const sessions = [store.session(), store.session(), store.session()] as const
    await Promise.all(sessions.map((session, at) => accountsOf(store).with(session).set('alice', 'seen', at)))
    const lagging = accountsOf(rack.node('c')).with(rack.node('c').session(sessions[1].token))
    await expect(lagging.get('alice', { level: 'one', timeoutMs: 500 })).rejects.toMatchObject({
      code: 'QUORATE_TIMEOUT',
    })
  }))

test('the change that is sent fails: the one that it replaces was not written, and does not get its operation', () =>
  farApart(async (store, rack) => {
    rack.cutOff('a')
    const failures = [1, 2, 3].map((value) =>
      accountsOf(store)
        .set('alice', 'seen', value, { timeoutMs: 400 })
        .catch(({ outcome, retry, operation }: QuorateError) => [outcome, retry, operation !== undefined]),
    )
    expect((await Promise.all(failures)).slice(1)).toEqual([
      ['none', 'safe', false],
      ['below-level', 'same-operation', true],
    ])
  }))

test('the last change is too large for its key: only that one fails, and those before it are written in their order', () =>
  farApart(async (store) => {
    const notes = store.map<string>('accounts', { type: 'map' })
    await notes.set('alice', 'photo', 'x'.repeat(700_000))
    const values = ['first', 'second', 'third', 'y'.repeat(700_000)]
    const results = await Promise.allSettled(values.map((value) => notes.set('alice', 'note', value)))
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'fulfilled', 'rejected'])
    expect((await notes.get('alice'))['note']).toBe('third')
  }))

test('a session has seen a write that is out of reach: its change fails, and that of another session does not', () =>
  farApart(async (store, rack) => {
    const lost = rack.node('c').session()
    await accountsOf(rack.node('c')).get('alice')
    rack.cutOff('c')
    await sleep(3_000)
    await accountsOf(rack.node('c')).with(lost).set('alice', 'name', 0, { level: 'one' })
    const healthy = accountsOf(store).with(store.session())
    const handles = [accountsOf(store), accountsOf(store).with(store.session(lost.token)), healthy]
    const results = await Promise.allSettled(handles.map((accounts, at) => accounts.set('alice', 'seen', at)))
    expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'fulfilled'])
    expect(await healthy.get('alice')).toEqual({ seen: 2 })
  }))

test('one signal aborts all changes of a write that is under way: each ends at once', () =>
  farApart(async (store) => {
    const [accounts, stop] = [accountsOf(store), new AbortController()]
    const first = accounts.set('alice', 'seen', 0)
    const folded = [1, 2].map((value) => errorOf(accounts.set('alice', 'seen', value, { signal: stop.signal })))
    await first
    await sleep(1)
    stop.abort()
    expect((await Promise.all(folded)).map(({ code, outcome }) => `${code} ${outcome}`)).toEqual(
      folded.map(() => 'QUORATE_ABORTED unknown'),
    )
  }))

test('additions with different timeouts behind a removal: start together', () =>
  farApart(async (store) => {
    const [rooms, beganAtMs] = [roomsOf(store), performance.now()]
    const removed = rooms.remove('hall', 'bob')
    await Promise.all([
      removed,
      ...Array.from({ length: 20 }, (_, at) => rooms.add('hall', 'bob', { timeoutMs: 4_000 + at })),
    ])
    expect(performance.now() - beganAtMs).toBeLessThan(4 * ROUND_TRIP_MS)
  }))
