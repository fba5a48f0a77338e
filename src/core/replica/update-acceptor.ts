/**
 * The replica's half of an update: an acceptor for each key of a keyspace with siblings.
 *
 * - A promise is kept in memory. The stored bound of the registers covers it, and is the floor after a restart, a move or a lost disk
 *   (recovery/acceptor-recovery.ts).
 * - A proposal is kept in the key's record, where readers do not see it, and travels with the record. One that stays open is reported
 *   to the coordinator in this process, which finishes it.
 * - A call that has a promise holds the key for a moment. Later calls wait in the order of their tickets, and an earlier one takes
 *   the key over. Safety does not depend on that.
 */
import { wrongKind, type Merged, type RecordMerger } from '../ap/record-merger.ts'
import { floorAt, NO_BALLOT } from '../base/ballot.ts'
import type { Membership } from '../model/membership/membership.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import { hasDot } from '../model/records/causal-context.ts'
import { EMPTY_RECORD } from '../model/records/dotted-record.ts'
import { contextOf, digestOf } from '../model/records/merge.ts'
import { ballotOf, committedBallotIn, committedOf, proposalIn, withProposal } from '../model/records/proposal.ts'
import { sizeOf } from '../model/records/record-size.ts'
import type { UpdateProposal, StoredRecord } from '../model/records/record.ts'
import { readIntact, type Records } from '../model/records/storage-view.ts'
import { SMALL_VALUE_BYTES } from '../protocol/message.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import type { AcceptUpdate, PrepareUpdate, WithdrawUpdate } from '../protocol/update-message.ts'
import type { AcceptorRecovery } from '../recovery/acceptor-recovery.ts'
import { HOLD_MS_MAX } from '../requests/update-round.ts'
import { refuse, type ServingGate } from './serving-gate.ts'
import type { CollectionHistory } from '../tombstones/collection-history.ts'
import type { MessageAge } from '../tombstones/message-age.ts'
import type { UpdateTransition } from '../upgrade/update-transition.ts'
import { ballotAt, counterOf } from '../model/paxos/update-ballots.ts'
import { KeyPromises, type Bidder, type KeyPromise } from '../updates/key-promises.ts'
import { LinkLog } from '../updates/lineage.ts'

export interface UpdateAcceptorParts {
  readonly index: number
  readonly membership: Membership
  readonly options: { readonly heartbeatMs: number }
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly records: Records
  readonly gate: ServingGate
  readonly merger: RecordMerger
  readonly messageAge: MessageAge
  readonly history: Pick<CollectionHistory, 'newestIn'>
  readonly acceptorRecovery: AcceptorRecovery
  readonly transition: UpdateTransition
}

/** The stored bound lies this far above a promise, so that few promises wait for the disk. */
const BOUND_LEAD = 10_000

export class UpdateAcceptor {
  readonly #parts: UpdateAcceptorParts
  readonly #links = new LinkLog()
  readonly #keys = new KeyPromises((usedAtMs) => this.#links.forgot(usedAtMs))
  /** The keys for which calls wait, and those that may have an open proposal. */
  readonly #contended = new Set<KeyPromise>()
  readonly #open = new Set<KeyPromise>()
  /** The stored bound, as far as it is known to be on disk. */
  #flushedBound = 0
  #nowMs = 0
  #hasMoved = false

  constructor(parts: UpdateAcceptorParts) {
    this.#parts = parts
  }

