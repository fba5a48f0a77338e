/**
 * Passes the ordering of updates between a replica that stops, starts or stalls and the replica that stands in for it.
 *
 * A replica refuses an update that has not read its latest version. That works across a handover only if the former orderer has
 * stopped, and the next one has the updates that the former has accepted. Their coordinators may still be sending them, so the
 * former orderer offers its *recent* keys itself.
 *
 * | | the former orderer | the next orderer |
 * | --- | --- | --- |
 * | a replica starts | gets a `claim`, stops standing in, offers its recent keys, and answers `yielded` | orders once the key's other replicas have answered |
 * | a replica stops | stops reading requests, and offers its recent keys (last-offers.ts) | is asked only after the connections have closed |
 *
 * A replica whose process or disk has stalled cannot know whether another one stands in, so it claims as after a start. But first it
 * *abstains* for a moment, and passes updates on to the next replica. A process that stalls again and again would never get its
 * answers in time, and so it never claims.
 *
 * Both waits of a start are limited, so a silent replica or a broken link delays updates and does not stop them.
 */
import { ChangeLog } from '../base/change-log.ts'
import { presentIn } from '../model/membership/layout.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { PreferenceList } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { stallMsMinOf } from '../peers/failure-detector.ts'
import { KeyOffers, keysSince, type OfferedKey, type KeyOffersConfig } from '../offers/key-offers.ts'
import type { OrdererClaim, Yielded } from '../protocol/offer-message.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import type { ReplicaStanding } from '../recovery/standing.ts'

export interface OrdererHandoverConfig extends KeyOffersConfig {
  readonly index: number
  readonly run: number
  readonly membership: Membership
  readonly options: { readonly heartbeatMs: number }
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly standing: Pick<ReplicaStanding, 'isInSync'>
  readonly usable: (peer: number, nowMs: number) => boolean
  /** Whether a link to the peer is being established. */
  readonly expected: (peer: number, nowMs: number) => boolean
  readonly roundTripMs: (peer: number) => number
}

/** The claim of this replica. `recovering`: it cannot order yet, and so claims nothing. */
type State =
  | { readonly kind: 'recovering' | 'ordering' }
  | { readonly kind: 'abstaining'; readonly untilMs: number }
  | {
      readonly kind: 'claiming'
      readonly id: number
      readonly sinceMs: number
      readonly askedAtMs: Map<number, number>
      readonly yielded: Set<number>
    }

/** The claim of a peer. */
interface PeerClaim {
  readonly id: number
  readonly from: Address
  readonly sinceMs: number
  /** Set once this replica reaches the peer. */
  offers: KeyOffers | undefined
  isAnswered: boolean
}

/** More updates than this are hardly in flight at one replica. */
const RECENT_KEYS_MAX = 4_096
/** An update counts as recent for at least this long. By then its coordinator has sent it to the other replicas. */
const RECENT_BEATS = 2
/** Every process has dialed a replica within this time after its start, and so many round trips. */
const HANDOVER_BEATS = 4
const HANDOVER_ROUND_TRIPS = 8
/** The pause before a claim is repeated, in heartbeats, and between two looks at the links, in ms. */
const REPEAT_BEATS = 0.25
const POLL_MS = 10
/** A replica abstains until it has run for this long without a stall. */
const ABSTAIN_BEATS = 0.1

export class OrdererHandover {
  /** The keys of the updates that this replica has accepted. */
  readonly accepted: ChangeLog = new ChangeLog(RECENT_KEYS_MAX)
  readonly #config: OrdererHandoverConfig
  readonly #claims = new Map<number, PeerClaim>()
  #state: State = { kind: 'recovering' }
  #claimCount = 0
  #tickedAtMs = Infinity
  /** Two positions in `accepted`. The keys after the older one are recent. */
  #marks = { older: 0, newer: 0, atMs: -Infinity }

  constructor(config: OrdererHandoverConfig) {
    this.#config = config
  }

  /** True once no update has to ask `awaitsPeers` any more. */
  get isOrdering(): boolean {
    return this.#state.kind === 'ordering'
  }

