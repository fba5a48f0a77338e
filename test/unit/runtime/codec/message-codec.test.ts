/** Messages as bytes: what is written is read back, and nothing else is. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import type { CausalContext } from '../../../../src/core/model/records/causal-context.ts'
import type { Answer, Request } from '../../../../src/core/protocol/message.ts'
import type { DottedRecord, StoredRecord } from '../../../../src/core/model/records/record.ts'
import { ByteReader, ByteWriter, Malformed } from '../../../../src/runtime/codec/bytes.ts'
import {
  readAnswer,
  readFrameHead,
  readRequest,
  writeFrameHead,
  writeMessage,
  type MessageLimits,
  type WireMessage,
} from '../../../../src/runtime/codec/message-codec.ts'
import { holds } from '../../../support/property.ts'
import { anyAnswer, anyMessage, anyRequest } from './any-message.ts'
import { KNOWN_BYTES } from './known-bytes.ts'
import { flawOf } from './sound.ts'
import { matching } from '../../core/matching.ts'
import { SEARCH } from '../../../support/effort.ts'

const LIMITS: MessageLimits = { keyBytesMax: 64, valueBytesMax: 64, entriesMax: 32, pageEntriesMax: 64 }
/** How many kinds of messages travel. */
const KINDS = 102
const ANSWERS: ReadonlySet<string> = new Set([
  'read-answers',
  'read-answer',
  'written',
  'assigned',
  'promised',
  'accepted',
  'preempted',
  'update-promised',
  'update-accepted',
  'update-declined',
  'read-register-ok',
  'scan-page',
  'live-page',
  'keys-read',
  'collections-known',
  'watched',
  'opened',
  'dropped',
  'revised',
  'enumerated',
  'refused',
  'pong',
  'refusing',
  'clock',
  'running',
  'granted',
  'addresses',
  'replacements',
  'replaced',
  'layout',
  'reconfigured',
  'proposed',
  'surveyed',
  'recalled',
  'yielded',
  'members',
  'admitted',
  'agreed',
  'offered',
  'set-aside-report',
  'reported',
  'sampled',
  'unwatched',
  'compared',
  'differing',
  'transferred',
  'declined',
  'announced',
  'outdated',
  'voter-response',
  'submitted',
])

function bytesOf(message: WireMessage): Buffer {
  const writer = new ByteWriter(16)
  writeMessage(writer, message)
  return writer.take()
}

/** Reads one message, and everything of it. */
function parse(bytes: Uint8Array, side: 'request' | 'answer', limits = LIMITS): WireMessage {
  const reader = new ByteReader(bytes)
  const message = side === 'request' ? readRequest(reader, limits) : readAnswer(reader, limits)
  expect(reader.done).toBe(true)
  return message
}

function sideOf(message: WireMessage): 'request' | 'answer' {
  return ANSWERS.has(message.kind) ? 'answer' : 'request'
}

/** Values come back as views of the frame: compared by their bytes. */
function plain(message: WireMessage): unknown {
  return JSON.parse(
    JSON.stringify(message, (_, field: unknown) => {
      if (typeof field === 'bigint') return `set ${field}`
      if (field instanceof Uint8Array) return `bytes ${Buffer.from(field).toString('hex')}`
      return isBufferJson(field) ? `bytes ${Buffer.from(field.data).toString('hex')}` : field
    }),
  )
}

function isBufferJson(field: unknown): field is { data: number[] } {
  return typeof field === 'object' && field !== null && 'type' in field && field.type === 'Buffer'
}

describe('round trips', () => {
  test('any request and any answer: come back as they were', SEARCH, async () => {
    const seen = new Map<string, number>()
    await holds(
      fc.property(anyMessage, (message) => {
        seen.set(message.kind, (seen.get(message.kind) ?? 0) + 1)
        const back = parse(bytesOf(message), sideOf(message))
        expect(plain(back)).toEqual(plain(message))
        expect(bytesOf(back)).toEqual(bytesOf(message))
        expect(flawOf(back, LIMITS)).toBeUndefined()
      }),
      { numRuns: 7_000 },
    )
    expect(seen.size).toBe(KINDS)
    for (const [kind, times] of seen) expect(times, kind).toBeGreaterThan(30)
  })

  test('many messages behind each other: come back in order, with nothing between them', async () => {
    const some = fc.oneof(
      fc.tuple(fc.constant('request' as const), fc.array(anyRequest, { maxLength: 6 })),
      fc.tuple(fc.constant('answer' as const), fc.array(anyAnswer, { maxLength: 6 })),
    )
    await holds(
      fc.property(some, fc.maxSafeNat(), ([side, messages], epoch) => {
        const writer = new ByteWriter(8)
        writeFrameHead(writer, epoch)
        for (const message of messages) writeMessage(writer, message)
        const reader = new ByteReader(writer.view())
        readFrameHead(reader, epoch)
        const back: WireMessage[] = []
        while (!reader.done) back.push(side === 'request' ? readRequest(reader, LIMITS) : readAnswer(reader, LIMITS))
        expect(back.map(plain)).toEqual(messages.map(plain))
      }),
      { numRuns: 300 },
    )
  })
})

