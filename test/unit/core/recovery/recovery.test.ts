/** What replicas remember of each other's lives, and what one does that is told of a life of its own. */
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { FLOOR_GAP } from '../../../../src/core/elections/vote-recovery.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import { definitionFingerprint } from '../../../../src/core/model/options/keyspace-definition.ts'
import {
  readSelf,
  writeBootRecord,
  writeSelf,
  type BootRecord,
  type SelfRecord,
} from '../../../../src/core/recovery/boot-counter.ts'
import type { Ballot } from '../../../../src/core/base/ballot.ts'
import { EMPTY_CONTEXT, type CausalContext } from '../../../../src/core/model/records/causal-context.ts'
import { NO_RECOVERY_EPOCHS } from '../../../../src/core/model/membership/recovery-epochs.ts'
import type {
  AcceptorReport,
  Announced,
  Announce,
  LocalMessage,
  ToReplica,
} from '../../../../src/core/protocol/message.ts'
import type { Notice } from '../../../../src/core/protocol/notice.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import { adopt } from '../../../../src/core/model/membership/membership.ts'
import type { RecordWrite, Sibling, StoredRecord } from '../../../../src/core/model/records/record.ts'
import { numbersRecord, writeOwn, OWN_KEYSPACE } from '../../../../src/core/model/records/own-records.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { fingerprint } from '../../../../src/core/base/hash.ts'
import { HostedReplica, MemoryDisk, type Input } from '../host.ts'

const BOOT = { incarnation: 11, run: 7 }
const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }
const ID = definitionFingerprint(CARTS)
const RECALLS = { voted: 0, recalls: true, hadAnother: false }
const ACCEPTOR: AcceptorReport = {
  abstains: [],
  kept: 0,
  recoveryEpochs: [],
  boots: [],
  bound: 0,
  revision: 0,
  forgottenAt: 0,
}
const NONE: BootRecord = { incarnation: 0, run: 0, bootCounter: 0 }
const OPEN = { kind: 'open', id: 1, round: 0, name: 'carts', definition: CARTS } as const

/** Replica a of three, at work on these records of its own. */
class Bench extends HostedReplica {
  readonly sent: LocalMessage[] = []
  readonly notices: Notice[] = []

  constructor(own: readonly RecordWrite[] = [], timeoutMs = 1_000, { hasOlder = false } = {}) {
    const disk = new MemoryDisk()
    for (const write of own) disk.stage(write)
    super(disk, {
      boot: BOOT,
      own,
      hasOlderRecords: () => hasOlder,
      options: resolveCore({ heartbeatMs: 100, timeoutMs }),
      antiEntropy: { random: new Random(1), usable: () => true, asOf: () => 0 },
      monoMs: 1_000,
      wallMs: 1_000_000,
    })
    this.tick()
  }

  protected override endTurn(step: Step): void {
    super.endTurn(step)
    this.sent.push(...step.messages)
    this.notices.push(...step.notices)
  }

  /** As it announced it last. */
  get recoveryEpoch(): number {
    return this.sent.findLast((message): message is Announce => message.kind === 'announce')?.recoveryEpoch ?? 0
  }

  /** The answer of a member of the recovery quorum. */
  keeping(told: Partial<AcceptorReport> = {}): Pick<Announced, 'acceptor'> {
    return { acceptor: { ...ACCEPTOR, kept: this.recoveryEpoch, ...told } }
  }

  get self(): SelfRecord | undefined {
    const record = this.disk.read(OWN_KEYSPACE, '/self')
    return record && readSelf({ keyspace: OWN_KEYSPACE, key: '/self', record })
  }

  answersTo(input: Input): readonly LocalMessage[] {
    return this.act(input).messages
  }

  ask(request: ToReplica, from = 1_000): readonly LocalMessage[] {
    return this.receive(request, from).messages
  }

  /** Peer 1 or 2 answers the last question that it was asked. */
  told(peer: number, before: BootRecord, answer: Partial<Announced> = {}): void {
    const asked = this.sent.filter((message): message is Announce => message.kind === 'announce')
    const id = Math.max(...asked.map((message) => message.id)) - (2 - peer)
    const about = {
      incarnation: 100 + peer,
      whole: true,
      remembers: true,
      known: 0,
      to: BOOT.incarnation,
      ...RECALLS,
      acceptor: ACCEPTOR,
      ...answer,
    }
    this.act((now, step) => this.replica.receive({ kind: 'announced', id, before, ...about }, peer, now, step, peer))
  }

