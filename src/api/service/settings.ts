/** Settings as text, from a command line or from environment variables: `--heartbeat-ms` is `QUORATE_HEARTBEAT_MS`. */
import {
  existingPath,
  homeExpanded,
  listIn,
  UsageError,
  variableIn,
  type Environment,
  type GivenSettings,
} from './environment.ts'

export interface Setting {
  /** The placeholder for the value in help, such as `N`. Omitted for a switch. */
  readonly value?: string
  /** The flag can be repeated, and the variable takes a comma-separated list. */
  readonly multiple?: boolean
  readonly help: string
}

export type SettingTable = Readonly<Record<string, Setting>>

type Value = string | boolean | readonly (string | boolean)[] | undefined
type Values = Readonly<Record<string, Value>>

const SWITCH_WORDS: ReadonlyMap<string, boolean> = new Map([
  ...['1', 'true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['0', 'false', 'no', 'off'].map((word) => [word, false] as const),
])

export function variableOf(name: string): string {
  return `QUORATE_${name.toUpperCase().replaceAll('-', '_')}`
}

/** The warning for variables that a flag or an option has put out of use, if any of them is set. */
export function unusedVariables(env: Environment, names: readonly string[], because: string): string | undefined {
  const set = names.map((name) => variableOf(name)).filter((variable) => env[variable] !== undefined)
  return set.length === 0 ? undefined : `${set.join(', ')} ${set.length === 1 ? 'is' : 'are'} not used: ${because}`
}

export class Settings {
  readonly #flags: Values
  readonly #values: Record<string, Value>

  /** A flag overrides its variable. Throws `UsageError` for a variable that cannot be read. */
  constructor(table: SettingTable, { flags, env }: { readonly flags: Values; readonly env: Environment }) {
    this.#flags = flags
    this.#values = { ...flags }
    for (const [name, setting] of Object.entries(table)) {
      const given = (this.#values[name] ??= this.#valueOf(env, variableOf(name), setting))
      if (given === undefined || !isPath(setting)) continue
      const expanded = (file: unknown): string => homeExpanded(String(file), this.nameOf(name))
      this.#values[name] = Array.isArray(given) ? given.map(expanded) : expanded(given)
    }
  }

  #valueOf(env: Environment, variable: string, setting: Setting): Value {
    if (env[variable] === undefined) return undefined
    if (setting.multiple === true) return listIn(env, variable)
    const text = (isPath(setting) ? existingPath(env[variable]) : undefined) ?? variableIn(env, variable)
    if (text === undefined || setting.value !== undefined) return text
    const isOn = SWITCH_WORDS.get(text.toLowerCase())
    if (isOn === undefined) throw new UsageError(`${variable} is ${JSON.stringify(text)}: use true or false.`)
    return isOn
  }

  /** The name that the user has used: the flag or the variable. */
  nameOf(name: string): string {
    return this.#flags[name] === undefined && this.has(name) ? variableOf(name) : `--${name}`
  }

  get asFlags(): GivenSettings {
    const values = Object.values(this.#flags)
      .flat()
      .filter((value) => typeof value === 'string')
    return { variables: Object.keys(this.#flags).map(variableOf), values }
  }

  has(name: string): boolean {
    const given = this.#values[name]
    return given !== undefined && given !== false && !(Array.isArray(given) && given.length === 0)
  }

  flag(name: string): boolean {
    return this.#values[name] === true
  }

  /** A switch that `--no-NAME` or a false variable turns off. `undefined` if nothing sets it. */
  switch(name: string): boolean | undefined {
    const off = `no-${name}`
    const isFlagged = (one: string): boolean => this.#flags[one] === true
    if (isFlagged(name) !== isFlagged(off)) return isFlagged(name)
    if (this.flag(name)) this.rejectConflicts(name, [off])
    return this.flag(off) ? false : (this.#values[name] as boolean | undefined)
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

function isPath({ value }: Setting): boolean {
  return value === 'FILE' || value === 'DIR'
}
