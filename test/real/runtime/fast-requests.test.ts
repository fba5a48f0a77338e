/** The replica's fast path and the general one: the same answers, records and hash trees, whatever the frame holds. */
import { cpSync } from 'node:fs'
import * as fc from 'fast-check'
import { beforeEach, expect, test, vi } from 'vitest'
import { HashTrees } from '../../../src/core/model/hash-tree/hash-tree.ts'
import { Random } from '../../../src/core/base/random.ts'
import {
  contextFromPairs,
  EMPTY_CONTEXT,
  seenUpTo,
  withDot,
  type CausalContext,
} from '../../../src/core/model/records/causal-context.ts'
import { stampOf } from '../../../src/core/model/records/hybrid-time.ts'
import { membershipOf, type Membership } from '../../../src/core/model/membership/membership.ts'
import { groupName } from '../../../src/core/model/leases/group.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import type { Amend, Message, Assigned, BatchRequest } from '../../../src/core/protocol/message.ts'
import { resolveCore } from '../../../src/core/model/options/options.ts'
import type { LwwRecord } from '../../../src/core/model/records/record.ts'
import { Replica } from '../../../src/core/replica/replica.ts'
import { ByteReader, ByteWriter, Malformed } from '../../../src/runtime/codec/bytes.ts'
import {
  KIND,
  readAnswer,
  readFrameHead,
  readRequest,
  writeFrameHead,
  writeMessage,
} from '../../../src/runtime/codec/message-codec.ts'
import { Outbox } from '../../../src/runtime/links/outbox.ts'
import { FastRequests } from '../../../src/runtime/fast-path/fast-requests.ts'
import { ReplicaHost } from '../../../src/runtime/replica-host.ts'
import { MemoryStorage } from '../../../src/runtime/storage/memory/memory-storage.ts'
import type { Storage } from '../../../src/runtime/storage/storage.ts'
import type { Link } from '../../../src/runtime/transport/transport.ts'
import { committed } from '../../support/contract/storage-model.ts'
import { holds } from '../../support/property.ts'
import { ReadBudget } from '../../../src/runtime/storage/disk/read-budget.ts'
import { newDirectory, openIn } from './storage/level-directories.ts'
import { actorOf } from '../../../src/core/model/records/actor.ts'
import { numbersRecord } from '../../../src/core/model/records/own-records.ts'
import { isBatchRequest, requestAt } from '../../../src/core/protocol/batch-message.ts'
import { BATCH_IDS } from '../../../src/core/protocol/request-ids.ts'
import { isBatchKind, readBatchHead, readCount, readEntry } from '../../../src/runtime/codec/batch-codec.ts'

const EPOCH = 3
/** Version and epoch. */
const HEAD_BYTES = 9
const CLIENT = 2000
/** The coordinator in the replica's process. */
const OWN = 0
const BOOT = { incarnation: 7, run: 9 }
const ALONE = membershipOf([{ id: 'a', zone: '' }])
/** With others that it never meets, it cannot know whether its data is up to date. */
const UNSURE = membershipOf(['a', 'b', 'c'].map((id) => ({ id, zone: '' })))
const OPTIONS = resolveCore({
  keyBytesMax: 20,
  valueBytesMax: 200,
  driftMsMax: 1_000,
  hintAgeMsMax: 10_000,
  horizonMs: 60_000,
})
const LIMITS = { ...OPTIONS, entriesMax: 64, pageEntriesMax: 100 }
const START_MS = 1_800_000_000_000

function definitionOf(name: string, conflicts: 'lww' | 'siblings'): KeyspaceDefinition {
  return { name, mode: 'ap', n: 1, read: '1', write: '1', conflicts }
}
const LWW = definitionOf('lww', 'lww')
const SIBLINGS = definitionOf('siblings', 'siblings')
const REGISTERS: KeyspaceDefinition = {
  name: 'registers',
  mode: 'cp',
  n: 1,
  read: '1',
  write: '1',
  conflicts: 'registers',
}
const LED: KeyspaceDefinition = { ...REGISTERS, name: 'led', leader: true }
const KEYSPACES = [LWW, SIBLINGS, REGISTERS, LED].map(definitionFingerprint).toSpliced(2, 0, 12_345)

function inMemory(): Storage {
  return new MemoryStorage({ identity: { clusterId: 'c', replicaId: 'a', incarnation: BOOT.incarnation } })
}

/** Keys that have no record may have been deleted up to this time, and up to this dot. */
const ERASED = [
  { keyspace: 0, key: '/erased/lww', record: { kind: 'lww', op: 1, at: stampOf(START_MS), value: null } },
  {
    keyspace: 0,
    key: '/erased/dots',
    record: { kind: 'dotted', context: { vector: [BOOT.incarnation, 2], cloud: [] }, siblings: [], replaced: [] },
  },
] as const

/** A replica behind its host, which takes frames as the engine does. */
class Side {
  readonly replica: Replica
  readonly storage: Storage
  /** Each answer by itself, and a line after each frame. */
  readonly sent: unknown[] = []
  /** Answers to the coordinator in this process, and a line before each flush. */
  readonly told: unknown[] = []
  frames = 0
  trees!: HashTrees
  /** How many requests took the fast path. */
  quick = 0
  readonly #outbox: Outbox
  readonly #host: ReplicaHost
  #now = { monoMs: 0, wallMs: START_MS }