  refusal(kind: 'read' | 'write' | 'assign'): string | undefined {
    const on = { id: Math.floor(this.monoMs), round: 0, keyspace: ID, key: 'k' }
    const record: StoredRecord = { kind: 'dotted', context: { vector: [], cloud: [] }, siblings: [], replaced: [] }
    const assign = { ...BOOT, op: 1, at: 1, context: { vector: [], cloud: [] }, value: null, again: false }
    const asOf = this.replica.messageAge.clockAt(this.now)
    const requests = {
      read: { kind: 'read', ...on, digest: true },
      write: { kind: 'write', ...on, record, asOf, repairs: false },
      assign: { kind: 'assign', ...on, ...assign },
    } as const
    const [answer] = this.ask(requests[kind])
    // A new replica does not answer at all: it is asked again.
    if (answer === undefined) return 'catching-up'
    return answer.kind === 'refused' ? answer.code : undefined
  }

  /** A coordinator writes a record with one sibling. */
  write(sibling: Sibling, context: CausalContext): readonly LocalMessage[] {
    const record: StoredRecord = { kind: 'dotted', context, siblings: [sibling], replaced: [] }
    const on = { id: 1, round: 0, keyspace: ID, key: 'k' }
    const asOf = this.replica.messageAge.clockAt(this.now)
    return this.ask({ kind: 'write', ...on, record, asOf, repairs: false })
  }

  vote(): void {
    const asked = { id: 1, round: 0, group: 'lock:x', generation: 1, proposer: 9, holder: 'p', leaseMs: 1_000 }
    this.ask({ kind: 'vote', ...asked })
  }

  open(confirmed: boolean): void {
    this.ask({ ...OPEN, confirmed })
  }
}

function writtenBy(write: (step: Step) => void): RecordWrite {
  const step = new Step()
  write(step)
  return step.writes[0] as RecordWrite
}

const B_KNOWN = writtenBy((step) => writeBootRecord('b', { incarnation: 5, run: 1, bootCounter: 8 }, step))

/** Data of a replica that caught up after it had lost some. */
function lostOnce(): RecordWrite {
  const self = { bootCounter: 4, hasMet: true, isRecovering: false, isFirst: false, past: [5] }
  return writtenBy((step) => writeSelf(self, step))
}

function siblingOf(counter: number, actor = BOOT.incarnation): Sibling {
  return { actor, counter, op: counter, at: counter, by: undefined, value: null, expires: undefined }
}

/** Over data, and confirmed to be up to date. */
function serving(): Bench {
  const bench = new Bench([dataOf(4)])
  bench.open(true)
  for (const peer of [1, 2]) bench.told(peer, { ...BOOT, run: 6, bootCounter: 4 })
  return bench
}

function dataOf(bootCounter: number): RecordWrite {
  const self = { bootCounter, hasMet: true, isRecovering: false, isFirst: true, past: [] }
  return writtenBy((step) => writeSelf(self, step))
}

function registers(bench: Bench, definition = CARTS): boolean {
  const request = { ...OPEN, name: definition.name, definition, confirmed: false }
  const [answer] = bench.ask(request, 9)
  return answer?.kind !== 'refused'
}

