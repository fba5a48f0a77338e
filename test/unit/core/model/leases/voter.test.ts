/** The rules of a voter: votes, leases, and what it stores. */
import { describe, expect, test } from 'vitest'
import { Voter, isFarAhead, type Renewal } from '../../../../../src/core/model/leases/voter.ts'
import {
  Voters,
  GENERATION_AHEAD_MAX,
  groupKey,
  groupName,
  groupOfKey,
  groupToRecord,
  recordToGroup,
  type GroupRecord,
} from '../../../../../src/core/model/leases/group.ts'
import { voterCount } from '../../../../../src/core/model/membership/voters.ts'
import { membershipOf } from '../../../../../src/core/model/membership/membership.ts'

const ANN = { proposer: 1, holder: 'ann', leaseMs: 1000, acts: true }
const BOB = { proposer: 2, holder: 'bob', leaseMs: 1000, acts: true }

function ann(generation: number, more: Partial<Renewal> = {}): Renewal {
  return { ...ANN, generation, ...more }
}

function bob(generation: number, more: Partial<Renewal> = {}): Renewal {
  return { ...BOB, generation, ...more }
}

function votedFor(asked: Renewal): GroupRecord {
  const { generation, proposer, holder, leaseMs } = asked
  return { generation, proposer, holder, leaseMs, led: undefined }
}

function voter(waitMs = 0): Voter {
  return new Voter({ drift: 0.1, nowMs: 0, waitMs })
}

describe('votes', () => {
  test('a first vote: is granted and stored with the lease', () => {
    expect(voter().vote(ann(3), undefined, 0)).toEqual({ granted: true, write: votedFor(ann(3)) })
  })

  test('another candidate in the same term: is refused, even after the lease', () => {
    expect(voter().vote(bob(3), votedFor(ann(3)), 1e9)).toEqual({ granted: false })
  })

  test('a lower term: is refused, even for the same candidate', () => {
    expect(voter().vote(ann(2), votedFor(ann(3)), 0)).toEqual({ granted: false })
  })

  test('a repeated request: is granted, and not stored again', () => {
    expect(voter().vote(ann(3), votedFor(ann(3)), 0)).toEqual({ granted: true })
    const longer = ann(3, { leaseMs: 2000 })
    expect(voter().vote(longer, votedFor(ann(3)), 0)).toEqual({ granted: true, write: votedFor(longer) })
  })

  test('a granted lease: other candidates are refused until it ends, with the drift; its holder is not', () => {
    const subject = voter()
    subject.vote(ann(1), undefined, 0)
    expect(subject.leftMs(100)).toBe(1000)
    expect([1099, 1100].map((nowMs) => subject.vote(bob(2), votedFor(ann(1)), nowMs).granted)).toEqual([false, true])
    const other = voter()
    other.vote(ann(1), undefined, 0)
    expect(other.vote(ann(2), votedFor(ann(1)), 10).granted).toBe(true)
  })

  test('a restarted voter: waits before it votes for another candidate', () => {
    const subject = voter(500)
    expect(subject.would(BOB, votedFor(ann(1)), 499)).toBe(false)
    expect(subject.would(ANN, votedFor(ann(1)), 0)).toBe(true)
    expect(subject.would(BOB, votedFor(ann(1)), 500)).toBe(true)
  })

  test('the last leader: stays in the record when the voter votes for another candidate', () => {
    const led = { id: 'ann', generation: 1 }
    const { write } = voter().vote(bob(2), { ...votedFor(ann(1)), led }, 0)
    expect(write).toEqual({ ...votedFor(bob(2)), led })
  })
})

