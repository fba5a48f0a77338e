/** The replica as a machine: what it stores and answers, in which order, and what it refuses. */
import { describe, expect, test } from 'vitest'
import { clockContext, EMPTY_CONTEXT, type CausalContext } from '../../../../src/core/model/records/causal-context.ts'
import { EMPTY_RECORD, mergeDotted, assign, REPLACED_MAX } from '../../../../src/core/model/records/dotted-record.ts'
import { stampOf } from '../../../../src/core/model/records/hybrid-time.ts'
import { digestOf } from '../../../../src/core/model/records/merge.ts'
import {
  definitionFingerprint,
  definitionText,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import { HINTS_KEYSPACE, parseHintKey } from '../../../../src/core/hints/hint.ts'
import type { Errand, Boot, LocalMessage, Assign, Request, Scan } from '../../../../src/core/protocol/message.ts'
import { resolveCore, type CoreOptions } from '../../../../src/core/model/options/options.ts'
import { Placement } from '../../../../src/core/model/membership/placement.ts'
import type {
  DottedRecord,
  LwwRecord,
  RecordChange,
  RecordWrite,
  StoredRecord,
} from '../../../../src/core/model/records/record.ts'
import { OWN_KEYSPACE } from '../../../../src/core/model/records/own-records.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { CLIENT, HostedReplica, membersNamed, MemoryDisk, WALL_MS } from '../host.ts'

const NOW = { monoMs: 5_000, wallMs: WALL_MS }
const INCARNATION = 77
const BOOT: Boot = { incarnation: INCARNATION, run: 1 }

const carts: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }
const seats: KeyspaceDefinition = { ...carts, name: 'seats', conflicts: 'lww' }
const CARTS = definitionFingerprint(carts)
const SEATS = definitionFingerprint(seats)

const MEMBERSHIP = membersNamed()

class Bench extends HostedReplica {
  constructor(options: CoreOptions = {}, own: readonly RecordWrite[] = []) {
    super(new MemoryDisk(), { ...NOW, boot: BOOT, membership: MEMBERSHIP, own, options: resolveCore(options) })
  }

  /** The process ends, and another begins with the same records; or, with another incarnation, with none. */
  restartAs(boot: Boot): void {
    if (boot.incarnation !== INCARNATION) this.disk.stored.clear()
    this.restart({ boot, own: [], options: resolveCore({}) })
    this.#register()
  }

  #register(): void {
    for (const definition of [carts, seats]) this.register(definition)
  }

  /** Both keyspaces are registered. */
  static ready(options: CoreOptions = {}): Bench {
    const bench = new Bench(options)
    bench.#register()
    return bench
  }

  /** What the request brings about; the writes are taken in, as the host would. */
  ask(
    request: Request | Errand,
    from = CLIENT,
  ): { answers: readonly LocalMessage[]; writes: readonly RecordChange[]; step: Step } {
    const step = this.receive(request, from)
    if (step.to.some((to) => to !== from)) throw new Error('an answer went to somebody else')
    return { answers: step.messages, writes: step.writes, step }
  }
}

const head = { id: 9, round: 3 } as const
/** What a write says of the clock, as one does that was under way for no time. */
const SENT = { asOf: BOOT.run + NOW.monoMs, repairs: false } as const
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

function sibling(op: number, context = EMPTY_CONTEXT, actor = 5): DottedRecord {
  return assign(EMPTY_RECORD, actor, { op, at: op, value: bytes(`v${op}`), context })
}

const latest = (at: number, op = 1): LwwRecord => ({ kind: 'lww', at, op, value: bytes(`v${op}`) })

