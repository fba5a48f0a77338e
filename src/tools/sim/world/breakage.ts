/**
 * Deliberate faults, which show that the checkers work: a checker that has never found anything proves nothing.
 *
 * All of them are faults of the host or of the configuration. The core has no switch for any of them.
 */
import type { Ballot } from '../../../core/base/ballot.ts'
import { digestOf } from '../../../core/model/records/merge.ts'
import { isDead } from '../../../core/model/records/tombstone.ts'
import { BallotSource } from '../../../core/model/paxos/ballot-source.ts'
import { isJournalKey } from '../../../core/model/records/journal-key.ts'
import { NO_BOOT } from '../../../core/recovery/boot-counter.ts'
import { requestFingerprint } from '../../../core/model/options/keyspace-definition.ts'
import type { Message, ToReplica } from '../../../core/protocol/message.ts'
import type { RecordChange, RecordWrite, StoredRecord } from '../../../core/model/records/record.ts'
import type { Now } from '../../../core/protocol/step.ts'
import type { Replica } from '../../../core/replica/replica.ts'
import { HashTrees, hashPositionOf, type HashChange } from '../../../core/model/hash-tree/hash-tree.ts'
import type { Parcel } from './network.ts'

/**
 * - `half-quorums`: r + w = n, but counted as strict.
 * - `disjoint-quorums`: disjoint sets of replicas, without the proof that refuses them, but counted as strict.
 * - `no-repair`: reads repair nothing, but are checked for monotonic reads.
 * - `early-acknowledgement`: answers are sent before the flush, and the replica does not learn that it has lost writes.
 * - `one-sibling`: a merge keeps one sibling of several.
 * - `duplicate-counts`: a second copy of an answer counts as the answer of another replica.
 * - `reused-incarnation`: a replica that lost its data keeps its incarnation, and does not learn of the loss.
 * - `votes-while-empty`: a replica that lost its data serves reads at once.
 * - `hint-counts-strict`: writes that are stored as hints count as strict.
 * - `hint-dropped-early`: a hint and its record are dropped once the record is sent, and not when the owner has stored it.
 * - `elector-forgets`: a voter that lost its disk does not learn of the loss, and votes.
 * - `vote-forgotten`: a voter loses its votes when its process ends.
 * - `restart-without-wait`: a restarted voter does not wait for the end of the leases that it granted.
 * - `lease-without-drift`: leases do not allow for clock drift.
 * - `lease-on-wall-clock`: leases are measured on clocks that jump.
 * - `lease-from-answer`: a lease begins when its renewal is answered, and not when it was sent.
 * - `no-pre-vote`: a candidate raises the term without a pre-vote.
 * - `stale-digest`: hash trees miss the writes to three keys of four.
 * - `reaps-by-timer`: a replica removes tombstones after a time, whatever the other replicas have.
 * - `counters-restart`: a restarted process has forgotten the removed records, and assigns dots twice.
 * - `late-messages`: records that were under way for long count as fresh.
 * - `forgotten-promise`: a restarted acceptor has forgotten its promises.
 * - `unsettled-read`: a read of a register counts its repeated proposal as accepted.
 * - `counter-without-max`: a proposer sets its counter to that of the latest refusal.
 * - `forgotten-operations`: registers do not remember which operations they have applied.
 * - `leader-skips-recovery`: a leader treats registers as unwritten when it uses them for the first time.
 * - `lease-unchecked-on-answer`: a leader that was paused does not check its lease.
 * - `expiry-by-clock`: readers of registers hide expired values by their own clocks, before a round has deleted them.
 * - `journal-forgotten`: replicas do not keep the journal of transactions.
 * - `succession-untold`: processes do not tell each other that a replica was replaced.
 * - `succession-unknown`: the successor of a replica's process begins when one member knows of it.
 * - `beside-untold`: replicas do not report the siblings of a write that has to replace everything.
 * - `stale-watch`: a watcher reads changed keys from one replica.
 * - `gap-ignored`: a watcher does not read everything again after a gap.
 * - `floor-ignored`: acceptors do not know the leader for which they voted.
 * - `repeated-as-new`: a change of a counter in doubt is repeated without its identity.
 * - `drop-untold`: replicas are not told of a drop but by the call itself.
 * - `alter-uncopied`: quorums are changed without copying the keys.
 * - `alter-unrefused`: replicas serve requests that name any earlier options of the keyspace.
 */
export const BREAKAGES = [
  'half-quorums',
  'disjoint-quorums',
  'no-repair',
  'early-acknowledgement',
  'one-sibling',
  'duplicate-counts',
  'reused-incarnation',
  'votes-while-empty',
  'hint-counts-strict',
  'hint-dropped-early',
  'elector-forgets',
  'vote-forgotten',
  'restart-without-wait',
  'lease-without-drift',
  'lease-on-wall-clock',
  'lease-from-answer',
  'no-pre-vote',
  'stale-digest',
  'reaps-by-timer',
  'counters-restart',
  'late-messages',
  'forgotten-promise',
  'unsettled-read',
  'counter-without-max',
  'forgotten-operations',
  'leader-skips-recovery',
  'lease-unchecked-on-answer',
  'floor-ignored',
  'expiry-by-clock',
  'journal-forgotten',
  'beside-untold',
  'repeated-as-new',
  'stale-watch',
  'gap-ignored',
  'succession-untold',
  'succession-unknown',
  'drop-untold',
  'alter-uncopied',
  'alter-unrefused',
] as const