describe('renewals', () => {
  test('by the elected candidate: each extends the lease', () => {
    const subject = voter()
    const record = { ...votedFor(ann(1)), led: { id: 'ann', generation: 1 } }
    subject.vote(ann(1), undefined, 0)
    expect(subject.renew(ann(1), record, 900)).toEqual({ granted: true })
    expect(subject.leftMs(900)).toBe(1100)
  })

  test('the first that says that the candidate leads: is stored; one without this is not', () => {
    const record = votedFor(ann(1))
    expect(voter().renew(ann(1, { acts: false }), record, 0)).toEqual({ granted: true })
    const led = { id: 'ann', generation: 1 }
    expect(voter().renew(ann(1), record, 0)).toEqual({ granted: true, write: { ...record, led } })
  })

  test('in a higher term: is granted immediately, since a quorum has voted in it', () => {
    const subject = voter()
    subject.vote(ann(1), undefined, 0)
    const { granted, write } = subject.renew(bob(2, { acts: false }), votedFor(ann(1)), 10)
    expect({ granted, write }).toEqual({ granted: true, write: votedFor(bob(2)) })
  })

  test('in a lower term, or by another candidate: are refused', () => {
    expect(voter().renew(ann(1), votedFor(bob(2)), 0)).toEqual({ granted: false })
    expect(voter().renew(ann(2), votedFor(bob(2)), 0)).toEqual({ granted: false })
  })
})

describe('resignations', () => {
  test('by the elected candidate: ends the lease, and its earlier requests are refused', () => {
    const subject = voter()
    subject.vote(ann(1), undefined, 0)
    expect(subject.resign(ann(1), votedFor(ann(1)), 10)).toBe(true)
    expect(subject.leftMs(10)).toBe(0)
    expect(subject.renew(ann(1), votedFor(ann(1)), 20)).toEqual({ granted: false })
    expect(subject.vote(ann(1), votedFor(ann(1)), 20)).toEqual({ granted: false })
    expect(subject.vote(bob(2), votedFor(ann(1)), 20).granted).toBe(true)
  })

  test('by another candidate, or in another term: changes nothing', () => {
    const subject = voter()
    subject.vote(ann(2), undefined, 0)
    expect(subject.resign(bob(2), votedFor(ann(2)), 10)).toBe(false)
    expect(subject.resign(ann(1), votedFor(ann(2)), 10)).toBe(false)
    expect(subject.leftMs(10)).toBe(1090)
  })
})

describe('groups', () => {
  test('voters: are an odd number of members, five at most', () => {
    expect([1, 2, 3, 4, 5, 6, 31].map((members) => voterCount(members))).toEqual([1, 1, 3, 3, 5, 5, 5])
    const members = ['a', 'b', 'c', 'd'].map((id) => ({ id, zone: '' }))
    const voters = new Voters(membershipOf(members))
    const { replicas } = voters.listOf('lock:x')
    expect(replicas).toHaveLength(3)
    expect([0, 1, 2, 3].filter((replica) => voters.has('lock:x', replica))).toEqual(replicas.toSorted((a, b) => a - b))
  })

  test('records: come back as they were, with and without a leader', () => {
    const record = votedFor(ann(7))
    expect(recordToGroup(groupToRecord(record))).toEqual(record)
    const led = { ...record, led: { id: 'b/"', generation: 6 } }
    expect(recordToGroup(groupToRecord(led))).toEqual(led)
    expect(recordToGroup(undefined)).toBeUndefined()
    expect(recordToGroup({ kind: 'lww', at: 1, op: 1, value: null })).toBeUndefined()
  })

  test('names: locks and groups never share one, and a key gives its group', () => {
    expect(groupName('lock', 'x')).not.toBe(groupName('group', 'x'))
    expect(groupOfKey(groupKey('lock:x'))).toBe('lock:x')
    expect(groupOfKey('/hints/a')).toBeUndefined()
  })

  test('a term far above the last one: is recognised', () => {
    expect(isFarAhead(GENERATION_AHEAD_MAX, undefined)).toBe(false)
    expect(isFarAhead(GENERATION_AHEAD_MAX + 1, undefined)).toBe(true)
    expect(isFarAhead(GENERATION_AHEAD_MAX + 1, votedFor(ann(1)))).toBe(false)
  })
})
