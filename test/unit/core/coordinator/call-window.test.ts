/** The limit on sent calls, when pings return at once and only the calls show how busy the replicas are. */
import { expect, test } from 'vitest'
import { CallWindow } from '../../../../src/core/coordinator/call-window.ts'
import { LinkEstimate } from '../../../../src/core/peers/link-estimate.ts'

class Bench {
  readonly #link = new LinkEstimate()
  readonly window = new CallWindow({
    replicas: 3,
    peers: { local: -1, linkTo: () => this.#link },
    heartbeatMs: 1_000,
    inFlightMax: 8_192,
  })
  #nowMs = 0

  constructor() {
    this.window.needed(0)
  }

  /** So many calls pass, and then all replicas answer a ping. Returns the limit. */
  round({ calls = this.window.limit * 2, responseMs = 10, pingMs = 1, afterMs = 2_000 }): number {
    for (let call = 0; call < calls; call++) this.window.admitted()
    const sentAtMs = (this.#nowMs += afterMs)
    for (const replica of [0, 1, 2]) {
      this.#link.ponged(sentAtMs, sentAtMs + pingMs)
      this.window.ponged(replica, { sentAtMs, nowMs: sentAtMs + pingMs, isNeeded: true, responseMs })
    }
    return this.window.limit
  }
}

test('quick responses: the limit doubles with each window of calls, and not with each ping', () => {
  const bench = new Bench()
  expect(
    [{ calls: 0 }, { calls: 1_023 }, { calls: 1 }, { calls: 2_048 }, { calls: 1_024 }].map((one) =>
      bench.round({ ...one, afterMs: 10 }),
    ),
  ).toEqual([1_024, 1_024, 2_048, 2_048, 4_096])
})

test('calls queue for the disk: the limit stops growing, and then falls to its first value', () => {
  const bench = new Bench()
  expect([10, 10, 300, 600, 600, 600].map((responseMs) => bench.round({ responseMs }))).toEqual([
    2_048, 4_096, 4_096, 2_048, 1_024, 1_024,
  ])
})

test('calls time out: the limit halves once for those of a window, and then grows by a step in five seconds', () => {
  const bench = new Bench()
  for (const sentAtMs of [-9, -8, 0]) bench.window.timedOut(sentAtMs, 0)
  expect([1, 2, 3, 4, 5, 6].map(() => bench.round({}))).toEqual([256, 256, 384, 384, 384, 512])
})

test('replicas that are far away: their distance is no queue', () => {
  expect(new Bench().round({ responseMs: 610, pingMs: 600 })).toBe(2_048)
})

test('calls that do not end, while replicas respond quickly: the limit doubles twice a second', () => {
  const bench = new Bench()
  expect([300, 300, 300, 300].map((afterMs) => bench.round({ calls: 0, afterMs }))).toEqual([
    1_024, 2_048, 2_048, 4_096,
  ])
})

test.for([
  [3, 1, 1_024],
  [3, 2, 512],
  [4, 1, 1_024],
  [4, 2, 512],
] as const)('of %d replicas, %d answer a ping after two heartbeats: the limit is %d', ([replicas, late, limit]) => {
  const peers = { local: 0, linkTo: () => new LinkEstimate() }
  const window = new CallWindow({ replicas, peers, heartbeatMs: 1_000, inFlightMax: 8_192 })
  for (let replica = 1; replica <= late; replica++)
    window.ponged(replica, { sentAtMs: 0, nowMs: 2_000, isNeeded: true, responseMs: 10 })
  expect(window.limit).toBe(limit)
})