describe('a replica without data', () => {
  test('takes writes at once, and reads once others know no earlier incarnation', () => {
    const bench = new Bench()
    bench.open(true)
    expect([bench.refusal('write'), bench.refusal('assign'), bench.refusal('read')]).toEqual([
      undefined,
      undefined,
      'catching-up',
    ])
    bench.told(1, NONE)
    expect(bench.refusal('read')).toBeUndefined()
    expect(bench.replica.standing.mayRead(CARTS, false)).toBe(true)
  })

  test('one other replica knows no earlier incarnation, and may be empty as well: that is not enough with w = 3', () => {
    const bench = new Bench()
    const definition = { ...CARTS, read: '1', write: '3' }
    bench.ask({ ...OPEN, definition, confirmed: true })
    bench.told(1, NONE)
    expect(bench.replica.standing.mayRead(definition, false)).toBe(false)
    bench.told(2, NONE)
    expect(bench.replica.standing.mayRead(definition, false)).toBe(true)
  })

  test.for([false, true])(
    'with the only copy of its keys: reads at once, unless it has set records aside: %s',
    (hasOlder) => {
      const bench = new Bench([], 1_000, { hasOlder })
      const definition = { ...CARTS, n: 1, read: '1', write: '1' }
      bench.ask({ ...OPEN, definition, confirmed: true })
      expect(bench.replica.standing.mayRead(definition, false)).toBe(!hasOlder)
    },
  )

  test("its boot counter has passed its predecessor's, whom a peer can no longer name: it recovers all the same", () => {
    const bench = new Bench()
    bench.open(true)
    for (const peer of [1, 2]) bench.told(peer, { ...BOOT, bootCounter: 1 }, { hadAnother: true })
    expect(bench.refusal('read')).toBe('catching-up')
    expect(bench.self).toMatchObject({ isRecovering: true, isFirst: false })
  })

  test('and without keyspaces: calls itself in sync only once all others have answered', () => {
    const bench = new Bench()
    bench.told(1, NONE)
    expect(bench.replica.standing.isInSync).toBe(false)
    bench.told(2, NONE)
    expect(bench.replica.standing.isInSync).toBe(true)
  })

  test("a map's write: is stored with the report that older values may be missing, and gets no dot here", () => {
    const bench = new Bench()
    bench.told(1, { incarnation: 5, run: 1, bootCounter: 40 })
    bench.open(true)
    const on = { id: 1, round: 0, keyspace: ID, key: 'k' }
    const context = { vector: [9, 1], cloud: [] }
    const record: StoredRecord = { kind: 'dotted', context, siblings: [siblingOf(1, 9)], replaced: [] }
    const answers = bench.answersTo((now, step) => {
      const asOf = bench.replica.messageAge.clockAt(now)
      bench.replica.receive({ kind: 'write', ...on, record, asOf, repairs: false, asksBeside: true }, 1_000, now, step)
      const assign = { ...BOOT, op: 2, at: 2, context: EMPTY_CONTEXT, value: null, again: false }
      bench.replica.receive({ kind: 'assign', ...on, ...assign, replaces: 'held' }, 1_000, now, step)
    })
    expect(answers).toMatchObject([
      { kind: 'written', beside: EMPTY_CONTEXT },
      { kind: 'refused', code: 'catching-up' },
    ])
  })

  test('that had data once: registers new options when no earlier answer counts any more', () => {
    const before = { incarnation: 5, run: 1, bootCounter: 40 }
    const after = (ms: number): boolean => {
      const bench = new Bench()
      for (const peer of [1, 2]) bench.told(peer, before)
      bench.tick(ms)
      for (const peer of [1, 2]) bench.told(peer, before)
      return registers(bench)
    }
    expect([after(2_400), after(2_600)]).toEqual([false, true])
  })

  test.for([
    { knows: 'no earlier incarnation', before: NONE, again: [{ kind: 'opened', definition: CARTS }] },
    { knows: 'an earlier incarnation', before: { incarnation: 5, run: 1, bootCounter: 40 }, again: [] },
  ])('refuses new options before it has heard of others, and then one knows $knows', ({ before, again }) => {
    const bench = new Bench()
    expect(registers(bench)).toBe(false)
    for (const peer of [1, 2]) bench.told(peer, before)
    expect(bench.sent.filter(({ kind }) => kind === 'opened')).toMatchObject(again)
  })

  test('that had data once: goes on above its bootCounter, and takes no part in reads', () => {
    const bench = new Bench()
    bench.told(1, { incarnation: 5, run: 1, bootCounter: 40 })
    expect(bench.self).toMatchObject({ bootCounter: 41, isRecovering: true, past: [5] })
    bench.open(true)
    expect([bench.refusal('write'), bench.refusal('read')]).toEqual([undefined, 'catching-up'])
    bench.told(2, NONE)
    bench.tick(5_000)
    expect(bench.replica.standing.mayRead(CARTS, false)).toBe(false)
  })

  test('that had data once: recovers by exchanges that begin after all earlier calls have ended', () => {
    const bench = new Bench([], 5_000)
    const before = { incarnation: 5, run: 1, bootCounter: 40 }
    bench.open(true)
    const exchange = (sequence: number): void => {
      for (const peer of [1, 2]) {
        bench.replica.recovery.sessionEnded({ peer, sequence, beganAtMs: bench.monoMs, isDone: true })
        bench.told(peer, before, { known: bench.replica.antiEntropy.definitionsHash() })
      }
      bench.tick(100)
      for (const peer of [1, 2]) bench.told(peer, before, { known: bench.replica.antiEntropy.definitionsHash() })
      bench.tick(100)
    }
    bench.told(1, before)
    // By now its earlier registrations have expired, so only the calls hold it back.
    bench.tick(3_000)
    for (const sequence of [10, 11, 12]) exchange(sequence)
    expect(bench.replica.standing.mayRead(CARTS, false)).toBe(false)
    bench.tick(7_000)
    exchange(20)
    expect(bench.replica.standing.mayRead(CARTS, false)).toBe(true)
  })

  test('that served before it was told: stops to, whatever the bootCounter', () => {
    const bench = new Bench()
    bench.told(1, NONE)
    bench.open(false)
    expect(bench.replica.standing.mayRead(CARTS, false)).toBe(true)
    for (let beat = 0; beat < 20; beat++) {
      bench.refusal('write')
      bench.refusal('assign')
      bench.tick(100)
    }
    bench.told(2, { incarnation: 5, run: 1, bootCounter: 1 })
    expect(bench.replica.standing.mayRead(CARTS, false)).toBe(false)
    expect(bench.notices).toContainEqual(expect.objectContaining({ kind: 'standing', standing: 'catching-up' }))
  })
})