  constructor(
    storage: Storage,
    membership: Membership,
    { isQuick, crashes = 0 }: { readonly isQuick: boolean; readonly crashes?: number },
  ) {
    this.storage = storage
    const link: Partial<Link> = {
      send: (frame) => this.sent.push(...answersIn(Buffer.from(frame)), `frame ${this.frames++}`) > 0,
    }
    this.#outbox = new Outbox(EPOCH, link as Link)
    const replica = new Replica({
      index: 0,
      boot: BOOT,
      membership,
      records: storage,
      own: [...ERASED, { keyspace: 0, key: '/dots', record: numbersRecord(1, [crashes, 0]) }],
      options: OPTIONS,
      antiEntropy: {
        random: new Random(1),
        usable: () => true,
        asOf: () => 0,
        hashTrees: (copiesOf) => (this.trees = new HashTrees(copiesOf, 3)),
      },
    })
    this.replica = replica
    const wrote = replica.changes.wroteInPlace.bind(replica.changes)
    replica.changes.wroteInPlace = (...change) => (this.quick++, wrote(...change))
    const answered = this.#outbox.endReadAnswer.bind(this.#outbox)
    this.#outbox.endReadAnswer = (isPacked) => ((this.quick += Number(isPacked)), answered(isPacked))
    this.#host = new ReplicaHost({
      localIndex: 0,
      processOf: String,
      heartbeatMs: 1_000,
      replica,
      storage,
      fastPath: isQuick ? new FastRequests(replica, storage.encoded, LIMITS) : undefined,
      deliver: (to, message) => {
        if (to === CLIENT) this.#outbox.add(message as Message)
        else if (to === OWN) this.told.push(message)
      },
      resume: () => this.#now,
      settle: () => {},
      onNotice: () => {},
      onFatal: (error) => {
        throw error
      },
    })
  }

  frame(bytes: Buffer, nowMs: number): string {
    this.#now = { monoMs: nowMs, wallMs: START_MS + nowMs }
    this.#host.tick(this.#now)
    try {
      const reader = new ByteReader(bytes)
      readFrameHead(reader, EPOCH)
      const general = (request: unknown): void => this.#host.receive(request as never, CLIENT, this.#now)
      for (;;) {
        const { at } = reader
        const isRegisterRead = reader.peek() === KIND['read-register']
        this.#host.receiveFast(reader, { from: CLIENT, outbox: this.#outbox, general }, this.#now)
        if (isRegisterRead && reader.at > at) this.quick++
        if (reader.done) return 'taken'
        if (!isBatchKind(reader.peek())) general(readRequest(reader, LIMITS))
        else {
          const batch = readBatchHead(reader, reader.uint8())
          for (let i = 0, count = readCount(reader); i < count; i++)
            general(requestAt(batch, readEntry(reader, LIMITS, batch), i))
        }
      }
    } catch (error) {
      if (error instanceof Malformed) return error.message
      throw error
    } finally {
      this.#host.endTurn()
      this.#outbox.flush()
    }
  }

  /** One turn with requests of the coordinator in this process. */
  own(messages: readonly Message[], { isOnlyCopy }: { readonly isOnlyCopy: true | undefined }): void {
    for (const batch of batched(messages).filter(isBatchRequest)) {
      this.#host.receiveOwn(batch.kind === 'assign-many' ? { ...batch, isOnlyCopy } : batch, OWN, this.#now)
    }
    this.told.push('flush')
    this.#host.endTurn()
  }

  /** Sends what waited for the disk. */
  async settle(): Promise<void> {
    if (this.storage.durable) await committed(this.storage)
    this.#outbox.flush()
  }

  async records(): Promise<unknown> {
    const range = { prefix: '', after: '', limit: 1_000, sizeBytesMax: Infinity }
    const pages = await Promise.all(KEYSPACES.map((keyspace) => this.storage.scan({ ...range, keyspace })))
    return pages.map(({ entries }) => entries)
  }
}

function frameOf(messages: readonly Message[]): Buffer {
  const writer = new ByteWriter()
  writeFrameHead(writer, EPOCH)
  for (const message of batched(messages)) writeMessage(writer, message)
  return writer.take()
}

/** As a coordinator sends them: in batches where it can, and consecutive ids of one kind together. */
function batched(messages: readonly Message[]): Message[] {
  const all: Message[] = []
  for (const message of messages.map(asBatch)) {
    const last = all.at(-1)
    if (last === undefined || !isBatchRequest(last) || !isBatchRequest(message) || !continues(last, message))
      all.push(message)
    else all[all.length - 1] = { ...last, entries: [...last.entries, ...message.entries] } as BatchRequest
  }
  return all
}

function continues(batch: BatchRequest, next: BatchRequest): boolean {
  const [one, other] = [batch, next].map((of) => JSON.stringify({ ...of, id: 0, entries: 0 }))
  return one === other && next.id === batch.id + batch.entries.length
}

function asBatch(message: Message): Message {
  if (message.kind !== 'read' && message.kind !== 'write' && message.kind !== 'assign') return message
  const common = { id: message.id, round: message.round, keyspace: message.keyspace }
  if (message.kind === 'read') {
    const hasHeld = message.digest && message.held !== undefined
    return { kind: 'read-many', ...common, digest: message.digest, hasHeld, entries: [message] }
  }
  if (message.kind === 'write') {
    const { asOf, asksBeside = false, repairs } = message
    return repairs ? message : { kind: 'write-many', ...common, asOf, asksBeside, entries: [message] }
  }
  const { incarnation, run, replaces, again } = message
  return again ? message : { kind: 'assign-many', ...common, incarnation, run, replaces, entries: [message] }
}

function answersIn(frame: Buffer): unknown[] {
  const reader = new ByteReader(frame)
  readFrameHead(reader, EPOCH)
  const answers: unknown[] = []
  while (!reader.done) {
    const answer = readAnswer(reader, { ...LIMITS, valueBytesMax: Infinity })
    if (answer.kind !== 'read-answers') answers.push(answer)
    else {
      const { id, round, digests, records } = answer
      answers.push(
        ...digests.map((digest, i) => ({ kind: 'read-answer', id: id + i, round, digest, record: records[i] })),
      )
    }
  }
  return answers
}

/** The same requests with consecutive ids, and the options of the first of each kind, so that they form batches. */
function together(messages: readonly Message[], firstId: number): Message[] {
  return messages
    .toSorted((a, b) => a.kind.localeCompare(b.kind))
    .map((message, i) => {
      const first = messages.find(({ kind }) => kind === message.kind) as Message
      const common = Object.entries(first).filter(([field]) => COMMON.has(field))
      return 'key' in message ? { ...message, ...Object.fromEntries(common), id: firstId + i, round: 0 } : message
    })
}

const COMMON = new Set(['keyspace', 'digest', 'asOf', 'asksBeside', 'repairs', 'replaces', 'again', 'incarnation'])

const open = (definition: KeyspaceDefinition): Message => {
  return { kind: 'open', id: 1, round: 0, name: definition.name, definition, confirmed: true }
}

