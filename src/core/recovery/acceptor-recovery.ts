/**
 * Recovery of a Paxos acceptor that lost its disk.
 *
 * The acceptor has forgotten its promises and votes, which running proposers may have counted. It draws a new *recovery
 * epoch*, and votes again once a *recovery quorum* of other acceptors has taken three
 * steps, in this order:
 *
 * 1. The member stores the recovery epoch. From then on it refuses requests of rounds that do not know the epoch
 *    (`isOutdated`). A round keeps one list of epochs from beginning to end, so it never combines votes from before the
 *    loss with later votes of a member.
 * 2. It reports the highest ballot that it has promised. The recovering acceptor promises nothing below this *ballot
 *    floor*.
 * 3. It transfers everything that it has accepted, in an anti-entropy session that begins after step 1.
 *
 * A recovery quorum is a majority of the other acceptors that intersects every quorum of both phases. Why this is safe
 * for a round with ballot b that counted a lost vote: if its first phase completed, some member had promised b before
 * step 1, so b is below the ballot floor, and this acceptor accepts nothing below b. If its second phase completes,
 * some member had accepted b before step 1, so step 3 brings the value here. A value received below the ballot floor
 * does not count as accepted by this acceptor; a read that finds it proposes it again (`promisedOf`).
 *
 * A member must itself be voting, in the incarnation in which it stored the epoch, and counts for the keyspaces in
 * which it votes. Each member also reports the epochs and incarnations of other replicas and the highest state of
 * removed registers, so this knowledge survives disks that are lost one after the other.
 */