describe('options that a replica may have registered before it lost its data', () => {
  const before = { incarnation: 5, run: 1, bootCounter: 40 }
  const OTHER = { ...CARTS, read: '1', write: '3' }

  /** What a replica tells another one that has lost its data. */
  function reportOf(bench: Bench, known = 0): Partial<Announced> {
    const announce = {
      kind: 'announce',
      id: 1,
      incarnation: 9,
      run: 1,
      bootCounter: 2,
      known,
      recoveryEpoch: 2,
    } as const
    const answers = bench.answersTo((now, step) => bench.replica.receive(announce, 1, now, step, 1))
    const { registrations = [] } = answers.at(-1) as Announced
    return { registrations }
  }

  function holding(definition: KeyspaceDefinition): Partial<Announced> {
    const bench = new Bench()
    bench.told(1, NONE)
    registers(bench, definition)
    return reportOf(bench)
  }

  /** Has recovered, with these answers of the two others. */
  function recovered(...answers: readonly Partial<Announced>[]): Bench {
    const bench = new Bench()
    bench.told(1, before)
    bench.tick(2_600)
    for (const peer of [1, 2]) bench.told(peer, before, answers[peer - 1])
    expect(bench.self?.isRecovering).toBe(false)
    return bench
  }

  test('another replica has them unconfirmed: only these are registered, also after a restart', () => {
    const bench = recovered({}, holding(CARTS))
    const restarted = new Bench(bench.disk.own())
    restarted.told(1, NONE)
    for (const one of [bench, restarted]) {
      const offered = [OTHER, { ...OTHER, name: 'orders' }, CARTS]
      expect(offered.map((definition) => registers(one, definition))).toEqual([false, true, true])
    }
  })

  test('the others have different ones: neither is registered, until one is confirmed', () => {
    const bench = recovered(holding(OTHER), holding(CARTS))
    expect([registers(bench, OTHER), registers(bench, CARTS)]).toEqual([false, false])
    bench.open(true)
    expect(bench.replica.registered('carts')).toEqual(CARTS)
    bench.tick(1_000)
    bench.told(1, NONE)
    expect(bench.disk.own().map(({ key }) => key)).not.toContain('/registrations')
  })

  test('the name is dropped: any options are registered for the next keyspace', () => {
    const bench = recovered(holding(CARTS))
    bench.ask({ ...OPEN, kind: 'drop', drops: 1 }, 9)
    expect(registers(bench, { ...OTHER, drops: 1 })).toBe(true)
  })

  test('the replica that had them loses its data as well: it is told by the first one', () => {
    expect(registers(recovered(reportOf(recovered(holding(CARTS)))), OTHER)).toBe(false)
  })

  test('confirmed ones: are reported only to a replica that has not the same', () => {
    const bench = new Bench()
    bench.open(true)
    expect(reportOf(bench, ID)).toEqual({ registrations: [] })
    expect(registers(recovered(reportOf(bench)), OTHER)).toBe(false)
  })

  test('answers from the time in which an opening could count the lost registration: are not enough', () => {
    const bench = new Bench()
    for (const peer of [1, 2]) bench.told(peer, before)
    bench.tick(2_600)
    bench.told(1, before)
    expect([registers(bench), bench.self?.isRecovering]).toEqual([false, true])
    bench.told(2, before)
    expect([bench.self?.isRecovering, registers(bench)]).toEqual([false, true])
  })
})

