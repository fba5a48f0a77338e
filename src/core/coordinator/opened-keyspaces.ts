/**
 * The definitions of keyspaces that a coordinator uses, and which of them were changed or dropped.
 *
 * A replica that has forgotten a keyspace is taught it from here. Handles that the application holds stay valid while the
 * options change: each call uses the present definition in place of that of its handle.
 */
import {
  definitionFingerprint,
  requestFingerprint,
  type KeyspaceDefinition,
} from '../model/options/keyspace-definition.ts'
import { isLater } from '../model/options/revision.ts'
import type { Keyspace } from '../requests/keyspace.ts'

export class OpenedKeyspaces {
  /** By each number that requests have named them by, and by that of their records: the present definition. */
  readonly #opened = new Map<number, KeyspaceDefinition>()
  /** By name: how many keyspaces were dropped, as far as this process has heard. */
  readonly #drops = new Map<string, number>()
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
    const gone = [...this.#opened].filter(([, definition]) => this.hasDropped({ definition })).map(([number]) => number)
    for (const number of gone) this.#opened.delete(number)
    return gone
  }
}
