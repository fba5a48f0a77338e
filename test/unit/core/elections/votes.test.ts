/** A replica as a voter: what it answers, stores and refuses, and which candidates it tells of a resignation. */
import { describe, expect, test } from 'vitest'
import type { ElectionRequest, VoterResponse } from '../../../../src/core/protocol/election-message.ts'
import { GENERATION_AHEAD_MAX } from '../../../../src/core/model/leases/group.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { LocalMessage, Request } from '../../../../src/core/protocol/message.ts'
import { resolveCore, type CoreOptions } from '../../../../src/core/model/options/options.ts'
import type { StoredRecord } from '../../../../src/core/model/records/record.ts'
import { OWN_KEYSPACE } from '../../../../src/core/model/records/own-records.ts'
import { CLIENT, HostedReplica, membersNamed, MemoryDisk, sentBy, type Sent } from '../host.ts'

const OTHER = 1_025
const LEASE_MS = 1_000

class Bench extends HostedReplica {
  /** Of the last request. */
  notices: unknown[] = []

  constructor(options: CoreOptions = {}, { full = false, members = 3 } = {}) {
    const membership = membersNamed('abcdefg'.slice(0, members))
    const boot = { incarnation: 7, run: 1 }
    super(new MemoryDisk(), { boot, membership, options: resolveCore(options), monoMs: 5_000, wallMs: 0 })
    this.disk.full = full
  }

  /** The clock starts anew. */
  override restart(): void {
    this.monoMs = 100
    super.restart()
  }

  /** Everything that is sent, and its receiver. */
  sent(request: Request, from = CLIENT): Sent[] {
    const step = this.receive(request, from)
    this.notices = step.notices
    return sentBy(step)
  }

  ping(): void {
    this.receive({ kind: 'ping', sentAt: 0 })
  }

  ask(request: Request, from = CLIENT): LocalMessage {
    const [first] = this.sent(request, from)
    return first?.message as LocalMessage
  }
}

let ids = 0

function head(group = 'lock:x'): { id: number; round: number; group: string } {
  return { id: ++ids, round: 0, group }
}

function vote(generation: number, proposer = 1, more: { group?: string; leaseMs?: number } = {}): ElectionRequest {
  const { group, leaseMs = LEASE_MS } = more
  return { kind: 'vote', ...head(group), generation, proposer, holder: `p${proposer}`, leaseMs }
}

function preVote(proposer: number, group?: string): ElectionRequest {
  return { kind: 'pre-vote', ...head(group), proposer }
}

function renew(generation: number, proposer = 1): ElectionRequest {
  return { ...(vote(generation, proposer) as Extract<ElectionRequest, { kind: 'vote' }>), kind: 'renew', acts: true }
}

function granted(message: LocalMessage): boolean | string {
  return message.kind === 'voter-response' ? message.granted : message.kind === 'refused' ? message.code : message.kind
}

