/**
 * Detects two processes that run under the same replica id, and decides which of them is refused.
 *
 * Each member connects to a replica at one address, and accepts connections from it. The process that answers at the
 * address is the replica, since coordinators use that one. Another process that connects under the same id is refused
 * once the first has answered a ping sent after that connection. Until then its messages are ignored. If the address
 * is silent for two heartbeats, the other process takes over. If the address has never been reached, the process that
 * connected first is accepted.
 *
 * Processes are distinguished by their incarnation. Two processes on copies of the same data have the same
 * incarnation, but different runs.
 */

/**
 * The address counts as silent after this many half heartbeats. Time in which this process was paused does not count.
 */
const SILENT_BEATS = 4
/**
 * The time, in half heartbeats, that a later process waits while an earlier one is active and the address is
 * unreachable.
 */
const UNDECIDED_BEATS = 20

/** An incoming connection that claims a replica's id. */
interface IdClaimant {
  readonly replica: number
  readonly incarnation: number
  /** The last run that it announced; 0 if there is none. */
  run: number
  /** The time since which it is known to differ from the process at the address. */
  sinceMs: number
  sinceBeat: number
  readonly cameBeat: number
  readonly order: number
  heardBeat: number
}

/** The process that answers at a replica's address. */
interface AddressOwner {
  readonly incarnation: number
  run: number
  /** All runs of this process. A run in this set belongs to no other process. */
  readonly runs: Set<number>
  /** The time at which the last answered ping was sent. */
  provenAtMs: number
  provenBeat: number
}

export type DuplicateVerdict = 'pass' | 'wait' | 'refuse'

/** `Link` stands for a connection of the host, and is only compared. */
export class DuplicateIds<Link> {
  readonly #beatMs: number
  readonly #claims = new Map<Link, IdClaimant>()
  readonly #residents = new Map<number, AddressOwner>()
  /** Replicas whose id more than one process may use. */
  readonly #contested = new Set<number>()
  #beat = 0
  #beatAtMs = -Infinity
  #count = 0
  #restBeats = 0

  constructor({ heartbeatMs }: { readonly heartbeatMs: number }) {
    this.#beatMs = heartbeatMs / 2
  }