describe('known bytes: a change here makes running clusters refuse each other', () => {
  test.for(KNOWN_BYTES)('%o', ([message, hex]) => {
    const bytes = Buffer.from(hex.replaceAll(' ', ''), 'hex')
    expect(bytesOf(message).toString('hex')).toBe(bytes.toString('hex'))
    expect(plain(parse(bytes, sideOf(message)))).toEqual(plain(message))
  })

  test('each kind of message is among them', () => {
    expect(new Set(KNOWN_BYTES.map(([{ kind }]) => kind)).size).toBe(KINDS)
  })

  test.for(['65', '66', '69', '6a'])('the number 0x%s, of a message of 0.2.0: means nothing else', (kind) => {
    for (const side of ['request', 'answer'] as const)
      expect(() => parse(Buffer.from(`${kind}000000000000f03f`, 'hex'), side)).toThrow(Malformed)
  })

  test('the head of a frame: its version and the epoch', () => {
    const writer = new ByteWriter()
    writeFrameHead(writer, 1)
    expect(writer.view().toString('hex')).toBe('01000000000000f03f')
  })
})

describe('what is refused', () => {
  test.for([
    ['another version', [2, 0, 0, 0, 0, 0, 0, 0xf0, 0x3f], 'unknown frame version 2'],
    ['another epoch', [1, 0, 0, 0, 0, 0, 0, 0, 0x40], 'the frame is from another epoch'],
    ['an epoch that is no whole number', [1, 0, 0, 0, 0, 0, 0, 0xf8, 0x7f], 'a number is not a whole number'],
    ['nothing', [], 'the message ends in the middle of a field'],
  ] as const)('a frame with %s', ([, bytes, message]) => {
    expect(() => {
      readFrameHead(new ByteReader(Uint8Array.from(bytes)), 1)
    }).toThrow(new Malformed(message))
  })

  test('a request where answers are expected, and the other way round', () => {
    const request: Request = { kind: 'ping', sentAt: 1 }
    const answer: Answer = { kind: 'pong', sentAt: 1, clock: 1, incarnation: 1, run: 1 }
    expect(() => parse(bytesOf(request), 'answer')).toThrow(
      new Malformed('received a request where a response was expected'),
    )
    expect(() => parse(bytesOf(answer), 'request')).toThrow(
      new Malformed('received a response where a request was expected'),
    )
  })

  test.for([0, 15, 17, 20, 254, 255])('kind %d: is no message', (kind) => {
    const bytes = Buffer.alloc(64)
    bytes[0] = kind
    expect(() => parse(bytes, kind % 2 === 0 ? 'answer' : 'request')).toThrow(
      new Malformed(`unknown kind of message: ${kind}`),
    )
  })

  test('any message cut anywhere: is malformed', async () => {
    await holds(
      fc.property(anyMessage, (message) => {
        const bytes = bytesOf(message)
        for (let length = 0; length < bytes.length; length++) {
          expect(() => parse(bytes.subarray(0, length), sideOf(message))).toThrow(Malformed)
        }
      }),
      { numRuns: 300 },
    )
  })
})

