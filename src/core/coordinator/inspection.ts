/**
 * Reads the copy of a key from each of its replicas, in a keyspace of any kind, and compares the copies.
 *
 * An inspection sends only reads, so it repairs nothing and completes no Paxos round. It needs no quorum: a replica that has not
 * answered by the deadline is part of the result. It shows unconfirmed data too, since it promises nothing about the value.
 */
import { QuorateError, type Outcome, type ReplicaSaid } from '../base/errors.ts'
import { CountQuorum, firstPositions, type Quorum, type PositionSet } from '../model/quorum/quorum.ts'
import { digestOf, mergeRecords } from '../model/records/merge.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { Names } from '../peers/peers.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { InspectCall } from '../requests/coordinator-calls.ts'
import { Operation, type OperationAnswer } from '../requests/operation.ts'
import type { Turn } from '../requests/turn.ts'

export interface ComparedCopy {
  readonly replica: string
  /** A `current` copy includes all others that were read. A copy that is `behind` can be concurrent with a third one as well. */
  readonly state: 'current' | 'behind' | 'concurrent' | 'unknown'
  /** Why the state is `unknown`. */
  readonly reason: ReplicaSaid | undefined
  /** The replicas whose copies have all that this one has, and more. */
  readonly behind: readonly string[]
  /** The replicas whose copies have a write that this one lacks, and lack one that it has. */
  readonly concurrentWith: readonly string[]
  readonly record: StoredRecord | undefined
}

export interface InspectResult {
  readonly kind: 'inspect'
  /** One for each replica of the key, by name. */
  readonly copies: readonly ComparedCopy[]
}

export class Inspection extends Operation {
  readonly kind = 'get'
  readonly keyspaceName: string
  readonly keyspaceFingerprint: number
  readonly #call: InspectCall
  readonly #names: Names
  /** By name, for the replicas that have answered. */
  readonly #records = new Map<string, StoredRecord | undefined>()

  constructor(call: InspectCall, names: Names, nowMs: number) {
    const { keyspace, key, timeoutMs = keyspace.timeoutMs } = call
    super(keyspace.listOf(key), { nowMs, timeoutMs })
    this.keyspaceName = keyspace.name
    this.keyspaceFingerprint = keyspace.fingerprint
    this.#call = call
    this.#names = names
  }

  override get quorum(): Quorum {
    const { length } = this.list.replicas
    return new CountQuorum(length, firstPositions(length))
  }

  override get acceptsUnconfirmed(): boolean {
    return true
  }

  override begin(turn: Turn): void {
    this.hedge(turn)
  }

  override receive(position: number, answer: OperationAnswer, turn: Turn): void {
    if (answer.kind === 'read-answer') this.#keep(position, answer.record, turn)
    else if (answer.kind === 'read-register-ok') {
      const { promised, accepted, state } = answer
      const isWritten = state !== undefined && state.revision > 0
      this.#keep(position, isWritten ? { kind: 'register', promised, accepted, state } : undefined, turn)
    } else if (answer.kind === 'outdated') {
      // The next hedge asks with these epochs.
      turn.learn(answer.recoveryEpochs)
    }
  }

  override lost(position: number, turn: Turn): void {
    this.failed |= 1 << position
    this.#endIfComplete(turn)
  }

  override again(position: number, turn: Turn): void {
    this.#ask(1 << position, turn)
  }

  override hedge(turn: Turn): void {
    this.#ask(turn.view.usable & ~this.answered & ~this.failed, turn)
    this.#endIfComplete(turn)
  }

  override outcome(): Outcome {
    return 'none'
  }

  override waitingFor(): string {
    return 'no replica answered'
  }

  override ended(result: unknown, now: Now, step: Step): void {
    const isPartial = result instanceof QuorateError && result.code === 'QUORATE_TIMEOUT' && this.answered !== 0
    super.ended(isPartial ? this.#result() : result, now, step)
  }

  #ask(positions: PositionSet, turn: Turn): void {
    if (positions === 0) return
    const { id, round, keyspaceFingerprint: keyspace } = this
    const read = { id, round, keyspace, key: this.#call.key, digest: false }
    const { recoveryEpochs } = turn.view
    const isRegister = this.#call.keyspace.definition.mode === 'cp'
    this.asked |= positions
    turn.send(positions, isRegister ? { kind: 'read-register', ...read, recoveryEpochs } : { kind: 'read', ...read })
  }

  #keep(position: number, record: StoredRecord | undefined, turn: Turn): void {
    this.answered |= 1 << position
    this.#records.set(this.#names[this.list.replicas[position] as number] as string, record)
    this.#endIfComplete(turn)
  }

  #endIfComplete(turn: Turn): void {
    const { usable, expected } = turn.view
    if ((usable | expected) & ~this.answered & ~this.failed) return
    this.failed = ~this.answered
    if (this.answered === 0) this.outOfReach('no replica of the key can answer', turn)
    else turn.end(this.#result())
  }

  #result(): InspectResult {
    const said = this.said(this.#names)
    const answered = [...this.#records.keys()].toSorted()
    const compared = (replica: string): ComparedCopy => {
      const record = this.#records.get(replica)
      if (!answered.includes(replica)) {
        const reason = said[replica] === 'not asked' ? 'unreachable' : said[replica]
        return { replica, state: 'unknown', reason, behind: [], concurrentWith: [], record }
      }
      const richer = answered.filter((other) => !includes(record, this.#records.get(other)))
      const behind = richer.filter((other) => includes(this.#records.get(other), record))
      const concurrentWith = richer.filter((other) => !behind.includes(other))
      const state = behind.length > 0 ? 'behind' : richer.length > 0 ? 'concurrent' : 'current'
      return { replica, state, reason: undefined, behind, concurrentWith, record }
    }
    return { kind: 'inspect', copies: Object.keys(said).toSorted().map(compared) }
  }
}

/** Whether a repair with the other copy would leave this one as it is. */
function includes(copy: StoredRecord | undefined, other: StoredRecord | undefined): boolean {
  return digestOf(mergeRecords(copy, other)) === digestOf(copy)
}