  /**
   * The host calls this at least twice per heartbeat.
   *
   * @param restMs The time by which the ping interval exceeds that.
   */
  tick(nowMs: number, restMs = 0): void {
    this.#restBeats = restMs / this.#beatMs
    if (nowMs - this.#beatAtMs < this.#beatMs) return
    this.#beatAtMs = nowMs
    this.#beat++
  }

  isContested(replica: number): boolean {
    return this.#contested.size > 0 && this.#contested.has(replica)
  }

  /** A process connected as this replica. */
  connected(link: Link, claimant: { readonly replica: number; readonly incarnation: number }, nowMs: number): void {
    const beat = this.#beat
    const since = { sinceMs: nowMs, sinceBeat: beat, cameBeat: beat, heardBeat: beat }
    this.#claims.set(link, { ...claimant, run: 0, ...since, order: this.#count++ })
    this.#compare(claimant.replica)
  }

  disconnected(link: Link): void {
    const claim = this.#claims.get(link)
    this.#claims.delete(link)
    if (claim !== undefined) this.#compare(claim.replica)
  }

  /** The outgoing connection to the replica's address is up, to a process of this incarnation, or is down. */
  dialed(replica: number, incarnation: number | undefined, nowMs: number): void {
    if (incarnation === undefined) this.#residents.delete(replica)
    else {
      const proven = { provenAtMs: nowMs, provenBeat: this.#beat }
      this.#residents.set(replica, { incarnation, run: 0, runs: new Set(), ...proven })
    }
    this.#compare(replica)
  }

  /** The process at the address answered a ping. */
  ponged(replica: number, { sentAt, run }: { readonly sentAt: number; readonly run: number }): void {
    const resident = this.#residents.get(replica)
    if (resident === undefined) return
    resident.provenAtMs = Math.max(resident.provenAtMs, sentAt)
    resident.provenBeat = this.#beat
    if (resident.run === run) return
    resident.run = run
    resident.runs.add(run)
    // The announced run may belong to an earlier start of the same process. It counts after the next announcement.
    for (const claim of this.#claims.values()) {
      if (claim.replica === replica && !resident.runs.has(claim.run)) claim.run = 0
    }
    this.#compare(replica)
  }

  /** A connected process announced its run. */
  announced(link: Link, run: number, nowMs: number): void {
    const claim = this.#claims.get(link)
    if (claim === undefined || claim.run === run) return
    const resident = this.#residents.get(claim.replica)
    claim.run = run
    if (resident?.incarnation === claim.incarnation) {
      claim.sinceMs = nowMs
      claim.sinceBeat = this.#beat
    }
    this.#compare(claim.replica)
  }

  /** Decides on the messages from this connection. */
  verdict(link: Link): DuplicateVerdict {
    const claim = this.#claims.get(link)
    if (claim === undefined) return 'pass'
    claim.heardBeat = this.#beat
    if (!this.isContested(claim.replica)) return 'pass'
    const resident = this.#residents.get(claim.replica)
    const isUnknown = resident?.run === 0 && resident.incarnation === claim.incarnation
    if (resident === undefined || isUnknown) return this.#preferOlder(claim)
    if (!isOther(claim, resident)) return 'pass'
    if (resident.provenAtMs >= claim.sinceMs) return 'refuse'
    const isSilent = this.#beat - resident.provenBeat > SILENT_BEATS + this.#restBeats
    return isSilent || this.#beat - claim.sinceBeat > SILENT_BEATS ? 'pass' : 'wait'
  }

  /** The connections under this id that have to be closed now. */
  refused(replica: number): readonly Link[] {
    if (!this.isContested(replica)) return []
    const resident = this.#residents.get(replica)
    return [...this.#claims].flatMap(([link, claim]) => {
      const isRefused = resident !== undefined && claim.replica === replica && isOther(claim, resident)
      return isRefused && resident.provenAtMs >= claim.sinceMs ? [link] : []
    })
  }

  #preferOlder(claim: IdClaimant): DuplicateVerdict {
    const resident = this.#residents.get(claim.replica)
    const hasElder = [...this.#claims.values()].some((other) => {
      if (resident !== undefined && isOther(other, resident)) return false
      const isElder = other.replica === claim.replica && other.order < claim.order
      return isElder && differ(other, claim) && this.#beat - other.heardBeat <= SILENT_BEATS + this.#restBeats
    })
    if (!hasElder) return 'pass'
    return this.#beat - claim.cameBeat > UNDECIDED_BEATS ? 'refuse' : 'wait'
  }

  #compare(replica: number): void {
    const claims = [...this.#claims.values()].filter((claim) => claim.replica === replica)
    const resident = this.#residents.get(replica)
    const isContested = claims.some((claim) => {
      const isNoResident = resident !== undefined && isOther(claim, resident)
      return isNoResident || claims.some((other) => differ(claim, other))
    })
    if (isContested) this.#contested.add(replica)
    else this.#contested.delete(replica)
  }
}

/** Whether two connections belong to different processes or runs, as far as is known. */
function differ(one: IdClaimant, other: IdClaimant): boolean {
  return one.incarnation !== other.incarnation || (one.run !== 0 && other.run !== 0 && one.run !== other.run)
}

/**
 * Whether a connection belongs to another process than the one at the address. A run that is not known yet does not
 * count.
 */
function isOther(claim: IdClaimant, resident: AddressOwner): boolean {
  if (claim.incarnation !== resident.incarnation) return true
  return claim.run !== 0 && resident.run !== 0 && !resident.runs.has(claim.run)
}
