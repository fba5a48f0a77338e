/**
 * The replica's half of elections: stores its votes, answers candidates, and tells them when a leader resigns.
 *
 * The rules are in `leases/voter.ts`, and those for a voter that may have lost its votes in `vote-recovery.ts`. Until
 * it has recovered them, it neither votes nor renews leases. The stored vote is read with each request, so the host can
 * hold back an answer whose record is not on disk yet.
 */
import type { Ballot } from '../base/ballot.ts'
import type { ElectionRequest, PreVote, Recollection, Ruled } from '../protocol/election-message.ts'
import { Voter, isFarAhead, type Ruling } from '../model/leases/voter.ts'
import {
  atLeast,
  ballotFloor,
  Voters,
  groupKey,
  groupName,
  groupOfKey,
  groupToRecord,
  readFloor,
  recordToGroup,
  writeFloor,
  type GroupRecord,
} from '../model/leases/group.ts'
import { voterMs } from '../model/leases/lease.ts'
import { TURN_MS } from '../model/leases/timing.ts'
import { VoteRecovery } from './vote-recovery.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import type { Membership } from '../model/membership/membership.ts'
import { predecessorOf, votersOf } from '../model/membership/voters.ts'
import { writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite, StoredRecord } from '../model/records/record.ts'
import type { Refusal } from '../protocol/refusal.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import { WaitingLine } from './waiting-line.ts'

export interface ElectionVoterConfig {
  /** The index of this replica. */
  readonly index: number
  readonly membership: Membership
  readonly options: Pick<ResolvedCore, 'clockDriftMax' | 'leaseMsMax' | 'groupsMax'>
  /** Reads one of the replica's own records. */
  readonly read: (key: string) => StoredRecord | undefined
  /** Whether it asks other members for lost votes. A replica without others cannot. */
  readonly asksOthers: boolean
  /** Whether the storage is full. */
  readonly isFull: () => boolean
}

/** What is kept in memory of a group. */
interface Group {
  /** Of its record. */
  readonly key: string
  readonly voter: Voter
  readonly line: WaitingLine
  /** The record that was read last, and its content. */
  stored: StoredRecord | undefined
  record: GroupRecord | undefined
}

export class ElectionVoter {
  readonly #config: ElectionVoterConfig
  readonly #voters: Voters
  /** Groups with a stored record, which `groupsMax` limits. */
  readonly #recorded = new Set<string>()
  readonly #groups = new Map<string, Group>()
  /** When this process received the first request. Leases that it granted before a restart began earlier. */
  #startedAtMs: number | undefined
  /** Until it has recovered its votes. */
  #recovery: VoteRecovery | undefined
  /** It votes only in terms above this, in all groups. */
  #floor = 0
  #hasFloor = false
  /** For an heir: since when it knows that its predecessor is removed. */
  inheritedAtMs: number | undefined
  #voted = 0
  /** Results of `floorOf`, which every change in a keyspace with a leader needs. */
  readonly #floors = new Map<string, Ballot>()

  constructor(config: ElectionVoterConfig) {
    const { membership, options, asksOthers, index } = config
    const { founders: members } = membership
    this.#config = config
    this.#voters = new Voters(membership)
    const waitMs = voterMs(options.leaseMsMax, options.clockDriftMax)
    const isVoter = members > 1 && index < members
    this.#recovery = asksOthers && isVoter ? new VoteRecovery({ members, waitMs }) : undefined
    this.membersChanged()
  }