describe('reading', () => {
  test.for([true, false])('a key that nobody wrote, digest %s: is absent', (digest) => {
    const { answers, writes } = Bench.ready().ask({ kind: 'read', ...head, keyspace: CARTS, key: 'k', digest })
    expect(answers).toEqual([{ kind: 'read-answer', ...head, digest: 0, record: undefined }])
    expect(writes).toEqual([])
  })

  test('a key: gives the record and its digest, or the digest alone', () => {
    const bench = Bench.ready()
    const record = sibling(1)
    bench.ask({ kind: 'write', ...head, ...SENT, keyspace: CARTS, key: 'k', record })
    const answer = { kind: 'read-answer', ...head, digest: digestOf(record) }
    const read = { kind: 'read', ...head, keyspace: CARTS, key: 'k' } as const
    expect(bench.ask({ ...read, digest: false }).answers).toEqual([{ ...answer, record }])
    expect(bench.ask({ ...read, digest: true }).answers).toEqual([{ ...answer, record: undefined }])
  })

  test('the digest of a last write, from a storage that can tell its stamp alone: is that of the record', () => {
    const bench = Bench.ready()
    Object.assign(bench.disk, {
      readStamp: (_: number, key: string) => (key === 'k' ? stamp : undefined),
    })
    const stamp = latest(50)
    const read: Request = { kind: 'read', ...head, keyspace: SEATS, key: 'k', digest: true }
    const answer = { kind: 'read-answer', ...head, digest: digestOf(stamp), record: undefined }
    expect(bench.ask(read).answers).toEqual([answer])
    expect(bench.ask({ ...read, key: 'absent' }).answers).toEqual([{ ...answer, digest: 0 }])
  })
})

describe('writing', () => {
  test('siblings: are merged with what is here', () => {
    const bench = Bench.ready()
    const [one, other] = [sibling(1), sibling(2, EMPTY_CONTEXT, 6)]
    const write = { kind: 'write', ...head, ...SENT, keyspace: CARTS, key: 'k' } as const
    expect(bench.ask({ ...write, record: one }).writes).toEqual([{ keyspace: CARTS, key: 'k', record: one }])
    const both = bench.ask({ ...write, record: other })
    expect(both.writes).toEqual([{ keyspace: CARTS, key: 'k', record: mergeDotted(one, other) }])
    expect(both.answers).toEqual([{ kind: 'written', ...head }])
  })

  test('what is known already: is acknowledged and not stored again', () => {
    const bench = Bench.ready()
    const write = { kind: 'write', ...head, ...SENT, keyspace: CARTS, key: 'k' } as const
    const record = sibling(1)
    bench.ask({ ...write, record })
    const next = assign(record, 5, { op: 2, at: 2, value: null, context: record.context })
    bench.ask({ ...write, record: next })
    for (const again of [record, next]) {
      expect(bench.ask({ ...write, record: again })).toMatchObject({
        writes: [],
        answers: [{ kind: 'written', ...head }],
      })
    }
  })

  test('a record that takes a sibling away without a new dot: is stored', () => {
    const bench = Bench.ready()
    const write = { kind: 'write', ...head, ...SENT, keyspace: CARTS, key: 'k' } as const
    const one = sibling(1)
    const other = sibling(2, EMPTY_CONTEXT, 6)
    const both = mergeDotted(one, other)
    bench.ask({ ...write, record: both })
    const without: DottedRecord = { ...both, siblings: other.siblings }
    expect(bench.ask({ ...write, record: without }).writes).toMatchObject([{ record: { siblings: other.siblings } }])
  })

  test('lww: a newer record is stored, an older one is dropped, acknowledged, and told by what it lost', () => {
    const bench = Bench.ready()
    const write = { kind: 'write', ...head, ...SENT, keyspace: SEATS, key: 'k' } as const
    const now = stampOf(NOW.wallMs)
    const stored = (record: LwwRecord, lostTo?: LwwRecord): readonly unknown[] => {
      const { answers, writes } = bench.ask({ ...write, record, asksBeside: true })
      expect(answers).toEqual([{ kind: 'written', ...head, beside: lostTo && clockContext(lostTo) }])
      return writes.map((entry) => entry.record)
    }
    expect(stored(latest(now))).toEqual([latest(now)])
    expect(stored(latest(now))).toEqual([])
    expect(stored(latest(now - 1, 9), latest(now))).toEqual([])
    expect(bench.ask({ ...write, record: latest(now - 1) }).answers).toEqual([{ kind: 'written', ...head }])
    expect(stored(latest(now, 2))).toEqual([latest(now, 2)])
    expect(stored(latest(now + 1))).toEqual([latest(now + 1)])
  })

  test.for([
    [10_000, 0, 'written'],
    [10_000, 1, 'refused'],
    [0, 0, 'written'],
    [0, 1, 'refused'],
  ] as const)('lww: with a drift bound of %d ms, %d steps beyond it are %s', ([driftMsMax, steps, kind]) => {
    const bench = Bench.ready({ driftMsMax })
    const record = latest(stampOf(NOW.wallMs + driftMsMax) + steps)
    const { answers, writes } = bench.ask({ kind: 'write', ...head, ...SENT, keyspace: SEATS, key: 'k', record })
    expect(answers).toMatchObject([{ ...head, kind, ...(kind === 'refused' && { code: 'clock-ahead' }) }])
    expect(writes).toHaveLength(kind === 'written' ? 1 : 0)
  })
})

