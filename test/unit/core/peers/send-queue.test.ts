/** The sender's side of a connection, over a modelled line: what passes what, how full the line gets, and how long its queue. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { Random } from '../../../../src/core/base/random.ts'
import { SendQueue, type Waiting } from '../../../../src/core/peers/send-queue.ts'
import { LANE, type Lane, type Review } from '../../../../src/core/protocol/lanes.ts'
import { numberIn, packSegment, Reassembly } from '../../../../src/runtime/transport/segments.ts'
import { holds } from '../../../support/property.ts'

interface Conditions {
  readonly mbit: number
  readonly roundTripMs: number
  readonly jitterMs?: number
  /** The receiver reads its socket only at this interval. */
  readonly turnMs?: number
}

class Line {
  nowMs = 0
  receivedBytes = 0
  /** The longest time that a segment has waited for the line. */
  queuedMsMax = 0
  readonly frames: Buffer[] = []
  readonly queue: SendQueue
  readonly #reassembly = new Reassembly(2 ** 24)
  readonly #underWay: { readonly atMs: number; readonly bytes: Buffer }[] = []

  constructor({ mbit, roundTripMs, jitterMs = 0, turnMs = 0.001 }: Conditions) {
    const random = new Random(1)
    let freeAtMs = 0
    this.queue = new SendQueue((segment) => {
      this.queuedMsMax = Math.max(this.queuedMsMax, freeAtMs - this.nowMs)
      freeAtMs = Math.max(freeAtMs, this.nowMs) + segment.bytes.length / (125 * mbit)
      const atMs = Math.ceil((freeAtMs + roundTripMs + jitterMs * random.fraction()) / turnMs) * turnMs
      this.#underWay.push({ atMs, bytes: packSegment(segment, 0) })
    })
  }

  /** The frame consists of its name. */
  send(name: number, lane: Lane, sizeBytes: number, waiting: Partial<Waiting> = {}): void {
    const bytes = Buffer.alloc(sizeBytes, name)
    const wait = (): Waiting => ({ review: () => 'send', left: () => {}, evicted: () => {}, ...waiting })
    this.queue.add(bytes, { lane, wait }, this.nowMs)
    bytes.fill(0)
  }

  /** Delivers the next segment. Returns false if there is none. */
  step(): boolean {
    const next = this.#underWay.shift()
    if (next === undefined) return false
    this.nowMs = Math.max(this.nowMs, next.atMs)
    this.receivedBytes += next.bytes.length
    const frame = this.#reassembly.add(next.bytes, this.nowMs)
    if (typeof frame === 'string') throw new Error(frame)
    if (frame !== undefined) this.frames.push(frame)
    this.queue.acknowledged(numberIn(next.bytes), this.nowMs)
    return true
  }

  /** The names of all frames, in the order of their arrival. */
  finish(): number[] {
    while (this.step());
    return this.frames.map((frame) => frame[0] as number)
  }
}

const NARROW = { mbit: 5, roundTripMs: 70 }

test('any frames: arrive whole, and none before an earlier one of its own or a more urgent lane', async () => {
  const anyFrame = fc.record({
    lane: fc.constantFrom(...Object.values(LANE)),
    sizeBytes: fc.constantFrom(1, 100, 16_384, 20_000, 150_000),
    steps: fc.nat(4),
  })
  await holds(
    fc.property(fc.array(anyFrame, { maxLength: 20, size: 'max' }), (frames) => {
      const line = new Line(NARROW)
      for (const [at, { lane, sizeBytes, steps }] of frames.entries()) {
        line.send(at + 1, lane, sizeBytes)
        for (let step = 0; step < steps; step++) line.step()
      }
      const order = line.finish()
      expect([order.length, line.queue.sizeBytes]).toEqual([frames.length, 0])
      for (const [at, { lane, sizeBytes }] of frames.entries()) {
        const place = order.indexOf(at + 1)
        expect(line.frames[place]?.equals(Buffer.alloc(sizeBytes, at + 1))).toBe(true)
        const passed = frames.filter((other, its) => its < at && other.lane <= lane && order.indexOf(its + 1) > place)
        expect(passed).toEqual([])
      }
    }),
  )
})

test('a heartbeat and a call pass a value, and the value passes a copy', () => {
  const line = new Line(NARROW)
  line.send(4, LANE.copies, 1_000_000)
  line.send(3, LANE.values, 1_000_000)
  line.send(1, LANE.control, 20)
  line.send(2, LANE.calls, 200)
  expect(line.finish()).toEqual([1, 2, 3, 4])
})

test('values that fill the line: leave a share to a copy', () => {
  const line = new Line(NARROW)
  line.send(1, LANE.copies, 300_000)
  for (let value = 0; value < 20; value++) line.send(2, LANE.values, 200_000)
  expect(line.finish().indexOf(1)).toBeLessThan(12)
})

