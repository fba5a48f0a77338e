/**
 * Messages to draw examples with: everything that machines may send, contexts and records in canonical form.
 */
import { deltaOf } from '../../../../src/core/model/records/dotted-record.ts'
import { ballotOf, updateActorOf } from '../../../../src/core/model/records/proposal.ts'
import { UPDATE_STAGES } from '../../../../src/core/protocol/update-message.ts'
import type { Sampled, TrafficSample, Unwatched } from '../../../../src/core/protocol/sample-message.ts'
import { STAGES } from '../../../../src/runtime/upgrade/member-transitions.ts'
import type { OlderAnswer } from '../../../../src/runtime/upgrade/older-links.ts'
import { MEMBERS_MAX, setOf } from '../../../../src/core/model/membership/member-set.ts'
import type { LayoutAnswer, ChangeRequest } from '../../../../src/core/protocol/layout-message.ts'
import { OBJECTIONS, type ReplaceResponse } from '../../../../src/core/reconfiguration/replacement-request.ts'
import type { RecoveryEpochs } from '../../../../src/core/model/membership/recovery-epochs.ts'
import * as fc from 'fast-check'
import {
  EMPTY_CONTEXT,
  hasDot,
  withDot,
  type CausalContext,
} from '../../../../src/core/model/records/causal-context.ts'
import { REPLACED_MAX } from '../../../../src/core/model/records/dotted-record.ts'
import type { ElectionRequest, VoterResponse } from '../../../../src/core/protocol/election-message.ts'
import { GENERATION_MAX } from '../../../../src/core/model/leases/group.ts'
import type {
  Submit,
  SubmitResult,
  LeaderVerdict,
  LeaderOperation,
} from '../../../../src/core/protocol/submit-message.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import type { ClockReading, Running, Announced, Answer, ReadAnswers } from '../../../../src/core/protocol/message.ts'
import type { Ballot } from '../../../../src/core/base/ballot.ts'
import type {
  DottedRecord,
  LwwRecord,
  RegisterRecord,
  RegisterState,
  Sibling,
  StoredRecord,
  UpdateProposal,
} from '../../../../src/core/model/records/record.ts'
import { REFUSALS } from '../../../../src/core/protocol/refusal.ts'
import type { PositionRange } from '../../../../src/core/model/hash-tree/hash-tree.ts'
import type { SessionAnswer, SessionRequest, RangeList } from '../../../../src/core/model/hash-tree/session-message.ts'
import type { Agreed } from '../../../../src/core/protocol/tombstone-message.ts'
import type { WireMessage } from '../../../../src/runtime/codec/message-codec.ts'
import type {
  Granted,
  KnownAddresses,
  KnownLayout,
  KnownReplacements,
  Refusing,
} from '../../../../src/runtime/codec/message-tables.ts'
import { added, copying, bootstrapped, joint, moved, removed } from '../../core/layouts.ts'
import {
  OLDER_COPY_STATES,
  SET_ASIDE_ACTIONS,
  SOURCES,
  VERDICTS,
  type Offered,
  type Yielded,
  type SetAsideReport,
} from '../../../../src/core/protocol/offer-message.ts'
import { REPORT_TOPICS, type Reported } from '../../../../src/core/protocol/report-message.ts'

/** Whole numbers of every size. */
const whole = fc.oneof(fc.nat(), fc.maxSafeNat(), fc.constantFrom(0, 1, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER))
const positive = whole.map((number) => Math.max(1, number))
const round = fc.nat({ max: 255 })

