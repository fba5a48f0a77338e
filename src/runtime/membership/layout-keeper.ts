/**
 * Tells and learns layouts. What this process knows leaves on each link ahead of everything that it sends afterwards, or the link
 * ends: all of core/reconfiguration rests on that order.
 */
import { isPresent, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { adopt, indexOf, type LayoutChange, type Membership } from '../../core/model/membership/membership.ts'
import { FEATURES } from '../../core/protocol/features.ts'
import type { Outbox } from '../links/outbox.ts'
import { CLOSE } from '../transport/close-codes.ts'
import { ANY_EPOCH, type Link } from '../transport/transport.ts'
import { withAdditions, type Addition } from '../upgrade/additions.ts'
import { additionsFor, whyTooOld } from '../upgrade/older-links.ts'

export interface LayoutKeeperConfig {
  readonly membership: Membership
  /** By index those of the replicas that were dialed, and above them those of the processes that have dialed. */
  readonly outboxes: ReadonlyMap<number, Outbox>
  /** Where this process reaches a member; empty if it does not dial it. */
  readonly addressOf: (id: string) => string
  /** The membership has a later layout, and all links were told. */
  readonly onChange: (change: LayoutChange) => void
}

export class LayoutKeeper {
  readonly #config: LayoutKeeperConfig
  /** The number of the layout that the process at the other end has told. */
  readonly #told = new WeakMap<Link, number>()

  constructor(config: LayoutKeeperConfig) {
    this.#config = config
  }

  /** A link came up. Returns false if nothing may be exchanged over it: then it ends. */
  greet(outbox: Outbox, isDialed: boolean): boolean {
    const { link } = outbox
    if (link === undefined) return true
    const { membership, addressOf } = this.#config
    const { layout } = membership
    const why = whyTooOld(layout, link.features)
    if (why !== undefined) {
      link.close(CLOSE.otherEpoch, why)
      return false
    }
    const isNew = link.remote.epoch === ANY_EPOCH
    const urls = isNew ? layout.members.map(({ id }) => addressOf(id)) : []
    const own = isDialed ? ({ kind: 'inform-layout', layout } as const) : ({ kind: 'layout', layout, urls } as const)
    const isChosen = layout.number > 0 && (link.features & FEATURES.layouts) !== 0
    const news = isChosen || isNew ? own : additionsFor(layout, isDialed)
    if (news !== undefined && !outbox.sendNow(news))
      link.close(CLOSE.tryLater, 'the link is too slow for news of the members')
    return true
  }

  /** Another process has told its layout over this link, or the replica here has learned that one is chosen. */
  learn(layout: ClusterLayout, link?: Link): void {
    if (link !== undefined) this.#told.set(link, layout.number)
    if (layout.number > this.#config.membership.layout.number) this.#adopt(layout)
  }

  learnAdditions(told: readonly Addition[]): void {
    const known = this.#config.membership.layout
    const layout = withAdditions(known, told)
    if (layout !== known) this.#adopt(layout)
  }

  numberAt(link: Link | undefined): number {
    return (link && this.#told.get(link)) ?? 0
  }

  /** The index of the member that has dialed; -1 for a client, and for an earlier member with the same id. */
  memberBehind(link: Link): number {
    const { membership } = this.#config
    const member = link.remote.role === 'node' ? indexOf(membership, link.remote.id) : -1
    return isPresent(membership, member) && this.numberAt(link) >= (membership.members[member]?.since ?? 0)
      ? member
      : -1
  }

  #adopt(layout: ClusterLayout): void {
    const { membership, outboxes, onChange } = this.#config
    const change = adopt(membership, layout)
    for (const [address, outbox] of outboxes) this.greet(outbox, address < layout.members.length)
    onChange(change)
  }
}
