/**
 * The replica's half of elections: stores its votes, answers candidates, and notifies them when a leader resigns.
 *
 * The rules are in `leases/voter.ts`, and those for a voter that may have lost its votes in `vote-recovery.ts`. Until
 * it has recovered them, it neither votes nor renews leases. The stored vote is read with each request, so the host can
 * hold back an answer whose record is not on disk yet.
 *
 * A lock that is not in use is forgotten, and only the highest term of all such locks stays. Every later election for a lock
 * lies above that, so the tokens of a name still rise. It is stored like a vote, and so moves to other voters with the votes.
 */
import { QuorateError } from '../base/errors.ts'
import { invariant } from '../base/invariant.ts'
import type { Ballot } from '../base/ballot.ts'
import type { ElectionRequest, PreVote, Recollection, VoterResponse } from '../protocol/election-message.ts'
import { Voter, isFarAhead, type Ruling } from '../model/leases/voter.ts'
import {
  atLeast,
  ballotFloor,
  Voters,
  FORGOTTEN_LOCKS,
  GENERATION_MAX,
  groupKey,
  groupName,
  groupOfKey,
  groupToRecord,
  isLock,
  isOfKeyspace,
  readFloor,
  recordToGroup,
  RESTORED_GROUP,
  writeFloor,
  type GroupRecord,
} from '../model/leases/group.ts'
import { voterMs } from '../model/leases/lease.ts'
import { isVoteRecoveryQuorum, FLOOR_GAP, VoteRecovery } from './vote-recovery.ts'
import { mergeVotes, VoteTransfer, type TransferredVote } from './vote-transfer.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import { hasPlannedMoves, type Roles } from '../model/membership/layout.ts'
import { isIn, NO_MEMBERS, only, type MemberSet } from '../model/membership/member-set.ts'
import type { LayoutChange, Membership } from '../model/membership/membership.ts'
import type { GroupVote, Recall, Recalled } from '../protocol/layout-message.ts'
import { meetsAllElections, votersOf } from '../model/membership/voters.ts'
import { writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'
import type { Refusal } from '../protocol/refusal.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import { CandidateQueue } from './candidate-queue.ts'

export interface ElectionVoterConfig {
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'clockDriftMax' | 'leaseMsMax' | 'groupsMax' | 'heartbeatMs'>
  /** The run of this process. */
  readonly run: number
  /** Reads one of the replica's own records. */
  readonly read: (key: string) => StoredRecord | undefined
  /** Whether the storage is full. */
  readonly isFull: () => boolean
}

/** The in-memory state of a group. */
interface Group {
  /** The key of its record. */
  readonly key: string
  readonly voter: Voter
  readonly line: CandidateQueue
  /** The time of the last request. */
  usedAtMs: number
  /** The record that was read last, and its content. */
  stored: StoredRecord | undefined
  record: GroupRecord | undefined
}

/** Groups in one answer. */
const VOTES_MAX = 1_024
/** A lock is forgotten after this many heartbeats without a request, or sooner if there is no room for another name. */
const IDLE_HEARTBEATS = 60
const FORGOTTEN_AT_ONCE_MAX = 256
/** No lock is forgotten for this many heartbeats after another voter has asked for a page of votes. */
const RECALL_HEARTBEATS = 2
const NO_VOTE: TransferredVote = { generation: 0, proposer: 0, holder: '', leaseMs: 0, led: undefined, leftMs: 0 }

export class ElectionVoter {
  readonly #config: ElectionVoterConfig
  readonly #voters: Voters
  /** Groups with a stored record, which `groupsMax` limits. */
  readonly #recorded = new Set<string>()
  readonly #groups = new Map<string, Group>()
  /** The time of this process's first request. Leases granted before a restart began earlier. */
  #startedAtMs: number | undefined
  /** Set until the votes are recovered. */
  #recovery: VoteRecovery | undefined
  /** The term floor: in all groups, this voter votes only in higher terms. */
  #floor = 0
  /** Whether it began as the only member. */
  #isAlone: boolean
  /** Set while votes are copied from other voters. */
  #transfer: VoteTransfer | undefined
  #lastId = 0
  #voted = 0
  /** How often locks were forgotten, which changes the pages of `recall`. */
  #forgettings = 0
  #forgetsAtMs = -Infinity
  #recalledAtMs = -Infinity
  /** Results of `floorOf`, which every change in a keyspace with a leader needs. */
  readonly #floors = new Map<string, Ballot>()

  constructor(config: ElectionVoterConfig) {
    const { membership, options, index } = config
    this.#config = config
    this.#voters = new Voters(membership)
    const waitMs = voterMs(options.leaseMsMax, options.clockDriftMax)
    const isAlone = String(membership.layout.now.holders) === String(index)
    this.#recovery = isAlone ? undefined : new VoteRecovery({ index, waitMs })
    this.#isAlone = isAlone
  }

  /** Handles a newer layout. Votes copied so far may predate the other voters' knowledge of it. */
  reconfigured({ hasOtherQuorums }: LayoutChange, step: Step): void {
    if (hasOtherQuorums) this.#transfer = undefined
    // A sole member has voted on its own, and after a restart no other member knows these votes.
    if (this.#isAlone) writeFloor(this.#floor, step)
    this.#isAlone = false
    this.#raiseFloor(this.#config.membership.layout.fleet?.termFloor ?? 0, step)
  }

  /** Loads one of the replica's own records. Returns false if it is not about votes. */
  load(write: RecordWrite): boolean {
    const floor = readFloor(write)
    const group = groupOfKey(write.key)
    if (floor !== undefined) this.#finishRecovery(floor)
    if (group !== undefined) {
      this.#recorded.add(group)
      if (write.record.kind === 'lww') this.#voted = Math.max(this.#voted, write.record.at)
    }
    return floor !== undefined || group !== undefined
  }

  /** Whether it has all its votes, or a floor above them, or is no voter. */
  get hasRecoveredVotes(): boolean {
    return this.#recovery === undefined || !votersOf(this.#config.membership.layout).includes(this.#config.index)
  }

  /** The highest term in which it voted, or its floor. */
  get voted(): number {
    return Math.max(this.#voted, this.#floor)
  }

  /** Another member is being asked for votes, with this request id. */
  noteRequest(id: number, nowMs: number): void {
    this.start(nowMs)
    this.#recovery?.noteRequest(id, nowMs - (this.#startedAtMs ?? nowMs))
  }

  /** The member has answered. */
  heard(member: number, answer: Recollection & { readonly id: number }, step: Step): void {
    const { index, membership } = this.#config
    const { layout } = membership
    // In 0.2.0 an added member replaced a voter without receiving its votes.
    const hadAnother = answer.hadAnother || (!hasPlannedMoves(layout) && index >= layout.founders.length)
    const floor = this.#recovery?.heard(member, { ...answer, hadAnother }, layout)
    if (floor !== undefined) this.#persistFloor(floor, step)
  }

  /** Call on every tick once a layout records this incarnation. */
  recorded(hadAnother: boolean, nowMs: number, step: Step): void {
    if (this.#recovery === undefined) return
    const { layout } = this.#config.membership
    const hasLost = hadAnother && !this.hasRecoveredVotes
    if (!hasLost || isVoteRecoveryQuorum(layout, this.#copy(votersOf(layout), nowMs, step).recalling))
      this.#persistFloor(0, step)
  }

  /**
   * Copies the votes of the old voters of a move. Call it on every tick until it returns true.
   *
   * @param givenUp The members not to wait for.
   */
  copies(before: Roles, givenUp: MemberSet, nowMs: number, step: Step): boolean {
    const { index, membership } = this.#config
    const { heard, recalling } = this.#copy(before.voters, nowMs, step)
    if (membership.layout.isForced !== true)
      return meetsAllElections(before, recalling | givenUp | (this.hasRecoveredVotes ? only(index) : NO_MEMBERS))
    return before.voters.every((voter) => voter === index || isIn(heard | givenUp, voter))
  }

  /** Raises the term floor above terms that may have been won and that no surviving voter remembers. */
  skipLostTerms(step: Step): void {
    this.#persistFloor(this.voted + FLOOR_GAP, step)
  }

  #copy(voters: readonly number[], nowMs: number, step: Step): VoteTransfer {
    const { index, options, run } = this.#config
    this.#transfer ??= new VoteTransfer(() => (run % 2 ** 24) * 2 ** 28 + ++this.#lastId, options.heartbeatMs / 4)
    this.#transfer.tick(
      voters.filter((voter) => voter !== index),
      nowMs,
      step,
    )
    return this.#transfer
  }

  /** Another voter asks for the votes of this one. */
  recall({ id, from }: Recall, recalls: boolean, nowMs: number): Recalled {
    this.start(nowMs)
    this.#recalledAtMs = nowMs
    const groups = [...this.#recorded].slice(from, from + VOTES_MAX)
    const votes = groups.map((group): GroupVote => ({ group, ...this.#voteIn(group, nowMs) }))
    const run = (this.#config.run + this.#forgettings) % GENERATION_MAX
    const about = { run, recalls: recalls && this.hasRecoveredVotes, floor: this.#floor }
    return { kind: 'recalled', id, ...about, votes, isLast: from + groups.length >= this.#recorded.size }
  }

  /** Merges the votes that another voter has reported. A lease counts from now, as if it were granted here. */
  recalled(answer: Recalled, member: number, nowMs: number, step: Step): void {
    if (this.#transfer?.answered(answer, member, nowMs, step) !== true) return
    this.start(nowMs)
    for (const { group, ...other } of answer.votes) {
      const own = this.#voteIn(group, nowMs)
      const { leftMs, ...record } = mergeVotes(own, other)
      this.#groupOf(group, this.#recordOf(group)).voter.takeOver(
        { ...record, leftMs: leftMs > own.leftMs ? leftMs : 0 },
        nowMs,
      )
      if (JSON.stringify({ ...own, ...record }) !== JSON.stringify(own)) this.#store(group, record, step)
    }
    this.#raiseFloor(answer.floor, step)
  }

  #raiseFloor(floor: number, step: Step): void {
    if (floor <= this.#floor) return
    this.#floor = floor
    this.#floors.clear()
    // A stored floor also says that no votes are missing.
    if (this.#recovery === undefined) writeFloor(this.#floor, step)
  }

  #voteIn(group: string, nowMs: number): TransferredVote {
    const record = this.#recordOf(group)
    return record === undefined ? NO_VOTE : { ...record, leftMs: this.#groupOf(group, record).voter.leftMs(nowMs) }
  }

  #store(group: string, record: GroupRecord, step: Step): void {
    invariant(record.generation >= (this.#recordOf(group)?.generation ?? 0), "a voter's term never falls")
    this.#recorded.add(group)
    this.#floors.clear()
    this.#voted = Math.max(this.#voted, record.generation)
    writeOwn(groupKey(group), groupToRecord(record), step)
  }

  #persistFloor(floor: number, step: Step): void {
    this.#finishRecovery(Math.max(floor, this.#floor))
    writeFloor(this.#floor, step)
  }

  #finishRecovery(floor: number): void {
    this.#floor = floor
    this.#floors.clear()
    this.#recovery = undefined
  }

  /** The ballot floor that the vote for a leader implies for every key of this keyspace. */
  floorOf(keyspace: string): Ballot {
    let floor = this.#floors.get(keyspace)
    if (floor === undefined) {
      floor = ballotFloor(atLeast(this.#recordOf(groupName('keyspace', keyspace)), this.#floor))
      this.#floors.set(keyspace, floor)
    }
    return floor
  }

  /** The cached `floorOf`. Never reads a record, which could be damaged. */
  knownFloorOf(keyspace: string): Ballot | undefined {
    return this.#floors.get(keyspace)
  }

  /** The stored record of a group. Parsed again only if it has changed. */
  #recordOf(group: string): GroupRecord | undefined {
    const known = this.#groups.get(group)
    const stored = this.#config.read(known?.key ?? groupKey(group))
    if (known !== undefined && known.stored === stored) return known.record
    const record = recordToGroup(stored)
    if (known !== undefined) {
      known.stored = stored
      known.record = record
    }
    return record
  }

  /** The process has started. Leases from before a restart end by one lease after this time. */
  start(nowMs: number): void {
    this.#startedAtMs ??= nowMs
  }

  /** Answers the request, or returns the reason for refusing it. */
  receive(request: ElectionRequest, from: Address, now: Now, step: Step): Refusal | undefined {
    const nowMs = now.monoMs
    this.start(nowMs)
    const { group } = request
    const isVoter = this.#groups.has(group) || this.#voters.has(group, this.#config.index)
    if (!isVoter || group === FORGOTTEN_LOCKS) return { code: 'no-elector', detail: group }
    if (request.kind === 'pre-vote' && !this.#hasRoomFor(group)) this.#forgetLocks(0, nowMs, step)
    // Always read, so that a damaged record is reported and not taken for a missing one.
    const record = this.#recordFor(request, nowMs)
    const known = this.#groups.get(group)
    if (known !== undefined) known.usedAtMs = nowMs
    const binds = request.kind !== 'ask-leader' && request.kind !== 'resign'
    if (binds && !this.hasRecoveredVotes)
      return { code: 'catching-up', detail: 'recovering its votes from the other members' }
    switch (request.kind) {
      case 'ask-leader': {
        const leased = record && known ? { ...record, generation: known.voter.leasedTerm(record) } : record
        return this.#answer(request, leased, { granted: false }, { from, nowMs, step })
      }
      case 'pre-vote':
        return this.#preVote(request, record, { from, nowMs, step })
      case 'resign':
        return this.#resign(request, record, nowMs, step)
      default:
        return this.#decide(request, record, { from, nowMs, step })
    }
  }

  /** The vote that a request is judged by. The terms of forgotten locks and of a restore bind new elections, and depose no holder. */
  #recordFor(request: ElectionRequest, nowMs: number): GroupRecord | undefined {
    const { group, kind } = request
    const stored = this.#recordOf(group)
    const record = atLeast(stored, this.#floor)
    if (isOfKeyspace(group)) return record
    const isElection = kind === 'vote' || kind === 'pre-vote'
    const mayWin =
      stored === undefined || (isElection && this.#groupOf(group, stored).voter.would(request, stored, nowMs))
    if (!mayWin) return record
    const isRestored = isElection && this.#recorded.has(RESTORED_GROUP)
    const restored = atLeast(record, isRestored ? (this.#recordOf(RESTORED_GROUP)?.generation ?? 0) : 0)
    if (!isLock(group) || !this.#recorded.has(FORGOTTEN_LOCKS)) return restored
    // Voters forget at different times. A term above all that are in use is also above what another one has just forgotten.
    return atLeast(restored, kind === 'pre-vote' ? this.#voted : (this.#recordOf(FORGOTTEN_LOCKS)?.generation ?? 0))
  }

  #hasRoomFor(group: string): boolean {
    const recorded = this.#recorded
    return recorded.has(group) || recorded.size - Number(recorded.has(FORGOTTEN_LOCKS)) < this.#config.options.groupsMax
  }

  /** Forgets locks that are no longer used. */
  tick(nowMs: number, step: Step): void {
    if (nowMs < this.#forgetsAtMs || this.#recorded.size + this.#groups.size === 0) return
    this.start(nowMs)
    const idleMs = IDLE_HEARTBEATS * this.#config.options.heartbeatMs
    for (const [name, { usedAtMs }] of this.#groups) {
      if (nowMs - usedAtMs >= idleMs && isLock(name) && !this.#recorded.has(name)) this.#groups.delete(name)
    }
    if (this.#forgetLocks(idleMs, nowMs, step) < FORGOTTEN_AT_ONCE_MAX) this.#forgetsAtMs = nowMs + idleMs / 4
    else step.wakeAt = Math.min(step.wakeAt, nowMs + 1)
  }

  /** Forgets locks without a lease that have had no request for this long. Returns their number. */
  #forgetLocks(idleMs: number, nowMs: number, step: Step): number {
    const { options, isFull } = this.#config
    const isRecalled = nowMs - this.#recalledAtMs < RECALL_HEARTBEATS * options.heartbeatMs
    const before = this.#soundRecordOf(FORGOTTEN_LOCKS)
    const isDamaged = before === undefined && this.#recorded.has(FORGOTTEN_LOCKS)
    if (isRecalled || isDamaged || !this.hasRecoveredVotes || isFull()) return 0
    const unused: string[] = []
    let generation = before?.generation ?? 0
    for (const name of this.#recorded) {
      if (!isLock(name) || nowMs - (this.#groups.get(name)?.usedAtMs ?? this.#startedAtMs ?? nowMs) < idleMs) continue
      const record = this.#soundRecordOf(name)
      if (record === undefined || this.#groupOf(name, record).voter.leftMs(nowMs) > 0) continue
      generation = Math.max(generation, record.generation)
      if (unused.push(name) === FORGOTTEN_AT_ONCE_MAX) break
    }
    if (unused.length === 0) return 0
    this.#store(FORGOTTEN_LOCKS, { generation, proposer: 0, holder: '', leaseMs: 0, led: undefined }, step)
    this.#forgettings++
    for (const name of unused) {
      this.#recorded.delete(name)
      this.#groups.delete(name)
      writeOwn(groupKey(name), undefined, step)
    }
    return unused.length
  }

  /** `undefined` also for a damaged record, which stays so that requests go on reporting it. */
  #soundRecordOf(group: string): GroupRecord | undefined {
    try {
      return this.#recordOf(group)
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error
      return undefined
    }
  }

  /** Before shutdown: stores which leases have ended, so that the next process does not wait for them. */
  drain(nowMs: number, step: Step): void {
    if (this.#config.isFull()) return
    for (const [name, { voter }] of this.#groups) {
      const latest = this.#recordOf(name)
      if (latest !== undefined && latest.leaseMs > 0 && voter.leftMs(nowMs) === 0) {
        this.#store(name, { ...latest, leaseMs: 0 }, step)
      }
    }
  }

  /** The link from this process is gone. */
  forget(from: Address): void {
    for (const { line } of this.#groups.values()) line.forget(from)
  }

  #preVote(request: PreVote, record: GroupRecord | undefined, at: Received): undefined {
    // Groups without a vote do not use up memory.
    const isKnown = this.#recorded.has(request.group) || this.#groups.has(request.group)
    if (!isKnown && this.#groups.size >= this.#config.options.groupsMax) {
      return this.#answer(request, record, { granted: true }, at)
    }
    const group = this.#groupOf(request.group, record)
    group.usedAtMs = at.nowMs
    const would = group.voter.would(request, record, at.nowMs)
    // Remembers the candidate even if it would vote for it: another one can win, and resign later.
    const turnInMs = group.line.asked({ from: at.from, id: request.id, proposer: request.proposer }, would, at.nowMs)
    return this.#answer(request, record, { granted: would && turnInMs === 0, turnInMs }, at)
  }

  #decide(request: LeaseRequest, record: GroupRecord | undefined, at: Received): Refusal | undefined {
    const { group, generation, leaseMs } = request
    const { leaseMsMax, groupsMax } = this.#config.options
    if (leaseMs > leaseMsMax) return { code: 'lease-too-long', detail: `${leaseMs} ms; leaseMsMax is ${leaseMsMax}` }
    if (isFarAhead(generation, record)) {
      const detail = `term ${generation} is too far above the last one, ${record?.generation ?? 0}`
      return { code: 'bad-generation', detail }
    }
    if (!this.#hasRoomFor(group)) {
      const detail = `the limit of ${groupsMax} groups is reached: reuse one, or raise groupsMax`
      return { code: 'too-many-groups', detail }
    }
    const known = this.#groupOf(group, record)
    const { voter, line } = known
    known.usedAtMs = at.nowMs
    const despite = request.kind === 'renew' ? request.despite : undefined
    // A higher term also bars the leader's ballots here, so a lease would be of no use to it.
    if (despite === record?.generation && (despite ?? 0) > generation && isOfKeyspace(group))
      return this.#answer(request, record, { granted: false }, at)
    const isLeased = voter.leftMs(at.nowMs) > 0
    const ruling =
      request.kind === 'vote' ? voter.vote(request, record, at.nowMs) : voter.renew(request, record, at.nowMs)
    if (ruling.granted && record !== undefined && despite !== record.generation) {
      const isSame = request.proposer === record.proposer
      invariant(isSame ? generation >= record.generation : generation > record.generation, 'a term has one vote')
      invariant(isSame || !isLeased || request.kind === 'renew', "no vote is given during another candidate's lease")
    }
    if (request.kind === 'renew') line.won(request.proposer)
    if (ruling.write !== undefined) {
      // The lease stays granted in memory. It only delays other candidates.
      if (this.#config.isFull()) return { code: 'storage-full', detail: '' }
      this.#store(group, ruling.write, at.step)
      const { holder } = ruling.write
      at.step.notices.push({
        kind: 'vote',
        group,
        generation,
        holder,
        leads: ruling.write.led?.generation === generation,
      })
    }
    return this.#answer(request, ruling.write ?? record, ruling, at)
  }

  #resign(
    request: Extract<ElectionRequest, { kind: 'resign' }>,
    record: GroupRecord | undefined,
    nowMs: number,
    step: Step,
  ): undefined {
    if (request.generation === GENERATION_MAX) this.#groups.get(request.group)?.line.left(request.proposer)
    if (record === undefined || !this.#recorded.has(request.group)) return
    const group = this.#groupOf(request.group, record)
    if (!group.voter.resign(request, record, nowMs)) return
    const { generation, led } = record
    for (const [rank, { from, id, proposer }] of group.line.resigned(nowMs).entries()) {
      if (proposer === request.proposer) continue
      const leftMs = group.line.turnInMs(rank)
      step.send(from, { kind: 'voter-response', id, round: 0, granted: rank === 0, generation, led, leftMs })
    }
  }

  #answer(
    { id, round, group }: ElectionRequest,
    record: GroupRecord | undefined,
    { granted, turnInMs = 0 }: Ruling & { readonly turnInMs?: number },
    { from, nowMs, step }: Received,
  ): undefined {
    const { generation = 0, led } = record ?? {}
    const isKnown = this.#recorded.has(group) || this.#groups.has(group)
    const leftMs =
      record === undefined || !isKnown ? 0 : Math.max(turnInMs, this.#groupOf(group, record).voter.leftMs(nowMs))
    const response: VoterResponse = { kind: 'voter-response', id, round, granted, generation, led, leftMs }
    step.send(from, response)
  }

  /** A lease that was granted before a restart ends at the latest one lease after the start. */
  #groupOf(name: string, record: GroupRecord | undefined): Group {
    const known = this.#groups.get(name)
    if (known !== undefined) return known
    const drift = this.#config.options.clockDriftMax
    const waitMs = record === undefined ? 0 : voterMs(record.leaseMs, drift)
    const group = {
      key: groupKey(name),
      voter: new Voter({ drift, nowMs: this.#startedAtMs ?? 0, waitMs }),
      line: new CandidateQueue(),
      usedAtMs: this.#startedAtMs ?? 0,
      stored: undefined,
      record: undefined,
    }
    this.#groups.set(name, group)
    return group
  }
}

/** The sender and time of a request, and the step for the answer. */
interface Received {
  readonly from: Address
  readonly nowMs: number
  readonly step: Step
}

type LeaseRequest = Extract<ElectionRequest, { kind: 'vote' | 'renew' }>