describe('elections that cannot be', () => {
  const asked = { id: 1, round: 0, group: 'g', proposer: 2, generation: 3, holder: 'h', leaseMs: 4 } as const
  const response = {
    kind: 'voter-response',
    id: 1,
    round: 0,
    granted: true,
    generation: 3,
    leftMs: 0,
    led: undefined,
  } as const
  test.for<[string, WireMessage]>([
    ['no group', { kind: 'ask-leader', id: 1, round: 0, group: '' }],
    ['generation 0', { kind: 'vote', ...asked, generation: 0 }],
    ['a generation beyond all', { kind: 'vote', ...asked, generation: 2 ** 52 + 2 }],
    ['a generation with a fraction', { kind: 'vote', ...asked, generation: 1.5 }],
    ['no proposer', { kind: 'vote', ...asked, proposer: 0 }],
    ['no holder', { kind: 'vote', ...asked, holder: '' }],
    ['no lease', { kind: 'renew', ...asked, leaseMs: 0, acts: true }],
    ['a lease without end', { kind: 'renew', ...asked, leaseMs: Infinity, acts: true }],
    ['a lease that is no number', { kind: 'renew', ...asked, leaseMs: Number.NaN, acts: true }],
    ['a rest below zero', { ...response, leftMs: -1 }],
    ['a ruling beyond all generations', { ...response, generation: 2 ** 53 - 1 }],
  ])('%s: is malformed', ([, message]) => {
    expect(() => parse(bytesOf(message), sideOf(message))).toThrow(Malformed)
  })
})

describe('limits', () => {
  const head = { id: 1, round: 0, keyspace: 1 } as const
  const record = { kind: 'lww', op: 1, at: 1, value: new Uint8Array(64) } as const
  const context = { vector: [1, 40], cloud: [] }
  const siblings = Array.from({ length: 33 }, (_, i) => ({ actor: 1, counter: i + 1, op: i + 1, at: 1, value: null }))
  const countUp = Array.from({ length: 66 }, (_, i) => i + 1)

  const read = (key: string): WireMessage => ({ kind: 'read', ...head, key, digest: true })
  const write = (written: StoredRecord): WireMessage => ({
    kind: 'write',
    asOf: 0,
    repairs: false,
    ...head,
    key: 'k',
    record: written,
  })
  const dotted = (other: Partial<DottedRecord>): WireMessage =>
    write({ kind: 'dotted', context, siblings: [], replaced: [], ...other })
  const assign = (seen: CausalContext, value: Uint8Array | null = null): WireMessage => ({
    kind: 'assign',
    ...head,
    key: 'k',
    incarnation: 1,
    run: 1,
    op: 1,
    at: 1,
    context: seen,
    value,
    again: false,
  })
  const scan = (prefix: string, limit: number): WireMessage => ({ kind: 'scan', ...head, prefix, after: '', limit })
  const page = (keys: readonly string[]): WireMessage => {
    const entries = keys.map((key) => ({ keyspace: 1, key, record }))
    return { kind: 'scan-page', id: 1, round: 0, entries, done: true }
  }

  test.for([
    ['a key of 65 bytes', read('k'.repeat(65)), 'a text of 65 bytes'],
    ['a key of 22 characters in 66 bytes', read('漢'.repeat(22)), 'a text of 66 bytes'],
    ['an empty key', read(''), 'a key is empty'],
    ['an empty key in a page', page(['']), 'a key is empty'],
    ['a prefix of 65 bytes', scan('k'.repeat(65), 1), 'a text of 65 bytes'],
    ['a page of no records asked for', scan('', 0), 'a page of 0 records'],
    ['a page of 65 records asked for', scan('', 65), 'a page of 65 records'],
    ['a page of 65 records', page(countUp.slice(0, 65).map(String)), 'a page of 65 records'],
    ['a value of 65 bytes', write({ ...record, value: new Uint8Array(65) }), '65 bytes are over the limit of 64'],
    ['a value of 65 bytes in an assign', assign(context, new Uint8Array(65)), '65 bytes are over the limit of 64'],
    ['33 siblings', dotted({ siblings }), '33 siblings'],
    ['33 actors', assign({ vector: countUp, cloud: [] }), 'a list of 66 numbers'],
    ['33 single dots', assign({ vector: [], cloud: countUp }), 'a list of 66 numbers'],
    ['half a pair', assign({ vector: [1, 2, 3], cloud: [] }), 'a list of 3 numbers'],
  ] as const)('%s: is over it', ([, message, why]) => {
    expect(() => parse(bytesOf(message), sideOf(message))).toThrow(
      expect.objectContaining({ name: 'Malformed', message: matching(why) }),
    )
  })

  test.for([
    ['a key of 64 bytes', read('k'.repeat(64))],
    ['a prefix of 64 bytes', scan('k'.repeat(64), 1)],
    ['a value of 64 bytes', write(record)],
    ['32 siblings', dotted({ siblings: siblings.slice(1) })],
    ['a page of 64 records', page(countUp.slice(0, 64).map(String))],
    ['a page of 64 records asked for', scan('', 64)],
  ] as const)('%s: is within it', ([, message]) => {
    expect(parse(bytesOf(message), sideOf(message)).kind).toBe(message.kind)
  })

  test('a claim of many bytes: is refused before anything is set aside for them', () => {
    const bytes = bytesOf(write(record))
    bytes.writeUInt32LE(0xffff_ffff, bytes.length - 64 - 4)
    expect(() => parse(bytes, 'request')).toThrow(new Malformed('4294967295 bytes are over the limit of 64'))
    const wide = { ...LIMITS, valueBytesMax: 2 ** 32 }
    expect(() => parse(bytes, 'request', wide)).toThrow(new Malformed('the message ends in the middle of a field'))
  })
})

