/**
 * The copies of a key that one read has received: it merges them, and says which replicas are stale.
 *
 * A replica sends its record or only a digest of it. Sets of replicas are bit masks over their positions.
 */
import type { PositionSet } from '../model/quorum/quorum.ts'
import { blankNumbers } from '../base/number-list.ts'
import { ABSENT, digestOf, mergeRecords } from '../model/records/merge.ts'
import { sizeOf } from '../model/records/record-size.ts'
import type { StoredRecord } from '../model/records/record.ts'
import { SMALL_VALUE_BYTES, type ReadAnswer } from '../protocol/message.ts'

export type Copy = Pick<ReadAnswer, 'digest' | 'record'>

export class ReadCopies {
  /** By position. */
  readonly #digests: number[]
  readonly #records: (StoredRecord | undefined)[] = []
  #full = 0
  #merged: StoredRecord | undefined = undefined
  #mergedDigest = 0
  #current = 0
  #stale = 0
  #leftOut = 0

  constructor(replicas: number) {
    this.#digests = blankNumbers(replicas)
  }

  /** The result of the last `merge`; `undefined` if no replica has the key. */
  get merged(): StoredRecord | undefined {
    return this.#merged
  }

  /** The positions that have sent their record, or said that they have none. */
  get full(): number {
    return this.#full
  }

  /** The positions that hold the merged record. */
  get current(): number {
    return this.#current
  }

  /** The positions that hold less than the merged record. */
  get stale(): number {
    return this.#stale
  }

  /** The positions whose state is known, from their record, or from a digest that equals that of a known record. */
  get known(): number {
    return this.#full | this.#current | this.#stale
  }

  /** The positions whose record `leaveOutMerged` has excluded. */
  get leftOut(): number {
    return this.#leftOut
  }

  get hasLargeRecord(): boolean {
    return this.#records.some((record) => sizeOf(record) >= SMALL_VALUE_BYTES)
  }

  add(position: number, { digest, record }: Copy): void {
    const bit = 1 << position
    if (record !== undefined || digest === ABSENT) {
      const before = this.#full & bit ? this.#records[position] : undefined
      this.#records[position] = before === undefined ? record : mergeRecords(before, record)
      this.#digests[position] = before === undefined ? digest : digestOf(this.#records[position])
      this.#full |= bit
    } else if (!(this.#full & bit)) {
      this.#digests[position] = digest
    }
  }

  /**
   * Merges the records, and compares the positions that have answered with the result.
   *
   * @param intended turns the merge into the record that the replicas should hold
   */
  merge(answered: PositionSet, intended: (merged: StoredRecord | undefined) => StoredRecord | undefined): void {
    let merged: StoredRecord | undefined
    let digest = -1
    for (let position = 0; position < this.#digests.length; position++) {
      if (!(this.#full & (1 << position))) continue
      const other = this.#digests[position] as number
      if (digest === -1) {
        merged = this.#records[position]
        digest = other
      } else if (other !== digest) {
        merged = mergeRecords(merged, this.#records[position])
        digest = digestOf(merged)
      }
    }
    this.#merged = intended(merged)
    this.#mergedDigest = this.#merged === merged ? digest : digestOf(this.#merged)
    this.#current = this.#stale = 0
    for (let position = 0; position < this.#digests.length; position++) {
      const bit = answered & (1 << position)
      if (this.#digests[position] === this.#mergedDigest) this.#current |= bit
      else if (bit & this.#full || (bit !== 0 && this.#isMergedAlready(position))) this.#stale |= bit
    }
  }

  /** Whether another replica has sent the record of which this one has sent the digest. */
  #isMergedAlready(position: number): boolean {
    return this.#digests.some((digest, other) => this.#full & (1 << other) && digest === this.#digests[position])
  }

  /** Whether a copy has all that the merged record has. */
  includesMerged({ digest, record }: Copy): boolean {
    return (
      digest === this.#mergedDigest || (record !== undefined && digestOf(mergeRecords(record, this.#merged)) === digest)
    )
  }

  /** The replica at this position is now known to hold the merged record. */
  confirm(position: number): void {
    this.#current |= 1 << position
  }

  /** Later merges do without the replicas that hold the present result. */
  leaveOutMerged(): void {
    this.#leftOut |= this.#current
    this.#full &= ~this.#current
    this.#current = this.#stale = 0
  }
}
