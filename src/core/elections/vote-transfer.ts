/**
 * Copies the votes and running leases of the other voters, for a voter that takes part in a move or has lost its own.
 *
 * The transfer starts once the layout calls for it. That layout is sent ahead of each request, and from then on the
 * source sends it to candidates ahead of its answers, which makes them discard their tallies. So every term won before,
 * and every running lease, is among the copies from any set of voters that intersects all quorums. No lease has to
 * expire first, and the next fencing token is higher by one.
 */
import type { GroupRecord } from '../model/leases/group.ts'
import { isIn, NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import type { GroupVote, Recalled } from '../protocol/layout-message.ts'
import type { Step } from '../protocol/step.ts'

interface Source {
  id: number
  askedAtMs: number
  run: number
  from: number
}

export class VoteTransfer {
  /** The voters whose votes were copied completely, and those of them that had lost none. */
  heard: MemberSet = NO_MEMBERS
  recalling: MemberSet = NO_MEMBERS
  readonly #sources = new Map<number, Source>()
  readonly #nextId: () => number
  readonly #repeatMs: number

  constructor(nextId: () => number, repeatMs: number) {
    this.#nextId = nextId
    this.#repeatMs = repeatMs
  }

  /** Asks the voters whose votes are not completely copied yet. */
  tick(voters: readonly number[], nowMs: number, step: Step): void {
    for (const voter of voters) {
      if (isIn(this.recalling, voter)) continue
      const source = this.#sources.get(voter) ?? { id: this.#nextId(), askedAtMs: -Infinity, run: 0, from: 0 }
      this.#sources.set(voter, source)
      if (nowMs >= source.askedAtMs + this.#repeatMs) this.#ask(voter, source, nowMs, step)
      step.wakeAt = Math.min(step.wakeAt, source.askedAtMs + this.#repeatMs)
    }
  }

  /** Returns whether the answer was expected. The caller then stores its votes. */
  answered({ id, run, recalls, votes, isLast }: Recalled, voter: number, nowMs: number, step: Step): boolean {
    const source = this.#sources.get(voter)
    if (source?.id !== id) return false
    // Start over if the source has restarted, which changes its order, or has recovered its votes since the last page.
    const mark = recalls ? run : -run
    const continues = source.from === 0 || source.run === mark
    const isOver = continues && isLast
    Object.assign(source, {
      id: this.#nextId(),
      run: mark,
      from: continues && !isLast ? source.from + votes.length : 0,
    })
    if (!isOver) this.#ask(voter, source, nowMs, step)
    else if (recalls) this.recalling |= only(voter)
    if (isOver) this.heard |= only(voter)
    return true
  }

  #ask(voter: number, source: Source, nowMs: number, step: Step): void {
    source.askedAtMs = nowMs
    step.send(voter, { kind: 'recall', id: source.id, from: source.from })
  }
}

/** A vote record with the remaining time of its lease. */
export type TransferredVote = Omit<GroupVote, 'group'>

/**
 * Merges two votes: the higher term wins, and within a term the vote for the elected leader.
 *
 * The candidate named in a record may be re-elected during its own lease. So if the lease belongs to a different
 * candidate, which may still lead, the merged record names no candidate.
 */
export function mergeVotes(own: TransferredVote, other: TransferredVote): TransferredVote {
  const isOther =
    other.generation > own.generation || (other.generation === own.generation && hasLed(other) && !hasLed(own))
  const [winner, loser] = isOther ? [other, own] : [own, other]
  const led = (loser.led?.generation ?? 0) > (winner.led?.generation ?? 0) ? loser.led : winner.led
  // The election of a later leader proves that earlier leases are over.
  if (hasLed(winner) && winner.generation > loser.generation) return winner
  const isContested = loser.leftMs > 0 && loser.proposer !== winner.proposer && !hasLed(winner)
  return {
    ...winner,
    ...(isContested && { proposer: 0, holder: '' }),
    led,
    leaseMs: Math.max(winner.leaseMs, loser.leaseMs),
    leftMs: Math.max(winner.leftMs, loser.leftMs),
  }
}

function hasLed({ generation, led }: GroupRecord): boolean {
  return led?.generation === generation
}
