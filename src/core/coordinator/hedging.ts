/**
 * Decides when an operation whose answers are overdue sends hedged requests.
 *
 * If all replicas are busy, each call would ask for its answer several times, and make them slower still. So hedges are
 * limited to a share of the answers, beyond a few that are always allowed. There is no limit once a call has waited
 * twice as long as another replica takes.
 */
import type { Peers } from '../peers/peers.ts'
import type { Operation } from '../requests/operation.ts'
import { hedgeAtMs, onBeat } from '../requests/turn.ts'
import { majorityOf } from '../model/quorum/quorum.ts'

/** How many calls can be hedged at once after a quiet time. */
const BURST = 32
/** The budget that each answer, and each millisecond, adds. */
const PER_ANSWER = 1 / 16
const PER_MS = 1 / 10

/** The operations whose answers can have values. */
const READS: ReadonlySet<Operation['kind']> = new Set(['get', 'scan', 'proposal'])

export class Hedging {
  readonly #peers: Peers
  readonly #timeoutMs: number
  #budget = BURST
  #filledAtMs = -Infinity

  /** @param timeoutMs that of the store, for rounds, which have none of their own */
  constructor(peers: Peers, timeoutMs: number) {
    this.#timeoutMs = timeoutMs
    this.#peers = peers
  }

  answered(count: number): void {
    if (this.#budget < BURST) this.#budget = Math.min(BURST, this.#budget + count * PER_ANSWER)
  }

  /** Whether the operation hedges now that its timer has run out. If not, the timer is set again. */
  isDue(operation: Operation, nowMs: number): boolean {
    if (this.#mayBeArriving(operation, nowMs) || this.#isLineFull(operation)) {
      operation.hedgeAtMs = hedgeAtMs(operation, this.#peers, nowMs)
      return false
    }
    const askedAtMs = operation.startedAtMs + operation.waitedMs
    // Other operations than gets and puts wait for more than answers.
    const fasterAtMs = operation.isSampled ? askedAtMs + 2 * this.#nextLatencyMs(operation, nowMs) : -Infinity
    if (nowMs <= fasterAtMs) {
      // Replicas may have become slower since they were asked.
      const dueAtMs = hedgeAtMs(operation, this.#peers, askedAtMs)
      if (nowMs < dueAtMs || !this.#spend(nowMs)) {
        const againAtMs = nowMs < dueAtMs ? dueAtMs : hedgeAtMs(operation, this.#peers, nowMs)
        operation.hedgeAtMs = Math.min(againAtMs, onBeat(fasterAtMs + 1))
        return false
      }
    }
    if (operation.mayWaitItsTurn) return true
    operation.list.replicas.forEach((replica, position) => {
      const isSilent =
        operation.wasAsked(position) && !operation.hasAnswered(position) && !operation.hasFailed(position)
      if (isSilent) this.#peers.overdue(replica, nowMs - askedAtMs)
    })
    return true
  }

  /** After a hedge: the operation waits at least as long again as it has so far. */
  backOff(operation: Operation, nowMs: number): void {
    const askedAtMs = operation.startedAtMs + operation.waitedMs
    const againAtMs = Math.min(2 * nowMs - askedAtMs, nowMs + operation.hedgeMsMax)
    operation.hedgeAtMs = Math.max(hedgeAtMs(operation, this.#peers, nowMs), againAtMs)
  }

  /**
   * A large answer takes its time, and a second one would probably share the same line. It gets half of the timeout.
   */
  #mayBeArriving({ kind, list, sentAtMs, startedAtMs, timeoutMs }: Operation, nowMs: number): boolean {
    if (!READS.has(kind) || nowMs - startedAtMs >= (timeoutMs < Infinity ? timeoutMs : this.#timeoutMs) / 2)
      return false
    const awaited = list.replicas.filter((_, position) => sentAtMs[position] !== undefined)
    return awaited.some((replica) => this.#peers.linkTo(replica).congestion.isReceiving)
  }

  /**
   * Calls queue on the links to a majority of the replicas, and on each link that a get waits for. A hedge would fetch
   * the value again through those queues, and so keep them full after the line has recovered.
   */
  #isLineFull({ kind, list: { replicas }, sentAtMs }: Operation): boolean {
    if (kind !== 'get') return false
    const hasQueue = (replica: number): boolean => this.#peers.linkTo(replica).congestion.callsLagMs > 0
    const awaited = replicas.filter((_, position) => sentAtMs[position] !== undefined)
    return (
      awaited.length > 0 && awaited.every(hasQueue) && replicas.filter(hasQueue).length >= majorityOf(replicas.length)
    )
  }

  /** The round trip to the nearest replica that was not asked yet; `Infinity` if there is none. */
  #nextLatencyMs({ list, asked }: Operation, nowMs: number): number {
    const next = this.#peers.view(list, nowMs).order.find((position) => !(asked & (1 << position)))
    return next === undefined ? Infinity : this.#peers.latencyMs(list.replicas[next] as number)
  }

  #spend(nowMs: number): boolean {
    this.#budget = Math.min(BURST, this.#budget + (nowMs - this.#filledAtMs) * PER_MS)
    this.#filledAtMs = nowMs
    if (this.#budget < 1) return false
    this.#budget--
    return true
  }
}
