/**
 * Passes the actor of a replica on when its data ends, so that a deploy adds no entry to contexts and counters.
 *
 * The successor that gets the actor is its *heir* (actor-heir.ts). It has to be what a replica on a volume is: the only
 * user of the actor, with every dot that the actor has ever assigned. So the giver assigns its last dot, makes sure that
 * all replicas of each key have its records, and only then puts the actor and its highest counter into a layout
 * (membership/passed-actors.ts). Data ends in two ways:
 *
 * - A member leaves. The receipts of its handover are the proof (offers/leftovers.ts).
 * - A replica in memory closes with its keys. Its last sessions and last offers are the proof (offers/last-offers.ts).
 *
 * The proof is void if data is lost before a layout has the actor, or if a move reaches its joint quorums, under which a
 * new replica may catch up too early. After that, and after a crash, nobody uses the actor again.
 */
import { LastSync } from '../reconfiguration/last-sync.ts'
import { hasRole, type ClusterLayout, type Member, type PassedActor } from '../model/membership/layout.ts'
import type { LayoutChange, Membership } from '../model/membership/membership.ts'
import { hasPassedOn, passedIn, withPassedActor } from '../model/membership/passed-actors.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { CopySessions } from '../reconfiguration/session-round.ts'
import type { ReplicaStanding } from '../recovery/standing.ts'
import type { DotReservation } from './dot-reservation.ts'

export interface ActorGiverConfig {
  readonly index: number
  readonly boot: { readonly incarnation: number }
  readonly membership: Membership
  readonly options: { readonly heartbeatMs: number }
  readonly records: { readonly durable?: boolean | undefined }
  readonly reservation: DotReservation
  readonly standing: Pick<ReplicaStanding, 'state' | 'hasStartedOnData'>
  readonly antiEntropy: CopySessions
  readonly usable: (member: number, nowMs: number) => boolean
  /** The round trips to the members that can be reached. */
  readonly roundTripsMs: (nowMs: number) => readonly number[]
  /** Whether the member has given up its keys, and has receipts for all its records. */
  readonly hasHandedOver: () => boolean
}

/** An actor with higher counters is not passed on, long before they reach those of the next keyspace of a name. */
const COUNTER_MAX = 2 ** 31
/** A replica tries for so long to get its actor into a layout. It does not stop or leave meanwhile. */
const PROPOSING_BEATS = 2

type Giving =
  | { readonly state: 'none' }
  | { readonly state: 'handing-over'; readonly passed: PassedActor }
  | { readonly state: 'proposing'; readonly passed: PassedActor; readonly endsAtMs: number }

const NONE: Giving = { state: 'none' }

export class ActorGiver {
  /** Whether the replica has assigned the last dot of an actor because it is going. A further dot would begin a new actor. */
  isRetired = false
  readonly #config: ActorGiverConfig
  #giving: Giving = NONE
  #sync: LastSync | undefined

  constructor(config: ActorGiverConfig) {
    this.#config = config
  }

  /** The state of the last sessions of a replica in memory. Changes have to be logged while there is one. */
  get sync(): Member['sync'] {
    return this.#sync?.state
  }

  /** Whether the replica has its proof, and waits for the layout with its actor. */
  get isPassing(): boolean {
    const { state } = this.#giving
    return state === 'proposing' || (state === 'handing-over' && this.#config.hasHandedOver())
  }

  get #layout(): ClusterLayout {
    return this.#config.membership.layout
  }

  /** Only a replica that has started empty knows its highest counter. */
  get #mayPass(): boolean {
    const { standing, reservation } = this.#config
    // One that has assigned no dot passes its actor on for the sake of the other heirs, who would take its stop for a loss.
    const isOfUse = reservation.highest > 0 || passedIn(this.#layout).length > 0
    return isOfUse && !standing.hasStartedOnData && reservation.highest < COUNTER_MAX && this.#layout.isForced !== true
  }

  /** The process is about to stop. A replica on a disk keeps its actor, since it may be back. */
  beginSync({ monoMs }: Now, step: Step): void {
    const { index, records } = this.#config
    const { now, next } = this.#layout
    if (records.durable === true || !this.#mayPass || !now.holders.includes(index) || next !== undefined) return
    this.#sync ??= new LastSync(this.#config, monoMs)
    step.wakeAt = monoMs
  }

  /** The replica reads no more requests, and the other replicas have all its records. */
  closeWithKeys({ monoMs }: Now, step: Step): void {
    if (this.sync !== 'done' || this.isRetired || !this.#mayPass) return
    const holder = (this.#layout.members[this.#config.index] as Member).id
    this.#propose({ ...this.#retire(step), holder }, monoMs, step)
  }

  /** The present layout with the actor, while the replica proposes that. */
  get proposal(): ClusterLayout | undefined {
    return this.#giving.state === 'proposing' ? withPassedActor(this.#layout, this.#giving.passed) : undefined
  }

  reconfigured({ before, hasMoved, hasOtherQuorums }: LayoutChange, step: Step): void {
    const layout = this.#layout
    const hasLoss = layout.lossIn !== before.lossIn
    if (hasMoved || hasLoss) this.#sync = undefined
    // `hasOtherQuorums` is also true after layouts that the replica has missed. One of those may have named an heir already.
    if (hasOtherQuorums || hasLoss || this.#isGivingOver) this.#giving = NONE

    if (hasRole(layout, this.#config.index)) this.isRetired &&= this.#sync !== undefined
    // The receipts that the member gets from now on cover all its dots.
    else if (this.#isOutIn(layout) && !this.#isOutIn(before) && !this.isRetired && this.#mayPass)
      this.#giving = { state: 'handing-over', passed: this.#retire(step) }
  }

  tick({ monoMs: nowMs }: Now, step: Step): void {
    const { standing, usable, index, hasHandedOver } = this.#config
    if (this.#sync?.state === 'pending') {
      const reachesAll = this.#layout.now.holders.every((holder) => holder === index || usable(holder, nowMs))
      this.#sync.tick({ nowMs, lingers: false, isPossible: reachesAll && standing.state === 'voting' })
      step.wakeAt = Math.min(step.wakeAt, nowMs + 1)
    }
    const giving = this.#giving
    if (giving.state === 'handing-over' && hasHandedOver()) this.#propose(giving.passed, nowMs, step)
    else if (giving.state === 'proposing' && nowMs >= giving.endsAtMs) this.#giving = NONE
  }

  #retire(step: Step): PassedActor {
    const { reservation, boot } = this.#config
    const passed = { actor: reservation.actor, floor: reservation.highest, from: boot.incarnation }
    this.isRetired = true
    reservation.retire(step)
    return passed
  }

  #propose(passed: PassedActor, nowMs: number, step: Step): void {
    this.#giving = { state: 'proposing', passed, endsAtMs: nowMs + PROPOSING_BEATS * this.#config.options.heartbeatMs }
    if (this.#isGivingOver) this.#giving = NONE
    step.wakeAt = nowMs
  }

  /** Whether the layout has the actor, or must not get it any more. */
  get #isGivingOver(): boolean {
    if (this.#giving.state === 'none') return false
    const { actor, from, holder } = this.#giving.passed
    const layout = this.#layout
    if (passedIn(layout).some((listed) => listed.actor === actor && listed.from === from)) return true
    // Two holders that close together may have given their records only to each other.
    return holder === undefined ? !this.#isOutIn(layout) : layout.now.holders.some((one) => hasPassedOn(layout, one))
  }

  #isOutIn(layout: ClusterLayout): boolean {
    const { index } = this.#config
    return layout.members[index]?.isLeaving === true && !hasRole(layout, index)
  }
}