describe('an acceptor', () => {
  const accounts: KeyspaceDefinition = { ...CARTS, name: 'accounts', mode: 'cp', conflicts: 'registers' }
  const open = { ...OPEN, name: 'accounts', definition: accounts }
  const keyspace = definitionFingerprint(accounts)
  const ballot = { counter: 1, proposer: 9, step: 0 }

  function openTo(bench: Bench, confirmed: boolean): Bench {
    bench.ask({ ...open, confirmed })
    return bench
  }

  /** What it says to each request about registers, and to a scan. */
  function answers(bench: Bench, recoveryEpochs = NO_RECOVERY_EPOCHS, at: Ballot = ballot): string[] {
    const on = { id: 1, round: 0, keyspace, key: 'k', recoveryEpochs }
    const state = UNWRITTEN
    const requests = [
      { kind: 'prepare', ...on, ballot: at },
      { kind: 'accept', ...on, ballot: at, state },
      { kind: 'read-register', ...on, digest: false },
      { kind: 'scan', ...on, prefix: '', after: '', limit: 1 },
    ] as const
    return requests.map((request) => {
      let walks = false
      const [answer] = bench.answersTo((now, step) => {
        bench.replica.receive(request, 1_000, now, step)
        walks = step.scans.length > 0
      })
      // A new replica does not answer at all: it is asked again.
      if (answer === undefined) return walks ? 'walks' : 'catching-up'
      return answer.kind === 'refused' ? answer.code : answer.kind
    })
  }

  const NO = ['catching-up', 'catching-up', 'catching-up', 'catching-up']
  /** Keyspaces of which it has heard during its recovery, without a confirmation. */
  const heardOf = (...definitions: readonly KeyspaceDefinition[]): RecordWrite => {
    const numbers = definitions.flatMap((one) => [fingerprint(one.name), 0, definitionFingerprint(one)])
    return writtenBy((step) => writeOwn('/registrations', numbersRecord(1, numbers), step))
  }
  const YES = ['promised', 'accepted', 'read-register-ok', 'walks']

  test('votes once all others have confirmed that they know no earlier incarnation, and at once after restarts', () => {
    const bench = openTo(new Bench(), true)
    expect(answers(bench)).toEqual(NO)
    bench.told(1, NONE)
    expect(bench.replica.standing.mayRead(accounts, false)).toBe(true)
    expect(answers(bench)).toEqual(NO)
    bench.told(2, NONE)
    expect(answers(bench)).toEqual(YES)
    expect(bench.self).toMatchObject({ isFirst: true, past: [] })

    const restarted = openTo(new Bench([...bench.disk.own()]), true)
    expect(answers(restarted)).toEqual(NO)
    restarted.told(1, { ...BOOT, bootCounter: 1 })
    expect(answers(restarted)).toEqual(YES)
  })

  test('that has promised more than a copy from another acceptor has accepted: has its coordinator repair the key', () => {
    const bench = openTo(new Bench(), true)
    for (const peer of [1, 2]) bench.told(peer, NONE)
    const promised = { ...ballot, counter: 7 }
    const on = { id: 1, round: 0, keyspace, key: 'k' }
    bench.act((now, step) => {
      bench.replica.receive(
        { kind: 'prepare', ...on, recoveryEpochs: NO_RECOVERY_EPOCHS, ballot: promised },
        1_000,
        now,
        step,
      )
    })
    const record = { kind: 'register', accepted: ballot, promised: ballot, state: UNWRITTEN } as const
    const sent = bench.answersTo((now, step) => {
      const asOf = bench.replica.messageAge.clockAt(now)
      const offer = { copies: 3, offered: [{ keyspace, key: 'k', record }], wanted: [], skip: 0, asOf }
      bench.replica.receive({ kind: 'transfer', id: 2, ...offer }, 1, now, step, 1)
    })
    expect(sent).toContainEqual(expect.objectContaining({ kind: 'stuck', key: 'k', promised }))
  })

  /** Both others answer, are exchanged with, and answer again. */
  function exchangeWithBoth(bench: Bench, answer: Partial<Announced>): void {
    bench.tick(100)
    for (const peer of [1, 2]) bench.told(peer, NONE, answer)
    bench.tick(3_000)
    const exchange = {
      sequence: bench.replica.antiEntropy.sessionsBegun + 1,
      beganAtMs: bench.monoMs,
      isDone: true,
    }
    for (const peer of [1, 2]) bench.replica.recovery.sessionEnded({ peer, ...exchange })
    bench.tick(100)
    for (const peer of [1, 2]) bench.told(peer, NONE, answer)
  }

  test('with an earlier incarnation votes once its recovery quorum is complete, and at once after a restart', () => {
    const bench = openTo(new Bench([lostOnce(), heardOf(accounts)]), false)
    exchangeWithBoth(bench, bench.keeping({ kept: bench.recoveryEpoch - 1 }))
    expect(bench.replica.standing.mayRead(accounts, false)).toBe(true)
    expect(answers(bench)).toEqual(NO)
    // Those requests have confirmed the keyspace, and the peers learn of that.
    const known = bench.replica.antiEntropy.definitionsHash()
    exchangeWithBoth(bench, { known, ...bench.keeping({ abstains: [keyspace] }) })
    expect(answers(bench)).toEqual(NO)
    exchangeWithBoth(bench, { known, ...bench.keeping({ bound: 40, boots: [1, 101, 3, 9, 0, 2, 102, 4, 8, 1] }) })
    const { recoveryEpoch } = bench
    expect([...bench.disk.stored.keys()].filter((key) => key.includes('/life/'))).toEqual(['0 /life/b', '0 /life/c'])
    expect(answers(bench)).toEqual(['outdated', 'outdated', 'outdated', 'walks'])
    expect(answers(bench, [0, recoveryEpoch])).toEqual(['preempted', 'preempted', 'read-register-ok', 'walks'])
    expect(answers(bench, [0, recoveryEpoch], { ...ballot, counter: 42 })).toEqual(YES)

    const restarted = openTo(new Bench([...bench.disk.own()]), true)
    restarted.told(1, { ...BOOT, bootCounter: 1 })
    expect(answers(restarted, [0, recoveryEpoch])).toEqual(['preempted', 'preempted', 'read-register-ok', 'walks'])
  })

  test('with an earlier incarnation: its recovery quorum stays complete when another keyspace comes', () => {
    const bench = new Bench([lostOnce(), heardOf(accounts, { ...accounts, name: 'later' })])
    bench.told(1, NONE)
    exchangeWithBoth(openTo(bench, false), bench.keeping())
    const { recoveryEpoch } = bench
    const later = { ...open, name: 'later', definition: { ...accounts, name: 'later' } }
    bench.ask({ ...later, confirmed: true })
    expect(answers(bench, [0, recoveryEpoch], { ...ballot, counter: 42 })).toEqual(YES)
    expect(bench.replica.standing.mayVote(later.definition)).toBe(false)
    exchangeWithBoth(bench, { known: bench.replica.antiEntropy.definitionsHash(), ...bench.keeping() })
    expect(bench.replica.standing.mayVote(later.definition)).toBe(true)
  })

  test('with an earlier incarnation: votes at once in a keyspace of which it did not hear during its recovery', () => {
    const bench = new Bench([lostOnce(), heardOf({ ...accounts, name: 'other' })])
    bench.told(1, NONE)
    expect(answers(openTo(bench, true), [0, bench.recoveryEpoch])).toEqual(YES)
  })

  test('that voted before it heard of an earlier incarnation stops voting', () => {
    const bench = openTo(new Bench(), true)
    bench.told(1, NONE)
    bench.told(2, NONE)
    expect(answers(bench)).toEqual(YES)
    bench.tick(1_000)
    bench.told(2, { incarnation: 5, run: 1, bootCounter: 1 })
    expect(answers(bench)).toEqual(NO)
  })
})

