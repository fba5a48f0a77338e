/**
 * The message that processes exchange during discovery. It is JSON, and unknown fields are ignored, so that later versions can
 * add some. Senders have proved the secret, but every field is still validated.
 */
import { checkId } from '../../core/model/membership/membership.ts'
import type { BootstrapPeer, BootstrapPlan, BootstrapState } from '../../core/fleet/bootstrap.ts'
import { addressProblem } from '../../runtime/transport/address.ts'

/** The replica slot that a process with data had before its restart. */
export interface Holding {
  readonly id: string
  readonly bootstrapNumber: number
  /** Whether the data has so far only been used alone, never with `discover`. */
  readonly isLocal?: boolean
}

export interface DiscoveryMessage {
  readonly said: BootstrapState
  readonly holds: Holding | undefined
  /** Whether it takes part in no bootstrap. */
  readonly abstains?: boolean
}

/** As it travels, with the keys that earlier releases read. */
interface SentMessage extends Omit<DiscoveryMessage, 'holds'> {
  readonly holds: (Omit<Holding, 'bootstrapNumber'> & { readonly founding: number }) | undefined
}

const BYTES_MAX = 65_536
const LIST_MAX = 256
const CHOICES = new Set<unknown>([undefined, 'granted', 'taken', 'declined'])

export function writeDiscoveryMessage(message: DiscoveryMessage): Uint8Array {
  const { holds } = message
  const sent = holds && { id: holds.id, founding: holds.bootstrapNumber, ...localOf(holds) }
  return Buffer.from(JSON.stringify({ ...message, holds: sent } satisfies SentMessage))
}

/** Returns `undefined` for an invalid message. Never throws. */
export function readDiscoveryMessage(bytes: Uint8Array): DiscoveryMessage | undefined {
  if (bytes.length > BYTES_MAX) return undefined
  try {
    const { said, holds: sent, abstains } = JSON.parse(Buffer.from(bytes).toString()) as Partial<SentMessage>
    const holds = sent === undefined ? undefined : { id: sent.id, bootstrapNumber: sent.founding, ...localOf(sent) }
    return said !== undefined && isBootstrapState(said) && (holds === undefined || isHolding(holds))
      ? { said, holds, abstains: abstains === true }
      : undefined
  } catch {
    return undefined
  }
}

function localOf({ isLocal }: Pick<Holding, 'isLocal'>): Pick<Holding, 'isLocal'> {
  return isLocal === undefined ? {} : { isLocal }
}

function isBootstrapState(said: BootstrapState): boolean {
  const { turn, hears, plan, choice, declined } = said
  if (!isBootstrapPeer(said) || !isNumber(turn) || !isList(hears, isName) || !isList(declined, isNumber)) return false
  return CHOICES.has(choice) && (choice === undefined) === (plan === undefined) && (plan === undefined || isPlan(plan))
}

function isPlan({ number, fellows }: BootstrapPlan): boolean {
  return isNumber(number) && isList(fellows, isBootstrapPeer)
}

function isBootstrapPeer({ name, url, zone }: BootstrapPeer): boolean {
  return isName(name) && (zone === undefined || isName(zone)) && addressProblem(url) === undefined
}

function isHolding({ id, bootstrapNumber }: Holding): boolean {
  return isName(id) && isNumber(bootstrapNumber)
}

/** Throws for an invalid name, which the caller treats like `false`. */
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