  get recentKeys(): readonly OfferedKey[] {
    return keysSince(this.accepted, this.#marks.older)
  }

  /**
   * Notices a stall of this process. Call it before an update is ordered, since requests can precede the next tick. Only that ends
   * the stall: the calls of a long synchronous loop reach this replica, while those of other processes do not.
   */
  noticeStall(nowMs: number): void {
    const { options } = this.#config
    // A claim takes several turns of the event loop, so shorter stalls prolong an abstention too.
    const stallMsMin = this.#state.kind === 'abstaining' ? options.heartbeatMs / 2 : stallMsMinOf(options)
    if (nowMs - this.#tickedAtMs >= stallMsMin) this.stalled(nowMs)
  }

  /** This process or its disk has stalled until now. */
  stalled(nowMs: number): void {
    if (this.#state.kind === 'recovering') return
    this.#state = { kind: 'abstaining', untilMs: nowMs + ABSTAIN_BEATS * this.#config.options.heartbeatMs }
  }

  /** Whether this replica leaves the updates of a key to another one. Without one that it can reach, it orders them. */
  abstains({ replicas }: PreferenceList, nowMs: number): boolean {
    this.noticeStall(nowMs)
    return this.#state.kind === 'abstaining' && replicas.some((peer) => this.#mayStandIn(peer, nowMs))
  }

  /** Whether another replica of the key may still stand in for this one. */
  awaitsPeers({ replicas }: PreferenceList, nowMs: number): boolean {
    this.#begin(nowMs)
    this.noticeStall(nowMs)
    return replicas.some((peer) => this.#awaits(peer, nowMs))
  }

  /** Whether a replica that comes before this one has just claimed the key. The caller of an update is about to reach it. */
  yields(list: PreferenceList, nowMs: number): boolean {
    const { index, usable } = this.#config
    const { replicas } = list.joint?.[1] ?? list
    const position = replicas.indexOf(index)
    return replicas.slice(0, position < 0 ? undefined : position).some((peer) => {
      const claim = this.#claims.get(peer)
      // The peer orders nothing before it has the answer, so this replica can stand in until it begins to offer.
      return (
        claim?.offers !== undefined && !this.#isOver(peer, claim, nowMs) && (!claim.isAnswered || usable(peer, nowMs))
      )
    })
  }

  claimed(
    { id }: OrdererClaim,
    { from, peer }: { readonly from: Address; readonly peer: number },
    now: Now,
    step: Step,
  ): void {
    const known = this.#claims.get(peer)
    if (known?.id === id && known.from === from) known.isAnswered = false
    else this.#claims.set(peer, { id, from, sinceMs: now.monoMs, offers: undefined, isAnswered: false })
    this.tick(now, step)
  }

  answered({ id }: Yielded, peer: number): void {
    if (this.#state.kind === 'claiming' && id === this.#state.id) this.#state.yielded.add(peer)
  }

  /** A connection was closed. */
  forget(from: Address): void {
    for (const [peer, claim] of this.#claims) if (claim.from === from) this.#claims.delete(peer)
  }

  tick(now: Now, step: Step): void {
    const nowMs = now.monoMs
    if (nowMs - this.#marks.atMs >= RECENT_BEATS * this.#config.options.heartbeatMs)
      this.#marks = { older: this.#marks.newer, newer: this.accepted.last, atMs: nowMs }
    this.#begin(nowMs)
    this.noticeStall(nowMs)
    this.#tickedAtMs = nowMs
    const state = this.#state
    if (state.kind === 'abstaining' && nowMs >= state.untilMs) this.#state = this.#newClaim(nowMs)
    else if (state.kind === 'abstaining') step.wakeAt = Math.min(step.wakeAt, state.untilMs)
    if (state.kind !== 'recovering' && this.#isAlone(nowMs)) this.#state = this.#newClaim(nowMs)
    else this.#claim(nowMs, step)
    for (const [peer, claim] of this.#claims) {
      if (this.#isOver(peer, claim, nowMs)) this.#claims.delete(peer)
      else if (!claim.isAnswered) this.#yield(peer, claim, now, step)
    }
  }

  /** No replica can have stood in while there was no keyspace with updates, as at the first start of a cluster. */
  #begin(nowMs: number): void {
    const { standing, definitions } = this.#config
    if (this.#state.kind !== 'recovering' || !standing.isInSync) return
    const hasUpdates = [...definitions.values()].some(
      ({ conflicts, type }) => conflicts === 'siblings' && type === undefined,
    )
    this.#state = hasUpdates ? this.#newClaim(nowMs) : { kind: 'ordering' }
  }

  /** Each claim has an id of its own, so that peers offer the keys that are recent by then. */
  #newClaim(sinceMs: number): State {
    const id = this.#config.run + this.#claimCount++
    return { kind: 'claiming', id, sinceMs, askedAtMs: new Map(), yielded: new Set() }
  }

  /** A replica that is alone goes on ordering, since it awaits no peer that is given up. It claims from the first ones that return. */
  #isAlone(nowMs: number): boolean {
    const { membership, index, usable } = this.#config
    const others = presentIn(membership).filter((peer) => peer !== index)
    return others.length > 0 && !others.some((peer) => usable(peer, nowMs))
  }

  #mayStandIn(peer: number, nowMs: number): boolean {
    const { index, usable, expected } = this.#config
    return peer !== index && (usable(peer, nowMs) || expected(peer, nowMs))
  }

  #awaits(peer: number, nowMs: number): boolean {
    const state = this.#state
    if (state.kind !== 'claiming' || state.yielded.has(peer) || this.#isOver(peer, state, nowMs)) return false
    return this.#mayStandIn(peer, nowMs)
  }

  #isOver(peer: number, { sinceMs }: { readonly sinceMs: number }, nowMs: number): boolean {
    const { options, roundTripMs } = this.#config
    return nowMs - sinceMs >= HANDOVER_BEATS * options.heartbeatMs + HANDOVER_ROUND_TRIPS * roundTripMs(peer)
  }

  #claim(nowMs: number, step: Step): void {
    const { membership, options, usable } = this.#config
    const state = this.#state
    if (state.kind !== 'claiming') return
    const awaited = presentIn(membership).filter((peer) => this.#awaits(peer, nowMs))
    for (const peer of awaited) {
      const isDue = nowMs - (state.askedAtMs.get(peer) ?? -Infinity) >= REPEAT_BEATS * options.heartbeatMs
      if (!isDue || !usable(peer, nowMs)) continue
      state.askedAtMs.set(peer, nowMs)
      step.send(peer, { kind: 'claim', id: state.id })
    }
    if (awaited.length === 0) this.#state = { kind: 'ordering' }
    else step.wakeAt = Math.min(step.wakeAt, nowMs + POLL_MS)
  }

  #yield(peer: number, claim: PeerClaim, now: Now, step: Step): void {
    if (this.#config.usable(peer, now.monoMs)) claim.offers ??= new KeyOffers(this.#config, this.recentKeys)
    claim.offers?.tick(now, step)
    claim.isAnswered = claim.offers?.isDone === true
    if (claim.isAnswered) step.send(claim.from, { kind: 'yielded', id: claim.id })
    else step.wakeAt = Math.min(step.wakeAt, now.monoMs + POLL_MS)
  }
}
