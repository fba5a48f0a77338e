/** Frames: a message for several links is packed once, and what differs for each is put in. */
import { expect, test } from 'vitest'
import type { Message, Write } from '../../../../src/core/protocol/message.ts'
import { ByteReader } from '../../../../src/runtime/codec/bytes.ts'
import {
  isPackedAlike,
  readFrameHead,
  readRequest,
  type WireMessage,
} from '../../../../src/runtime/codec/message-codec.ts'
import { Outbox } from '../../../../src/runtime/links/outbox.ts'
import type { Link } from '../../../../src/runtime/transport/transport.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const EPOCH = 3
const LIMITS = { keyBytesMax: 100, valueBytesMax: 1_000, contextEntriesMax: 100, entriesMax: 100 }
const record = { kind: 'lww', op: 7, at: 8, by: 'a', value: Buffer.from('milk') } as const
const write: Write = { kind: 'write', id: 5, round: 1, keyspace: 9, key: 'k', record, asOf: 41, repairs: false }

interface Boxed {
  readonly outbox: Outbox
  readonly sent: () => WireMessage[]
  readonly sizes: () => number[]
}

function boxed(): Boxed {
  const frames: Uint8Array[] = []
  const send = (frame: Uint8Array): boolean => frames.push(Uint8Array.from(frame)) > 0
  const link = { send } as Partial<Link> as Link
  const sent = (): WireMessage[] =>
    frames.flatMap((frame) => {
      const reader = new ByteReader(frame)
      readFrameHead(reader, EPOCH)
      const messages: WireMessage[] = []
      while (!reader.done) messages.push(readRequest(reader, LIMITS as never))
      return messages
    })
  return { outbox: new Outbox(EPOCH, link), sent, sizes: () => frames.map(({ length }) => length) }
}

test('a write for two replicas: each gets its own clock, and all else is the same', () => {
  const [one, other] = [boxed(), boxed()]
  const later = { ...write, asOf: 99 }
  expect(isPackedAlike(later, write)).toBe(true)
  one.outbox.add({ kind: 'ping', sentAt: 1 })
  one.outbox.add(write)
  other.outbox.addAsIn(one.outbox, later)
  for (const { outbox } of [one, other]) outbox.flush()
  expect(one.sent()).toMatchObject([{ kind: 'ping' }, { kind: 'write', asOf: 41, key: 'k' }])
  expect(other.sent()).toMatchObject([
    { kind: 'write', asOf: 99, key: 'k', id: 5, keyspace: 9, record: { op: 7, at: 8 } },
  ])
})

test('other writes: are not packed alike', () => {
  const others: Message[] = [
    { ...write, id: 6 },
    { ...write, round: 2 },
    { ...write, key: 'l' },
    { ...write, owner: 1 },
    { ...write, record: { ...record } },
    { kind: 'ping', sentAt: 1 },
  ]
  for (const message of others) expect(isPackedAlike(message, write)).toBe(false)
})

test('a message that cannot be packed: is not sent, and the frame goes on', () => {
  const { outbox, sent } = boxed()
  expect(() => outbox.add({ ...write, record: undefined as never })).toThrow(TypeError)
  outbox.add({ kind: 'ping', sentAt: 1 })
  outbox.flush()
  expect(sent()).toMatchObject([{ kind: 'ping' }])
})

test('what was sent already: is packed anew', () => {
  const [one, other] = [boxed(), boxed()]
  one.outbox.add(write)
  one.outbox.flush()
  other.outbox.addAsIn(one.outbox, { ...write, asOf: 4 })
  other.outbox.flush()
  expect(other.sent()).toMatchObject([{ kind: 'write', asOf: 4 }])
})
