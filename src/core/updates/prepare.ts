/**
 * The first phase of a round: a read with blocking repair, whose requests also ask for a promise.
 *
 * It asks all replicas, so that each lets the calls on the key take the same turns, and a silent one delays nothing. A healthy round
 * takes this phase in a batch (fast-path/prepare-batch.ts).
 */
import type { GetPlan, GetResult } from '../ap/get-plan.ts'
import { Get } from '../ap/get.ts'
import type { Quorum } from '../model/quorum/quorum.ts'
import { choose } from '../model/quorum/tally.ts'
import type { View } from '../peers/peers.ts'
import type { Read } from '../protocol/message.ts'
import type { PrepareUpdate } from '../protocol/update-message.ts'
import type { OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'
import { isStrictUpdate } from './round-quorum.ts'
import { INTERPOSED, PREPARING, type UpdateRound } from '../requests/update-round.ts'

/**
 * All replicas are asked at once, so a hedge can only repeat requests, and waits at least this long. An update at a weak level looks
 * this often whether it can still have its round.
 */
export const PREPARE_PATIENCE_MS = 100

export class PrepareOperation extends Get {
  readonly #round: UpdateRound

  constructor(plan: GetPlan, round: UpdateRound) {
    super(plan)
    this.#round = round
    this.round = PREPARING
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind === 'update-declined') {
      turn.declined(answer)
      return this.fail(INTERPOSED, turn)
    }
    if (answer.kind !== 'update-promised') return super.receive(position, answer, turn)
    const { id, round, digest, record } = answer
    turn.observeBallot(answer.lastTicket)
    this.#round.promised(position, answer, position === turn.view.local)
    super.receive(position, { kind: 'read-answer', id, round, digest, record }, turn)
  }

  /** An update at a weak level does without a round once too many replicas are given up, or their disks stall. It waits for a new connection. */
  override hedge(turn: Turn): void {
    const { usable, stalled } = turn.view
    if (!this.#isWeak || this.plan.read.quorum.met((usable | turn.reconnecting) & ~stalled)) super.hedge(turn)
    else this.outOfReach('too few replicas can be reached', turn)
  }

  override get hedgeMsMin(): number {
    return this.round === PREPARING ? PREPARE_PATIENCE_MS : 0
  }

  override get hedgeMsMax(): number {
    return this.#isWeak ? PREPARE_PATIENCE_MS : super.hedgeMsMax
  }

  override get mayWaitItsTurn(): boolean {
    return true
  }

  get #isWeak(): boolean {
    return !isStrictUpdate(this.plan.keyspace, this.plan.list, this.#round.bid)
  }

  protected override preferredIn({ usable }: View): number {
    return usable
  }

  protected override requestFor(read: Read, turn: Turn): PrepareUpdate {
    return this.#round.prepare(
      read,
      roundTripTo(this.plan.read.quorum, turn.view, (position) => turn.distanceMs(position)),
    )
  }

  protected override resultOf(result: GetResult): GetResult {
    return { ...result, round: this.#round }
  }

  override get isSampled(): boolean {
    return false
  }

  /** A replica whose data may be an older copy may have forgotten promises. */
  override get acceptsUnconfirmed(): boolean {
    return false
  }
}

/** The round trip to the nearest quorum. */
export function roundTripTo(quorum: Quorum, { order }: View, distanceMs: (position: number) => number): number {
  const nearest = choose(quorum, order) ?? 0
  return Math.max(0, ...order.filter((position) => nearest & (1 << position)).map(distanceMs))
}
