/**
 * The inputs of a replica that wait because reads of the disk have used up their share of the turn.
 *
 * The replica reads synchronously, and cannot stop in the middle of an input. So inputs wait here in the order of their arrival, and
 * the records of one with many keys are first loaded into the cache, over as many turns as that takes.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { KeyName } from '../../core/model/hash-tree/hash-tree.ts'
import { recordSizeBytes } from '../../core/model/hash-tree/session-message.ts'
import type { Address } from '../../core/protocol/step.ts'
import type { Storage } from './storage.ts'
import { setImmediate } from '../system/timers.ts'

export interface QueuedInput {
  readonly from: Address
  /** The records to load first. */
  readonly names?: readonly KeyName[] | undefined
  /** The size of the values that it keeps in memory. */
  readonly sizeBytes?: number
  /** For an input of many requests: serves some while it stays first in the queue, and returns whether none is left for `run`. */
  readonly proceed?: () => boolean
  readonly run: () => void
}

/** Beyond this size the oldest inputs run at once. That blocks the process, so that TCP slows the senders. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024
/** No answer holds more, and further records would evict the first ones. */
const LOADED_BYTES_MAX = 2 * 1024 * 1024
/** A turn runs so many inputs, or a quarter of all, even if none of them reads the disk. */
const TURN_INPUTS = 512

export class ReadQueue {
  length = 0
  readonly #storage: Pick<Storage, 'read' | 'diskReads'>
  readonly #settle: () => void
  #newer: QueuedInput[] = []
  /** The oldest input is the last. */
  #older: QueuedInput[] = []
  readonly #counts = new Map<Address, number>()
  #sizeBytes = 0
  /** The records of the oldest input that are loaded. */
  #loaded = 0
  #loadedBytes = 0
  #isScheduled = false

  /** `settle` is called after the inputs of a turn. */
  constructor(storage: Pick<Storage, 'read' | 'diskReads'>, settle: () => void) {
    this.#storage = storage
    this.#settle = settle
    if (storage.diskReads !== undefined) storage.diskReads.onRenewed = () => this.#runTurn()
  }

  /** Whether a new input that may read the disk has to wait. */
  get isBusy(): boolean {
    return this.length > 0 || this.#isSpent
  }

  get #isSpent(): boolean {
    return this.#storage.diskReads?.isSpent === true
  }

  has(from: Address): boolean {
    return this.#counts.has(from)
  }

  isCached({ keyspace, key }: KeyName): boolean {
    return this.#storage.diskReads?.isCached(keyspace, key) !== false
  }

  add(input: QueuedInput): void {
    this.#newer.push(input)
    this.#count(input, 1)
    this.#schedule()
  }

  /** Runs all inputs now, however long the disk takes. */
  runAll(): void {
    while (this.length > 0) this.#runOldest()
  }

  #runTurn(): void {
    if (this.length === 0) return
    let left = Math.max(TURN_INPUTS, this.length / 4)
    while (this.length > 0 && (this.#sizeBytes > QUEUED_BYTES_MAX || (left-- > 0 && this.#load()))) this.#runOldest()
    this.#schedule()
    this.#settle()
  }

  /** A budget that is spent begins the next turn itself. */
  #schedule(): void {
    if (this.#isScheduled || this.#isSpent || this.length === 0) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      this.#runTurn()
    })
  }

  #oldest(): QueuedInput {
    if (this.#older.length === 0) [this.#older, this.#newer] = [this.#newer.toReversed(), []]
    return this.#older.at(-1) as QueuedInput
  }

  /** Loads records of the oldest input or lets it proceed, and returns whether it can run in this turn. */
  #load(): boolean {
    const { names, proceed } = this.#oldest()
    if (proceed !== undefined) return proceed()
    while (!this.#isSpent) {
      const name = names?.[this.#loaded++]
      if (name === undefined || this.#loadedBytes > LOADED_BYTES_MAX) return true
      try {
        const record = this.#storage.read(name.keyspace, name.key)
        if (record !== undefined) this.#loadedBytes += recordSizeBytes({ ...name, record })
      } catch (error) {
        // The replica meets a damaged record again, and answers for it.
        if (!(error instanceof QuorateError)) throw error
      }
    }
    return false
  }

  #runOldest(): void {
    const input = this.#oldest()
    this.#older.pop()
    this.#loaded = this.#loadedBytes = 0
    this.#count(input, -1)
    input.run()
  }

  #count({ from, sizeBytes = 0 }: QueuedInput, change: 1 | -1): void {
    const count = (this.#counts.get(from) ?? 0) + change
    if (count === 0) this.#counts.delete(from)
    else this.#counts.set(from, count)
    this.length += change
    this.#sizeBytes += change * sizeBytes
  }
}
