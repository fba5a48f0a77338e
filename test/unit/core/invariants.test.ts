/** Each invariant is violated by a part that was broken on purpose. Input that comes close to one is refused. */
import { afterEach, describe, expect, test, vi } from 'vitest'
import { NO_BALLOT, type Ballot } from '../../../src/core/base/ballot.ts'
import { Violation } from '../../../src/core/base/invariant.ts'
import { Random } from '../../../src/core/base/random.ts'
import { Voter } from '../../../src/core/model/leases/voter.ts'
import type { ClusterLayout, PassedActor } from '../../../src/core/model/membership/layout.ts'
import { adopt } from '../../../src/core/model/membership/membership.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import { checkBallots, EMPTY_REGISTER } from '../../../src/core/model/paxos/acceptor.ts'
import { UNWRITTEN } from '../../../src/core/model/paxos/register-state.ts'
import { EMPTY_CONTEXT } from '../../../src/core/model/records/causal-context.ts'
import { EMPTY_RECORD, mergeDotted, assign } from '../../../src/core/model/records/dotted-record.ts'
import { numbersRecord, OWN_KEYSPACE } from '../../../src/core/model/records/own-records.ts'
import type { DottedRecord, RegisterRecord, StoredRecord } from '../../../src/core/model/records/record.ts'
import type { LocalMessage, Assign, ToReplica } from '../../../src/core/protocol/message.ts'
import { Step } from '../../../src/core/protocol/step.ts'
import { successorOf } from '../../../src/core/reconfiguration/plan.ts'
import { checkedSuccessor } from '../../../src/core/reconfiguration/successor-rules.ts'
import { AcceptorRecovery } from '../../../src/core/recovery/acceptor-recovery.ts'
import { Keyspaces } from '../../../src/core/registry/registered-keyspaces.ts'
import { ErasedFloor } from '../../../src/core/tombstones/erased-floor.ts'
import { SimDisk } from '../../../src/tools/sim/world/disk.ts'
import { HostedReplica, WALL_MS, type ReplicaSetting } from './host.ts'

const NOW = { monoMs: 5_000, wallMs: WALL_MS }
const HEAD = { id: 9, round: 0 } as const
const carts: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }
const seats: KeyspaceDefinition = { ...carts, name: 'seats', mode: 'cp', conflicts: 'registers' }
const [CARTS, SEATS] = [definitionFingerprint(carts), definitionFingerprint(seats)]
const ballot = (counter: number): Ballot => ({ counter, proposer: 1, step: 0 })

afterEach(() => vi.restoreAllMocks())

function violation(run: () => unknown): string {
  try {
    run()
  } catch (error) {
    if (!(error instanceof Violation)) throw error
    return /invariant: (.*)\. Please/.exec(error.message)?.[1] ?? ''
  }
  return 'none'
}

class Bench extends HostedReplica<SimDisk> {
  readonly boot = this.replica.boot

  constructor(setting: ReplicaSetting = {}) {
    const disk = new SimDisk(new Random(1))
    super(disk, { ...NOW, boot: { incarnation: disk.incarnation, run: 1 }, ...setting })
  }

  open(definition: KeyspaceDefinition, confirmed = true): this {
    this.register(definition, confirmed)
    return this
  }

  ask(request: ToReplica): readonly LocalMessage[] {
    return this.receive(request).messages
  }

  get assign(): Assign {
    const write = { op: 1, at: 1, context: EMPTY_CONTEXT, value: null, again: false }
    return { kind: 'assign', ...HEAD, ...this.boot, keyspace: CARTS, key: 'k', ...write }
  }

  vote(proposer: number, generation: number, kind: 'vote' | 'renew' = 'vote'): void {
    this.ask({ kind, ...HEAD, group: 'group:g', proposer, generation, holder: 'a', leaseMs: 1_000, acts: true })
  }
}

