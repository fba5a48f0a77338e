/** The members against which the options of a handle are checked, if some may have yet to join, or may have been lost. */
import type { HandleOptions } from '../options/named-options.ts'
import type { CpKeyspaceOptions, KeyspaceOptions } from '../options/options.ts'
import { USUAL_COPIES, WIDE_COPIES_MAX, withUsualMembers, type ClusterShape } from '../options/quorum-options.ts'
import { isExpression } from '../quorum/quorum-text.ts'
import type { Membership } from './membership.ts'
import { placesOf } from './places.ts'

interface PossibleMembers {
  readonly cluster: ClusterShape
  /** Whether some of them are not there, so that expressions cannot be proved before the keyspace opens. */
  readonly awaitsMembers: boolean
}

/** A fleet as it can be once it has started. While it has fewer members than copies, an expression may name those that have yet to come. */
export function grownFleet<V>(options: HandleOptions<V>, present: Membership): PossibleMembers {
  const cluster = withUsualMembers(present, options.n ?? WIDE_COPIES_MAX)
  const isGrown = present.layout.now.holders.length >= (options.n ?? USUAL_COPIES)
  return (isGrown ? undefined : withAbsentMembers(options, present)) ?? { cluster, awaitsMembers: false }
}

/** The cluster with its founders, its places, and members in each zone that the options name; `undefined` if they have no expression. */
export function withAbsentMembers<V>(options: HandleOptions<V>, present: Membership): PossibleMembers | undefined {
  const {
    n = USUAL_COPIES,
    read,
    write,
    phase1,
    phase2,
  } = { ...options, ...options.quorums } as Partial<KeyspaceOptions> & Omit<CpKeyspaceOptions, 'mode'>
  const texts = [read, write, phase1, phase2].filter(isExpression)
  if (texts.length === 0) return undefined
  const places = placesOf(n)
  const ids = new Set([...places, ...present.layout.founders.map(({ id }) => id)])
  const zones = new Set(texts.flatMap((text) => text.match(/(?<=@)[\w.-]+/g) ?? []))
  const absent = [
    ...[...ids].filter((id) => !present.members.some((member) => member.id === id)).map((id) => ({ id, zone: '' })),
    ...[...zones].flatMap((zone, at) => places.map((place) => ({ id: `${place}-${at}`, zone }))),
  ]
  const cluster = withUsualMembers(present, options.n ?? WIDE_COPIES_MAX)
  return { cluster: { ...cluster, members: [...present.members, ...absent] }, awaitsMembers: true }
}