const keyspace = fc.constantFrom(
  KEYSPACES[0],
  KEYSPACES[0],
  KEYSPACES[0],
  KEYSPACES[1],
  KEYSPACES[2],
) as fc.Arbitrary<number>
const key = fc.constantFrom('a', 'a', 'b', 'longer-key-of-text', 'ключ', 'é', 'this key is beyond the limit')
/** One of these, or now and then this one, which is longer than allowed. */
function rarely<T>(tooLong: T, others: readonly T[]): fc.Arbitrary<T> {
  return fc.oneof({ weight: 10, arbitrary: fc.constantFrom(...others) }, fc.constant(tooLong))
}

const head = { id: fc.nat(100), round: fc.nat(3), keyspace, key }
const record: fc.Arbitrary<LwwRecord> = fc.record({
  kind: fc.constant('lww' as const),
  op: fc.integer({ min: 1, max: 3 }),
  // Around the clock, equal ones among them, and some beyond what is allowed.
  at: fc.oneof(fc.nat(6), fc.constant(2 ** 34)).map((steps) => stampOf(START_MS) + steps),
  by: rarely('c'.repeat(130), ['client', 'client/session', undefined]),
  value: rarely('v'.repeat(201), ['', 'short', 'other', 'and longer', null]).map((text) =>
    text === null ? null : Buffer.from(text),
  ),
  expires: fc.option(fc.constant(START_MS + 50), { nil: undefined, freq: 2 }),
})
const write = fc
  .record({
    ...head,
    kind: fc.constant('write' as const),
    record,
    asOf: fc.constantFrom(BOOT.run, BOOT.run, BOOT.run, 0, 2 ** 50),
    repairs: fc.boolean(),
    asksBeside: fc.boolean(),
  })
  .map((message) => {
    const { value, expires } = message.record
    return { ...message, record: { ...message.record, expires: value === null ? undefined : expires } }
  })
/** Few actors and counters, so that many contexts have seen what is stored. Sometimes with gaps, and not sorted. */
const pairs = fc.uniqueArray(fc.tuple(fc.constantFrom(BOOT.incarnation, 3, 8), fc.integer({ min: 1, max: 4 })), {
  selector: ([actor]) => actor,
  maxLength: 3,
})
const seenContext = fc.record({
  vector: pairs.map((some) => some.toSorted(([a], [b]) => a - b).flat()),
  cloud: fc.oneof({ weight: 8, arbitrary: fc.constant([]) }, fc.constant([3, 9])),
})
const version = fc.record({
  op: fc.integer({ min: 1, max: 40 }),
  at: fc.nat(6).map((steps) => stampOf(START_MS) + steps),
  by: rarely('c'.repeat(130), ['client', undefined]),
  value: rarely('v'.repeat(201), ['', 'short', 'other']).map((text) => Buffer.from(text)),
  expires: fc.option(fc.constant(START_MS + 50), { nil: undefined, freq: 9 }),
})
const ofVersions = fc.constant(KEYSPACES[1] as number)
const dottedWrite = fc
  .record({
    ...head,
    keyspace: ofVersions,
    kind: fc.constant('write' as const),
    asOf: fc.constantFrom(BOOT.run, BOOT.run, 0),
    repairs: fc.boolean(),
    asksBeside: fc.boolean(),
    context: seenContext,
    version,
    actor: fc.constantFrom(3, 8, 3, 8, BOOT.incarnation),
  })
  .map(({ context: seen, version: content, actor, ...message }): Message => {
    const counter = seenUpTo(seen, actor) + 1
    const dots = [{ actor, counter, ...content }]
    const dotted = { kind: 'dotted', context: withDot(seen, { actor, counter }), siblings: dots, replaced: [] } as const
    return { ...message, record: dotted }
  })
const assign = fc
  .record({
    ...head,
    // Senders count upward.
    id: fc.nat(10_000),
    keyspace: ofVersions,
    kind: fc.constant('assign' as const),
    incarnation: fc.constantFrom(BOOT.incarnation, BOOT.incarnation, BOOT.incarnation, 8),
    run: fc.constant(BOOT.run),
    context: seenContext,
    version,
    again: fc.constantFrom(false, false, false, true),
    replaces: fc.constantFrom(undefined, undefined, 'held', 'held', 'current', 'merges'),
  })
  .map(({ version: content, ...message }): Message => ({ ...message, ...content }))
const heldDigest = fc.constantFrom(undefined, undefined, 0, 7)
const read = fc.record({ ...head, kind: fc.constant('read' as const), digest: fc.boolean(), held: heldDigest })
const ofRegisters = fc.constant(KEYSPACES[3] as number)
const recoveryEpochs = fc.constantFrom([], [], [], [], [0, 5])
const ballot = fc.record({
  counter: fc.integer({ min: 1, max: 3 }),
  proposer: fc.integer({ min: 1, max: 2 }),
  step: fc.constant(0),
})
const state = fc.record({
  value: rarely('v'.repeat(201), ['', 'short', 'other', null]).map((text) =>
    text === null ? null : Buffer.from(text),
  ),
  revision: fc.integer({ min: 2, max: 9 }),
  operations: fc.constantFrom([], [7, 1, 2]),
  forgottenAt: fc.nat(3),
  proposers: fc.constantFrom([], [1, 3]),
  token: fc.nat(3),
})
const readRegister = fc.record({
  ...head,
  keyspace: ofRegisters,
  kind: fc.constant('read-register' as const),
  recoveryEpochs,
  digest: fc.boolean(),
  held: heldDigest,
})
const prepare = fc.record({
  ...head,
  keyspace: ofRegisters,
  kind: fc.constant('prepare' as const),
  recoveryEpochs,
  ballot,
})
const accept = fc.record({
  ...head,
  keyspace: ofRegisters,
  kind: fc.constant('accept' as const),
  recoveryEpochs,
  ballot,
  state,
})
const ofAcceptors = fc.oneof(
  { weight: 6, arbitrary: readRegister },
  { weight: 4, arbitrary: accept },
  { weight: 1, arbitrary: prepare },
  read,
)
const ping = fc.record({ kind: fc.constant('ping' as const), sentAt: fc.nat() })
const ofValues = fc.oneof({ weight: 6, arbitrary: write }, { weight: 3, arbitrary: read }, ping)
const readVersions = fc.record({
  ...head,
  keyspace: ofVersions,
  kind: fc.constant('read' as const),
  digest: fc.boolean(),
  held: heldDigest,
})
const ofSiblings = fc.oneof(
  { weight: 6, arbitrary: assign },
  { weight: 6, arbitrary: dottedWrite },
  { weight: 4, arbitrary: readVersions },
  read,
)
const frames = fc.array(
  fc.record({
    messages: fc.oneof(
      fc.array(ofValues, { minLength: 1, maxLength: 12 }),
      fc.array<Message>(ofSiblings, { minLength: 1, maxLength: 24 }),
      fc.array<Message>(ofAcceptors, { minLength: 1, maxLength: 24 }),
    ),
    isBatch: fc.boolean(),
    afterMs: fc.constantFrom(0, 1, 40, 20_000),
    /** A byte that is changed on the way, and how many bytes are cut off. */
    flaw: fc.oneof(
      { weight: 3, arbitrary: fc.constant(undefined) },
      fc.record({ at: fc.nat(), to: fc.nat(255), cut: fc.nat(3) }),
    ),
  }),
  { minLength: 1, maxLength: 6 },
)