export type Breakage = (typeof BREAKAGES)[number]

/** Faults that are visible only in runs with leaders and locks. */
export const ELECTION_BREAKAGES: readonly Breakage[] = [
  'elector-forgets',
  'vote-forgotten',
  'restart-without-wait',
  'lease-without-drift',
  'lease-on-wall-clock',
  'lease-from-answer',
  'no-pre-vote',
]

/** The write that the disk receives instead of the core's. Removals are not changed. */
export function brokenWrite(write: RecordChange, breakage: Breakage | undefined): RecordChange {
  const { record } = write
  if (breakage === 'one-sibling' && record?.kind === 'dotted' && record.siblings.length > 1) {
    return { ...write, record: { ...record, siblings: record.siblings.slice(-1) } }
  }
  if (breakage === 'forgotten-operations' && record?.kind === 'register') {
    return { ...write, record: { ...record, state: { ...record.state, operations: [], forgottenAt: 0 } } }
  }
  if (breakage === 'journal-forgotten' && record?.kind === 'register' && isJournalKey(write.key)) {
    return { ...write, record: { ...record, state: { ...record.state, value: null } } }
  }
  return write
}

/** The record as if its acceptor had promised only what it accepted. */
export function withoutPromise(record: StoredRecord): StoredRecord {
  return record.kind === 'register' ? { ...record, promised: record.accepted } : record
}

/** Ballots with a counter that can decrease. */
export class ForgetfulBallots extends BallotSource {
  override setClock(): void {}

  override observe({ counter }: Pick<Ballot, 'counter'>): void {
    this.counter = counter
  }
}

/** Faults that other replicas would report, and that the replica would then repair by recovery. */
const FORGETFUL: ReadonlySet<Breakage> = new Set(['votes-while-empty', 'reused-incarnation', 'early-acknowledgement'])

/** Removes the messages that would tell a replica that it has lost data. */
export function forgetful(breakage: Breakage | undefined, message: Message): Message {
  if (breakage === 'elector-forgets' && message.kind === 'announced') {
    return { ...message, before: NO_BOOT, hadAnother: false }
  }
  if (breakage === 'beside-untold' && message.kind === 'written') return { ...message, beside: undefined }
  if (breakage === undefined || !FORGETFUL.has(breakage)) return message
  if (message.kind === 'announced') return { ...message, before: NO_BOOT, hadAnother: false, remembers: true }
  return message.kind === 'open' ? { ...message, confirmed: false } : message
}

/** The replica to which an answer is attributed. */
export function brokenSource({ from, isCopy }: Parcel, replicas: number): number {
  return isCopy ? (from.host + 1) % replicas : from.host
}

/** The replica's own records without the floor of removed ones. */
export function withoutFloors(own: readonly RecordWrite[]): readonly RecordWrite[] {
  return own.filter(({ key }) => !key.startsWith('/erased/'))
}

/** The message as if it had just been sent. */
export function hurried(message: Message, clock: number): Message {
  return message.kind === 'write' ? { ...message, asOf: clock } : message
}

/** Removes tombstones that have not changed for a time. */
export class TimerCollector {
  readonly #sinceMs = new Map<string, number>()
  readonly #ageMs: number

  constructor(ageMs: number) {
    this.#ageMs = ageMs
  }

  /** The tombstones to remove now. */
  ripe(records: readonly RecordWrite[], { monoMs: nowMs, wallMs }: Now): readonly RecordChange[] {
    return records.flatMap(({ keyspace, key, record }) => {
      const name = `${key} ${digestOf(record)}`
      const sinceMs = this.#sinceMs.get(name) ?? nowMs
      this.#sinceMs.set(name, sinceMs)
      return isDead(record, wallMs) && nowMs - sinceMs >= this.#ageMs ? [{ keyspace, key, record: undefined }] : []
    })
  }
}

/** Hash trees that miss some keys, the same ones on all replicas. */
export class ForgetfulTrees extends HashTrees {
  override update(change: HashChange): void {
    if (hashPositionOf(change).position % 4 === 0) super.update(change)
  }
}

/** A request that names earlier options of its keyspace, as if it named the current ones. */
export function withPresentName(message: ToReplica, replica: Replica | undefined): ToReplica {
  if (!('keyspace' in message)) return message
  const definition = replica?.definitionOf(message.keyspace)
  return definition === undefined ? message : { ...message, keyspace: requestFingerprint(definition) }
}
