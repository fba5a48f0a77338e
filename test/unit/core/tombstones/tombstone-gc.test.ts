/** Erasing deleted records: who has to agree, for how long, what is remembered, and what is refused afterwards. */
import { describe, expect, test } from 'vitest'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { EMPTY_RECORD, mergeDotted, assign } from '../../../../src/core/model/records/dotted-record.ts'
import { stampOf } from '../../../../src/core/model/records/hybrid-time.ts'
import { digestOf } from '../../../../src/core/model/records/merge.ts'
import type { LocalMessage, Assign } from '../../../../src/core/protocol/message.ts'
import type { DottedRecord, LwwRecord, StoredRecord } from '../../../../src/core/model/records/record.ts'
import { CLIENT, WALL_MS } from '../host.ts'
import { CARTS, Cluster, FIRST, HORIZON_MS, LIST, LOOSE, OTHER, SEATS, SECOND, THIRD } from './collecting.ts'
import { added, copying, bootstrapped, moved } from '../layouts.ts'

const value = (op: number, context = EMPTY_CONTEXT, actor = 100 + FIRST): DottedRecord => {
  return assign(EMPTY_RECORD, actor, { op, at: stampOf(WALL_MS) + op, value: Uint8Array.of(op), context })
}
const PUT = value(1)
const DELETED = mergeDotted(
  PUT,
  assign(PUT, 100 + SECOND, { op: 2, at: stampOf(WALL_MS) + 2, value: null, context: PUT.context }),
)
const GONE = [false, false, false]
const THERE = [true, true, true]
const lww = (at: number, bytes: Uint8Array | null): StoredRecord => ({
  kind: 'lww',
  op: 1,
  at: stampOf(WALL_MS) + at,
  value: bytes,
})

const assignOf = (op: number, more: Partial<Assign> = {}): Assign => ({
  kind: 'assign',
  id: 50 + op,
  round: 0,
  keyspace: CARTS,
  key: 'k',
  incarnation: 100 + FIRST,
  run: 1,
  op,
  at: stampOf(WALL_MS) + op,
  context: EMPTY_CONTEXT,
  value: Uint8Array.of(op),
  again: false,
  ...more,
})

/** A cluster that has erased the key. */
function erased(): Cluster {
  const cluster = new Cluster().register()
  cluster.put(DELETED)
  cluster.wait(2 * HORIZON_MS)
  expect(cluster.held()).toEqual(GONE)
  return cluster
}

/** Twice the time for which a message may be under way. */
const HOLD_MS = HORIZON_MS / 2

