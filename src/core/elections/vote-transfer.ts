/**
 * Copies the votes and running leases of the other voters: for one that takes part in a move, or has lost its own.
 *
 * It begins once the layout says so. That layout goes ahead of each request, and from then on the voter that was asked tells it
 * to candidates ahead of its answers, which makes them forget what they have counted. So every term that was won before, and
 * every lease that still lasts, is among the copies of any voters that meet all quorums. Nobody waits for a lease to end, and
 * the next fencing token is higher by one.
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
  /** The voters of which everything was copied, as a set of indexes; and those of them that had all their votes. */
  heard: MemberSet = NO_MEMBERS
  recalling: MemberSet = NO_MEMBERS
  readonly #sources = new Map<number, Source>()
  readonly #nextId: () => number
  readonly #repeatMs: number

  constructor(nextId: () => number, repeatMs: number) {
    this.#nextId = nextId
    this.#repeatMs = repeatMs
  }

  /** Asks those of these voters that have more to tell. */
  tick(voters: readonly number[], nowMs: number, step: Step): void {
    for (const voter of voters) {
      if (isIn(this.recalling, voter)) continue
      const source = this.#sources.get(voter) ?? { id: this.#nextId(), askedAtMs: -Infinity, run: 0, from: 0 }
      this.#sources.set(voter, source)
      if (nowMs >= source.askedAtMs + this.#repeatMs) this.#ask(voter, source, nowMs, step)
      step.wakeAt = Math.min(step.wakeAt, source.askedAtMs + this.#repeatMs)
    }
  }

  /** Returns whether the answer is one that was waited for. The caller then stores its votes. */
  answered({ id, run, recalls, votes, isLast }: Recalled, voter: number, nowMs: number, step: Step): boolean {
    const source = this.#sources.get(voter)
    if (source?.id !== id) return false
    // One that was restarted has another order, and one that gets its votes back has more than it has told.
    const mark = recalls ? run : -run
    const goesOn = source.from === 0 || source.run === mark
    const isOver = goesOn && isLast
    Object.assign(source, { id: this.#nextId(), run: mark, from: goesOn && !isLast ? source.from + votes.length : 0 })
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

/** A record with the time that its lease still lasts. */
export type Vote = Omit<GroupVote, 'group'>

/**
 * What a voter keeps of its own vote and that of another: the one in the higher term, or that of the winner.
 *
 * The candidate in a record may be elected again during its own lease. So if the lease is that of another one, which may still
 * lead, the record names nobody.
 */
export function mergeVotes(own: Vote, other: Vote): Vote {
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
