/**
 * The failure of a command: an exit code, and one line on stderr that says what happened and what to do next.
 *
 * The exit code is 1 for a command that failed, and 2 for an invalid command line.
 */
import { UsageError, environment } from '../../api/service/environment.ts'
import { QuorateError } from '../../core/base/errors.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { repeatable } from '../../api/calls/call-errors.ts'

export const EXIT_FAILED = 1
const EXIT_USAGE = 2

export { UsageError }

/** The command worked, but its result is negative, such as a key that does not exist. */
export class Failed extends Error {
  override readonly name = 'Failed'
  readonly result: object

  /** @param result the output for `--json`. */
  constructor(message: string, result: object) {
    super(message)
    this.result = result
  }
}

export interface Failure {
  readonly exitCode: number
  readonly line: string
  /** The output for `--json`. */
  readonly data: object
}

interface Setting {
  readonly onTerminal: boolean
  /** Whether the command has `--operation`. Writing commands without it are safe to repeat. */
  readonly takesOperation: boolean
  /** Whether the command has `--level`. False by default. */
  readonly takesLevel?: boolean
}

export function failureOf(error: unknown, setting: Setting): Failure {
  const { onTerminal, takesOperation } = setting
  if (error instanceof UsageError) {
    const { message } = error
    const line = onTerminal ? message : withoutMark(message)
    return { exitCode: EXIT_USAGE, line, data: { error: { code: 'QUORATE_INVALID_OPTION', message } } }
  }
  if (error instanceof Failed) {
    const { message, result } = error
    return { exitCode: EXIT_FAILED, line: message, data: result }
  }
  if (error instanceof QuorateError) {
    const line = oneLine(`${error.code}: ${sentence(withoutMark(error.message))}${nextStep(error, setting)}`)
    return {
      exitCode: EXIT_FAILED,
      line,
      data: { error: takesOperation || error.retry !== 'same-operation' ? error : repeatable(error) },
    }
  }
  const message = oneLine(errorFrom(error).message)
  const stack = environment()['QUORATE_DEBUG'] !== undefined && error instanceof Error ? `\n${error.stack ?? ''}` : ''
  const line = `unexpected: ${message} (QUORATE_DEBUG=1 shows where)${stack}`
  return { exitCode: EXIT_FAILED, line, data: { error: { code: 'QUORATE_PROTOCOL', message } } }
}

/** The outcome of a call and the next step, unless the message already has them. */
function nextStep(
  { code, outcome, retry, operation, required }: QuorateError,
  { takesOperation, takesLevel = false }: Setting,
): string {
  if (required === undefined) return ''
  const again = retry === 'no' ? '' : howToRepeat(takesOperation ? operation : undefined)
  if (outcome === 'unknown') return ` The write may have happened.${again}`
  if (outcome === 'below-level') return ` Some replicas have stored the write, and it may spread to the others.${again}`
  if (code === 'QUORATE_UNAVAILABLE')
    return required > 1 && takesLevel ? ' See quorate status, or try a lower --level.' : ' See quorate status.'
  return retry === 'safe' ? ' Try again.' : ''
}

function howToRepeat(operation: string | undefined): string {
  if (operation === undefined) return ' Repeat the same command: it replaces the value.'
  return ` Retry with --operation ${operation}: the write is then applied at most once.`
}

/** Folds an expression with a caret under the error into the first line. */
function withoutMark(message: string): string {
  return oneLine(message.replace(/\n\s*(.*)\n\s*\^$/, ', in: $1'))
}

function sentence(text: string): string {
  return /[.?!…]$/.test(text) ? text : `${text}.`
}

function oneLine(text: string): string {
  return text.replaceAll(/\s*\n\s*/g, ' ')
}