  /** A member that was added may have the position of a voter now, and none of its votes. */
  membersChanged(): void {
    const { membership, options, index } = this.#config
    if (index < membership.founders || this.#hasFloor || !votersOf(membership).includes(index)) return
    const waitMs = voterMs(options.leaseMsMax, options.clockDriftMax)
    this.#recovery ??= new VoteRecovery({ members: membership.founders, waitMs })
  }

  /** Whether it is the heir of a voter, and does not vote yet. */
  get inherits(): boolean {
    return this.#recovery !== undefined && this.#config.index >= this.#config.membership.founders
  }

  /** Loads one of the replica's own records. Returns false if it is not about votes. */
  load(write: RecordWrite): boolean {
    const floor = readFloor(write)
    const group = groupOfKey(write.key)
    if (floor !== undefined) this.#recalled(floor)
    if (group !== undefined) {
      this.#recorded.add(group)
      if (write.record.kind === 'lww') this.#voted = Math.max(this.#voted, write.record.at)
    }
    return floor !== undefined || group !== undefined
  }

  /** Whether it has all its votes, or a floor above them. */
  get recalls(): boolean {
    return this.#recovery === undefined
  }

  /** The highest term in which it voted, or its floor. */
  get voted(): number {
    return Math.max(this.#voted, this.#floor)
  }

  /** Another member is being asked for votes, with this request id. */
  asks(id: number, nowMs: number): void {
    this.runs(nowMs)
    const { index, membership } = this.#config
    const { inherits } = this
    if (inherits && predecessorOf(index, membership.members) < 0) this.inheritedAtMs ??= nowMs
    this.#recovery?.asks(id, nowMs - ((inherits ? this.inheritedAtMs : this.#startedAtMs) ?? nowMs))
  }

  /** The member has answered. */
  heard(member: number, answer: Recollection & { readonly id: number }, step: Step): void {
    const position = votersOf(this.#config.membership).indexOf(member)
    const recollection = this.inherits ? { ...answer, hadAnother: true } : answer
    const floor = position < 0 ? undefined : this.#recovery?.heard(position, answer.id, recollection)
    if (floor === undefined) return
    this.#recalled(Math.max(floor, this.#floor))
    writeFloor(this.#floor, step)
  }

  #recalled(floor: number): void {
    this.#floor = floor
    this.#hasFloor = true
    this.#floors.clear()
    this.#recovery = undefined
  }

  /** What the vote for a leader promises for every key of the keyspace with this name. */
  floorOf(keyspace: string): Ballot {
    let floor = this.#floors.get(keyspace)
    if (floor === undefined) {
      floor = ballotFloor(atLeast(this.#recordOf(groupName('keyspace', keyspace)), this.#floor))
      this.#floors.set(keyspace, floor)
    }
    return floor
  }

  /** The same, if no record has to be read for it, which could be damaged. */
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
  runs(nowMs: number): void {
    this.#startedAtMs ??= nowMs
  }

  /** Answers the request, or returns the reason for refusing it. */
  receive(request: ElectionRequest, from: Address, now: Now, step: Step): Refusal | undefined {
    const nowMs = now.monoMs
    this.runs(nowMs)
    const { group } = request
    const isVoter = this.#groups.has(group) || this.#voters.has(group, this.#config.index)
    if (!isVoter) return { code: 'no-elector', detail: group }
    // Always read, so that a damaged record is reported and not taken for a missing one.
    const record = atLeast(this.#recordOf(group), this.#floor)
    const binds = request.kind !== 'look' && request.kind !== 'resign'
    if (binds && !this.recalls) return { code: 'catching-up', detail: 'recovering its votes from the other members' }
    switch (request.kind) {
      case 'look':
        return this.#answer(request, record, { granted: false }, { from, nowMs, step })
      case 'pre-vote':
        return this.#preVote(request, record, { from, nowMs, step })
      case 'resign':
        return this.#resign(request, record, nowMs, step)
      default:
        return this.#rule(request, record, { from, nowMs, step })
    }
  }

  /** The link from this process is gone. */
  forget(from: Address): void {
    for (const { line } of this.#groups.values()) line.forget(from)
  }

  #preVote(request: PreVote, record: GroupRecord | undefined, at: Received): undefined {
    // Groups without a vote do not use up memory.
    const isKnown = record !== undefined || this.#groups.has(request.group)
    if (!isKnown && this.#groups.size >= this.#config.options.groupsMax) {
      return this.#answer(request, record, { granted: true }, at)
    }
    const group = this.#groupOf(request.group, record)
    // Remembers the candidate even if it would vote for it: another one can win, and resign later.
    const turnInMs = group.line.asked({ from: at.from, id: request.id, proposer: request.proposer }, at.nowMs)
    const would = group.voter.would(request, record, at.nowMs)
    return this.#answer(request, record, { granted: would && turnInMs === 0, turnInMs }, at)
  }

  #rule(request: Asking, record: GroupRecord | undefined, at: Received): Refusal | undefined {
    const { group, generation, leaseMs } = request
    const { leaseMsMax, groupsMax } = this.#config.options
    if (leaseMs > leaseMsMax) return { code: 'lease-too-long', detail: `${leaseMs} ms; leaseMsMax is ${leaseMsMax}` }
    if (isFarAhead(generation, record)) {
      const detail = `term ${generation} is too far above the last one, ${record?.generation ?? 0}`
      return { code: 'bad-generation', detail }
    }
    if (!this.#recorded.has(group) && this.#recorded.size >= groupsMax) {
      const detail = `the limit of ${groupsMax} groups is reached: reuse one, or raise groupsMax`
      return { code: 'too-many-groups', detail }
    }
    const { voter, line } = this.#groupOf(group, record)
    const ruling =
      request.kind === 'vote' ? voter.vote(request, record, at.nowMs) : voter.renew(request, record, at.nowMs)
    if (request.kind === 'renew' && ruling.granted) line.won(request.proposer)
    if (ruling.write !== undefined) {
      // The lease stays granted in memory. It only delays other candidates.
      if (this.#config.isFull()) return { code: 'storage-full', detail: '' }
      this.#recorded.add(group)
      this.#floors.clear()
      this.#voted = Math.max(this.#voted, generation)
      writeOwn(groupKey(group), groupToRecord(ruling.write), at.step)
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
    if (record === undefined) return
    const group = this.#groupOf(request.group, record)
    if (!group.voter.resign(request, record, nowMs)) return
    const { generation, led } = record
    for (const [rank, { from, id }] of group.line.resigned(request.proposer, nowMs).entries()) {
      const leftMs = rank * TURN_MS
      step.send(from, { kind: 'ruled', id, round: 0, granted: rank === 0, generation, led, leftMs })
    }
  }

  #answer(
    { id, round, group }: ElectionRequest,
    record: GroupRecord | undefined,
    { granted, turnInMs = 0 }: Ruling & { readonly turnInMs?: number },
    { from, nowMs, step }: Received,
  ): undefined {
    const { generation = 0, led } = record ?? {}
    const leftMs = record === undefined ? 0 : Math.max(turnInMs, this.#groupOf(group, record).voter.leftMs(nowMs))
    const ruled: Ruled = { kind: 'ruled', id, round, granted, generation, led, leftMs }
    step.send(from, ruled)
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
      line: new WaitingLine(),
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

type Asking = Extract<ElectionRequest, { kind: 'vote' | 'renew' }>
