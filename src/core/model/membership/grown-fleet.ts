/** The members against which a process of a fleet checks options, since it cannot know how many have yet to join. */
import type { HandleOptions } from '../options/named-options.ts'
import type { CpKeyspaceOptions, KeyspaceOptions } from '../options/options.ts'
import { USUAL_COPIES, WIDE_COPIES_MAX, withUsualMembers, type ClusterShape } from '../options/quorum-options.ts'
import { isExpression } from '../quorum/quorum-text.ts'
import { placesOf } from './places.ts'

/**
 * A fleet as it can be once it has started, for checking the options of a handle. While it has fewer members than copies, an
 * expression may name replicas and zones that have yet to come. `awaitsMembers` says that it cannot be proved before then.
 */
export function grownFleet<V>(
  options: HandleOptions<V>,
  present: ClusterShape,
): { readonly cluster: ClusterShape; readonly awaitsMembers: boolean } {
  const {
    n = USUAL_COPIES,
    read,
    write,
    phase1,
    phase2,
  } = { ...options, ...options.quorums } as Partial<KeyspaceOptions> & Omit<CpKeyspaceOptions, 'mode'>
  const cluster = withUsualMembers(present, options.n ?? WIDE_COPIES_MAX)
  const texts = [read, write, phase1, phase2].filter(isExpression)
  if (texts.length === 0 || (present.layout?.now.holders ?? present.members).length >= n)
    return { cluster, awaitsMembers: false }
  const places = placesOf(n)
  const zones = new Set(texts.flatMap((text) => text.match(/(?<=@)[\w.-]+/g) ?? []))
  const coming = [
    ...places.filter((place) => !present.members.some(({ id }) => id === place)).map((id) => ({ id, zone: '' })),
    ...[...zones].flatMap((zone, at) => places.map((place) => ({ id: `${place}-${at}`, zone }))),
  ]
  return { cluster: { ...cluster, members: [...present.members, ...coming] }, awaitsMembers: true }
}