/** Well-formed text, control characters and names of prototypes among it. */
const text = fc.oneof(
  fc.string({ unit: 'binary', maxLength: 12 }),
  fc.string({ unit: 'grapheme', maxLength: 12 }),
  fc.constantFrom('__proto__', 'constructor', 'toString', '\u0000', '\ufffd', 'a\ufffdb', '\u{1f511}', 'ключ'),
)
const key = text.filter((value) => value !== '')
const opt = <T>(arbitrary: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> => fc.option(arbitrary, { nil: undefined })
const bytes = fc.uint8Array({ maxLength: 40 })
const value = fc.option(bytes, { nil: null, freq: 4 })

const anyDots = fc.array(fc.record({ actor: positive, counter: fc.oneof(fc.integer({ min: 1, max: 5 }), positive) }), {
  maxLength: 6,
})
const anyContext: fc.Arbitrary<CausalContext> = anyDots.map((dots) => dots.reduce(withDot, EMPTY_CONTEXT))

/** Authors as machines write them; a replica's own records have none. */
const by = fc.option(fc.stringMatching(/^[!-~]{1,129}$/), { nil: undefined, freq: 3 })
const version = fc
  .record({ op: positive, at: whole, by, value, expires: opt(whole) })
  .map(({ expires, ...rest }) => ({ ...rest, expires: rest.value === null ? undefined : expires }))
const lww: fc.Arbitrary<LwwRecord> = version.map((of) => ({ kind: 'lww', ...of }))

/** `at, op, counter` of writes that a replica remembers. */
const replaced = fc
  .array(fc.tuple(whole, positive, positive), { maxLength: REPLACED_MAX })
  .map((writes) => writes.flat())

const dotted: fc.Arbitrary<DottedRecord> = fc
  .tuple(anyContext, fc.array(version, { maxLength: 4 }), anyDots)
  .map(([seen, versions, dots]) => {
    const context = dots.reduce(withDot, seen)
    const siblings: Sibling[] = []
    for (const [i, dot] of dots.entries()) {
      const of = versions[i]
      if (of !== undefined && !siblings.some((other) => sameDot(other, dot))) siblings.push({ ...dot, ...of })
    }
    siblings.sort((a, b) => a.actor - b.actor || a.counter - b.counter)
    if (!siblings.every((sibling) => hasDot(context, sibling))) throw new Error('a sibling without its dot')
    return { kind: 'dotted', context, siblings, replaced: [] }
  })

function sameDot(a: { actor: number; counter: number }, b: { actor: number; counter: number }): boolean {
  return a.actor === b.actor && a.counter === b.counter
}

const ballot: fc.Arbitrary<Ballot> = fc.record({
  counter: fc.nat({ max: 2 ** 50 }),
  proposer: whole,
  step: whole,
})

const recoveryEpochs: fc.Arbitrary<RecoveryEpochs> = fc
  .uniqueArray(fc.nat({ max: 30 }), { maxLength: 4 })
  .chain((members) =>
    fc.tuple(...members.toSorted((a, b) => a - b).map((member) => fc.tuple(fc.constant(member), positive))),
  )
  .map((pairs) => pairs.flat())

const token = fc.nat({ max: GENERATION_MAX })
const proposers = fc.array(fc.tuple(positive, whole), { maxLength: 16 }).map((all) => all.flat())

const state: fc.Arbitrary<RegisterState> = fc
  .record({
    value,
    revision: fc.nat(),
    forgottenAt: whole,
    operations: replaced,
    proposers,
    token,
    expires: opt(whole),
  })
  .map(({ expires, ...of }) => ({
    ...of,
    ...(of.value !== null && expires !== undefined && { expires }),
    operations: of.operations.map((number, i) => (i % 3 === 2 ? number % (of.revision + 1) : number)),
  }))

const register: fc.Arbitrary<RegisterRecord> = fc
  .record({ accepted: ballot, state })
  .map((of) => ({ kind: 'register', promised: of.accepted, ...of }))

/** As replicas keep them. */
export const anyKept: fc.Arbitrary<StoredRecord> = fc.oneof(
  lww,
  fc.tuple(dotted, replaced).map(([record, own]) => ({ ...record, replaced: own })),
  fc.tuple(register, ballot).map(([record, promised]) => ({ ...record, promised })),
)

const updateBallot = fc.integer({ min: 1, max: 2 ** 30 })
const proposal: fc.Arbitrary<UpdateProposal> = fc
  .tuple(version, updateBallot, whole, whole)
  .map(([proposed, counter, cluster, readOp]) => {
    const dot = { actor: updateActorOf([cluster]), counter }
    const context = { vector: [dot.actor, counter], cloud: [] }
    return { record: deltaOf({ ...proposed, context }, dot), base: counter - 1, readOp }
  })
const withProposal = fc.tuple(dotted, proposal).map(([record, open]) => ({ ...record, proposal: open }))

/** As they travel. */
export const anyRecord: fc.Arbitrary<StoredRecord> = fc.oneof(lww, dotted, register, withProposal)

const definitionName = fc.stringMatching(/^[A-Za-z0-9][A-Za-z0-9_.-]{0,8}$/)
const definition: fc.Arbitrary<KeyspaceDefinition> = fc.record({
  name: definitionName,
  mode: fc.constant('ap'),
  n: fc.integer({ min: 2, max: 31 }),
  read: fc.constantFrom('1', '2', 'local-quorum', 'a and (b or c)'),
  write: fc.constantFrom('1', '2', 'each-quorum', 'dual of (majority of @eu)'),
  conflicts: fc.constantFrom('siblings', 'lww'),
})

function kind<K extends WireMessage['kind']>(name: K): fc.Arbitrary<K> {
  return fc.constant(name)
}

const head = { id: whole, round }
const boot = { incarnation: whole, run: whole }

/** Whole numbers of 8, 16 and 32 bits. */
const small = fc.nat({ max: 255 })
const count = fc.nat({ max: 2 ** 16 - 1 })
const position = fc.oneof(fc.constantFrom(0, 2 ** 32 - 1), fc.nat({ max: 2 ** 31 - 1 }))
const hashes = fc.array(position, { maxLength: 4 })
const nodes = fc
  .array(fc.tuple(position, fc.array(position, { minLength: 8, maxLength: 8 })), { maxLength: 3 })
  .map((all) => ({ nodes: all.map(([node]) => node), hashes: all.flatMap(([, of]) => of) }))
const range: fc.Arbitrary<PositionRange> = fc.tuple(small, position, position).map(([partition, a, b]) => ({
  partition,
  from: Math.min(a, b),
  to: Math.max(a, b) + 1,
}))
const ranges = fc.array(range, { maxLength: 3 })
const list: fc.Arbitrary<RangeList> = fc
  .tuple(range, fc.array(fc.tuple(position, position), { maxLength: 3 }))
  .map(([of, entries]) => ({ ...of, entries: entries.flat() }))
const places = fc.array(fc.tuple(small, position), { maxLength: 4 }).map((all) => all.flat())
const records = fc.array(fc.record({ keyspace: whole, key, record: anyRecord }), { maxLength: 3 })

const anyQuestion: fc.Arbitrary<SessionRequest> = fc.oneof(
  fc.record({
    kind: kind('compare'),
    id: whole,
    known: whole,
    roots: fc.array(fc.record({ copies: small, sum: whole }), { maxLength: 3 }),
  }),
  fc.record({ kind: kind('descend'), id: whole, copies: small, nodes }).map(({ nodes: of, ...rest }) => ({
    ...rest,
    ...of,
  })),
  fc.record({ kind: kind('list'), id: whole, copies: small, ranges }),
  fc.record({
    kind: kind('transfer'),
    id: whole,
    copies: small,
    offered: records,
    wanted: places,
    skip: position,
    asOf: whole,
  }),
)

const anyExchangeAnswer: fc.Arbitrary<SessionAnswer> = fc.oneof(
  fc.record({
    kind: kind('compared'),
    id: whole,
    known: whole,
    trees: fc.array(fc.record({ copies: small, hashes }), { maxLength: 3 }),
  }),
  fc
    .record({
      kind: kind('differing'),
      id: whole,
      nodes,
      lists: fc.array(list, { maxLength: 3 }),
      left: ranges,
      done: count,
    })
    .map(({ nodes: of, ...rest }) => ({ ...rest, ...of })),
  fc.record({ kind: kind('transferred'), id: whole, records, done: count, skip: position }),
  fc.record({ kind: kind('declined'), id: whole }),
)

const sent = { asOf: whole, repairs: fc.boolean(), asksBeside: fc.boolean() }
const entries = fc.array(fc.record({ keyspace: whole, key, digest: whole }), { maxLength: 3 })
const bootCounter = { ...boot, bootCounter: whole }

const generation = fc.oneof(fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: GENERATION_MAX }))
const span = fc.double({ min: 1, max: 1e9, noNaN: true })
const asked = { ...head, group: key, proposer: generation }
const candidacy = { ...asked, generation, holder: key, leaseMs: span }
const led = opt(fc.record({ id: key, generation }))

