/** Addresses that replicas advertise: which one counts, which one is dialed, and which processes learn it. */
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../../src/core/base/random.ts'
import {
  Addresses,
  readAddresses,
  writeAddress,
  type AddressesConfig,
  type AdvertisedAddress,
} from '../../../../../src/core/model/membership/addresses.ts'
import { membershipOf } from '../../../../../src/core/model/membership/membership.ts'
import type { RecordWrite } from '../../../../../src/core/model/records/record.ts'
import { AddressPlay, type Omission, type PlaySetting } from './address-play.ts'

const FIRST = 'ws://127.0.0.1:1'
const SECOND = 'ws://127.0.0.1:2'
const THIRD = 'ws://127.0.0.1:3'
const membership = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))

/** Those of replica a unless told otherwise. b is configured at `FIRST`. */
function addressesOf(config: Partial<AddressesConfig> = {}): Addresses<object> {
  const defaults = { membership, self: 'a', advertised: '', stored: [], mayReplace: () => true }
  const addresses = new Addresses<object>({ ...defaults, ...config })
  addresses.configure('b', FIRST)
  return addresses
}

function ofB(url: string, revision: number): AdvertisedAddress {
  return { id: 'b', url, revision }
}

describe('the address of another replica', () => {
  test('several told in any order: the one with the highest revision is dialed first', () => {
    const told = [ofB(SECOND, 1), ofB(THIRD, 2), ofB(FIRST, 3), ofB(SECOND, 4)]
    for (const order of [told, told.toReversed(), [...told.slice(2), ...told]]) {
      const addresses = addressesOf()
      for (const one of order) addresses.learn(one)
      expect(addresses.preferred('b')).toBe(SECOND)
    }
  })

  test('two with one revision, as after a lost disk: every process chooses the same', () => {
    const [one, other] = [addressesOf(), addressesOf()]
    for (const url of [SECOND, THIRD]) one.learn(ofB(url, 1))
    for (const url of [THIRD, SECOND]) other.learn(ofB(url, 1))
    expect(one.preferred('b')).toBe(other.preferred('b'))
  })

  test('no answer: the advertised and the configured one are dialed in turn, and the one that answered first again', () => {
    const addresses = addressesOf()
    addresses.learn(ofB(SECOND, 1))
    expect([1, 2, 3, 4].map(() => addresses.next('b'))).toEqual([SECOND, FIRST, SECOND, FIRST])
    addresses.reached('b')
    expect(addresses.dialed('b')).toBe(FIRST)
    expect(addresses.next('b')).toBe(FIRST)
    addresses.learn(ofB(THIRD, 2))
    expect(addresses.next('b')).toBe(THIRD)
  })

  test('told while an attempt is under way that then succeeds: the next attempt goes to the new one', () => {
    const addresses = addressesOf()
    addresses.next('b')
    addresses.learn(ofB(SECOND, 1))
    addresses.reached('b')
    expect(addresses.next('b')).toBe(SECOND)
  })

  test('not allowed in place of the configured one: stays out, and is passed on all the same', () => {
    const addresses = addressesOf({ mayReplace: () => false })
    expect(addresses.learn(ofB(SECOND, 1))).toEqual(ofB(SECOND, 1))
    expect(addresses.preferred('b')).toBe(FIRST)
    expect(addresses.updatesFor({})).toEqual([ofB(SECOND, 1)])
  })

  test('no longer advertised: the configured one counts again', () => {
    const addresses = addressesOf()
    addresses.learn(ofB(SECOND, 1))
    addresses.learn(ofB('', 2))
    expect(addresses.preferred('b')).toBe(FIRST)
  })

  test('of an id that is no member: ignored, also where it was stored', () => {
    const stored = [{ id: 'x', url: SECOND, revision: 9 }]
    const addresses = addressesOf({ stored })
    expect(addresses.learn(stored[0] as AdvertisedAddress)).toBeUndefined()
    expect(addresses.all).toEqual([])
  })
})