describe('a replica that starts over data', () => {
  test('registers no new options before it knows that its data is no older copy', () => {
    const bench = new Bench([dataOf(10)])
    expect(registers(bench)).toBe(false)
    bench.told(1, { ...BOOT, bootCounter: 5 })
    expect(registers(bench)).toBe(true)
  })

  test('takes no request before a replica that would know of a later state has answered', () => {
    const bench = new Bench([dataOf(4)])
    bench.open(false)
    expect(['read', 'write', 'assign'].map((kind) => bench.refusal(kind as 'read'))).toEqual(
      Array.from({ length: 3 }, () => 'catching-up'),
    )
    bench.told(1, NONE, { remembers: false, whole: false })
    expect(bench.refusal('write')).toBe('catching-up')
    bench.told(2, { ...BOOT, run: 6, bootCounter: 4 })
    expect(bench.refusal('write')).toBeUndefined()
    expect(bench.self?.bootCounter).toBe(5)
  })

  test.for([
    { name: 'a higher bootCounter', boot: { ...BOOT, run: 6, bootCounter: 9 } },
    { name: 'the same bootCounter of another process', boot: { ...BOOT, run: 6, bootCounter: 5 } },
    { name: 'other data that came later', boot: { incarnation: 12, run: 6, bootCounter: 5 } },
  ])('and is told of $name: its data is an older copy, and it takes nothing more', ({ boot }) => {
    const bench = new Bench([dataOf(4)])
    bench.told(1, boot)
    expect(bench.notices.map(({ kind }) => kind)).toContain('older-copy')
    bench.told(2, NONE)
    expect(bench.refusal('write')).toBe('catching-up')
    expect(bench.replica.standing.isInSync).toBe(false)
  })

  test('and receives a write that it has assigned and does not know: its data is an older copy, and it takes nothing more', () => {
    const bench = serving()
    const context = { vector: [BOOT.incarnation, 1], cloud: [] }
    bench.write(siblingOf(1), context)
    expect(bench.notices.map(({ kind }) => kind)).not.toContain('older-copy')
    const [answer] = bench.write(siblingOf(2), { vector: [BOOT.incarnation, 2], cloud: [] })
    expect(answer).toMatchObject({ kind: 'refused', code: 'catching-up' })
    expect(bench.notices).toContainEqual(expect.objectContaining({ kind: 'older-copy', replica: 'a' }))
    expect(bench.disk.stored.get(`${ID} k`)).toMatchObject({ context })
    expect(['read', 'write', 'assign'].map((kind) => bench.refusal(kind as 'read'))).toEqual([
      'catching-up',
      'catching-up',
      'catching-up',
    ])
    expect(bench.replica.standing.isInSync).toBe(false)
  })

  test.for([
    { what: 'a write', change: (bench: Bench) => bench.write(siblingOf(1, 9), { vector: [9, 1], cloud: [] }) },
    { what: 'a write that it assigns', change: (bench: Bench) => bench.refusal('assign') },
    { what: 'a vote', change: (bench: Bench) => bench.vote() },
  ])('$what: raises the boot counter with the next heartbeat, so that a copy from before is noticed', ({ change }) => {
    const bench = serving()
    bench.tick(100)
    bench.tick(100)
    const before = bench.self?.bootCounter ?? 0
    bench.tick(100)
    expect(bench.self?.bootCounter).toBe(before)
    change(bench)
    bench.tick(100)
    expect(bench.self?.bootCounter).toBe(before + 1)
    expect(bench.sent.findLast((message) => message.kind === 'announce')).toMatchObject({ bootCounter: before + 1 })
  })

  test('and learns of a layout that names a later process of its member: refuses everything', () => {
    const bench = serving()
    bench.tick(1_000)
    expect(bench.refusal('read')).toBeUndefined()
    const { layout } = bench.membership
    const members = layout.members.map((member) => (member.id === 'a' ? { ...member, succession: 1 } : member))
    const change = adopt(bench.membership, { ...layout, number: layout.number + 1, members })
    bench.act((_, step) => bench.replica.reconfigured(change, step))
    for (const kind of ['read', 'write', 'assign'] as const) expect(bench.refusal(kind), kind).toBe('catching-up')
  })

  test('late, doubled and made-up answers change nothing', () => {
    const bench = new Bench([dataOf(4)])
    const { recovery } = bench.replica
    const about = {
      incarnation: 101,
      whole: true,
      remembers: true,
      known: 0,
      to: BOOT.incarnation,
      ...RECALLS,
      acceptor: ACCEPTOR,
    }
    const old = { ...BOOT, run: 6, bootCounter: 90 }
    bench.told(1, NONE)
    for (const id of [0, 1, 99]) {
      bench.act((now, step) => recovery.answered({ kind: 'announced', id, before: old, ...about }, 1, now, step))
    }
    bench.act((now, step) => recovery.answered({ kind: 'announced', id: 1, before: old, ...about }, 7, now, step))
    expect(bench.refusal('write')).not.toBe('catching-up')
  })
})

