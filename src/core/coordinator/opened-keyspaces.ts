/**
 * The definitions of keyspaces that a coordinator uses, and which of them were changed or dropped.
 *
 * A replica that has forgotten a keyspace is taught it from here. Handles that the application holds stay valid while the
 * options change: each call uses the present definition in place of that of its handle.
 *
 * Drop counts only rise while a majority of the voters keeps its data. Without one, they are learned again, and a keyspace
 * whose name was given to another one counts as dropped.
 */
import {
  definitionFingerprint,
  requestFingerprint,
  type KeyspaceDefinition,
} from '../model/options/keyspace-definition.ts'
import { countIn, NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import { isLater } from '../model/options/revision.ts'
import type { Keyspace } from '../requests/keyspace.ts'

export class OpenedKeyspaces {
  /** By each number that requests have named them by, and by that of their records: the present definition. */
  readonly #opened = new Map<number, KeyspaceDefinition>()
  /** By name: how many keyspaces were dropped, as far as this process has heard. */
  readonly #drops = new Map<string, number>()
  /** The record fingerprints of keyspaces that were in use here, and are gone. */
  readonly #gone = new Set<number>()
  /** The replicas with a new incarnation, since the drop counts were last forgotten. */
  #renewed = NO_MEMBERS
  /** By record fingerprint, for keyspaces from before that: the replicas that have another keyspace of the name. */
  readonly #contradicted = new Map<number, MemberSet>()
  /** Whether the options of any were changed. */
  hasRevised = false

  /** The present definition of a keyspace, by the number of a request or of records. */
  get(fingerprint: number): KeyspaceDefinition | undefined {
    return this.#opened.get(fingerprint)
  }

  dropsOf(name: string): number {
    return this.#drops.get(name) ?? 0
  }

  /** Whether the keyspace was dropped, as far as this process has heard. */
  hasDropped({ definition }: Pick<Keyspace, 'definition'>): boolean {
    if (this.#gone.size > 0 && this.#gone.has(definitionFingerprint(definition))) return true
    return this.#drops.size > 0 && (definition.drops ?? 0) < this.dropsOf(definition.name)
  }

  add({ fingerprint, definition }: Keyspace): void {
    this.learn(definition)
    this.hasRevised ||= definition.revised !== undefined
    const records = definitionFingerprint(definition)
    const present = this.#opened.get(records)
    this.#opened.set(fingerprint, present ?? definition)
    this.#opened.set(records, present ?? definition)
  }

  /** A replica has told the definition. Returns whether it is news of a keyspace that is in use here. */
  learn(definition: KeyspaceDefinition): boolean {
    const { revised } = definition
    const present = revised && this.#opened.get(revised.origin)
    if (revised === undefined || present === undefined) return false
    if (!isLater(definition, present)) return false
    this.hasRevised = true
    for (const [fingerprint, { revised: before }] of this.#opened) {
      if (fingerprint === revised.origin || before?.origin === revised.origin) this.#opened.set(fingerprint, definition)
    }
    this.#opened.set(requestFingerprint(definition), definition)
    return true
  }

  /** The keyspace with its present options. */
  present(keyspace: Keyspace): Keyspace {
    if (!this.hasRevised) return keyspace
    const definition = this.#opened.get(keyspace.fingerprint)
    const isEarlier = definition !== undefined && isLater(definition, keyspace.definition)
    return isEarlier ? keyspace.renewed(definition) : keyspace
  }

  /** So many keyspaces of this name are dropped. Returns the numbers of those that were in use, or nothing if it is no news. */
  dropped(name: string, drops: number): readonly number[] | undefined {
    if (drops <= this.dropsOf(name)) return undefined
    this.#drops.set(name, drops)
    return this.#removeDropped()
  }

  /** A replica has a new incarnation. */
  lostData(replica: number, voters: readonly number[]): void {
    this.#renewed |= only(replica)
    if (countIn(this.#renewed, voters) < majorityOf(voters.length)) return
    this.#renewed = NO_MEMBERS
    this.#drops.clear()
    for (const definition of this.#opened.values())
      this.#contradicted.set(definitionFingerprint(definition), NO_MEMBERS)
  }

  /** A replica has this confirmed definition. Returns the numbers of the keyspaces in use that it proves to be gone. */
  confirmed(definition: KeyspaceDefinition, replica: number, voters: readonly number[]): readonly number[] {
    if (this.#contradicted.size === 0) return []
    const records = definitionFingerprint(definition)
    for (const [other, by] of this.#contradicted) {
      if (other === records || this.#opened.get(other)?.name !== definition.name) continue
      this.#contradicted.set(other, by | only(replica))
      if (countIn(by | only(replica), voters) >= majorityOf(voters.length)) this.#gone.add(other)
    }
    return this.#removeDropped()
  }

  /** The members have agreed on this definition just now. */
  agreed(definition: KeyspaceDefinition): void {
    if (this.#gone.size > 0) this.#gone.delete(definitionFingerprint(definition))
  }

  #removeDropped(): readonly number[] {
    const gone = [...this.#opened].filter(([, definition]) => this.hasDropped({ definition }))
    for (const [number, definition] of gone) {
      this.#opened.delete(number)
      this.#gone.add(definitionFingerprint(definition))
      this.#contradicted.delete(number)
    }
    return gone.map(([number]) => number)
  }
}
