/** The rules of a candidate, with voters' answers written by hand. */
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../../src/core/base/random.ts'
import {
  Candidate,
  CampaignAgenda,
  type Ask,
  type CandidateConfig,
  type VoterAnswer,
} from '../../../../../src/core/model/leases/candidate.ts'
import { leaseFromMs, quorumFreeAtMs } from '../../../../../src/core/model/leases/lease.ts'
import { Observer } from '../../../../../src/core/model/leases/observer.ts'
import { CountQuorum } from '../../../../../src/core/model/quorum/quorum.ts'

const MAJORITY = new CountQuorum(2, 0b111)
const LEASE_MS = 1000

class Seat {
  readonly candidate: Candidate
  readonly agenda = new CampaignAgenda()
  nowMs = 0

  constructor(changes: Partial<CandidateConfig> = {}) {
    const quorums = { voters: 3, electing: MAJORITY, granting: MAJORITY }
    const settings = { leaseMs: LEASE_MS, drift: 0.01, fences: false, random: new Random(1) }
    this.candidate = new Candidate({ proposer: 1, holder: 'me', ...quorums, ...settings, ...changes })
  }

  /** Ticks the candidate. Returns its request. */
  tick(nowMs = this.nowMs): Ask | undefined {
    this.nowMs = nowMs
    this.candidate.tick(nowMs, this.agenda)
    return this.agenda.asks.at(-1)
  }

  /** These voters answer the last request. */
  hear(positions: readonly number[], said: Partial<VoterAnswer> = {}, nowMs = this.nowMs): void {
    this.nowMs = nowMs
    const { attempt } = this.agenda.asks.at(-1) as Ask
    for (const position of positions) this.hearOf(attempt, position, said)
  }

  hearOf(attempt: number, position: number, said: Partial<VoterAnswer> = {}): void {
    const usual = { granted: true, generation: this.candidate.generation, led: undefined, leftMs: 0 }
    const { nowMs, agenda } = this
    this.candidate.answered(position, attempt, { ...usual, ...said }, { nowMs, agenda })
  }

  get asked(): string[] {
    return this.agenda.asks.map(({ kind, generation }) => `${kind} ${generation}`)
  }

  get told(): string[] {
    return this.agenda.events.map(({ kind, generation }) => `${kind} ${generation}`)
  }
}

function leading(changes: Partial<CandidateConfig> = {}): Seat {
  const seat = new Seat(changes)
  seat.tick()
  for (let question = 0; question < 3; question++) seat.hear([0, 1])
  return seat
}