describe('a voter', () => {
  test('a vote: is stored, reported to observers, and kept over a restart', () => {
    const bench = new Bench()
    expect(granted(bench.ask(vote(3)))).toBe(true)
    expect(bench.notices).toEqual([{ kind: 'vote', group: 'lock:x', generation: 3, holder: 'p1', leads: false }])
    bench.restart()
    bench.ping()
    bench.monoMs += 10 * LEASE_MS
    expect(granted(bench.ask(vote(3, 2)))).toBe(false)
    expect(granted(bench.ask(vote(2, 2)))).toBe(false)
    expect(granted(bench.ask(vote(4, 2)))).toBe(true)
  })

  test('a vote for the leader of a keyspace: refuses the ballots of earlier leaders for every key, also after a restart', () => {
    const definition: KeyspaceDefinition = {
      name: 'accounts',
      mode: 'cp',
      n: 3,
      read: '2',
      write: '2',
      conflicts: 'registers',
      leader: true,
    }
    const keyspace = definitionFingerprint(definition)
    const answerTo = (bench: Bench, key: string, counter: number): string =>
      bench.ask({
        kind: 'prepare',
        id: ++ids,
        round: 0,
        keyspace,
        key,
        ballot: { counter, proposer: 1, step: 0 },
        recoveryEpochs: [],
      }).kind
    const bench = new Bench()
    bench.ask({ kind: 'open', id: ++ids, round: 0, name: definition.name, definition, confirmed: true })
    expect(answerTo(bench, 'before', 3)).toBe('promised')
    bench.ask(vote(4, 1, { group: 'keyspace:accounts' }))
    for (const key of ['before', 'new']) expect(answerTo(bench, key, 3)).toBe('preempted')
    bench.restart()
    expect([answerTo(bench, 'new', 3), answerTo(bench, 'new', 4)]).toEqual(['preempted', 'promised'])
  })

  test('after a restart: the voter waits for the lease that it granted, from its first request on', () => {
    const bench = new Bench({ clockDriftMax: 0.1 })
    bench.ask(vote(1))
    bench.restart()
    expect(bench.ask(preVote(2))).toMatchObject({ kind: 'voter-response', granted: false, leftMs: 1.1 * LEASE_MS })
    bench.monoMs += 1.1 * LEASE_MS
    expect(granted(bench.ask(preVote(2)))).toBe(true)
  })

  test('two groups: have separate votes', () => {
    const bench = new Bench()
    bench.ask(vote(1))
    expect(granted(bench.ask(vote(1, 2, { group: 'lock:y' })))).toBe(true)
    expect(granted(bench.ask(preVote(2)))).toBe(false)
  })

  test('an observer: is told the last leader, and the rest of its lease', () => {
    const bench = new Bench()
    bench.ask(vote(2))
    bench.ask(renew(2))
    const told = bench.ask({ kind: 'ask-leader', ...head() }) as VoterResponse
    expect(told).toMatchObject({ granted: false, generation: 2, led: { id: 'p1', generation: 2 } })
    expect(told.leftMs).toBeGreaterThan(LEASE_MS)
    expect(bench.ask({ kind: 'ask-leader', ...head('group:unknown') })).toMatchObject({ generation: 0, leftMs: 0 })
  })

  test.for([2, 3])(
    'a resignation: refused candidates are told once, and %i, which asked first, campaigns first',
    (first) => {
      const bench = new Bench()
      bench.ask(vote(1))
      const [one, other] = [preVote(first), preVote(5 - first)]
      bench.ask(one, first)
      bench.monoMs += 11
      bench.ask(other, 5 - first)
      const resign: ElectionRequest = { kind: 'resign', ...head(), generation: 1, proposer: 1 }
      expect(bench.sent(resign)).toMatchObject([
        { to: first, message: { id: one.id, granted: true, leftMs: 0 } },
        { to: 5 - first, message: { id: other.id, granted: false, leftMs: 100 } },
      ])
      expect(bench.sent(resign)).toEqual([])
    },
  )

  test.for(['234', '432', '342'])(
    'a burst of candidates that arrives as %s: has the same order at every voter',
    (order) => {
      const bench = new Bench()
      bench.ask(vote(1))
      for (const id of order) bench.ask(preVote(Number(id)), Number(id))
      expect(bench.sent({ kind: 'resign', ...head(), generation: 1, proposer: 1 }).map(({ to }) => to)).toEqual([
        2, 3, 4,
      ])
    },
  )

  test.for(['234', '432', '342'])(
    'candidates that arrive one by one as %s while the vote is free: have the same order at every voter, behind older ones',
    (order) => {
      const bench = new Bench()
      const resign = (generation: number): number[] =>
        bench.sent({ kind: 'resign', ...head(), generation, proposer: 1 }).map(({ to }) => to)
      bench.ask(vote(1))
      bench.ask(preVote(9), 9)
      resign(1)
      for (const id of order) {
        bench.monoMs += 150
        bench.ask(preVote(Number(id)), Number(id))
      }
      bench.ask(vote(2))
      expect(resign(2)).toEqual([9, 2, 3, 4])
    },
  )

  test('a resignation: later candidates are told too, and the one that resigned is not', () => {
    const bench = new Bench()
    const mine = preVote(1)
    const late = preVote(2)
    expect([granted(bench.ask(mine)), granted(bench.ask(late, OTHER))]).toEqual([true, true])
    bench.ask(vote(1))
    const resign: ElectionRequest = { kind: 'resign', ...head(), generation: 1, proposer: 1 }
    expect(bench.sent(resign).map(({ to, message }) => [to, (message as VoterResponse).id])).toEqual([[OTHER, late.id]])
  })

  test('names without a vote: are not remembered beyond groupsMax', () => {
    const bench = new Bench({ groupsMax: 1 })
    bench.ask(preVote(2, 'lock:y'))
    expect(granted(bench.ask(preVote(2)))).toBe(true)
    bench.ask(vote(1))
    expect(bench.sent({ kind: 'resign', ...head(), generation: 1, proposer: 1 })).toEqual([])
  })

  test('a resignation in a group without a vote: takes no room from other groups', () => {
    const bench = new Bench({ groupsMax: 1 })
    expect(bench.sent({ kind: 'resign', ...head('lock:y'), generation: 1, proposer: 1 })).toEqual([])
    bench.ask(preVote(2))
    bench.ask(vote(1))
    expect(bench.sent({ kind: 'resign', ...head(), generation: 1, proposer: 1 })).toHaveLength(1)
  })

  test('a candidate whose link is gone: is not told', () => {
    const bench = new Bench()
    bench.ask(vote(1))
    bench.ask(preVote(2))
    bench.replica.forget(CLIENT)
    expect(bench.sent({ kind: 'resign', ...head(), generation: 1, proposer: 1 })).toEqual([])
  })

  test('many waiting candidates: the last 64 are told', () => {
    const bench = new Bench()
    bench.ask(vote(1))
    for (let proposer = 2; proposer < 102; proposer++) bench.ask(preVote(proposer))
    expect(bench.sent({ kind: 'resign', ...head(), generation: 1, proposer: 1 })).toHaveLength(64)
  })
})