const PARTITIONS = Array.from({ length: 256 }, (_, partition) => partition)

function writeOf(name: string, of: { readonly op: number; readonly value: string }): Message {
  const kept = {
    kind: 'lww',
    op: of.op,
    at: stampOf(START_MS) + 1,
    by: 'client',
    value: Buffer.from(of.value),
  } as const
  const common = { round: 0, id: 1, asOf: BOOT.run, repairs: false } as const
  return { kind: 'write', keyspace: KEYSPACES[0] as number, key: name, record: kept, ...common }
}

/** The writes with which `compare` begins. */
const BEFORE = 2

/** Gives the same frames to a replica with the fast path and to one without it. Returns how often the first one took it. */
async function compare(
  given: readonly { readonly bytes: Buffer; readonly atMs: number }[],
  openStorage: () => Storage | Promise<Storage> = inMemory,
): Promise<number> {
  const one = new Side(await openStorage(), ALONE, { isQuick: true })
  const other = new Side(await openStorage(), ALONE, { isQuick: false })
  const before = ['a', 'b'].map((name) => writeOf(name, { op: 1, value: '0123456789' }))
  const first = { bytes: frameOf([open(LWW), open(SIBLINGS), open(REGISTERS), ...before]), atMs: 0 }
  const outcomes: string[][] = [[], []]
  for (const [i, side] of [one, other].entries()) {
    for (const { bytes, atMs } of [first, ...given]) {
      outcomes[i]?.push(side.frame(Buffer.from(bytes), atMs))
      // Now and then the next frame comes before the disk has this one.
      if (atMs % 2 === 0) await side.settle()
    }
    await side.settle()
  }
  expect(outcomes[0]).toEqual(outcomes[1])
  expect(one.sent).toEqual(other.sent)
  expect(one.trees.treeOf(1).roots(PARTITIONS)).toEqual(other.trees.treeOf(1).roots(PARTITIONS))
  expect(await one.records()).toEqual(await other.records())
  expect(other.quick).toBe(0)
  for (const { storage } of [one, other]) await storage.close()
  return one.quick
}

// The paths are compared frame by frame, so the speed of the disk must not decide in which turn a request is served.
beforeEach(() => {
  const spend = vi.spyOn(ReadBudget.prototype, 'spend').mockReturnValue()
  return () => spend.mockRestore()
})

test.for([
  ['in memory', inMemory, 300, 150],
  ['on disk', async () => openIn(await newDirectory()), 20, 5],
  ['on disk, with room for two records', async () => openIn(await newDirectory(), { cacheBytesMax: 1_000 }), 20, 5],
] as const)(
  'any frames, %s: both paths give the same answers, records and hashes',
  async ([, openStorage, numRuns, quickMin]) => {
    let quick = 0
    await holds(
      fc.property(frames, async (given) => {
        let atMs = 0
        const sent = given.map(({ messages: inside, isBatch, afterMs, flaw }, i) => {
          atMs += afterMs
          const bytes = frameOf(isBatch ? together(inside, 20_000 + 100 * i) : inside)
          if (flaw === undefined) return { bytes, atMs }
          bytes[HEAD_BYTES + (flaw.at % (bytes.length - HEAD_BYTES))] = flaw.to
          return { bytes: bytes.subarray(0, bytes.length - flaw.cut), atMs }
        })
        quick += await compare(sent, openStorage)
      }),
      { numRuns },
    )
    expect(quick).toBeGreaterThan(quickMin)
  },
)

/** Mostly the sets of a map, which replace what is held. */
const ownTurns = fc.array(
  fc.record({
    sets: fc.array(fc.record({ key, expires: fc.constantFrom(undefined, undefined, START_MS + 50) }), { maxLength: 8 }),
    others: fc.oneof(fc.array<Message>(ofValues, { maxLength: 6 }), fc.array<Message>(ofSiblings, { maxLength: 2 })),
    isFlushed: fc.boolean(),
  }),
  { minLength: 4, maxLength: 10 },
)

test.for([
  ['in memory', inMemory, undefined, 100],
  ['on disk', async () => openIn(await newDirectory()), undefined, 15],
  ['on disk, of the only copy', async () => openIn(await newDirectory()), true, 8],
] as const)('batches of the same process, %s: both paths agree', async ([where, openStorage, isOnlyCopy, numRuns]) => {
  let [quick, early] = [0, 0]
  await holds(
    fc.property(ownTurns, async (turns) => {
      const one = new Side(await openStorage(), ALONE, { isQuick: true })
      const other = new Side(await openStorage(), ALONE, { isQuick: false })
      for (const side of [one, other]) {
        side.frame(frameOf([open(LWW), open(SIBLINGS)]), 0)
        await side.settle()
        for (const [turn, { sets, others, isFlushed }] of turns.entries()) {
          const first = 20 * (turn + 1)
          const held = { context: EMPTY_CONTEXT, replaces: 'held' }
          const assigns = sets.map((set, i) => nthWrite('assign', first + i, { ...set, ...held }))
          // A coordinator has checked what it sends.
          const valid = others.filter((message) => !JSON.stringify(message).includes('c'.repeat(130)))
          side.own([...together(assigns, BATCH_IDS + first), ...together(valid, BATCH_IDS + first + 10)], {
            isOnlyCopy,
          })
          if (isFlushed) await side.settle()
        }
        await side.settle()
      }
      expect(one.told).toEqual(other.told)
      expect(await one.records()).toEqual(await other.records())
      expect(one.trees.treeOf(1).roots(PARTITIONS)).toEqual(other.trees.treeOf(1).roots(PARTITIONS))
      quick += one.quick
      early += one.told.filter((answer) => (answer as Assigned).isUnflushed === true).length
      for (const { storage } of [one, other]) await storage.close()
    }),
    { numRuns },
  )
  expect(quick).toBeGreaterThan(3 * numRuns)
  expect(early > 0).toBe(where === 'on disk')
})

