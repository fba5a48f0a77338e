/**
 * Offers data that this process has set aside: that of a replica which was removed or replaced, or an older copy. The host reads
 * the pages, and erases the data once the rules here allow it.
 */
import { QuorateError } from '../base/errors.ts'
import { isOtherFleet } from '../model/membership/fleet-state.ts'
import { readLayout } from '../model/membership/layout.ts'
import { nameIn, type Membership } from '../model/membership/membership.ts'
import { isIn } from '../model/membership/member-set.ts'
import { partitionOf, type Placements } from '../model/membership/placement.ts'
import { definitionFingerprint } from '../model/options/keyspace-definition.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Records } from '../model/records/storage-view.ts'
import type { CollectionMark, SetAsideReport } from '../protocol/offer-message.ts'
import type { Now, Step } from '../protocol/step.ts'
import { FORCED_GAP } from '../reconfiguration/change-requests.ts'
import type { Recovery } from '../recovery/recovery.ts'
import { registeredIn, type Keyspaces, type Registered } from '../registry/registered-keyspaces.ts'
import { marksIn, marksOf } from '../tombstones/collection-history.ts'
import type { OfferCallback, OfferSender } from './offer-sender.ts'
import { isCovered, isInConflict, type Fate } from './verdicts.ts'
import { withEmptyValues } from '../model/records/empty-values.ts'
import { debtOf, keyspacesOf } from '../model/membership/owed-writes.ts'
import type { ReplicaStanding } from '../recovery/standing.ts'

/** What a process with discovery has noted of a replica that it once ran in this cluster. */
export interface FormerReplica {
  /** The number of the layout in which the process became that replica. */
  readonly chosenIn: number
  /** True if all its records had receipts when it left, and were only kept because the fleet had few copies. */
  readonly isHandedOver: boolean
  /** True if the data may have served apart from the cluster: it is an older copy, or no peer could check it at a start. */
  readonly mayHaveForked: boolean
}

/** An older copy that a process with discovery has set aside, while it stays a member. */
export interface OlderCopy {
  readonly incarnation: number
  /** True once all its records have had receipts. */
  readonly isMerged: boolean
}

/** What is known of earlier data, apart from its records. */
export interface Provenance {
  readonly replicaId: string
  readonly incarnation: number
  /** The time at which the fleet of the data was created; `undefined` for data from outside a fleet. */
  readonly fleetCreatedAt: number | undefined
  readonly keyspaces: readonly Registered[]
  readonly marks: readonly CollectionMark[]
  /** The number of a layout in which the data belonged to a member. */
  readonly layoutNumber: number
  readonly former: FormerReplica | undefined
}

export function provenanceOf(
  own: readonly RecordWrite[],
  { replicaId, incarnation, former }: Pick<Provenance, 'replicaId' | 'incarnation' | 'former'>,
): Provenance {
  const keyspaces = own.flatMap((write) => registeredIn(write) ?? [])
  const layout = readLayout(own)
  return {
    replicaId,
    incarnation,
    fleetCreatedAt: layout?.fleet?.createdAt,
    former,
    keyspaces,
    marks: marksIn(own),
    layoutNumber: former?.chosenIn ?? layout?.number ?? 0,
  }
}

/**
 * Whether an operator's order may force a recovery for the holders that cannot vote, given the states of their older copies. One
 * of them may have lost its disk. Of several lost disks the order says nothing.
 */
export function mayForceVotes(states: readonly SetAsideReport['olderCopy'][]): boolean {
  const resolved = states.filter((state) => state === 'resolved').length
  return resolved > 0 && resolved >= states.length - 1
}

export interface EarlierPage {
  readonly provenance: Provenance
  readonly registered: Registered
  readonly records: readonly RecordWrite[]
  readonly isDurable: boolean
  /** True if an operator has asked for the merge. */
  readonly isOrdered: boolean
}

export interface EarlierDataConfig {
  readonly index: number
  readonly membership: Membership
  readonly keyspaces: Pick<Keyspaces, 'definitions' | 'dropsOf' | 'registered' | 'open'>
  readonly placements: Placements
  readonly records: Records
  readonly recovery: Pick<Recovery, 'hadIncarnation'>
  readonly standing: Pick<ReplicaStanding, 'isInSync' | 'isSuccessor'>
  readonly sender: Pick<OfferSender, 'offer'>
}

export class EarlierData {
  readonly #config: EarlierDataConfig
  #paid: Provenance | undefined

  constructor(config: EarlierDataConfig) {
    this.#config = config
  }

  /**
   * Only data that is known to have been in this cluster is offered without an order. A stale address can lead from staging to
   * production.
   */
  isOfCluster(provenance: Provenance): boolean {
    const { former, incarnation, fleetCreatedAt } = provenance
    const { recovery, membership } = this.#config
    if (recovery.hadIncarnation(incarnation)) return true
    if (former !== undefined) return !isOtherFleet(fleetCreatedAt, membership.layout.fleet)
    return fleetCreatedAt !== undefined && this.mayBeOlderCopy(provenance)
  }

