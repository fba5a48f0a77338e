/**
 * What processes without a place tell each other, as bytes: JSON, of which only known fields are read, so that later versions can
 * say more. They have proved the secret, but everything is checked all the same.
 */
import { checkId } from '../../core/model/membership/membership.ts'
import type { Fellow, Plan, Said } from '../../core/reconfiguration/founding.ts'
import { addressProblem } from '../../runtime/transport/address.ts'

/** The place that a process had before it was restarted, over its data. */
export interface Holding {
  readonly id: string
  readonly founding: number
  /** Whether the data has only been used alone so far, never with `discover`. */
  readonly isLocal?: boolean
}

export interface Word {
  readonly said: Said
  readonly holds: Holding | undefined
}

const BYTES_MAX = 65_536
const LIST_MAX = 256
const CHOICES = new Set<unknown>([undefined, 'granted', 'taken', 'declined'])

export function writeWord(word: Word): Uint8Array {
  return Buffer.from(JSON.stringify(word))
}

/** Nothing for what no process of this cluster says. Never throws. */
export function readWord(bytes: Uint8Array): Word | undefined {
  if (bytes.length > BYTES_MAX) return undefined
  try {
    const { said, holds } = JSON.parse(Buffer.from(bytes).toString()) as Partial<Word>
    return said !== undefined && isSaid(said) && (holds === undefined || isHolding(holds)) ? { said, holds } : undefined
  } catch {
    return undefined
  }
}

function isSaid(said: Said): boolean {
  const { turn, hears, plan, choice, declined } = said
  if (!isFellow(said) || !isNumber(turn) || !isList(hears, isName) || !isList(declined, isNumber)) return false
  return CHOICES.has(choice) && (choice === undefined) === (plan === undefined) && (plan === undefined || isPlan(plan))
}

function isPlan({ number, fellows }: Plan): boolean {
  return isNumber(number) && isList(fellows, isFellow)
}

function isFellow({ name, url }: Fellow): boolean {
  return isName(name) && addressProblem(url) === undefined
}

function isHolding({ id, founding }: Holding): boolean {
  return isName(id) && isNumber(founding)
}

/** Throws for what is none, which is the same to the caller. */
function isName(name: string): boolean {
  checkId(name, 'a name')
  return true
}

function isNumber(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

function isList<T>(list: readonly T[], isOne: (one: T) => boolean): boolean {
  return Array.isArray(list) && list.length <= LIST_MAX && (list as readonly T[]).every((one) => isOne(one))
}
