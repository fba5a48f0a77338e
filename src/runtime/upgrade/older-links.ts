/**
 * The messages that carry the member list of 0.2.0.
 *
 * In a cluster that grew under 0.2.0 and has not chosen a layout since, they
 * take the place of layout 0 on a link.
 */
import type { ClusterLayout } from '../../core/model/membership/layout.ts'
import { transitionsIn, type MemberTransition } from './member-transitions.ts'

/** The member list, sent by a dialer ahead of all other messages. */
export interface InformMembers {
  readonly kind: 'inform-members'
  readonly additions: readonly MemberTransition[]
}

/** The member list, sent by a listener. */
export interface KnownMembers {
  readonly kind: 'members'
  readonly additions: readonly MemberTransition[]
}

export type OlderRequest = InformMembers
export type OlderAnswer = KnownMembers

/** The member list that stands for layout 0; `undefined` if it is empty. */
export function transitionsFor(layout: ClusterLayout, isDialed: boolean): InformMembers | KnownMembers | undefined {
  const additions = transitionsIn(layout) ?? []
  return additions.length === 0 ? undefined : { kind: isDialed ? 'inform-members' : 'members', additions }
}