test('the disk has no time left: batches of this process wait in order and return to the fast path, and another sender stays on it', async () => {
  const side = new Side(await openIn(await newDirectory()), ALONE, { isQuick: true })
  side.frame(frameOf([open(LWW), writeOf('warm', { op: 1, value: 'before' })]), 0)
  await side.settle()
  const budget = side.storage.diskReads as ReadBudget
  const writesOf = (op: number, ...keys: string[]): Message[] =>
    together(
      keys.map((name) => writeOf(name, { op, value: `value ${op}` })),
      BATCH_IDS + 10 * op,
    )
  const written = (): number[] =>
    (side.told as Message[]).flatMap((told) =>
      told.kind === 'written' ? Array.from({ length: told.count ?? 1 }, (_, at) => told.id + at - BATCH_IDS) : [],
    )
  side.quick = 0
  budget.isSpent = true
  side.own(writesOf(2, 'warm', 'cold', 'colder'), { isOnlyCopy: true })
  side.own(writesOf(3, 'warm'), { isOnlyCopy: true })
  side.frame(frameOf([writeOf('warm', { op: 4, value: 'remote' })]), 1)
  await side.settle()
  expect([written(), side.quick]).toEqual([[20], 2])
  budget.isSpent = false
  budget.onRenewed?.()
  side.own([], { isOnlyCopy: true })
  await side.settle()
  // The last write has lost to the remote one, which only the general path decides. Its answer needs no flush.
  expect([written().toSorted((a, b) => a - b), side.quick]).toEqual([[20, 21, 22, 30], 4])
})

test('a write and a read in which one byte is another: are taken or refused alike', async () => {
  const asked: Message = { kind: 'read', id: 2, round: 0, keyspace: KEYSPACES[0] as number, key: 'b', digest: false }
  const bytes = frameOf([writeOf('a', { op: 3, value: 'new' }), asked])
  expect(await compare([{ bytes, atMs: 1 }])).toBe(BEFORE + 2)
  for (let at = HEAD_BYTES; at < bytes.length; at++) {
    for (const flip of [1, 0xff]) {
      const changed = Buffer.from(bytes)
      changed[at] = (changed[at] as number) ^ flip
      await compare([{ bytes: changed, atMs: 1 }])
    }
  }
})

test('a replica that may lack writes: takes nothing on the fast path', () => {
  const side = new Side(inMemory(), UNSURE, { isQuick: true })
  const definition = { ...LWW, n: 3, read: '2', write: '2' }
  const place = { keyspace: definitionFingerprint(definition), key: 'a' }
  const kept = { kind: 'lww', op: 1, at: stampOf(START_MS), value: Buffer.from('kept') } as const
  side.storage.stage({ ...place, record: kept })
  side.frame(frameOf([open(definition)]), 0)
  const common = { ...place, id: 2, round: 0 }
  side.frame(frameOf([{ kind: 'read', ...common, digest: false }]), 1)
  side.frame(frameOf([{ kind: 'write', ...common, record: { ...kept, op: 2 }, asOf: BOOT.run, repairs: false }]), 1)
  expect(side.quick).toBe(0)
})

test('a new key with a write that may have been deleted: is refused both paths', async () => {
  const late = { kind: 'lww', op: 9, at: stampOf(START_MS), by: 'client', value: Buffer.from('late') } as const
  const message: Message = { ...writeOf('longer-key-of-text', { op: 1, value: '' }), record: late } as Message
  expect(await compare([{ bytes: frameOf([message]), atMs: 1 }])).toBe(BEFORE)
})

/** What a writer has seen of the record that is stored. */
const LOOKS = {
  all: (held: CausalContext) => held,
  nothing: () => EMPTY_CONTEXT,
  more: (held: CausalContext) => withDot(held, { actor: 8, counter: seenUpTo(held, 8) + 1 }),
  less: ({ vector }: CausalContext) => ({ vector: vector.slice(2), cloud: [] }),
  earlier: ({ vector }: CausalContext) => {
    return contextFromPairs({ vector: vector.map((part, i) => (i === 1 ? part - 1 : part)), cloud: [] })
  },
  beside: (held: CausalContext) => ({ vector: [8, seenUpTo(held, 8) + 1], cloud: [] }),
  gaps: ({ vector }: CausalContext) => ({ vector, cloud: [8, 20] }),
} as const
const look = fc.constantFrom(
  ...([...Array.from({ length: 30 }, () => 'all'), ...Object.keys(LOOKS)] as (keyof typeof LOOKS)[]),
)
const step = fc.record({
  look,
  /** One key has its dots from here, the other is mostly written by others. */
  what: fc.constantFrom(
    ...(['assign a', 'assign a', 'assign a', 'assign b', 'write a', 'write b', 'write b', 'write b'] as const),
  ),
  /** Operations and ids that came before are rare. */
  op: fc.oneof({ weight: 8, arbitrary: fc.integer({ min: 100, max: 2 ** 40 }) }, fc.integer({ min: 1, max: 4 })),
  id: fc.oneof({ weight: 20, arbitrary: fc.constant(undefined) }, fc.nat(5)),
  steps: fc.nat(3),
  actor: fc.constantFrom(3, 3, 3, 8, 8, BOOT.incarnation, actorOf(BOOT.incarnation, 1)),
  isOld: fc.oneof({ weight: 9, arbitrary: fc.constant(false) }, fc.constant(true)),
  again: fc.oneof({ weight: 9, arbitrary: fc.constant(false) }, fc.constant(true)),
  replaces: fc.constantFrom(undefined, undefined, 'held', 'held', 'current'),
  value: fc.constantFrom('', 'short', 'other', 'of another length'),
})