describe('records', () => {
  test('a dot that the record has seen meanwhile: is a violation', () => {
    const bench = new Bench().open(carts)
    let counter = 0
    const record = Object.defineProperty({ ...EMPTY_RECORD }, 'context', {
      get: () => ({ vector: [bench.boot.incarnation, ++counter], cloud: [] }),
    })
    bench.disk.stage({ keyspace: CARTS, key: 'k', record })
    expect(violation(() => bench.ask(bench.assign))).toBe('a dot is above all that its actor has assigned for the key')
  })

  test('a write whose context has used up the counters: makes the next one too large, and is no violation', () => {
    const bench = new Bench().open(carts)
    const context = { vector: [bench.boot.incarnation, Number.MAX_SAFE_INTEGER], cloud: [] }
    const record = assign(EMPTY_RECORD, 5, { op: 7, at: 1, value: null, context })
    const asOf = bench.boot.run + NOW.monoMs
    bench.ask({ kind: 'write', ...HEAD, keyspace: CARTS, key: 'k', record, asOf, repairs: false })
    expect(bench.ask(bench.assign)).toMatchObject([{ kind: 'refused', code: 'too-large' }])
  })

  test('an older write in the place of a newer one: is a violation, and is not stored', () => {
    const step = new Step()
    const change = { keyspace: 1, key: 'k', record: { kind: 'lww', op: 1, at: 4, value: null } } as const
    const replace = (): void => new Bench().replica.changes.change(change, { op: 1, at: 5 }, step)
    expect(violation(replace)).toBe('only a newer write replaces a value')
    expect(step.writes).toEqual([])
  })
})

describe('acceptors', () => {
  test.for([
    [4, 3, 'a promise never falls'],
    [6, 7, 'the accepted ballot is never above the promised one'],
    [5, 4, 'nothing is accepted below a promise'],
    [5, 2, 'nothing is accepted below a promise'],
    [5, 5, 'none'],
    [6, 3, 'none'],
  ] as const)('from promise 5 and acceptance 3 to %d and %d: violates %s', ([promised, accepted, rule]) => {
    const after = { promised: ballot(promised), accepted: ballot(accepted) }
    expect(violation(() => checkBallots({ promised: ballot(5), accepted: ballot(3) }, after))).toBe(rule)
  })

  test('a promise that a lost one allows below the accepted ballot: is a violation', () => {
    const bench = new Bench().open(seats)
    bench.disk.stage({ keyspace: SEATS, key: 'k', record: { ...EMPTY_REGISTER, accepted: ballot(5) } })
    const prepare = { kind: 'prepare', ...HEAD, keyspace: SEATS, key: 'k', ballot: ballot(3) } as const
    expect(violation(() => bench.ask({ ...prepare, recoveryEpochs: [] }))).toMatch('never above the promised one')
  })

  test('a recovery epoch below the last: is a violation', () => {
    const { boot, membership } = new Bench()
    const recovery = new AcceptorRecovery({ index: 0, boot, membership, floor: new ErasedFloor() })
    recovery.begin(5, new Step())
    expect(violation(() => recovery.begin(4, new Step()))).toBe('a recovery epoch never falls')
  })
})

describe('a voter that grants everything', () => {
  test.for([
    [2, 5, 'renew', 'a term has one vote'],
    [1, 4, 'renew', 'a term has one vote'],
    [2, 6, 'vote', "no vote is given during another candidate's lease"],
    [2, 6, 'renew', 'none'],
    [1, 5, 'vote', 'none'],
  ] as const)('after term 5 of candidate 1, candidate %d in term %d, %s: violates %s', ([who, term, kind, rule]) => {
    const bench = new Bench()
    bench.vote(1, 5)
    vi.spyOn(Voter.prototype, kind).mockReturnValue({ granted: true })
    expect(violation(() => bench.vote(who, term, kind))).toBe(rule)
  })

  test('and stores an earlier term: is a violation', () => {
    const bench = new Bench()
    bench.vote(1, 5)
    const write = { generation: 4, proposer: 1, holder: 'a', leaseMs: 1_000, led: undefined }
    vi.spyOn(Voter.prototype, 'vote').mockReturnValue({ granted: true, write })
    expect(violation(() => bench.vote(1, 6))).toBe("a voter's term never falls")
  })
})

