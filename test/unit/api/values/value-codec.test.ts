/** Application values as bytes: plain data and more comes back, and nothing leaks into prototypes. */
import { isDeepStrictEqual } from 'node:util'
import { runInNewContext, runInThisContext } from 'node:vm'
import * as fc from 'fast-check'
import { Packr } from 'msgpackr'
import { describe, expect, test } from 'vitest'
import { decodeValue, encodeValue } from '../../../../src/api/values/value-codec.ts'
import { holds } from '../../../support/property.ts'
import { matching } from '../../core/matching.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const ROOM = 1_000_000

/** What the codec has been from the beginning: it has to read all that is written, and all that it wrote is read. */
const original = new Packr({ useRecords: false, moreTypes: true, mapsAsObjects: true, copyBuffers: true })

test('any JSON: comes back as it was, and its bytes are those that were always written', async () => {
  await holds(
    fc.property(fc.json(), (text) => {
      const value: unknown = JSON.parse(text)
      const bytes = encodeValue(value, ROOM)
      expect(isDeepStrictEqual(decodeValue(bytes), value)).toBe(true)
      if (!/__proto__|-0/.test(text)) expect(Buffer.from(bytes)).toEqual(Buffer.from(original.pack(value)))
    }),
    { numRuns: 500 },
  )
})

const names = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary' }),
  fc.constantFrom('__proto__', '__proto_', 'toJSON', '1'),
)

test('anything: comes back as it was or is refused with a code, and older readers can read it', async () => {
  const anything = fc.anything({
    key: names,
    values: [
      fc.string({ unit: 'binary', maxLength: 90 }),
      fc.double(),
      fc.integer(),
      fc.bigInt(),
      fc.boolean(),
      fc.constant(null),
    ],
    maxDepth: 3,
    withBigInt: true,
    withDate: true,
    withMap: true,
    withNullPrototype: true,
    withSet: true,
    withSparseArray: true,
    withTypedArray: true,
  })
  let stored = 0
  await holds(
    fc.property(fc.oneof(anything, fc.anything({ withBoxedValues: true, withObjectString: true })), (value) => {
      let bytes: Uint8Array
      try {
        bytes = encodeValue(value, ROOM)
      } catch (error) {
        expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
        return
      }
      stored++
      expect(isDeepStrictEqual(decodeValue(bytes), value)).toBe(true)
      expect(() => void original.unpack(bytes)).not.toThrow()
    }),
    { numRuns: 2_000 },
  )
  expect(stored).toBeGreaterThan(1_000)
})

class Point {
  readonly x = 1
  readonly inner = [2]
}

class ReadRegisterOk {
  toJSON(): object {
    return { a: 1 }
  }
}

const nested = (levels: number): unknown => {
  let value: unknown = 1
  for (let i = 0; i < levels; i++) value = i % 2 === 0 ? [value] : { a: value }
  return value
}