  prepare(request: PrepareUpdate, from: Address, now: Now, step: Step): void {
    const { records, transition } = this.#parts
    this.#observe(now)
    if (this.#admitted(request, from, step) === undefined) return
    if (transition.holdsRounds(now.monoMs)) return refuse(request, { code: 'orders-updates', detail: '' }, from, step)
    if (records.full === true) return refuse(request, { code: 'storage-full', detail: '' }, from, step)
    const state = this.#keys.use(request.keyspace, request.key, now.monoMs)
    // A process makes one update of a key at a time, so its earlier call has probably ended. If not, that one asks again.
    if (state.holder?.from === from && state.holder.request.bidder !== request.bidder) state.holder = undefined
    const earlier = state.waiting.find((other) => other.from === from)
    if (earlier !== undefined && earlier.request.bidder !== request.bidder)
      this.#decline(earlier.request, 0, from, step)
    const bidder = { request, from }
    if (state.waiting.length === 0 && this.#isTurnOf(bidder, state, now)) return this.#grant(state, bidder, now, step)
    state.waiting = [...state.waiting.filter((other) => other !== earlier), bidder].toSorted(byTicket)
    this.#serveWaiting(state, now, step)
  }

  accept(request: AcceptUpdate, from: Address, now: Now, step: Step): void {
    const { index, membership, records, merger, messageAge, transition } = this.#parts
    const { id, round, keyspace, key, stage, ballot, bidder } = request
    this.#observe(now)
    const definition = this.#admitted(request, from, step)
    if (definition === undefined) return
    if (from !== index && messageAge.isTooOld(request.asOf, now))
      return refuse(request, { code: 'too-old', detail: 'the message was delayed for too long' }, from, step)
    const state = this.#keys.use(keyspace, key, now.monoMs)
    const held = records.read(keyspace, key)
    const promised = this.#promisedOf(state, held)
    const isCommitted = stage === 'commit' && committedBallotIn(contextOf(held)) >= ballot
    const proposal = request.proposal ?? (ballotOf(proposalIn(held)) === ballot ? proposalIn(held) : undefined)
    const isOver = ballot < promised || request.layoutNumber < membership.layout.number
    if (stage === 'commit' ? proposal === undefined && !isCommitted : isOver || isOutrun(request, held))
      return this.#decline(request, promised, from, step)
    let merged: Merged | undefined
    if (proposal !== undefined) {
      const record = stage === 'accept' ? withProposal(EMPTY_RECORD, proposal) : proposal.record
      merged = merger.merge({ keyspace, key, record, source: 'write' }, definition, now, step)
      if (merged.refusal !== undefined) return refuse(request, merged.refusal, from, step)
      state.lastLink = this.#links.add(proposal, state.lastLink, now.monoMs)
    }
    transition.agreed(step)
    if (ballot > state.promised) this.#promise(state, request, step)
    step.send(from, { kind: 'update-accepted', id, round, isCommitted: stage !== 'accept' })
    if (merged !== undefined && proposalIn(merged.held) === undefined) this.#open.delete(state)
    this.#leave(state, (bid) => bid.bidder === bidder && bid.ballot <= ballot, { endsTurn: stage !== 'accept' })
    // The storage shows the commit only after this step.
    if (state.waiting.length > 0) this.#serveWaiting(state, now, step, merged?.held)
  }

  withdraw({ keyspace, key, bidder }: WithdrawUpdate, now: Now, step: Step): void {
    const state = this.#keys.find(keyspace, key)
    if (state === undefined) return
    this.#leave(state, (bid) => bid.bidder === bidder, { endsTurn: true })
    this.#serveWaiting(state, now, step)
  }

  /** A connection was closed. */
  forget(from: Address): void {
    for (const state of this.#contended) {
      state.waiting = state.waiting.filter((other) => other.from !== from)
      if (state.holder?.from === from) state.holder = undefined
    }
  }

  /** Keys have moved here, without their links. */
  moved(): void {
    this.#hasMoved = true
  }

  /** A record with an open proposal was stored, or found on disk. */
  foundProposal(keyspace: number, key: string): void {
    const state = this.#keys.use(keyspace, key, this.#nowMs)
    state.finishAtMs = this.#nowMs + this.#parts.options.heartbeatMs
    this.#open.add(state)
  }

  tick(now: Now, step: Step): void {
    this.#observe(now)
    for (const state of this.#contended) this.#serveWaiting(state, now, step)
    for (const state of this.#open) if (now.monoMs >= state.finishAtMs) this.#reportOpen(state, step)
  }

  #observe({ monoMs }: Now): void {
    this.#nowMs = monoMs
    this.#links.start(monoMs)
    if (this.#hasMoved) this.#links.forgot(monoMs)
    this.#hasMoved = false
  }

  #reportOpen(state: KeyPromise, step: Step): void {
    const { index, definitions, records, options } = this.#parts
    const { keyspace, key } = state
    const definition = definitions.get(keyspace)
    state.finishAtMs = this.#nowMs + options.heartbeatMs
    if (definition === undefined || proposalIn(readIntact(records, keyspace, key)) === undefined)
      this.#open.delete(state)
    else step.send(index, { kind: 'stuck', id: 0, round: 0, definition, key, promised: NO_BALLOT })
  }

  #leave(
    state: KeyPromise,
    isOver: (bid: PrepareUpdate) => boolean,
    { endsTurn }: { readonly endsTurn: boolean },
  ): void {
    if (state.waiting.length > 0) state.waiting = state.waiting.filter(({ request }) => !isOver(request))
    if (endsTurn && state.holder !== undefined && isOver(state.holder.request)) state.holder = undefined
  }

  #isTurnOf(bidder: Bidder, { holder, heldUntilMs }: KeyPromise, { monoMs }: Now): boolean {
    if (monoMs < this.#parts.transition.roundsBeginAtMs) return false
    return holder === undefined || monoMs >= heldUntilMs || byTicket(bidder, holder) <= 0
  }

  /** @param stored the key's record, if this step has changed it */
  #serveWaiting(state: KeyPromise, now: Now, step: Step, stored?: StoredRecord): void {
    const [next] = state.waiting
    if (next !== undefined && this.#isTurnOf(next, state, now)) {
      state.waiting = state.waiting.slice(1)
      if (this.#admitted(next.request, next.from, step) !== undefined) this.#grant(state, next, now, step, stored)
    }
    if (state.waiting.length === 0) return void this.#contended.delete(state)
    this.#contended.add(state)
    const freeAtMs = state.holder === undefined ? now.monoMs : state.heldUntilMs
    step.wakeAt = Math.min(step.wakeAt, Math.max(freeAtMs, this.#parts.transition.roundsBeginAtMs))
  }

  /** A call whose ballot is too low keeps its turn, and comes back with a higher one. */
  #grant(state: KeyPromise, bidder: Bidder, now: Now, step: Step, stored?: StoredRecord): void {
    const { records, history } = this.#parts
    const { request, from } = bidder
    const { id, round, keyspace, key, ballot, lineageAbove: above } = request
    const isFlushed = this.#flushedBound >= counterOf(ballot) || this.#hasFlushedBound(ballot)
    const held = stored ?? records.read(keyspace, key)
    const promised = this.#promisedOf(state, held)
    const isRepeated = ballot === promised && ballot === state.promised && request.bidder === state.promisedTo
    // The call has been through its second phase with this ballot.
    if (isRepeated && committedBallotIn(contextOf(held)) >= ballot) return
    state.holder = bidder
    state.heldUntilMs = now.monoMs + Math.min(HOLD_MS_MAX, request.holdMs)
    if (ballot <= promised && !isRepeated) return this.#decline(request, promised, from, step)
    this.#promise(state, request, step)
    step.dependsOnAll ||= !isFlushed
    const record = committedOf(held)
    step.send(from, {
      kind: 'update-promised',
      id,
      round,
      digest: digestOf(record),
      record: request.digest && sizeOf(record) >= SMALL_VALUE_BYTES ? undefined : record,
      proposal: proposalIn(held),
      lineage: above === undefined ? undefined : this.#links.lineageOf(state.lastLink, { above, nowMs: now.monoMs }),
      collectedUpTo: history.newestIn(keyspace),
      lastTicket: state.waiting.at(-1)?.request.ticket ?? 0,
    })
  }

  #hasFlushedBound(ballot: number): boolean {
    this.#flushedBound = Math.max(this.#flushedBound, this.#parts.acceptorRecovery.flushedBoundIn(this.#parts.records))
    return this.#flushedBound >= counterOf(ballot)
  }

  /** The definition, if this replica has all that it has promised and accepted, and the round knows of all lost disks. */
  #admitted(request: PrepareUpdate | AcceptUpdate, from: Address, step: Step): KeyspaceDefinition | undefined {
    const { gate, acceptorRecovery } = this.#parts
    const isCommit = request.kind === 'accept-update' && request.stage === 'commit'
    const definition = isCommit ? gate.requireKeyspace(request, from, step) : gate.mayRead(request, from, step)
    if (definition === undefined) return undefined
    if (definition.conflicts !== 'siblings' || definition.type !== undefined)
      refuse(request, wrongKind(definition), from, step)
    else if (!isCommit && acceptorRecovery.isOutdated(request.recoveryEpochs)) this.#decline(request, 0, from, step)
    else return definition
    return undefined
  }

  #decline({ id, round }: PrepareUpdate | AcceptUpdate, promised: number, from: Address, step: Step): void {
    const { recoveryEpochs } = this.#parts.acceptorRecovery
    step.send(from, { kind: 'update-declined', id, round, promised, recoveryEpochs })
  }

  /** Accepting a ballot also promises it. */
  #promisedOf(state: KeyPromise, held: StoredRecord | undefined): number {
    const committed = committedBallotIn(contextOf(held))
    const floor = ballotAt(this.#parts.acceptorRecovery.forgottenUpTo)
    return Math.max(state.promised, committed, ballotOf(proposalIn(held)), floor)
  }

  #promise(state: KeyPromise, { ballot, bidder }: PrepareUpdate | AcceptUpdate, step: Step): void {
    const { acceptorRecovery } = this.#parts
    if (counterOf(ballot) > acceptorRecovery.bound)
      acceptorRecovery.promise(floorAt(counterOf(ballot + BOUND_LEAD)), step)
    state.promised = ballot
    state.promisedTo = bidder
  }
}

function isOutrun({ ifCurrent, proposal }: AcceptUpdate, held: StoredRecord | undefined): boolean {
  if (!ifCurrent || held?.kind !== 'dotted') return false
  return held.siblings.some((sibling) => !hasDot((proposal as UpdateProposal).record.context, sibling))
}

function byTicket({ request: a }: Bidder, { request: b }: Bidder): number {
  return a.ticket - b.ticket || a.bidder - b.bidder
}
