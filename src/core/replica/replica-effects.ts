/**
 * The order in which a host carries out what its replica returns: stage the writes, flush them, send the answers.
 *
 * A message waits for the disk if its step wrote a record, read one that is not durable yet, or may speak of any record.
 * All others leave at once. Messages that wait share one flush at the end of the host's turn, and leave in order after it.
 *
 * The hosts of production and of the simulator both send a replica's messages through this class. The caller calls the
 * machine with `step`, then `stage`, then `send`, and `endTurn` once it has handled its input. It stops the replica when
 * a flush fails.
 */
import type { LocalMessage, ToReplica } from '../protocol/message.ts'
import type { RecordChange } from '../model/records/record.ts'
import { KINDS } from '../protocol/message-kinds.ts'
import type { RefusalCode } from '../protocol/refusal.ts'
import { Step, type Address } from '../protocol/step.ts'
import { isBatchId } from '../protocol/request-ids.ts'
import type { FlushCounts } from './stall-detector.ts'

/** The part of a storage that makes changes durable. */
export interface Journal {
  /** Whether `commit` reaches a disk. */
  readonly durable: boolean
  /** Whether what was read last still waits for a commit: a record, or that there is none because it was erased. */
  readonly touchedStaged: boolean
  /** Makes a write or an erasure visible to reads at once. */
  stage(change: RecordChange): void
  /** Calls back once everything staged so far is durable, in the order of the calls; an error is final. */
  commit(done: (error?: Error) => void): void
}

export interface ReplicaEffectsConfig {
  readonly journal: Journal
  /** Hands a message to its receiver, now. */
  readonly deliver: (to: Address, message: LocalMessage) => void
  /** Called after each flush. It calls `release`, which delivers the messages that waited, unless the flush failed. */
  readonly flushed: (release: () => void, error: Error | undefined) => void
}

class Held {
  readonly to: Address[] = []
  readonly messages: LocalMessage[] = []
  /** How many answers they are. */
  count = 0
  /** The last of them, if it tells that writes are stored, and may tell it of more. */
  written: { readonly kind: 'written'; readonly id: number; readonly round: number; count: number } | undefined =
    undefined
}

export class ReplicaEffects {
  /** What the machine appends to. */
  readonly step: Step = new Step()
  readonly #config: ReplicaEffectsConfig
  #held = new Held()
  #heldCount = 0
  readonly #flushes = { asked: 0, ended: 0 }
  /** Whether something was staged since the last commit was asked for. */
  #isStaged = false

  constructor(config: ReplicaEffectsConfig) {
    this.#config = config
  }

  /** The number of messages that wait for the disk. */
  get held(): number {
    return this.#heldCount
  }

  get flushes(): FlushCounts {
    return this.#flushes
  }

  /**
   * Makes the step's writes visible. Returns whether its messages have to wait for the disk.
   *
   * @param message what the machine has handled; left out for a tick, a scan or a look, which may read any record
   */
  stage(message?: ToReplica): boolean {
    const { journal } = this.#config
    const { writes, dependsOnAll, messages } = this.step
    // Such a request reads no record, so `touchedStaged` would be that of the request before it.
    const isUnread = messages[0]?.kind === 'refused' && BEFORE_READING.has(messages[0].code)
    // This answer counts towards no quorum. It tells a lagging sender the present options, ahead of the refusal of its next request.
    const isAdvice = message?.kind === 'open' && message.id === 0 && messages[0]?.kind === 'opened'
    const isFree = isUnread || isAdvice
    const waits =
      journal.durable &&
      (message === undefined || writes.length > 0 || dependsOnAll || (!isFree && dependsOnStaged(message, journal)))
    for (const change of writes) {
      journal.stage(change)
      // Some writes have no answer. They are flushed at the end of the turn all the same.
      this.#isStaged ||= journal.durable
    }
    return waits
  }

  /** Delivers the step's messages, or holds them until the flush at the end of the turn. */
  send(waits: boolean): void {
    const { to, messages } = this.step
    for (let i = 0; i < to.length; i++) {
      const address = to[i] as Address
      const message = messages[i] as LocalMessage
      if (!waits || (message.kind === 'assigned' && message.isUnflushed === true))
        this.#config.deliver(address, message)
      else if (message.kind === 'written' && message.beside === undefined && isBatchId(message.id)) {
        this.holdWritten(address, message.id, message.round)
      } else this.hold(address, message)
    }
  }

  /** Holds an answer about a write that the host has staged itself, until the flush at the end of the turn. */
  hold(to: Address, message: LocalMessage): void {
    const held = this.#held
    this.#isStaged = true
    held.to.push(to)
    held.messages.push(message)
    held.written = undefined
    held.count++
    this.#heldCount++
  }

  /** The same for the answer that a write is stored. Those of writes whose ids follow each other are held as one message. */
  holdWritten(to: Address, id: number, round: number): void {
    const held = this.#held
    const { written } = held
    const isNext = written !== undefined && written.id + written.count === id && written.round === round
    if (isNext && held.to.at(-1) === to) {
      written.count++
      held.count++
      this.#heldCount++
      return
    }
    const first = { kind: 'written', id, round, count: 1 } as const
    this.hold(to, first)
    held.written = first
  }

  /** Asks for a flush of all that was staged. The messages that wait leave after it. */
  endTurn(): void {
    const held = this.#held
    if (held.to.length === 0 && !this.#isStaged) return
    this.#isStaged = false
    this.#held = new Held()
    this.#flushes.asked++
    const release = (): void => {
      this.#flushes.ended++
      this.#heldCount -= held.count
      for (let i = 0; i < held.to.length; i++) {
        this.#config.deliver(held.to[i] as Address, held.messages[i] as LocalMessage)
      }
    }
    this.#config.journal.commit((error) => this.#config.flushed(release, error))
  }
}

/** Refusals that say nothing about the record. */
const BEFORE_READING: ReadonlySet<RefusalCode> = new Set(['too-old', 'unknown-keyspace', 'wrong-kind', 'other-life'])

/** Whether the answer speaks of something that may still wait for the disk. */
function dependsOnStaged({ kind }: ToReplica, journal: Journal): boolean {
  const { restsOn } = KINDS[kind]
  return restsOn === 'registry' || (restsOn === 'record' && journal.touchedStaged)
}
