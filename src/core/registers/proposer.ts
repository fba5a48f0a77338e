/**
 * The coordinator's half of registers: a Paxos proposer with a queue for each key.
 *
 * A queue has at most one round under way, which serves all operations that wait. After a preempted round the queue
 * backs off for a random time, up to twice as long after each, so that competing proposers get out of step.
 */
import type { Random } from '../base/random.ts'
import type { BallotSource } from '../model/paxos/ballot-source.ts'
import { requestFingerprint, type KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Stuck } from '../protocol/message.ts'
import type { Keyspace } from '../requests/keyspace.ts'
import type { Turn } from '../requests/turn.ts'
import { KeyQueue } from './key-queue.ts'
import type { Proposal, ProposalEnd, RoundRunner } from './proposal.ts'
import type { RegisterOperation, RegisterPlan, Rounds } from './register-operation.ts'
import { FRESH_READ, RegisterRepairs } from './register-repairs.ts'
import { RegisterWrite } from './register-write.ts'
import { backoffMs, ballotLeap } from './retry.ts'
import type { Now, Step } from '../protocol/step.ts'

/** What the coordinator provides. */
export interface ProposerHost {
  readonly random: Random
  readonly ballots: (proposer: number) => BallotSource
  keyspaceOf(definition: KeyspaceDefinition): Keyspace
  /** Starts a round, or a repair. */
  run(operation: Proposal | RegisterWrite, now: Now, step: Step): void
  /** Gives an operation a turn. */
  turn(operation: RegisterOperation, take: (turn: Turn) => void, now: Now, step: Step): void
  /** Ends a round that no operation waits for. */
  drop(operation: Proposal): void
}

class Queue extends KeyQueue<RegisterOperation> {
  readonly plan: RegisterPlan
  /** Preempted rounds in a row. */
  losses = 0
  resumesAtMs = 0

  constructor(plan: RegisterPlan) {
    super(plan.key)
    this.plan = plan
  }
}

export class Proposer implements Rounds, RoundRunner {
  readonly #host: ProposerHost
  /** By keyspace and key. A queue exists while operations wait in it. */
  readonly #queues = new Map<number, Map<string, Queue>>()
  readonly #pausing = new Set<Queue>()
  readonly #repairs = new RegisterRepairs()
  readonly #keyspaces = new Map<number, Keyspace>()
  #ballots: BallotSource | undefined

  constructor(host: ProposerHost) {
    this.#host = host
  }

  /** When the next queue ends its backoff. */
  get wakeAtMs(): number {
    let wakeAtMs = Infinity
    for (const { resumesAtMs } of this.#pausing) wakeAtMs = Math.min(wakeAtMs, resumesAtMs)
    return wakeAtMs
  }

  /** Adds the operation to its key's queue. */
  enqueue(operation: RegisterOperation, now: Now, step: Step): void {
    const { plan } = operation
    const queues = this.#queuesOf(plan)
    let queue = queues.get(plan.key)
    if (queue === undefined) queues.set(plan.key, (queue = new Queue(plan)))
    queue.waiting.push(operation)
    operation.isQueued = true
    operation.proposal = queue.round
    if (queue.round === undefined && !this.#pausing.has(queue)) this.#begin(queue, now, step)
  }

  /**
   * The operation has ended. If the queue is empty now, its round ends too. Returns whether a caller waits for the
   * result.
   */
  left(operation: RegisterOperation): boolean {
    operation.isOver = true
    if (operation.isQueued) this.#dequeue(operation)
    return !this.#repairs.ended(operation)
  }

  #dequeue(operation: RegisterOperation): void {
    const queues = this.#queuesOf(operation.plan)
    const queue = queues.get(operation.plan.key)
    const place = queue?.waiting.indexOf(operation) ?? -1
    if (queue === undefined || place < 0) return
    queue.waiting.splice(place, 1)
    if (queue.waiting.length > 0) return
    if (queue.round !== undefined) this.#host.drop(queue.round)
    this.#pausing.delete(queue)
    queues.delete(queue.key)
  }

  #queuesOf({ keyspace: { fingerprint } }: RegisterPlan): Map<string, Queue> {
    let queues = this.#queues.get(fingerprint)
    if (queues === undefined) this.#queues.set(fingerprint, (queues = new Map<string, Queue>()))
    return queues
  }