describe('the own address', () => {
  test.for([
    { stored: undefined, advertised: SECOND, now: { url: SECOND, revision: 1 } },
    { stored: { url: SECOND, revision: 4 }, advertised: SECOND, now: { url: SECOND, revision: 4 } },
    { stored: { url: FIRST, revision: 4 }, advertised: SECOND, now: { url: SECOND, revision: 5 } },
    { stored: { url: FIRST, revision: 4 }, advertised: '', now: { url: '', revision: 5 } },
  ])('stored $stored, started with "$advertised": advertised as $now', ({ stored, advertised, now }) => {
    const addresses = addressesOf({ advertised, stored: stored === undefined ? [] : [{ id: 'a', ...stored }] })
    expect(addresses.ownUpdateFor({})).toEqual({ id: 'a', ...now })
  })

  test('never advertised: nothing is told', () => {
    const addresses = addressesOf()
    expect(addresses.ownUpdateFor({})).toBeUndefined()
    expect(addresses.updatesFor({})).toBeUndefined()
  })

  test('another one is told, such as from before a lost disk: counts on above it, and tells each link again', () => {
    const addresses = addressesOf({ advertised: SECOND })
    const link = {}
    expect(addresses.ownUpdateFor(link)).toMatchObject({ revision: 1 })
    expect(addresses.ownUpdateFor(link)).toBeUndefined()
    expect(addresses.learn({ id: 'a', url: THIRD, revision: 7 })).toEqual({ id: 'a', url: SECOND, revision: 8 })
    expect(addresses.ownUpdateFor(link)).toEqual({ id: 'a', url: SECOND, revision: 8 })
  })
})

test('news: each link is told once, and again after a change', () => {
  const addresses = addressesOf()
  const [one, other] = [{}, {}]
  addresses.learn(ofB(SECOND, 1))
  expect(addresses.updatesFor(one)).toEqual([ofB(SECOND, 1)])
  expect(addresses.updatesFor(one)).toBeUndefined()
  expect(addresses.updatesFor(other)).toEqual([ofB(SECOND, 1)])
  addresses.learn(ofB(SECOND, 1))
  expect(addresses.updatesFor(one)).toBeUndefined()
  addresses.learn(ofB(THIRD, 2))
  expect(addresses.updatesFor(one)).toEqual([ofB(THIRD, 2)])
})

test('stored addresses: come back as they were, and other records of the replica are left alone', () => {
  const writes: RecordWrite[] = []
  const known = [ofB(SECOND, 3), { id: 'c', url: '', revision: 1 }]
  for (const one of known) writeAddress(one, { writes })
  const self: RecordWrite = { keyspace: 0, key: '/self', record: { kind: 'lww', op: 1, at: 5, value: null } }
  expect(readAddresses([self, ...writes])).toEqual(known)
})

describe('replicas that move while others are away and disks are lost', () => {
  test.for<PlaySetting>([{ replicas: 2 }, { replicas: 3 }, { replicas: 5 }])(
    '$replicas replicas: all find each other again, and a client finds them',
    (setting) => {
      const sums = { moves: 0, turnedAway: 0 }
      for (let seed = 1; seed <= 200; seed++) {
        const play = new AddressPlay(new Random(seed), setting)
        play.play(8)
        expect(play.lost, `seed ${seed}`).toEqual([])
        sums.moves += play.moves
        sums.turnedAway += play.turnedAway
      }
      expect(Math.min(sums.moves, sums.turnedAway)).toBeGreaterThan(100)
    },
  )

  test.for<Omission>(['gossip', 'refutation'])('without %s: some are lost', (omits) => {
    const lost = Array.from({ length: 50 }, (_, seed) => {
      const play = new AddressPlay(new Random(seed), { replicas: 3, omits })
      play.play(8)
      return play.lost.length
    })
    expect(Math.max(...lost)).toBeGreaterThan(0)
  })
})
