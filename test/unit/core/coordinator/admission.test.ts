/** Which queued calls are sent, which are refused, and when. The replicas answer only what the test lets them. */
import { expect, test } from 'vitest'
import { QuorateError } from '../../../../src/core/base/errors.ts'
import type { Step } from '../../../../src/core/protocol/step.ts'
import { HostedCoordinator, sentBy, type Sent } from '../host.ts'

/** So many calls are sent at once, and the others queue. */
const WINDOW = 1_024

class Busy extends HostedCoordinator {
  /** The keys in the order in which they were first sent, and the writes without an answer. */
  readonly keys: string[] = []
  readonly #open: Sent[] = []
  readonly #keyspace = this.keyspaceOf('carts', { mode: 'ap', conflicts: 'lww' })

  constructor() {
    super({ unbatches: true })
    for (const replica of [0, 1, 2]) this.meet(replica)
    this.put('first', WINDOW, 60_000)
  }

  protected override endTurn(...turn: Parameters<HostedCoordinator['endTurn']>): void {
    super.endTurn(...turn)
    for (const { to, message } of sentBy(turn[0])) {
      if (message.kind !== 'write' || message.round > 0 || to === 2) continue
      if (this.#open.some((open) => open.to === to && (open.message as typeof message).id === message.id)) continue
      this.#open.push({ to, message })
      if (to === 0) this.keys.push(message.key)
    }
  }

  get refusals(): QuorateError[] {
    return this.results.filter((result) => result instanceof QuorateError)
  }

  put(prefix: string, count: number, timeoutMs?: number): Step {
    return this.act((now, step) => {
      for (let at = 0; at < count; at++) {
        const call = { tag: 0, keyspace: this.#keyspace, key: `${prefix} ${at}`, value: new Uint8Array(1), timeoutMs }
        this.coordinator.call({ ...call, kind: 'put' }, now, step)
      }
    })
  }

  /** Two replicas answer the oldest calls. */
  serve(count: number): void {
    for (const to of [0, 1]) {
      for (const sent of this.#open.filter((open) => open.to === to).slice(0, count)) {
        this.#open.splice(this.#open.indexOf(sent), 1)
        this.respond(sent, { kind: 'written' })
      }
    }
  }

  sentOf(prefix: string): string[] {
    return [...new Set(this.keys.filter((key) => key.startsWith(prefix)))]
  }
}

test('calls whose time runs out together: are refused evenly up to their deadline, and none of them is sent', () => {
  const busy = new Busy()
  busy.put('late', 1_000, 400)
  busy.put('patient', 2, 60_000)
  busy.monoMs += 200
  busy.serve(2)
  expect([busy.sentOf('late'), busy.sentOf('patient'), busy.refusals]).toEqual([[], ['patient 0', 'patient 1'], []])
  expect([0, 10, 40, 50, 50].map((afterMs) => busy.tick(afterMs).replies.length)).toEqual([250, 0, 250, 250, 250])
  expect(new Set(busy.refusals.map(({ code, outcome, retry }) => `${code} ${outcome} ${retry}`))).toEqual(
    new Set(['QUORATE_OVERLOADED none safe']),
  )
})

test('a process that was blocked beyond the deadlines: refuses 1,024 calls in a tick, and asks for the next at once', () => {
  const busy = new Busy()
  busy.put('late', 2_100, 400)
  const steps = [busy.tick(1_000), busy.tick(), busy.tick()]
  expect(steps.map(({ replies }) => replies.length)).toEqual([1_024, 1_024, 52])
  expect(steps[0]?.wakeAt).toBe(busy.monoMs)
})

test('a call with less time left than the replicas now take: is refused, though it has not waited long', () => {
  const busy = new Busy()
  busy.monoMs += 400
  busy.serve(100)
  busy.put('filling', 100, 60_000)
  busy.put('hurried', 1, 300)
  busy.put('patient', 1)
  busy.serve(1)
  busy.tick()
  expect([busy.sentOf('hurried'), busy.sentOf('patient')]).toEqual([[], ['patient 0']])
  expect(busy.refusals).toMatchObject([{ code: 'QUORATE_OVERLOADED' }])
})

test('a call with a short timeout has run out of time: a burst behind it is still taken whole', () => {
  const busy = new Busy()
  busy.put('burst', 3_000)
  busy.serve(500)
  busy.put('hurried', 1, 20)
  busy.tick(20)
  expect(busy.refusals).toHaveLength(1)
  expect(busy.put('more', 2_000).replies).toEqual([])
})

test('calls have run out of time in a long queue: new ones are refused at once, one for two that were sent', () => {
  const busy = new Busy()
  busy.put('late', 200)
  busy.serve(100)
  busy.monoMs += 2_000
  busy.put('waiting', 1_000)
  busy.tick(1_000)
  expect(busy.refusals).toHaveLength(32)
  const { replies } = busy.put('new', 80)
  expect(replies).toHaveLength(50)
  expect(replies[0]?.result).toMatchObject({ code: 'QUORATE_OVERLOADED', outcome: 'none', retryAfterMs: 3_000 })
})
