/**
 * Tracks which requests reachable replicas currently refuse, for example after a full disk or data loss.
 *
 * Each replica reports this to the processes that ping it, for status and quorum margins. Calls ignore it: they are
 * refused one by one, with the reason. A replica whose disk stalls cannot refuse them, so coordinators avoid it.
 */
import type { Notice } from '../../core/protocol/notice.ts'
import type { Replica } from '../../core/replica/replica.ts'
import type { Refusing } from '../codec/message-tables.ts'
import type { Storage } from '../storage/storage.ts'
import type { Link } from '../transport/transport.ts'

/** `reads` and `writes` of AP keyspaces, votes in CP keyspaces, and votes for leaders and locks. */
export type Duty = 'reads' | 'writes' | 'cp-votes' | 'leader-votes'

/** In the order of their bits. */
export const DUTIES: readonly Duty[] = ['reads', 'writes', 'cp-votes', 'leader-votes']

const READS = 1
const WRITES = 2
const CP_VOTES = 4
const LEADER_VOTES = 8
const ALL = 15
/** Accompanies the duties of a replica whose disk stalls. */
const STALLED = 16

export function reportsStall({ duties }: Refusing): boolean {
  return (duties & STALLED) !== 0
}

export interface LocalReplica {
  readonly replica: Replica
  readonly storage: Storage
}

/** The duties that this replica refuses now, as bits. */
function refusedBy({ replica, storage }: LocalReplica): number {
  const { standing, votes } = replica
  let refused = storage.full === true ? WRITES | CP_VOTES | LEADER_VOTES : 0
  if (!votes) refused |= LEADER_VOTES
  if (!standing.isTrusted) return ALL
  if (!standing.isInSync) refused |= READS
  const votesInAll = replica
    .keyspaces()
    .every(({ definition }) => definition.mode !== 'cp' || standing.mayVote(definition))
  return votesInAll ? refused : refused | CP_VOTES
}

/** Refusals are reported with every pong, so they expire after this many heartbeats. */
const HEARTBEATS = 2
const POLL_MS = 100

export class ReplicaRefusals {
  local: LocalReplica | undefined = undefined
  /** The index of that replica; -1 if there is none. */
  localIndex: number
  /** Whether the disk of that replica stalls. It then counts as refusing everything. */
  isStalled = false
  readonly #heartbeatMs: number
  readonly #reports = new Map<number, { readonly duties: number; readonly atMs: number }>()
  /** Links over which a refusal of the local replica was reported. */
  readonly #informed = new WeakSet<Link>()
  /** For each of `DUTIES`: since when the local replica refuses it; `Infinity` if it does not. */
  readonly #sinceMs: number[] = DUTIES.map(() => Infinity)
  #polledAtMs = -Infinity
  #isFull = false
  /** Whether it voted for leaders at the last poll. Initially true, so that only a return is reported. */
  #votes = true

  constructor({ localIndex, heartbeatMs }: { readonly localIndex: number; readonly heartbeatMs: number }) {
    this.localIndex = localIndex
    this.#heartbeatMs = heartbeatMs
  }

  /**
   * The report for a process that pings the local replica. It omits refusals younger than a heartbeat, since every
   * replica refuses requests for a moment when it starts.
   */
  newsFor(link: Link, nowMs: number): Refusing | undefined {
    const stall = this.isStalled ? ALL | STALLED : 0
    const duties = this.#sinceMs.reduce((mask, sinceMs, bit) => {
      return nowMs - sinceMs >= this.#heartbeatMs ? mask | (1 << bit) : mask
    }, stall)
    if (duties === 0 && !this.#informed.delete(link)) return undefined
    if (duties !== 0) this.#informed.add(link)
    return { kind: 'refusing', duties }
  }

  /** Records a replica's report. */
  heard(replica: number, { duties }: Refusing, nowMs: number): void {
    this.#reports.set(replica, { duties, atMs: nowMs })
  }

  refuses(replica: number, duty: Duty, nowMs: number): boolean {
    return (this.#of(replica, nowMs) & (1 << DUTIES.indexOf(duty))) !== 0
  }

  refusedBy(replica: number, nowMs: number): readonly Duty[] {
    const refused = this.#of(replica, nowMs)
    return refused === 0 ? [] : DUTIES.filter((_, bit) => refused & (1 << bit))
  }

  #of(replica: number, nowMs: number): number {
    if (replica === this.localIndex && this.isStalled) return ALL
    if (replica === this.localIndex) return this.local === undefined ? 0 : refusedBy(this.local)
    const report = this.#reports.get(replica)
    return report === undefined || nowMs - report.atMs > HEARTBEATS * this.#heartbeatMs ? 0 : report.duties
  }

  /** Polls the local replica for notices that its state machine does not emit. */
  poll(nowMs: number): readonly Notice[] {
    if (this.local === undefined || nowMs - this.#polledAtMs < POLL_MS) return []
    this.#polledAtMs = nowMs
    const { replica, storage } = this.local
    const refused = refusedBy(this.local)
    for (let bit = 0; bit < DUTIES.length; bit++) {
      this.#sinceMs[bit] = refused & (1 << bit) ? Math.min(nowMs, this.#sinceMs[bit] as number) : Infinity
    }
    const notices: Notice[] = []
    const isFull = storage.full === true
    if (isFull !== this.#isFull) notices.push({ kind: 'storage', state: isFull ? 'full' : 'writable' })
    if (replica.votes && !this.#votes) {
      notices.push({ kind: 'standing', standing: 'serving', why: 'it votes for leaders and locks' })
    }
    this.#isFull = isFull
    this.#votes = replica.votes
    return notices
  }
}
