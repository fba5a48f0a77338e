/**
 * The data of the dashboard: the state of the cluster, combined from the reports of its replicas, and the actions of the
 * explorer.
 */
import type { InspectedCopy } from '../../api/node/inspect.ts'
import type { Copy } from '../../api/node/local-copy.ts'
import type { Report } from '../routes/report.ts'

export interface ReplicaView {
  readonly id: string
  /** `silent`: the replica does not report. The states after it occur only in the explorer. */
  readonly state: 'running' | 'silent' | 'starting' | 'waiting' | 'paused' | 'killed' | 'stopped'
  readonly pid?: number | undefined
  /** Its last report; `undefined` before the first. */
  readonly report: Report | undefined
  readonly reportAgeMs: number
  /** Its copies of the explorer's key. */
  readonly copies?: { readonly ap: Copy | undefined; readonly cp: Copy | undefined }
  /** The version vector of each value of its AP copy, where the explorer has made that write. */
  readonly vectors?: readonly (string | undefined)[]
  /** The highest generation in which it led. */
  readonly token?: number | undefined
  /** Whether it was added while the cluster ran. */
  readonly isAdded?: boolean
}

export interface LinkView {
  readonly from: string
  readonly to: string
  readonly isCut: boolean
  readonly delayMs: number
  readonly heldBytes: number
  readonly passedBytes: number
}

/** The resource that checks fencing tokens, and the latest requests to it. */
export interface ResourceView {
  readonly highest: number
  readonly visits: readonly {
    readonly at: string
    readonly replica: string
    readonly token: number
    readonly accepted: boolean
  }[]
}

/** The outcome of a write in one keyspace. */
export interface WriteOutcome {
  readonly ok: boolean
  /** False if the replica gave no answer, because it is frozen, killed or starting. */
  readonly isAnswered: boolean
  /** For a failed write: `none` if nothing was written. Other values leave that in doubt. */
  readonly outcome?: string
  /** The number of replicas that took part, and the number that was required. */
  readonly reached: number
  readonly required: number
  /** The other replicas to which a message was sent. */
  readonly sentTo: readonly string[]
}

/** A write of the user to both keyspaces. */
export interface WriteView {
  /** Rises by one with each write since the start. */
  readonly number: number
  readonly at: string
  readonly via: string
  readonly kind: 'write' | 'replace' | 'merge'
  /** Omitted if a merge could not read the siblings. */
  readonly value?: string
  /** The sides of the partition at that time. */
  readonly sides: readonly (readonly string[])[]
  /** Whether the sides have stayed the same since. */
  readonly isOfNow: boolean
  readonly ap: WriteOutcome
  /** The replicas whose copies in the AP keyspace included the write when they were last asked. */
  readonly holders: readonly string[]
  /** Set if the only copy in the AP keyspace was destroyed: its replica, and the number of the key's latest write at that time. */
  readonly loss?: { readonly id: string; readonly afterWrite: number }
  /** Omitted for a merge: a CP keyspace has no siblings. */
  readonly cp?: WriteOutcome
}

/** The guided story of the page: five steps that run on the replicas of this cluster. */
export interface StoryView {
  /** The last step that was played; 0 before the first one, and after any other action. */
  readonly step: number
  /** The step that is being played. */
  readonly playing?: number | undefined
  /** The replica that the second step cuts off. */
  readonly apart: string
  /** The replica that writes on the other side. */
  readonly via: string
}

/** @internal One call of the story of quorums. */
export interface QuorumStep {
  /** A number of replicas, or a quorum expression. */
  readonly level: number | string
  /** The replicas that the client can reach during the call. */
  readonly reaches: readonly string[]
  /** Omitted for a read. */
  readonly writes?: string
}

/** @internal The result of such a call, from its receipt and from an inspection after it. */
export interface QuorumOutcome {
  readonly value: unknown
  readonly asked: readonly string[]
  readonly repaired: readonly string[]
  readonly copies: readonly InspectedCopy[]
}

/** @internal The second story of the page: two writes and two reads, at quorums that the user chooses. */
export interface QuorumStoryView {
  /** Orders the views, which reach a page both as events and as answers to its actions. */
  readonly atMs: number
  readonly key: string
  /** Whether every read quorum meets every write quorum. */
  readonly isStrict: boolean
  readonly steps: readonly QuorumStep[]
  /** One for each step that was played. */
  readonly outcomes: readonly QuorumOutcome[]
  /** Whether the story has cut the links between the replicas, to hold anti-entropy back. */
  readonly isHolding: boolean
}

/** Only in the explorer. */
export interface PlayView {
  readonly key: string
  readonly keyspaces: { readonly ap: string; readonly cp: string }
  readonly group: string
  readonly links: readonly LinkView[]
  /** The replicas, divided where no open link connects them. */
  readonly sides: readonly (readonly string[])[]
  /** The latest writes to `key`, oldest first. */
  readonly writes: readonly WriteView[]
  /** Omitted with fewer than three replicas, where no side of a cut has a majority and another has not. */
  readonly story?: StoryView | undefined
  /** @internal */
  readonly quorumStory: QuorumStoryView
  readonly resource: ResourceView
  /** The replica through which steady writes go; `undefined` while they are off. */
  readonly steadyVia: string | undefined
}

export interface ClusterState {
  readonly at: string
  readonly replicas: readonly ReplicaView[]
  readonly play: PlayView | undefined
}

/** An event of a replica, or an action of the user. */
export interface ClusterEvent {
  readonly at: string
  /** `undefined` for an action on the whole cluster. */
  readonly replica: string | undefined
  readonly kind: string
  readonly [field: string]: unknown
}

/** One steady write to both keyspaces. */
export interface Sample {
  readonly at: string
  readonly via: string
  readonly ap: { readonly ok: boolean; readonly ms: number }
  readonly cp: { readonly ok: boolean; readonly ms: number }
}

export type ClusterMessage =
  | { readonly kind: 'state'; readonly state: ClusterState }
  | { readonly kind: 'event'; readonly event: ClusterEvent }
  | { readonly kind: 'sample'; readonly sample: Sample }

export interface ClusterView {
  /** Fetches the current state. */
  poll(): Promise<ClusterState>
  /** The latest events and samples, oldest first. */
  recent(): readonly ClusterMessage[]
  /** Calls the listener with changes until the returned function is called. Replicas are polled only while there are listeners. */
  watch(listener: (message: ClusterMessage) => void): () => void
  /** The action with this name, if there is one. Omitted outside the explorer. */
  readonly actions?: (name: string) => ((body: unknown) => Promise<object>) | undefined
}
