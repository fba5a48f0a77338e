/** Settings as text, from a command line or from environment variables: `--heartbeat-ms` is `QUORATE_HEARTBEAT_MS`. */
import { suggestion } from './suggestion.ts'

/** A setting is not valid. */
export class UsageError extends Error {
  override readonly name = 'UsageError'
}

export interface Setting {
  /** The placeholder for the value in help, such as `N`. Omitted for a switch. */
  readonly value?: string
  /** The flag can be repeated, and the variable takes a comma-separated list. */
  readonly multiple?: boolean
  readonly help: string
}

export type SettingTable = Readonly<Record<string, Setting>>
export type Environment = Readonly<Record<string, string | undefined>>

type Value = string | boolean | readonly (string | boolean)[] | undefined
type Values = Readonly<Record<string, Value>>

const SWITCH_WORDS: ReadonlyMap<string, boolean> = new Map([
  ['1', true],
  ['true', true],
  ['0', false],
  ['false', false],
])

export function variableOf(name: string): string {
  return `QUORATE_${name.toUpperCase().replaceAll('-', '_')}`
}

/** The value of a variable. One that is empty or blank counts as unset: deployment files often leave them so. */
export function variableIn(env: Environment, variable: string): string | undefined {
  const text = env[variable]
  return text?.trim() === '' ? undefined : text
}

/** The entries of a variable that takes a list. */
export function listIn(env: Environment, variable: string): readonly string[] {
  return env[variable]?.split(/[\s,]+/).filter((word) => word !== '') ?? []
}

/** The warning for variables that a flag or an option has put out of use, if any of them is set. */
export function unusedVariables(env: Environment, names: readonly string[], because: string): string | undefined {
  const set = names.map((name) => variableOf(name)).filter((variable) => variableIn(env, variable) !== undefined)
  return set.length === 0 ? undefined : `${set.join(', ')} ${set.length === 1 ? 'is' : 'are'} not used: ${because}`
}

export class Settings {
  readonly #flags: Values
  readonly #values: Record<string, Value>

  /** A flag overrides its variable. Throws `UsageError` for a switch that is not true or false. */
  constructor(table: SettingTable, { flags, env }: { readonly flags: Values; readonly env: Environment }) {
    this.#flags = flags
    this.#values = { ...flags }
    for (const [name, setting] of Object.entries(table)) {
      this.#values[name] ??= this.#valueOf(env, variableOf(name), setting)
    }
  }

  #valueOf(env: Environment, variable: string, { value, multiple }: Setting): Value {
    const text = variableIn(env, variable)?.trim()
    if (text === undefined) return undefined
    if (value !== undefined) return multiple === true ? listIn(env, variable) : text
    const isOn = SWITCH_WORDS.get(text.toLowerCase())
    if (isOn === undefined) throw new UsageError(`${variable} is ${JSON.stringify(text)}: use true or false.`)
    return isOn || undefined
  }

  /** The name that the user has used: the flag or the variable. */
  nameOf(name: string): string {
    return this.#flags[name] === undefined && this.has(name) ? variableOf(name) : `--${name}`
  }

  has(name: string): boolean {
    const given = this.#values[name]
    return given !== undefined && !(Array.isArray(given) && given.length === 0)
  }

  flag(name: string): boolean {
    return this.#values[name] === true
  }

  text(name: string): string | undefined {
    return this.#values[name] as string | undefined
  }

  texts(name: string): readonly string[] {
    return (this.#values[name] as readonly string[] | undefined) ?? []
  }

  /** Throws `UsageError` for a value that is not one of `choices`. */
  choice<Choice extends string>(name: string, choices: readonly Choice[]): Choice | undefined {
    const text = this.text(name)
    const choice = choices.find((known) => known === text)
    if (choice === text) return choice
    throw this.mistake(
      `${this.nameOf(name)} is ${JSON.stringify(text)}: use ${choices.join(choices.length > 2 ? ', ' : ' or ')}`,
    )
  }

  number(name: string, bounds: { readonly min: number; readonly max: number }): number | undefined {
    const text = this.text(name)
    if (text === undefined) return undefined
    const { min, max } = bounds
    const value = /^\d{1,16}$/.test(text) ? Number(text) : NaN
    if (value >= min && value <= max) return value
    throw this.mistake(`${this.nameOf(name)} is ${JSON.stringify(text)}: use a whole number from ${min} to ${max}`)
  }

  /** Refuses settings that `name` would silently ignore. */
  rejectConflicts(name: string, others: readonly string[]): void {
    const other = others.find((one) => this.has(one))
    if (other === undefined) return
    throw this.mistake(`${this.nameOf(name)} takes no ${this.nameOf(other)}: leave one of them out`)
  }

  protected mistake(problem: string): UsageError {
    return new UsageError(`${problem}.`)
  }
}

/** Variables of quorate that are not replica settings. */
const OTHER_VARIABLES = ['secret', 'other-secret', 'replicas', 'http-client', 'debug', 'seed']
/** Kubernetes sets these for a service whose name begins with quorate. */
const OF_KUBERNETES = /_PORT(?:_|$)|_SERVICE_/

/** Returns a message if a variable looks like a misspelt setting. Other variables may belong to the application. */
export function misspeltVariable(table: SettingTable, env: Environment): string | undefined {
  const known = [...Object.keys(table), ...OTHER_VARIABLES].map((name) => variableOf(name))
  const initialOf = (variable: string): string | undefined => variable[variable.indexOf('_') + 1]
  for (const variable of Object.keys(env)) {
    if (!/^q/i.test(variable) || known.includes(variable) || OF_KUBERNETES.test(variable)) continue
    if (variableIn(env, variable) === undefined) continue
    const word = variable.toUpperCase().replace(/_DATA_?DIR$/, '_DATA')
    const meant = suggestion(
      word,
      known.filter((name) => initialOf(name) === initialOf(word)),
    )
    if (meant !== undefined) return `the variable ${variable} is unknown: did you mean ${meant}?`
  }
  return undefined
}
