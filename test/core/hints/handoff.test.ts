/** Hinted handoff from its two sides: how many hints are on their way to an owner at once, and what that costs in time. */
import { expect, test } from 'vitest'
import { LinkEstimate } from '../../../src/core/peers/link-estimate.ts'
import type { Peers } from '../../../src/core/peers/peers.ts'
import { setOf } from '../../../src/core/model/membership/member-set.ts'
import { Handoff } from '../../../src/core/hints/handoff.ts'
import { hintKey, hintMarker } from '../../../src/core/hints/hint.ts'
import type { LocalMessage } from '../../../src/core/protocol/message.ts'
import { Step } from '../../../src/core/protocol/step.ts'

const [OWNER, LOCAL, HEIR] = [0, 1, 2]
const KEYSPACE = 77
const WALL = Date.UTC(2026, 0, 1)
const ROUND_TRIP_MS = 1

interface Delivery {
  readonly delivered: ReadonlySet<string>
  /** Who got them. */
  readonly receivers: ReadonlySet<number>
  /** How many hints are left. */
  readonly left: number
  readonly tookMs: number
  /** The most writes that the owner had not answered. */
  readonly inFlightMax: number
}

/**
 * A replica that answers at once hands its hints to an owner that answers after a millisecond.
 *
 * @param holders who has the keys, if the owner was removed
 */
function deliver(count: number, valueBytes: number, holders?: readonly number[]): Delivery {
  const isRemoved = holders !== undefined
  const usable = (replica: number): boolean => replica !== OWNER || !isRemoved
  const peers = { names: ['a', 'b', 'c'], usable, asOf: () => 0, linkTo: () => new LinkEstimate() } as unknown as Peers
  const options = { heartbeatMs: 500, timeoutMs: 5_000, hintAgeMsMax: 3_600_000 }
  const members = { isRemoved: () => isRemoved, holdersOf: () => holders ?? [] }
  const handoff = new Handoff({
    local: LOCAL,
    peers,
    options,
    opened: new Map(),
    idOf: (owner) => peers.names[owner] as string,
    ...members,
  })
  const at = WALL * 4_096
  const record = { kind: 'lww', op: 1, at, value: new Uint8Array(valueBytes) } as const
  const hints = new Set(Array.from({ length: count }, (_, i) => `key-${String(i).padStart(6, '0')}`))
  const delivered = new Set<string>()
  const step = new Step()
  const now = { monoMs: 0, wallMs: WALL }
  const receivers = new Set<number>()
  let arriving: { readonly atMs: number; readonly id: number; readonly key: string; readonly to: number }[] = []
  let inFlightMax = 0

  const carryOut = (): void => {
    while (step.messages.length > 0) {
      const messages = step.messages.splice(0)
      const to = step.to.splice(0)
      for (const [i, message] of messages.entries()) answer(message, to[i] as number)
    }
  }
  const answer = (message: LocalMessage, to: number): void => {
    const { kind } = message
    if (kind === 'write') {
      arriving.push({ atMs: now.monoMs + ROUND_TRIP_MS, id: message.id, key: message.key, to })
      inFlightMax = Math.max(inFlightMax, arriving.length)
    } else if (kind === 'drop-hint') {
      hints.delete(message.key)
    } else if (kind === 'hints') {
      const owners = setOf(hints.size > 0 ? [OWNER] : [])
      handoff.receive({ kind: 'hinted', id: message.id, round: 0, owners }, LOCAL, now, step)
    } else if (kind === 'read') {
      handoff.receive({ kind: 'read-answer', id: message.id, round: 0, record, digest: 1 }, LOCAL, now, step)
    } else if (kind === 'scan') {
      const all = [...hints]
        .map((key) => hintKey('a', { keyspace: KEYSPACE, key }))
        .filter((key) => key > message.after)
      const entries = all.slice(0, message.limit).map((key) => {
        return { keyspace: 1, key, record: hintMarker({ at, bytes: 100 }) }
      })
      const done = all.length <= message.limit
      handoff.receive({ kind: 'scan-page', id: message.id, round: 0, entries, done }, LOCAL, now, step)
    }
  }

  handoff.tick(now, step)
  carryOut()
  while (arriving.length > 0) {
    now.monoMs = arriving[0]?.atMs ?? Infinity
    const due = arriving.filter(({ atMs }) => atMs <= now.monoMs)
    arriving = arriving.filter(({ atMs }) => atMs > now.monoMs)
    for (const { id, key, to } of due) {
      delivered.add(key)
      receivers.add(to)
      handoff.receive({ kind: 'written', id, round: 0 }, to, now, step)
      carryOut()
    }
  }
  return { delivered, receivers, left: hints.size, tookMs: now.monoMs, inFlightMax }
}

test('handoff: a thousand small hints are delivered in each round trip to their owner', () => {
  const { delivered, tookMs, inFlightMax } = deliver(3_000, 10)
  expect(delivered.size).toBe(3_000)
  expect(tookMs).toBeLessThanOrEqual(4 * ROUND_TRIP_MS)
  expect(inFlightMax).toBeGreaterThan(1_000)
})

test('handoff: large hints fill the largest window on a link without a limit, and no more', () => {
  const { delivered, inFlightMax } = deliver(100, 128 * 1_024)
  expect(delivered.size).toBe(100)
  expect(inFlightMax).toBe(32)
})

test('handoff: hints for a member that was removed go to who has the keys now', () => {
  expect(deliver(100, 10)).toMatchObject({ receivers: new Set([OWNER]), left: 0 })
  const toHeir = deliver(100, 10, [HEIR])
  expect(toHeir).toMatchObject({ receivers: new Set([HEIR]), left: 0 })
  expect(toHeir.delivered.size).toBe(100)
  // This replica has them already: it only forgets that they are hints.
  expect(deliver(100, 10, [HEIR, LOCAL])).toMatchObject({ receivers: new Set(), left: 0 })
  // The keyspace is not known here yet.
  expect(deliver(100, 10, [])).toMatchObject({ receivers: new Set(), left: 100 })
})
