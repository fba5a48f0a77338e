/**
 * Chooses the next layout: one instance of single-decree Paxos (Lamport, 1998) for each number, among the voters of the layout
 * before.
 *
 * Nobody has to be told that an instance is over: its layout goes ahead of every message, and the next instance begins with it.
 */
import { isPresent, parseLayout, type ClusterLayout } from '../model/membership/layout.ts'
import { countIn, MEMBERS_MAX, NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import { writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Propose, Proposed } from '../protocol/layout-message.ts'
import type { Step } from '../protocol/step.ts'

/** Those that choose the layout after this one. Members that are given up have no say. */
export function acceptorsOf(layout: ClusterLayout): readonly number[] {
  const counts = (member: number): boolean => isPresent(layout, member) && layout.members[member]?.isGivenUp !== true
  const voters = layout.now.voters.filter(counts)
  return voters.length > 0 ? voters : layout.now.holders.filter(counts)
}

const KEY = '/layout-vote'

export class LayoutAcceptor {
  /** The number of the layout before. */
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

  /** What it has accepted as the layout after this one, and nobody is known to have finished. */
  pendingAfter({ number }: ClusterLayout): ClusterLayout | undefined {
    return this.#number === number ? this.#layout : undefined
  }

  /** A ballot is promised once, so a proposer that was restarted cannot use its last one for another layout. */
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
  /** The request of the present phase. The second has the next id. */
  request: Propose
  /** The layout that is chosen, once it is. */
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

  /** Whether too few acceptors are left for it. */
  get isLost(): boolean {
    return !this.#isMajority(~this.#refused)
  }

  /** Returns whether phase 2 begins. */
  answered({ id, isGranted, accepted, layout }: Proposed, acceptor: number): boolean {
    if (id !== this.request.id) return false
    if (!isGranted) {
      // A second answer to the same request refuses what the first has granted.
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
