/** What a replica offers to a peer that has come back, and in which order. */
import { expect, test } from 'vitest'
import { MissedWrites } from '../../../../src/core/anti-entropy/missed-writes.ts'
import { takeNamed } from '../../../../src/core/model/hash-tree/record-lookup.ts'
import type { Transfer } from '../../../../src/core/model/hash-tree/session-message.ts'
import { ChangeLog } from '../../../../src/core/base/change-log.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { LocalMessage } from '../../../../src/core/protocol/message.ts'
import { CopyWindow } from '../../../../src/core/peers/copy-window.ts'
import { Step } from '../../../../src/core/protocol/step.ts'

const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'lww' }
const KEYSPACE = definitionFingerprint(CARTS)
const RECORD = { kind: 'lww', op: 1, at: 1, value: null } as const
const HEARTBEAT_MS = 1_000
const PEER = 2

/** A replica with index 0 or 1, of which replica 2 comes and goes. */
class Bench {
  readonly missed: MissedWrites
  readonly log = new ChangeLog(1_024)
  readonly usable = new Set([0, 1, PEER])
  nowMs = 10_000
  breaks = 0
  #id = 0

  constructor(index = 0) {
    this.missed = new MissedWrites({
      index,
      membership: membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' }))),
      definitions: new Map([[KEYSPACE, CARTS]]),
      log: this.log,
      heartbeatMs: HEARTBEAT_MS,
      usable: (replica) => this.usable.has(replica),
      breaksOf: () => this.breaks,
      asOf: (_, sinceMs) => sinceMs,
      sendDefinitions: () => {},
      nextId: () => ++this.#id,
      pace: (_, nowMs) => nowMs,
      windowTo: () => new CopyWindow(),
      lookUp: ({ names }, step, then) => {
        const lookup = { kind: 'named', names, sizeBytesMax: 1_000 } as const
        const found = takeNamed(
          lookup,
          names.map(() => RECORD),
        )
        then(found, this.now, step)
      },
    })
    this.tick()
  }

  get now(): { monoMs: number; wallMs: number } {
    return { monoMs: this.nowMs, wallMs: 0 }
  }

  change(prefix: string, count: number): readonly string[] {
    const keys = Array.from({ length: count }, (_, i) => `${prefix}${i}`)
    for (const key of keys) this.log.note(KEYSPACE, key)
    return keys
  }

  tick(afterMs = 0): readonly LocalMessage[] {
    this.nowMs += afterMs
    const step = new Step()
    this.missed.tick(this.now, step)
    return step.messages
  }

  answer(offer: Transfer, kind: 'transferred' | 'declined' = 'transferred'): readonly LocalMessage[] {
    const step = new Step()
    const taken = { id: offer.id, records: [], done: 0, skip: 0 }
    const answer = kind === 'transferred' ? ({ kind, ...taken } as const) : ({ kind, id: offer.id } as const)
    if (!this.missed.answered(answer, PEER, this.now, step)) throw new Error('the answer was not expected')
    return step.messages
  }

  /** Comes back, and takes all offers. Returns the keys in their order. */
  bring(messages = this.back()): readonly string[] {
    const keys: string[] = []
    const offers = [...messages] as Transfer[]
    for (let offer = offers.shift(); offer !== undefined; offer = offers.shift()) {
      keys.push(...offer.offered.map(({ key }) => key))
      offers.push(...(this.answer(offer) as Transfer[]))
    }
    if (this.missed.isBringing(PEER)) throw new Error('it has more to bring')
    return keys
  }

  leave(): void {
    this.usable.delete(PEER)
    this.tick()
  }

  back(): readonly LocalMessage[] {
    this.usable.add(PEER)
    return this.tick()
  }
}

test('the replicas that were there share what has changed since, then what changed shortly before', () => {
  const benches = [0, 1].map((index) => new Bench(index))
  const brought = benches.map((bench) => {
    bench.change('long-ago', 20)
    for (let i = 0; i < 6; i++) bench.tick(HEARTBEAT_MS)
    bench.change('before', 20)
    bench.leave()
    bench.change('away', 50)
    const keys = bench.bring()
    const firstBefore = keys.findIndex((key) => key.startsWith('before'))
    expect(keys.slice(0, firstBefore).every((key) => key.startsWith('away'))).toBe(true)
    expect(keys.slice(firstBefore).every((key) => key.startsWith('before'))).toBe(true)
    return keys
  })
  const all = brought.flat()
  expect([new Set(all).size, all.length]).toEqual([70, 70])
  expect(brought.every((keys) => keys.length > 10)).toBe(true)
})