  /** Peers remember only the last incarnation of a replica, so after a loss, data under its id can be its own although they do not know it. */
  mayBeOlderCopy({ former, replicaId, incarnation, fleetCreatedAt }: Provenance): boolean {
    const { recovery, standing, membership, index } = this.#config
    const isNamesake = replicaId === nameIn(membership, index) && fleetCreatedAt === membership.layout.fleet?.createdAt
    return recovery.hadIncarnation(incarnation) || (standing.isSuccessor && former === undefined && isNamesake)
  }

  /** Whether data with all its receipts is erased without an operator's order. After an incident, the operator may want to see it. */
  isDisposable(provenance: Provenance): boolean {
    return provenance.former !== undefined && !this.#hasLostMembersSince(provenance)
  }

  /** The name of a debt that the layout still has, although its records were delivered or discarded. */
  get paidDebt(): string | undefined {
    return this.#paid && debtOf(this.#config.membership.layout, this.#paid.incarnation)?.name
  }

  /**
   * Has the debt of this data ended, unless one of its keyspaces is among those with `undelivered` records. Returns true while the
   * layout has the debt. The data must stay until then, since nothing else could end the debt after a restart.
   */
  settles(provenance: Provenance, undelivered: ReadonlySet<number>): boolean {
    const debt = debtOf(this.#config.membership.layout, provenance.incarnation)
    if (debt === undefined || !this.isOfCluster(provenance)) return false
    if (!keyspacesOf(debt).some((keyspace) => undelivered.has(keyspace))) this.#paid = provenance
    return true
  }

  #hasLostMembersSince({ layoutNumber }: Provenance): boolean {
    return this.#config.membership.layout.number - layoutNumber >= FORCED_GAP / 2
  }

  /** Calls `done` with the fates of the records, in any order. The host flushes this replica before it erases anything. */
  offer(page: EarlierPage, done: OfferCallback, now: Now, step: Step): void {
    const { keyspaces, sender } = this.#config
    const { provenance, registered, isDurable, isOrdered } = page
    const { definition, confirmed } = registered
    const { name, drops = 0, mode } = definition
    const keyspace = definitionFingerprint(definition)
    // After the loss of a majority, this may be the only registration of the keyspace.
    if (isOrdered && confirmed && keyspaces.registered(name) === undefined)
      keyspaces.open({ kind: 'open', id: 0, round: 0, name, definition, confirmed }, step)
    const hasLostMembers = this.#hasLostMembersSince(provenance)
    // The cluster has once had all these records, so those that it lacks were deleted.
    const hadAll = provenance.former?.isHandedOver === true && !hasLostMembers
    const decided = (fate: Fate): Fate => (hadAll && fate === 'undecided' ? 'safe' : fate)
    const mayHaveForked = provenance.former?.mayHaveForked !== false && !hadAll
    const records =
      keyspaces.dropsOf(name) > drops ? [] : page.records.filter((write) => !this.#has(write, { mayHaveForked }))
    const covered = Array.from({ length: page.records.length - records.length }, () => 'safe' as const)
    // The ballots of members that were given up can exceed those of later writes.
    const source = isOrdered && !hadAll && !(mode === 'cp' && hasLostMembers) ? 'operator' : 'set-aside'
    const about = {
      keyspace,
      seen: marksOf(keyspace, provenance.marks),
      isDurable,
      mayLackChosen: hasLostMembers || mayHaveForked,
    }
    const merge: OfferCallback = ({ fates: probed }, at, then) => {
      const rest = records.filter((_, position) => !isFinal(probed[position]))
      const report: OfferCallback = ({ fates, why }, ...later) =>
        done({ fates: [...covered, ...probed.filter(isFinal), ...fates.map(decided)], why }, ...later)
      sender.offer({ ...about, source, records: rest }, report, at, then)
    }
    // Replicas with different writes under one dot would never agree again, so none merges before all have compared.
    if (mayHaveForked && definition.conflicts === 'siblings')
      sender.offer({ ...about, source: 'probe', records: records.map(withEmptyValues) }, merge, now, step)
    else merge({ fates: [], why: '' }, now, step)
  }

  /** Whether this replica has got the record from the cluster. It then has a copy on the same disk, and nothing is sent. */
  #has({ keyspace, key, record: offered }: RecordWrite, origin: { readonly mayHaveForked: boolean }): boolean {
    const { index, keyspaces, placements, records, standing } = this.#config
    const definition = keyspaces.definitions.get(keyspace)
    if (definition === undefined || !standing.isInSync) return false
    try {
      const isHeld = isIn(placements.of(definition).holdersOf(partitionOf(key)), index)
      const copies = { offered, held: isHeld ? records.read(keyspace, key) : undefined }
      return isCovered(copies) && !isInConflict(copies, origin)
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error
      return false
    }
  }
}

function isFinal(fate: Fate | undefined): boolean {
  return fate === 'safe' || fate === 'diverged'
}
