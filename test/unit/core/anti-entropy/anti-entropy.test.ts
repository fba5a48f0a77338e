/** Exchanges of a replica as messages and effects: whom it answers, whom it believes, and what it asks for. */
import { describe, expect, test } from 'vitest'
import { ChangeLog } from '../../../../src/core/base/change-log.ts'
import { Random } from '../../../../src/core/base/random.ts'
import {
  definitionFingerprint,
  type KeyspaceDefinition,
} from '../../../../src/core/model/options/keyspace-definition.ts'
import type { LocalMessage } from '../../../../src/core/protocol/message.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import { adopt, membershipOf, type Membership } from '../../../../src/core/model/membership/membership.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import type { SessionAnswer, SessionRequest } from '../../../../src/core/model/hash-tree/session-message.ts'
import { digestOf } from '../../../../src/core/model/records/merge.ts'
import { HashTrees } from '../../../../src/core/model/hash-tree/hash-tree.ts'
import { MessageAge } from '../../../../src/core/tombstones/message-age.ts'
import { AntiEntropy, TREE_SCAN } from '../../../../src/core/anti-entropy/anti-entropy.ts'
import { Step } from '../../../../src/core/protocol/step.ts'

const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'lww' }
const KEYSPACE = definitionFingerprint(CARTS)
const RECORD = { kind: 'lww', op: 1, at: 1, value: null } as const
/** The address of a question, which is a link and no member. */
const LINK = 1_024

class Bench {
  readonly exchange: AntiEntropy
  readonly merged: RecordWrite[] = []
  readonly usable = new Set([1, 2])
  readonly membership: Membership
  readonly trees = new HashTrees(() => 3)
  nowMs = 0

  constructor(options: { readonly exchangeMs?: number; readonly isKnown?: boolean; readonly ids?: string[] } = {}) {
    const { exchangeMs = 10_000, isKnown = true, ids = ['a', 'b', 'c'] } = options
    this.membership = membershipOf(ids.map((id) => ({ id, zone: '' })))
    const usable = (peer: number): boolean => this.usable.has(peer)
    this.exchange = new AntiEntropy(
      { random: new Random(3), usable, asOf: () => 0, hashTrees: () => this.trees },
      {
        index: 0,
        membership: this.membership,
        options: resolveCore({ exchangeMs, heartbeatMs: 1_000 }),
        definitions: new Map(isKnown ? [[KEYSPACE, CARTS]] : []),
        isConfirmed: () => true,
        dropped: () => [],
        messageAge: new MessageAge(1, { horizonMs: 0, heartbeatMs: 1_000 }),
        recovery: { sessionEnded: () => {} },
        standing: { mayAnswerSessions: true },
        changes: new ChangeLog(),
        read: () => undefined,
        merge: (write) => void this.merged.push(write),
      },
    )
  }

  /** One that has walked what was stored, which is nothing. */
  static walked(options: ConstructorParameters<typeof Bench>[0] = {}): Bench {
    const bench = new Bench(options)
    const [scan] = bench.step((step) => bench.exchange.tick(bench.now, step)).scans
    if (scan === undefined) throw new Error('it walks what is stored first')
    bench.exchange.paged(scan.request, { entries: [], done: true }, bench.now)
    return bench
  }

  get now() {
    return { monoMs: this.nowMs, wallMs: 2 ** 43 }
  }

  step(run: (step: Step) => void): Step {
    const step = new Step()
    run(step)
    return step
  }

  asked(question: SessionRequest, peer: number): Step {
    return this.step((step) => this.exchange.asked(question, { from: LINK, peer }, this.now, step))
  }

  answered(answer: SessionAnswer, peer: number): Step {
    return this.step((step) => this.exchange.answered(answer, peer, this.now, step))
  }

  /** Ticks until it asks somebody. */
  question(): { readonly to: number; readonly message: LocalMessage } {
    for (; this.nowMs < 20_000; this.nowMs += 10) {
      const step = this.step((of) => this.exchange.tick(this.now, of))
      const [message] = step.messages
      if (message !== undefined) return { to: step.to[0] as number, message }
    }
    throw new Error('it asks nobody')
  }
}

const compare = (known: number): SessionRequest => ({ kind: 'compare', id: 7, known, roots: [] })

