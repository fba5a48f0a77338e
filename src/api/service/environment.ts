/**
 * Reads quorate's variables for `open()` and every command.
 *
 * No shell has seen what comes from an env file, a form or a secret store. So this does what a shell would have done, or refuses.
 */
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import path from 'node:path'
import type { Secret } from '../../runtime/transport/key-id.ts'
import { suggestion } from './suggestion.ts'

/** A setting is not valid. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

export type Environment = Readonly<Record<string, string | undefined>>

const QUOTED = /^(["'`])(.*)\1$/s
/** Kubernetes sets these for a service whose name begins with quorate. */
const OF_KUBERNETES = /^\w*_(?:SERVICE_(?:HOST|PORT\w*)=|PORT_\d+_(?:TCP|UDP|SCTP)\w*=|PORT=(?:tcp|udp|sctp):)/
const PLACEHOLDER = /^(?:\$\{.*\}|\$\(\w+\)|\$[A-Z_]+|\{\{.*\}\}|undefined|null)$/
/** The causes name no value, which may contain a secret. */
const FLAWS: readonly (readonly [RegExp, string])[] = [
  [/\s#/, 'has a comment behind its value: put the comment on a line of its own'],
  [/^(?:\\?["'`]|[“”„‘’])|["'`“”‘’]$|"/, 'has a stray or typographic quote: leave the quotes out'],
  [
    /\$[{(]|\{\{|(?:^|[/:=,])\$[A-Z_]{2}|^%\w+%/,
    'refers to another variable, which nothing has expanded: give the value',
  ],
  [/^(?:undefined|null)$/, 'has the word that a script prints for a missing value: give one, or leave it empty'],
  [/^(?:QUORATE_\w+)?=/, 'begins with a name or an equals sign: give only the value'],
  [/^[^\\]*(?:\\r)?\\n$/, 'ends with the two characters \\n: leave them out'],
  [/[\u200B\u200E\u200F\u2060\uFEFF\uFFFD]|(?!\s)\p{Cc}/u, 'has an invisible or damaged character: type it again'],
]

/** The variables with quorate's prefix, under their names without a byte-order mark, spaces or `export`. */
export function environment(all: Environment = process.env): Environment {
  const own: Record<string, string> = {}
  for (const [given, text = ''] of Object.entries(all)) {
    const name = given.trim().replace(/^export\s+/, '')
    if (!/^QUORATE_/i.test(name) || unquoted(text) === '') continue
    // As with an env file, what the process has inherited wins.
    if (name === given || own[name] === undefined) own[name] = text
  }
  return own
}

function unquoted(text: string): string {
  return text.trim().replace(QUOTED, '$2').trim()
}

function checked(variable: string, text: string): string {
  const [, cause] = FLAWS.find(([flaw]) => flaw.test(text)) ?? []
  if (cause !== undefined) throw new UsageError(`${variable} ${cause}.`)
  return text
}

/** The value of a variable. One that is empty counts as unset: deployment files often leave them so. Throws `UsageError`. */
export function variableIn(env: Environment, variable: string): string | undefined {
  const text = unquoted(env[variable] ?? '')
  if (/[\r\n]/.test(text)) throw new UsageError(`${variable} has several lines: give one value.`)
  // Within a second pair, quotes are meant.
  return (QUOTED.test(text) && variable.startsWith('QUORATE_CLUSTER') ? text : checked(variable, text)) || undefined
}

/** The entries of a variable that takes a list. Throws `UsageError`. */
export function listIn(env: Environment, variable: string): readonly string[] {
  const words = checked(variable, unquoted(env[variable] ?? '')).split(/[\s,]+/)
  if (words.slice(1).some((word) => word.includes('@') && !/=|:\/\//.test(word)))
    throw new UsageError(`${variable} has a password with a comma or a space: write them as %2C and %20.`)
  return words.filter((word) => word !== '')
}

/** A variable whose value can have any characters. */
export function secretIn(env: Environment, variable: string): string | undefined {
  return unquoted(env[variable] ?? '') || undefined
}

/** Each secret is followed by its text with quotes and line ends, as a program has it that reads the variable itself. Throws `UsageError`. */
export function secretOf(env: Environment): Secret | undefined {
  const [used = [], other = []] = ['QUORATE_SECRET', 'QUORATE_OTHER_SECRET'].map((variable) => {
    const secret = secretIn(env, variable)
    if (PLACEHOLDER.test(secret ?? ''))
      throw new UsageError(`${variable} is a placeholder, which anyone can guess: give the secret.`)
    return secret === undefined ? [] : [...new Set([secret, env[variable] as string])]
  })
  if (used.length === 0 && other.length > 0)
    throw new UsageError('The variable QUORATE_OTHER_SECRET is set, and QUORATE_SECRET is not.')
  return used.length + other.length > 1 ? [...used, ...other] : used[0]
}

/** Earlier releases took a path literally, and have made a folder such as `./~/data`. It stays in use, since it has the data. */
export function existingPath(typed: string | undefined): string | undefined {
  return typed !== undefined && existsSync(typed.trim()) ? typed.trim() : undefined
}

/** Expands `~`. Throws `UsageError`, which names the setting `what`. */
export function homeExpanded(file: string, what: string): string {
  if (!file.startsWith('~') || existsSync(file)) return file
  if (/^~(?:$|[/\\])/.test(file)) return path.join(homedir(), file.slice(1))
  throw new UsageError(`${what} begins with ~ and a name: give the whole path.`)
}

export interface UnknownVariable {
  readonly message: string
  /** Whether it is so near to a missing setting that a replica must not start without that one. */
  readonly isMisspelt: boolean
}

/** The settings that a process has got as flags or options. */
export interface GivenSettings {
  /** Their variables. */
  readonly variables: readonly string[]
  /** Their values. A script or a program may have taken one from a variable of its own. */
  readonly values: readonly string[]
}

/** The others may be an application's own, such as `QUORATE_HTTP_SECRET`, so they are only worth a warning. */
export function unknownIn(
  env: Environment,
  known: readonly string[],
  given?: GivenSettings,
): readonly UnknownVariable[] {
  const initialOf = (variable: string): string | undefined => variable['QUORATE_'.length]
  const unknown = Object.keys(env).filter(
    (name) => !known.includes(name) && !OF_KUBERNETES.test(`${name}=${env[name]}`),
  )
  return unknown.map((variable) => {
    const word = variable.toUpperCase().replace(/_DATA_?DIR$/, '_DATA')
    const meant = suggestion(
      word,
      known.filter((name) => initialOf(name) === initialOf(word)),
    )
    const isGiven = [...Object.keys(env), ...(given?.variables ?? [])].includes(meant ?? '')
    const isMisspelt = meant !== undefined && !isGiven && given?.values.includes(unquoted(env[variable] ?? '')) !== true
    const rest = meant === undefined ? ', and has no effect on quorate' : `: did you mean ${meant}?`
    // A line without an equals sign has its value in the name.
    return {
      message: `the variable ${/^[\w-]*/.exec(variable)?.[0]} is unknown${rest}`,
      isMisspelt,
    }
  })
}
