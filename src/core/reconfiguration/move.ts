/**
 * This replica's part in a move (rebalancing).
 *
 * It first copies the keys that it will hold, while calls continue without it, so that little is left for later. Once
 * calls need both quorums it catches up: on records and promises from enough of the old replicas
 * (recovery/range-catch-up.ts), and, as a voter, on their votes.
 */
import { voterMs } from '../model/leases/lease.ts'
import { givenUpIn, type ClusterLayout } from '../model/membership/layout.ts'
import { only, setOf, type MemberSet } from '../model/membership/member-set.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { ElectionVoter } from '../elections/election-voter.ts'
import type { Now, Step } from '../protocol/step.ts'
import { movingKeysOf, type MovingKeys } from '../recovery/moving-keys.ts'
import type { Recovery } from '../recovery/recovery.ts'
import { SessionRounds, type CopySessions } from './session-round.ts'
import { refusalText } from '../protocol/refusal.ts'
import type { ReplicaStanding } from '../recovery/standing.ts'

export interface MoveConfig {
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'heartbeatMs' | 'leaseMsMax' | 'clockDriftMax'>
  readonly antiEntropy: CopySessions
  /** @internal */
  readonly recovery: Recovery
  /** @internal */
  readonly standing: ReplicaStanding
  readonly voter: ElectionVoter
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
}

/** One step of a move. The replica creates a new instance for each step. */
export class MoveStep {
  readonly #config: MoveConfig
  readonly #layout: ClusterLayout
  readonly #copying: SessionRounds
  /** The number of the last session that had ended before this step. */
  readonly #earlierSessions: number
  #hasKeys = false
  #hasVotes = false
  #beganAtMs: number | undefined

  constructor(config: MoveConfig) {
    this.#config = config
    this.#layout = config.membership.layout
    this.#copying = new SessionRounds(config, 'reachable')
    this.#earlierSessions = Math.max(
      0,
      ...[...config.antiEntropy.lastSessions.values()].map(({ sequence }) => sequence),
    )
  }

  get isDone(): boolean {
    return this.#hasKeys && this.#hasVotes
  }

  /** Whether the move needs values that only an earlier incarnation of this replica may have accepted. */
  get lacksAcceptedValues(): boolean {
    const { index, standing } = this.#config
    return this.#movingKeys.acceptedAloneBy(index).some((definition) => !standing.mayVote(definition))
  }

  /** The reason why the replica cannot store the keys that it will hold; `undefined` if it can. */
  get refusal(): string | undefined {
    if (this.#hasKeys) return undefined
    const sessions = [...this.#config.antiEntropy.lastSessions.values()]
    const { refusal } =
      sessions.find((last) => last.sequence > this.#earlierSessions && last.refusal !== undefined) ?? {}
    return refusal && refusalText(refusal)
  }

  /** An estimate of the share of its new keys that the replica has copied; `undefined` if it gains none. */
  get copiedShare(): number | undefined {
    const { index, antiEntropy } = this.#config
    const ended = [...antiEntropy.lastSessions].filter(
      ([, { sequence, outcome }]) => sequence > this.#earlierSessions && outcome === 'done',
    )
    const sources = setOf(ended.map(([peer]) => peer))
    const copied = this.#movingKeys.gainedFrom(index, sources)
    if (copied === undefined) return undefined
    if (this.#hasKeys || this.#layout.jointSince !== undefined) return 1
    const { peer = -1, share = 0 } = antiEntropy.running ?? {}
    return copied + share * ((this.#movingKeys.gainedFrom(index, sources | only(peer)) ?? copied) - copied)
  }

  /** Whether the replica has caught up on the keys that it will hold. */
  get hasCaughtUp(): boolean {
    return this.#hasKeys && this.#layout.jointSince !== undefined
  }

  /** @param reached the members that this replica has reached lately */
  tick(reached: MemberSet, now: Now, step: Step): void {
    const { index, recovery, standing } = this.#config
    if (this.isDone || !standing.isTrusted) return
    if (this.#layout.jointSince === undefined) {
      this.#hasVotes = true
      // A new member may not know the keyspaces yet.
      const gains = !this.#layout.now.holders.includes(index) || this.#movingKeys.gainedBy(index).length > 0
      // A replica that has refused records copies too, or the move would be sealed and rolled back again and again.
      const stays =
        !gains && ![...this.#config.antiEntropy.lastSessions.values()].some(({ refusal }) => refusal !== undefined)
      this.#hasKeys = stays || this.#layout.next?.holders.includes(index) !== true || this.#copying.areDone(now.monoMs)
      return
    }
    this.#hasKeys ||= recovery.catchUpOnMove(this.#movingKeys, reached, now, step)
    this.#hasVotes ||= this.#copyVotes(now, step)
  }

  /** In a forced move, leases that only lost members granted cannot be copied, and have to expire. */
  #copyVotes({ monoMs }: Now, step: Step): boolean {
    const { index, voter, options } = this.#config
    const { now, next = now, isForced = false } = this.#layout
    if (!next.voters.includes(index) || (!isForced && String(now.voters) === String(next.voters))) return true
    this.#beganAtMs ??= monoMs
    if (!voter.copies(now, givenUpIn(this.#layout), monoMs, step)) return false
    if (!isForced) return true
    if (monoMs < this.#beganAtMs + voterMs(options.leaseMsMax, options.clockDriftMax)) return false
    voter.skipLostTerms(step)
    return true
  }

  get #movingKeys(): MovingKeys {
    return movingKeysOf([...this.#config.definitions.values()], this.#layout)
  }
}