test.for([
  ['in memory', inMemory, 150],
  ['on disk', async () => openIn(await newDirectory()), 6],
] as const)(
  'writes with siblings that have seen some of the last, %s: both paths agree',
  async ([, openStorage, numRuns]) => {
    const siblings = KEYSPACES[1] as number
    let quick = 0
    let count = 0
    await holds(
      fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), fc.nat(2), async (steps, crashes) => {
        const one = new Side(await openStorage(), ALONE, { isQuick: true, crashes })
        const other = new Side(await openStorage(), ALONE, { isQuick: false, crashes })
        for (const side of [one, other]) {
          side.frame(frameOf([open(SIBLINGS)]), 0)
          await side.settle()
        }
        for (const [i, { look: how, op, id = 10 + i, steps: later, actor, ...rest }] of steps.entries()) {
          const [kind, name] = rest.what.split(' ') as ['assign' | 'write', string]
          const place = { keyspace: siblings, key: name, round: 0 }
          const held = other.storage.read(siblings, name)
          const context = LOOKS[how](held?.kind === 'dotted' ? held.context : EMPTY_CONTEXT)
          const content = { op, at: stampOf(START_MS) + i + later, by: 'client', value: Buffer.from(rest.value) }
          const dot = { actor, counter: seenUpTo(context, actor) + (rest.isOld ? 0 : 1) }
          const dots = [{ ...dot, ...content }]
          const message =
            kind === 'assign'
              ? {
                  kind: 'assign',
                  id,
                  ...place,
                  ...BOOT,
                  ...content,
                  context,
                  again: rest.again,
                  replaces: rest.replaces,
                }
              : {
                  kind: 'write',
                  id,
                  ...place,
                  asOf: BOOT.run,
                  repairs: false,
                  asksBeside: rest.again,
                  record: { kind: 'dotted', context: withDot(context, dot), siblings: dots, replaced: [] },
                }
          const bytes = frameOf([message as Message])
          expect(one.frame(Buffer.from(bytes), i)).toEqual(other.frame(Buffer.from(bytes), i))
          count++
          for (const side of [one, other]) await side.settle()
        }
        expect(one.sent).toEqual(other.sent)
        expect(await one.records()).toEqual(await other.records())
        expect(one.trees.treeOf(1).roots(PARTITIONS)).toEqual(other.trees.treeOf(1).roots(PARTITIONS))
        expect(one.replica.offers.ordering.recentKeys).toEqual(other.replica.offers.ordering.recentKeys)
        quick += one.quick
        for (const { storage } of [one, other]) await storage.close()
      }),
      { numRuns },
    )
    expect(quick).toBeGreaterThan(count / 8)
  },
)

test('writes of one key that have seen each other, and some that replace what is held: take the fast path', async () => {
  const place = { keyspace: KEYSPACES[1] as number, key: 'a', round: 0 }
  const boot = { incarnation: BOOT.incarnation, run: BOOT.run }
  const sent: { bytes: Buffer; atMs: number }[] = []
  const assignOf = (i: number, of: { readonly id: number; readonly again: boolean }): void => {
    const hasSeen = i % 3 !== 0
    // The first dot follows those that were erased.
    const seen = i === 0 || !hasSeen ? EMPTY_CONTEXT : { vector: [BOOT.incarnation, i + 2], cloud: [] }
    const content = { op: 100 + i, at: stampOf(START_MS) + i, by: 'client', value: Buffer.from(`value ${i}`) }
    const replaces = hasSeen ? undefined : 'held'
    const asked: Message = { kind: 'assign', ...of, ...place, ...boot, ...content, context: seen, replaces }
    sent.push({ bytes: frameOf([asked]), atMs: of.id })
  }
  // One of them is a retry, whose first request comes when the record has forgotten it.
  for (let i = 0; i < 40; i++) assignOf(i, { id: i, again: i === 4 })
  assignOf(4, { id: 40, again: false })
  // Without the retry and the late one.
  expect(await compare(sent)).toBe(BEFORE + 39)
})

test.for([
  ['in memory', inMemory],
  ['on disk', async () => openIn(await newDirectory())],
] as const)('reads of registers, %s: take the fast path while nothing else is promised', async ([, openStorage]) => {
  const place = { keyspace: KEYSPACES[3] as number, key: 'a', round: 0, recoveryEpochs: [] }
  const first = { counter: 1, proposer: 4, step: 0 }
  const value = Buffer.from('v')
  const kept = { value, revision: 1, operations: [7, 1, 1], forgottenAt: 0, proposers: [4, 1], token: 0 }
  const asked = (id: number): Message => ({ kind: 'read-register', id, ...place, digest: id % 2 === 0 })
  const side = new Side(await openStorage(), ALONE, { isQuick: true })
  const quickAfter = async (...messages: Message[]): Promise<number> => {
    const before = side.quick
    side.frame(frameOf(messages), 0)
    await side.settle()
    return side.quick - before
  }
  await quickAfter(open(REGISTERS), { kind: 'accept', id: 2, ...place, ballot: first, state: kept })
  expect(await quickAfter(asked(3), asked(4))).toBe(1)
  expect(await quickAfter({ ...asked(5), recoveryEpochs: [0, 5] } as Message)).toBe(0)
  await quickAfter({ kind: 'prepare', id: 6, ...place, ballot: { ...first, counter: 2 } })
  expect(await quickAfter(asked(7))).toBe(0)
  await side.storage.close()
})

