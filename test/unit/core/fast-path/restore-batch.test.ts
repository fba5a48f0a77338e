/** Restores in batches, against replicas that merge what they get. */
import { expect, test } from 'vitest'
import type { GetResult } from '../../../../src/core/ap/get-plan.ts'
import { resolveCore } from '../../../../src/core/model/options/options.ts'
import { EMPTY_CONTEXT } from '../../../../src/core/model/records/causal-context.ts'
import { deltaOf } from '../../../../src/core/model/records/dotted-record.ts'
import { digestOf, mergeRecords } from '../../../../src/core/model/records/merge.ts'
import type { DottedRecord, StoredRecord } from '../../../../src/core/model/records/record.ts'
import type { Answer, LocalMessage } from '../../../../src/core/protocol/message.ts'
import type { Step } from '../../../../src/core/protocol/step.ts'
import { HostedCoordinator, sentBy, WALL_MS } from '../host.ts'

const INCARNATIONS = [100_000, 200_000, 300_000]
const recordOf = (actor: number, counter: number, context = EMPTY_CONTEXT): DottedRecord =>
  deltaOf({ op: counter, at: counter, value: Uint8Array.of(counter), context }, { actor, counter })
const SAVED = recordOf(900_000, 1)
const HELD = { nothing: undefined, saved: SAVED, newer: recordOf(900_000, 2, SAVED.context) }

class Cluster {
  readonly records = INCARNATIONS.map(() => new Map<string, StoredRecord | undefined>())
  readonly results = new Map<unknown, unknown>()
  /** By replica: the number of messages to it. */
  readonly messages = INCARNATIONS.map(() => 0)
  isLost: (message: LocalMessage) => boolean = () => false
  isRefused: (message: LocalMessage) => boolean = () => false
  readonly #host = new HostedCoordinator({ options: resolveCore({ heartbeatMs: 1_000 }), wallMs: WALL_MS })
  readonly #keyspace = this.#host.keyspaceOf('carts', { mode: 'ap' })
  #lastId = 0

  constructor(met = [0, 1, 2]) {
    for (const replica of met) {
      this.#host.meet(replica, { sentAt: 99 - replica, incarnation: INCARNATIONS[replica] as number })
    }
    // The pongs above are dated back, so these answer the pings.
    for (const replica of met) this.#host.pong(replica, { incarnation: INCARNATIONS[replica] as number })
  }

  restore(keys: readonly string[], record: DottedRecord, skipsAbsent = false): void {
    const call = { kind: 'restore', keyspace: this.#keyspace, record, skipsAbsent } as const
    const begun = this.#host.act((now, step) => {
      for (const key of keys) this.#lastId = this.#host.coordinator.call({ ...call, tag: key, key }, now, step)
    })
    this.#deliver(begun)
  }

  cancel(): void {
    this.#deliver(this.#host.cancel(this.#lastId))
  }

  wait(ms: number): void {
    this.#deliver(this.#host.tick(ms))
  }

  #deliver(step: Step): void {
    for (const { tag, result } of step.replies) this.results.set(tag, result)
    if (step.messages.length === 0) return
    for (const to of step.to) (this.messages[to] as number)++
    step.unbatch()
    const answered = this.#host.act((now, next) => {
      for (const { to, message } of sentBy(step)) {
        const answer = this.isLost(message) ? undefined : this.#serve(message, to)
        if (answer !== undefined) this.#host.coordinator.receive(answer, to, now, next)
      }
    })
    this.#deliver(answered)
  }

  #serve(message: LocalMessage, replica: number): Answer | undefined {
    if (message.kind !== 'read' && message.kind !== 'write') return undefined
    const { id, round, key } = message
    if (this.isRefused(message)) return { kind: 'refused', id, round, code: 'too-late', detail: '' }
    const record = this.records[replica]?.get(key)
    if (message.kind === 'read')
      return { kind: 'read-answer', id, round, digest: digestOf(record), record: message.digest ? undefined : record }
    this.records[replica]?.set(key, mergeRecords(record, message.record))
    return { kind: 'written', id, round }
  }

  copiesOf(key: string, record: StoredRecord | undefined): number {
    return this.records.filter((held) => digestOf(held.get(key)) === digestOf(record)).length
  }
}

