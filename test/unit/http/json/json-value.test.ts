/**
 * JSON that is given: nothing in it gets lost without a word.
 */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseValue } from '../../../../src/http/json/json-value.ts'
import { matching } from '../../core/matching.ts'
import { holds } from '../../../support/property.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

test('any JSON: is what JSON.parse makes of it', async () => {
  await holds(
    fc.property(fc.json(), fc.constantFrom(undefined, 2), (text, space) => {
      const value: unknown = JSON.parse(text)
      expect(parseValue(JSON.stringify(value, undefined, space))).toEqual(value)
    }),
    { numRuns: 300 },
  )
})

test('any double: is taken as programs write it, in the shortest way or with 17 digits', async () => {
  await holds(
    fc.property(fc.double({ noNaN: true, noDefaultInfinity: true }), (number) => {
      expect(parseValue(JSON.stringify(number))).toBe(number === 0 ? 0 : number)
      if (!Number.isInteger(number)) expect(parseValue(number.toPrecision(17))).toBe(number)
      if (!Number.isInteger(number)) expect(parseValue(number.toExponential())).toBe(number)
    }),
    { numRuns: 500 },
  )
})

test('any integer: is printed as it was given, or is refused', async () => {
  await holds(
    fc.property(fc.bigInt({ min: -(2n ** 80n), max: 2n ** 80n }), (integer) => {
      let text: string
      try {
        text = JSON.stringify(parseValue(String(integer)))
      } catch (error) {
        expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
        expect(Number.isSafeInteger(Number(integer))).toBe(false)
        return
      }
      expect(BigInt(Number(text)) === integer && BigInt(text.includes('e') ? Number(text) : text) === integer).toBe(
        true,
      )
    }),
    { numRuns: 500 },
  )
})

test.for([
  ['0.10', 0.1],
  ['1e2', 100],
  ['-0.0', -0],
  ['100000000000000000000', 1e20],
  ['1E+21', 1e21],
  ['0.10000000000000001', 0.1],
  ['{"a":1,"b":{"a":"x\\":1,\\"a"}}', { a: 1, b: { a: 'x":1,"a' } }],
  ['["369553424691494913", "\\\\"]', ['369553424691494913', '\\']],
] as const)('%s: is taken', ([text, value]) => {
  expect(parseValue(text)).toEqual(value)
})

test.for([
  ['{"id":369553424691494913}', /^the number 369553424691494913 has more digits .*as a string/],
  ['9007199254740993', /more digits/],
  ['1152921504606846976', /more digits/],
  ['[-10000000000000001]', /more digits/],
  ['3.14159265358979323846', /more digits/],
  ['0.12345678901234567', /more digits/],
  ['1e400', /^the number 1e400 is too large: send it as a string/],
  ['-1e400', /too large/],
  ['1e-400', /too close to 0/],
  [`1${'0'.repeat(100_000)}1`, /^the number 10{39}… is too large/],
  ['{"a":1,"b":[{"a":2}],"a":3}', /^the field "a" occurs twice in one object/],
  ['{"a":1,"\\u0061":2}', /^the field "a" occurs twice/],
  ['{"__proto__":1,"__proto__":2}', /^the field "__proto__" occurs twice/],
] as const)('%s: is refused', ([text, message]) => {
  expect(() => parseValue(text)).toThrow(
    expect.objectContaining({ code: 'QUORATE_INVALID_OPTION', message: matching(message) }),
  )
})

test('what is no JSON: is a syntax error, as of JSON.parse', () => {
  for (const text of ['', 'milk', '{"a":1', '01', '"a']) expect(() => parseValue(text)).toThrow(SyntaxError)
})

test('lists in lists, half a million deep: are read, for others to refuse', () => {
  const text = `${'['.repeat(500_000)}${']'.repeat(500_000)}`
  expect(Array.isArray(parseValue(text))).toBe(true)
})
