/** Counters of notices, and the latest notices themselves. */
import { groupName, isLock, type Leader } from '../../core/model/leases/group.ts'
import type { BrokenLink, Notice } from '../../core/protocol/notice.ts'

/** A notice with its number and time. */
export interface NotedEvent {
  /** The number rises by one with each notice. */
  readonly number: number
  readonly at: string
  readonly notice: Notice
}

const EVENTS_MAX = 64
/** The limit on groups whose leaders are tracked. Leader changes of others are still counted. */
const GROUPS_MAX = 256

export class Tallies {
  /** Failed calls by code. */
  readonly failed: Map<string, number> = new Map()
  /** Reads that sent a merged record to stale replicas, by keyspace. */
  readonly repairs: Map<string, number> = new Map()
  /** Reads that found more than one sibling, by keyspace. */
  readonly siblings: Map<string, number> = new Map()
  /** Anti-entropy sessions by outcome, and the records that they received. */
  readonly exchanges: Map<string, number> = new Map()
  exchanged = 0
  /** Hinted records delivered to their owners. */
  handedOver = 0
  leaderChanges = 0
  quorumLosses = 0
  quorumRegained = 0
  /** The number of suspected partitions. */
  partitions = 0
  damaged = 0
  /** Meetings with another cluster of this name. */
  rivals = 0
  /** Links that seem to be broken now. */
  broken: readonly BrokenLink[] = []
  /** The last known leader of each group. Locks are left out: their names are often used once, and would pile up. */
  readonly leaders: Map<string, Leader | undefined> = new Map()
  readonly #events: NotedEvent[] = []
  #number = 0
  /** The last holder of a lock that was counted, since each candidate of this process reports it. */
  #lastLock = ''

  /** The latest, oldest first. */
  get events(): readonly NotedEvent[] {
    return this.#events
  }

  add(notice: Notice): void {
    this.#count(notice)
    this.#events.push({ number: ++this.#number, at: new Date().toISOString(), notice })
    if (this.#events.length > EVENTS_MAX) this.#events.shift()
  }

  #count(notice: Notice): void {
    switch (notice.kind) {
      case 'failed':
        return plus(this.failed, notice.code)
      case 'repair':
        return plus(this.repairs, notice.keyspace)
      case 'siblings':
        return plus(this.siblings, notice.keyspace)
      case 'exchange':
        this.exchanged += notice.received
        return plus(this.exchanges, notice.outcome)
      case 'handoff':
        if (notice.state === 'ended') this.handedOver += notice.count
        return
      case 'leader':
        return this.#led(notice.group, notice.leader)
      case 'dropped':
        this.leaders.delete(groupName('keyspace', notice.keyspace))
        return
      case 'quorum':
        if (notice.state === 'lost') this.quorumLosses++
        else this.quorumRegained++
        return
      case 'partition':
        if (this.broken.length === 0 && notice.links.length > 0) this.partitions++
        this.broken = notice.links
        return
      case 'rival':
        if (notice.state === 'met') this.rivals++
        return
      case 'damaged':
        this.damaged++
        return
      default:
    }
  }

  #led(group: string, leader: Leader | undefined): void {
    if (isLock(group)) {
      const term = leader === undefined ? this.#lastLock : `${leader.generation} ${group}`
      if (term !== this.#lastLock) this.leaderChanges++
      this.#lastLock = term
      return
    }
    const known = this.leaders.get(group)
    if (leader !== undefined && leader.generation !== known?.generation) this.leaderChanges++
    if (this.leaders.has(group) || this.leaders.size < GROUPS_MAX) this.leaders.set(group, leader ?? known)
  }
}

function plus(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1)
}
