/**
 * A small model of changing the quorums of a keyspace while calls go on: one key on three replicas.
 *
 * A change takes three steps. Each request names the step that its caller knows, and a replica serves its own step and the
 * one before. The model looks for strict reads that miss an acknowledged write.
 */
import type { Random } from '../../../../src/core/base/random.ts'

/** A rule that a broken variant leaves out. */
export type Omission =
  /** Between the earlier quorums and the new ones, calls need both. */
  | 'both'
  /** Each step begins when all replicas have taken the one before. */
  | 'confirmation'
  /** Replicas refuse what is older than the step before theirs. */
  | 'refusal'
  /** Before the key is copied, the replicas refuse calls with the earlier quorums alone. */
  | 'closing'
  /** The key is copied to a quorum of both kinds before the new quorums are used alone. */
  | 'copy'

export interface Counts {
  readonly read: number
  readonly write: number
}

/** 0: the earlier quorums. 1: both. 2: both, and the earlier ones alone are refused. 3: the new ones. */
type Stage = 0 | 1 | 2 | 3

interface Replica {
  stage: Stage
  version: number
}

interface Caller {
  stage: Stage
}

interface Call {
  readonly isRead: boolean
  readonly stage: Stage
  readonly needed: number
  /** For a read: the newest write that was acknowledged before it began. For a write: its version. */
  readonly version: number
  readonly answered: Set<Replica>
  seen: number
  isOver: boolean
}

const CALLERS = 3
const REPLICAS = 3

/** All pairs of which reads meet writes. */
export const STRICT: readonly Counts[] = [1, 2, 3].flatMap((read) =>
  [1, 2, 3].filter((write) => read + write > REPLICAS).map((write) => ({ read, write })),
)

export class AlterModel {
  readonly problems: string[] = []
  /** Reads that had the new quorums alone. */
  newReads = 0
  readonly #random: Random
  readonly #omits: Omission | undefined
  readonly #before: Counts
  readonly #after: Counts
  readonly #replicas: readonly Replica[] = Array.from({ length: REPLICAS }, () => ({ stage: 0, version: 0 }))
  readonly #callers: readonly Caller[] = Array.from({ length: CALLERS }, () => ({ stage: 0 }))
  /** What is on its way, in no order. */
  readonly #messages: (() => void)[] = []
  #written = 0
  #acknowledged = 0
  /** What the copy has read, and from how many replicas; then the replicas that have stored it. */
  #copied = 0
  #copyRead = new Set<Replica>()
  #copyStored = new Set<Replica>()

  constructor(random: Random, change: { readonly before: Counts; readonly after: Counts }, omits?: Omission) {
    this.#random = random
    this.#before = change.before
    this.#after = change.after
    this.#omits = omits
  }

  play(steps: number): void {
    for (let step = 0; step < steps; step++) {
      const choice = this.#random.fraction()
      if (choice < 0.12) this.#begin(this.#random.pick(this.#callers), this.#random.chance(0.6))
      else if (choice < 0.2) this.#advance()
      else this.#deliver()
    }
  }

  #quorums(stage: Stage): Counts {
    if (stage === 0) return this.#before
    if (stage === 3 || this.#omits === 'both') return this.#after
    const [before, after] = [this.#before, this.#after]
    return { read: Math.max(before.read, after.read), write: Math.max(before.write, after.write) }
  }

  #begin(caller: Caller, isRead: boolean): void {
    const { stage } = caller
    const quorums = this.#quorums(stage)
    const version = isRead ? this.#acknowledged : ++this.#written
    const needed = isRead ? quorums.read : quorums.write
    const call: Call = { isRead, stage, needed, version, answered: new Set(), seen: 0, isOver: false }
    for (const replica of this.#replicas) this.#messages.push(() => this.#ask(caller, call, replica))
  }

  #ask(caller: Caller, call: Call, replica: Replica): void {
    const { stage } = replica
    if (stage > call.stage + 1 && this.#omits !== 'refusal') {
      // The caller learns the step, and the call begins anew.
      this.#messages.push(() => {
        caller.stage = later(caller.stage, stage)
        call.isOver = true
      })
      return
    }
    replica.stage = later(stage, call.stage)
    if (!call.isRead) replica.version = Math.max(replica.version, call.version)
    const { version } = replica
    this.#messages.push(() => {
      if (this.#random.chance(0.5)) caller.stage = later(caller.stage, stage)
      if (!call.isOver) this.#answered(call, replica, version)
    })
  }

  #answered(call: Call, replica: Replica, version: number): void {
    call.answered.add(replica)
    call.seen = Math.max(call.seen, version)
    if (call.answered.size < call.needed) return
    call.isOver = true
    if (!call.isRead) this.#acknowledged = Math.max(this.#acknowledged, call.version)
    else if (call.seen < call.version) {
      this.problems.push(`a read saw ${call.seen}, and ${call.version} was acknowledged`)
    } else if (call.stage === 3) this.newReads++
  }

  /** Has a replica take the next step, or copies a part. */
  #advance(): void {
    const stages = this.#replicas.map(({ stage }) => stage)
    const [least, most] = [Math.min(...stages), Math.max(...stages)]
    const isEnough = this.#omits === 'confirmation' ? most > least : false
    const present = (isEnough ? most : least) as Stage
    if (present === 3) return
    const isLast = present === 2 || (present === 1 && this.#omits === 'closing')
    if (isLast && this.#omits !== 'copy' && !this.#isCopied()) return this.#copy()
    const next = isLast ? 3 : ((present + 1) as Stage)
    const replica = this.#random.pick(this.#replicas.filter(({ stage }) => stage < next))
    replica.stage = next
  }

  #isCopied(): boolean {
    return this.#copyStored.size >= this.#quorums(2).write
  }

  /** Reads from a replica after the other, and then has as many store what was found as a write needs. */
  #copy(): void {
    const { read } = this.#quorums(2)
    const replica = this.#random.pick(this.#replicas)
    if (this.#copyRead.size < read) {
      this.#copyRead.add(replica)
      this.#copied = Math.max(this.#copied, replica.version)
      return
    }
    replica.version = Math.max(replica.version, this.#copied)
    this.#copyStored.add(replica)
  }

  #deliver(): void {
    if (this.#messages.length === 0) return
    const at = this.#random.below(this.#messages.length)
    this.#messages.splice(at, 1)[0]?.()
  }
}

function later(one: Stage, other: Stage): Stage {
  return one > other ? one : other
}
