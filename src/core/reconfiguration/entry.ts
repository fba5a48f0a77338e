/**
 * How a process enters a running cluster before its replica opens (participation.ts): it learns the layout, and asks to be added.
 * replacement-request.ts has the other way in.
 *
 * Each rule is a function from the members' replies and the time to the next step. The host only dials, sends and reports.
 */
import type { ClusterLayout } from '../model/membership/layout.ts'
import { indexOf, membershipFor } from '../model/membership/membership.ts'
import type { ChangeRequest, ChangeResponse } from '../protocol/layout-message.ts'

/** A layout, and the addresses of its members by id. */
export interface ReportedLayout {
  readonly layout: ClusterLayout
  readonly urls: Readonly<Record<string, string>>
  /** True if the slot of this process shows that the layout is outdated. The replica may then open only with a layout from its data. */
  readonly predatesSlot?: boolean
}

export interface Replies {
  /** The latest layout that a member has sent. */
  readonly known: ReportedLayout | undefined
  /** The latest response to a request. */
  readonly response: ChangeResponse | undefined
  /** Whether a link is up, and whether one has ever been. */
  readonly isLinked: boolean
  readonly wasLinked: boolean
  /** The time since a handshake last advanced. Time limits count from then, so distance does not use them up. */
  readonly quietMs: number
  /** Whether all addresses have failed, and whether one has refused the handshake. */
  readonly hasFailed: boolean
  readonly isRefused: boolean
}

export type EntryStep =
  | { readonly kind: 'request'; readonly request: ChangeRequest }
  /** Forgets the replies, and dials again. */
  | { readonly kind: 'redial' }
  | EntryResult

export type EntryResult =
  | { readonly kind: 'found'; readonly known: ReportedLayout }
  /** `refused`: by the handshake. `removed`: the id was that of a member. */
  | { readonly kind: 'refused' | 'removed' }
  /** `declined`: the members do not add it. `none`: no layout that fits has come in time. */
  | { readonly kind: 'declined' | 'none'; readonly why: string }

/** Returns `undefined` to wait. */
export type EntryRule = (replies: Replies, elapsedMs: number) => EntryStep | undefined

export interface Joiner {
  readonly id: string
  readonly zone: string
  readonly url: string
  /** Whether it adds itself. Otherwise it waits until the target lists it. */
  readonly addsItself: boolean
  /** Whether it has picked its own id, which another process may have picked as well. */
  readonly hasDrawnId: boolean
}

/** The time that a replica may take to add the `peers` that were started with it. */
export const GROWTH_MS = 2_000
/** Members send the layout as soon as a link is up. They get as long for it as for a step of the handshake. */
const ANSWER_MS = 3_000
const JOIN_MS = 10_000
const REQUEST_INTERVAL_MS = 250
const REDIAL_MS = 50
const SILENCE = { kind: 'none', why: 'none of them can be reached' } as const
const NOT_LISTED = { kind: 'none', why: 'they do not know it. Add it with addMember or setMembers first' } as const

/** Whether the members have ever changed. Until they have, options with other members are a mistake. */
export function hasChanged({ layout: { number, members, founders } }: ReportedLayout): boolean {
  return number > 0 || members.length > founders.length
}

/** Takes the first layout. With a time limit it also waits for addresses at which no process listens yet. */
export function anyLayout(withinMs?: number): EntryRule {
  return ({ known, hasFailed, isRefused, quietMs }, elapsedMs) => {
    if (known !== undefined) return { kind: 'found', known }
    const isOver =
      Math.min(elapsedMs, quietMs) >= (withinMs ?? ANSWER_MS) || (hasFailed && (isRefused || withinMs === undefined))
    if (!isOver) return undefined
    return isRefused ? { kind: 'refused' } : SILENCE
  }
}

/** Asks until a layout has this process as a member. It gets keys once the target lists it. */
export function joining({ id, zone, url, addsItself, hasDrawnId }: Joiner): EntryRule {
  let askAtMs = 0
  return ({ known, response, isLinked, wasLinked, isRefused, quietMs }, elapsedMs) => {
    const member = known?.layout.members[indexOf(known.layout, id)]
    if (known && member && (!hasDrawnId || member.url === url)) return { kind: 'found', known }
    if (known === undefined && isRefused) return { kind: 'refused' }
    const mayAsk = addsItself || known?.layout.target.includes(id) === true
    if (!mayAsk && known?.layout.members.some((other) => other.id === id) === true) return { kind: 'removed' }
    if (response?.verdict === 'refused') return { kind: 'declined', why: response.why }
    if (Math.min(elapsedMs, quietMs) >= JOIN_MS)
      return { kind: 'none', why: (response ?? (wasLinked ? NOT_LISTED : SILENCE)).why }
    if (known === undefined || !mayAsk || !isLinked || elapsedMs < askAtMs) return undefined
    askAtMs = elapsedMs + REQUEST_INTERVAL_MS
    const urls = known.layout.members.map((other) => known.urls[other.id] ?? '')
    return { kind: 'request', request: { kind: 'add', id, zone, url, isSpare: true, urls } }
  }
}

/**
 * For a replica without data whose peers refuse the layout that it has assumed: finds the cluster of which it is nevertheless a
 * member. Keeps asking while all members of that cluster are among the peers, since it may be about to add this replica.
 */
export function ownCluster(id: string, assumed: ClusterLayout): EntryRule {
  const first = anyLayout()
  let dialedAtMs = 0
  let linkedAtMs: number | undefined
  return (replies, elapsedMs) => {
    const step = first(replies, elapsedMs - dialedAtMs)
    if (step?.kind !== 'found') return step
    const { layout } = step.known
    const member = layout.members[indexOf(layout, id)]
    const isOther = membershipFor(layout).epoch !== membershipFor(assumed).epoch
    if (member !== undefined)
      return hasChanged(step.known) && (isOther || member.since !== undefined) ? step : NOT_LISTED
    const mayGrow = isOther && layout.target.every((other) => other !== id && indexOf(assumed, other) >= 0)
    linkedAtMs ??= Math.max(0, elapsedMs - replies.quietMs)
    if (!mayGrow || elapsedMs - linkedAtMs >= GROWTH_MS) return NOT_LISTED
    if (elapsedMs - dialedAtMs < REDIAL_MS) return undefined
    dialedAtMs = elapsedMs
    return { kind: 'redial' }
  }
}