describe('assigning', () => {
  let ids = 100

  /** An assign with an id that no other has. */
  function assignOf(op: number, other: Partial<Assign> = {}): Assign {
    const question = { kind: 'assign', id: ++ids, round: 3, keyspace: CARTS, key: 'k', at: 4, again: false } as const
    return { ...question, ...BOOT, op, context: EMPTY_CONTEXT, value: null, ...other }
  }

  const seen = (counter: number): CausalContext => ({ vector: [INCARNATION, counter], cloud: [] })

  function refusedFor(code: string, request: Assign): object {
    return { answers: [{ kind: 'refused', id: request.id, round: 3, code }], writes: [] }
  }

  test('a write: gets the next dot of this incarnation, and is stored with it', () => {
    const bench = Bench.ready()
    const request = assignOf(1, { value: bytes('v') })
    const first = bench.ask(request)
    const dot = { actor: INCARNATION, counter: 1 }
    expect(first.answers).toEqual([{ kind: 'assigned', id: request.id, round: 3, ...dot, floor: 0, record: undefined }])
    expect(first.writes).toMatchObject([
      { keyspace: CARTS, key: 'k', record: { siblings: [{ ...dot, op: 1, at: 4, value: bytes('v') }], replaced: [] } },
    ])
    const second = bench.ask(assignOf(2, { at: 5, context: seen(1) }))
    expect(second.answers).toMatchObject([{ actor: INCARNATION, counter: 2, record: undefined }])
    expect(second.writes).toMatchObject([{ record: { siblings: [{ op: 2, value: null }], replaced: [4, 1, 1] } }])
  })

  test('the same operation again: is answered with its dot and the record, and nothing is stored', () => {
    const bench = Bench.ready()
    const request = assignOf(1)
    bench.ask(request)
    bench.ask(assignOf(2))
    const record = bench.disk.read(CARTS, 'k')
    for (const again of [request, assignOf(1, { again: true }), assignOf(1, { again: true, context: seen(2) })]) {
      const { answers, writes } = bench.ask(again)
      const dot = { actor: INCARNATION, counter: 1 }
      expect(answers).toEqual([{ kind: 'assigned', id: again.id, round: 3, ...dot, floor: 0, record }])
      expect(writes).toEqual([])
    }
  })

  test('an operation that was overwritten: is answered with its dot and what overwrote it', () => {
    const bench = Bench.ready()
    const request = assignOf(1)
    bench.ask(request)
    bench.ask(assignOf(2, { at: 5, context: seen(1) }))
    const record = bench.disk.read(CARTS, 'k')
    expect(record).toMatchObject({ siblings: [{ op: 2 }] })
    for (const again of [request, assignOf(1, { again: true })]) {
      const { answers, writes } = bench.ask(again)
      const dot = { actor: INCARNATION, counter: 1 }
      expect(answers).toEqual([{ kind: 'assigned', id: again.id, round: 3, ...dot, floor: 0, record }])
      expect(writes).toEqual([])
    }
  })

  test('an operation that a write from elsewhere has overwritten: is known as well', () => {
    const bench = Bench.ready()
    bench.ask(assignOf(1))
    bench.ask({ kind: 'write', ...head, ...SENT, keyspace: CARTS, key: 'k', record: sibling(2, seen(1)) })
    expect(bench.disk.read(CARTS, 'k')).toMatchObject({ siblings: [{ op: 2, actor: 5 }], replaced: [4, 1, 1] })
    expect(bench.ask(assignOf(1, { again: true }))).toMatchObject({
      answers: [{ kind: 'assigned', actor: INCARNATION, counter: 1, record: { siblings: [{ op: 2 }] } }],
      writes: [],
    })
  })

  test('what a record from elsewhere remembers: is not taken in', () => {
    const bench = Bench.ready()
    const record = { ...sibling(2), replaced: [4, 1, 9] }
    bench.ask({ kind: 'write', ...head, ...SENT, keyspace: CARTS, key: 'k', record })
    expect(bench.disk.read(CARTS, 'k')).toMatchObject({ replaced: [] })
    expect(bench.ask(assignOf(1)).answers).toMatchObject([{ kind: 'assigned', counter: 1, record: undefined }])
  })

  describe('an assign that was meant for another boot', () => {
    test.for([
      ['another run', { run: 2 }, 'the replica was restarted'],
      ['another incarnation', { incarnation: 78 }, 'the replica has lost its data'],
      ['another of both', { incarnation: 78, run: 2 }, 'the replica has lost its data'],
    ] as const)('%s: is refused', ([, boot, detail]) => {
      const bench = Bench.ready()
      const request = assignOf(1, boot)
      const { answers, writes } = bench.ask(request)
      expect(answers).toEqual([{ kind: 'refused', id: request.id, round: 3, code: 'other-life', detail }])
      expect(writes).toEqual([])
    })

    test('is refused though the operation is known here', () => {
      const bench = Bench.ready()
      bench.ask(assignOf(1))
      const request = assignOf(1, { run: 2, again: true })
      expect(bench.ask(request)).toMatchObject(refusedFor('other-life', request))
    })

    test('started again: the old run is refused, and the new one knows what the old one assigned', () => {
      const bench = Bench.ready()
      const request = assignOf(1)
      bench.ask(request)
      bench.ask(assignOf(2, { at: 5, context: seen(1) }))
      bench.restartAs({ ...BOOT, run: 2 })
      expect(bench.ask(request)).toMatchObject(refusedFor('other-life', request))
      expect(bench.ask(assignOf(1, { run: 2, again: true })).answers).toMatchObject([{ kind: 'assigned', counter: 1 }])
      expect(bench.ask(assignOf(3, { run: 2 })).answers).toMatchObject([{ kind: 'assigned', counter: 3 }])
    })

    test('without its data: what was for the old data is refused, and new dots are of another actor', () => {
      const bench = Bench.ready()
      const request = assignOf(1)
      bench.ask(request)
      const boot = { incarnation: 78, run: 2 }
      bench.restartAs(boot)
      expect(bench.ask(request)).toMatchObject(refusedFor('other-life', request))
      expect(bench.ask(assignOf(2, boot)).answers).toMatchObject([{ kind: 'assigned', actor: 78, counter: 1 }])
    })
  })

  describe('a request that was refused once', () => {
    test.for([
      [
        'a full disk',
        (bench: Bench): void => void (bench.disk.full = true),
        (bench: Bench): void => void (bench.disk.full = false),
        'storage-full',
      ],
      [
        'too many siblings',
        (bench: Bench): void => void [11, 12].map((op) => bench.ask(assignOf(op))),
        (bench: Bench): void => void bench.ask(assignOf(13, { context: seen(2) })),
        'too-many-siblings',
      ],
    ] as const)('for %s: is not taken later, when it could be; another request is', ([, make, mend, code]) => {
      const bench = Bench.ready({ siblingsMax: 2 })
      make(bench)
      const request = assignOf(1)
      expect(bench.ask(request)).toMatchObject(refusedFor(code, request))
      mend(bench)
      expect(bench.ask(request)).toMatchObject(refusedFor('too-late', request))
      expect(bench.ask(assignOf(1, { again: true }))).toMatchObject({ answers: [{ kind: 'assigned' }], writes: [{}] })
    })

    test('for another sender, the same number is another request', () => {
      const bench = Bench.ready()
      bench.disk.full = true
      const request = assignOf(1)
      bench.ask(request)
      bench.disk.full = false
      const step = new Step()
      bench.replica.receive(request, CLIENT + 1, NOW, step)
      expect(step.messages).toMatchObject([{ kind: 'assigned' }])
    })
  })

  test('at the bound of siblings: only a write that replaces one is taken', () => {
    const bench = Bench.ready({ siblingsMax: 2 })
    bench.ask(assignOf(1))
    bench.ask(assignOf(2))
    const elsewhere = { vector: [5, 1], cloud: [] }
    for (const request of [assignOf(3), assignOf(3, { context: elsewhere })]) {
      const detail: unknown = expect.stringMatching(/^2 siblings; siblingsMax is 2; read the key/)
      expect(bench.ask(request)).toMatchObject({
        answers: [{ kind: 'refused', id: request.id, code: 'too-many-siblings', detail }],
        writes: [],
      })
    }
    expect(bench.ask(assignOf(3, { context: seen(1) })).answers).toMatchObject([{ kind: 'assigned', counter: 3 }])
  })

  test('a context of writes that the key never had: is refused, before it can carry counters out of the whole numbers', () => {
    const bench = Bench.ready()
    bench.ask(assignOf(1))
    const top = Number.MAX_SAFE_INTEGER
    for (const context of [
      { vector: [5, top], cloud: [] },
      { vector: [], cloud: [INCARNATION, top] },
      { vector: [5, 2 ** 40 + 1], cloud: [] },
    ]) {
      const request = assignOf(2, { context })
      expect(bench.ask(request)).toMatchObject({
        answers: [{ kind: 'refused', id: request.id, code: 'bad-context' }],
        writes: [],
      })
    }
    expect(bench.ask(assignOf(2, { context: { vector: [5, 2 ** 40], cloud: [] } })).answers).toMatchObject([
      { kind: 'assigned' },
    ])
    expect(bench.ask(assignOf(3, { context: { vector: [5, 2 ** 41], cloud: [] } })).answers).toMatchObject([
      { kind: 'assigned' },
    ])
  })

  describe('when the record has seen as many of its own writes overwritten as it remembers', () => {
    function forgetful(): Bench {
      const bench = Bench.ready()
      for (let n = 0; n <= REPLACED_MAX; n++) bench.ask(assignOf(100 + n, { at: 100 + n, context: seen(n) }))
      return bench
    }

    test.for([99, 100])('a retry of time %d, not newer than they are: is refused, for nobody can tell', (at) => {
      const retry = assignOf(1, { at, again: true })
      expect(forgetful().ask(retry)).toMatchObject(refusedFor('too-late', retry))
    })

    test('a retry of one of them: is known', () => {
      const bench = forgetful()
      for (let n = 0; n <= REPLACED_MAX; n++) {
        const { answers, writes } = bench.ask(assignOf(100 + n, { at: 100 + n, again: true }))
        expect(answers).toMatchObject([{ kind: 'assigned', actor: INCARNATION, counter: n + 1 }])
        expect(writes).toEqual([])
      }
    })

    test('a retry newer than the oldest of them, and a first attempt of any age: are taken', () => {
      for (const request of [assignOf(1, { at: 101, again: true }), assignOf(1, { at: 3 })]) {
        expect(forgetful().ask(request)).toMatchObject({
          answers: [{ kind: 'assigned', actor: INCARNATION, counter: REPLACED_MAX + 2 }],
          writes: [{ key: 'k' }],
        })
      }
    })

    test('one less: a retry of any age is taken', () => {
      const bench = Bench.ready()
      for (let n = 0; n < REPLACED_MAX; n++) bench.ask(assignOf(100 + n, { at: 100 + n, context: seen(n) }))
      expect(bench.ask(assignOf(1, { at: 3, again: true })).answers).toMatchObject([{ kind: 'assigned' }])
    })
  })

  test('a first request that arrives after its retry was overwritten and forgotten: gets no dot', () => {
    const bench = Bench.ready()
    bench.ask(assignOf(1, { again: true }))
    for (let n = 0; n <= REPLACED_MAX + 1; n++) bench.ask(assignOf(100 + n, { at: 100 + n, context: seen(n + 1) }))
    const first = assignOf(1)
    expect(bench.ask(first, CLIENT + 1)).toMatchObject(refusedFor('too-late', first))
  })

  test('a copy of a request, after its write was overwritten and forgotten: gets no dot', () => {
    const bench = Bench.ready()
    const copied = assignOf(1)
    bench.ask(copied)
    for (let n = 0; n <= REPLACED_MAX + 1; n++) bench.ask(assignOf(100 + n, { at: 100 + n, context: seen(n + 1) }))
    expect(bench.ask(copied)).toMatchObject(refusedFor('too-late', copied))
    bench.replica.forget(CLIENT)
    expect(bench.ask(copied).answers).toMatchObject([{ kind: 'assigned', counter: REPLACED_MAX + 4 }])
  })

  test('a copy that comes too late: its refusal waits for the disk, as the answer to the first may', () => {
    const bench = Bench.ready()
    const copied = assignOf(1)
    bench.ask(copied)
    for (let n = 0; n <= REPLACED_MAX + 1; n++) bench.ask(assignOf(100 + n, { at: 100 + n, context: seen(n + 1) }))
    expect(bench.ask(copied)).toMatchObject({ answers: [{ code: 'too-late' }], step: { dependsOnAll: true } })
  })
})