describe('a frame that has waited', () => {
  test.each<[Review, number[]]>([
    ['send', [1, 2, 3]],
    ['later', [1, 3, 2]],
    ['drop', [1, 3]],
  ])('with the review %s: the order is %j', (review, order) => {
    const line = new Line(NARROW)
    let left = 0
    line.send(1, LANE.values, 300_000)
    line.send(2, LANE.values, 100_000, { review: () => review, left: () => left++ })
    line.send(3, LANE.values, 100_000)
    expect([line.finish(), left]).toEqual([order, 1])
  })

  test('and was put off: makes room, while a copy stays', () => {
    const line = new Line(NARROW)
    let evicted = 0
    line.send(1, LANE.copies, 300_000)
    line.send(2, LANE.values, 100_000, { review: () => 'later', evicted: () => evicted++ })
    line.send(3, LANE.copies, 100_000)
    line.queue.makeRoom(0, 0)
    expect([line.finish(), evicted]).toEqual([[1, 3], 1])
  })
})

test.each([
  { mbit: 1, roundTripMs: 70, share: 0.9, queuedMs: 600 },
  { mbit: 5, roundTripMs: 70, share: 0.9, queuedMs: 150 },
  { mbit: 10, roundTripMs: 600, share: 0.8, queuedMs: 300 },
  { mbit: 100, roundTripMs: 150, share: 0.8, queuedMs: 200 },
  { mbit: 20, roundTripMs: 70, jitterMs: 100, share: 0.6, queuedMs: 400 },
  { mbit: 20, roundTripMs: 150, jitterMs: 300, share: 0.4, queuedMs: 800 },
  { mbit: 100, roundTripMs: 1, turnMs: 150, share: 0.9, queuedMs: 1_000 },
])(
  'a full line of $mbit Mbit/s, $roundTripMs ms, jitter $jitterMs, turns $turnMs: is used, with a short queue',
  (row) => {
    const line = new Line(row)
    const runUntil = (endMs: number): void => {
      line.receivedBytes = line.queuedMsMax = 0
      while (line.nowMs < endMs) {
        while (line.queue.sizeBytes < 500_000) line.send(1, LANE.copies, 250_000)
        line.step()
        line.frames.length = 0
      }
    }
    runUntil(4_000)
    runUntil(20_000)
    expect(line.receivedBytes / (16_000 * 125 * row.mbit)).toBeGreaterThan(row.share)
    expect(line.queuedMsMax).toBeLessThan(row.queuedMs)
  },
)

test('segments that a proxy drops, doubles and reorders: give whole frames or none', async () => {
  const segments: Buffer[] = []
  const queue = new SendQueue((segment) => segments.push(packSegment(segment, 0)))
  const frames = [1, 2].map((name) => Buffer.from(Array.from({ length: 40_000 }, (_, at) => (name * at) % 251)))
  for (const frame of frames) queue.add(frame, { lane: LANE.calls }, 0)
  const joined = (order: readonly number[]): number[] => {
    const reassembly = new Reassembly(2 ** 24)
    const whole = order.flatMap((at) => reassembly.add(segments[at] as Buffer, 0) ?? [])
    return whole.map((bytes) => frames.findIndex((frame) => frame.equals(bytes as Buffer)))
  }
  expect(joined([7, 2, 2, 0, 5, 3, 6, 4, 1])).toEqual([1, 0])
  await holds(fc.property(fc.array(fc.nat(7), { minLength: 8 }), (order) => !joined(order).includes(-1)))
})

test('acknowledgements that a proxy has dropped: that of the next heartbeat opens the window', () => {
  const numbers: number[] = []
  const queue = new SendQueue(({ number }) => numbers.push(number))
  queue.add(Buffer.alloc(150_000), { lane: LANE.values }, 0)
  expect([queue.sizeBytes > 0, queue.bypasses(20, LANE.control)]).toEqual([true, false])
  queue.add(Buffer.alloc(20), { lane: LANE.control }, 500)
  queue.acknowledged(numbers.at(-1) as number, 501)
  expect(queue.sizeBytes).toBe(0)
})

const FIRST = { number: 0, frame: 0, offset: 0, lagMs: 0, callsLagMs: 0 }

test.each([
  ['too short', Buffer.of(255, 1, 0), 'malformed'],
  ['of no lane', packSegment({ ...FIRST, lane: 4 as Lane, bytes: Buffer.of(1), frameBytes: 1 }, 0), 'malformed'],
  ['longer than its frame', packSegment({ ...FIRST, lane: 1, bytes: Buffer.of(1, 2), frameBytes: 1 }, 0), 'malformed'],
  ['of too large a frame', packSegment({ ...FIRST, lane: 1, bytes: Buffer.of(1), frameBytes: 101 }, 0), 'tooLarge'],
])('a segment that is %s: is refused', (_, segment, problem) => {
  expect(new Reassembly(100).add(segment, 0)).toBe(problem)
})
