/**
 * The rules of a voter in one group: for which candidate it votes, and which lease it grants.
 *
 * Two rules prevent a second leader:
 *
 * - The vote is durable. A voter votes for one candidate in a term, so a term has at most one leader (Ongaro and
 *   Ousterhout, "Raft", 2014, section 5.2).
 * - The lease is kept in memory. While it lasts, the voter votes for no other candidate. After a restart, the voter
 *   waits for the longest lease that it can have granted.
 *
 * A renewal in a higher term is granted immediately, even during another leader's lease: its sender has the votes of a
 * quorum, and each voter gave its vote after the lease that it had granted was over.
 *
 * A voter can be in a term that no other candidate has won: it has voted for a loser, or has forgotten a lock while it was away. It refuses the
 * leader's renewals, until the leader has made sure of that (`Renewal.despite`). The voter then keeps its term, and grants the lease.
 */
import { GENERATION_AHEAD_MAX, type CandidateIdentity, type GroupRecord } from './group.ts'
import { voterMs } from './lease.ts'

/** A request for a vote in this term, or for a renewal of its lease. */
export interface Candidacy extends CandidateIdentity {
  readonly generation: number
  readonly leaseMs: number
}

export interface Renewal extends Candidacy {
  /** Whether the candidate leads, or will with this renewal: no previous leader remains to be fenced. */
  readonly acts: boolean
  /** The term with which this voter has refused. A quorum has renewed the lease since then, so no other candidate has won it. */
  readonly despite?: number
}

/** The voter's answer. */
export interface Ruling {
  readonly granted: boolean
  /** Has to be durable before the answer is sent. */
  readonly write?: GroupRecord
}

const NO: Ruling = { granted: false }

export class Voter {
  readonly #drift: number
  /** The end of the lease granted to the candidate in the record. */
  #untilMs: number
  /** The term from which its candidate has resigned. */
  #resigned = 0
  /** The term of the last leader that got a lease despite the voter's own term. */
  #upheld: Readonly<Record<'generation' | 'despite', number>> | undefined

  /** @param settings `waitMs`: the longest that a lease from before a restart can last; 0 if there was none */
  constructor(settings: { readonly drift: number; readonly nowMs: number; readonly waitMs: number }) {
    this.#drift = settings.drift
    this.#untilMs = settings.waitMs > 0 ? settings.nowMs + settings.waitMs : -Infinity
  }

  /** The remaining time for which it votes for no other candidate. */
  leftMs(nowMs: number): number {
    return Math.max(0, this.#untilMs - nowMs)
  }

  /** Pre-vote: whether it would vote for this candidate. The answer is not binding. */
  would({ proposer }: Pick<CandidateIdentity, 'proposer'>, record: GroupRecord | undefined, nowMs: number): boolean {
    // A process that asks for votes does not lead, so its own old lease protects no leader.
    return record === undefined || proposer === record.proposer || nowMs >= this.#untilMs
  }

  vote(asked: Candidacy, record: GroupRecord | undefined, nowMs: number): Ruling {
    const before = record?.generation ?? 0
    const isAgain = asked.generation === before && asked.proposer === record?.proposer
    if (asked.generation < before || (asked.generation === before && !isAgain)) return NO
    if (asked.generation <= this.#resigned || !this.would(asked, record, nowMs)) return NO
    this.#promise(asked, nowMs)
    if (isAgain && asked.leaseMs <= record.leaseMs) return { granted: true }
    return { granted: true, write: this.#voted(asked, record) }
  }

  renew(asked: Renewal, record: GroupRecord | undefined, nowMs: number): Ruling {
    const before = record?.generation ?? 0
    const isOurs = asked.generation === before && asked.proposer === record?.proposer
    if (asked.generation < before || (asked.generation === before && !isOurs)) return this.#uphold(asked, record, nowMs)
    if (asked.generation <= this.#resigned) return NO
    this.#promise(asked, nowMs)
    const { generation, holder, acts } = asked
    const isKnown = !acts || record?.led?.generation === generation
    if (isOurs && isKnown && asked.leaseMs <= record.leaseMs) return { granted: true }
    const voted = this.#voted(asked, record)
    return { granted: true, write: isKnown ? voted : { ...voted, led: { id: holder, generation } } }
  }

  #uphold(asked: Renewal, record: GroupRecord | undefined, nowMs: number): Ruling {
    const { generation, proposer, holder, leaseMs, despite } = asked
    if (record === undefined || despite !== record.generation || (record.led?.generation ?? 0) > generation) return NO
    const isOurs = proposer === record.proposer
    if (isOurs && generation <= this.#resigned) return NO
    if (!isOurs) this.#resigned = 0
    this.#upheld = { generation, despite }
    this.#promise(asked, nowMs)
    if (isOurs && record.led?.generation === generation && leaseMs <= record.leaseMs) return { granted: true }
    const voted = this.#voted({ generation: despite, proposer, holder, leaseMs }, record)
    return { granted: true, write: { ...voted, led: { id: holder, generation } } }
  }

  /** The term of the candidate that has the lease. */
  leasedTerm({ generation }: GroupRecord): number {
    return this.#upheld?.despite === generation ? this.#upheld.generation : generation
  }

  /** The candidate with the vote steps down. Returns whether this ended a lease early. */
  resign(
    { generation, proposer }: Pick<Candidacy, 'generation' | 'proposer'>,
    record: GroupRecord | undefined,
    nowMs: number,
  ): boolean {
    if (proposer !== record?.proposer || generation !== this.leasedTerm(record) || generation <= this.#resigned)
      return false
    this.#resigned = generation
    const wasPromised = nowMs < this.#untilMs
    this.#untilMs = -Infinity
    return wasPromised
  }

  /** Adopts a lease that another voter granted in this term. The candidate may have resigned here since. */
  takeOver({ generation, leftMs }: { readonly generation: number; readonly leftMs: number }, nowMs: number): void {
    if (leftMs === 0 || generation <= this.#resigned) return
    // The clock of the other voter may be slow, and this one fast.
    this.#untilMs = Math.max(this.#untilMs, nowMs + voterMs(leftMs, this.#drift))
  }

  #promise({ leaseMs }: Candidacy, nowMs: number): void {
    this.#untilMs = Math.max(this.#untilMs, nowMs + voterMs(leaseMs, this.#drift))
  }

  /** Within a term the longest lease counts. A new term ends all older leases. */
  #voted({ generation, proposer, holder, leaseMs }: Candidacy, record: GroupRecord | undefined): GroupRecord {
    const longestMs = record?.generation === generation ? Math.max(leaseMs, record.leaseMs) : leaseMs
    return { generation, proposer, holder, leaseMs: longestMs, led: record?.led }
  }
}

/** Whether the term is higher than any that elections can have reached since this voter's last vote. */
export function isFarAhead(generation: number, record: GroupRecord | undefined): boolean {
  return generation > (record?.generation ?? 0) + GENERATION_AHEAD_MAX
}