test('a value that is not on disk yet: is told to nobody', async () => {
  const side = new Side(await openIn(await newDirectory()), ALONE, { isQuick: true })
  side.frame(frameOf([open(LWW), open(SIBLINGS), open(REGISTERS)]), 0)
  await side.settle()
  const [values, versions, , registers] = KEYSPACES as [number, number, number, number]
  const dot = { actor: 3, counter: 1 }
  const content = { op: 5, at: stampOf(START_MS) + 9, by: 'client', value: Buffer.from('v') }
  const dotted = { kind: 'dotted', context: withDot(EMPTY_CONTEXT, dot), replaced: [] } as const
  const common = { key: 'a', round: 0, asOf: BOOT.run, repairs: false } as const
  const proposal = { counter: 1, proposer: 4, step: 0 }
  const kept = { value: content.value, revision: 1, operations: [7, 1, 1], forgottenAt: 0, proposers: [4, 1], token: 0 }
  const writes: Message[] = [
    { kind: 'write', id: 1, ...common, keyspace: values, record: { kind: 'lww', ...content } },
    { kind: 'write', id: 2, ...common, keyspace: versions, record: { ...dotted, siblings: [{ ...dot, ...content }] } },
    {
      kind: 'accept',
      id: 3,
      round: 0,
      key: 'a',
      keyspace: registers,
      recoveryEpochs: [],
      ballot: proposal,
      state: kept,
    },
  ]
  const reads: Message[] = [
    { kind: 'read', id: 4, round: 0, key: 'a', keyspace: values, digest: false },
    { kind: 'read', id: 5, round: 0, key: 'a', keyspace: versions, digest: false },
    { kind: 'read-register', id: 6, round: 0, key: 'a', keyspace: registers, recoveryEpochs: [], digest: false },
  ]
  const before = side.frames
  side.frame(frameOf([...writes, ...reads]), 1)
  side.frame(frameOf(reads), 1)
  expect(side.frames).toBe(before)
  await side.settle()
  const quick = side.quick
  side.frame(frameOf(reads), 2)
  expect(side.quick).toBe(quick + 2)
  expect(side.frames).toBe(before + 2)
  await side.storage.close()
})

const LED_KEY = { keyspace: KEYSPACES[4] as number, key: 'a', round: 0, recoveryEpochs: [] }

/** The change with which a leader makes this revision, in the step of the same number. */
function amendOf(revision: number): Amend {
  const value = Buffer.from('v'.repeat(revision % 7))
  const added = {
    value,
    revision,
    operations: [100 + revision, 9, revision],
    forgottenAt: 2,
    proposers: [4, 1],
    token: 3,
  }
  const made = { counter: 1, proposer: 4, step: revision }
  const after = { ...made, step: revision - 1 }
  return { kind: 'amend', id: revision, ...LED_KEY, ballot: made, after, keeps: revision - 1, state: added }
}

const LED_BEGINNING = { bytes: frameOf([open(LED), { ...amendOf(1), kind: 'accept' }]), atMs: 0 }

/** What may come in the place of a leader's next change. */
const DEVIATIONS: readonly ((next: Amend) => Message[])[] = [
  (next) => [next, next],
  (next) => [{ ...next, keeps: next.keeps + 1 }, next],
  (next) => [{ ...next, keeps: 0 }],
  (next) => [{ ...next, recoveryEpochs: [0, 5] }, next],
  (next) => [{ ...next, ballot: next.after }, next],
  (next) => [{ ...next, ballot: { ...next.ballot, step: 0 } }, next],
  (next) => [{ ...next, after: { ...next.after, proposer: 3 } }, next],
  (next) => [{ ...next, key: 'b' }, next],
  (next) => [{ ...next, state: { ...next.state, value: null } }],
  (next) => [{ ...next, state: { ...next.state, expires: START_MS + 50 } }],
  (next) => [{ ...next, state: { ...next.state, revision: 0, operations: [] } }, next],
  (next) => [next, { ...next, kind: 'read-register', digest: false }],
  (next) => [{ ...next, kind: 'read-register', digest: false }, next],
  (next) => [{ ...next, kind: 'prepare' }, next],
  (next) => [{ ...next, kind: 'prepare', ballot: { ...next.ballot, counter: 2 } }, next],
  (next) => {
    const successor = { group: groupName('keyspace', LED.name), proposer: 5, generation: 2, holder: 'b', leaseMs: 99 }
    return [{ kind: 'vote', id: 1, round: 0, ...successor }, next, next]
  },
]

test.for([
  ['in memory', inMemory, 100],
  ['on disk', async () => openIn(await newDirectory()), 8],
  ['on disk, with room for one record', async () => openIn(await newDirectory(), { cacheBytesMax: 1_000 }), 4],
] as const)('changes of a leader, some of them out of turn, %s: both paths agree', async ([, openStorage, numRuns]) => {
  const deviations = fc.array(fc.option(fc.constantFrom(...DEVIATIONS), { freq: 2 }), { minLength: 8, maxLength: 16 })
  let quick = 0
  await holds(
    fc.property(deviations, async (all) => {
      const sent = all.map((deviate, i) => ({ bytes: frameOf(deviate?.(amendOf(2 + i)) ?? [amendOf(2 + i)]), atMs: i }))
      quick += await compare([LED_BEGINNING, ...sent], openStorage)
    }),
    { numRuns },
  )
  expect(quick).toBeGreaterThan(3 * numRuns)
})

const ballotOf = (counter: number): Amend['ballot'] => ({ counter, proposer: 4, step: 0 })

/** The change with which a sole writer makes this revision, and reserves the ballot of the next one. */
function reservingOf(revision: number): Amend {
  const ballots = { after: ballotOf(revision - 1), ballot: ballotOf(revision), next: ballotOf(revision + 1) }
  return { ...amendOf(revision), keyspace: KEYSPACES[3] as number, ...ballots }
}

const RESERVING_BEGINNING = { bytes: frameOf([open(REGISTERS), { ...reservingOf(1), kind: 'accept' }]), atMs: 0 }

test.for([
  ['in memory', inMemory],
  ['on disk', async () => openIn(await newDirectory())],
] as const)(
  'changes that reserve a ballot, some of them out of turn, %s: both paths agree',
  async ([, openStorage]) => {
    const [second, third, fourth] = [2, 3, 4].map(reservingOf) as [Amend, Amend, Amend]
    const run = (messages: readonly Message[]): Promise<number> => {
      const sent = [second, ...messages, fourth].map((message, atMs) => ({ bytes: frameOf([message]), atMs }))
      return compare([RESERVING_BEGINNING, ...sent], openStorage)
    }
    expect(await run([third])).toBe(BEFORE + 3)
    // The last of them has to raise the stored bound of promises.
    expect(await run([third, { ...fourth, next: ballotOf(2 ** 20) }])).toBe(BEFORE + 2)
    for (const next of [undefined, third.ballot, third.after]) await run([{ ...third, next }])
    await run([{ ...third, kind: 'prepare', ballot: { ...third.ballot, proposer: 5 } }, third])
    for (const deviate of DEVIATIONS) await run(deviate(third))
  },
)

