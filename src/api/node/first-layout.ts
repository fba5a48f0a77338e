/** The layout with which a node opens: from its data, from its options, or as reported by the members. */
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { readAddresses } from '../../core/model/membership/addresses.ts'
import { MEMBERS_MAX } from '../../core/model/membership/member-set.ts'
import { presentIn, readLayout, type ClusterLayout, type Member } from '../../core/model/membership/layout.ts'
import { indexOf, membershipOf } from '../../core/model/membership/membership.ts'
import type { RecordWrite } from '../../core/model/records/record.ts'
import { joining, type ReportedLayout } from '../../core/reconfiguration/entry.ts'
import { hasMetOthers } from '../../core/recovery/boot-counter.ts'
import { registeredIn } from '../../core/registry/registered-keyspaces.ts'
import { askMembers, wasRemoved, type LayoutQueryPlan } from '../../runtime/membership/layout-query.ts'
import { readTransitions, withTransitions } from '../../runtime/upgrade/member-transitions.ts'

/** The address of a replica, optionally with its zone. */
export type Peer = string | { readonly url: string; readonly zone?: string | undefined }

/** The options of a node that concern the members. */
export interface MemberOptions {
  readonly id: string
  readonly zone?: string | undefined
  readonly peers?: Readonly<Record<string, Peer>> | undefined
  readonly joins?: boolean | undefined
  readonly join?: string | readonly string[] | undefined
  readonly advertise?: string | undefined
  readonly dataDir?: string | undefined
}

export type QueryIdentity = Pick<LayoutQueryPlan, 'identity' | 'links' | 'checkOpen'>

export interface FirstLayoutPlan {
  /** The replica's own records. */
  readonly own: readonly RecordWrite[]
  /** The layout and addresses, if members have already reported them. */
  readonly reported: ReportedLayout | undefined
  /** Whether the process has picked its own id, which another process may have picked as well. */
  readonly hasDrawnId: boolean
  readonly asking: QueryIdentity
}

export function urlOf(peer: Peer): string {
  return typeof peer === 'string' ? peer : peer.url
}

export function urlsOf(peers: Readonly<Record<string, Peer>>): Readonly<Record<string, string>> {
  return Object.fromEntries(Object.entries(peers).map(([peer, at]) => [peer, urlOf(at)]))
}

export function memberOf(id: string, peer: Peer): Member {
  return { id, zone: typeof peer === 'string' ? '' : (peer.zone ?? '') }
}

/** The layout of a new cluster with these options; `undefined` with `join`. Throws `QUORATE_INVALID_OPTION`. */
export function assumedLayout({
  id,
  zone = '',
  peers = {},
  joins = false,
  join,
  advertise,
}: MemberOptions): ClusterLayout | undefined {
  if (Object.hasOwn(peers, id)) throw invalid(`peers names replica ${id} itself: list only the others`)
  if (typeof joins !== 'boolean') throw invalid(`joins is ${shown(joins)}: use true or false`)
  const others = Object.entries(peers).map(([peer, at]) => memberOf(peer, at))
  const own = membershipOf([{ id, zone }, ...(joins ? [] : others)]).layout
  if (join !== undefined && advertise === undefined)
    throw invalid('join needs `advertise` or a port in `listen`: where the others reach this replica')
  if (join !== undefined || !joins) return join === undefined ? own : undefined
  if (others.length === 0) throw invalid('joins needs `peers`: name members of the cluster')
  if (advertise === undefined) throw invalid('joins needs `advertise`: the address that addMember was given')
  return membershipOf(others).layout
}

/** Whether these records bind a replica to its cluster. An unbound replica can restart with other members. */
export function isBound(own: readonly RecordWrite[]): boolean {
  return (readLayout(own)?.number ?? 0) > 0 || own.some((write) => registeredIn(write) !== undefined)
}