describe('a replica that is alone', () => {
  test('after a start and after a new definition: it reads no records', () => {
    const bench = new Bench({ ids: ['a'] })
    expect(bench.step((of) => bench.exchange.tick(bench.now, of)).scans).toEqual([])
    bench.exchange.redefined()
    expect(bench.step((of) => bench.exchange.tick(bench.now, of)).scans).toEqual([])
    expect(bench.exchange.maintenance.allowsFastPath).toBe(true)
  })

  test('with its first peer: it declines sessions until its trees count each record once', () => {
    const bench = new Bench({ ids: ['a'] })
    const { exchange, membership } = bench
    const entries = ['stored', 'written'].map((key) => ({ keyspace: KEYSPACE, key, record: RECORD }))
    exchange.maintenance.note({ keyspace: KEYSPACE, key: 'written', record: RECORD }, undefined)
    const members = [...membership.members, { id: 'b', zone: '', since: 1 }]
    exchange.reconfigured(adopt(membership, { ...membership.layout, number: 1, members }))
    expect(bench.asked(compare(0), 1).messages).toEqual([{ kind: 'declined', id: 7 }])
    const [scan] = bench.step((of) => exchange.tick(bench.now, of)).scans
    expect(bench.asked(compare(0), 1).messages).toEqual([{ kind: 'declined', id: 7 }])
    exchange.paged(scan?.request as never, { entries, done: true }, bench.now)
    expect(bench.asked(compare(0), 1).messages.at(-1)).toMatchObject({ kind: 'compared' })
    const expected = new HashTrees(() => 3)
    for (const { keyspace, key } of entries) expected.update({ keyspace, key, before: 0, after: digestOf(RECORD) })
    const partitions = Array.from({ length: 256 }, (_, i) => i)
    expect(bench.trees.treeOf(3).total(partitions)).toEqual(expected.treeOf(3).total(partitions))
  })
})

describe('saved trees', () => {
  /** A replica with a thousand keys, and what it writes when it stops. */
  function stopped(): { readonly trees: HashTrees; readonly own: readonly RecordWrite[] } {
    const bench = Bench.walked()
    const { exchange, trees } = bench
    for (let at = 0; at < 1_000; at++)
      exchange.maintenance.note({ keyspace: KEYSPACE, key: `k${at}`, record: RECORD }, undefined)
    return { trees, own: bench.step((step) => exchange.saveTrees(step)).writes as RecordWrite[] }
  }

  test('at the next start: are the same, need no scan, and are erased before the fast path writes', () => {
    const [before, bench] = [stopped(), new Bench()]
    bench.exchange.loadTrees(before.own)
    const [saved, loaded] = [before, bench].map(({ trees }) => {
      const tree = trees.treeOf(3)
      return [tree.leaves(), Array.from({ length: 256 }, (_, at) => [tree.total([at]), tree.countBelow(256 + at)])]
    })
    expect(loaded).toEqual(saved)
    expect(bench.exchange.maintenance.allowsFastPath).toBe(false)
    const { scans, writes } = bench.step((step) => bench.exchange.tick(bench.now, step))
    expect([scans, writes]).toEqual([[], [{ keyspace: 0, key: '/trees', record: undefined }]])
    expect(bench.exchange.maintenance.allowsFastPath).toBe(true)
  })

  test('of other keyspaces: are erased, and the records are scanned', () => {
    const [other, bench] = [new Bench({ isKnown: false }), new Bench()]
    bench.exchange.loadTrees(other.step((step) => other.exchange.saveTrees(step)).writes as RecordWrite[])
    const step = bench.step((of) => bench.exchange.tick(bench.now, of))
    expect(step).toMatchObject({ scans: [{ to: TREE_SCAN }], writes: [{ key: '/trees', record: undefined }] })
  })

  test('during the scan, or while a dropped keyspace counts in them: are not saved', () => {
    const dropping = Bench.walked()
    dropping.exchange.dropped(KEYSPACE, CARTS)
    for (const bench of [new Bench(), dropping])
      expect(bench.step((step) => bench.exchange.saveTrees(step)).writes).toEqual([])
  })
})