describe('what it remembers of others', () => {
  function ask(bench: Bench, boot: BootRecord): Announced {
    const announce = {
      kind: 'announce',
      id: 3,
      ...boot,
      known: bench.replica.antiEntropy.definitionsHash(),
      recoveryEpoch: 0,
    } as const
    const [answer] = bench.answersTo((now, step) =>
      bench.replica.recovery.announced(announce, { from: 1_000, peer: 1 }, now, step),
    )
    return answer as Announced
  }

  test('a peer that still lacks a definition is sent it again, though not with each announcement', () => {
    const bench = new Bench([B_KNOWN])
    bench.open(true)
    const announce = {
      kind: 'announce',
      id: 3,
      incarnation: 5,
      run: 2,
      bootCounter: 9,
      known: 0,
      recoveryEpoch: 0,
    } as const
    const definitionsSent = (): number =>
      bench
        .answersTo((now, step) => bench.replica.recovery.announced(announce, { from: 1_000, peer: 1 }, now, step))
        .filter(({ kind }) => kind === 'open').length
    expect(definitionsSent()).toBe(1)
    bench.tick(900)
    expect(definitionsSent()).toBe(0)
    bench.tick(100)
    expect(definitionsSent()).toBe(1)
  })

  test('the highest boot counter, across restarts, and nothing of processes that are no members', () => {
    const bench = new Bench([B_KNOWN])
    expect(ask(bench, { incarnation: 5, run: 2, bootCounter: 3 }).before.bootCounter).toBe(8)
    expect(ask(bench, { incarnation: 6, run: 2, bootCounter: 9 }).before.bootCounter).toBe(8)
    expect(ask(bench, { incarnation: 6, run: 2, bootCounter: 9 }).before).toMatchObject({
      incarnation: 6,
      run: 2,
      bootCounter: 9,
    })
    expect([...bench.disk.stored.keys()].filter((key) => key.includes('/life/'))).toEqual(['0 /life/b'])
    const stranger = {
      kind: 'announce',
      id: 1,
      incarnation: 1,
      run: 1,
      bootCounter: 1,
      known: 0,
      recoveryEpoch: 0,
    } as const
    expect(
      bench.answersTo((now, step) => bench.replica.recovery.announced(stranger, { from: 1_000, peer: -1 }, now, step)),
    ).toEqual([])
  })
})