describe('layouts', () => {
  test.for([2, 3])('number %d after number 3: is a violation, and is not stored', (number) => {
    const { membership, replica } = new Bench()
    const step = new Step()
    adopt(membership, { ...membership.layout, number: 3 })
    const change = adopt(membership, { ...membership.layout, number })
    expect(violation(() => replica.reconfigured(change, step))).toBe("a layout's number rises")
    expect(step.writes).toEqual([])
  })

  test('the next roles: follow joint quorums, and are a violation before them', () => {
    const { layout: first } = new Bench().membership
    const next = { ...first.now, holders: [0, 1], voters: [0, 1] }
    const moved = { ...first, now: next }
    expect(successorOf({ ...first, next, jointSince: 0 }, moved)).toEqual({ ...moved, number: 1 })
    expect(violation(() => successorOf({ ...first, next }, moved))).toBe('roles change only by way of joint quorums')
  })

  test('a second heir of an actor: is a violation, unless the first has passed it on', () => {
    const { layout } = new Bench().membership
    const members = layout.members.map((member, at) => ({ ...member, incarnation: 10 + at }))
    const listing = (...list: PassedActor[]): ClusterLayout => ({ ...layout, members, actors: { lossIn: 0, list } })
    const free = { actor: 99, floor: 5, from: 1 }
    const named = { ...free, heir: 10 }
    const after = (before: PassedActor, ...later: PassedActor[]): string =>
      violation(() => checkedSuccessor(listing(before), listing(...later)))

    expect([after(free, named), after(named, named), after(named, { ...free, from: 10 })]).toEqual(
      Array(3).fill('none'),
    )
    const second = { ...free, heir: 11 }
    expect([after(named, second), after(named, free), after(free, named, second)]).toEqual(
      Array(3).fill('an actor has at most one heir'),
    )
  })

  test("a holder's new zone: is a violation, except at the end of a move or alone", () => {
    const { layout } = new Bench().membership
    const members = layout.members.map((member) => ({ ...member, zone: 'east' }))
    const next = { ...layout.now }
    const alone = { ...layout, now: { ...layout.now, holders: [0], voters: [0] } }

    expect(violation(() => checkedSuccessor({ ...layout, next }, { ...layout, now: next, members }))).toBe('none')
    expect(violation(() => checkedSuccessor(alone, { ...alone, members }))).toBe('none')
    for (const before of [layout, { ...layout, next }]) {
      expect(violation(() => checkedSuccessor(before, { ...before, members }))).toMatch(/zone changes only by a move/)
    }
  })
})

describe('keyspaces', () => {
  test('a definition from before a drop that is not seen as late: is a violation', () => {
    const bench = new Bench()
    vi.spyOn(Keyspaces.prototype, 'dropsOf').mockReturnValue(1).mockReturnValueOnce(0).mockReturnValueOnce(0)
    expect(violation(() => bench.open(carts))).toBe('a drop count never falls')
  })

  test('other options in the place of confirmed ones: are a violation', () => {
    const open = vi.spyOn(Keyspaces.prototype, 'open')
    const bench = new Bench().open(carts)
    const keyspaces = open.mock.contexts[0] as Keyspaces
    const definition = { ...carts, conflicts: 'lww' } as const
    const request = { kind: 'open', ...HEAD, name: 'carts', definition, confirmed: true } as const
    expect(violation(() => keyspaces.open(request, new Step(), () => true))).toBe('confirmed options are never undone')
    expect(bench.replica.registered('carts')).toEqual(carts)
  })

  test.for([
    ['of the dropped keyspace', { ...carts, drops: 1 }],
    ['of another name', { ...seats, drops: 2 }],
  ] as const)('a change of the options %s: leaves an unconfirmed successor as it is', ([, definition]) => {
    const bench = new Bench()
    bench.ask({ kind: 'drop', ...HEAD, name: 'carts', drops: 2 })
    bench.open({ ...carts, drops: 2 }, false).ask({ kind: 'revise', ...HEAD, name: 'carts', attempt: 1, definition })
    expect(bench.replica.keyspaces()).toMatchObject([{ definition: { ...carts, drops: 2 }, confirmed: false }])
  })
})

