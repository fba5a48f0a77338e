/**
 * A new process asks the members for the place of a replica's earlier one.
 *
 * It asks twice. First all members that it reaches say whether they object, and nothing changes. Then they store the
 * succession, and the earlier process is refused from there on. The new one may begin once each member that has stored it
 * says that they are enough (reconfiguration/succession-quorum.ts).
 *
 * If the new process ends between the two, the replica stays without one until it, or another one, asks again.
 */
import type { Random } from '../base/random.ts'
import { indexOf, type Membership } from '../model/membership/membership.ts'
import { NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import { Successions, type Succession } from '../model/membership/successions.ts'

/** Why a member does not agree, in the order of their numbers on the wire. */
export const OBJECTIONS = [
  'none',
  /** It reaches the earlier process. */
  'runs',
  /** It recovers lost data itself, or knows another replica that does. */
  'recovering',
  /** The name belonged to another process. */
  'name-used',
  /** Another process has succeeded the replica meanwhile. */
  'outrun',
  /** A process is connected that does not know successions. */
  'older-version',
] as const

export type Objection = (typeof OBJECTIONS)[number]

export interface Succeed {
  readonly kind: 'succeed'
  /** A whole number that the sender uses once. */
  readonly id: number
  readonly succession: Succession
  /** Whether to store the succession, or only to say whether anything speaks against it. */
  readonly binds: boolean
  /** The members that have agreed so far, as a set of indexes. */
  readonly informed: MemberSet
}

export interface Succeeded {
  readonly kind: 'succeeded'
  readonly id: number
  readonly objection: Objection
  /** Which replica or process the objection is about. */
  readonly about: string
  /** Whether the receiver's members, together with the sender, are enough. */
  readonly isEnough: boolean
}

/** What a member knows when it is asked. */
export interface MemberState {
  /** Whether it reaches the replica. */
  readonly runs: boolean
  /** The replica that recovers, this one or another, or whose new process has not begun. */
  readonly recovering: string | undefined
  /** A connected process that does not know successions. */
  readonly older: string | undefined
}

/** Whether a member objects to a succession, and what the objection is about. */
export function objectionTo(
  wanted: Succession,
  {
    membership,
    known,
    state,
  }: { readonly membership: Membership; readonly known: Successions; readonly state: MemberState },
): Pick<Succeeded, 'objection' | 'about'> {
  const replica = indexOf(membership, wanted.replica)
  const successor = wanted.processes.at(-1) ?? ''
  const present = known.numberOf(replica)
  if (present === wanted.number) return { objection: 'none', about: '' }
  if (present > wanted.number) return { objection: 'outrun', about: known.processOf(replica) }
  if (known.isUsed(replica, successor)) return { objection: 'name-used', about: successor }
  if (state.older !== undefined) return { objection: 'older-version', about: state.older }
  if (state.runs) return { objection: 'runs', about: known.processOf(replica) }
  if (state.recovering !== undefined) return { objection: 'recovering', about: state.recovering }
  return { objection: 'none', about: '' }
}

export interface SuccessionRequestConfig {
  readonly membership: Membership
  /** The index of the replica. */
  readonly replica: number
  readonly successor: string
  readonly url: string
  readonly random: Random
}

export class SuccessionRequest {
  readonly #config: SuccessionRequestConfig
  /** What the members have told. */
  readonly #known: Successions
  #wanted: Succession
  #binds = false
  /** Members that agree in this phase, and those of them that say that they are enough. */
  #informed = NO_MEMBERS
  #satisfied = NO_MEMBERS
  /** By member: its answer, until it has no objection. */
  readonly #objections = new Map<number, Succeeded>()
  readonly #asked = new Map<number, { readonly member: number; readonly number: number; readonly binds: boolean }>()
  #lastId = 0

  constructor(config: SuccessionRequestConfig) {
    this.#config = config
    this.#known = new Successions(config.membership)
    this.#wanted = this.#next()
  }

  /** The succession, once it is valid. */
  get done(): readonly Succession[] | undefined {
    if (!this.#binds || !this.#isAgreed) return undefined
    this.#known.learn([this.#wanted])
    return this.#known.all
  }

  /** Whether members may have stored it already, so that the earlier process is refused. */
  get hasBegun(): boolean {
    return this.#binds
  }

  /** By member: why it does not agree. */
  get objections(): ReadonlyMap<number, Succeeded> {
    return this.#objections
  }

  /** The question for a member. */
  ask(member: number): Succeed {
    const id = ++this.#lastId
    this.#asked.set(id, { member, number: this.#wanted.number, binds: this.#binds })
    return { kind: 'succeed', id, succession: this.#wanted, binds: this.#binds, informed: this.#informed }
  }

  /** A member told which successions it knows. */
  told(successions: readonly Succession[]): void {
    this.#known.learn(successions)
    if (this.#known.numberOf(this.#config.replica) > this.#wanted.number) this.#startOver()
  }

  answered(answer: Succeeded): void {
    const asked = this.#asked.get(answer.id)
    this.#asked.delete(answer.id)
    if (asked === undefined || asked.number !== this.#wanted.number || asked.binds !== this.#binds) return
    const bit = only(asked.member)
    if (answer.objection !== 'none') {
      this.#objections.set(asked.member, answer)
      this.#informed &= ~bit
      this.#satisfied &= ~bit
      return
    }
    this.#objections.delete(asked.member)
    this.#informed |= bit
    if (answer.isEnough) this.#satisfied |= bit
  }

  /** Has the members store it, if all that can be reached agree. `reached` is the set of their indexes. */
  proceed(reached: MemberSet): void {
    if (this.#binds || !this.#isAgreed || (reached & ~this.#informed) !== NO_MEMBERS) return
    this.#binds = true
    this.#informed = this.#satisfied = NO_MEMBERS
  }

  get #isAgreed(): boolean {
    return this.#informed !== NO_MEMBERS && this.#satisfied === this.#informed
  }

  #startOver(): void {
    this.#wanted = this.#next()
    this.#binds = false
    this.#informed = this.#satisfied = NO_MEMBERS
    this.#objections.clear()
  }

  #next(): Succession {
    const { replica, successor, url, random } = this.#config
    return this.#known.next(replica, { successor, url }, random)
  }
}