const anyElectionRequest: fc.Arbitrary<ElectionRequest> = fc.oneof(
  fc.record({ kind: kind('ask-leader'), ...head, group: key }),
  fc.record({ kind: kind('pre-vote'), ...asked }),
  fc.record({ kind: kind('vote'), ...candidacy }),
  fc.record({ kind: kind('renew'), ...candidacy, acts: fc.boolean() }),
  fc.record({ kind: kind('renew'), ...candidacy, acts: fc.boolean(), despite: generation }),
  fc.record({ kind: kind('resign'), ...asked, generation }),
)

const anyRuling: fc.Arbitrary<VoterResponse> = fc.record({
  kind: kind('voter-response'),
  ...head,
  granted: fc.boolean(),
  generation: fc.oneof(fc.constant(0), generation),
  led,
  leftMs: fc.oneof(fc.constant(0), span),
})

const oneWish: fc.Arbitrary<LeaderOperation> = fc.oneof(
  fc.record({ kind: fc.constant('read' as const), isFresh: fc.boolean() }),
  fc.record({ kind: fc.constant('set' as const), value, ifRevision: opt(whole), isUpdate: fc.boolean() }),
  fc.record({
    kind: fc.constant('set' as const),
    value,
    ifRevision: whole,
    isUpdate: fc.boolean(),
    ifContent: fc.record({ value }),
  }),
  fc.record({ kind: fc.constant('cancel' as const) }),
)
/** Some concern several keys. */
const anyWish: fc.Arbitrary<LeaderOperation> = fc.oneof(
  oneWish,
  fc.record({ kind: fc.constant('restore' as const), value, revision: whole }),
  fc.tuple(oneWish, fc.array(key, { maxLength: 3 })).map(([change, others]) => ({ ...change, others })),
)

