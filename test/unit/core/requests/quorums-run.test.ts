/** Any expression, run by a coordinator: calls end exactly when the expression says so, whichever replicas answer. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { QuorateError } from '../../../../src/core/base/errors.ts'
import { ABSENT } from '../../../../src/core/model/records/merge.ts'
import type { Answer, Message } from '../../../../src/core/protocol/message.ts'
import type { Keyspace } from '../../../../src/core/requests/keyspace.ts'
import type { Receipt } from '../../../../src/core/requests/receipt.ts'
import type { KeyspaceOptions } from '../../../../src/core/model/options/options.ts'
import { meets, type Expression } from '../../../../src/core/model/quorum/expression.ts'
import { printExpression } from '../../../../src/core/model/quorum/print-expression.ts'
import type { Step, Reply } from '../../../../src/core/protocol/step.ts'
import { holds } from '../../../support/property.ts'
import { HostedCoordinator, membersNamed } from '../host.ts'
import { anyExpression, LETTERS } from '../model/quorum/any-quorum.ts'

type Sides = Pick<KeyspaceOptions, 'read' | 'write' | 'strategy'>

/** A coordinator of `n` replicas that are all reachable, the first letters nearest, and one keyspace on all of them. */
class Bench extends HostedCoordinator {
  readonly #keyspace: Keyspace

  constructor(n: number, sides: Sides) {
    super({ membership: membersNamed(LETTERS.slice(0, n).join('')), wallMs: 100, unbatches: true })
    this.#keyspace = this.keyspaceOf('carts', { mode: 'ap', conflicts: 'lww', ...sides })
    for (let replica = 0; replica < n; replica++) this.meet(replica, { sentAt: 99 - replica })
  }

  put(): Step {
    return this.call({ kind: 'put', tag: 1, keyspace: this.#keyspace, key: 'k', value: new Uint8Array(1) })
  }

  get(): Step {
    return this.call({ kind: 'get', tag: 1, keyspace: this.#keyspace, key: 'k' })
  }
}

interface Example {
  readonly n: number
  readonly expression: Expression
  /** Who answers, and whose link is lost, in order. */
  readonly events: readonly { readonly replica: number; readonly answers: boolean }[]
}

const anyExample: fc.Arbitrary<Example> = fc.integer({ min: 1, max: 6 }).chain((n) =>
  fc.record({
    n: fc.constant(n),
    expression: anyExpression(n),
    events: fc
      .tuple(
        fc.shuffledSubarray(
          Array.from({ length: n }, (_, replica) => replica),
          { minLength: n, maxLength: n },
        ),
        fc.array(fc.boolean(), { minLength: n, maxLength: n }),
      )
      .map(([order, answers]) => order.map((replica, at) => ({ replica, answers: answers[at] as boolean }))),
  }),
)

/** By letters, the slow way. */
function isMet(expression: Expression, replicas: ReadonlySet<number>): boolean {
  return meets(expression, (letter) => replicas.has(LETTERS.indexOf(letter)))
}

function endOf({ replies }: Step): Reply['result'] {
  return replies[0]?.result
}

test('any expression: a write ends with the answer that completes a quorum, or the loss that leaves none', async () => {
  await holds(
    fc.property(anyExample, ({ n, expression, events }) => {
      const bench = new Bench(n, { write: printExpression(expression) })
      const step = bench.put()
      expect(step.to.toSorted((a, b) => a - b)).toEqual(Array.from({ length: n }, (_, replica) => replica))
      const { id } = step.messages[0] as Extract<Message, { kind: 'write' }>
      const answered = new Set<number>()
      const lost = new Set<number>()
      for (const { replica, answers } of events) {
        const end = endOf(
          answers ? bench.receive({ kind: 'written', id, round: 0 }, replica) : bench.link(replica, false),
        )
        ;(answers ? answered : lost).add(replica)
        const possible = new Set(Array.from({ length: n }, (_, one) => one).filter((one) => !lost.has(one)))
        if (isMet(expression, answered)) {
          expect((end as { receipt: Receipt }).receipt.reached).toBe(answered.size)
          return
        }
        if (!isMet(expression, possible)) {
          expect(end).toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
          const { required = 0, received = 0 } = end as QuorateError
          expect(received).toBeLessThan(required)
          expect(received).toBeLessThanOrEqual(answered.size)
          return
        }
        expect(end).toBeUndefined()
      }
    }),
  )
})

test('any expression: a read asks a quorum without a member to spare, replaces the lost, and ends like a write', async () => {
  await holds(
    fc.property(anyExample, ({ n, expression, events }) => {
      const bench = new Bench(n, { read: printExpression(expression) })
      const first = bench.get()
      const asked = new Set(first.to)
      const { id } = first.messages[0] as Extract<Message, { kind: 'read' }>
      expect(isMet(expression, asked)).toBe(true)
      for (const one of asked) {
        expect(isMet(expression, new Set([...asked].filter((other) => other !== one)))).toBe(false)
      }
      const answered = new Set<number>()
      const lost = new Set<number>()
      for (const { replica, answers } of events) {
        if (answers && !asked.has(replica)) continue
        const absent: Answer = { kind: 'read-answer', id, round: 0, digest: ABSENT, record: undefined }
        const step = answers ? bench.receive(absent, replica) : bench.link(replica, false)
        for (const to of step.to) asked.add(to)
        ;(answers ? answered : lost).add(replica)
        const possible = new Set(Array.from({ length: n }, (_, one) => one).filter((one) => !lost.has(one)))
        const end = endOf(step)
        if (isMet(expression, answered)) {
          expect((end as { receipt: Receipt }).receipt.reached).toBe(answered.size)
          return
        }
        // Those that answered count, though their link is lost since.
        if (!isMet(expression, new Set([...possible, ...answered]))) {
          expect(end).toBeInstanceOf(QuorateError)
          return
        }
        expect(end).toBeUndefined()
        expect(isMet(expression, new Set([...asked].filter((one) => !lost.has(one) || answered.has(one))))).toBe(true)
      }
    }),
  )
})

test('a strategy: a read asks the set that it drew, and the nearest one when that set cannot be reached', () => {
  const reads = [{ quorum: ['c', 'd'], probability: 1 }]
  const bench = new Bench(4, { read: 'a and b or c and d', strategy: { reads } })
  expect(bench.get().to).toEqual([2, 3])
  bench.link(3, false)
  expect(bench.get().to).toEqual([0, 1])
})
