#!/usr/bin/env node
/**
 * `quorate` on the command line: finds the command, runs it, and turns its end into an exit code.
 */
import { readFileSync } from 'node:fs'
import { environment } from '../api/service/environment.ts'
import { unknownVariables } from '../api/service/replica-settings.ts'
import { ofRetry, QuorateError } from '../core/base/errors.ts'
import { COMMANDS, commandList } from './commands.ts'
import { isSupervised } from './operate/supervision.ts'
import { helpOf, Input, usage, type Command } from './terminal/command.ts'
import { failureOf, UsageError } from './terminal/failure.ts'
import { Output } from './terminal/output.ts'
import { suggestion } from '../api/service/suggestion.ts'

const LINGER_MS = 500

async function overview(): Promise<string> {
  return `quorate ${version()}: a tunable-quorum replicated key-value store

${await commandList()}

quorate COMMAND --help describes a command; --json prints JSON. To begin: quorate start`
}

function version(): string {
  try {
    const text = readFileSync(new URL('../../package.json', import.meta.url), 'utf8')
    return (JSON.parse(text) as { version: string }).version
  } catch {
    const message = 'package.json is missing. Run quorate from the installed package, not from a bundle.'
    throw new QuorateError('QUORATE_STORAGE', message)
  }
}

function commandOf(name: string | undefined): Promise<Command> {
  if (name === undefined)
    throw new UsageError('no command is given. Begin with quorate start; quorate --help lists all commands.')
  const load = COMMANDS.get(name)
  if (load !== undefined) return load()
  const near = suggestion(name, [...COMMANDS.keys()])
  const hint = near === undefined ? 'quorate --help lists them.' : `Did you mean quorate ${near}?`
  throw new UsageError(`unknown command ${JSON.stringify(name)}. ${hint}`)
}

/** `--json` may stand before the command as well; `Output` has seen it by then. */
function wordsOf(args: readonly string[]): readonly string[] {
  return args[0] === '--json' ? args.slice(1) : args
}

async function run(args: readonly string[], output: Output): Promise<void> {
  const [name, ...rest] = wordsOf(args)
  if (name === '--version' || name === '-v') return output.print({ version: version() }, version())
  if (name === '--help' || name === '-h' || name === 'help') {
    const asked = rest.find((arg) => arg !== '--json')
    const text = asked === undefined ? await overview() : helpOf(await commandOf(asked))
    return output.print({ help: text }, text)
  }
  const command = await commandOf(name)
  if (command.outlivesReader !== true) process.stdout.on('error', () => process.exit())
  const input = new Input(command, rest)
  if (input.flag('help')) return output.print({ help: helpOf(command) }, helpOf(command))
  for (const { message, isMisspelt } of isSupervised() ? [] : unknownVariables(environment(), input.asFlags)) {
    if (isMisspelt && command.refusesMisspelt === true) throw usage(command, message)
    output.fail(`warning: ${message}`)
  }
  try {
    await command.run(input, output)
  } catch (error) {
    throw ofRetry(error, input.text('operation'))
  }
}

async function takes(args: readonly string[], option: string): Promise<boolean> {
  const [name = ''] = wordsOf(args)
  // The failure that is being reported may be that it cannot be loaded.
  const command = await COMMANDS.get(name)?.().catch(() => undefined)
  return command?.options[option] !== undefined
}

async function main(): Promise<void> {
  const args = process.argv.slice(2)
  const json = args.slice(0, args.includes('--') ? args.indexOf('--') : undefined).includes('--json')
  const { stdout, stderr } = process
  const output = new Output({ json, stdout, stderr })
  // The reader of the output, such as `head`, may close it early.
  stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') process.exitCode ||= 1
  })
  stderr.on('error', () => {})
  try {
    await run(args, output)
  } catch (error) {
    const [takesOperation, takesLevel] = await Promise.all([takes(args, 'operation'), takes(args, 'level')])
    const failure = failureOf(error, { onTerminal: stderr.isTTY, takesOperation, takesLevel })
    if (json) output.print(failure.data, '')
    output.fail(failure.line)
    process.exitCode = failure.exitCode
    // Whatever it was, nothing that is still open may keep the process.
    setTimeout(() => process.exit(), LINGER_MS).unref()
  }
}

await main()
