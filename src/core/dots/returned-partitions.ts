/**
 * Finds out when this replica has fetched the records of a partition that moved away and came back. Until then other replicas may
 * hold dots of this one that it no longer knows (dots/erased-dots.ts).
 */
import { isIn } from '../model/membership/member-set.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { Placement, Placements } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { ErasedDots } from './erased-dots.ts'
import { SessionRounds, type CopySessions } from '../reconfiguration/session-round.ts'

export interface ReturnedPartitionsConfig {
  readonly index: number
  readonly membership: Membership
  readonly options: { readonly heartbeatMs: number }
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly placements: Placements
  readonly antiEntropy: CopySessions
  readonly dots: Pick<ErasedDots, 'away' | 'regained'>
  /** Whether the replica has caught up on the keys that it will hold after the current move. */
  readonly hasCaughtUp: () => boolean
}

export class ReturnedPartitions {
  readonly #config: ReturnedPartitionsConfig
  /** Whether the replica may hold partitions that it has not fetched again. */
  #mayHaveReturned = true
  #catchingUp: SessionRounds | undefined

  constructor(config: ReturnedPartitionsConfig) {
    this.#config = config
  }

  /** Keys have moved. */
  reconfigured(): void {
    this.#mayHaveReturned = true
    this.#catchingUp = undefined
  }

  tick({ monoMs }: Now, step: Step): void {
    if (this.#mayHaveReturned) this.#catchUp(monoMs, step)
  }

  /** The catch-up of a move restores the records that it moves. A replica that missed it needs a session with every other one. */
  #catchUp(nowMs: number, step: Step): void {
    const { membership, hasCaughtUp, dots } = this.#config
    this.#mayHaveReturned = [...dots.away.keys()].some((keyspace) => this.#returnedIn(keyspace).length > 0)
    if (!this.#mayHaveReturned) return
    if (membership.layout.next === undefined) this.#catchingUp ??= new SessionRounds(this.#config, 'all')
    const hasAll = this.#catchingUp?.areDone(nowMs) === true
    if (!hasAll && !hasCaughtUp()) return
    for (const keyspace of dots.away.keys()) {
      const isMoving = (partition: number): boolean =>
        this.#placementOf(keyspace)?.listAt(partition).joint !== undefined
      const fetched = this.#returnedIn(keyspace).filter((partition) => hasAll || isMoving(partition))
      if (fetched.length > 0) dots.regained(keyspace, fetched, step)
    }
    // The others wait for the end of the move.
    this.#mayHaveReturned = false
  }

  #returnedIn(keyspace: number): readonly number[] {
    const { dots, index } = this.#config
    const placement = this.#placementOf(keyspace)
    if (placement === undefined) return []
    return [...(dots.away.get(keyspace) ?? [])].filter((partition) => isIn(placement.holdersOf(partition), index))
  }

  #placementOf(keyspace: number): Placement | undefined {
    const definition = this.#config.definitions.get(keyspace)
    return definition && this.#config.placements.of(definition)
  }
}
