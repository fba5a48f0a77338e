/** The error class and the invariant: what they carry and what they print. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { invalid, ofRetry, QuorateError } from '../../../../src/core/base/errors.ts'
import { invariant } from '../../../../src/core/base/invariant.ts'

test('error: without detail it happened not at all, and trying again cannot help', () => {
  const error = new QuorateError('QUORATE_LIMIT', 'too much')
  expect(error).toBeInstanceOf(Error)
  expect(error).toMatchObject({ name: 'QuorateError', code: 'QUORATE_LIMIT', message: 'too much' })
  expect(error).toMatchObject({ outcome: 'none', retry: 'no', replicas: {} })
  expect(error.required).toBeUndefined()
  expect('cause' in error).toBe(false)
})

test('error: as JSON it says all that programs need', () => {
  const cause = new Error('deeper')
  const error = new QuorateError('QUORATE_TIMEOUT', 'slow', {
    outcome: 'below-level',
    retry: 'same-operation',
    required: 2,
    received: 1,
    replicas: { a: 'answered', b: 'silent' },
    operation: '1-2',
    cause,
  })
  expect(error.cause).toBe(cause)
  expect(JSON.parse(JSON.stringify(error))).toEqual({
    code: 'QUORATE_TIMEOUT',
    message: 'slow',
    outcome: 'below-level',
    retry: 'same-operation',
    required: 2,
    received: 1,
    replicas: { a: 'answered', b: 'silent' },
    operation: '1-2',
  })
})

test('invalid: makes the error for an option that cannot be', () => {
  expect(invalid('no')).toMatchObject({ code: 'QUORATE_INVALID_OPTION', message: 'no', outcome: 'none', retry: 'no' })
})

test('invariant: passes what holds, and throws what was promised when it does not', () => {
  expect(() => {
    invariant(true, 'all is well')
  }).not.toThrow()
  expect(() => {
    invariant(false, 'all is well')
  }).toThrow('quorate violated an invariant: all is well. Please report this.')
})

test('codes: the ones that there are and the headings of docs/reference/errors.md are the same', () => {
  const read = (path: string): string => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8')
  const codes = [...read('src/core/base/errors.ts').matchAll(/^ {2}\| '(QUORATE_\w+)'$/gm)].map((match) => match[1])
  const headings = [...read('docs/reference/errors.md').matchAll(/^## (QUORATE_\w+)$/gm)].map((match) => match[1])
  expect(codes.length).toBeGreaterThan(10)
  expect(headings).toEqual(codes)
})

test.each([
  ['a BigInt', 5n, '5'],
  ['an object with a BigInt', { total: 5n }, { total: '5' }],
  ['an array of them', [1n, 2n], ['1', '2']],
  ['such an object without a prototype', Object.assign(Object.create(null) as object, { total: 5n }), { total: '5' }],
  [
    'such an object with a field toString',
    { total: 5n, toString: 1, valueOf: 2 },
    { total: '5', toString: 1, valueOf: 2 },
  ],
  ['a value that throws', { toJSON: () => JSON.parse('') as unknown }, 'an object'],
])('error: it can be logged as JSON if the key has %s', (_, value, printed) => {
  const error = new QuorateError('QUORATE_CONDITION_FAILED', 'changed', { current: { value, revision: 2 } })
  expect(JSON.parse(JSON.stringify(error))).toMatchObject({
    code: 'QUORATE_CONDITION_FAILED',
    current: { value: printed, revision: 2 },
  })
})

test.each(['sent', 'written', 'changed', 'done'])(
  'error: a retry in doubt does not say that nothing was %s',
  (what) => {
    const error = new QuorateError('QUORATE_ABORTED', `the signal was aborted; nothing was ${what}`)
    expect(error.message).toBe(`the signal was aborted; nothing was ${what}`)
    expect(ofRetry(error, '1-2')).toMatchObject({ outcome: 'unknown', message: 'the signal was aborted' })
  },
)
