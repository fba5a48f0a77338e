/**
 * The receipt of a successful call: which replicas answered and how fast, which were stale, and what is guaranteed. The
 * coordinator passes bit masks, and the getters decode them lazily, so a receipt is cheap on the fast path.
 */
import { showAsJson } from '../base/inspection.ts'
import { wallOf } from '../model/records/hybrid-time.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import { count, firstPositions, type ListQuorum, type PositionSet } from '../model/quorum/quorum.ts'
import type { Names } from '../peers/peers.ts'

/** The part of a receipt that describes what one replica did in the call. */
export interface ReplicaReceipt {
  /**
   * `current`: the replica already had the result, or has stored it. `stale`: its copy lacked part of the result.
   * `silent`: it has not answered the last step of the call yet.
   */
  readonly state: 'current' | 'stale' | 'silent' | 'not asked'
  /** Milliseconds from the start of the call to the replica's first answer. */
  readonly ms: number | undefined
  /** Whether the result was sent to the replica because its copy was stale. */
  readonly repaired: boolean
}

/**
 * In a keyspace with `conflicts: 'lww'`, a write can succeed although a newer write has already won. The receipt's `superseded`
 * field then describes that newer write.
 */
export interface Superseding {
  /**
   * The timestamp of the newer write, comparable to those in the `versions` of an entry. The largest timestamp wins.
   */
  readonly timestamp: number
  /** When the newer write began, in Unix milliseconds, by the clock of the process that made it. */
  readonly writtenAtMs: number
}

export interface ReceiptFacts {
  readonly list: PreferenceList
  readonly names: Names
  readonly level: string
  readonly quorum: ListQuorum
  readonly strict: boolean
  readonly sloppy: boolean
  /** By id: the fallback replicas that store a hint, and its owner. */
  readonly standIns: Readonly<Record<string, string>>
  readonly asked: PositionSet
  /** Positions known to hold the result. */
  readonly current: PositionSet
  /** `current`, plus positions for which a hint counted. */
  readonly counted: PositionSet
  readonly stale: PositionSet
  readonly repaired: PositionSet
  readonly tookMs: readonly number[]
  readonly ms: number
  /** Whether the result is known to be on a write quorum. */
  readonly settled: boolean
  /** The hybrid time of a newer write that a replica had in place of this one. */
  readonly newerAt?: number | undefined
}

/** @internal The steps of a call that came before its last one. */
export interface EarlierSteps {
  /** The time of the whole call. */
  readonly ms: number
  /** False if the call has left out a read that it needs to be strict. */
  readonly isStrict?: boolean
  /** The read that the last step builds on. */
  readonly read?: Receipt | undefined
}

export const NOBODY: Readonly<Record<string, never>> = {}

/** The report of a successful call: which replicas answered, and which guarantees the result has. */
export class Receipt {
  static {
    showAsJson(this)
  }

  readonly #facts: ReceiptFacts
  #sharing: { readonly staleMs: number; readonly waitedMs: number } | undefined
  #read: Receipt | undefined

  constructor(facts: ReceiptFacts) {
    this.#facts = facts
  }