describe('locks that are not in use', () => {
  const IDLE_MS = 120_000
  const names = (bench: Bench): string[] =>
    bench.disk
      .own()
      .map(({ key }) => key)
      .filter((key) => key.startsWith('/group/'))
      .toSorted()

  test('are forgotten, and their terms are never given again, also after a restart', () => {
    const bench = new Bench()
    bench.ask(vote(7))
    bench.ask(vote(3, 1, { group: 'group:x' }))
    bench.tick(IDLE_MS)
    expect(names(bench)).toEqual(['/group/group:x', '/group/lock:*'])
    bench.restart()
    expect(bench.ask(preVote(2))).toMatchObject({ granted: true, generation: 7 })
    expect([vote(7, 2), renew(7), vote(8, 2)].map((request) => granted(bench.ask(request)))).toEqual([
      false,
      false,
      true,
    ])
  })

  test('leave room for new names at once, while one with a lease stays and is renewed in its lower term', () => {
    const bench = new Bench({ groupsMax: 2 })
    bench.ask(vote(1))
    for (let order = 1; order <= 50; order++) {
      const group = `lock:order-${order}`
      const generation = (bench.ask(preVote(2, group)) as VoterResponse).generation + 1
      expect(granted(bench.ask(vote(generation, 2, { group })))).toBe(true)
      bench.sent({ kind: 'resign', ...head(group), generation, proposer: 2 })
    }
    expect(names(bench)).toEqual(['/group/lock:*', '/group/lock:order-50', '/group/lock:x'])
    expect(granted(bench.ask(renew(1)))).toBe(true)
  })

  test('an old vote beside the term of forgotten locks, as after a move: the next election lies above both', () => {
    const bench = new Bench()
    bench.ask(vote(2))
    const old = bench.disk.read(OWN_KEYSPACE, '/group/lock:x') as StoredRecord
    bench.ask(vote(9))
    bench.tick(IDLE_MS)
    bench.disk.stage({ keyspace: OWN_KEYSPACE, key: '/group/lock:x', record: old })
    bench.restart()
    bench.ping()
    bench.monoMs += IDLE_MS
    expect([vote(9, 2), vote(10, 2)].map((request) => granted(bench.ask(request)))).toEqual([false, true])
  })
})

describe('refusals', () => {
  test('a replica that is not a voter of the group: refuses', () => {
    const refusals = Array.from({ length: 20 }, (_, group) => {
      return granted(new Bench({}, { members: 7 }).ask(vote(1, 1, { group: `lock:${group}` })))
    })
    expect(new Set(refusals)).toEqual(new Set([true, 'no-elector']))
  })

  test('a forged term: is refused, and the group is not affected', () => {
    const bench = new Bench()
    const before = new Map(bench.disk.stored)
    expect(granted(bench.ask(vote(GENERATION_AHEAD_MAX + 2)))).toBe('bad-generation')
    expect(granted(bench.ask(renew(GENERATION_AHEAD_MAX + 2)))).toBe('bad-generation')
    expect(bench.disk.stored).toEqual(before)
    expect(granted(bench.ask(vote(1)))).toBe(true)
  })

  test('a lease longer than it grants: is refused', () => {
    expect(granted(new Bench({ leaseMsMax: 999 }).ask(vote(1)))).toBe('lease-too-long')
  })

  test('more groups than groupsMax: votes are refused, existing groups go on, and pre-votes and observers create none', () => {
    const bench = new Bench({ groupsMax: 1 })
    for (let group = 0; group < 5; group++) bench.ask(preVote(1, `lock:${group}`))
    expect(granted(bench.ask(vote(1)))).toBe(true)
    expect(granted(bench.ask(vote(1, 1, { group: 'lock:y' })))).toBe('too-many-groups')
    bench.restart()
    expect(granted(bench.ask(vote(2)))).toBe(true)
    expect(granted(bench.ask(vote(1, 1, { group: 'lock:y' })))).toBe('too-many-groups')
  })

  test('a full disk: refuses votes', () => {
    const bench = new Bench({}, { full: true })
    const before = new Map(bench.disk.stored)
    expect(granted(bench.ask(vote(1)))).toBe('storage-full')
    expect(bench.disk.stored).toEqual(before)
  })
})
