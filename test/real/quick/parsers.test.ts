/** Input from outside costs no more than its size, in every parser. `npm run test:long -- --part parsers` tries far more. */
import * as fc from 'fast-check'
import { Packr, Unpackr } from 'msgpackr'
import { expect, test } from 'vitest'
import { effort } from '../../support/effort.ts'
import { fuzz } from '../../support/fuzz/fuzz.ts'
import { MESSAGE_PACK, PARSERS } from '../../support/fuzz/parsers.ts'

const INPUTS = effort({ quick: 100, long: 5_000 })

test.for(Object.entries(PARSERS))(
  '%s: each gives a result or a coded error, at a cost that follows its size',
  { timeout: effort({ quick: 300_000, long: 1_200_000 }) },
  async ([name, parser]) => {
    const { inputs, accepted, slowest } = await fuzz(parser, INPUTS)
    expect(Math.min(accepted, inputs - accepted), 'some inputs are accepted, and some refused').toBeGreaterThan(0)
    const cost = `the slowest took ${slowest.ms.toFixed(1)} ms for ${slowest.bytes} bytes`
    if (effort({ quick: false, long: true }))
      process.stdout.write(`${name}: ${inputs} inputs, ${accepted} accepted; ${cost}\n`)
  },
)

const valid = fc.constant(new Packr().pack([1, 'two']))

test('the fuzzer finds a decoder that follows references', async () => {
  const unpackr = new Unpackr({ useRecords: false })
  const parser = {
    ...MESSAGE_PACK,
    valid,
    parse: (input: Buffer): unknown => unpackr.unpack(input),
    refuses: () => true,
  }
  await expect(fuzz(parser, 100)).rejects.toHaveProperty(
    'cause.cause.message',
    expect.stringMatching('far larger result'),
  )
})

test('the fuzzer finds a parser that takes quadratic time, and one that throws an error without a code', async () => {
  const words = ['a']
  // It reads only a quarter, so that the largest input ends far within the limit for an endless parser.
  const parse = (input: Buffer): boolean => /a+b$/.test(input.toString('latin1', 0, input.length / 4))
  const quadratic = { valid, words, bytesMax: 2 ** 18, parse }
  await expect(fuzz(quadratic, 500)).rejects.toThrow(/^\d+ bytes take \d+ ms, and may take/)
  const uncoded = { valid, parse: (input: Buffer): unknown => JSON.parse(input.toString()) }
  await expect(fuzz(uncoded, 100)).rejects.toHaveProperty('cause.cause.name', 'SyntaxError')
})