test('a peer that leaves in the middle: gets the rest when it is back', () => {
  const bench = new Bench()
  bench.usable.delete(1)
  bench.leave()
  const keys = bench.change('away', 100)
  const [offer] = bench.back() as Transfer[]
  const first = offer?.offered.map(({ key }) => key) ?? []
  expect(first.length).toBeLessThan(100)
  bench.leave()
  expect(new Set(bench.bring())).toEqual(new Set(keys))
})

test('a peer that declines, since it has just started: is asked again with what is known of its clock then', () => {
  const bench = new Bench()
  bench.usable.delete(1)
  bench.leave()
  bench.change('away', 3)
  const [offer] = bench.back() as Transfer[]
  expect(bench.answer(offer as Transfer, 'declined')).toEqual([])
  const [again] = bench.tick(HEARTBEAT_MS / 2) as Transfer[]
  expect(again).toMatchObject({ offered: offer?.offered, asOf: bench.nowMs })
  expect(bench.bring([again as Transfer])).toHaveLength(3)
})

test('a peer that declines records which have become too old: is offered them as they are read then', () => {
  const bench = new Bench()
  bench.usable.delete(1)
  bench.leave()
  const keys = bench.change('away', 3)
  const [lost] = bench.back() as Transfer[]
  const [repeated] = bench.tick(10 * HEARTBEAT_MS) as Transfer[]
  expect(repeated).toEqual(lost)
  bench.answer(repeated as Transfer, 'declined')
  const [fresh] = bench.tick(HEARTBEAT_MS / 2) as Transfer[]
  expect(fresh?.asOf).toBe(bench.nowMs)
  expect(bench.bring([fresh as Transfer])).toEqual(keys)
})

test('a peer that declines everything: is asked 30 times, and then left to exchanges', () => {
  const bench = new Bench()
  bench.usable.delete(1)
  bench.leave()
  bench.change('away', 3)
  let offers = 0
  for (let [offer] = bench.back(); offer !== undefined && offers < 100; [offer] = bench.tick(HEARTBEAT_MS / 2)) {
    offers++
    expect([...bench.answer(offer as Transfer, 'declined'), ...bench.tick(1)]).toEqual([])
  }
  expect([offers, bench.missed.isBringing(PEER)]).toEqual([30, false])
})

test('a peer that declines and leaves: gets those records when it is back', () => {
  const bench = new Bench()
  bench.usable.delete(1)
  bench.leave()
  const keys = bench.change('away', 3)
  for (let i = 0; i < 6; i++) bench.tick(HEARTBEAT_MS)
  bench.answer(bench.back()[0] as Transfer, 'declined')
  bench.leave()
  expect(bench.bring()).toEqual(keys)
})

test('a peer that was away between two ticks: is brought what changed meanwhile', () => {
  const bench = new Bench()
  bench.usable.delete(1)
  const keys = bench.change('away', 20)
  bench.breaks++
  expect(bench.bring(bench.tick(HEARTBEAT_MS))).toEqual(keys)
})

test('nothing has changed: nothing is offered', () => {
  const bench = new Bench()
  bench.leave()
  expect(bench.back()).toEqual([])
  expect(bench.missed.isBringing(PEER)).toBe(false)
})

test('a link that breaks a hundred times: what changed before is offered once or twice, and not once for each time', () => {
  const bench = new Bench()
  bench.change('k', 20)
  const breakLink = (): Transfer[] => {
    bench.breaks++
    return bench.tick(10) as Transfer[]
  }
  for (let time = 0; time < 100; time++) breakLink()
  let [offered, offers] = [0, breakLink()]
  while (offers.length > 0) {
    const step = new Step()
    for (const { id, offered: records } of offers) {
      offered += records.length
      bench.missed.answered({ kind: 'transferred', id, records: [], done: 0, skip: 0 }, PEER, bench.now, step)
    }
    offers = step.messages as Transfer[]
  }
  expect(offered).toBeGreaterThan(0)
  expect(offered).toBeLessThanOrEqual(40)
})