describe('refusing', () => {
  const dotted: Request = { kind: 'write', ...head, ...SENT, keyspace: CARTS, key: 'k', record: sibling(1) }
  const lww: Request = { kind: 'write', ...head, ...SENT, keyspace: SEATS, key: 'k', record: latest(1) }
  const assignCarts: Request = {
    kind: 'assign',
    ...head,
    ...BOOT,
    keyspace: CARTS,
    key: 'k',
    op: 1,
    at: 1,
    context: EMPTY_CONTEXT,
    value: null,
    again: false,
  }
  const read: Request = { kind: 'read', ...head, keyspace: CARTS, key: 'k', digest: false }
  const scan: Request = { kind: 'scan', ...head, keyspace: CARTS, prefix: '', after: '', limit: 9 }

  test.for([dotted, lww, assignCarts, read, scan])(
    '$kind to a keyspace that is not registered: is refused',
    (request) => {
      const { answers, writes, step } = new Bench().ask(request)
      expect(answers).toEqual([{ kind: 'refused', ...head, code: 'unknown-keyspace', detail: '' }])
      expect([...writes, ...step.scans]).toEqual([])
    },
  )

  test.for([
    ['siblings to a keyspace of lww', { ...dotted, keyspace: SEATS }, 'the keyspace keeps lww'],
    ['lww to a keyspace of siblings', { ...lww, keyspace: CARTS }, 'the keyspace keeps siblings'],
    ['an assign in a keyspace of lww', { ...assignCarts, keyspace: SEATS }, 'the keyspace keeps lww'],
  ] as const)('%s: is of the wrong kind', ([, request, detail]) => {
    expect(Bench.ready().ask(request as Request)).toMatchObject({
      answers: [{ kind: 'refused', ...head, code: 'wrong-kind', detail }],
      writes: [],
    })
  })

  test('a full disk: writes and assigns are refused, reads and scans are not', () => {
    const bench = Bench.ready()
    bench.disk.full = true
    for (const request of [dotted, lww, assignCarts]) {
      expect(bench.ask(request)).toMatchObject({ answers: [{ kind: 'refused', code: 'storage-full' }], writes: [] })
    }
    expect(bench.ask(read).answers).toMatchObject([{ kind: 'read-answer' }])
    expect(bench.ask(scan).step.scans).toHaveLength(1)
  })
})