describe('what comes back as it was', () => {
  test.for([
    ['a Map by text', new Map([['a', 1]])],
    [
      'a Map by number, in its order',
      new Map([
        [2, 'b'],
        [1, 'a'],
      ]),
    ],
    ['a Map by date', new Map([[new Date(0), 1.19]])],
    ['a Map by object, in a Map', new Map([['a', new Map([[{ b: 1 }, [new Map()]]])]])],
    ['a Map of 70,000', new Map(Array.from({ length: 70_000 }, (_, i) => [i, null]))],
    ['an object of 70,000 fields', Object.fromEntries(Array.from({ length: 70_000 }, (_, i) => [`k${i}`, null]))],
    ['minus zero, and what is in reach of it', [-0, 0, { a: -0 }, new Map([[1, -0]])]],
    ['numbers that are none', [NaN, Infinity, -Infinity]],
    ['undefined in an array and an object', [undefined, { a: undefined }]],
    ['an array with holes', [, 1, , undefined, ,]], // oxlint-disable-line no-sparse-arrays
    ['a big integer', [2n ** 70n, -(2n ** 640n), 1n, -1n, 2n ** 64n - 1n]],
    ['dates', [new Date(0), new Date(-1), new Date(1_700_000_000_123), new Date(8.64e15), new Date(-8.64e15)]],
    [
      'bytes of all kinds',
      [Buffer.from('a'), new Uint8Array([1]), new ArrayBuffer(3), new DataView(new ArrayBuffer(2))],
    ],
    ['numbers in typed arrays', [new Float64Array([1.5, -0]), new BigUint64Array([1n]), new Uint8ClampedArray([9])]],
    ['an own field __proto__', JSON.parse('{"__proto__":{"a":1},"__proto_":2,"b":[3]}')],
    ['an object without a prototype', Object.assign(Object.create(null), { a: Object.create(null) as object })],
    ['an error, and its cause', [new TypeError('no'), new Error('why', { cause: new Map([[1, 2]]) })]],
    ['an expression', /a+/giu],
    [
      'a getter',
      {
        get a() {
          return 1
        },
      },
    ],
    ['the same part twice', ((part) => [part, part])({ a: 1 })],
    [
      'texts of every length',
      Array.from({ length: 300 }, (_, i) => ['x'.repeat(i), 'é'.repeat(i), '漢'.repeat(i), '😀'.repeat(i)]),
    ],
    ['long texts', ['é'.repeat(40_000), 'x'.repeat(70_000), `\uFEFF${'x'.repeat(100)}`, '\uFFFD'.repeat(100)]],
    ['fields that are named like methods', { constructor: 'x', toJSON: 5, hasOwnProperty: 1 }],
    ['1,000 levels', nested(1_000)],
  ] as const)('%s', ([, value]) => {
    expect(isDeepStrictEqual(decodeValue(encodeValue(value, 4 * ROOM)), value)).toBe(true)
  })

  test('an object of a class: its fields come back, in a plain object', () => {
    const values = [
      new Point(),
      new ReadRegisterOk(),
      runInNewContext('({ a: [1] })'),
      class extends Array {}.from([1, 2]),
    ]
    const back = [{ x: 1, inner: [2] }, { a: 1 }, { a: [1] }, [1, 2]]
    expect(isDeepStrictEqual(decodeValue(encodeValue(values, ROOM)), back)).toBe(true)
  })

  test('a value whose getter writes another value: neither disturbs the other', () => {
    let inner: Uint8Array | undefined
    const value = {
      before: 'x',
      get at() {
        inner = encodeValue(['inner'], ROOM)
        return 1
      },
      after: 'y',
    }
    expect(decodeValue(encodeValue(value, ROOM))).toEqual({ before: 'x', at: 1, after: 'y' })
    expect(decodeValue(inner as Uint8Array)).toEqual(['inner'])
  })
})

test.for([
  'new Map([[new Date(5), new Set([/a/gi, null])]])',
  '[new ArrayBuffer(3), new Uint8Array([1, 2]), new BigInt64Array([1n]), new DataView(new ArrayBuffer(2), 1)]',
  "[new TypeError('x', { cause: new Error('y') }), new URIError('z')]",
])('%s of another realm: comes back as that of this one', (source) => {
  const back = decodeValue(encodeValue(runInNewContext(source), ROOM))
  expect(isDeepStrictEqual(back, runInThisContext(source))).toBe(true)
})

describe('what was stored before', () => {
  test.for([
    ['a Map by text', new Map([['a', 1]]), { a: 1 }],
    ['a Map by number', new Map([[1, 'a']]), { 1: 'a' }],
    ['an invalid date', { at: new Date(NaN) }, { at: new Date(NaN) }],
    ['minus zero', [-0], [0]],
  ] as const)('%s: is read as it was then', ([, value, back]) => {
    expect(decodeValue(original.pack(value))).toEqual(back)
  })
})