test('100 keys that the cluster lacks: at most two messages to a replica', () => {
  const cluster = new Cluster()
  const keys = Array.from({ length: 100 }, (_, at) => `k${at}`)
  cluster.restore(keys, SAVED)
  expect(cluster.messages).toEqual([2, 2, 1])
  expect(keys.map((key) => cluster.copiesOf(key, SAVED))).toEqual(keys.map(() => 3))
  expect([...cluster.results.values()]).toMatchObject(keys.map(() => ({ record: SAVED })))
})

const STATES = Object.keys(HELD) as (keyof typeof HELD)[]

test.for(STATES.flatMap((a) => STATES.flatMap((b) => STATES.map((c) => [a, b, c] as const))))(
  'replicas that hold %s, %s and %s: a quorum has the result, and what a quorum had written since stays',
  (states) => {
    const cluster = new Cluster()
    for (const [replica, state] of states.entries()) cluster.records[replica]?.set('k', HELD[state])
    cluster.restore(['k'], SAVED)
    const { record } = cluster.results.get('k') as GetResult
    const newer = states.filter((state) => state === 'newer').length
    expect([[SAVED], [SAVED, HELD.newer], [HELD.newer], [HELD.newer]][newer]?.map(digestOf)).toContain(digestOf(record))
    expect(cluster.copiesOf('k', record)).toBeGreaterThanOrEqual(2)
    expect(cluster.copiesOf('k', HELD.newer)).toBeGreaterThanOrEqual(newer)
  },
)

test('an absent key that may have been deleted: stays absent', () => {
  const cluster = new Cluster()
  cluster.restore(['k'], SAVED, true)
  expect([cluster.results.get('k'), cluster.copiesOf('k', undefined)]).toMatchObject([{ record: undefined }, 3])
})

test('a replica that was never reached: the others store the record', () => {
  const cluster = new Cluster([0, 1])
  cluster.restore(['k'], SAVED)
  expect(cluster.copiesOf('k', SAVED)).toBe(2)
})

test.for(['read', 'write'])('the first %ss are lost: they are sent again', (kind) => {
  const cluster = new Cluster()
  cluster.isLost = (message) => message.kind === kind
  cluster.restore(['k'], SAVED)
  expect(cluster.results.size).toBe(0)
  cluster.isLost = () => false
  cluster.wait(1_500)
  expect([cluster.results.get('k'), cluster.copiesOf('k', SAVED)]).toMatchObject([{ record: SAVED }, 3])
})

test('the writes stay lost: the outcome is unknown', () => {
  const cluster = new Cluster()
  cluster.isLost = (message) => message.kind === 'write'
  cluster.restore(['k'], SAVED)
  cluster.wait(6_000)
  expect(cluster.results.get('k')).toMatchObject({ code: 'QUORATE_TIMEOUT', outcome: 'unknown' })
})

test('a restore that is cancelled while it writes: the error says that every replica was asked', () => {
  const cluster = new Cluster()
  cluster.isLost = (message) => message.kind === 'write'
  cluster.restore(['k'], SAVED)
  cluster.cancel()
  expect(cluster.results.get('k')).toMatchObject({
    outcome: 'unknown',
    replicas: { a: 'silent', b: 'silent', c: 'silent' },
  })
})

test('replicas that take the record only as a repair: get it as one, without a wait', () => {
  const cluster = new Cluster()
  cluster.isRefused = (message) => message.kind === 'write' && !message.repairs
  cluster.restore(['k'], SAVED)
  cluster.wait(0)
  expect([cluster.results.get('k'), cluster.copiesOf('k', SAVED)]).toMatchObject([{ record: SAVED }, 3])
})
