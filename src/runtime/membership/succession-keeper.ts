/**
 * Tells and learns which replicas have another process now, and ends the links of their earlier ones.
 *
 * `core/model/membership/successions.ts` has the rules. They depend on the order of frames: what this process knows
 * leaves on each link ahead of everything that it sends afterwards, or the link ends.
 */
import {
  objectionTo,
  type MemberState,
  type Succeed,
  type Succeeded,
} from '../../core/reconfiguration/succession-request.ts'
import type { Succession, Successions } from '../../core/model/membership/successions.ts'
import { only } from '../../core/model/membership/member-set.ts'
import { indexOf, nameIn, type Membership } from '../../core/model/membership/membership.ts'
import { FEATURES } from '../../core/protocol/features.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { isSuccessionKnown } from '../../core/reconfiguration/succession-quorum.ts'
import type { Outbox } from '../links/outbox.ts'
import { CLOSE } from '../transport/close-codes.ts'
import type { Link } from '../transport/transport.ts'

export interface SuccessionKeeperConfig {
  readonly membership: Membership
  readonly known: Successions
  /** The index of the replica in this process; -1 for a client. */
  readonly local: number
  /** By index those of the replicas that were dialed, and above them those of the processes that have dialed. */
  readonly outboxes: ReadonlyMap<number, Outbox>
  /** What speaks against a new process of this replica. */
  readonly stateFor: (replica: number) => Omit<MemberState, 'older'>
  /** Whether the place of a replica that is silent is kept for its process. */
  readonly isKept: (replica: number) => boolean
  readonly definitions: () => Iterable<KeyspaceDefinition>
  /** Stores a succession, and calls back once it is on disk. */
  readonly keep: (succession: Succession, done: () => void) => void
  /** This replica has another process than before. */
  readonly onSucceeded: (replica: number) => void
}

export class SuccessionKeeper {
  readonly #config: SuccessionKeeperConfig
  /** Replicas that were replaced while this process runs, and whose new process has not been linked to it. */
  readonly #awaited = new Set<number>()

  constructor(config: SuccessionKeeperConfig) {
    this.#config = config
  }

  /** A link came up. Returns false if nothing may be exchanged over it: then it ends. */
  greet(outbox: Outbox, isDialed: boolean): boolean {
    const { link } = outbox
    if (link === undefined || this.#config.known.all.length === 0) return true
    if ((link.features & FEATURES.successions) === 0) {
      link.close(CLOSE.otherEpoch, 'a replica was replaced, and this version cannot know it; upgrade it')
      return false
    }
    this.#tell(outbox, isDialed)
    if (this.#endsPredecessor(link)) return false
    if (link.remote.role === 'node') this.#awaited.delete(indexOf(this.#config.membership, link.remote.id))
    return true
  }

  /** Members were removed. */
  forget(gone: readonly number[]): void {
    for (const replica of gone) this.#awaited.delete(replica)
  }

  /** Another process told what it knows, under the layout with this number. */
  learn(told: readonly Succession[], layout?: number): void {
    const { known, keep } = this.#config
    const changed = known.learn(told, layout)
    for (const succession of this.#of(changed)) keep(succession, () => {})
    this.#spread(changed)
  }

  /** A new process asks for the place of an earlier one. It is answered once the succession is on disk. */
  asked({ id, succession, binds, informed }: Succeed, answer: (answer: Succeeded) => void): void {
    const { membership, known, local, stateFor, isKept, definitions, keep } = this.#config
    const replica = indexOf(membership, succession.replica)
    if (replica < 0) return
    const { runs, recovering = binds ? undefined : this.#awaitedBeside(replica) } = stateFor(replica)
    const state = { runs: runs || (!binds && isKept(replica)), recovering, older: this.#olderProcess() }
    const objection = objectionTo(succession, { membership, known, state })
    const isEnough = isSuccessionKnown({
      membership,
      definitions: definitions(),
      replica,
      informed: informed | only(local),
    })
    const said: Succeeded = { kind: 'succeeded', id, ...objection, isEnough }
    if (!binds || said.objection !== 'none') return answer(said)
    this.#spread(known.learn([succession]))
    keep(succession, () => answer(said))
  }

  #of(replicas: readonly number[]): readonly Succession[] {
    const { known, membership } = this.#config
    return known.all.filter(({ replica }) => replicas.includes(indexOf(membership, replica)))
  }

  /**
   * Another replica whose new process has not begun: two that are replaced at once may not recover. A replacement that has
   * begun goes on in any case, or two of them could wait for each other.
   */
  #awaitedBeside(replica: number): string | undefined {
    const [other] = this.#awaited.has(replica) ? [] : this.#awaited
    return other === undefined ? undefined : nameIn(this.#config.membership, other)
  }

  /** A connected process that would not learn of a succession. */
  #olderProcess(): string | undefined {
    for (const { link } of this.#config.outboxes.values()) {
      if (link !== undefined && (link.features & FEATURES.successions) === 0) return link.remote.id
    }
    return undefined
  }

  #spread(changed: readonly number[]): void {
    if (changed.length === 0) return
    const { outboxes, membership, local, onSucceeded } = this.#config
    for (const replica of changed) if (replica !== local && !this.#reaches(replica)) this.#awaited.add(replica)
    for (const [address, outbox] of outboxes) {
      if (outbox.link === undefined) continue
      this.#tell(outbox, address < membership.members.length)
      this.#endsPredecessor(outbox.link)
    }
    for (const replica of changed) onSucceeded(replica)
  }

  /** Whether there is a link to the latest process of a replica. */
  #reaches(replica: number): boolean {
    const { outboxes, membership, known } = this.#config
    return [...outboxes.values()].some(({ link }) => {
      const { role, id, succession = 0 } = link?.remote ?? {}
      return role === 'node' && id === nameIn(membership, replica) && succession >= known.numberOf(replica)
    })
  }

  #tell(outbox: Outbox, isDialed: boolean): void {
    const successions = this.#config.known.all
    const isTold = outbox.sendNow({ kind: isDialed ? 'inform' : 'successions', successions })
    if (!isTold) outbox.link?.close(CLOSE.tryLater, 'the link is too slow for news of the members')
  }

  /** Ends the link if it is of a process that was succeeded. */
  #endsPredecessor(link: Link): boolean {
    const { membership, known } = this.#config
    const { role, id, succession = 0 } = link.remote
    const replica = role === 'node' ? indexOf(membership, id) : -1
    if (replica < 0 || succession >= known.numberOf(replica)) return false
    link.close(CLOSE.succeeded, `replica ${id} has another process now: ${known.processOf(replica)}`)
    return true
  }
}