describe('scanning', () => {
  test('a request: asks the host for the page, and the page becomes the answer', () => {
    const bench = Bench.ready()
    const request = { kind: 'scan', ...head, keyspace: CARTS, prefix: 'a', after: 'ab', limit: 2 } as const
    const { answers, step } = bench.ask(request)
    expect(answers).toEqual([])
    expect(step.scans).toEqual([{ to: CLIENT, request }])
    const entries = [{ keyspace: CARTS, key: 'ac', record: sibling(1) }]
    const later = new Step()
    bench.replica.scanned({ request, to: CLIENT }, { entries, done: true }, NOW, later)
    expect([later.to, later.messages]).toEqual([[CLIENT], [{ kind: 'scan-page', ...head, entries, done: true }]])
  })
})

describe('opening', () => {
  const open = (definition: KeyspaceDefinition | undefined, confirmed = false): Request => ({
    kind: 'open',
    ...head,
    name: 'carts',
    definition,
    confirmed,
  })
  const other: KeyspaceDefinition = { ...carts, n: 2 }

  test('the first definition: is stored in the own keyspace, told to observers, and answered', () => {
    const { answers, writes, step } = new Bench().ask(open(carts))
    const record = { kind: 'lww', op: 1, at: 0, value: bytes(definitionText(carts)) }
    expect(writes).toEqual([{ keyspace: OWN_KEYSPACE, key: 'carts', record }])
    expect(answers).toEqual([{ kind: 'opened', ...head, definition: carts, confirmed: false }])
    expect(step.notices).toEqual([{ kind: 'keyspace', name: 'carts', confirmed: false }])
  })

  // What is registered, what is offered, and what is registered then.
  test.for([
    ['nothing', [], open(undefined), undefined, false, 0],
    ['the same again', [open(carts)], open(carts), carts, false, 0],
    ['another', [open(carts)], open(other), carts, false, 0],
    ['the same, confirmed', [open(carts)], open(carts, true), carts, true, 1],
    ['another, confirmed', [open(carts)], open(other, true), other, true, 1],
    ['another, where one is confirmed', [open(carts, true)], open(other), carts, true, 0],
    ['another confirmed one', [open(carts, true)], open(other, true), carts, true, 0],
    ['only a question', [open(carts)], open(undefined, true), carts, false, 0],
    ['a definition of another name', [], open(seats), undefined, false, 0],
  ] as const)('%s', ([, before, request, definition, confirmed, writes]) => {
    const bench = new Bench()
    for (const earlier of before) bench.ask(earlier)
    const asked = bench.ask(request)
    expect(asked.answers).toEqual([{ kind: 'opened', ...head, definition, confirmed }])
    expect(asked.writes).toHaveLength(writes)
    expect(bench.replica.keyspaces()).toEqual(definition === undefined ? [] : [{ definition, confirmed }])
  })

  test('a definition that gave way: its keyspace is no longer known', () => {
    const bench = new Bench()
    const read = (definition: KeyspaceDefinition): LocalMessage | undefined =>
      bench.ask({ kind: 'read', ...head, keyspace: definitionFingerprint(definition), key: 'k', digest: true })
        .answers[0]
    bench.ask(open(carts))
    expect(read(carts)).toMatchObject({ kind: 'read-answer' })
    bench.ask(open(other, true))
    expect(read(carts)).toMatchObject({ code: 'unknown-keyspace' })
    expect(read(other)).toMatchObject({ kind: 'read-answer' })
  })

  test('as many keyspaces as are allowed: another is refused, what is there can be asked for and confirmed', () => {
    const bench = new Bench({ keyspacesMax: 1 })
    bench.ask(open(carts))
    const another: Request = { kind: 'open', ...head, name: 'seats', definition: seats, confirmed: true }
    const { answers, writes } = bench.ask(another)
    expect(answers).toMatchObject([{ kind: 'refused', ...head, code: 'too-many-keyspaces' }])
    expect(writes).toEqual([])
    const asked = bench.ask({ ...another, definition: undefined })
    expect(asked.answers).toMatchObject([{ kind: 'opened', definition: undefined }])
    expect(bench.ask(open(carts, true)).answers).toMatchObject([{ kind: 'opened', definition: carts, confirmed: true }])
  })

  test('a start: takes up what was registered, and passes over what is none', () => {
    const bench = new Bench()
    bench.ask(open(carts, true))
    bench.ask({ kind: 'open', ...head, name: 'seats', definition: seats, confirmed: false })
    const own: RecordWrite[] = ['carts', 'seats'].map((key) => ({
      keyspace: OWN_KEYSPACE,
      key,
      record: bench.disk.read(OWN_KEYSPACE, key) as StoredRecord,
    }))
    const strange: RecordWrite[] = [
      { keyspace: OWN_KEYSPACE, key: 'x', record: { kind: 'lww', op: 1, at: 1, value: null } },
      { keyspace: OWN_KEYSPACE, key: 'y', record: { kind: 'lww', op: 1, at: 1, value: bytes('["no definition"]') } },
      { keyspace: OWN_KEYSPACE, key: 'z', record: sibling(1) },
    ]
    const { replica } = new Bench({}, [...strange, ...own])
    expect(replica.keyspaces()).toEqual([
      { definition: carts, confirmed: true },
      { definition: seats, confirmed: false },
    ])
  })
})

