/**
 * The contract between the core (coordinator and replica) and its host: a sans-I/O interface.
 *
 * The host calls the core with an input, the time and a `Step`. The core appends its effects to the step as data. All
 * guarantees of quorate depend on four duties of the host:
 *
 * 1. After each call, and before the next, the host makes `writes` visible to the replica's own reads.
 * 2. No message or reply leaves the process before all writes of the same and of earlier steps are on disk. A step that
 *    wrote nothing, and read nothing that is not on disk yet, can pass at once, unless it sets `dependsOnAll`. So can an
 *    answer that says that its write is not on disk yet (`Assigned.isUnflushed`).
 * 3. The host may combine many steps into one flush and one frame for each peer. It never drops a part of a step: after
 *    a failed write the process ends, and later effects are not sent.
 * 4. At the end of a turn the host calls `Coordinator.flush`, until it has nothing more to send.
 *
 * The design follows etcd-io/raft's `Ready`: one ordered record of effects, persisted before it is sent.
 */
import type { LocalMessage, Scan, ScanLive } from './message.ts'
import type { RecordChange } from '../model/records/record.ts'
import type { Notice, RecordsLog } from './notice.ts'
import type { Lookup, NamedLookup } from '../model/hash-tree/record-lookup.ts'
import { isBatchRequest, requestsOf } from './batch-message.ts'

/** Both clocks of the host at the time of a call. The host may reuse the object, so the core never keeps it. */
export interface Now {
  /** Milliseconds on a monotonic clock with any origin. All durations are measured with it. */
  readonly monoMs: number
  /** The wall clock in Unix milliseconds. It can jump. Used for hybrid timestamps and expiry only. */
  readonly wallMs: number
}

/**
 * The sender or receiver of a message: a replica's index in the membership, or a higher number that the host gave to a
 * connection. Such a number is used once, so a sender that restarted has another one.
 */
export type Address = number

/** A result for the application. `tag` is that of the call. */
export class Reply {
  readonly tag: unknown
  /** A result object, or a `QuorateError`. */
  readonly result: unknown

  constructor(tag: unknown, result: unknown) {
    this.tag = tag
    this.result = result
  }
}

/** Asks the host to read a page of records in key order, and to pass it to `Replica.scanned`. */
export interface ScanEffect {
  readonly to: Address
  readonly request: Scan | ScanLive
}

/** Asks the host to look up records by hash position, and to pass them to `Replica.lookupDone`. */
export interface LookupEffect {
  readonly id: number
  readonly lookup: Lookup | NamedLookup
  /** The keyspaces to search. Ignored for a lookup by name. */
  readonly keyspaces: readonly number[]
}

/** The effects of a call, in order. The host clears it once it has taken everything. */
export class Step {
  /** Includes removals of keys. */
  readonly writes: RecordChange[] = []
  /**
   * `to[i]` is the receiver of `messages[i]`. Two arrays take less memory than one array of pairs, and a step can
   * contain thousands of messages. `Errand` and `LocalAnswer` messages are only sent within the process.
   */
  readonly to: Address[] = []
  readonly messages: LocalMessage[] = []
  readonly scans: ScanEffect[] = []
  readonly lookups: LookupEffect[] = []
  readonly replies: Reply[] = []
  readonly notices: Notice[] = []
  readonly logs: RecordsLog[] = []
  /** Whether the messages may depend on any earlier write, as hashes of many records do, or must follow held answers. */
  dependsOnAll: boolean = false
  /** The latest time for the next `tick`, in monotonic milliseconds. `Infinity` if no timer is needed. */
  wakeAt: number = Infinity

  send(to: Address, message: LocalMessage): void {
    this.to.push(to)
    this.messages.push(message)
  }

  /** Replaces batches by their single requests, for a host that gains nothing from them. */
  unbatch(): void {
    if (!this.messages.some(isBatchRequest)) return
    const to = this.to.splice(0)
    this.messages.splice(0).forEach((message, index) => {
      for (const single of isBatchRequest(message) ? requestsOf(message) : [message])
        this.send(to[index] as Address, single)
    })
  }

  /** Clears the messages after the host has taken them. */
  clearSends(): void {
    empty(this.to)
    empty(this.messages)
  }

  clear(): void {
    this.clearSends()
    empty(this.writes)
    empty(this.scans)
    empty(this.lookups)
    empty(this.replies)
    empty(this.notices)
    empty(this.logs)
    this.dependsOnAll = false
    this.wakeAt = Infinity
  }
}

/** Keeps the allocated memory, which `length = 0` would release. The list fills again at once. */
export function empty(list: unknown[]): void {
  while (list.length > 0) list.pop()
}