  /** @internal The receipt of a bounded read that was answered from this one's call. */
  shared(sharing: { readonly staleMs: number; readonly waitedMs: number }): Receipt {
    const receipt = new Receipt(this.#facts)
    receipt.#sharing = sharing
    return receipt
  }

  /** @internal The receipt of a call of several steps, of which this one was the last. */
  after({ ms, isStrict = true, read }: EarlierSteps): Receipt {
    const facts = this.#facts
    const earlierMs = Math.max(0, ms - facts.ms)
    const first = read && read.#facts
    const tookMs = facts.list.replicas.map((replica, position) => {
      const readMs = first?.tookMs[first.list.replicas.indexOf(replica)] ?? -1
      const lastMs = facts.tookMs[position] as number
      return readMs >= 0 || lastMs < 0 ? readMs : earlierMs + lastMs
    })
    const receipt = new Receipt({
      ...facts,
      strict: facts.strict && isStrict && read?.strict !== false,
      ms: earlierMs + facts.ms,
      tookMs,
    })
    receipt.#read = read ?? this.#read
    return receipt
  }

  /**
   * For a read with `maxStaleMs`: the answer may lack writes that were made within this many milliseconds before the call. All
   * other fields except `ms` describe the earlier strict read that supplied the answer.
   */
  get staleMs(): number | undefined {
    return this.#sharing?.staleMs
  }

  /**
   * @internal The number of the call's layout if the result is *exposed*: known to be on one replica or on a minority only, so that the
   * cluster could go on without it. It is -1 if they have begun their last sync, since their loss does not raise `ClusterLayout.lossIn`.
   */
  get exposedIn(): number | undefined {
    const { list, current } = this.#facts
    const { replicas, layoutNumber = 0, synced = 0 } = list
    if (count(current) > Math.max(1, replicas.length / 2)) return undefined
    return current !== 0 && (current & ~synced) === 0 ? -1 : layoutNumber
  }

  /** The level of the call in its canonical form: `2`, `local-quorum`. */
  get level(): string {
    return this.#facts.level
  }

  /** How many replicas are known to have the result, hints included. */
  get reached(): number {
    return count(this.#facts.current) + Object.keys(this.#facts.standIns).length
  }

  /**
   * For a read: whether its quorum overlaps every default write quorum of the keyspace. For a write: whether its quorum overlaps
   * every default read quorum. A write that has to read first is strict only if a read quorum has answered.
   */
  get strict(): boolean {
    return this.#facts.strict
  }

  /**
   * Whether the write reached its level only by counting fallback replicas. Reads do not ask fallback replicas, so even
   * a strict read can miss this write until it is delivered to the key's own replicas.
   */
  get sloppy(): boolean {
    return this.#facts.sloppy
  }

  /** Which fallback replica stores the write for which unreachable replica, both by id. */
  get standIns(): Readonly<Record<string, string>> {
    return this.#facts.standIns
  }

  /** Whether the result is known to be on a write quorum, so that no later strict read can miss it. */
  get settled(): boolean {
    return this.#facts.settled
  }

  /**
   * For a write with `conflicts: 'lww'`: a newer write that one of the answering replicas already had, and kept in place of this
   * write. Readers then do not see the written value. The next write from this process wins, unless the other writer's clock is
   * ahead by more than `driftMsMax`.
   *
   * `undefined` means that none of the replicas that answered had a newer write. Other replicas may have a newer write,
   * and a concurrent write can still win later.
   */
  get superseded(): Superseding | undefined {
    const { newerAt } = this.#facts
    return newerAt === undefined ? undefined : { timestamp: newerAt, writtenAtMs: wallOf(newerAt) }
  }

  /** How long the call took, with all of its round trips, in milliseconds. */
  get ms(): number {
    return this.#sharing?.waitedMs ?? this.#facts.ms
  }

  /** How many of the replicas that answered could have failed, in any combination, without changing the result. */
  get spare(): number {
    const { quorum, list } = this.#facts
    const answered = this.#facts.counted | this.#facts.stale
    const spare = quorum.spare(answered & firstPositions(list.replicas.length))
    // The call did not depend on a read that had no quorum.
    const ofRead = this.#read?.spare ?? -1
    return ofRead < 0 ? spare : Math.min(spare, ofRead)
  }

  /** Each replica's part, by id. */
  get replicas(): Readonly<Record<string, ReplicaReceipt>> {
    const { list, names, tookMs, repaired } = this.#facts
    const replicas: Record<string, ReplicaReceipt> = {}
    list.replicas.forEach((replica, position) => {
      const ms = tookMs[position] as number
      replicas[names[replica] as string] = {
        state: this.#stateOf(1 << position),
        ms: ms < 0 ? undefined : ms,
        repaired: (repaired & (1 << position)) !== 0,
      }
    })
    return replicas
  }

  toJSON(): Record<string, unknown> {
    const { level, reached, strict, sloppy, settled, spare, ms, replicas, standIns, superseded, staleMs } = this
    const json = {
      level,
      reached,
      strict,
      sloppy,
      settled,
      spare,
      ms,
      replicas,
      standIns,
      ...(staleMs !== undefined && { staleMs }),
    }
    return superseded === undefined ? json : { ...json, superseded }
  }

  #stateOf(bit: number): ReplicaReceipt['state'] {
    const { current, stale, asked } = this.#facts
    if (current & bit) return 'current'
    if (stale & bit) return 'stale'
    return asked & bit ? 'silent' : 'not asked'
  }
}
