/** The table of reservations by itself: what it keeps, for how long, and to whom it releases. */
import { describe, expect, test } from 'vitest'
import type { Ballot } from '../../../../src/core/base/ballot.ts'
import type { PreferenceList } from '../../../../src/core/model/membership/placement.ts'
import { COUNTERS_PER_MS } from '../../../../src/core/model/paxos/ballot-source.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import { stampOf } from '../../../../src/core/model/records/hybrid-time.ts'
import type { RegisterState } from '../../../../src/core/model/records/record.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import {
  hasSoleWriter,
  RESERVATION_MS,
  Reservations,
  RESERVED_BYTES_MAX,
} from '../../../../src/core/registers/reservations.ts'
import type { Keyspace } from '../../../../src/core/requests/keyspace.ts'

const ballot = (counter: number): Ballot => ({ counter, proposer: 1, step: 0 })
const holding = (value: Uint8Array | null): RegisterState => ({ ...UNWRITTEN, value })
const BALLOTS = { promised: ballot(5), accepted: ballot(4) }
/** With a key of one character. */
const FILLING_BYTES = RESERVED_BYTES_MAX - 504

interface Added {
  readonly atMs?: number
  readonly replicas?: readonly number[]
  readonly value?: Uint8Array | null
}

class Bench {
  readonly table = new Reservations()
  readonly step = new Step()
  readonly lists = new Map<string, PreferenceList>()
  readonly keyspace = { fingerprint: 1, listOf: (key: string) => this.lists.get(key) } as Keyspace

  add(key: string, { atMs = 0, replicas = [0, 1], value = Uint8Array.of(1) }: Added = {}): this {
    const list = { replicas } as Partial<PreferenceList> as PreferenceList
    this.lists.set(key, list)
    const prepared = { ballot: ballot(5), accepted: ballot(4), state: holding(value), list, recoveryEpochs: [] }
    this.table.add({ keyspace: this.keyspace, key }, prepared, atMs, this.step)
    return this
  }

  take(key: string): RegisterState | undefined {
    return this.table.take({ keyspace: this.keyspace, key })?.state
  }

  /** The releases since the last call, as key and replica. */
  releasedAt(nowMs: number, isUsable: (replica: number) => boolean = () => true): readonly string[] {
    this.table.releaseDue(nowMs, isUsable, this.step)
    const sent = this.step.messages.map((message, at) => `${'key' in message && message.key}${this.step.to[at]}`)
    this.step.clearSends()
    return sent
  }
}

describe('a reservation', () => {
  test('is taken once, for its key alone, and is then not released', () => {
    const bench = new Bench().add('p').add('q')
    expect(['r', 'p', 'p'].map((key) => bench.take(key)?.value)).toEqual([undefined, Uint8Array.of(1), undefined])
    expect(bench.releasedAt(Infinity)).toEqual(['q0', 'q1'])
  })

  test('is known by its key and both of its ballots', () => {
    const { table, keyspace } = new Bench().add('p')
    const others = [{}, { promised: ballot(6) }, { accepted: ballot(3) }]
    expect(others.map((one) => table.has({ keyspace, key: 'p' }, { ...BALLOTS, ...one }))).toEqual([true, false, false])
    expect(table.has({ keyspace, key: 'q' }, BALLOTS)).toBe(false)
  })

  test('keeps a copy of the value, or that there is none', () => {
    const frame = Uint8Array.of(1, 2, 3)
    const bench = new Bench().add('p', { value: frame.subarray(1) })
    frame.fill(0)
    expect(bench.take('p')?.value).toEqual(Uint8Array.of(2, 3))
    expect(() => bench.add('q', { value: null })).not.toThrow()
    expect(bench.take('q')?.value).toBeNull()
  })

  test('is released when its time is over, once, and cannot be taken then', () => {
    const bench = new Bench().add('p').add('q', { atMs: 10 })
    expect([-1, 0, 9, 10, 11].map((ms) => bench.releasedAt(RESERVATION_MS + ms).join())).toEqual([
      '',
      'p0,p1',
      '',
      'q0,q1',
      '',
    ])
    expect([bench.take('p'), bench.take('q')]).toEqual([undefined, undefined])
  })

  test('is released neither to a replica that may be another incarnation, nor after its key has moved', () => {
    const bench = new Bench().add('p').add('q')
    bench.lists.delete('q')
    expect(bench.releasedAt(Infinity, (replica) => replica === 1)).toEqual(['p1'])
  })

  test('of which a replica has lost the promise: is forgotten without a release, and others stay', () => {
    const bench = new Bench().add('p', { replicas: [0, 2] }).add('q')
    bench.table.discardWith(2)
    expect(bench.releasedAt(Infinity)).toEqual(['q0', 'q1'])
  })

  test('that does not fit any more: is released at once, and one that is taken makes room', () => {
    const bench = new Bench()
    const fits = (bytes: number): boolean => bench.table.hasRoom('p', holding(new Uint8Array(bytes)))
    expect([fits(FILLING_BYTES), fits(FILLING_BYTES + 1)]).toEqual([true, false])
    bench.add('p', { value: new Uint8Array(FILLING_BYTES) }).add('q')
    expect([bench.releasedAt(0), bench.take('q'), fits(0)]).toEqual([['q0', 'q1'], undefined, false])
    bench.take('p')
    expect(fits(FILLING_BYTES)).toBe(true)
  })
})

test.for([
  [RESERVATION_MS - 1, RESERVATION_MS + 1, true],
  [RESERVATION_MS, RESERVATION_MS + 1, false],
  [RESERVATION_MS - 1, RESERVATION_MS, false],
] as const)('a previous write %d ms ago, and another proposer %d ms ago: shows a sole writer, %s', (row) => {
  const [[ownMs, otherMs, isSole], wallMs] = [row, Date.UTC(2026, 0, 1)]
  const operations = [2, stampOf(wallMs), 2, 1, stampOf(wallMs - ownMs), 1]
  const proposers = [1, wallMs * COUNTERS_PER_MS, 2, (wallMs - otherMs) * COUNTERS_PER_MS]
  expect(hasSoleWriter({ ...UNWRITTEN, operations, proposers }, wallMs)).toBe(isSole)
})