const anySubmit: fc.Arbitrary<Submit> = fc.record({
  kind: kind('submit'),
  ...head,
  keyspace: whole,
  key,
  generation,
  serial: whole,
  op: whole,
  at: whole,
  isRetry: fc.boolean(),
  token,
  operation: anyWish,
})

const visible = fc.record({ value, revision: whole })
const anyTold: fc.Arbitrary<LeaderVerdict> = fc.oneof(
  fc.record({ kind: fc.constant('applied' as const), now: fc.record({ revision: whole }) }),
  fc.record({ kind: fc.constantFrom('read' as const, 'condition-failed' as const), now: visible }),
  fc.record({ kind: fc.constant('repeated' as const), revision: whole }),
  fc.record({ kind: fc.constantFrom('cancelled' as const, 'forgotten' as const) }),
  fc.record({ kind: fc.constant('stale-token' as const), highest: whole }),
  fc.record({ kind: fc.constant('too-large' as const), sizeBytes: whole }),
)

const anySubmitResult: fc.Arbitrary<SubmitResult> = fc.oneof(
  fc.record({ kind: fc.constant('verdict' as const), verdict: anyTold, by: fc.nat({ max: 2 ** 31 - 1 }) }),
  fc.record({
    kind: fc.constant('not-leader' as const),
    isOver: fc.boolean(),
    mayLand: fc.boolean(),
    leader: led,
  }),
  fc.record({ kind: fc.constant('unavailable' as const), mayLand: fc.boolean() }),
  fc.record({ kind: fc.constant('overloaded' as const) }),
)

type AnyAnswer =
  | Answer
  | ReadAnswers
  | SessionAnswer
  | Agreed
  | Offered
  | Yielded
  | SetAsideReport
  | Reported
  | Sampled
  | Unwatched
  | Announced
  | Granted
  | Refusing
  | ClockReading
  | Running
  | KnownAddresses
  | KnownReplacements
  | KnownLayout
  | LayoutAnswer
  | OlderAnswer
  | ReplaceResponse

const address = { url: text, revision: whole }
const processName = fc.stringMatching(/^[a-z]{1,9}$/)
const replacement = fc.record({
  replica: processName,
  number: whole,
  processes: fc.array(processName, { maxLength: 3 }),
  url: text,
})

const addition = fc.record({
  id: processName,
  zone: fc.stringMatching(/^[a-z]{0,9}$/),
  url: text,
  stage: fc.constantFrom(...STAGES),
})
const additions = fc.array(addition, { maxLength: 3 })

const GROWN = added(bootstrapped('abc'), 'd')
const layout = fc
  .constantFrom(
    bootstrapped('a'),
    GROWN,
    joint(copying(GROWN, { holders: [1, 2, 3], voters: [3, 1, 2], copies: { 7: 2 } })),
    removed(moved(GROWN, { holders: [3], voters: [3] }), 0),
  )
  .chain((one) => whole.map((number) => ({ ...one, number })))
const memberSet = fc.array(fc.nat({ max: MEMBERS_MAX - 1 })).map(setOf)
const sampledRead = { key: fc.nat(2 ** 32 - 1), level: fc.nat(16), atMs: whole, timeoutMs: whole }
const byPosition = fc.array(opt(whole), { maxLength: 3 })
const timing = fc.record({ usable: fc.nat(7), first: opt(fc.nat(30)), dotMs: whole, storedMs: byPosition })
const trafficSample: fc.Arbitrary<TrafficSample> = fc.record({
  layout: opt(whole),
  fromMs: whole,
  completeUntilMs: whole,
  untilMs: whole,
  readCount: whole,
  writeCount: whole,
  failedCount: whole,
  hasBoundedReads: fc.boolean(),
  levels: fc.array(text, { maxLength: 2 }),
  links: fc.array(opt(fc.record({ latencyMs: whole, pingMs: whole })), { maxLength: 3 }),
  reads: fc.array(fc.record(sampledRead), { maxLength: 2 }),
  writes: fc.array(
    fc.record({ ...sampledRead, kind: fc.constantFrom('set', 'update', 'put'), clockMs: whole, timing: opt(timing) }),
    { maxLength: 2 },
  ),
  probes: fc.array(fc.record({ key: sampledRead.key, atMs: whole, tookMs: byPosition, differs: fc.boolean() }), {
    maxLength: 2,
  }),
})