describe('who agrees', () => {
  test('a delete that all replicas hold: is erased after a horizon, not before, by the word of the first', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    cluster.wait(HORIZON_MS)
    expect(cluster.held()).toEqual(THERE)
    cluster.wait(HORIZON_MS / 2)
    expect(cluster.held()).toEqual(GONE)
    expect(new Set(cluster.said.filter((line) => line.includes('collect')))).toEqual(
      new Set([`${FIRST} collect ${SECOND}`, `${FIRST} collect ${THIRD}`]),
    )
    expect(cluster.said.some((line) => line.includes(String(OTHER)))).toBe(false)
    expect(cluster.hosts[FIRST]?.replica.tombstoneGc.progress).toEqual({ waiting: 0, erased: 1 })
  })

  test('a value: is never erased, nor a delete beside a value', () => {
    const cluster = new Cluster().register()
    cluster.put(PUT)
    cluster.put(mergeDotted(DELETED, value(9, EMPTY_CONTEXT, 999)))
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held()).toEqual(THERE)
    expect(cluster.said).toEqual([])
  })

  test('a value that expires: is erased when its time is over for all replicas, and a horizon later', () => {
    const cluster = new Cluster().register()
    cluster.put({ ...(lww(5, Uint8Array.of(1)) as LwwRecord), expires: WALL_MS + 3 * HORIZON_MS }, LIST.replicas, SEATS)
    cluster.wait(4 * HORIZON_MS)
    expect(cluster.held(SEATS)).toEqual(THERE)
    cluster.wait(HORIZON_MS / 2)
    expect(cluster.held(SEATS)).toEqual(GONE)
  })

  test('a value whose time is not over by the clock of one replica: stays', () => {
    const cluster = new Cluster().register()
    cluster.wallAheadMs[SECOND] = -5 * HORIZON_MS
    cluster.put({ ...(lww(5, Uint8Array.of(1)) as LwwRecord), expires: WALL_MS }, [FIRST, THIRD], SEATS)
    cluster.stored[SECOND]?.set(`${SEATS} k`, { ...(lww(5, Uint8Array.of(1)) as LwwRecord), expires: WALL_MS })
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held(SEATS)).toEqual(THERE)
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held(SEATS)).toEqual(GONE)
  })

  test('a replica that is away: keeps the key everywhere, for as long as it takes', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    cluster.away.add(THIRD)
    cluster.wait(20 * HORIZON_MS)
    expect(cluster.held()).toEqual(THERE)
    cluster.away.delete(THIRD)
    cluster.wait(HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
  })

  test('a replica that holds the value still: keeps the delete everywhere', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED, [FIRST, SECOND])
    cluster.put(PUT, [THIRD])
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held()).toEqual(THERE)
    cluster.put(DELETED, [THIRD])
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
  })

  test.for([
    ['at once', () => {}],
    ['after a pause', (cluster: Cluster) => void (cluster.monoMs += 3 * HORIZON_MS)],
  ] as const)(
    'a replica that gets an old delete %s: keeps it everywhere while its value may be under way',
    ([what, pause]) => {
      const cluster = new Cluster().register()
      cluster.put(DELETED, [FIRST, SECOND])
      cluster.put(PUT, [THIRD])
      cluster.wait(what === 'at once' ? 3 * HORIZON_MS : 25)
      pause(cluster)
      cluster.put(DELETED, [THIRD])
      cluster.wait(HOLD_MS)
      expect(cluster.held()).toEqual(THERE)
      cluster.wait(HOLD_MS)
      expect(cluster.held()).toEqual(GONE)
    },
  )

  test('a clock that is an hour behind: keeps the delete everywhere for that hour', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    cluster.wallAheadMs[SECOND] = -3_600_000
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held()).toEqual(THERE)
    cluster.wallAheadMs[SECOND] = 0
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
  })

  test('a record that changes meanwhile: the time begins anew', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    cluster.wait(HORIZON_MS)
    const context = DELETED.context
    const later = mergeDotted(DELETED, assign(DELETED, 999, { op: 3, at: stampOf(WALL_MS) + 3, value: null, context }))
    cluster.put(later)
    cluster.wait(HOLD_MS)
    expect(cluster.held()).toEqual(THERE)
    cluster.wait(HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
  })

  test('wall clocks that all jump ahead by an hour: change nothing', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    cluster.wait(HORIZON_MS / 2)
    cluster.wallAheadMs = [3_600_000, 3_600_000, 3_600_000, 3_600_000]
    cluster.wait(HORIZON_MS / 2)
    expect(cluster.held()).toEqual(THERE)
    cluster.wait(HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
  })

  test('a delete by a clock that was an hour ahead: stays until that hour is over, and new keys can be written', () => {
    const cluster = new Cluster().register()
    const hour = 3_600_000
    cluster.wallAheadMs = [hour, hour, hour, hour]
    cluster.put(lww(hour * 4096, null), undefined, SEATS)
    cluster.wallAheadMs = [0, 0, 0, 0]
    cluster.wait(3 * HORIZON_MS)
    expect(cluster.held(SEATS)).toEqual(THERE)
    const record = { ...lww(cluster.monoMs * 4096, Uint8Array.of(1)), op: 2 } as LwwRecord
    const write = { kind: 'write', id: 1, round: 0, keyspace: SEATS, key: 'new', record, repairs: false } as const
    expect(cluster.ask(FIRST, { ...write, asOf: cluster.clock(FIRST) })).toMatchObject([{ kind: 'written' }])
    cluster.wallAheadMs = cluster.wallAheadMs.map(() => hour)
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held(SEATS)).toEqual(GONE)
  })

  test('a replica that starts again: has held nothing for any time; a first one finds the key on its walk', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    cluster.wait(HORIZON_MS)
    for (const index of LIST.replicas) cluster.restart(index)
    cluster.wait(HOLD_MS)
    expect(cluster.held()).toEqual(THERE)
    cluster.wait(HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
  })

  test('in a sloppy keyspace a member that keeps the key for another: keeps the delete everywhere', () => {
    const cluster = new Cluster().register().meet()
    cluster.put(DELETED, LIST.replicas, LOOSE)
    const hint = {
      kind: 'write',
      id: 1,
      round: 0,
      keyspace: LOOSE,
      key: 'k',
      record: PUT,
      owner: THIRD,
      repairs: false,
    } as const
    cluster.ask(OTHER, { ...hint, asOf: cluster.clock(OTHER) })
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held(LOOSE)).toEqual(THERE)
    cluster.handOff(OTHER)
    cluster.away.add(OTHER)
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held(LOOSE)).toEqual(THERE)
    cluster.away.delete(OTHER)
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held(LOOSE)).toEqual(GONE)
  })

  test('once members were added: who held the key before has nothing left of it, or it stays deleted everywhere', () => {
    const cluster = new Cluster(moved(added(bootstrapped('abc'), 'd'), { holders: [0, 1, 2, 3] })).register().meet()
    cluster.put(PUT, [OTHER])
    cluster.put(DELETED)
    cluster.away.add(OTHER)
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held()).toEqual(THERE)
    cluster.away.delete(OTHER)
    cluster.wait(3 * HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
    expect(cluster.stored[OTHER]?.has(`${CARTS} k`)).toBe(false)
  })

  test('a former replica with a write that the tombstone has not seen: passes it on, and nothing is collected', () => {
    const cluster = new Cluster(moved(added(bootstrapped('abc'), 'd'), { holders: [0, 1, 2, 3] })).register().meet()
    const unseen = value(9, EMPTY_CONTEXT, 999)
    cluster.put(unseen, [OTHER])
    cluster.put(DELETED)
    cluster.wait(5 * HORIZON_MS)
    expect(digestOf(cluster.stored[FIRST]?.get(`${CARTS} k`))).toBe(digestOf(mergeDotted(DELETED, unseen)))
    expect(cluster.stored[OTHER]?.has(`${CARTS} k`)).toBe(false)
  })

  test('while keys move: no tombstone is removed', () => {
    const cluster = new Cluster(copying(bootstrapped('abcd'), { holders: [0, 1, 2], voters: [0, 1, 2] })).register()
    cluster.put(DELETED)
    cluster.wait(5 * HORIZON_MS)
    expect(cluster.held()).toEqual(THERE)
  })

  test('the word to erase that is lost: the record comes back, and is erased again', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    cluster.lost.add('collect')
    cluster.wait(1.5 * HORIZON_MS)
    expect(cluster.held()).toEqual([false, true, true])
    cluster.lost.clear()
    cluster.put(DELETED, [FIRST])
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
  })

  test('`collect` for a tombstone not held for the grace period, or from a process that is no member: removes nothing', () => {
    const cluster = new Cluster().register()
    cluster.put(DELETED)
    const entries = [{ keyspace: CARTS, key: 'k', digest: digestOf(DELETED) }]
    const collect = (peer: number): void => {
      cluster.act(SECOND, ({ tombstoneGc }, now, step) =>
        tombstoneGc.asked({ kind: 'collect', id: 1, entries }, { from: CLIENT, peer }, now, step),
      )
    }
    cluster.lost.add('agree')
    collect(FIRST)
    cluster.wait(HORIZON_MS - 25)
    collect(FIRST)
    cluster.wait(HORIZON_MS / 4)
    collect(-1)
    expect(cluster.held()).toEqual(THERE)
  })

  test('`collect` for another tombstone than the one that is held: removes nothing', () => {
    const cluster = new Cluster().register()
    const ask = (kind: 'agree' | 'collect', digest: number): void => {
      const request = { kind, id: 1, entries: [{ keyspace: CARTS, key: 'k', digest }] }
      const asker = { from: CLIENT, peer: FIRST }
      cluster.act(SECOND, ({ tombstoneGc }, now, step) => tombstoneGc.asked(request, asker, now, step))
    }
    cluster.put(DELETED, [SECOND])
    ask('agree', digestOf(DELETED))
    cluster.monoMs += 2 * HORIZON_MS
    ask('collect', digestOf(DELETED) + 1)
    expect(cluster.held()).toEqual([false, true, false])
    ask('collect', digestOf(DELETED))
    expect(cluster.held()).toEqual(GONE)
  })

  test('a tombstone that was erased and comes back: is held since it came back', () => {
    const cluster = new Cluster().register()
    const entries = [{ keyspace: CARTS, key: 'k', digest: digestOf(DELETED) }]
    const ask = (kind: 'agree' | 'collect'): unknown => {
      const asker = { from: CLIENT, peer: FIRST }
      return cluster.act(SECOND, ({ tombstoneGc }, now, step) =>
        tombstoneGc.asked({ kind, id: 1, entries }, asker, now, step),
      )
    }
    cluster.put(DELETED, [SECOND])
    expect(ask('agree')).toMatchObject([{ heldMs: [-1] }])
    cluster.monoMs += 2 * HORIZON_MS
    expect(ask('agree')).toMatchObject([{ heldMs: [HORIZON_MS + HOLD_MS] }])
    ask('collect')
    expect(cluster.held()).toEqual(GONE)
    cluster.put(DELETED, [SECOND])
    expect(ask('agree')).toMatchObject([{ heldMs: [0] }])
  })

  test('a value that expired by a clock which is right again: is not erased', () => {
    const cluster = new Cluster().register()
    const record = { ...(lww(5, Uint8Array.of(1)) as LwwRecord), expires: WALL_MS + 9 * HORIZON_MS }
    const entries = [{ keyspace: SEATS, key: 'k', digest: digestOf(record) }]
    const ask = (kind: 'agree' | 'collect'): void => {
      const asker = { from: CLIENT, peer: FIRST }
      cluster.act(SECOND, ({ tombstoneGc }, now, step) => tombstoneGc.asked({ kind, id: 1, entries }, asker, now, step))
    }
    cluster.put(record, [SECOND], SEATS)
    cluster.wallAheadMs[SECOND] = 10 * HORIZON_MS
    ask('agree')
    cluster.monoMs += 2 * HORIZON_MS
    cluster.wallAheadMs[SECOND] = 0
    ask('collect')
    expect(cluster.held(SEATS)).toEqual([false, true, false])
    cluster.monoMs += 10 * HORIZON_MS
    ask('collect')
    expect(cluster.held(SEATS)).toEqual(GONE)
  })
})