test('ping: comes back with the time that it brought, and says which life of the replica answers', () => {
  expect(new Bench().ask({ kind: 'ping', sentAt: 12.5 }).answers).toEqual([
    { kind: 'pong', sentAt: 12.5, clock: BOOT.run + NOW.monoMs, ...BOOT },
  ])
})

test('a removal that arrives again after a later change: hears of it, since that may include what the removal missed', () => {
  const definition: KeyspaceDefinition = { ...carts, name: 'likes', type: 'counter' }
  const bench = Bench.ready()
  bench.ask({ kind: 'open', ...head, name: 'likes', definition, confirmed: true })
  const removal = sibling(1)
  const both = mergeDotted(removal, sibling(2, EMPTY_CONTEXT, 6))
  const later = assign(both, 6, { op: 3, at: 3, value: bytes('v3'), context: both.context })
  const write = { kind: 'write', ...head, ...SENT, keyspace: definitionFingerprint(definition), key: 'post' } as const
  bench.ask({ ...write, record: later })
  const [answer] = bench.ask({ ...write, record: removal, asksBeside: true }).answers
  expect(answer).toMatchObject({ kind: 'written', beside: { vector: [5, 1, 6, 2] } })
})

test('a leader has learned that a change is chosen: watchers are told of the key again', () => {
  const bench = Bench.ready()
  const watch = { kind: 'watch', ...head, keyspace: SEATS, prefix: '', isKey: false, since: 0 } as const
  const [first] = bench.ask({ ...watch, run: 0, waits: false }).answers
  expect(first).toMatchObject({ kind: 'watched', isGap: true, changes: [] })
  bench.ask({ kind: 'chosen', ...head, keyspace: SEATS, key: 'tea' })
  const [told] = bench.ask({ ...watch, run: BOOT.run, waits: false }).answers
  expect(told).toMatchObject({ isGap: false, changes: [{ key: 'tea' }] })
})