import { invariant } from '../base/invariant.ts'
import { type Ballot, NO_BALLOT, compareBallots, floorAt, higherBallot, isSameBallot } from '../base/ballot.ts'
import {
  type RecoveryEpochs,
  NO_RECOVERY_EPOCHS,
  recoveryEpochOf,
  withRecoveryEpoch,
  withoutRecoveryEpochs,
} from '../model/membership/recovery-epochs.ts'
import { isIn, NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import type { AcceptorReport, Announced, Boot } from '../protocol/message.ts'
import { type Membership, indexOf, nameIn } from '../model/membership/membership.ts'
import type { RecordWrite, RegisterRecord } from '../model/records/record.ts'
import { numbersIn, numbersRecord, OWN_KEYSPACE, writeOwn } from '../model/records/own-records.ts'
import type { Records } from '../model/records/storage-view.ts'
import type { ErasedFloor } from '../tombstones/erased-floor.ts'
import type { Step } from '../protocol/step.ts'
import { type KeyspaceDefinition, definitionFingerprint } from '../model/options/keyspace-definition.ts'
import { PartitionSet } from './moving-keys.ts'
import type { PeerProgress } from './peer-progress.ts'
import type { RecoveryQuorums } from './recovery-quorum.ts'
import type { Keyspaces } from '../registry/registered-keyspaces.ts'
import { isPresent } from '../model/membership/layout.ts'

const OWN_KEY = '/acceptor'
const BOUND_KEY = '/promised'
const INHERITED_KEY = '/inherited'
const RECOVERY_EPOCH_PREFIX = '/birth/'
const QUORUM_PREFIX = '/witness/'
/** The stored bound of promised ballots rises in steps of this size, which saves writes. Ballots take about two seconds for one. */
const BOUND_STRIDE = 65_536

export interface AcceptorRecoveryConfig {
  readonly index: number
  readonly boot: Boot
  readonly membership: Membership
  readonly floor: ErasedFloor
}

interface QuorumMember {
  readonly recoveryEpoch: number
  readonly abstains: readonly number[]
}

/** The incarnation and recovery epoch of a member; 0 if it never lost its disk. */
export interface Announcement {
  readonly incarnation: number
  readonly recoveryEpoch: number
}

export class AcceptorRecovery {
  readonly #config: AcceptorRecoveryConfig
  /** The recovery epochs of all members, including this one. */
  #recoveryEpochs: RecoveryEpochs = NO_RECOVERY_EPOCHS
  /** By member: the incarnation that drew the recovery epoch. */
  readonly #incarnations = new Map<number, number>()
  /** By member of the recovery quorum: the epoch that it stored, and the keyspaces for which it does not count. */
  readonly #quorum = new Map<number, QuorumMember>()
  /** Increases with every change of the recovery quorum. */
  changes = 0
  #ballotFloor: Ballot = NO_BALLOT
  /** The ballot floor for keys that this acceptor took over from others, and their partitions. */
  #inheritedFloor: Ballot = NO_BALLOT
  #inherited = new PartitionSet([])
  /** No ballot with a higher counter was promised here. */
  #bound = 0
  #forgottenUpTo = 0

  constructor(config: AcceptorRecoveryConfig) {
    this.#config = config
  }

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load({ key, record }: RecordWrite): boolean {
    if (record.kind !== 'lww') return false
    if (key === BOUND_KEY) this.#bound = this.#forgottenUpTo = record.at
    else if (key === INHERITED_KEY) {
      this.#inheritedFloor = floorAt(record.at)
      this.#inherited = new PartitionSet(numbersIn(record))
    } else if (key === OWN_KEY) {
      const [counter = 0] = numbersIn(record)
      this.#recoveryEpochs = withRecoveryEpoch(this.#recoveryEpochs, this.#config.index, record.at)
      this.#ballotFloor = floorAt(counter)
    } else if (key.startsWith(RECOVERY_EPOCH_PREFIX)) {
      const member = indexOf(this.#config.membership, key.slice(RECOVERY_EPOCH_PREFIX.length))
      if (member < 0) return true
      const [incarnation = 0] = numbersIn(record)
      this.#recoveryEpochs = withRecoveryEpoch(this.#recoveryEpochs, member, record.at)
      this.#incarnations.set(member, incarnation)
    } else if (key.startsWith(QUORUM_PREFIX)) {
      const member = indexOf(this.#config.membership, key.slice(QUORUM_PREFIX.length))
      if (member >= 0) this.#quorum.set(member, { recoveryEpoch: record.at, abstains: numbersIn(record) })
    } else return false
    return true
  }

  /** The known recovery epochs. */
  get recoveryEpochs(): RecoveryEpochs {
    return this.#recoveryEpochs
  }

  /** The recovery epoch of this replica; 0 if it never lost its disk. */
  get recoveryEpoch(): number {
    return recoveryEpochOf(this.#recoveryEpochs, this.#config.index)
  }

  /** The members of the recovery quorum for a keyspace, as a set of indexes. */
  quorumOf(keyspace: number): MemberSet {
    let members = NO_MEMBERS
    for (const [member, { recoveryEpoch, abstains }] of this.#quorum) {
      if (recoveryEpoch === this.recoveryEpoch && !abstains.includes(keyspace)) members |= only(member)
    }
    return members
  }

  /** Whether another session could make this member count for more keyspaces, given those in which it does not vote. */
  needsSessionWith(member: number, abstains: readonly number[]): boolean {
    const known = this.#quorum.get(member)
    if (this.recoveryEpoch === 0) return false
    return (
      known?.recoveryEpoch !== this.recoveryEpoch || known.abstains.some((keyspace) => !abstains.includes(keyspace))
    )
  }

  /**
   * The ballot floor: earlier incarnations, and earlier acceptors of moved keys, promised nothing above it, except to
   * leaders.
   */
  get ballotFloor(): Ballot {
    return higherBallot(this.#ballotFloor, this.#inheritedFloor)
  }

  /** Whether a round with these recovery epochs must not count this acceptor's answer. */
  isOutdated(known: RecoveryEpochs): boolean {
    const recoveryEpochs = this.#recoveryEpochs
    if (recoveryEpochs.length === 0) return known.length > 0 && recoveryEpochOf(known, this.#config.index) !== 0
    for (let i = 0; i < recoveryEpochs.length; i += 2) {
      if (recoveryEpochOf(known, recoveryEpochs[i] as number) < (recoveryEpochs[i + 1] as number)) return true
    }
    return recoveryEpochOf(known, this.#config.index) !== this.recoveryEpoch
  }

  /**
   * The promised ballot to report. If the value was received during recovery and not accepted here, it is a floor above all
   * promises, by which a read recognises this.
   */
  promisedOf(key: string, { promised, accepted }: RegisterRecord): Ballot {
    const floor = this.#inherited.hasKey(key) ? this.ballotFloor : this.#ballotFloor
    const isTaken = !isSameBallot(accepted, NO_BALLOT) && compareBallots(accepted, floor) < 0
    return isTaken ? higherBallot(floorAt(promised.counter + 1), floor) : promised
  }

  /** The highest counter that can be promised without a call of `promise`. */
  get bound(): number {
    return this.#bound
  }

  /** The bound, unless it still waits for the disk; else 0. */
  flushedBoundIn(records: Records): number {
    records.read(OWN_KEYSPACE, BOUND_KEY)
    return records.touchedStaged === true ? 0 : this.#bound
  }

  /**
   * No promise for an update that this acceptor has forgotten has a higher counter (replica/update-acceptor.ts). These are the promises of
   * its earlier runs and incarnations, and of the earlier acceptors of its keys.
   */
  get forgottenUpTo(): number {
    return Math.max(this.#forgottenUpTo, this.#ballotFloor.counter, this.#inheritedFloor.counter)
  }

  /**
   * A peer has answered while this replica recovers its records. The peers from which it does so intersect every write quorum, so one of
   * them has given each promise that an update has relied on. So the replica serves rounds of updates as soon as it serves reads.
   */
  recoversFrom({ bound }: AcceptorReport, step: Step): void {
    this.#forgottenUpTo = Math.max(this.#forgottenUpTo, bound)
    if (bound <= this.#bound) return
    this.#bound = bound
    this.#raiseBound(step)
  }

  /** Called before a promise is stored. */
  promise({ counter }: Ballot, step: Step): void {
    if (counter <= this.#bound) return
    this.#bound = counter + BOUND_STRIDE
    writeOwn(BOUND_KEY, numbersRecord(this.#bound, []), step)
  }

  /** Begins recovery under a new epoch. The recovery quorum has to form from the start. */
  begin(recoveryEpoch: number, step: Step): void {
    invariant(recoveryEpoch >= this.recoveryEpoch, 'a recovery epoch never falls')
    this.#recoveryEpochs = withRecoveryEpoch(this.#recoveryEpochs, this.#config.index, recoveryEpoch)
    this.#quorum.clear()
    this.changes++
    this.#persistOwn(step)
  }

  /**
   * A keyspace is new to this replica, but an earlier incarnation may have voted in it. No member counts for it yet.
   */
  forgetQuorumOf(keyspace: number, step: Step): void {
    for (const [member, { recoveryEpoch, abstains }] of this.#quorum) {
      if (recoveryEpoch !== this.recoveryEpoch || abstains.includes(keyspace)) continue
      this.#persistMember(member, { recoveryEpoch, abstains: [...abstains, keyspace] }, step)
    }
  }

  /**
   * Another member announced its incarnation. Returns the recovery epoch stored for this incarnation; 0 if there is
   * none.
   */
  note(member: number, announced: Announcement, step: Step): number {
    this.#learn(member, announced, step)
    return this.#incarnations.get(member) === announced.incarnation ? recoveryEpochOf(this.#recoveryEpochs, member) : 0
  }

  #learn(member: number, { incarnation, recoveryEpoch }: Announcement, step: Step): void {
    const { index, membership } = this.#config
    const isMember = member !== index && isPresent(membership, member)
    if (!isMember || recoveryEpoch <= recoveryEpochOf(this.#recoveryEpochs, member)) return
    this.#recoveryEpochs = withRecoveryEpoch(this.#recoveryEpochs, member, recoveryEpoch)
    this.#incarnations.set(member, incarnation)
    writeOwn(RECOVERY_EPOCH_PREFIX + nameIn(membership, member), numbersRecord(recoveryEpoch, [incarnation]), step)
  }

  /** Forgets a removed member. A later member with its id or index has lost nothing. */
  forget(member: number, id: string, step: Step): void {
    if (member === this.#config.index) return
    this.#recoveryEpochs = withoutRecoveryEpochs(this.#recoveryEpochs, [member])
    if (this.#incarnations.delete(member)) writeOwn(RECOVERY_EPOCH_PREFIX + id, undefined, step)
    if (this.#quorum.delete(member)) writeOwn(QUORUM_PREFIX + id, undefined, step)
    this.changes++
  }

  /** The state that this acceptor reports to a member that announced itself. */
  toReport({ abstains, kept, boots }: Pick<AcceptorReport, 'abstains' | 'kept' | 'boots'>): AcceptorReport {
    const { index, boot, floor } = this.#config
    const { revision, forgottenAt: inRegisters } = floor.erased
    const forgottenAt = Math.max(inRegisters, floor.newestOf('lww'))
    const recoveryEpochs: number[] = []
    for (let i = 0; i < this.#recoveryEpochs.length; i += 2) {
      const [member, recoveryEpoch] = [this.#recoveryEpochs[i] as number, this.#recoveryEpochs[i + 1] as number]
      recoveryEpochs.push(
        member,
        recoveryEpoch,
        member === index ? boot.incarnation : (this.#incarnations.get(member) ?? 0),
      )
    }
    return { abstains, kept, boots, recoveryEpochs, bound: this.#bound, revision, forgottenAt }
  }

  /**
   * If another incarnation of this replica has the same or a higher epoch, returns the epoch that this one needs;
   * else 0.
   */
  epochAboveOther({ recoveryEpochs }: AcceptorReport): number {
    const { index, boot } = this.#config
    const { recoveryEpoch } = this
    for (let i = 0; i < recoveryEpochs.length; i += 3) {
      const reported = recoveryEpochs[i + 1] as number
      if (
        recoveryEpochs[i] === index &&
        recoveryEpochs[i + 2] !== boot.incarnation &&
        recoveryEpoch > 0 &&
        reported >= recoveryEpoch
      )
        return reported + 1
    }
    return 0
  }

  /** Adds a member to the recovery quorum without the three steps, except for these keyspaces. */
  admit(member: number, abstains: readonly number[], step: Step): void {
    if (this.needsSessionWith(member, abstains))
      this.#persistMember(member, { recoveryEpoch: this.recoveryEpoch, abstains }, step)
  }

  /** Like `admit`, for one keyspace. `others` lists the remaining keyspaces. */
  admitFor(keyspace: number, member: number, others: readonly number[], step: Step): void {
    const known = this.#quorum.get(member)
    const abstains = known?.recoveryEpoch === this.recoveryEpoch ? known.abstains : others
    this.admit(
      member,
      abstains.filter((other) => other !== keyspace),
      step,
    )
  }

  /**
   * Takes over moved keys, after enough of their earlier replicas have reported their promises and transferred their
   * accepted values.
   */
  inherit(reported: readonly AcceptorReport[], partitions: readonly number[], step: Step): void {
    let { counter } = this.#inheritedFloor
    for (const one of reported) counter = Math.max(counter, this.#learnFrom(one, step))
    this.#inheritedFloor = floorAt(counter)
    this.#inherited = new PartitionSet([...new Set([...this.#inherited.partitions, ...partitions])])
    writeOwn(INHERITED_KEY, numbersRecord(counter, this.#inherited.partitions), step)
    this.#raiseBound(step)
  }

  /**
   * Learns another acceptor's recovery epochs and removed registers. Returns the lowest counter above all its promises.
   */
  #learnFrom({ recoveryEpochs, bound, revision, forgottenAt }: AcceptorReport, step: Step): number {
    for (let i = 0; i + 3 <= recoveryEpochs.length; i += 3) {
      const [other, recoveryEpoch, incarnation] = recoveryEpochs.slice(i, i + 3) as [number, number, number]
      this.#learn(other, { recoveryEpoch, incarnation }, step)
    }
    this.#config.floor.raiseAll({ revision, forgottenAt }, step)
    return bound + 1
  }

  #raiseBound(step: Step): void {
    this.#bound = Math.max(this.#bound, this.ballotFloor.counter)
    writeOwn(BOUND_KEY, numbersRecord(this.#bound, []), step)
  }

  /** A member has completed the three steps. */
  addToQuorum(member: number, reported: AcceptorReport, step: Step): void {
    const { abstains } = reported
    const own = this.recoveryEpoch
    this.#ballotFloor = higherBallot(this.#ballotFloor, floorAt(this.#learnFrom(reported, step)))
    this.#raiseBound(step)
    this.#persistOwn(step)
    const known = this.#quorum.get(member)
    // Keyspaces for which the member already counts stay, even if it has stopped voting in them.
    const isMore = known?.recoveryEpoch === own
    const none = isMore ? abstains.filter((keyspace) => known.abstains.includes(keyspace)) : abstains
    this.#persistMember(member, { recoveryEpoch: own, abstains: none }, step)
  }

  #persistMember(member: number, quorumMember: QuorumMember, step: Step): void {
    this.#quorum.set(member, quorumMember)
    this.changes++
    const id = nameIn(this.#config.membership, member)
    writeOwn(QUORUM_PREFIX + id, numbersRecord(quorumMember.recoveryEpoch, quorumMember.abstains), step)
  }

  #persistOwn(step: Step): void {
    writeOwn(OWN_KEY, numbersRecord(this.recoveryEpoch, [this.#ballotFloor.counter]), step)
  }
}

export interface AcceptorQuorumConfig {
  readonly index: number
  readonly acceptorRecovery: AcceptorRecovery
  readonly keyspaces: Keyspaces
  /** By member. */
  readonly peers: readonly PeerProgress[]
  readonly quorums: RecoveryQuorums
}

export class AcceptorQuorum {
  readonly #config: AcceptorQuorumConfig
  /** Cached results by definition, cleared when the recovery quorum changes. */
  readonly #complete = new Map<KeyspaceDefinition, boolean>()
  #completeAt = 0

  constructor(config: AcceptorQuorumConfig) {
    this.#config = config
  }

  /**
   * Registers may have moved. In keyspaces in which this replica votes, all members are admitted to the recovery
   * quorum: no round can have counted both a lost vote and a member that did not hold the key then. This replica is
   * admitted too, since it may become the only holder of a key.
   */
  membersChanged(step: Step): void {
    const { acceptorRecovery, quorums, peers } = this.#config
    const others = this.#registers.filter(([, definition]) => !this.isComplete(definition))
    quorums.forget()
    this.#complete.clear()
    if (acceptorRecovery.recoveryEpoch === 0) return
    const abstains = others.map(([fingerprint]) => fingerprint)
    for (const member of peers.keys()) acceptorRecovery.admit(member, abstains, step)
  }

  /** Refuses all rounds that have begun so far (moving-keys.ts). The replica goes on voting wherever it does now. */
  endRounds({ hasLostData }: { readonly hasLostData: boolean }, step: Step): void {
    const { acceptorRecovery, peers } = this.#config
    const abstains = hasLostData ? this.abstains((definition) => this.isComplete(definition)) : []
    this.begin(0, step)
    for (const member of peers.keys()) acceptorRecovery.admit(member, abstains, step)
  }

  /** Accepts the loss: this replica votes again with the data that it has. */
  acceptLoss(step: Step): void {
    const { acceptorRecovery, peers } = this.#config
    for (const member of peers.keys()) acceptorRecovery.admit(member, [], step)
  }

  /**
   * The quorums of a keyspace change. If this replica votes there, it continues to: its lost votes were counted under
   * the old quorums, each of which the recovery quorum intersects.
   */
  redefined(before: KeyspaceDefinition, step: Step): void {
    const { acceptorRecovery, peers, index } = this.#config
    if (before.mode !== 'cp' || acceptorRecovery.recoveryEpoch === 0 || !this.isComplete(before)) return
    const keyspace = definitionFingerprint(before)
    const others = this.#registers.map(([fingerprint]) => fingerprint).filter((other) => other !== keyspace)
    for (const member of peers.keys()) {
      if (member !== index) acceptorRecovery.admitFor(keyspace, member, others, step)
    }
  }

  /**
   * No earlier incarnation has voted in a new keyspace. Without this, replicas that have all lost data before would
   * wait for each other.
   */
  created(definition: KeyspaceDefinition, step: Step): void {
    const { acceptorRecovery, index } = this.#config
    const others = this.#registers.map(([fingerprint]) => fingerprint)
    if (definition.mode === 'cp') acceptorRecovery.admitFor(definitionFingerprint(definition), index, others, step)
  }

  /** The CP keyspaces in which this replica does not vote. */
  abstains(mayVote: (definition: KeyspaceDefinition) => boolean): readonly number[] {
    const abstains: number[] = []
    this.#config.keyspaces.definitions.forEach((definition, fingerprint) => {
      if (definition.mode === 'cp' && !mayVote(definition)) abstains.push(fingerprint)
    })
    return abstains
  }

  get #registers(): readonly (readonly [fingerprint: number, KeyspaceDefinition])[] {
    return [...this.#config.keyspaces.definitions].filter(([, { mode }]) => mode === 'cp')
  }

  /** Whether the recovery quorum for a keyspace is complete. */
  isComplete(definition: KeyspaceDefinition): boolean {
    const { acceptorRecovery, quorums } = this.#config
    if (this.#completeAt !== acceptorRecovery.changes) this.#complete.clear()
    this.#completeAt = acceptorRecovery.changes
    let isComplete = this.#complete.get(definition)
    if (isComplete === undefined) {
      const members = acceptorRecovery.quorumOf(definitionFingerprint(definition))
      // The replica counts itself only after `acceptLoss`, where it was voting when keys moved, and in keyspaces created
      // after the loss.
      isComplete = isIn(members, this.#config.index) || quorums.of(definition).isAcceptorQuorum(members)
      this.#complete.set(definition, isComplete)
    }
    return isComplete
  }

  get isCompleteForAll(): boolean {
    return this.abstains((definition) => this.isComplete(definition)).length === 0
  }

  /** Whether another session with this member would extend the recovery quorum. */
  needsSessionWith(member: number): boolean {
    const peer = this.#config.peers[member]
    return peer?.mayJoinQuorum === true && this.#config.acceptorRecovery.needsSessionWith(member, peer.abstains)
  }

  /**
   * Handles a member's answer. Returns whether the member was added to the recovery quorum, or counts for more
   * keyspaces.
   */
  answered({ acceptor }: Announced, member: number, step: Step): boolean {
    const { acceptorRecovery, peers } = this.#config
    const above = acceptorRecovery.epochAboveOther(acceptor)
    if (above > 0) this.begin(above, step)
    else if (peers[member]?.isInQuorum === true && acceptorRecovery.needsSessionWith(member, acceptor.abstains)) {
      acceptorRecovery.addToQuorum(member, acceptor, step)
      return true
    }
    return false
  }

  /** Begins recovery under a new epoch that is at least `recoveryEpoch`. */
  begin(recoveryEpoch: number, step: Step): void {
    const { acceptorRecovery, peers } = this.#config
    acceptorRecovery.begin(Math.max(recoveryEpoch, acceptorRecovery.recoveryEpoch + 1), step)
    for (const peer of peers) {
      peer.leaveQuorum()
      peer.askedAtMs = -Infinity
    }
  }
}
