/** What commands print never holds a control character of a key, a value or a file. */
import { expect, test, vi } from 'vitest'
import { Output } from '../../../../src/cli/terminal/output.ts'

test('on a terminal: its own colours are printed, and those of a text are written out', () => {
  vi.stubEnv('NO_COLOR', undefined)
  vi.stubEnv('FORCE_COLOR', '1')
  const written: string[] = []
  const stream = { isTTY: true, write: (text: string) => written.push(text) } as unknown as NodeJS.WriteStream
  const output = new Output({ json: false, stdout: stream, stderr: stream })
  const text = '\u001B[31m\u009B\r\uFDD0[8m'
  output.print(undefined, `${output.style('bold', text)}\n\t.`)
  output.fail(text)
  vi.unstubAllEnvs()
  const shown = '\\u001b[31m\\u009b\\u000d\uFDD0[8m'
  expect(written).toEqual([`\u001B[1m${shown}\u001B[22m\n\t.\n`, `\u001B[31mquorate:\u001B[39m ${shown}\n`])
})
