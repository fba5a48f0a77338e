/**
 * The messages with which members choose layouts and carry out moves (reconfiguration/README.md). Each answer repeats the id of
 * its request.
 */
import type { GroupRecord } from '../model/leases/group.ts'
import type { ClusterLayout } from '../model/membership/layout.ts'
import type { MemberSet } from '../model/membership/member-set.ts'

/** What somebody wants of the layout. Each can be repeated. */
export type Wish =
  /** Only asks what the cluster waits for. */
  | { readonly kind: 'nothing' }
  /** `isSpare`: it gets keys only once the target names it. `urls`: where the sender reaches the members, by index. */
  | {
      readonly kind: 'add'
      readonly id: string
      readonly zone: string
      readonly url: string
      readonly isSpare: boolean
      readonly urls: readonly string[]
    }
  | { readonly kind: 'remove'; readonly id: string }
  /** A spare member takes its place in the target. */
  | { readonly kind: 'hand-over'; readonly id: string }
  | { readonly kind: 'set'; readonly ids: readonly string[] }
  | { readonly kind: 'copies'; readonly keyspace: number; readonly n: number }
  /** `isFirst`: it knows of no earlier data of its own, which only a member without keys is believed. */
  | {
      readonly kind: 'record'
      readonly id: string
      readonly incarnation: number
      readonly succession: number
      readonly isFirst: boolean
    }
  /** The members that cannot be reached are given up. */
  | { readonly kind: 'recover'; readonly lost: readonly string[] }

export interface WishRequest {
  readonly kind: 'wish'
  readonly id: number
  readonly wish: Wish
}

/** The layout of the sender has gone ahead of it. */
export interface Wished {
  readonly kind: 'wished'
  readonly id: number
  /** `granted`: the layout has it. `refused`: it never will, as things are. `later`: ask again. */
  readonly verdict: 'granted' | 'refused' | 'later'
  /** The reason; if it is granted, what the cluster waits for on its way to the target. */
  readonly why: string
}

/** A phase of Paxos for the layout after `number`: the second if it has a `layout`. */
export interface Propose {
  readonly kind: 'propose'
  readonly id: number
  readonly number: number
  readonly ballot: number
  readonly layout: ClusterLayout | undefined
  /** Whether acceptors answer although they may have forgotten promises. */
  readonly isForced: boolean
}

/** What an acceptor has promised and accepted after the request. */
export interface Proposed {
  readonly kind: 'proposed'
  readonly id: number
  readonly isGranted: boolean
  readonly promised: number
  readonly accepted: number
  readonly layout: ClusterLayout | undefined
  /** Why it takes no part; empty if it does. */
  readonly why: string
}

export interface Survey {
  readonly kind: 'survey'
  readonly id: number
}

/** How a member is under the layout with this number. */
export interface Surveyed {
  readonly kind: 'surveyed'
  readonly id: number
  readonly number: number
  readonly incarnation: number
  /** The members that it reaches, as a set of indexes. */
  readonly reaches: MemberSet
  /** Whether it has done its part of the present step of the move: copied, or gathered. */
  readonly isDone: boolean
  /** Whether it lacks no records and no votes that it had. */
  readonly isWhole: boolean
  readonly hasHints: boolean
}

/** Asks a voter for its votes, from this position in its list of groups on. */
export interface Recall {
  readonly kind: 'recall'
  readonly id: number
  readonly from: number
}

/** What a voter has of one group. */
export interface GroupVote extends GroupRecord {
  readonly group: string
  /** How long its lease still lasts. */
  readonly leftMs: number
}

export interface Recalled {
  readonly kind: 'recalled'
  readonly id: number
  /** Positions count within one run of the process. */
  readonly run: number
  /** Whether the sender has all its votes. */
  readonly recalls: boolean
  /** It votes only in terms above this. */
  readonly floor: number
  readonly votes: readonly GroupVote[]
  readonly isLast: boolean
}

/** The replica in this process has learned that a layout is chosen. It is for the host, which tells all others first. */
export interface LayoutChosen {
  readonly kind: 'layout-chosen'
  readonly layout: ClusterLayout
}

export type LayoutRequest = WishRequest | Propose | Survey | Recall
export type LayoutAnswer = Wished | Proposed | Surveyed | Recalled

export function isLayoutRequest({ kind }: { readonly kind: string }): boolean {
  return kind === 'wish' || kind === 'propose' || kind === 'survey' || kind === 'recall'
}