describe('an elector without data', () => {
  const WAIT_MS = 60_000 * 1.1
  const where = { id: 1, round: 0, group: 'lock:x' }
  const vote = (bench: Bench, generation: number): LocalMessage | undefined => {
    const asked = { kind: 'vote', ...where, generation, proposer: 9, holder: 'p', leaseMs: 1_000 } as const
    return bench.ask(asked)[0]
  }
  const isRefused = (bench: Bench): boolean => {
    const renewal = {
      kind: 'renew',
      ...where,
      generation: 1,
      proposer: 9,
      holder: 'p',
      leaseMs: 1_000,
      acts: true,
    } as const
    const asked = [{ kind: 'pre-vote', ...where, proposer: 9 } as const, renewal]
    const answers = asked.flatMap((request) => bench.ask(request))
    const codes = [...answers, vote(bench, 1)].map((answer) => answer?.kind === 'refused' && answer.code)
    expect(new Set(codes).size).toBe(1)
    return codes[0] === 'catching-up'
  }
  const EARLIER: BootRecord = { incarnation: 5, run: 1, bootCounter: 40 }

  test('both others know no other incarnation: it votes at once, and at once after restarts', () => {
    const bench = new Bench()
    bench.told(1, NONE, { recalls: false, remembers: false })
    expect(isRefused(bench)).toBe(true)
    bench.told(2, NONE, { recalls: false, remembers: false })
    expect(vote(bench, 1)).toMatchObject({ granted: true, generation: 1 })
    const own = bench.disk.own()
    const again = new Bench(own)
    again.told(1, NONE)
    expect(vote(again, 2)).toMatchObject({ kind: 'voter-response' })
  })

  test('one of them knows an earlier incarnation: it refuses for the longest lease, asks again, and votes above what they tell', () => {
    const bench = new Bench()
    bench.told(1, NONE)
    bench.told(2, EARLIER)
    expect(isRefused(bench)).toBe(true)
    bench.tick(WAIT_MS - 1)
    bench.told(1, NONE, { voted: 3 })
    bench.told(2, NONE, { voted: 4 })
    expect(isRefused(bench)).toBe(true)
    bench.tick(1_000)
    bench.told(1, NONE, { voted: 3 })
    expect(isRefused(bench)).toBe(true)
    bench.told(2, NONE, { voted: 4 })
    expect(vote(bench, 4 + FLOOR_GAP)).toMatchObject({ granted: false, generation: 4 + FLOOR_GAP })
    expect(vote(bench, 5 + FLOOR_GAP)).toMatchObject({ granted: true })
  })

  test('meanwhile: it can be looked at, and tells others that it recalls nothing', () => {
    const bench = new Bench()
    bench.told(1, EARLIER)
    const [seen] = bench.ask({ kind: 'ask-leader', ...where })
    expect(seen).toMatchObject({ kind: 'voter-response', generation: 0, leftMs: 0 })
    const announce = {
      kind: 'announce',
      id: 1,
      incarnation: 6,
      run: 1,
      bootCounter: 1,
      known: 0,
      recoveryEpoch: 0,
    } as const
    const [answer] = bench.answersTo((now, step) =>
      bench.replica.recovery.announced(announce, { from: 1_000, peer: 1 }, now, step),
    )
    expect(answer).toMatchObject({ recalls: false, voted: 0, hadAnother: false })
  })

  test('another incarnation of a member: is reported again and again, also once the new one is known', () => {
    const bench = new Bench([B_KNOWN])
    const told = (bootCounter: number): unknown => {
      const announce = {
        kind: 'announce',
        id: bootCounter,
        incarnation: 6,
        run: 1,
        bootCounter,
        known: 0,
        recoveryEpoch: 0,
      } as const
      return bench.answersTo((now, step) =>
        bench.replica.recovery.announced(announce, { from: 1_000, peer: 1 }, now, step),
      )[0]
    }
    expect(told(3)).toMatchObject({ hadAnother: true })
    expect(told(9)).toMatchObject({ hadAnother: true })
    expect(told(10)).toMatchObject({ hadAnother: true, before: { incarnation: 6 } })
    const own = bench.disk.own()
    const again = new Bench(own)
    const announce = {
      kind: 'announce',
      id: 1,
      incarnation: 6,
      run: 2,
      bootCounter: 11,
      known: 0,
      recoveryEpoch: 0,
    } as const
    const [answer] = again.answersTo((now, step) =>
      again.replica.recovery.announced(announce, { from: 1_000, peer: 1 }, now, step),
    )
    expect(answer).toMatchObject({ hadAnother: true })
  })
})