describe('questions of others', () => {
  test('during the initial scan: it declines sessions, and begins none', () => {
    const bench = new Bench()
    const step = bench.step((of) => bench.exchange.tick(bench.now, of))
    expect(step.scans).toMatchObject([{ to: TREE_SCAN, request: { keyspace: KEYSPACE, after: '' } }])
    expect(bench.asked(compare(0), 1).messages).toEqual([{ kind: 'declined', id: 7 }])
    bench.nowMs = 60_000
    expect(bench.step((of) => bench.exchange.tick(bench.now, of)).messages).toEqual([])
  })

  test('a page that could not be read: is asked for again after five seconds', () => {
    const bench = new Bench()
    const [scan] = bench.step((of) => bench.exchange.tick(bench.now, of)).scans
    bench.exchange.paged(scan?.request as never, undefined, bench.now)
    const step = bench.step((of) => bench.exchange.tick(bench.now, of))
    expect(step.scans).toEqual([])
    bench.nowMs = 5_000
    expect(bench.step((of) => bench.exchange.tick(bench.now, of)).scans).toHaveLength(1)
  })

  test.for([
    ['a client', -1],
    ['itself', 0],
  ] as const)('of %s: are declined', ([, peer]) => {
    expect(Bench.walked().asked(compare(0), peer).messages).toEqual([{ kind: 'declined', id: 7 }])
  })

  test('of one that knows other keyspaces: it is taught them', () => {
    const { to, messages } = Bench.walked().asked(compare(12_345), 1)
    const at = messages.findIndex(({ kind }) => kind === 'open')
    expect(messages[at]).toMatchObject({ name: 'carts', confirmed: true })
    expect(to[at]).toBe(1)
  })
})

describe('its own questions', () => {
  test('a peer that can be reached: is compared with, once, until it answers', () => {
    const bench = Bench.walked()
    const { to, message } = bench.question()
    expect([1, 2]).toContain(to)
    expect(message).toMatchObject({ kind: 'compare' })
    expect(bench.exchange.running?.peer).toBe(to)
  })

  test('an answer of another peer, or to another question: changes nothing', () => {
    const bench = Bench.walked()
    const { to, message } = bench.question()
    const { id } = message as SessionRequest
    const other = to === 1 ? 2 : 1
    for (const step of [
      bench.answered({ kind: 'declined', id }, other),
      bench.answered({ kind: 'declined', id: id + 1 }, to),
      bench.answered({ kind: 'transferred', id: id + 1, records: [], done: 0, skip: 0 } as never, to),
    ]) {
      expect([step.messages, step.notices]).toEqual([[], []])
    }
    expect(bench.exchange.running?.peer).toBe(to)
    expect(bench.exchange.lastSessions.size).toBe(0)
  })

  test('a peer that declines: is left alone, with a notice that says so', () => {
    const bench = Bench.walked()
    const { to, message } = bench.question()
    const { notices } = bench.answered({ kind: 'declined', id: (message as SessionRequest).id }, to)
    expect(notices).toMatchObject([{ kind: 'exchange', outcome: 'declined', differing: 0 }])
    expect(bench.exchange.lastSessions.get(to)).toMatchObject({ outcome: 'declined' })
  })

  test('a peer that becomes unreachable: ends the session at the next tick', () => {
    const bench = Bench.walked()
    const { to } = bench.question()
    bench.usable.delete(to)
    const { notices } = bench.step((of) => bench.exchange.tick(bench.now, of))
    expect(notices).toMatchObject([{ kind: 'exchange', outcome: 'unreachable' }])
  })

  test('records that were not requested: are not merged', () => {
    const bench = Bench.walked()
    const { to, message } = bench.question()
    const records = [{ keyspace: KEYSPACE, key: 'k', record: RECORD }]
    bench.answered({ kind: 'transferred', id: (message as SessionRequest).id, records, done: 1, skip: 0 } as never, to)
    expect(bench.merged).toEqual([])
  })

  test('no period: sessions begin on demand only, once with each peer', () => {
    const bench = Bench.walked({ exchangeMs: 0 })
    expect(() => bench.question()).toThrow('it asks nobody')
    bench.nowMs = 0
    expect(bench.exchange.requestSessions()).toEqual({ peers: [1, 2], from: 1 })
    const step = bench.step((of) => bench.exchange.tick(bench.now, of))
    expect(step.messages).toMatchObject([{ kind: 'compare' }])
  })
})
