/** Writes for several replicas: packed once, in order, and each replica gets its own clock. */
import { expect, test } from 'vitest'
import type { Write } from '../../src/core/protocol/message.ts'
import type { Broadcast } from '../../src/core/protocol/step.ts'
import { Broadcasts } from '../../src/runtime/links/broadcasts.ts'
import { ByteReader } from '../../src/runtime/codec/bytes.ts'
import { readFrameHead, readRequest } from '../../src/runtime/codec/message-codec.ts'
import { FRAME_BYTES, Outbox } from '../../src/runtime/links/outbox.ts'
import type { Link } from '../../src/runtime/transport/transport.ts'

const EPOCH = 3
const LOCAL = 3
const LIMITS = { keyBytesMax: 100, valueBytesMax: 50_000, contextEntriesMax: 100, entriesMax: 100 }

class Bench {
  readonly #frames: Buffer[][] = [[], [], [], []]
  readonly outboxes = new Map(
    this.#frames.map((frames, index) => {
      const link: Partial<Link> = { send: (frame) => frames.push(Buffer.from(frame)) > 0 }
      return [index, new Outbox(EPOCH, link as Link)] as const
    }),
  )
  readonly broadcasts = new Broadcasts(this.outboxes, LOCAL)

  /** By replica, once all has left: key and clock of each write, in order. */
  sent(): (readonly [string, number])[][] {
    this.broadcasts.send()
    for (const outbox of this.outboxes.values()) outbox.flush()
    return this.#frames.map((frames) => frames.flatMap((frame) => [...writesIn(frame)]))
  }
}

function* writesIn(frame: Buffer): Generator<readonly [string, number], void> {
  const reader = new ByteReader(frame)
  readFrameHead(reader, EPOCH)
  while (!reader.done) {
    const { key, asOf } = readRequest(reader, LIMITS as never) as Write
    yield [key, asOf]
  }
}

function broadcast(key: string, to: readonly number[], value = 'milk', ageMs = 0): Broadcast {
  const record = { kind: 'lww', op: 7, at: 8, by: 'a', value: Buffer.from(value) } as const
  return {
    to,
    ageMs,
    messageTo: (receiver) => ({
      kind: 'write',
      id: 5,
      round: 0,
      keyspace: 9,
      key,
      record,
      asOf: 40 + receiver - ageMs,
      repairs: false,
    }),
  }
}

test('the same receivers in another order, others, and a replica in this process: each gets its writes in order', () => {
  const bench = new Bench()
  bench.broadcasts.add(broadcast('first', [0, 1, 2]))
  bench.broadcasts.add(broadcast('second', [2, 0, 1]))
  bench.broadcasts.add(broadcast('third', [1, LOCAL]))
  bench.broadcasts.add(broadcast('fourth', [0, 1, 2]))
  expect(bench.sent()).toEqual([
    [
      ['first', 40],
      ['second', 40],
      ['fourth', 40],
    ],
    [
      ['first', 41],
      ['second', 41],
      ['third', 41],
      ['fourth', 41],
    ],
    [
      ['first', 42],
      ['second', 42],
      ['fourth', 42],
    ],
    [],
  ])
})

test('more than a frame: leaves in several, and nothing is lost', () => {
  const bench = new Bench()
  const keys = Array.from({ length: 9 }, (_, i) => `key-${i}`)
  for (const key of keys) bench.broadcasts.add(broadcast(key, [0, 1], 'v'.repeat(FRAME_BYTES / 3)))
  expect(bench.sent().slice(0, 2)).toEqual([0, 1].map((index) => keys.map((key) => [key, 40 + index])))
})

test('a write that cannot be packed: throws, and the others leave', () => {
  const bench = new Bench()
  const broken: Broadcast = {
    to: [0, 1],
    ageMs: 0,
    messageTo: () => ({ ...broadcast('x', [0]).messageTo(0), key: undefined as never }),
  }
  bench.broadcasts.add(broadcast('before', [0, 1]))
  expect(() => bench.broadcasts.add(broken)).toThrow(TypeError)
  bench.broadcasts.add(broadcast('after', [0, 1]))
  expect(bench.sent()[1]).toEqual([
    ['before', 41],
    ['after', 41],
  ])
})

test('calls that began at different times: each write tells the clock of its own', () => {
  const bench = new Bench()
  for (const [i, ageMs] of [0, 0, 3, 3, 0].entries()) bench.broadcasts.add(broadcast(`${i}`, [0], 'milk', ageMs))
  expect(bench.sent()[0]).toEqual([0, 0, 3, 3, 0].map((ageMs, i) => [`${i}`, 40 - ageMs]))
})