/** Throws `QUORATE_INVALID_OPTION` if this replica was removed, and `QUORATE_UNAVAILABLE` if the members do not add it in time. */
export async function firstLayoutOf(options: MemberOptions, plan: FirstLayoutPlan): Promise<ReportedLayout> {
  const { own, reported, hasDrawnId } = plan
  const { id, zone = '', advertise: url = '', joins = false, join, peers = {} } = options
  if (reported?.predatesSlot === true && !isBound(own)) {
    const why =
      `replica ${id} has no data, and no member of its cluster answers. Start them on their data. ` +
      'Only if that is lost for good, move the data directory of this process away'
    throw new QuorateError('QUORATE_UNAVAILABLE', why, { retry: 'safe' })
  }
  const assumed = assumedLayout(options)
  const stored = storedLayout(options, own, assumed)
  const isOfData = isBound(own) && stored !== undefined && stored.number >= (reported?.layout.number ?? 0)
  const layout = isOfData ? stored : (reported?.layout ?? stored)
  const isNew = !isBound(own) && (join !== undefined || (joins && (layout === undefined || indexOf(layout, id) < 0)))
  const seeds = join === undefined ? Object.values(urlsOf(peers)) : [join].flat()
  const asking = { ...plan.asking, urls: seeds }
  const rule = joining({ id, zone, url, addsItself: join !== undefined, hasDrawnId })
  const known =
    isNew || layout === undefined
      ? await askMembers(asking, rule, (why) => `replica ${id} cannot join its cluster: ${why}`)
      : { layout, urls: reported?.urls ?? {} }
  if (known instanceof QuorateError) throw known
  const sinceIn = (one: ClusterLayout): number | undefined => one.members[indexOf(one, id)]?.since
  const isEarlier = isBound(own) && stored !== undefined && sinceIn(stored) !== sinceIn(known.layout)
  if (indexOf(known.layout, id) < 0 || isEarlier) throw wasRemoved(id)
  const urls = { ...known.urls, ...urlsOf(peers) }
  if (isOfData && reported === undefined) checkAddresses(options, known.layout, own)
  return { layout: known.layout, urls }
}

/** Data of 0.2.0 has no layout. It follows from the options, unless the replica has always been alone. */
function storedLayout(
  { id, zone = '' }: MemberOptions,
  own: readonly RecordWrite[],
  assumed: ClusterLayout | undefined,
): ClusterLayout | undefined {
  const wasAlone =
    own.some((write) => registeredIn(write)?.confirmed === true) &&
    !hasMetOthers(own) &&
    readTransitions(own).length === 0
  const stored = isBound(own)
    ? (readLayout(own) ?? (wasAlone ? membershipOf([{ id, zone }]).layout : assumed))
    : assumed
  return stored && withTransitions(stored, readTransitions(own))
}

function checkAddresses(
  { id, peers = {}, dataDir }: MemberOptions,
  layout: ClusterLayout,
  own: readonly RecordWrite[],
): void {
  const known = new Set([id, ...Object.keys(peers), ...readAddresses(own).map((address) => address.id)])
  const members = presentIn(layout).map((member) => layout.members[member] as Member)
  const unknown = members.filter((member) => member.url === undefined && !known.has(member.id))
  if (
    unknown.length === 0 ||
    (layout.members[indexOf(layout, id)]?.url !== undefined && indexOf(layout, id) >= layout.founders.length)
  )
    return
  throw invalid(
    `the data in ${dataDir} belongs to a cluster with ${members.map((member) => member.id).join(', ')}, and the options do not say where ` +
      `${unknown.map((member) => member.id).join(', ')} can be reached. Start it with the \`peers\` that it had; setMembers changes the members`,
  )
}

/** The `peers` that have never been members, and have to be added. */
export function newPeers(
  { peers = {} }: MemberOptions,
  { founders, members }: ClusterLayout,
): readonly (readonly [id: string, Peer])[] {
  // A removed member may have lost its index to a later one.
  if (members.length >= MEMBERS_MAX) return []
  return Object.entries(peers).filter(([id]) => ![...founders, ...members].some((member) => member.id === id))
}