describe('what no quorate writes', () => {
  const head = { id: 1, round: 0, keyspace: 1 } as const
  const sibling = (actor: number, counter: number): object => ({ actor, counter, op: 1, at: 1, value: null })
  const write = (record: object): WireMessage =>
    ({ kind: 'write', asOf: 0, repairs: false, ...head, key: 'k', record }) as unknown as WireMessage
  const dotted = (vector: number[], siblings: object[]): WireMessage =>
    write({ kind: 'dotted', context: { vector, cloud: [] }, siblings, replaced: [] })
  const pong = { kind: 'pong', sentAt: 1, clock: 1, incarnation: 1, run: 1 } as const
  const assign = {
    kind: 'assign',
    ...head,
    key: 'k',
    incarnation: 1,
    run: 1,
    op: 1,
    at: 1,
    context: { vector: [], cloud: [] },
    value: null,
    again: false,
  } as const
  const sent = { kind: 'read', ...head, key: 'k', digest: true } as const

  test.for([
    ['a sibling that the context has not seen', dotted([1, 1], [sibling(1, 2)])],
    ['a sibling with counter 0', dotted([1, 1], [sibling(1, 0)])],
    ['siblings out of order', dotted([1, 2], [sibling(1, 2), sibling(1, 1)])],
    ['actors out of order', dotted([1, 1, 2, 1], [sibling(2, 1), sibling(1, 1)])],
    ['a sibling twice', dotted([1, 1], [sibling(1, 1), sibling(1, 1)])],
    ['a negative number', write({ kind: 'lww', op: -1, at: 1, value: null })],
    ['a fraction', write({ kind: 'lww', op: 1.5, at: 1, value: null })],
    ['no number', write({ kind: 'lww', op: NaN, at: 1, value: null })],
    ['a number beyond what is exact', write({ kind: 'lww', op: 1, at: 2 ** 53, value: null })],
    ['an id that is infinite', { ...sent, id: Infinity }],
    ['a ping at no time', { kind: 'ping', sentAt: NaN }],
    ['a ping at an infinite time', { kind: 'ping', sentAt: Infinity }],
    ['a pong at no time', { ...pong, sentAt: NaN }],
    ['a hint for an index that no member has', { ...write({ kind: 'lww', op: 1, at: 1, value: null }), owner: 128 }],
    ['a write as of no time', { ...write({ kind: 'lww', op: 1, at: 1, value: null }), asOf: -1 }],
    ['a pong of no clock', { ...pong, clock: 0.5 }],
    ['an agreement on no key', { kind: 'agree', id: 1, entries: [{ keyspace: 1, key: '', digest: 1 }] }],
    ['an agreement on half a digest', { kind: 'collect', id: 1, entries: [{ keyspace: 1, key: 'k', digest: 0.5 }] }],
    ['something held for less than nothing', { kind: 'agreed', id: 1, heldMs: [-2] }],
    ['something held for half a millisecond', { kind: 'agreed', id: 1, heldMs: [0.5] }],
    ['too much held', { kind: 'agreed', id: 1, heldMs: Array.from({ length: 513 }, () => 1) }],
    ['a pong of no incarnation', { ...pong, incarnation: NaN }],
    ['a pong of a negative run', { ...pong, run: -1 }],
    ['an assign for half an incarnation', { ...assign, incarnation: 0.5 }],
    ['an assign for a run beyond what is exact', { ...assign, run: 2 ** 53 }],
  ] as const)('%s: is malformed', ([, message]) => {
    expect(() => parse(bytesOf(message), sideOf(message))).toThrow(Malformed)
  })

  test('a flag that is neither 0 nor 1, a value that is neither there nor not, an unknown kind of record or refusal', () => {
    const spoil = (message: WireMessage, fromEnd: number, byte: number): void => {
      const bytes = bytesOf(message)
      bytes[bytes.length - fromEnd] = byte
      expect(() => parse(bytes, sideOf(message))).toThrow(Malformed)
    }
    spoil(sent, 1, 2)
    spoil(write({ kind: 'lww', op: 1, at: 1, value: null }), 1, 2)
    spoil(write({ kind: 'lww', op: 1, at: 1, value: null }), 18, 3)
    spoil({ kind: 'refused', id: 1, round: 0, code: 'clock-ahead', detail: '' }, 3, 200)
  })

  test.for([
    ['a lone byte of two', [0xc3]],
    ['a continuation without a beginning', [0x80]],
    ['an overlong slash', [0xc0, 0xaf]],
    ['half of a surrogate pair', [0xed, 0xa0, 0x80]],
    ['a code point beyond the last', [0xf4, 0x90, 0x80, 0x80]],
    ['a byte that never occurs', [0xff]],
  ] as const)('a key that is not UTF-8 (%s): is malformed', ([, units]) => {
    const bytes = bytesOf({ ...sent, key: 'k'.repeat(units.length) })
    bytes.set(units, bytes.length - 1 - units.length)
    expect(() => parse(bytes, 'request')).toThrow(new Malformed('a text is not UTF-8'))
  })

  test('the replacement character itself: is a character like any other', () => {
    expect(parse(bytesOf({ ...sent, key: 'a\ufffd' }), 'request')).toMatchObject({ key: 'a\ufffd' })
  })

  test('a keyspace definition that is none: is malformed', () => {
    const message: WireMessage = { kind: 'open', id: 1, round: 0, name: 'x', definition: undefined, confirmed: false }
    const bytes = bytesOf(message)
    const text = Buffer.from('["x","cp"]')
    const length = Buffer.alloc(2)
    length.writeUInt16LE(text.length)
    const spoiled = Buffer.concat([bytes.subarray(0, bytes.length - 3), length, text, Buffer.of(0)])
    expect(() => parse(spoiled, 'request')).toThrow(new Malformed('a keyspace definition is not valid'))
  })

  test('keys and names of prototypes: are text, and change nothing elsewhere', () => {
    for (const key of ['__proto__', 'constructor', 'prototype', 'toString']) {
      expect(parse(bytesOf({ ...sent, key }), 'request')).toMatchObject({ key })
      const open: WireMessage = { kind: 'open', id: 1, round: 0, name: key, definition: undefined, confirmed: true }
      expect(parse(bytesOf(open), 'request')).toMatchObject({ name: key })
    }
    expect(({} as Record<string, unknown>)['polluted']).toBeUndefined()
    expect(Object.keys(Object.prototype)).toEqual([])
  })

  test('contexts in any order, doubled, or with counters of 0: come out canonical', () => {
    const read = (vector: number[], cloud: number[] = []): unknown =>
      (parse(bytesOf({ ...assign, context: { vector, cloud } }), 'request') as Extract<WireMessage, { kind: 'assign' }>)
        .context
    expect(read([2, 1, 1, 5])).toEqual({ vector: [1, 5, 2, 1], cloud: [] })
    expect(read([1, 5, 1, 7])).toEqual({ vector: [1, 7], cloud: [] })
    expect(read([1, 0])).toEqual({ vector: [], cloud: [] })
    expect(read([1, 1], [1, 3, 1, 2])).toEqual({ vector: [1, 3], cloud: [] })
    expect(read([], [3, 2, 1, 4, 3, 2])).toEqual({ vector: [], cloud: [1, 4, 3, 2] })
  })
})

test('refusals: a detail that is too long is cut when it is written, and can be read', () => {
  const detail = '漢'.repeat(5_000)
  const back = parse(bytesOf({ kind: 'refused', id: 1, round: 0, code: 'overloaded', detail }), 'answer')
  expect(back).toMatchObject({ detail: '漢'.repeat(256) })
})