test('a boot counter that cannot rise: is a violation', () => {
  const own = [{ keyspace: OWN_KEYSPACE, key: '/self', record: numbersRecord(Number.NaN, [0]) }]
  const bench = new Bench({ own, antiEntropy: { random: new Random(1), usable: () => true, asOf: () => 0 } })
  expect(violation(() => bench.tick())).toBe('the boot counter never falls')
})

describe('the simulated disk', () => {
  const write = (op: number, over: DottedRecord, actor = 5): DottedRecord =>
    assign(EMPTY_RECORD, actor, { op, at: op, value: null, context: over.context })
  const first = write(1, EMPTY_RECORD)
  const second = write(2, first)
  const register = (promised: number, accepted: number, revision = 1): RegisterRecord => ({
    kind: 'register',
    promised: ballot(promised),
    accepted: accepted === 0 ? NO_BALLOT : ballot(accepted),
    state: { ...UNWRITTEN, revision },
  })
  const COVERS = 'a stored record covers the one that it replaces'

  test.for<readonly [string, StoredRecord, StoredRecord, string]>([
    ['k', second, first, COVERS],
    ['k', numbersRecord(5, []), numbersRecord(4, []), COVERS],
    ['k', register(5, 3), register(4, 3), COVERS],
    ['k', register(5, 3), register(5, 2), COVERS],
    ['k', register(5, 3), register(5, 3, 2), 'a ballot has one state'],
    ['k', first, { ...second, context: first.context }, "a record's context includes its versions"],
    ['k', second, { ...second, siblings: first.siblings }, 'a replaced version never comes back'],
    ['k', first, write(2, EMPTY_RECORD), 'a dot belongs to one write'],
    ['k', first, mergeDotted(first, write(2, EMPTY_RECORD, 6)), 'none'],
    ['/erased/dots', second, first, 'the stored /erased/dots never falls'],
    ['/erased/registers', register(5, 5, 2), register(5, 5, 1), 'the stored /erased/registers never falls'],
    ['/erased/registers', register(5, 5), register(4, 4), 'the stored /erased/registers never falls'],
    ['/promised', numbersRecord(5, []), numbersRecord(4, []), 'the stored /promised never falls'],
    ['/group/lock:a', numbersRecord(5, []), numbersRecord(4, []), 'the stored /group/lock:a never falls'],
  ])('change %#, of %s: is checked against the record before', ([key, before, after, rule]) => {
    const disk = new SimDisk(new Random(1))
    const keyspace = key === 'k' ? CARTS : OWN_KEYSPACE
    disk.stageAudited({ keyspace, key, record: before })
    expect(violation(() => disk.stageAudited({ keyspace, key, record: after }))).toBe(rule)
  })

  test.for([
    ['a new write with a dot that was durable', true, 2, 'a dot is above all that its actor has assigned for the key'],
    ['a new write with a dot that the crash took', false, 2, 'none'],
    ['the same write again', true, 1, 'none'],
  ] as const)('after a removal and a crash, %s', ([, isFlushed, op, rule]) => {
    const disk = new SimDisk(new Random(1))
    const stage = (record?: DottedRecord): void => disk.stageAudited({ keyspace: CARTS, key: 'k', record })
    stage(write(1, EMPTY_RECORD, disk.incarnation))
    stage()
    if (isFlushed && disk.beginFlush()) disk.endFlush()
    disk.crash()
    expect(violation(() => stage(write(op, EMPTY_RECORD, disk.incarnation)))).toBe(rule)
  })
})