const keyspaceSize = fc.record({ keyspace: text, keys: whole, tombstones: whole, bytes: whole })
const replicaState = fc.record({
  host: text,
  layout: whole,
  disk: opt(
    fc.record({
      freeBytes: opt(whole),
      sizeBytes: opt(whole),
      flushP50Ms: opt(whole),
      flushP99Ms: opt(whole),
      flushingMs: whole,
      isStalled: fc.boolean(),
    }),
  ),
  refusesReads: fc.boolean(),
  refusesWrites: fc.boolean(),
  refusesRegisters: fc.boolean(),
  refusesElections: fc.boolean(),
  isClosing: fc.boolean(),
  reaches: memberSet,
  synced: memberSet,
  peers: fc.array(fc.record({ member: fc.nat(127), pingMs: whole, hintBytes: whole, syncedAgoMs: opt(whole) }), {
    maxLength: 2,
  }),
  hasUnplaced: fc.boolean(),
  copied: opt(whole),
  waitsFor: text,
})
const ids = fc.array(processName, { maxLength: 3 })
const urls = fc.array(text, { maxLength: 3 })
const layoutWish: fc.Arbitrary<ChangeRequest> = fc.oneof(
  fc.record({ kind: fc.constant('nothing') }),
  fc.record({ kind: fc.constant('add'), id: processName, zone: processName, url: text, isSpare: fc.boolean(), urls }),
  fc.record({ kind: fc.constantFrom('remove', 'hand-over'), id: processName }),
  fc.record({ kind: fc.constant('set'), ids }),
  fc.record({ kind: fc.constant('copies'), keyspace: whole, n: fc.integer({ min: 1, max: 31 }) }),
  fc.record({
    kind: fc.constant('record'),
    id: processName,
    incarnation: whole,
    replacementNumber: whole,
    isFirst: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('recover'), lost: ids }),
)
const groupVote = fc.record({
  group: key,
  generation: whole,
  proposer: whole,
  holder: fc.stringMatching(/^[a-z]{0,9}$/),
  leaseMs: whole,
  led: opt(fc.record({ id: processName, generation: fc.integer({ min: 1 }) })),
  leftMs: whole,
})

const batchHead = { ...head, id: fc.integer({ min: 0, max: 2 ** 52 }), keyspace: whole }
const entriesOf = <Entry>(entry: fc.Arbitrary<Entry>): fc.Arbitrary<Entry[]> =>
  fc.array(entry, { minLength: 1, maxLength: 3 })
const newWrite = fc
  .record({ key, op: positive, at: whole, by, context: anyContext, value, expires: opt(whole) })
  .map(({ expires, ...write }) => ({ ...write, expires: write.value === null ? undefined : expires }))

