/**
 * The messages with which members choose layouts and carry out moves (reconfiguration/README.md). Each answer repeats the id of
 * its request.
 */
import type { GroupRecord } from '../model/leases/group.ts'
import type { ClusterLayout } from '../model/membership/layout.ts'
import type { MemberSet } from '../model/membership/member-set.ts'

/** A requested change of the layout. Each is idempotent. */
export type ChangeRequest =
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
  /** `id`: that of a member, or the name of a debt. */
  | { readonly kind: 'remove'; readonly id: string }
  /** Only 0.3.0 sent this request. It keeps its place, since the kinds are numbered on the wire. */
  | { readonly kind: 'hand-over'; readonly id: string }
  | { readonly kind: 'set'; readonly ids: readonly string[] }
  | { readonly kind: 'copies'; readonly keyspace: number; readonly n: number }
  /** `isFirst`: it knows of no earlier data of its own. This is trusted only for a member without keys. */
  | {
      readonly kind: 'record'
      readonly id: string
      readonly incarnation: number
      readonly replacementNumber: number
      readonly isFirst: boolean
    }
  /** The members that cannot be reached are given up. */
  | { readonly kind: 'recover'; readonly lost: readonly string[] }

export interface ChangeRequestMessage {
  readonly kind: 'reconfigure'
  readonly id: number
  readonly change: ChangeRequest
  /** The number of the sender's layout. No later one is changed, so a request that was held up undoes nothing. */
  readonly known: number
  /** The lowest number of a layout that grants the request. One is chosen even if nothing else changes. */
  readonly grantedFrom: number
}

/** The sender's layout is sent before this answer. */
export interface ChangeResponse {
  readonly kind: 'reconfigured'
  readonly id: number
  /** `granted`: the layout includes the change. `refused`: impossible in the current state. `later`: ask again. */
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

/** The acceptor's promised and accepted ballots after the request. */
export interface Proposed {
  readonly kind: 'proposed'
  readonly id: number
  readonly isGranted: boolean
  readonly promised: number
  readonly accepted: number
  readonly layout: ClusterLayout | undefined
  /** The reason why it abstains; empty if it votes. */
  readonly why: string
}

export interface Survey {
  readonly kind: 'survey'
  readonly id: number
}

/** A member's state under the layout with this number. */
export interface Surveyed {
  readonly kind: 'surveyed'
  readonly id: number
  readonly number: number
  readonly incarnation: number
  /** The members that it reaches, as a set of indexes. */
  readonly reaches: MemberSet
  /** Whether it has done its part of the current step of the move: copying, or catching up. */
  readonly isDone: boolean
  /** Whether it lacks no records and no votes that it had. */
  readonly isWhole: boolean
  /** True if it has hints to deliver, or records to offer before it is removed. */
  readonly hasHints: boolean
  /** The reason why it cannot store the records of the move. Omitted if it can. */
  readonly refusal?: string
}

/** Asks a voter for its votes, starting at this position in its list of groups. */
export interface Recall {
  readonly kind: 'recall'
  readonly id: number
  readonly from: number
}

/** A voter's state for one group. */
export interface GroupVote extends GroupRecord {
  readonly group: string
  /** The time left of its lease. */
  readonly leftMs: number
}

export interface Recalled {
  readonly kind: 'recalled'
  readonly id: number
  /** Positions are valid only within one run of the process. */
  readonly run: number
  /** Whether the sender has all its votes. */
  readonly recalls: boolean
  /** It votes only in terms above this. */
  readonly floor: number
  readonly votes: readonly GroupVote[]
  readonly isLast: boolean
}

/** The local replica has learned that a layout is chosen. The host receives this, and first sends it to all others. */
export interface LayoutChosen {
  readonly kind: 'layout-chosen'
  readonly layout: ClusterLayout
}

export type LayoutRequest = ChangeRequestMessage | Propose | Survey | Recall
export type LayoutAnswer = ChangeResponse | Proposed | Surveyed | Recalled