test('what is new: older readers get something simpler', () => {
  const value = {
    byText: new Map([['a', -0]]),
    byDate: new Map([[new Date(0), 1]]),
    bare: Object.create(null) as object,
  }
  const read: unknown = original.unpack(encodeValue([value, , 1], ROOM)) // oxlint-disable-line no-sparse-arrays
  expect(read).toEqual([{ byText: { a: -0 }, byDate: [[new Date(0), 1]], bare: {} }, undefined, 1])
})

test('bytes that are no value: are refused with a code, and the next ones are read', () => {
  const byDate = original.pack(new Map([[new Date(0), 1]]))
  for (const bytes of [byDate, Buffer.of(0xc7), Buffer.of(0x91), Buffer.of(0xd6, 0x62, 0, 0, 0, 99), Buffer.alloc(0)]) {
    expect(() => decodeValue(bytes)).toThrow(
      expect.objectContaining({ code: 'QUORATE_STORAGE', message: matching(/cannot be decoded/) }),
    )
    expect(decodeValue(encodeValue({ a: 1 }, ROOM))).toEqual({ a: 1 })
  }
})

test('each value stands alone: bytes of one do not need those of another', () => {
  const record = { name: 'n', address: { street: 's' } }
  const first = encodeValue(record, ROOM)
  const second = encodeValue(record, ROOM)
  expect(Buffer.from(second)).toEqual(Buffer.from(first))
  expect(decodeValue(second)).toEqual(record)
})

test('encoded bytes: stay as they are while others are encoded', () => {
  const first = encodeValue('first', ROOM)
  const before = Buffer.from(first).toString('hex')
  for (let i = 0; i < 10_000; i++) encodeValue(`another ${i}`, ROOM)
  expect(Buffer.from(first).toString('hex')).toBe(before)
})

