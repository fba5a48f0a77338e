/** The parts by which one replica assigns its dots, and the order in which they learn of time and of layouts. */
import { hasPlannedMoves } from '../model/membership/layout.ts'
import type { LayoutChange } from '../model/membership/membership.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Records } from '../model/records/storage-view.ts'
import type { Now, Step } from '../protocol/step.ts'
import { ActorGiver, type ActorGiverConfig } from './actor-giver.ts'
import { ActorHeir, type ActorHeirConfig } from './actor-heir.ts'
import { DotAssigner, type DotAssignerConfig } from './dot-assigner.ts'
import { DotReservation } from './dot-reservation.ts'
import { ErasedDots } from './erased-dots.ts'
import { ReturnedPartitions, type ReturnedPartitionsConfig } from './returned-partitions.ts'

type Outside<Config> = Omit<Config, 'reservation' | 'dots' | 'read' | 'isFull'>

/** What the parts need of the rest of the replica. */
export type DotsConfig = Outside<DotAssignerConfig> &
  Outside<ActorGiverConfig> &
  Outside<ActorHeirConfig> &
  Outside<ReturnedPartitionsConfig> & {
    readonly records: Records
    /** The replica's own records at the start. */
    readonly own: readonly RecordWrite[]
  }

export class Dots {
  readonly reservation: DotReservation
  readonly erased: ErasedDots
  readonly assigner: DotAssigner
  readonly giver: ActorGiver
  readonly heir: ActorHeir
  readonly #returned: ReturnedPartitions
  readonly #membership: DotsConfig['membership']

  constructor(config: DotsConfig) {
    const { boot, records, own } = config
    const reservation = new DotReservation(boot.incarnation, records, own)
    const erased = new ErasedDots({ incarnation: boot.incarnation, actors: reservation })
    this.reservation = reservation
    this.erased = erased
    this.assigner = new DotAssigner({
      ...config,
      reservation,
      dots: erased,
      read: (keyspace, key) => records.read(keyspace, key),
      isFull: () => records.full === true,
    })
    this.giver = new ActorGiver({ ...config, reservation })
    this.heir = new ActorHeir({ ...config, reservation })
    this.#returned = new ReturnedPartitions({ ...config, dots: erased })
    this.#membership = config.membership
    for (const write of own) if (!erased.load(write)) this.assigner.load(write)
  }

  tick(now: Now, step: Step): void {
    this.#returned.tick(now, step)
    this.giver.tick(now, step)
    this.reservation.tick(now, step)
  }

  /** @param hadCaughtUp whether the replica had caught up on the keys of the move in the layout before */
  reconfigured(change: LayoutChange, { hadCaughtUp }: { readonly hadCaughtUp: boolean }, step: Step): void {
    // The giver passes on the actor that the heir has just taken or left.
    this.heir.reconfigured({ before: change.before, hadCaughtUp }, step)
    this.giver.reconfigured(change, step)
    if (change.hasMoved && hasPlannedMoves(this.#membership.layout)) this.#returned.reconfigured()
  }
}
