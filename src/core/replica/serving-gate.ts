/**
 * Whether the replica may serve a request: it has to know the keyspace, and for reads and votes it must not have lost
 * anything. Each check sends the refusal itself.
 *
 * Until a peer has confirmed its data, it serves only requests that follow a `waive` (coordinator/waivers.ts).
 */
import type { DotAssigner } from '../ap/dot-assigner.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Request, Waive } from '../protocol/message.ts'
import type { Refusal } from '../protocol/refusal.ts'
import type { Address, Step } from '../protocol/step.ts'
import { UNCONFIRMED, type Recovery } from '../recovery/recovery.ts'
import type { Keyspaces } from '../registry/registered-keyspaces.ts'

type KeyspaceRequest = Extract<Request, { readonly keyspace: number }>

const MAY_HAVE_FORGOTTEN = 'the replica may have lost writes, and is recovering them from the others'
const MAY_HAVE_PROMISED = 'the replica has lost its data, or cannot rule it out yet, so it may have forgotten promises'

export class ServingGate {
  readonly #keyspaces: Keyspaces
  readonly #recovery: Recovery | undefined
  readonly #dotAssigner: DotAssigner
  /** By sender: the id in its last `waive`. */
  readonly #waivers = new Map<Address, number>()

  constructor(keyspaces: Keyspaces, recovery: Recovery | undefined, dotAssigner: DotAssigner) {
    this.#keyspaces = keyspaces
    this.#recovery = recovery
    this.#dotAssigner = dotAssigner
  }

  /** Whether the replica has all writes of an AP keyspace that it has acknowledged. */
  isServing(definition: KeyspaceDefinition): boolean {
    return this.#recovery === undefined || this.#recovery.stateOf(definition) === 'serving'
  }

  waive({ id }: Waive, from: Address): void {
    this.#waivers.set(from, id)
  }

  /** A connection was closed. */
  forget(from: Address): void {
    this.#waivers.delete(from)
  }

  isWaived({ id }: KeyspaceRequest, from: Address): boolean {
    return this.#waivers.size > 0 && this.#waivers.get(from) === id
  }

  /** Like `isServing` for a request that `requireKeyspace` has passed, and that may accept unconfirmed data. */
  serves(definition: KeyspaceDefinition, request: KeyspaceRequest, from: Address): boolean {
    return this.isWaived(request, from) ? this.#recovery?.isRecovering(definition) !== true : this.isServing(definition)
  }

  /** Returns the definition of the request's keyspace. Refuses the request if it is unknown, or if the replica serves none. */
  requireKeyspace(request: KeyspaceRequest, from: Address, step: Step): KeyspaceDefinition | undefined {
    const definition = this.#keyspaces.definitionOf(request.keyspace)
    const closed = this.#recovery?.refusalReason
    const isUnconfirmed = closed === UNCONFIRMED
    if (closed !== undefined && !(isUnconfirmed && this.isWaived(request, from))) {
      if (this.#drops(request)) return undefined
      // The coordinator may choose another coordinating replica, so a later copy of this request must not be accepted.
      if (request.kind === 'assign') this.#dotAssigner.pass(request, from)
      refuse(request, { code: isUnconfirmed ? 'unconfirmed' : 'catching-up', detail: closed }, from, step)
      return undefined
    }
    if (definition === undefined) refuse(request, { code: 'unknown-keyspace', detail: '' }, from, step)
    return definition
  }

  /** Like `requireKeyspace`, and also refuses if the replica may have lost writes or promises: for reads and Paxos requests. */
  mayRead(request: KeyspaceRequest, from: Address, step: Step): KeyspaceDefinition | undefined {
    const definition = this.requireKeyspace(request, from, step)
    return definition !== undefined && this.isRecovered(definition, request, from, step) ? definition : undefined
  }

  /** Whether no writes or promises are missing in the keyspace. Refuses the request if they may be. */
  isRecovered(definition: KeyspaceDefinition, request: KeyspaceRequest, from: Address, step: Step): boolean {
    if (this.#recovery === undefined) return true
    const isAcceptor = definition.mode === 'cp'
    const isVote = isAcceptor && !(request.kind === 'read-register' && this.isWaived(request, from))
    const isWhole = isVote ? this.#recovery.mayVote(definition) : this.serves(definition, request, from)
    if (isWhole) return true
    if (this.#drops(request)) return false
    refuse(request, { code: 'catching-up', detail: isAcceptor ? MAY_HAVE_PROMISED : MAY_HAVE_FORGOTTEN }, from, step)
    return false
  }

  /** A watcher takes silence to mean that nothing has changed, and would not ask again soon. */
  #drops({ kind }: KeyspaceRequest): boolean {
    return this.#recovery?.isNew === true && kind !== 'watch'
  }
}

export function refuse(
  { id, round }: { readonly id: number; readonly round: number },
  { code, detail }: Refusal,
  from: Address,
  step: Step,
): void {
  step.send(from, { kind: 'refused', id, round, code, detail })
}