describe('elections', () => {
  test('a group without a leader: the candidate leads after a pre-vote, a vote and a renewal by a quorum', () => {
    const seat = new Seat()
    expect(seat.candidate.role).toBe('follower')
    seat.tick()
    seat.hear([0])
    expect(seat.candidate.role).toBe('pre-candidate')
    seat.hear([1], { generation: 6 })
    expect(seat.candidate.role).toBe('candidate')
    seat.hear([0, 1])
    expect([seat.candidate.role, seat.candidate.leads(seat.nowMs)]).toEqual(['elect', false])
    seat.hear([2, 1])
    expect([seat.candidate.role, seat.candidate.leads(seat.nowMs)]).toEqual(['leader', true])
    expect(seat.asked).toEqual(['pre-vote 0', 'vote 7', 'renew 7'])
    expect(seat.told).toEqual(['elected 7'])
    expect(seat.candidate.leader(0)).toEqual({ id: 'me', generation: 7 })
  })

  test('a candidate that counts from below its own term: violates an invariant, and asks for no vote', () => {
    const seat = new Seat({ above: -1 })
    seat.tick()
    expect(() => seat.hear([0, 1], { generation: -1 })).toThrow("a candidate's terms rise")
    expect(seat.asked).toEqual(['pre-vote 0'])
  })

  test('two answers of one voter: count once', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 0])
    expect(seat.candidate.role).toBe('pre-candidate')
  })

  test('answers to an older attempt: are ignored', () => {
    const seat = new Seat()
    const first = seat.tick() as Ask
    seat.tick(10_000)
    seat.tick(20_000)
    seat.hearOf(first.attempt, 0)
    seat.hearOf(first.attempt, 1)
    expect(seat.candidate.role).toBe('pre-candidate')
  })

  test('a pre-vote refused by a quorum: the term stays, and the next attempt waits for the lease, at most half of its own', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 1], { granted: false, leftMs: 200 })
    expect(seat.asked).toEqual(['pre-vote 0'])
    expect(seat.candidate.wakeAtMs).toBeGreaterThanOrEqual(200)
    expect(seat.candidate.wakeAtMs).toBeLessThan(200 + LEASE_MS / 4)
    const patient = new Seat()
    patient.tick()
    patient.hear([0, 1], { granted: false, leftMs: 900 })
    expect(patient.candidate.wakeAtMs).toBeLessThan(LEASE_MS / 2 + LEASE_MS / 4)
    expect(patient.candidate.wakeAtMs).toBeGreaterThanOrEqual(LEASE_MS / 2)
  })

  test('votes without a winner: the next attempts spread over up to a lease, until a candidate wins', () => {
    const seat = new Seat()
    const waits: number[] = []
    for (let round = 0; round < 60; round++) {
      seat.tick(seat.candidate.wakeAtMs === -Infinity ? 0 : seat.candidate.wakeAtMs)
      seat.hear([0, 1])
      seat.hear([0, 1], { granted: false })
      expect(seat.candidate.role).toBe('follower')
      if (round >= 10) waits.push(seat.candidate.wakeAtMs - seat.nowMs)
    }
    expect(Math.max(...waits)).toBeGreaterThan(LEASE_MS / 2)
    expect(Math.max(...waits)).toBeLessThanOrEqual(LEASE_MS)
    seat.tick(seat.candidate.wakeAtMs)
    seat.hear([0, 1], { granted: false, generation: 99, led: { id: 'other', generation: 99 }, leftMs: 10 })
    expect(seat.candidate.wakeAtMs - seat.nowMs).toBeLessThanOrEqual(10 + LEASE_MS / 4)
  })

  test('a refused pre-vote that is granted later: the candidate campaigns soon', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 1], { granted: false, leftMs: 900 })
    seat.hear([0], {}, 10)
    expect(seat.candidate.wakeAtMs).toBeLessThan(10 + 60)
    expect(seat.tick(seat.candidate.wakeAtMs)?.kind).toBe('pre-vote')
  })

  test('one voter without a lease that answers after a quorum has refused: the candidate waits as long as before', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 1], { granted: false, leftMs: 900 })
    const usualMs = seat.candidate.wakeAtMs
    seat.hear([2, 2], {}, 10)
    expect(seat.candidate.wakeAtMs).toBe(usualMs)
  })

  test('a refused pre-vote with a shorter lease: the candidate waits that long if a quorum answers so, and not for one answer', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 1], { granted: false, leftMs: 900 })
    const usualMs = seat.candidate.wakeAtMs
    seat.hear([2], { granted: false, leftMs: 900 }, 10)
    seat.hear([0], { granted: false, leftMs: 100 }, 10)
    expect(seat.candidate.wakeAtMs).toBe(usualMs)
    seat.hear([1], { granted: false, leftMs: 100 }, 20)
    expect(seat.candidate.wakeAtMs).toBeGreaterThanOrEqual(120)
    expect(seat.candidate.wakeAtMs).toBeLessThan(120 + 20)
  })

  test('a vote that is refused or times out: the candidate resigns the term', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 1])
    seat.hear([1, 2], { granted: false, leftMs: 500 })
    expect(seat.asked).toEqual(['pre-vote 0', 'vote 1', 'resign 1'])
    const silent = new Seat()
    silent.tick()
    silent.hear([0, 1])
    silent.tick(LEASE_MS)
    expect(silent.asked.at(-1)).toBe('resign 1')
    expect(silent.candidate.role).toBe('follower')
  })

  test('votes that arrive after the election timeout: are ignored, and the candidate resigns the term', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 1])
    seat.hear([0])
    seat.hear([1], {}, seat.candidate.wakeAtMs)
    expect(seat.asked).toEqual(['pre-vote 0', 'vote 1', 'resign 1'])
    expect(seat.candidate.role).toBe('follower')
  })

  test('after a lost election: the next campaign has a new term', () => {
    const seat = new Seat()
    seat.tick()
    seat.hear([0, 1])
    seat.tick(LEASE_MS)
    seat.tick(2 * LEASE_MS)
    seat.hear([0, 1], { generation: 0 })
    expect(seat.asked.at(-1)).toBe('vote 2')
  })
})

