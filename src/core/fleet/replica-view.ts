/** What a process knows of the members through its replica, and what follows from that for readiness and for leaving. */
import { hasRole, presentIn, type ClusterLayout, type Member } from '../model/membership/layout.ts'
import { countIn, isIn, type MemberSet } from '../model/membership/member-set.ts'
import { publicName } from '../model/membership/places.ts'
import { hasZones, lacksZone } from '../model/membership/zones.ts'

export interface ReplicaView {
  readonly layout: ClusterLayout
  /** Its index; -1 once it was removed. */
  readonly index: number
  /** The members that it reaches, itself included. */
  readonly reached: MemberSet
  /** The members that are known not to run: they have said goodbye, or nothing listens at their address. */
  readonly stopped: MemberSet
  /** The members that refuse some requests. */
  readonly refusing: MemberSet
  /** The members that have a link to it. */
  readonly dialing: MemberSet
  /** For how long the members have known its address, if it had another one before. */
  readonly announcedForMs: number
  /** Whether it has done its part of the current step of a move. */
  readonly hasCopied: boolean
  /** Whether it is the only replica of some keys. */
  readonly hasOnlyCopy: () => boolean
  /** Why the members cannot be changed; empty if there is no known reason. */
  readonly impasse: string
  /** Why a member cannot store the keys of the current move; empty if there is no known reason. */
  readonly refusal: string
  /** What has become of its records since it has given up its keys; `undefined` until it has offered all (offers/leftovers.ts). */
  readonly handover: (Readonly<Record<'safe' | 'left' | 'unplaced', number>> & { readonly why: string }) | undefined
  readonly isDurable: boolean
}

export function memberNamesOf({ members }: ClusterLayout, indexes: readonly number[]): string {
  return indexes
    .map((member) => publicName(members[member] as Member))
    .toSorted()
    .join(', ')
}

export function hasMajority({ layout, reached }: Pick<ReplicaView, 'layout' | 'reached'>): boolean {
  return 2 * countIn(reached, layout.now.voters) > layout.now.voters.length
}

/** The holders that cannot be reached, or refuse requests. */
export function notServing({ layout, reached, refusing }: ReplicaView): readonly number[] {
  return layout.now.holders.filter((holder) => !isIn(reached & ~refusing, holder))
}

/** Whether the replica has its copy of a move that takes no keys from anyone, and so can take over at once. */
export function hasCopyOnTrial({ layout: { now, next, jointSince }, index, hasCopied }: ReplicaView): boolean {
  const isGrowth =
    next?.holders.includes(index) === true && now.holders.every((holder) => next.holders.includes(holder))
  return isGrowth && jointSince === undefined && hasCopied
}

/**
 * Why a platform must not stop an older process on account of this one; `undefined` if it may. Readiness is the only brake that
 * a platform has.
 *
 * A replica that has returned with its keys adds no risk, so it only has to be reached. Clients learn a new address with the
 * answers to their pings, which takes them up to a heartbeat longer than the members.
 */
export function whyNotReady(
  view: ReplicaView,
  { isNewcomer, isOnTrial, heartbeatMs }: Readonly<{ isNewcomer: boolean; isOnTrial: boolean; heartbeatMs: number }>,
): string | undefined {
  const { layout, index, reached, refusing, dialing, impasse } = view
  const { members, now, target, fleet } = layout
  const own = members[index]
  const away = now.holders.filter((holder) => !isIn(reached, holder))
  if (!hasMajority(view)) return noMajority(layout, away)
  if (own === undefined || own.isLeaving === true) return 'it hands its keys over, and then joins again'
  if (own.intent !== undefined || isIn(refusing, index)) return 'it is catching up with the members'
  const deaf = now.holders.filter((holder) => holder !== index && isIn(reached & ~dialing, holder))
  if (deaf.length > 0) return `${memberNamesOf(layout, deaf)} cannot reach this process. Check its address and port`
  const isNews = view.announcedForMs < heartbeatMs && now.holders.some((one) => one !== index && isIn(reached, one))
  if (!isNewcomer) return isNews ? 'clients are still learning its new address' : undefined
  if (impasse !== '') return `it cannot get its keys: ${impasse}`
  const leaving = presentIn(layout).filter((member) => {
    const { isLeaving = false, intent } = members[member] as Member
    return hasRole(layout, member) && (isLeaving || intent !== undefined)
  })
  if (leaving.length > 0) return `the keys of ${memberNamesOf(layout, leaving)} are being handed over`
  const short = notServing(view).filter((holder) => members[holder]?.isUnfit !== true)
  if (short.length > 0) return `it waits for ${memberNamesOf(layout, short)} to serve again, or to be left out`
  const isLeftOut = target.length >= (fleet?.size ?? Infinity) || (hasZones(layout) && lacksZone(layout, index))
  const isSpare = !target.includes(own.id) && isLeftOut
  if (isSpare) return layout.next === undefined ? undefined : 'other members are moving keys'
  if (now.holders.includes(index) || isOnTrial) return undefined
  return own.isUnfit === true && !target.includes(own.id)
    ? 'its disk was full, so it gets no keys for ten minutes. Give it more space, and restart it'
    : 'it is copying its share of the keys'
}

export function givingUp(layout: ClusterLayout, members: readonly number[]): string {
  if (layout.isForced !== true) return `the members are removing ${memberNamesOf(layout, members)}`
  return `quorate recover is giving up ${memberNamesOf(layout, members)}, and waits until their leases have ended`
}

function noMajority(layout: ClusterLayout, away: readonly number[]): string {
  if (layout.isForced === true && away.every((member) => layout.members[member]?.isGivenUp === true))
    return givingUp(layout, away)
  const remedy =
    'Check the network to them. Start them on their data, without waiting for this one (podManagementPolicy: Parallel). ' +
    'Only if they are lost for good, give them up with quorate recover'
  return `${memberNamesOf(layout, away)} cannot be reached. ${remedy}`
}