describe('hints', () => {
  const HERE = 0
  const loose: KeyspaceDefinition = { ...seats, name: 'loose', n: 1, read: '1', write: '1', sloppy: true }
  const LOOSE = definitionFingerprint(loose)
  const stamp = stampOf(NOW.wallMs)
  const hint = (key: string, owner: number, size = 100, at = stamp): Request => {
    const record: LwwRecord = { kind: 'lww', op: 1, at, value: new Uint8Array(size) }
    return { kind: 'write', ...head, ...SENT, keyspace: LOOSE, key, record, owner }
  }
  const owners = ({ replica }: Bench): number[] => [0, 1, 2].filter((owner) => replica.hintBytes[owner] !== 0)
  /** Two keys of b alone, for which this replica is no home. */
  const placement = new Placement(MEMBERSHIP, 1)
  const keysOfB = Array.from({ length: 200 }, (_, i) => `k${i}`).filter(
    (key) => placement.listOf(key).replicas[0] === 1,
  )
  const [one = '', two = ''] = keysOfB

  function loosely(options: CoreOptions = {}): Bench {
    const bench = Bench.ready(options)
    bench.ask({ kind: 'open', ...head, name: loose.name, definition: loose, confirmed: true })
    return bench
  }

  test('a hint: the record and a marker in one step, and the owner is known from then on', () => {
    const bench = loosely()
    const { answers, writes } = bench.ask(hint(one, 1))
    expect(answers).toEqual([{ kind: 'written', ...head }])
    expect(writes.map(({ keyspace }) => keyspace)).toEqual([OWN_KEYSPACE, HINTS_KEYSPACE, LOOSE])
    expect(parseHintKey(writes[1]?.key ?? '')).toEqual({ keyspace: LOOSE, key: one })
    expect(owners(bench)).toEqual([1])
  })

  test.for([
    ['for this replica itself', hint(one, HERE), 'bad-owner'],
    ['for a replica that is none', hint(one, 3), 'bad-owner'],
    ['in a keyspace without stand-ins', { ...hint(one, 1), keyspace: SEATS } as Request, 'bad-owner'],
    ['in an unknown keyspace', { ...hint(one, 1), keyspace: 5 } as Request, 'unknown-keyspace'],
    ['that is too old', hint(one, 1, 1, stampOf(NOW.wallMs - 4 * 3_600_000)), 'hint-too-old'],
  ] as const)('a hint %s: is refused, and nothing is stored', ([, request, code]) => {
    const { answers, writes } = loosely().ask(request)
    expect(answers).toMatchObject([{ kind: 'refused', code }])
    expect(writes).toEqual([])
  })

  test('a flood: is bounded for each owner, and a new process knows how much there is', () => {
    const bench = loosely({ hintBytesMax: 1_000 })
    const kept = keysOfB.map((key) => bench.ask(hint(key, 1)).answers[0]?.kind).filter((kind) => kind === 'written')
    expect(kept.length).toBeGreaterThan(2)
    expect(kept.length).toBeLessThan(10)
    expect(bench.ask(hint(one, 1, 100, stamp + 1)).answers).toMatchObject([{ kind: 'written' }])
    expect(bench.ask(hint(two, 2)).answers).toMatchObject([{ kind: 'written' }])
    const own = bench.disk.own()
    const next = new Bench({ hintBytesMax: 1_000 }, own)
    expect(next.ask(hint('another', 1)).answers).toMatchObject([{ kind: 'refused', code: 'hints-full' }])
    expect(owners(next)).toEqual([1, 2])
  })

  test('a scan of the hints: is refused, also to the coordinator of this process', () => {
    const bench = loosely()
    bench.ask(hint(one, 1))
    const walk: Scan = { kind: 'scan', ...head, keyspace: HINTS_KEYSPACE, prefix: 'b/', after: '', limit: 9 }
    for (const from of [CLIENT, HERE])
      expect(bench.ask(walk, from).answers).toMatchObject([{ kind: 'refused', code: 'unknown-keyspace' }])
  })
})