export const anyRequest: fc.Arbitrary<Exclude<WireMessage, AnyAnswer>> = fc.oneof(
  { arbitrary: anySubmit, weight: 2 },
  fc
    .tuple(
      fc.record({ kind: kind('read-many'), ...batchHead }),
      fc.oneof(
        fc.record({ digest: fc.boolean(), entries: entriesOf(fc.record({ key })) }),
        fc.record({
          digest: fc.constant(true),
          hasHeld: fc.constant(true),
          entries: entriesOf(fc.record({ key, held: whole })),
        }),
      ),
    )
    .map(([one, other]) => ({ ...one, ...other })),
  fc.record({
    kind: kind('write-many'),
    ...batchHead,
    asOf: whole,
    asksBeside: fc.boolean(),
    entries: entriesOf(fc.record({ key, record: anyRecord })),
  }),
  fc.record({
    kind: kind('assign-many'),
    ...batchHead,
    ...boot,
    replaces: fc.constantFrom(undefined, 'held', 'current', 'merges'),
    entries: entriesOf(newWrite),
  }),
  { arbitrary: anyQuestion, weight: 4 },
  { arbitrary: anyElectionRequest, weight: 5 },
  fc.record({ kind: kind('announce'), id: whole, ...bootCounter, known: whole, recoveryEpoch: whole }),
  fc.record({
    kind: kind('prepare-update'),
    ...head,
    keyspace: whole,
    key,
    bidder: whole,
    recoveryEpochs,
    ballot: updateBallot,
    ticket: updateBallot,
    holdMs: fc.nat(),
    digest: fc.boolean(),
    lineageAbove: opt(whole),
  }),
  fc
    .record({
      kind: kind('accept-update'),
      ...head,
      keyspace: whole,
      key,
      bidder: whole,
      recoveryEpochs,
      stage: fc.constantFrom(...UPDATE_STAGES),
      layoutNumber: whole,
      asOf: whole,
      ifCurrent: fc.boolean(),
      proposal,
    })
    .map((message) => ({ ...message, ballot: ballotOf(message.proposal) })),
  fc.record({ kind: kind('make-way'), ...head, keyspace: whole, generation: fc.integer({ min: 1, max: 1_000 }) }),
  fc.record({ kind: kind('withdraw-update'), ...head, keyspace: whole, key, bidder: whole }),
  fc.record({ kind: kind('prepare'), ...head, keyspace: whole, key, recoveryEpochs, ballot }),
  fc.record({ kind: kind('accept'), ...head, keyspace: whole, key, recoveryEpochs, ballot, state }),
  fc.record({
    kind: kind('amend'),
    ...head,
    keyspace: whole,
    key,
    recoveryEpochs,
    ballot,
    after: ballot,
    keeps: fc.nat(254),
    state,
    next: fc.option(ballot, { nil: undefined }),
  }),
  withWanted(fc.record({ kind: kind('read-register'), ...head, keyspace: whole, key, recoveryEpochs })),
  fc.record({
    kind: kind('watch'),
    ...head,
    keyspace: whole,
    prefix: key,
    isKey: fc.boolean(),
    run: whole,
    since: whole,
    waits: fc.boolean(),
  }),
  withWanted(fc.record({ kind: kind('read'), ...head, keyspace: whole, key })),
  fc.record({ kind: kind('write'), ...head, ...sent, keyspace: whole, key, record: anyRecord }),
  fc.record({
    kind: kind('write'),
    ...head,
    ...sent,
    keyspace: whole,
    key,
    record: anyRecord,
    owner: fc.integer({ min: 0, max: 30 }),
  }),
  fc
    .record({
      kind: kind('assign'),
      ...head,
      keyspace: whole,
      key,
      ...boot,
      op: positive,
      at: whole,
      by,
      context: anyContext,
      value,
      again: fc.boolean(),
      replaces: fc.constantFrom(undefined, 'held', 'current', 'merges'),
      expires: opt(whole),
    })
    .map(({ expires, ...assign }) => ({ ...assign, expires: assign.value === null ? undefined : expires })),
  fc.record({
    kind: kind('scan'),
    ...head,
    keyspace: whole,
    prefix: text,
    after: text,
    limit: fc.integer({ min: 1, max: 64 }),
  }),
  fc.record({
    kind: kind('scan-live'),
    ...head,
    keyspace: whole,
    prefix: text,
    after: text,
    limit: fc.integer({ min: 1, max: 64 }),
    wallMs: whole,
  }),
  fc.record({ kind: kind('read-keys'), ...head, keyspace: whole, keys: fc.array(key, { maxLength: 3 }) }),
  fc.record({
    kind: kind('open'),
    ...head,
    name: fc.string({ maxLength: 8 }),
    definition: opt(definition),
    confirmed: fc.boolean(),
  }),
  fc.record({ kind: kind('drop'), ...head, name: fc.string({ maxLength: 8 }), drops: fc.integer({ min: 1, max: 9 }) }),
  fc.record({ kind: kind('revise'), ...head, name: definitionName, attempt: whole, definition: opt(definition) }),
  fc.record({ kind: kind('waive'), id: whole }),
  fc.record({ kind: kind('collections'), ...head, keyspace: whole }),
  fc.record({ kind: kind('enumerate'), ...head }),
  fc.record({
    kind: kind('offer'),
    id: whole,
    keyspace: whole,
    source: fc.constantFrom(...SOURCES),
    seen: fc.array(fc.record({ keyspace: whole, era: whole, rounds: whole, newest: whole }), { maxLength: 2 }),
    asOf: whole,
    entries: fc.array(fc.record({ key, digest: whole, record: opt(anyRecord) }), { maxLength: 3 }),
  }),
  fc.record({ kind: kind('set-aside'), id: whole, action: fc.constantFrom(...SET_ASIDE_ACTIONS) }),
  fc.record({ kind: kind('report'), id: whole, topic: fc.constantFrom(...REPORT_TOPICS), keyspace: whole }),
  fc.record({
    kind: kind('sample'),
    id: whole,
    keyspace: whole,
    spanMs: whole,
    writesMax: fc.integer({ min: 1, max: 4_096 }),
  }),
  fc.record({ kind: kind('agree'), id: whole, entries }),
  fc.record({ kind: kind('collect'), id: whole, entries }),
  fc.record({ kind: kind('ping'), sentAt: fc.double({ min: 0, max: 1e12, noNaN: true }) }),
  fc.record({ kind: kind('advertise'), ...address }),
  fc.record({ kind: kind('inform'), replacements: fc.array(replacement, { maxLength: 3 }) }),
  fc.record({
    kind: kind('replace'),
    id: whole,
    replacement,
    binds: fc.boolean(),
    informed: memberSet,
  }),
  fc.record({ kind: kind('inform-members'), additions }),
  fc.record({ kind: kind('inform-layout'), layout }),
  fc.record({ kind: kind('reconfigure'), id: whole, change: layoutWish, known: whole, grantedFrom: whole }),
  fc.record({
    kind: kind('propose'),
    id: whole,
    number: whole,
    ballot: whole,
    layout: opt(layout),
    isForced: fc.boolean(),
  }),
  fc.record({ kind: kind('survey'), id: whole }),
  fc.record({ kind: kind('recall'), id: whole, from: whole }),
  fc.record({ kind: kind('claim'), id: whole }),
)

