/**
 * The hash positions at which two replicas differ, until their records have been transferred.
 *
 * For each position this side offers its records, wants the peer's, or both. If the records of one position do not fit
 * into a message, the next message continues within that position.
 *
 * A transfer has three steps. `take` selects positions. Once the local records are read, `taken` learns how many of them
 * fit into the message. Once the peer has answered, `again` queues the wanted positions that its answer has left out.
 */
import type { RangeList } from '../model/hash-tree/session-message.ts'

interface Entry {
  readonly copies: number
  readonly partition: number
  readonly position: number
  readonly offer: boolean
  readonly want: boolean
  /** The records already transferred: those of this side while it has some to offer, and then the peer's. */
  readonly skip: number
}

/** The positions of one transfer. Only the first can have records to skip. */
export interface TransferPositions {
  readonly copies: number
  readonly entries: readonly Entry[]
  /** The positions to offer, as flat pairs of partition and position. */
  readonly offers: readonly number[]
  /** The number of this side's records to skip at the first of them. */
  readonly skip: number
}

export class TransferQueue {
  readonly #entries: Entry[] = []

  get length(): number {
    return this.#entries.length
  }

  /** The n of the keyspaces of the next transfer. */
  get copies(): number {
    return this.#entries[0]?.copies ?? 0
  }

  partitions(): readonly number[] {
    return this.#entries.map(({ partition }) => partition)
  }

  /** Adds the positions at which two lists differ, up to the end of `own`, and returns their number. The lists are flat pairs of position and hash. */
  compare(copies: number, own: RangeList, their: RangeList): number {
    const before = this.#entries.length
    const { partition } = own
    let i = 0
    let j = 0
    for (;;) {
      const mine = own.entries[i] ?? Infinity
      const other = their.entries[j] ?? Infinity
      const position = Math.min(mine, other)
      if (position >= own.to) return this.#entries.length - before
      const offer = mine === position
      const want = other === position
      if (!offer || !want || own.entries[i + 1] !== their.entries[j + 1]) {
        this.#entries.push({ copies, partition, position, offer, want, skip: 0 })
      }
      if (offer) i += 2
      if (want) j += 2
    }
  }

  /** Begins a transfer of up to `countMax` positions. */
  take(countMax: number): TransferPositions {
    const { copies } = this
    let count = 1
    while (count < countMax && this.#entries[count]?.copies === copies && this.#entries[count]?.skip === 0) count++
    const entries = this.#entries.splice(0, count)
    const offering = entries.filter(({ offer }) => offer)
    return { copies, entries, offers: hashPositionsOf(offering), skip: offering[0]?.skip ?? 0 }
  }

  /**
   * The offer covers `done` positions and `skip` records of the next one, and the rest is queued again. Returns the wanted positions
   * for the same message, as flat pairs like `offers`. A position is wanted in the message that completes its offer, so the peer can
   * leave out of its answer the records that it has just received.
   */
  taken(
    { entries }: TransferPositions,
    found: { readonly done: number; readonly skip: number },
  ): { readonly wanted: readonly number[]; readonly skip: number } {
    let offered = 0
    let covered = 0
    while (covered < entries.length) {
      if ((entries[covered] as Entry).offer && ++offered > found.done) break
      covered++
    }
    const wanting = entries.slice(0, covered).filter(({ want }) => want)
    this.#putBack(entries.slice(covered), found.skip)
    return { wanted: hashPositionsOf(wanting), skip: wanting[0]?.offer === false ? wanting[0].skip : 0 }
  }

  /** Puts wanted positions that the answer did not cover at the front of the queue. */
  again(copies: number, wanted: readonly number[], skip: number): void {
    const entries: Entry[] = []
    for (let i = 0; i < wanted.length; i += 2) {
      const [partition = 0, position = 0] = [wanted[i], wanted[i + 1]]
      entries.push({ copies, partition, position, offer: false, want: true, skip: 0 })
    }
    this.#putBack(entries, skip)
  }

  #putBack([first, ...rest]: readonly Entry[], skip: number): void {
    if (first !== undefined) this.#entries.unshift({ ...first, skip }, ...rest)
  }
}

function hashPositionsOf(entries: readonly Entry[]): number[] {
  return entries.flatMap(({ partition, position }) => [partition, position])
}