test('changes of a leader that keep all operations: take the fast path until the list is full, and are refused then', async () => {
  const sent = Array.from({ length: 135 }, (_, i) => ({ bytes: frameOf([amendOf(2 + i)]), atMs: i }))
  expect(await compare([LED_BEGINNING, ...sent])).toBe(BEFORE + 127)
})

test.for([
  ['of a leader', LED_BEGINNING, amendOf(2)],
  ['that reserves', RESERVING_BEGINNING, reservingOf(2)],
] as const)(
  'a change %s in which one byte is another, or that is cut off: is taken or refused alike',
  async (given) => {
    const [, beginning, change] = given
    const bytes = frameOf([change])
    expect(await compare([beginning, { bytes, atMs: 1 }])).toBe(BEFORE + 1)
    for (let at = HEAD_BYTES; at < bytes.length; at++) {
      const flipped = [1, 0xff].map((flip) => Buffer.from(bytes.with(at, (bytes[at] as number) ^ flip)))
      for (const changed of [...flipped, bytes.subarray(0, at)]) await compare([beginning, { bytes: changed, atMs: 1 }])
    }
  },
)

type Plain = 'value' | 'sibling' | 'assign'

/** The write of a key that has seen the one before it. */
function nthWrite(kind: Plain, n: number, more: object = {}): Message {
  const place = { id: 10 + n, round: 0, keyspace: KEYSPACES[kind === 'value' ? 0 : 1] as number, key: 'k' }
  const content = { op: 100 + n, at: stampOf(START_MS) + n, by: 'client', value: Buffer.from(`value ${n}`) }
  if (kind === 'assign') {
    // The first dot follows those that were erased.
    const context = n === 1 ? EMPTY_CONTEXT : { vector: [BOOT.incarnation, n + 1], cloud: [] }
    return { kind, ...place, ...BOOT, ...content, context, again: false, ...more }
  }
  const siblings = [{ actor: 3, counter: n, ...content }]
  const dotted = { kind: 'dotted', context: { vector: [3, n], cloud: [] }, siblings, replaced: [] } as const
  const written = kind === 'value' ? ({ kind: 'lww', ...content } as const) : dotted
  return { kind: 'write', ...place, asOf: BOOT.run, repairs: false, record: written, ...more }
}

test.for(['value', 'sibling', 'assign'] as const)(
  'a %s that takes the fast path: is told to watchers alike',
  async (kind) => {
    const range = { keyspace: KEYSPACES[kind === 'value' ? 0 : 1] as number, prefix: '', isKey: false }
    const watch: Message = { kind: 'watch', id: 5, round: 0, ...range, run: BOOT.run, since: 0, waits: false }
    const sent = [nthWrite(kind, 1), watch, nthWrite(kind, 2), watch].map((message) => ({
      bytes: frameOf([message]),
      atMs: 1,
    }))
    expect(await compare(sent)).toBe(BEFORE + 2)
  },
)

test.for<readonly [string, Plain, object]>([
  ['an assign for another run', 'assign', { run: BOOT.run + 1 }],
  ['an assign for another incarnation', 'assign', { incarnation: BOOT.incarnation + 1 }],
  ['an assign that deletes', 'assign', { value: null }],
  ['an assign that has expired', 'assign', { expires: START_MS }],
  ['an assign of a value beyond the limit', 'assign', { value: Buffer.alloc(201) }],
  ['a sibling that repairs', 'sibling', { repairs: true }],
])('%s, of a key that has a value: takes the general path', async ([, kind, more]) => {
  const sent = [nthWrite(kind, 1), nthWrite(kind, 2, more)].map((message) => ({ bytes: frameOf([message]), atMs: 1 }))
  expect(await compare(sent)).toBe(await compare(sent.slice(0, 1)))
})

test.for(['value', 'sibling', 'assign'] as const)(
  'a %s that expires: takes the fast path, also over another',
  async (kind) => {
    const expiring = (n: number): ReturnType<typeof nthWrite> => {
      const [message, expires] = [nthWrite(kind, n), START_MS + 50]
      if (message.kind !== 'write') return { ...message, expires } as typeof message
      const given = message.record
      const lasting =
        given.kind === 'dotted' ? { siblings: given.siblings.map((one) => ({ ...one, expires })) } : { expires }
      return { ...message, record: { ...given, ...lasting } }
    }
    const sent = [expiring(1), expiring(2)].map((message) => ({ bytes: frameOf([message]), atMs: 1 }))
    expect(await compare(sent)).toBe(BEFORE + 2)
  },
)

test.for([1, 2, 9, 20])('an assign that lacks its last %i bytes: takes the general path', async (cut) => {
  const [first, second] = [1, 2].map((n) => frameOf([nthWrite('assign', n)])) as [Buffer, Buffer]
  const sent = [first, second.subarray(0, -cut)].map((bytes) => ({ bytes, atMs: 1 }))
  expect(await compare(sent)).toBe(await compare(sent.slice(0, 1)))
})

test.for(['value', 'sibling', 'assign'] as const)(
  'a %s that has taken the fast path: is there after a crash',
  async (kind) => {
    const [directory, copy] = [await newDirectory(), await newDirectory()]
    const side = new Side(await openIn(directory), ALONE, { isQuick: true })
    for (const messages of [[open(LWW), open(SIBLINGS)], [nthWrite(kind, 1)], [nthWrite(kind, 2)]]) {
      side.frame(frameOf(messages), 0)
      await side.settle()
    }
    expect(side.quick).toBeGreaterThan(0)
    cpSync(directory, copy, { recursive: true })
    const after = new Side(await openIn(copy), ALONE, { isQuick: false })
    expect(await after.records()).toEqual(await side.records())
    for (const { storage } of [side, after]) await storage.close()
  },
)