describe('leading', () => {
  test('a lease: lasts from when the renewal was sent, less the drift and a margin', () => {
    const seat = leading()
    expect(seat.candidate.leftMs(0)).toBeCloseTo(940)
    expect([939, 941].map((nowMs) => seat.candidate.leads(nowMs))).toEqual([true, false])
  })

  test('renewals: extend the lease from when they were sent, and only with a quorum', () => {
    const seat = leading()
    expect(seat.tick(400)?.kind).toBe('renew')
    seat.hear([0], {}, 600)
    expect(seat.candidate.leads(1000)).toBe(false)
    seat.hear([2], {}, 700)
    expect([1339, 1341].map((nowMs) => seat.candidate.leads(nowMs))).toEqual([true, false])
  })

  test('no quorum for a lease: the leader steps down and resigns its term', () => {
    const seat = leading()
    seat.tick(400)
    seat.tick(941)
    expect(seat.told).toEqual(['elected 1', 'lost 1'])
    expect(seat.asked.at(-1)).toBe('resign 1')
    expect(seat.agenda.events.at(-1)).toMatchObject({ reason: 'quorum-lost' })
  })

  test('a pause longer than the lease: an answer that arrived meanwhile does not extend it', () => {
    const seat = leading()
    seat.tick(400)
    seat.hear([0, 1], {}, 2000)
    expect(seat.candidate.leads(2000)).toBe(false)
    expect(seat.told).toEqual(['elected 1', 'lost 1'])
  })

  test('voters that voted for another candidate: one of three changes nothing, two depose the leader', () => {
    const seat = leading()
    seat.tick(400)
    seat.hear([2], { granted: false, generation: 2 })
    expect(seat.candidate.leads(400)).toBe(true)
    seat.hear([1], { granted: false, generation: 2 })
    expect(seat.agenda.events.at(-1)).toMatchObject({ kind: 'lost', reason: 'deposed' })
  })

  test('resigning: the leader tells the voters, and campaigns again after a lease', () => {
    const seat = leading()
    seat.candidate.resign(10, seat.agenda)
    expect(seat.candidate.leads(10)).toBe(false)
    expect(seat.agenda.events.at(-1)).toMatchObject({ kind: 'lost', reason: 'resigned' })
    expect([seat.asked.at(-1), seat.candidate.wakeAtMs]).toEqual(['resign 1', 10 + LEASE_MS])
  })

  test('retiring: the candidate never campaigns again', () => {
    const seat = leading()
    seat.candidate.retire(10, seat.agenda)
    seat.tick(10_000)
    seat.hear([0, 1])
    expect([seat.candidate.role, seat.candidate.wakeAtMs]).toEqual(['retired', Infinity])
    expect(seat.agenda.events.at(-1)).toMatchObject({ kind: 'lost', reason: 'closed' })
  })
})