  /** Repairs a register that an acceptor reported as stuck. */
  settle({ definition, key, promised }: Stuck, now: Now, step: Step): void {
    this.#ballotSource.observe(promised)
    const keyspace = this.#keyspaceOf(definition)
    const { random } = this.#host
    const times = { nowMs: now.monoMs, timeoutMs: keyspace.timeoutMs }
    const plan = { keyspace, key, list: keyspace.listOf(key), times }
    if (this.#repairs.isFull || this.#queuesOf(plan).has(key)) return
    const read = { change: FRESH_READ, op: random.identity(), at: 0, isRetry: false }
    const operation = new RegisterWrite({ ...plan, ...read }, this)
    this.#repairs.run(operation, () => this.#host.run(operation, now, step))
  }

  #keyspaceOf(definition: KeyspaceDefinition): Keyspace {
    const fingerprint = requestFingerprint(definition)
    const known = this.#keyspaces.get(fingerprint)
    if (known !== undefined) return known
    const keyspace = this.#host.keyspaceOf(definition)
    this.#keyspaces.set(fingerprint, keyspace)
    return keyspace
  }

  tick(now: Now, step: Step): void {
    for (const queue of this.#pausing) {
      if (now.monoMs < queue.resumesAtMs) continue
      this.#pausing.delete(queue)
      this.#begin(queue, now, step)
    }
  }

  ended(proposal: Proposal, { end }: ProposalEnd, now: Now, step: Step): void {
    const queue = this.#queuesOf(proposal.plan).get(proposal.plan.key)
    if (queue?.ended(proposal) !== true) return
    this.#ballotSource.observe(proposal.preemptedBy)
    if (end === 'preempted') this.#backOff(queue, proposal, now, step)
    else if (end === 'outdated') this.#begin(queue, now, step)
    else if (end === 'won') this.#won(queue, proposal, now, step)
    else this.#unreachable(queue, now, step)
  }

  #won(queue: Queue, proposal: Proposal, now: Now, step: Step): void {
    queue.losses = 0
    for (const { operation: served, verdict } of proposal.decided) {
      const operation = served as RegisterOperation
      if (operation.isOver) continue
      this.#host.turn(operation, (turn) => operation.conclude(verdict, proposal, turn), now, step)
    }
    if (queue.waiting.length > 0) this.#begin(queue, now, step)
  }

  #unreachable(queue: Queue, now: Now, step: Step): void {
    for (const operation of queue.waiting.slice()) {
      this.#host.turn(operation, (turn) => operation.outOfReach('too few replicas can answer', turn), now, step)
    }
  }

  #backOff(queue: Queue, proposal: Proposal, now: Now, step: Step): void {
    const spanMs = backoffMs(now.monoMs - proposal.startedAtMs, queue.losses)
    queue.losses++
    queue.resumesAtMs = now.monoMs + this.#host.random.fraction() * spanMs
    for (const operation of queue.waiting) operation.isPreempted = true
    this.#pausing.add(queue)
    step.wakeAt = Math.min(step.wakeAt, queue.resumesAtMs)
  }

  #begin(queue: Queue, now: Now, step: Step): void {
    const { keyspace, key } = queue.plan
    // Another one than that of the operations, if a member was added since.
    const list = keyspace.listOf(key)
    const ballot = this.#ballotSource.next(ballotLeap(queue.losses))
    const round = queue.nextRound({ keyspace, list, ballot, runner: this }, now.monoMs)
    for (const operation of queue.waiting) operation.proposal = round
    this.#host.run(round, now, step)
  }

  /** Created with the first round, because a random number is drawn for it. */
  get #ballotSource(): BallotSource {
    return (this.#ballots ??= this.#host.ballots(this.#host.random.identity()))
  }
}
