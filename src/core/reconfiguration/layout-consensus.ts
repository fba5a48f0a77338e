/**
 * Chooses the next layout: one instance of single-decree Paxos (Lamport, 1998) for each layout number, among the voters
 * of the previous layout.
 *
 * The end of an instance needs no message of its own: the chosen layout is sent ahead of every other message, and
 * starts the next instance.
 */
import { isPresent, parseLayout, type ClusterLayout } from '../model/membership/layout.ts'
import { countIn, isIn, MEMBERS_MAX, NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import { writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Propose, Proposed } from '../protocol/layout-message.ts'
import type { Step } from '../protocol/step.ts'

/** The acceptors for the next layout. Members that were given up are excluded. */
export function acceptorsOf(layout: ClusterLayout): readonly number[] {
  const counts = (member: number): boolean => isPresent(layout, member) && layout.members[member]?.isGivenUp !== true
  const voters = layout.now.voters.filter(counts)
  return voters.length > 0 ? voters : layout.now.holders.filter(counts)
}

/** What an operator is told while a proposal has no majority, although no acceptor has refused it. */
export function whyNotChosen(proposal: ClusterLayout, reached: MemberSet): string {
  const acceptors = acceptorsOf(proposal)
  const away = acceptors.filter((member) => !isIn(reached, member)).map((member) => proposal.members[member]?.id ?? '')
  const why = 'too few voters have agreed'
  if (acceptors.length - away.length >= majorityOf(acceptors.length)) return why
  const remedy = 'Start them on their data. Only if they are lost for good, give them up with quorate recover'
  return `${why}, since ${away.toSorted().join(', ')} cannot be reached. ${remedy}`
}

const KEY = '/layout-vote'

export class LayoutAcceptor {
  /** The number of the previous layout. */
  #number = -1
  #promised = 0
  #accepted = 0
  #layout: ClusterLayout | undefined

  constructor(own: readonly RecordWrite[]) {
    const record = own.find(({ key }) => key === KEY)?.record
    if (record?.kind !== 'lww' || record.value === null) return
    const [ballots = '', layout = ''] = new TextDecoder().decode(record.value).split('\n')
    ;[this.#number, this.#promised, this.#accepted] = ballots.split(' ').map(Number) as [number, number, number]
    this.#layout = parseLayout(layout)
  }

  /** The layout accepted as the successor of this one, in a round that is not known to have finished. */
  pendingAfter({ number }: ClusterLayout): ClusterLayout | undefined {
    return this.#number === number ? this.#layout : undefined
  }

  /** A ballot is promised only once, so a restarted proposer cannot reuse its last one for another layout. */
  answer({ id, number, ballot, layout }: Propose, step: Step): Proposed {
    if (number > this.#number) {
      this.#number = number
      this.#promised = this.#accepted = 0
      this.#layout = undefined
    }
    const isGranted = layout === undefined ? ballot > this.#promised : ballot >= this.#promised
    if (isGranted) {
      this.#promised = ballot
      if (layout !== undefined) [this.#accepted, this.#layout] = [ballot, layout]
      const text = `${number} ${this.#promised} ${this.#accepted}\n${JSON.stringify(this.#layout) ?? ''}`
      writeOwn(KEY, { kind: 'lww', op: 1, at: 1, value: new TextEncoder().encode(text) }, step)
    }
    const state = { promised: this.#promised, accepted: this.#accepted, layout: this.#layout }
    return { kind: 'proposed', id, isGranted, ...state, why: '' }
  }
}

/** The lowest ballot of this member above another one. */
export function ballotAbove(ballot: number, member: number): number {
  return (Math.floor(ballot / MEMBERS_MAX) + 1) * MEMBERS_MAX + member
}

/** One attempt of a proposer. */
export class LayoutRound {
  readonly acceptors: readonly number[]
  /** The request of the current phase. Phase 2 uses the next id. */
  request: Propose
  /** Set once a layout is chosen. */
  chosen: ClusterLayout | undefined
  #layout: ClusterLayout
  #accepted = 0
  #granted = NO_MEMBERS
  #refused = NO_MEMBERS

  /** @param first the request of phase 1 */
  constructor(first: Propose, wanted: ClusterLayout, acceptors: readonly number[]) {
    this.request = first
    this.#layout = wanted
    this.acceptors = acceptors
  }

  /** Whether too many acceptors have refused for a majority. */
  get isLost(): boolean {
    return !this.#isMajority(~this.#refused)
  }

  /** Returns whether phase 2 begins. */
  answered({ id, isGranted, accepted, layout }: Proposed, acceptor: number): boolean {
    if (id !== this.request.id) return false
    if (!isGranted) {
      // A duplicate request is refused after the original was granted.
      this.#refused |= only(acceptor) & ~this.#granted
      return false
    }
    this.#granted |= only(acceptor)
    const isPreparing = this.request.layout === undefined
    if (isPreparing && layout !== undefined && accepted > this.#accepted)
      [this.#accepted, this.#layout] = [accepted, layout]
    if (!this.#isMajority(this.#granted)) return false
    if (isPreparing) {
      this.request = { ...this.request, id: id + 1, layout: this.#layout }
      this.#granted = this.#refused = NO_MEMBERS
    } else this.chosen = this.#layout
    return isPreparing
  }

  #isMajority(members: MemberSet): boolean {
    return countIn(members, this.acceptors) >= majorityOf(this.acceptors.length)
  }
}