describe('fencing the previous leader', () => {
  const led = { id: 'old', generation: 3 }

  function elect(): Seat {
    const seat = new Seat({ fences: true })
    seat.tick()
    seat.hear([0, 1], { generation: 3, led })
    seat.hear([0, 1], { led })
    seat.hear([0, 1], { led })
    return seat
  }

  test('a previous leader: the next one leads once it is fenced and a quorum has stored that', () => {
    const seat = elect()
    expect(seat.agenda.events).toEqual([{ kind: 'fence', generation: 4, before: led }])
    expect(seat.candidate.leads(0)).toBe(false)
    seat.candidate.fenced(4, 0, seat.agenda)
    expect(seat.candidate.leads(0)).toBe(false)
    expect(seat.agenda.asks.at(-1)).toMatchObject({ kind: 'renew', acts: true })
    seat.hear([1, 2])
    expect(seat.candidate.leads(0)).toBe(true)
    expect(seat.told).toEqual(['fence 4', 'elected 4'])
  })

  test('fencing in an older term: is ignored', () => {
    const seat = elect()
    seat.candidate.fenced(3, 0, seat.agenda)
    expect(seat.agenda.asks.at(-1)).toMatchObject({ kind: 'renew', acts: false })
  })

  test('during fencing: the lease is renewed, and lost with the quorum', () => {
    const seat = elect()
    expect(seat.tick(400)).toMatchObject({ kind: 'renew', acts: false })
    seat.tick(941)
    expect(seat.candidate.role).toBe('follower')
    expect(seat.told).toEqual(['fence 4'])
  })

  test('no previous leader, or this candidate itself: no fencing', () => {
    expect(leading({ fences: true }).told).toEqual(['elected 1'])
    const seat = leading({ fences: true })
    seat.tick(941)
    seat.tick(941 + LEASE_MS)
    const mine = { led: { id: 'me', generation: 1 } }
    for (let question = 0; question < 3; question++) seat.hear([0, 1], mine)
    expect(seat.told).toEqual(['elected 1', 'lost 1', 'elected 2'])
  })
})

describe('lease arithmetic', () => {
  test('several renewals: the newest that a quorum granted counts', () => {
    expect(leaseFromMs([5, 3, 1], MAJORITY)).toBe(3)
    expect(leaseFromMs([5, -Infinity, -Infinity], MAJORITY)).toBe(-Infinity)
  })

  test('three voters with leases: a quorum can vote when the second lease ends', () => {
    expect(quorumFreeAtMs([50, 30, 10], MAJORITY)).toBe(30)
    expect(quorumFreeAtMs([50, -Infinity, -Infinity], MAJORITY)).toBe(-Infinity)
  })
})

describe('observers', () => {
  const NOTHING = { generation: 0, led: undefined, leftMs: 0 }

  test('an observer: asks each voter again one interval after its answer, or after a lost request', () => {
    const observer = new Observer({ voters: 2, everyMs: 100 })
    expect(observer.due(0)).toBe(0b11)
    observer.heard(0, NOTHING, 30)
    expect([observer.wakeAtMs, observer.due(99), observer.due(100), observer.due(130)]).toEqual([100, 0, 0b10, 0b01])
  })

  test('voters that answered at nearly the same time: are asked again together', () => {
    const observer = new Observer({ voters: 3, everyMs: 100 })
    observer.due(0)
    for (const position of [0, 1, 2]) observer.heard(position, NOTHING, 1 + position)
    expect([observer.due(50), observer.due(100), observer.wakeAtMs]).toEqual([0, 0b111, 200])
  })

  test('an observer in a hurry: asks voters that answered again soon, and waits for the others', () => {
    const observer = new Observer({ voters: 2, everyMs: 100 })
    observer.due(0)
    observer.heard(0, NOTHING, 10)
    observer.hasten(20)
    expect([observer.wakeAtMs, observer.due(30)]).toEqual([30, 0b01])
    // The hurry applied to one request only.
    observer.heard(0, NOTHING, 40)
    expect([observer.due(60), observer.due(100), observer.due(140)]).toEqual([0, 0b10, 0b01])
  })

  test('an observer: an answer to another request of this process postpones its own', () => {
    const observer = new Observer({ voters: 1, everyMs: 100 })
    observer.due(0)
    observer.heard(0, NOTHING, 10)
    observer.heard(0, NOTHING, 90)
    expect([observer.due(110), observer.due(190)]).toEqual([0, 1])
  })

  test('an observer: knows the leader of the highest term whose lease lasts at a voter', () => {
    const observer = new Observer({ voters: 2, everyMs: 100 })
    const old = { id: 'old', generation: 1 }
    const young = { id: 'young', generation: 2 }
    observer.heard(0, { generation: 1, led: old, leftMs: 500 }, 0)
    expect(observer.leader(0)).toEqual(old)
    observer.heard(1, { generation: 2, led: young, leftMs: 300 }, 100)
    expect(observer.leader(100)).toEqual(young)
    observer.heard(1, { generation: 3, led: young, leftMs: 300 }, 200)
    expect(observer.leader(200)).toEqual(old)
    expect(observer.leader(500)).toBeUndefined()
  })
})