describe('what cannot be stored', () => {
  test.for([
    ['undefined', undefined],
    ['a function', (): number => 1],
    ['a symbol', Symbol('s')],
  ] as const)('%s: is refused', ([, value]) => {
    expect(() => encodeValue(value, ROOM)).toThrow(
      expect.objectContaining({ code: 'QUORATE_INVALID_OPTION', message: matching(/^a value is/) }),
    )
  })

  const circular: Record<string, unknown> = {}
  circular['self'] = [circular]

  test.for([
    ['a promise', Promise.resolve(1), /^the value is a promise: await it first/],
    ['a function in an object', { total: () => 1 }, /^value.total is a function: leave it out/],
    ['a symbol in an array', { a: [Symbol('s')] }, /^value.a\[0\] is a symbol: leave it out/],
    ['a field named by a symbol', [{ [Symbol('s')]: 1 }], /^value\[0\] is .* named by a symbol: use a text/],
    ['a WeakMap', new WeakMap(), /state outside its fields \(WeakMap\)/],
    ['a boxed number', { a: Object(1) as unknown }, /^value.a is .*store its valueOf\(\)/],
    ['half of a surrogate pair', 'a\uD800', /half of a surrogate pair/],
    ['half of a pair in a long text', `${'漢'.repeat(100)}\uDC00`, /half of a surrogate pair/],
    ['half of a pair in the name of a field', { '\uD800': 1 }, /half of a surrogate pair/],
    ['half of a pair in an expression', new RegExp('\uD800'), /half of a surrogate pair/],
    ['an invalid date', { at: new Date(NaN) }, /^value.at is an invalid date: use null/],
    ['an object that holds itself', circular, /contains itself: value.self\[0\]/],
    ['1,001 levels', nested(1_001), /nested deeper than 1000 levels/],
    ['100,000 levels', nested(100_000), /nested deeper than 1000 levels/],
    ['a URL', new URL('http://a'), /state outside its fields \(URL\)/],
    ['parameters of a URL', new URLSearchParams('a=1'), /state outside its fields \(URLSearchParams\)/],
    ['a class of Map of another realm', runInNewContext('new (class extends Map {})()'), /store a plain copy/],
    [
      'a Map of another realm with a field',
      runInNewContext('Object.assign(new Map(), { a: 1 })'),
      /store a plain copy/,
    ],
    ['a class of Map', new (class extends Map {})(), /store a plain copy/],
    [
      'an error with fields',
      Object.assign(new Error('no'), { code: 'ENOENT' }),
      /store a plain object with what you need/,
    ],
    [
      'an error whose message is no text',
      Object.assign(new Error('no'), { message: { code: 7 } }),
      /store a plain object with what you need/,
    ],
    ['an expression under way', Object.assign(/a/g, { lastIndex: 1 }), /set it to 0/],
    ['what match() gave', 'abc'.match(/b/), /store a copy made with slice\(\)/],
    [
      'the arguments of a function',
      (function () {
        return arguments
      })(),
      /state outside its fields \(Arguments\)/,
    ],
  ] as const)('%s: is refused, with what to do', ([, value, message]) => {
    expect(() => encodeValue(value, ROOM)).toThrow(
      expect.objectContaining({ code: 'QUORATE_INVALID_OPTION', message: matching(message) }),
    )
  })

  let shared: unknown = 'x'
  for (let i = 0; i < 60; i++) shared = [shared, shared]

  test.for([
    ['a text of half a gigabyte', 'x'.repeat(2 ** 29 - 24)],
    ['an array of four billion holes', Object.assign([], { length: 2 ** 32 - 1 })],
    ['an integer of a hundred million bits', 1n << 100_000_000n],
    ['bytes', new Uint8Array(ROOM + 1)],
    ['a part that is there 2 to the 60th times', shared],
  ] as const)('%s: is over the limit before it is encoded', ([, value]) => {
    const before = process.memoryUsage().arrayBuffers
    expect(() => encodeValue(value, ROOM)).toThrow(
      expect.objectContaining({ code: 'QUORATE_LIMIT', message: matching(/raise valueBytesMax/) }),
    )
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(16 * ROOM)
  })

  test('what throws when it is looked at: is refused, with the cause', () => {
    const cause = new Error('look away')
    const value = {
      get field(): never {
        throw cause
      },
    }
    expect(() => encodeValue(value, ROOM)).toThrow(expect.objectContaining({ code: 'QUORATE_INVALID_OPTION', cause }))
  })

  test('one byte too many: is over the limit, one less is not', () => {
    const size = encodeValue('x'.repeat(100), ROOM).length
    expect(encodeValue('x'.repeat(100), size)).toHaveLength(size)
    expect(() => encodeValue('x'.repeat(101), size)).toThrow(
      expect.objectContaining({ code: 'QUORATE_LIMIT', message: matching(/raise valueBytesMax/) }),
    )
  })
})

describe('prototypes', () => {
  test('own fields named like them: change no prototype, there or here', () => {
    const value: unknown = JSON.parse('{"__proto__":{"polluted":1},"constructor":{"prototype":{"polluted":1}},"a":1}')
    const back = decodeValue(encodeValue(value, ROOM)) as Record<string, unknown>
    expect(back['a']).toBe(1)
    expect(({} as Record<string, unknown>)['polluted']).toBeUndefined()
    expect(back['polluted']).toBeUndefined()
    expect(Object.getPrototypeOf(back)).toBe(Object.prototype)
  })

  test('bytes from outside that set one: change no prototype', () => {
    // { "__proto__": { "polluted": 1 } } in MessagePack.
    const bytes = Buffer.concat([
      Buffer.of(0x81, 0xa9),
      Buffer.from('__proto__'),
      Buffer.of(0x81, 0xa8),
      Buffer.from('polluted'),
      Buffer.of(1),
    ])
    const back = decodeValue(bytes) as Record<string, unknown>
    expect(back['polluted']).toBeUndefined()
    expect(({} as Record<string, unknown>)['polluted']).toBeUndefined()
  })
})
