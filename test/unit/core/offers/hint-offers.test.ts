/** Hinted handoff among four replicas: when a hint is offered, when it is dropped, and what becomes of its record. */
import assert from 'node:assert/strict'
import { expect, test } from 'vitest'
import { QuorateError } from '../../../../src/core/base/errors.ts'
import { HINTS_KEYSPACE } from '../../../../src/core/hints/hint.ts'
import { adopt } from '../../../../src/core/model/membership/membership.ts'
import { Placement } from '../../../../src/core/model/membership/placement.ts'
import { assign, EMPTY_RECORD } from '../../../../src/core/model/records/dotted-record.ts'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { stampOf } from '../../../../src/core/model/records/hybrid-time.ts'
import { membersNamed, type HostedReplica } from '../host.ts'
import { moved } from '../layouts.ts'
import { Cluster, FIRST, LIST, LOOSE, OTHER, SECOND, THIRD } from '../tombstones/collecting.ts'

const HEARTBEAT_MS = 100
const OWNER = 'abcd'.charAt(THIRD)
const PLACEMENT = new Placement(membersNamed('abcd'), 3)
/** Keys that `THIRD` holds and `OTHER` does not. */
const KEYS = Array.from({ length: 16_000 }, (_, at) => `k${at}`).filter((key) =>
  PLACEMENT.listOf(key).fallbacks.includes(OTHER),
)
const [ONE = '', TWO = ''] = KEYS

/** `OTHER` keeps hints for `THIRD`. */
class Handoff extends Cluster {
  readonly keeper = this.hosts[OTHER] as HostedReplica
  #op = 0

  constructor(hintAgeMsMax = 60_000) {
    super(undefined, { hintAgeMsMax, horizonMs: 120_000 })
    this.register().meet()
  }

  hint(key = 'k', { owner = THIRD, sizeBytes = 1 } = {}): void {
    const op = ++this.#op
    const write = { op, at: stampOf(this.now(OTHER).wallMs), value: new Uint8Array(sizeBytes), context: EMPTY_CONTEXT }
    const record = assign(EMPTY_RECORD, 900 + op, write)
    const where = { id: op, round: 0, keyspace: LOOSE, key, asOf: this.clock(OTHER) }
    const [answer] = this.ask(OTHER, { kind: 'write', ...where, record, owner, repairs: false })
    assert.equal(answer?.kind, 'written')
  }

  /** Time passes for the handoff alone, so records stay where they are. */
  beats(count: number): void {
    for (let turn = 0; turn < 4 * count; turn++) {
      this.monoMs += HEARTBEAT_MS / 4
      this.handOff(OTHER)
    }
  }

  get hints(): number {
    return this.keeper.disk.recordsIn(HINTS_KEYSPACE).length
  }

  /** The number of versions that a replica has of a key. */
  versionsOn(index: number, key = 'k'): number {
    const record = this.stored[index]?.get(`${LOOSE} ${key}`)
    return record?.kind === 'dotted' ? record.siblings.length : 0
  }
}

test('an owner that is back: gets the record, and only its receipt drops the hint', () => {
  const cluster = new Handoff()
  cluster.away.add(THIRD)
  cluster.hint()
  cluster.beats(3)
  expect([cluster.hints, cluster.offers]).toEqual([1, 0])
  cluster.away.clear()
  cluster.delayed.add('offered')
  cluster.beats(1)
  cluster.arrive()
  expect([cluster.versionsOn(THIRD), cluster.hints]).toEqual([1, 1])
  cluster.arrive()
  cluster.beats(1)
  expect([cluster.hints, cluster.keeper.replica.hintBytes[THIRD]]).toEqual([0, 0])
  expect(cluster.notices.filter(({ kind }) => kind === 'handoff')).toEqual([
    { kind: 'handoff', owner: OWNER, state: 'started', count: 1 },
    { kind: 'handoff', owner: OWNER, state: 'ended', count: 1 },
  ])
})

test('a delivered hint: leaves its record until all replicas of the key have given receipts', () => {
  const cluster = new Handoff()
  cluster.hint()
  cluster.beats(1)
  expect([OTHER, FIRST, SECOND, THIRD].map((index) => cluster.versionsOn(index))).toEqual([1, 0, 0, 1])
  cluster.wait(3 * HEARTBEAT_MS)
  expect([OTHER, FIRST, SECOND, THIRD].map((index) => cluster.versionsOn(index))).toEqual([0, 1, 1, 1])
})

test('a hint that has changed meanwhile: stays, and is offered again', () => {
  const cluster = new Handoff()
  cluster.hint()
  cluster.delayed.add('offered')
  cluster.beats(1)
  cluster.arrive()
  cluster.hint()
  cluster.delayed.clear()
  cluster.arrive()
  expect([cluster.versionsOn(THIRD), cluster.hints]).toEqual([1, 1])
  cluster.beats(2)
  expect([cluster.versionsOn(THIRD), cluster.hints]).toEqual([2, 0])
})

test('hints of one key for two owners: the record stays for the one that is away', () => {
  const cluster = new Handoff()
  cluster.away.add(SECOND)
  for (const owner of [SECOND, THIRD]) cluster.hint('k', { owner })
  cluster.beats(2)
  cluster.wait(5 * HEARTBEAT_MS)
  expect([cluster.hints, cluster.versionsOn(OTHER), cluster.keeper.replica.offers.leftovers.isDue]).toEqual([
    1,
    2,
    false,
  ])
  cluster.away.clear()
  cluster.beats(1)
  expect([cluster.hints, cluster.versionsOn(SECOND)]).toEqual([0, 2])
})

