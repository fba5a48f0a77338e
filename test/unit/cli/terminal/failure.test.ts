/** A failed command prints one line. */
import { expect, test } from 'vitest'
import { failureOf } from '../../../../src/cli/terminal/failure.ts'
import { invalid } from '../../../../src/core/base/errors.ts'

test('an error of the store that marks a place in an expression: names the expression, without the caret', () => {
  const error = invalid('column 8: no zone @su: use @us\n  any of @su\n         ^')
  expect(failureOf(error, { onTerminal: false, takesOperation: false }).line).toBe(
    'QUORATE_INVALID_OPTION: column 8: no zone @su: use @us, in: any of @su.',
  )
})
