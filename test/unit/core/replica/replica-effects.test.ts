/** The order of staging, flushing and answering: no message shows what a crash could still take back. */
import { describe, expect, test } from 'vitest'
import type { LocalMessage, ToReplica } from '../../../../src/core/protocol/message.ts'
import type { RecordChange } from '../../../../src/core/model/records/record.ts'
import { ReplicaEffects } from '../../../../src/core/replica/replica-effects.ts'

const WRITE: RecordChange = { keyspace: 1, key: 'k', record: { kind: 'lww', op: 1, at: 1, value: null } }
const ANSWER: LocalMessage = { kind: 'written', id: 5, round: 0 }

/** A host whose disk flushes when the test lets it. */
class Bench {
  readonly log: string[] = []
  durable = true
  touchedStaged = false
  readonly effects: ReplicaEffects
  readonly #commits: ((error?: Error) => void)[] = []

  constructor() {
    this.effects = new ReplicaEffects({
      journal: this,
      deliver: (to) => this.log.push(`answer ${to}`),
      flushed: (release, error) => (error === undefined ? release() : this.log.push(error.message)),
    })
  }

  stage({ key }: RecordChange): void {
    this.log.push(`stage ${key}`)
  }

  commit(done: (error?: Error) => void): void {
    this.log.push('flush')
    this.#commits.push(done)
  }

  /** The machine handles a message, or something else that the host tells it, and answers to an address. */
  act(
    to: number,
    { kind, writes = [], dependsOnAll = false }: { kind?: string; writes?: RecordChange[]; dependsOnAll?: boolean },
  ): void {
    const { step } = this.effects
    step.writes.push(...writes)
    step.dependsOnAll = dependsOnAll
    step.send(to, ANSWER)
    this.effects.send(this.effects.stage(kind === undefined ? undefined : ({ kind } as ToReplica)))
    step.clear()
  }

  land(error?: Error): void {
    this.#commits.shift()?.(error)
  }
}

/** Whether the answer to this kind of message leaves before the flush. */
function isEarly(kind: string | undefined, touchedStaged: boolean): boolean {
  const bench = new Bench()
  bench.touchedStaged = touchedStaged
  bench.act(7, kind === undefined ? {} : { kind })
  return bench.log.includes('answer 7')
}

const FROM_RECORDS = [
  'read',
  'write',
  'assign',
  'prepare',
  'accept',
  'amend',
  'read-register',
  'ask-leader',
  'pre-vote',
  'vote',
  'renew',
  'resign',
]

describe('a message', () => {
  test('behind a write: leaves after the flush that covers the write', () => {
    const bench = new Bench()
    bench.act(7, { kind: 'write', writes: [WRITE] })
    expect(bench.log).toEqual(['stage k'])
    expect(bench.effects.held).toBe(1)
    bench.effects.endTurn()
    expect(bench.log).toEqual(['stage k', 'flush'])
    bench.land()
    expect(bench.log).toEqual(['stage k', 'flush', 'answer 7'])
    expect(bench.effects.held).toBe(0)
  })

  test.for(FROM_RECORDS)('an answer to %s from a record: waits if the record is staged, and only then', (kind) => {
    expect([isEarly(kind, true), isEarly(kind, false)]).toEqual([false, true])
  })

  test('a ping is answered at once, and what is registered or found by a tick or a scan waits', () => {
    expect(isEarly('ping', true)).toBe(true)
    expect([isEarly('open', false), isEarly(undefined, false)]).toEqual([false, false])
  })

  test('that may speak of any record: waits for all that is staged', () => {
    const bench = new Bench()
    bench.act(7, { kind: 'compare', dependsOnAll: true })
    expect(bench.log).toEqual([])
  })

  test('with a storage in memory: leaves at once, and nothing is flushed', () => {
    const bench = new Bench()
    bench.durable = false
    bench.act(7, { kind: 'write', writes: [WRITE], dependsOnAll: true })
    bench.effects.endTurn()
    expect(bench.log).toEqual(['stage k', 'answer 7'])
  })
})

describe('a turn', () => {
  test('with several requests: one flush, and answers in order behind it', () => {
    const bench = new Bench()
    for (const to of [7, 8]) bench.act(to, { kind: 'write', writes: [WRITE] })
    bench.effects.endTurn()
    bench.act(9, { kind: 'write', writes: [WRITE] })
    bench.land()
    expect(bench.log).toEqual(['stage k', 'stage k', 'flush', 'stage k', 'answer 7', 'answer 8'])
    bench.effects.endTurn()
    bench.land()
    expect(bench.log.slice(6)).toEqual(['flush', 'answer 9'])
  })

  test('with a write that nobody waits for: is flushed all the same, once', () => {
    const bench = new Bench()
    bench.effects.step.writes.push(WRITE)
    bench.effects.stage({ kind: 'collect', id: 1, entries: [] })
    bench.effects.step.clear()
    bench.effects.endTurn()
    bench.effects.endTurn()
    expect(bench.log).toEqual(['stage k', 'flush'])
  })

  test('whose flush fails: answers nothing', () => {
    const bench = new Bench()
    bench.act(7, { kind: 'write', writes: [WRITE] })
    bench.effects.endTurn()
    bench.land(new Error('no space'))
    expect(bench.log).toEqual(['stage k', 'flush', 'no space'])
  })
})

test('answers to writes whose ids follow each other: are held as one, in order with all others', () => {
  const told: string[] = []
  const effects = new ReplicaEffects({
    journal: { durable: true, touchedStaged: false, stage: () => {}, commit: (done) => done() },
    deliver: (to, message) => {
      if (message.kind !== 'written') return void told.push(`${message.kind} to ${to}`)
      told.push(`${message.id} and ${(message.count ?? 1) - 1} more in round ${message.round} to ${to}`)
    },
    flushed: (release) => release(),
  })
  for (const id of [4, 5, 6, 8]) effects.holdWritten(7, id, 0)
  effects.holdWritten(9, 9, 0)
  effects.holdWritten(9, 10, 1)
  effects.hold(9, { kind: 'pong', sentAt: 1 } as LocalMessage)
  effects.holdWritten(9, 11, 1)
  expect(effects.held).toBe(8)
  effects.endTurn()
  effects.holdWritten(9, 12, 1)
  effects.endTurn()
  expect(effects.held).toBe(0)
  expect(told).toEqual([
    '4 and 2 more in round 0 to 7',
    '8 and 0 more in round 0 to 7',
    '9 and 0 more in round 0 to 9',
    '10 and 0 more in round 1 to 9',
    'pong to 9',
    '11 and 0 more in round 1 to 9',
    '12 and 0 more in round 1 to 9',
  ])
})
