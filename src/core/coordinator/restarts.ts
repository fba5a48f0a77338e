/**
 * Restarts calls whose quorums no longer hold, because the options of their keyspace or the members have changed. A call
 * that may have had an effect restarts as a retry of the same operation.
 */
import type { ClusterLayout } from '../model/membership/layout.ts'
import type { LayoutChange } from '../model/membership/membership.ts'
import { debtsIn, keyspacesOf } from '../model/membership/owed-writes.ts'
import { isSameList, partsOf } from '../model/membership/placement.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { Call } from '../requests/coordinator-calls.ts'
import type { Operation } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import type { InFlight } from './in-flight.ts'

export interface RestartsConfig {
  readonly inFlight: InFlight
  /** Whether a batch, or an operation that took over from one, has the call with this id. */
  readonly isBatched: (id: number) => boolean
  readonly call: (call: Call, now: Now, step: Step) => number
  readonly remove: (operation: Operation) => void
  readonly turn: (operation: Operation, take: (turn: Turn) => void, now: Now, step: Step) => void
}

const SWEEP_AFTER = 1_024

export class Restarts {
  readonly #config: RestartsConfig
  /** The new id of a call, by its former one. */
  readonly #ids = new Map<number, number>()
  /** At this size the entries of calls that have ended are removed. */
  #sweepAt = SWEEP_AFTER

  constructor(config: RestartsConfig) {
    this.#config = config
  }

  /** The id under which a call runs now. */
  presentId(id: number): number {
    const next = this.#ids.get(id)
    return next === undefined ? id : this.presentId(next)
  }

  /** The call of this operation continues under another id. */
  moved({ id, batchId }: Operation, to: number): void {
    this.#ids.set(batchId === 0 ? id : batchId, to)
    if (this.#ids.size >= this.#sweepAt) this.#sweep()
  }

  #sweep(): void {
    const { inFlight, isBatched } = this.#config
    for (const former of this.#ids.keys()) {
      const id = this.presentId(former)
      if (inFlight.get(id) === undefined && !isBatched(id)) this.#ids.delete(former)
    }
    this.#sweepAt = 2 * this.#ids.size + SWEEP_AFTER
  }

  /** A replica has refused an operation for the earlier options of its keyspace. After a round, all calls of the keyspace restart. */
  afterRevision(refused: Operation, now: Now, step: Step): void {
    const { inFlight } = this.#config
    const all = refused.kind === 'proposal' ? inFlight.all().filter(({ kind }) => kind !== 'proposal') : [refused]
    for (const operation of all) {
      const isAffected = operation.keyspaceFingerprint === refused.keyspaceFingerprint
      if (isAffected && inFlight.has(operation)) this.#restart(operation, now, step)
    }
  }

  /**
   * Restarts those of the operations whose answers so far must not count beside later ones.
   *
   * @param isNext whether no layout was skipped
   */
  afterLayout(
    operations: readonly Operation[],
    change: LayoutChange & { readonly isNext: boolean },
    now: Now,
    step: Step,
  ): void {
    const { gone, renewed, hasOtherQuorums, isNext } = change
    const { inFlight, turn } = this.#config
    for (const operation of operations) {
      const { list, tookMs, call } = operation
      const isVoid =
        renewed.some((replica) => (tookMs[list.replicas.indexOf(replica)] ?? -1) >= 0) ||
        (list.joint !== undefined && gone.some((replica) => list.replicas.includes(replica)))
      const isAffected = isVoid || (hasOtherQuorums && !(isNext && hasPresentQuorum(operation)))
      if (!isAffected || !inFlight.has(operation)) continue
      // Operations on registers continue in their own way.
      if (call === undefined || call.kind === 'register-get' || call.kind === 'change') {
        turn(operation, (its) => operation.displaced(its), now, step)
      } else turn(operation, () => (operation.isOutdated = true), now, step)
    }
  }

  /** A replica that has lost the key cannot be asked again for a dot, so a write first waits for the answer that is under way. */
  afterTurn(operation: Operation, turn: Turn, now: Now, step: Step): void {
    if (!operation.awaitsAnswerBeforeRestart(turn)) this.#restart(operation, now, step)
  }

  /** Restarts the reads if a debt has ended. Answers from before lack the writes that were owed. */
  afterDebts(before: ClusterLayout, layout: ClusterLayout, now: Now, step: Step): void {
    const { inFlight } = this.#config
    const ended = debtsIn(before).filter(
      ({ name, at }) => !debtsIn(layout).some((debt) => debt.name === name && debt.at === at),
    )
    if (ended.length === 0) return
    const owed = new Set(ended.flatMap(keyspacesOf))
    for (const operation of inFlight.all()) {
      const { call } = operation
      const isAffected = (call?.kind === 'get' || call?.kind === 'scan') && owed.has(call.keyspace.storageId)
      if (isAffected && inFlight.has(operation)) this.#restart(operation, now, step)
    }
  }

  /** Restarts reads and rounds that could write what the replica's earlier incarnation has told them. */
  afterDataLoss(replica: number, now: Now, step: Step): void {
    const { inFlight, turn } = this.#config
    for (const operation of inFlight.all()) {
      const { list, tookMs, call, kind } = operation
      const position = list.replicas.indexOf(replica)
      // A round can build on the answers to an earlier one.
      if (position < 0 || (kind !== 'proposal' && (tookMs[position] ?? -1) < 0) || !inFlight.has(operation)) continue
      if (kind === 'proposal' || call?.kind === 'register-get')
        turn(operation, (its) => operation.displaced(its), now, step)
      else if (call?.kind === 'get') this.#restart(operation, now, step)
    }
  }

  /** A read has waited for so long that no replica takes its record as a repair any more (tombstones/message-age.ts). */
  afterAging(operation: Operation, now: Now, step: Step): void {
    if (operation.call?.kind === 'get') this.#restart(operation, now, step)
  }

  #restart(operation: Operation, now: Now, step: Step): void {
    const call = operation.renewal
    this.#config.remove(operation)
    if (!operation.leave() || call === undefined) return
    const id = this.#config.call({ ...call, timeoutMs: operation.deadlineMs - now.monoMs }, now, step)
    if (id !== 0) this.moved(operation, id)
  }
}

/** Whether it needs a quorum of the replicas that its key has now. One that needs another quorum as well can continue. */
function hasPresentQuorum({ call, list }: Operation): boolean {
  if (call === undefined || !('key' in call)) return false
  const present = call.keyspace.listOf(call.key)
  return partsOf(list).some((part) => isSameList(part, present))
}