test('an owner without room: keeps its hint, and is asked less and less often', () => {
  const cluster = new Handoff()
  const { disk } = cluster.hosts[THIRD] as HostedReplica
  disk.full = true
  cluster.hint()
  cluster.beats(50)
  expect(cluster.hints).toBe(1)
  // Each attempt offers the digest, and then the record.
  expect(cluster.offers).toBeLessThanOrEqual(2 * 8)
  disk.full = false
  cluster.beats(11)
  expect([cluster.versionsOn(THIRD), cluster.hints]).toEqual([1, 0])
})

test('an owner that stays silent: is asked again, and its late answer to the first attempt drops nothing', () => {
  const cluster = new Handoff()
  cluster.hint()
  cluster.delayed.add('offered')
  cluster.beats(1)
  cluster.arrive()
  const late = cluster.waiting.splice(0)
  while (cluster.waiting.length === 0) cluster.beats(1)
  late[0]?.()
  expect(cluster.hints).toBe(1)
  cluster.arrive()
  expect(cluster.hints).toBe(0)
})

test.for(['away', 'there'])('a hint that is too old, with its owner %s: is dropped, and its record stays', (owner) => {
  const cluster = new Handoff(500)
  if (owner === 'away') cluster.away.add(THIRD)
  cluster.hint()
  cluster.monoMs += 600
  cluster.beats(1)
  expect([cluster.hints, cluster.offers, cluster.versionsOn(OTHER)]).toEqual([0, 0, 1])
  expect(cluster.keeper.replica.offers.leftovers.isDue).toBe(true)
})

test('hints for a member that was removed: are dropped, and their records stay with the replicas of their keys', () => {
  const cluster = new Handoff()
  cluster.away.add(THIRD)
  cluster.hint()
  cluster.beats(1)
  const { membership } = cluster.keeper
  const holders = [...LIST.replicas.filter((index) => index !== THIRD), OTHER].toSorted((a, b) => a - b)
  const after = moved(membership.layout, { holders, voters: holders })
  const members = after.members.map((member, index) =>
    index === THIRD ? { ...member, removedIn: after.number } : member,
  )
  cluster.act(OTHER, (replica, _, step) => replica.reconfigured(adopt(membership, { ...after, members }), step))
  cluster.beats(1)
  expect([cluster.hints, cluster.versionsOn(OTHER)]).toEqual([0, 1])
})

test('a record that cannot be read: keeps its hint, holds up no other, and is delivered once it can be read', () => {
  const cluster = new Handoff()
  const { disk } = cluster.keeper
  const read = disk.read.bind(disk)
  for (const key of [ONE, TWO]) cluster.hint(key)
  disk.read = (keyspace, key) => {
    if (keyspace === LOOSE && key === ONE) throw new QuorateError('QUORATE_STORAGE', 'damaged', { outcome: 'none' })
    return read(keyspace, key)
  }
  cluster.beats(3)
  expect([cluster.hints, cluster.versionsOn(THIRD, TWO)]).toEqual([1, 1])
  disk.read = read
  cluster.beats(10)
  expect([cluster.hints, cluster.versionsOn(THIRD, ONE)]).toEqual([0, 1])
})

test('a total that a crash has left too high: is put right by a pass that finds no hint', () => {
  const cluster = new Handoff()
  cluster.hint()
  for (const { key } of cluster.keeper.disk.recordsIn(HINTS_KEYSPACE))
    cluster.keeper.disk.stage({ keyspace: HINTS_KEYSPACE, key, record: undefined })
  expect(cluster.keeper.replica.hintBytes[THIRD]).toBeGreaterThan(0)
  cluster.beats(1)
  expect(cluster.keeper.replica.hintBytes[THIRD]).toBe(0)
})

test('a hint that is stored while a pass finds none: keeps the total', () => {
  const cluster = new Handoff()
  cluster.hint(ONE)
  const { replica } = cluster.keeper
  const [scan] = cluster.keeper.act((now, step) => replica.offers.hints.tick(now, step), cluster.now(OTHER)).scans
  cluster.hint(TWO)
  cluster.act(OTHER, (_, now, step) => scan && replica.ownScanned(scan, { entries: [], done: true }, now, step))
  expect(scan).toBeDefined()
  expect(replica.hintBytes[THIRD]).toBeGreaterThan(0)
})

/** Each round trip to the owner takes a millisecond. Returns their number, and the most records that were under way. */
function deliver(count: number, sizeBytes: number): { readonly roundTrips: number; readonly inFlightMax: number } {
  const cluster = new Handoff()
  for (const key of KEYS.slice(0, count)) cluster.hint(key, { sizeBytes })
  cluster.delayed.add('offered')
  let [roundTrips, inFlightMax] = [0, 0]
  for (; cluster.hints > 0; roundTrips++) {
    for (let turn = 0; turn < 16; turn++) cluster.handOff(OTHER)
    const stored = cluster.hosts[THIRD]?.disk.recordsIn(LOOSE).length ?? 0
    inFlightMax = Math.max(inFlightMax, stored - (count - cluster.hints))
    cluster.monoMs++
    cluster.arrive()
  }
  return { roundTrips, inFlightMax }
}

test('small hints: a thousand are delivered in a round trip to their owner', () => {
  const { roundTrips, inFlightMax } = deliver(3_000, 10)
  expect(roundTrips).toBeLessThanOrEqual(4)
  expect(inFlightMax).toBeGreaterThan(1_000)
})

test('large hints: fill the largest window on a link without a limit, and no more than its pages', () => {
  const { inFlightMax } = deliver(300, 128 * 1_024)
  expect(inFlightMax).toBeGreaterThanOrEqual(32)
  expect(inFlightMax).toBeLessThanOrEqual(32 + 8)
})
