/** One watcher: where a later one begins. */
import { expect, test } from 'vitest'
import { Follower, type FollowerPlan } from '../../../../src/core/watch/follower.ts'

const AT = [10, 20, 30, 40].map((since) => [{ replica: 0, run: 1, since }])
const FIRST = AT[0] ?? []

/** A watcher of a CP keyspace that has been told everything up to the first position. */
function follower(): { readonly of: Follower; readonly tell: (key: string, version: number, at: number) => void } {
  let now = 0
  const plan: FollowerPlan = {
    prefix: '',
    isKey: false,
    remembers: false,
    hasRevisions: true,
    positions: () => AT[now] ?? [],
    from: { positions: FIRST },
  }
  const of = new Follower(plan)
  of.began(false)
  const tell = (key: string, version: number, at: number): void => {
    now = at
    of.changed([{ key, version }])
  }
  return { of, tell }
}

test('changes that are told before the listener has begun wait, since the present state was not read', () => {
  const positions = (): typeof FIRST => FIRST
  const from = { positions: FIRST, after: 'milk' }
  const of = new Follower({ prefix: '', isKey: false, remembers: false, hasRevisions: false, positions, from })
  of.changed([{ key: 'tea', version: 1 }])
  expect([of.next(), of.progress]).toEqual([undefined, from])
  of.began(false)
  expect([of.next(), of.progress]).toEqual([{ kind: 'scan', after: 'milk' }, from])
})

// A leader knows that a change is chosen after replicas have told it, so a read in between shows the state before.
test('a change that reads do not show yet is told to whoever goes on from here', () => {
  const { of, tell } = follower()
  tell('tea', 7, 1)
  expect(of.next()).toEqual({ kind: 'read', keys: ['tea'] })
  expect(of.acceptRead('tea', { version: 6 })).toBe(true)
  expect(of.progress).toEqual({ positions: AT[0] })
  tell('milk', 1, 2)
  of.next()
  of.acceptRead('milk', { version: 1 })
  expect(of.progress).toEqual({ positions: AT[0] })

  of.tick(of.dueAtMs)
  expect(of.next()).toEqual({ kind: 'read', keys: ['tea'] })
  expect(of.acceptRead('tea', { version: 7 })).toBe(true)
  expect(of.progress).toEqual({ positions: AT[2] })
})

test('a key that changes all the time does not hold back where a later watcher begins', () => {
  const { of, tell } = follower()
  for (const [i, version] of [5, 6, 7].entries()) {
    tell('tea', version, i + 1)
    of.next()
    of.acceptRead('tea', { version: version - 1 })
    expect(of.progress).toEqual({ positions: AT[i] })
  }
})

test('values that expire: a later watcher is told the earliest time of those that are left', () => {
  const { of } = follower()
  of.changed(['tea', 'milk'].map((key) => ({ key, version: 1 })))
  of.next()
  of.acceptRead('tea', { version: 1, expires: 100 })
  of.acceptRead('milk', { version: 1, expires: 200 })
  expect(of.progress.expires).toBe(100)
  of.tick(100)
  expect(of.next()).toEqual({ kind: 'read', keys: ['tea'] })
  of.acceptRead('tea', { version: 0 })
  expect(of.progress.expires).toBe(200)
})

test('a value that an earlier watcher has told: is a gap at the moment of its expiry', () => {
  const positions = (): typeof FIRST => FIRST
  const from = { positions: FIRST, expires: 100 }
  const of = new Follower({ prefix: '', isKey: false, remembers: false, hasRevisions: false, positions, from })
  of.began(false)
  of.tick(99)
  expect([of.next(), of.dueAtMs]).toEqual([undefined, 100])
  of.tick(100)
  expect(of.next()).toEqual({ kind: 'gap' })
})

test('more than 65,536 keys: the oldest 1,025 are forgotten, and the others are not told again', () => {
  const { of } = follower()
  for (let key = 0; key <= 65_536; key++) of.acceptRead(String(key), { version: 1 })
  expect(['1025', '1024'].map((key) => of.acceptRead(key, { version: 1 }))).toEqual([false, true])
})

test.for([
  [[7, 7], false],
  [[8], true],
  [[8, 7], true],
  [[7, 8], true],
] as const)('versions %j are reported during a read that finds 7: the key is read again, %s', ([versions, isRead]) => {
  const { of, tell } = follower()
  tell('tea', 7, 1)
  of.next()
  for (const version of versions) tell('tea', version, 2)
  expect(of.acceptRead('tea', { version: 7 })).toBe(true)
  expect(of.next()).toEqual(isRead ? { kind: 'read', keys: ['tea'] } : undefined)
})

test('a key that was absent, and is deleted again while its new value is read: is read once more', () => {
  const { of, tell } = follower()
  tell('tea', 0, 1)
  of.next()
  of.acceptRead('tea', { version: 0 })
  tell('tea', 5, 2)
  of.next()
  tell('tea', 0, 3)
  expect(of.acceptRead('tea', { version: 5 })).toBe(true)
  expect(of.next()).toEqual({ kind: 'read', keys: ['tea'] })
  expect(of.acceptRead('tea', { version: 0 })).toBe(true)
})