export const anyAnswer: fc.Arbitrary<AnyAnswer> = fc.oneof(
  { arbitrary: anyExchangeAnswer, weight: 4 },
  fc.record({
    kind: kind('announced'),
    id: whole,
    to: whole,
    before: fc.record(bootCounter),
    incarnation: whole,
    whole: fc.boolean(),
    remembers: fc.boolean(),
    known: whole,
    voted: whole,
    recalls: fc.boolean(),
    hadAnother: fc.boolean(),
    acceptor: fc.record({
      abstains: fc.array(whole, { maxLength: 3 }),
      kept: whole,
      recoveryEpochs: fc
        .array(fc.tuple(fc.nat({ max: 30 }), positive, whole), { maxLength: 3 })
        .map((members) => members.flat()),
      boots: fc.array(fc.tuple(whole, whole, whole, whole, whole), { maxLength: 3 }).map((members) => members.flat()),
      bound: fc.nat({ max: 2 ** 50 }),
      revision: whole,
      forgottenAt: whole,
    }),
  }),
  anyRuling,
  fc.record({ kind: kind('submitted'), ...head, result: anySubmitResult }),
  fc.record({ kind: kind('read-answer'), ...head, digest: whole, record: opt(anyRecord) }),
  fc
    .record({ kind: kind('read-answers'), ...head, answers: entriesOf(fc.tuple(whole, opt(anyRecord))) })
    .map(({ answers, ...rest }) => {
      return { ...rest, digests: answers.map(([digest]) => digest), records: answers.map(([, record]) => record) }
    }),
  fc.record({ kind: kind('written'), ...head }),
  fc.record({ kind: kind('written'), ...head, count: fc.integer({ min: 1, max: 65_535 }) }),
  fc.record({ kind: kind('written'), ...head, beside: anyContext }),
  fc.record({ kind: kind('promised'), ...head, accepted: ballot, state }),
  fc.record({ kind: kind('accepted'), ...head }),
  fc.record({
    kind: kind('update-promised'),
    ...head,
    digest: whole,
    record: opt(anyRecord),
    proposal: opt(proposal),
    lineage: opt(fc.record({ links: fc.tuple(whole, whole, whole, whole), completeMs: whole })),
    collectedUpTo: whole,
    lastTicket: whole,
  }),
  fc.record({ kind: kind('update-accepted'), ...head, isCommitted: fc.boolean() }),
  fc.record({ kind: kind('update-declined'), ...head, promised: whole, recoveryEpochs }),
  fc.record({ kind: kind('preempted'), ...head, promised: ballot }),
  fc.record({ kind: kind('outdated'), ...head, recoveryEpochs }),
  fc.record({ kind: kind('read-register-ok'), ...head, promised: ballot, accepted: ballot, state: opt(state) }),
  fc.record({ kind: kind('assigned'), ...head, actor: whole, counter: whole, floor: whole, record: opt(anyRecord) }),
  fc.record({
    kind: kind('scan-page'),
    ...head,
    entries: fc.array(fc.record({ keyspace: whole, key, record: anyRecord }), { maxLength: 3 }),
    done: fc.boolean(),
  }),
  fc.record({
    kind: kind('live-page'),
    ...head,
    entries: fc.array(fc.record({ keyspace: whole, key, record: anyRecord }), { maxLength: 3 }),
    through: text,
  }),
  fc.record({
    kind: kind('keys-read'),
    ...head,
    entries: fc.array(fc.record({ keyspace: whole, key, record: anyRecord }), { maxLength: 3 }),
    absent: fc.array(key, { maxLength: 3 }),
  }),
  fc.record({
    kind: kind('watched'),
    ...head,
    run: whole,
    since: whole,
    position: whole,
    isGap: fc.boolean(),
    changes: fc.array(fc.record({ key, version: whole }), { maxLength: 3 }),
  }),
  fc.record({ kind: kind('opened'), ...head, definition: opt(definition), confirmed: fc.boolean() }),
  fc.record({
    kind: kind('collections-known'),
    ...head,
    incarnation: whole,
    recorded: whole,
    unrecorded: whole,
    newest: whole,
  }),
  fc.record({ kind: kind('enumerated'), ...head, definitions: fc.array(definition, { maxLength: 3 }) }),
  fc.record({ kind: kind('revised'), ...head, attempt: whole, definition: opt(definition) }),
  fc.record({
    kind: kind('dropped'),
    ...head,
    name: fc.string({ maxLength: 8 }),
    drops: fc.integer({ min: 1, max: 9 }),
  }),
  fc.record({
    kind: kind('refused'),
    ...head,
    code: fc.constantFrom(...REFUSALS),
    detail: fc.string({ unit: 'binary', maxLength: 40 }),
  }),
  fc.record({ kind: kind('pong'), sentAt: fc.double({ min: 0, max: 1e12, noNaN: true }), clock: whole, ...boot }),
  fc.record({ kind: kind('running'), since: fc.nat() }),
  fc.record({ kind: kind('clock'), sentAt: fc.nat(), wallMs: fc.integer() }),
  fc.record({ kind: kind('refusing'), duties: fc.nat({ max: 255 }) }),
  fc.record({
    kind: kind('granted'),
    client: fc.stringMatching(/^[a-z]{1,9}$/),
    may: fc.array(fc.stringMatching(/^read [a-z]{1,9}$/), { maxLength: 3 }),
  }),
  fc.record({
    kind: kind('addresses'),
    addresses: fc.array(fc.record({ id: fc.stringMatching(/^[a-z]{1,9}$/), ...address }), { maxLength: 3 }),
  }),
  fc.record({ kind: kind('replacements'), replacements: fc.array(replacement, { maxLength: 3 }) }),
  fc.record({
    kind: kind('replaced'),
    id: whole,
    objection: fc.constantFrom(...OBJECTIONS),
    about: fc.stringMatching(/^[a-z]{0,9}$/),
    isEnough: fc.boolean(),
  }),
  fc.record({ kind: kind('layout'), layout, urls }),
  fc.record({
    kind: kind('reconfigured'),
    id: whole,
    verdict: fc.constantFrom('granted', 'refused', 'later'),
    why: text,
  }),
  fc.record({
    kind: kind('proposed'),
    id: whole,
    isGranted: fc.boolean(),
    promised: whole,
    accepted: whole,
    layout: opt(layout),
    why: text,
  }),
  fc.record({
    kind: kind('surveyed'),
    id: whole,
    number: whole,
    incarnation: whole,
    reaches: memberSet,
    isDone: fc.boolean(),
    isWhole: fc.boolean(),
    hasHints: fc.boolean(),
  }),
  fc.record({ kind: kind('yielded'), id: whole }),
  fc.record({
    kind: kind('recalled'),
    id: whole,
    run: whole,
    recalls: fc.boolean(),
    floor: whole,
    votes: fc.array(groupVote, { maxLength: 3 }),
    isLast: fc.boolean(),
  }),
  fc.record({ kind: kind('members'), additions }),
  fc.record({
    kind: kind('offered'),
    id: whole,
    isDurable: fc.boolean(),
    verdicts: fc.array(fc.constantFrom(...VERDICTS)),
    why: text,
  }),
  fc.record({
    kind: kind('reported'),
    id: whole,
    isDone: fc.boolean(),
    progress: whole,
    state: opt(replicaState),
    sizes: fc.array(fc.record({ stored: keyspaceSize, held: keyspaceSize, partitions: fc.nat(256) }), { maxLength: 2 }),
    large: fc.array(fc.record({ keyspace: text, key, bytes: whole }), { maxLength: 2 }),
    busy: fc.array(fc.record({ keyspace: text, key, readsPerSecond: whole, writesPerSecond: whole }), { maxLength: 2 }),
  }),
  fc.record({
    kind: kind('set-aside-report'),
    olderCopy: fc.constantFrom(...OLDER_COPY_STATES),
    returnedTo: fc.array(fc.constantFrom('a', 'b'), { maxLength: 2 }),
    id: whole,
    isDone: fc.boolean(),
    copies: fc.array(
      fc.record({ directory: text, records: whole, left: whole, isErased: fc.boolean(), warning: text }),
      { maxLength: 2 },
    ),
  }),
  fc.record({ kind: kind('unwatched'), id: whole }),
  fc.record({ kind: kind('sampled'), id: whole, nowMs: whole, isBusy: fc.boolean(), sample: opt(trafficSample) }),
  fc.record({ kind: kind('agreed'), id: whole, heldMs: fc.array(fc.integer({ min: -1 }), { maxLength: 3 }) }),
)

export const anyMessage: fc.Arbitrary<WireMessage> = fc.oneof(anyRequest, anyAnswer)

/** A read of one key, with each of the four things that it can ask for. */
function withWanted<Read>(read: fc.Arbitrary<Read>): fc.Arbitrary<Read & { digest: boolean; held?: number }> {
  const wanted = fc.oneof(
    fc.record({ digest: fc.boolean() }),
    fc.record({ digest: fc.constant(true), held: whole }),
    fc.constant({ digest: false, omitsValues: true }),
  )
  return fc.tuple(read, wanted).map(([one, other]) => ({ ...one, ...other }))
}
