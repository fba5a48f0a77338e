/**
 * The numbers by which requests name keyspaces whose options were changed.
 *
 * Each step of a change has a number of its own (options/revision.ts), while the records keep that of the first
 * definition. A replica serves requests that name its own step or the one before, and refuses the rest: what they would
 * count with other quorums no longer meets the calls of others. Whoever is behind is told the present definition ahead
 * of the answer.
 */
import {
  definitionFingerprint,
  requestFingerprint,
  type KeyspaceDefinition,
} from '../model/options/keyspace-definition.ts'
import type { Errand, Request } from '../protocol/message.ts'
import type { Address, Step } from '../protocol/step.ts'

interface Named {
  readonly definition: KeyspaceDefinition
  /** Whether the number is that of the present definition, of the one before, or older. */
  readonly age: 'present' | 'before' | 'older'
}

/** The number of no keyspace. */
const NO_RECORDS = -2

export class RequestNames {
  /** Keyspaces whose options were never changed are left out: their one number is that of their records. */
  readonly #named = new Map<number, Named>()

  /** A definition is registered now. */
  add(definition: KeyspaceDefinition): void {
    const { revised } = definition
    if (revised === undefined) return
    this.remove(definition)
    this.#named.set(revised.origin, { definition, age: 'older' })
    this.#named.set(revised.after, { definition, age: 'before' })
    this.#named.set(requestFingerprint(definition), { definition, age: 'present' })
  }

  /** The keyspace is no longer registered, or has another definition. */
  remove(definition: KeyspaceDefinition): void {
    if (this.#named.size === 0) return
    const keyspace = definitionFingerprint(definition)
    for (const [number, named] of this.#named) {
      if (definitionFingerprint(named.definition) === keyspace) this.#named.delete(number)
    }
  }

  definitionOf(number: number): KeyspaceDefinition | undefined {
    return this.#named.get(number)?.definition
  }

  /** The number of the records that requests with this number are about; `NO_RECORDS` if `take` has more to do with them. */
  recordsOf(number: number): number {
    if (this.#named.size === 0) return number
    const named = this.#named.get(number)
    if (named === undefined) return number
    return named.age === 'present' ? definitionFingerprint(named.definition) : NO_RECORDS
  }

  /** The request with the number of the records. Refuses one that names older options, and returns nothing. */
  take<Asked extends Request | Errand>(request: Asked, from: Address, step: Step): Asked | undefined {
    const named = this.#named.size > 0 && 'keyspace' in request ? this.#named.get(request.keyspace) : undefined
    if (named === undefined || !('keyspace' in request)) return request
    const { definition, age } = named
    if (age !== 'present') step.send(from, { kind: 'opened', id: 0, round: 0, definition, confirmed: true })
    if (age !== 'older') return { ...request, keyspace: definitionFingerprint(definition) }
    const { id, round } = request
    step.send(from, { kind: 'refused', id, round, code: 'unknown-keyspace', detail: 'its options were changed' })
    return undefined
  }
}
