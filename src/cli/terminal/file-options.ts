/** The flags that say how to read a file, where it could be read in two ways. */
import { DECIMAL_MARKS } from '../../core/base/number-text.ts'
import { usage, type Command, type Input, type Option } from './command.ts'

export const ENCODING_OPTION: Option = {
  value: 'NAME',
  help: 'encoding of a file that is not UTF-8 and has no byte-order mark, such as windows-1252',
}

export const DECIMAL_OPTION: Option = {
  value: 'MARK',
  help: `decimal mark of the file, ${DECIMAL_MARKS.join(' or ')}; needed if a number such as 1.234 is ambiguous`,
}

export function encodingIn(input: Input, command: Command): string | undefined {
  const encoding = input.text('encoding')
  try {
    return encoding === undefined ? undefined : new TextDecoder(encoding).encoding
  } catch {
    throw usage(command, `--encoding is ${JSON.stringify(encoding)}: use a name such as windows-1252`)
  }
}
