/**
 * Keyspace options that this replica may have registered before it lost its data.
 *
 * A definition is chosen once a majority has registered it, even if no replica ever stores the confirmation
 * (registry/open.ts). A replica that forgets its part in that majority could form a second one for other options. So it
 * asks the others what they have registered, and registers nothing else under these names until it learns of a
 * confirmed definition or a drop. If the answers for a name differ, it cannot know which one it had, and registers
 * neither.
 *
 * An answer counts if it was requested after the last `open` that could count the lost registration, since the rest of
 * that majority has stored its part by then. The answers suffice if they come from all replicas, or from replicas that
 * are in sync and intersect every majority without this one. Replicas pass on what they learn this way, so it survives
 * disks that are lost one after the other. A new voter learns the earlier voters' possible registrations in the same
 * way.
 */
import { fingerprint } from '../base/hash.ts'
import { rolesInUse } from '../model/membership/layout.ts'
import type { Membership } from '../model/membership/membership.ts'
import { countIn, isIn, NO_MEMBERS, only } from '../model/membership/member-set.ts'
import { votersOf } from '../model/membership/voters.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Announced } from '../protocol/message.ts'
import { numbersIn, numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Step } from '../protocol/step.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import type { Keyspaces } from '../registry/registered-keyspaces.ts'

export interface LostRegistrationsConfig {
  readonly index: number
  readonly membership: Membership
  readonly keyspaces: Pick<Keyspaces, 'all' | 'dropped'>
}

/** The hash of a keyspace's name, how many of that name were dropped before, and the fingerprint of its definition. */
type Registration = readonly [name: number, drops: number, keyspace: number]

const OWN_KEY = '/registrations'
const SIZE = 3

export class LostRegistrations {
  readonly #config: LostRegistrationsConfig
  #possible: readonly Registration[] = []
  /** Answers to announcements up to this id do not count. */
  #ignoredId = Infinity
  /** The members whose answer has counted, and those of them that were in sync. */
  #heard = NO_MEMBERS
  #heardInSync = NO_MEMBERS

  constructor(config: LostRegistrationsConfig) {
    this.#config = config
  }

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load({ key, record }: RecordWrite): boolean {
    if (key !== OWN_KEY || record.kind !== 'lww') return false
    this.#possible = registrationsIn(numbersIn(record))
    return true
  }

  get isAsking(): boolean {
    return this.#ignoredId < Infinity
  }

  /** Called once no `open` can count a lost registration. `lastId` is the id of the latest announcement. */
  askAfter(lastId: number): void {
    this.#ignoredId = lastId
    this.#heard = this.#heardInSync = NO_MEMBERS
  }

  /** Whether enough voters have answered. In a move, the old and the next voters count apart, since either can have had the majority. */
  get isComplete(): boolean {
    const { index, membership } = this.#config
    return rolesInUse(membership.layout).every(
      ({ voters }) =>
        countIn(this.#heardInSync, voters) > voters.length - majorityOf(voters.length) ||
        voters.every((voter) => voter === index || isIn(this.#heard, voter)),
    )
  }

  /** Whether no other options can have been registered here for the keyspace. */
  allows(definition: KeyspaceDefinition): boolean {
    const [name, drops, keyspace] = registrationOf(definition)
    return this.#possible.every((other) => other[0] !== name || other[1] !== drops || other[2] === keyspace)
  }

  /** Whether a majority may have registered the keyspace before the data here was lost. */
  mayHaveHad(definition: KeyspaceDefinition): boolean {
    const [name, drops] = registrationOf(definition)
    return this.#possible.some((other) => other[0] === name && other[1] === drops)
  }

  /**
   * The registrations that a peer may have lost with its data. Confirmed definitions are omitted if it already has
   * them.
   */
  report({ hasConfirmed }: { readonly hasConfirmed: boolean }): readonly number[] {
    const reported = this.#config.keyspaces.all().filter(({ confirmed }) => !confirmed || !hasConfirmed)
    return [...reported.map(({ definition }) => registrationOf(definition)), ...this.#possible].flat()
  }

  /** Handles an answer to an announcement. Its registrations are used only during recovery, or by a voter in a move. */
  answered(answer: Announced, from: { member: number; isRecovering: boolean; isMoving?: boolean }, step: Step): void {
    const { member, isRecovering, isMoving = false } = from
    const counts =
      isRecovering && answer.id > this.#ignoredId && votersOf(this.#config.membership.layout).includes(member)
    const reported = isMoving || (counts && !this.isComplete) ? registrationsIn(answer.registrations ?? []) : []
    if (counts) this.#heard |= only(member)
    if (counts && answer.whole) this.#heardInSync |= only(member)
    if (reported.length === 0 && this.#possible.length === 0) return
    const distinct = new Map(
      [...this.#possible, ...reported].map((registration) => [String(registration), registration]),
    )
    const possible = this.#undecided([...distinct.values()])
    if (String(possible) === String(this.#possible)) return
    this.#possible = possible
    writeOwn(OWN_KEY, possible.length === 0 ? undefined : numbersRecord(1, possible.flat()), step)
  }

  /** Leaves out keyspaces that are known to be confirmed or dropped. */
  #undecided(registrations: readonly Registration[]): readonly Registration[] {
    const { keyspaces } = this.#config
    const decided = new Map(keyspaces.dropped.map(({ name, drops }) => [fingerprint(name), drops]))
    for (const { definition, confirmed } of keyspaces.all()) {
      if (confirmed) decided.set(fingerprint(definition.name), (definition.drops ?? 0) + 1)
    }
    return registrations.filter(([name, drops]) => drops >= (decided.get(name) ?? 0))
  }
}

function registrationOf(definition: KeyspaceDefinition): Registration {
  return [fingerprint(definition.name), definition.drops ?? 0, definitionFingerprint(definition)]
}

function registrationsIn(numbers: readonly number[]): readonly Registration[] {
  return Array.from({ length: Math.floor(numbers.length / SIZE) }, (_, at) => {
    return numbers.slice(at * SIZE, (at + 1) * SIZE) as [number, number, number]
  })
}