describe('a member that is no replica of the key, and restarts', () => {
  /** The tombstone is due, and only lost questions have kept it. */
  function due(keyspace = CARTS, atFirst?: (cluster: Cluster) => void): Cluster {
    const cluster = new Cluster(moved(added(bootstrapped('abc'), 'd'), { holders: [0, 1, 2, 3] })).register().meet()
    cluster.lost.add('agree')
    atFirst?.(cluster)
    cluster.put(DELETED, LIST.replicas, keyspace)
    cluster.wait(2 * HORIZON_MS)
    return cluster
  }

  function restart(cluster: Cluster, run = 2): void {
    cluster.restart(OTHER, run)
    cluster.lost.delete('agree')
    cluster.act(OTHER, (replica, now, step) => replica.tick(now, step))
    cluster.wait(HOLD_MS / 2)
  }

  test('without a copy: holds nothing up', () => {
    const cluster = due()
    restart(cluster)
    expect(cluster.held()).toEqual(GONE)
  })

  test.for(['hint', 'leftover'])(
    'just after it has erased a %s: keeps the delete until that copy is too old, over several runs',
    (copy) => {
      const keyspace = copy === 'hint' ? LOOSE : CARTS
      const where = { id: 1, round: 0, keyspace, key: 'k' }
      const write = { kind: 'write', ...where, record: PUT, repairs: true } as const
      const cluster = due(keyspace, (early) =>
        early.ask(OTHER, { ...write, ...(copy === 'hint' && { owner: THIRD }), asOf: early.clock(OTHER) }),
      )
      expect(cluster.stored[OTHER]?.has(`${keyspace} k`)).toBe(true)
      if (copy === 'hint') cluster.handOff(OTHER)
      else cluster.act(OTHER, (replica, _, step) => replica.offers.leftovers.add(where, step))
      cluster.wait(150)
      expect(cluster.stored[OTHER]?.has(`${keyspace} k`)).toBe(false)
      const repair = { ...write, asOf: cluster.clock(THIRD) }
      restart(cluster)
      expect(cluster.held(keyspace)).toEqual(THERE)
      for (const run of [3, 4, 5]) restart(cluster, run)
      expect(cluster.ask(THIRD, repair)).toMatchObject([{ kind: 'refused', code: 'too-old' }])
      expect(cluster.held(keyspace)).toEqual(GONE)
    },
  )

  test('with a copy that it cannot pass on: keeps the delete', () => {
    const cluster = due()
    cluster.put(PUT, [OTHER])
    cluster.lost.add('offer')
    for (const run of [2, 3, 4, 5]) restart(cluster, run)
    expect(cluster.held()).toEqual(THERE)
  })

  test.for<[string, (cluster: Cluster, stored: Map<string, StoredRecord>) => unknown]>([
    ['on data that may be an older copy', (cluster) => cluster.lost.add('announced')],
    ['without its quiet time, as when its data was set aside', (_, stored) => stored.delete('0 /quiet')],
    [
      'after a run of 0.4.0, which has only raised the boot counter',
      (_, stored) => {
        const self = stored.get('0 /self') as LwwRecord
        stored.set('0 /self', { ...self, at: self.at + 1 })
      },
    ],
  ])('%s: waits anew', ([, prepare]) => {
    const cluster = due()
    prepare(cluster, cluster.stored[OTHER] as Map<string, StoredRecord>)
    restart(cluster)
    expect(cluster.held()).toEqual(THERE)
    cluster.wait(HOLD_MS)
    expect(cluster.held()).toEqual(GONE)
  })
})

