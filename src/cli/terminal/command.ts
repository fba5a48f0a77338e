/** A command: its arguments and options, declared once for parsing, validation and `--help`. */
import { parseArgs, type ParseArgsConfig } from 'node:util'
import { type Environment } from '../../api/service/environment.ts'
import { UsageError } from './failure.ts'
import { Settings, type Setting } from '../../api/service/settings.ts'
import { suggestion } from '../../api/service/suggestion.ts'
import type { Output } from './output.ts'

export type Option = Setting

/** The description of a command for parsing and `--help`. */
export interface Syntax {
  readonly name: string
  /** How it is called, if not as `quorate NAME`: the scripts of a clone are commands too. */
  readonly call?: string
  readonly summary: string
  /** Names of the positional arguments; the last ones can be left out if they are in brackets. */
  readonly positionals: readonly string[]
  readonly options: Readonly<Record<string, Option>>
  /** The environment that supplies options missing from the command line. */
  readonly variables?: (flags: readonly string[]) => Environment
  /** Further help, in whole sentences. */
  readonly notes?: string
  readonly examples: readonly string[]
}

export interface Command extends Syntax {
  /** Whether a misspelt variable stops it. Other commands warn. */
  readonly refusesMisspelt?: true
  /** Whether its output only reports on its work, which therefore goes on without a reader. Other commands end with their reader. */
  readonly outlivesReader?: true
  readonly run: (input: Input, output: Output) => Promise<void>
}

const COMMON: Readonly<Record<string, Option>> = {
  json: { help: 'print JSON' },
  help: { help: 'print this help' },
}

/** Each of these flags can also be given under the other name, as in the options of a map. */
const SYNONYMS: Readonly<Record<string, string>> = { read: 'r', r: 'read', write: 'w', w: 'write' }

/** The arguments of one call, checked against the declaration. */
export class Input extends Settings {
  readonly #command: Syntax
  readonly #positionals: readonly string[]

  constructor(command: Syntax, args: readonly string[]) {
    const { values, positionals } = parse(command, args)
    super(command.options, {
      flags: values,
      env: values['help'] === true ? {} : (command.variables?.(Object.keys(values)) ?? {}),
    })
    this.#command = command
    this.#positionals = positionals
    if (!this.flag('help')) this.#checkPositionals()
  }

  protected override mistake(problem: string): UsageError {
    return usage(this.#command, problem)
  }

  positional(index: number): string {
    return this.#positionals[index] as string
  }

  /** An optional positional argument. */
  optional(index: number): string | undefined {
    return this.#positionals[index]
  }

  #checkPositionals(): void {
    const { positionals: names } = this.#command
    const given = this.#positionals.length
    if (given < names.filter((name) => !name.startsWith('[')).length)
      throw usage(this.#command, `${names[given] ?? ''} is missing`)
    if (given > names.length) {
      const extra = JSON.stringify(this.#positionals[names.length])
      throw usage(this.#command, `unexpected argument ${extra}; put quotes around a value with spaces`)
    }
  }
}

/** The command's own options and then the common ones, which it can redefine. */
function optionsOf({ options }: Syntax): [string, Option][] {
  return Object.entries({ ...options, ...COMMON, ...options })
}

function callOf({ name, call }: Syntax): string {
  return call ?? `quorate ${name}`
}

function parse(command: Syntax, args: readonly string[]): ReturnType<typeof parseArgs> {
  const options: NonNullable<ParseArgsConfig['options']> = {}
  for (const [name, { value, multiple = false }] of optionsOf(command)) {
    options[name] = { type: value === undefined ? 'boolean' : 'string', multiple }
  }
  options['help'] = { type: 'boolean', short: 'h' }
  const end = args.includes('--') ? args.indexOf('--') : args.length
  const declared = (flag: string, name: string): string =>
    !(name in options) && (SYNONYMS[name] ?? '') in options ? `--${SYNONYMS[name]}` : flag
  const words = args.map((arg, at) => (at < end ? arg.replace(/^--(r|w|read|write)(?==|$)/, declared) : arg))
  try {
    return parseArgs({ args: words, options, allowPositionals: true, strict: true })
  } catch (error) {
    throw usage(command, problemOf(error as Error & { code?: string }, Object.keys(options)))
  }
}

/** Shortens the message of `parseArgs`, and suggests an option for a misspelt one. */
function problemOf({ code, message }: Error & { code?: string }, names: readonly string[]): string {
  if (code !== 'ERR_PARSE_ARGS_UNKNOWN_OPTION') return message.replace(/\.\s.*$/s, '')
  const option = /'(-[^']*)'/.exec(message)?.[1] ?? ''
  if (!option.startsWith('--')) return `unknown option ${option}; put -- before a value that begins with a dash`
  const near = suggestion(option.slice(2), names)
  return `unknown option ${option}${near === undefined ? '' : `; did you mean --${near}?`}`
}

export function usage(command: Syntax, problem: string): UsageError {
  const end = /[.?]$/.test(problem) ? '' : '.'
  return new UsageError(`${problem}${end} See ${callOf(command)} --help.`)
}

/** A decimal number within the value of an option. */
export function decimalOf(command: Syntax, text: string, option: string): number {
  if (/^\d{1,12}(\.\d{1,12})?$/.test(text)) return Number(text)
  throw usage(command, `${option} has ${JSON.stringify(text)}: use a number such as 0.5`)
}

export function helpOf(command: Syntax): string {
  const { summary, positionals, notes, examples } = command
  const options = optionsOf(command).map(([option, { value, help, multiple }]) => {
    const synonym = SYNONYMS[option]
    const also = synonym === undefined || synonym in command.options ? '' : `, --${synonym}`
    const head = `--${option}${also}${value === undefined ? '' : ` ${value}`}`
    return `  ${head.padEnd(24)} ${help}${multiple === true ? ' (may be repeated)' : ''}`
  })
  const call = [callOf(command), ...positionals, '[options]'].join(' ')
  return [
    `${call}\n\n${summary}\n\nOptions:\n${options.join('\n')}`,
    ...(notes === undefined ? [] : [notes]),
    `Examples:\n${examples.map((example) => `  ${example}`).join('\n')}`,
  ].join('\n\n')
}
