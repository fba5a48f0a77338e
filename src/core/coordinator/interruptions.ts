/**
 * Tells operations of lost links, and carries them over a connection that breaks and is replaced at once, as when a proxy reloads.
 *
 * An operation that has a quorum without the replica goes on without it. Any other hears nothing of the break for as long as a new
 * connection is expected. It then repeats its request over that one, which is as safe as any duplicate, or learns of the loss.
 */
import type { Peers } from '../peers/peers.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { Operation } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import type { InFlight } from './in-flight.ts'

export interface InterruptionsConfig {
  readonly peers: Peers
  readonly inFlight: InFlight
  readonly turn: (operation: Operation, take: (turn: Turn) => void, now: Now, step: Step) => void
  readonly hedge: (operation: Operation, now: Now, step: Step) => void
}

export class Interruptions {
  readonly #config: InterruptionsConfig
  /** By replica: the operations that wait for its new connection. */
  readonly #waiting = new Map<number, Set<Operation>>()

  constructor(config: InterruptionsConfig) {
    this.#config = config
  }

  /** The link to a replica has ended. */
  lost(replica: number, now: Now, step: Step): void {
    const { peers, inFlight } = this.#config
    const waiting = new Set<Operation>()
    const mayReturn = peers.interrupted.has(replica)
    if (mayReturn) {
      peers.linking(replica, now.monoMs)
      this.#waiting.set(replica, waiting)
    }
    for (const operation of inFlight.all()) {
      if (mayReturn && !operation.outlastsLostLinks && this.#lacksQuorum(operation, now)) waiting.add(operation)
      else this.#tell(operation, replica, { isBack: false }, now, step)
    }
  }

  /** Ends the wait for the replicas that have answered again, or are no longer expected to. */
  settle(now: Now, step: Step): void {
    const { peers, inFlight, hedge } = this.#config
    for (const [replica, waiting] of this.#waiting) {
      if (peers.expected(replica, now.monoMs)) continue
      const isBack = peers.usable(replica, now.monoMs)
      peers.interrupted.delete(replica)
      this.#waiting.delete(replica)
      for (const operation of waiting) this.#tell(operation, replica, { isBack }, now, step)
      for (const operation of inFlight.all()) {
        const isConcerned = operation.kind === 'proposal' || (isBack && operation.sentAtMs.length > 0)
        if (!isConcerned || !inFlight.has(operation) || !operation.list.replicas.includes(replica)) continue
        if (!operation.quorum.met(operation.answered | operation.possible)) hedge(operation, now, step)
      }
    }
  }

  #lacksQuorum(operation: Operation, { monoMs }: Now): boolean {
    if (operation.sentAtMs.length === 0) return false
    const view = this.#config.peers.view(operation.list, monoMs)
    const order = view.order.filter((position) => !operation.hasFailed(position))
    return !operation.couldBegin({ ...view, order, usable: view.usable & ~operation.failed })
  }

  #tell(operation: Operation, replica: number, { isBack }: { readonly isBack: boolean }, now: Now, step: Step): void {
    const { inFlight, turn } = this.#config
    const position = operation.list.replicas.indexOf(replica)
    if (!inFlight.has(operation) || position < 0 || !operation.wasAsked(position) || operation.hasFailed(position))
      return
    const isUnanswered = operation.sentAtMs[position] !== undefined
    operation.sentAtMs[position] = undefined
    if (!isBack) turn(operation, (its) => operation.lost(position, its), now, step)
    else if (isUnanswered) turn(operation, (its) => operation.again(position, its), now, step)
  }
}