test('replaced writes of a value: are dropped once their retries have run out, which are then too late', () => {
  const cluster = new Cluster().register()
  const record = { ...PUT, replaced: [stampOf(WALL_MS) + 1, 77, 1] }
  for (const index of LIST.replicas) cluster.stored[index]?.set(`${CARTS} k`, record)
  const stored = (): unknown => cluster.stored[FIRST]?.get(`${CARTS} k`)
  cluster.wait(HORIZON_MS - 25)
  expect(stored()).toEqual(record)
  cluster.wait(HORIZON_MS / 2)
  expect(stored()).toEqual({ ...PUT, replaced: [] })
  expect(cluster.stored[FIRST]?.get('0 /erased/siblings')).toMatchObject({ at: record.replaced[0] })
})

describe('after the record was erased', () => {
  test('a new write: gets a dot above all that were erased, and knows that its own below are over', () => {
    const cluster = erased()
    const counter = 2
    expect(cluster.ask(FIRST, assignOf(5))).toMatchObject([{ kind: 'assigned', counter, floor: 1 }])
    expect(cluster.stored[FIRST]?.get(`${CARTS} k`)).toMatchObject({
      context: { vector: [100 + FIRST, counter], cloud: [] },
      siblings: [{ op: 5, counter }],
    })
  })

  test('another key that is not here: begins above as well, and one that is here does not', () => {
    const cluster = erased()
    expect(cluster.ask(FIRST, assignOf(5, { key: 'other' }))).toMatchObject([{ counter: 2, floor: 1 }])
    expect(cluster.ask(FIRST, assignOf(6, { key: 'other' }))).toMatchObject([{ counter: 3, floor: 0 }])
  })

  test('a key that others have written again since: is still above, whatever their writers had seen', () => {
    const cluster = erased()
    const context = { vector: [100 + FIRST, 1], cloud: [] }
    for (const seen of [EMPTY_CONTEXT, context]) {
      cluster.stored[FIRST]?.delete(`${CARTS} k`)
      cluster.put(assign(EMPTY_RECORD, 999, { op: 8, at: stampOf(WALL_MS), value: null, context: seen }), [FIRST])
      const op = seen === context ? 5 : 6
      expect(cluster.ask(FIRST, assignOf(op))).toMatchObject([{ kind: 'assigned', counter: 2 }])
      expect(cluster.stored[FIRST]?.get(`${CARTS} k`)).toMatchObject({ context: { cloud: [] } })
    }
  })

  test('the replica starts again: it remembers', () => {
    const cluster = erased()
    cluster.restart(FIRST)
    expect(cluster.ask(FIRST, assignOf(5, { run: 2 }))).toMatchObject([{ counter: 2, floor: 1 }])
    expect(cluster.ask(FIRST, assignOf(1, { run: 2, again: true }))).toMatchObject([
      { kind: 'refused', code: 'too-late' },
    ])
  })

  test('a context from before: is taken, and replaces nothing that it has not seen', () => {
    const cluster = erased()
    cluster.ask(FIRST, assignOf(5))
    cluster.ask(FIRST, assignOf(6, { context: DELETED.context }))
    expect(cluster.stored[FIRST]?.get(`${CARTS} k`)).toMatchObject({ siblings: [{ op: 5 }, { op: 6 }] })
  })

  test('a retry of the write that was deleted: is too late; one of a newer write is taken', () => {
    const cluster = erased()
    expect(cluster.ask(FIRST, assignOf(1, { again: true }))).toMatchObject([{ kind: 'refused', code: 'too-late' }])
    expect(cluster.ask(FIRST, assignOf(7, { again: true }))).toMatchObject([{ kind: 'assigned' }])
  })

  test('an older copy in a message that was under way: is refused by its age', () => {
    const cluster = new Cluster().register()
    const asOf = cluster.clock(THIRD)
    cluster.put(DELETED)
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held()).toEqual(GONE)
    const late = {
      kind: 'write',
      id: 1,
      round: 0,
      keyspace: CARTS,
      key: 'k',
      record: PUT,
      asOf,
      repairs: true,
    } as const
    expect(cluster.ask(THIRD, late)).toMatchObject([{ kind: 'refused', code: 'too-old' }])
    expect(cluster.held()).toEqual(GONE)
  })

  test.for([
    ['of an earlier run', -1e9],
    ['of a time to come', 1],
    ['more than a quarter of the horizon ago', -HORIZON_MS / 4 - 1],
  ] as const)('a record as of a clock %s: is too old', ([, ms]) => {
    const cluster = new Cluster().register()
    const asOf = cluster.clock(THIRD) + ms
    const write = { kind: 'write', id: 1, round: 0, keyspace: CARTS, key: 'k', record: PUT, repairs: false } as const
    expect(cluster.ask(THIRD, { ...write, asOf })).toMatchObject([{ kind: 'refused', code: 'too-old' }])
    const recent = cluster.clock(THIRD) - HORIZON_MS / 4
    expect(cluster.ask(THIRD, { ...write, asOf: recent })).toMatchObject([{ kind: 'written' }])
  })

  test('a last write: a retry that is older than the erased delete is too late, a copy and a newer one are taken', () => {
    const cluster = new Cluster().register()
    cluster.put(lww(5, null), LIST.replicas, SEATS)
    cluster.wait(2 * HORIZON_MS)
    expect(cluster.held(SEATS)).toEqual(GONE)
    const write = (at: number, repairs: boolean): LocalMessage[] =>
      cluster.ask(THIRD, {
        kind: 'write',
        id: 1,
        round: 0,
        keyspace: SEATS,
        key: 'k',
        record: lww(at, Uint8Array.of(1)),
        asOf: cluster.clock(THIRD),
        repairs,
      })
    expect(write(4, false)).toMatchObject([{ kind: 'refused', code: 'too-late' }])
    expect(write(4, true)).toMatchObject([{ kind: 'written' }])
    cluster.stored[THIRD]?.clear()
    expect(write(6, false)).toMatchObject([{ kind: 'written' }])
  })
})
