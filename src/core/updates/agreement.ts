/**
 * Decides the rounds of one write, from its first read until it is chosen or certain never to be. The caller takes each step, and
 * passes its result back (api/maps/agreed-update.ts).
 *
 * A function only ever gets a value that a write quorum has committed, so an open proposal is finished first. A proposal that was
 * preempted may still be chosen. So the function runs again only once the lineage shows that another result has taken its place.
 */
import type { GetResult } from '../ap/get-plan.ts'
import type { PutResult } from '../ap/put-plan.ts'
import { contextOf, digestOf, versionsOf } from '../model/records/merge.ts'
import type { CausalContext } from '../model/records/causal-context.ts'
import { committedBallotIn, isUpdateActor, resultOf, withBallot } from '../model/records/proposal.ts'
import { highestOf, highestRank, rankOfAbsent, type RequiredRank } from '../model/records/rank.ts'
import type { Quorum } from '../model/quorum/quorum.ts'
import type { Proposing, Bid, UpdateRound } from '../requests/update-round.ts'
import { linksIn, searchLineage } from './lineage.ts'

export type PreparedRead = GetResult & { readonly round: UpdateRound }

export interface ProposeStep extends Proposing {
  /** `finish` proposes what another round has left open. */
  readonly kind: 'propose' | 'finish'
  readonly context: CausalContext
  readonly placement: RequiredRank | undefined
}

export type AgreementStep =
  | { readonly kind: 'prepare' }
  | ProposeStep
  /** The caller computes its value from this, and goes on with `write`. */
  | { readonly kind: 'read'; readonly basis: PreparedRead }
  | { readonly kind: 'done'; readonly result: PutResult }
  /** Another write has come first, and this one will never take effect. */
  | { readonly kind: 'superseded' }
  /** The replicas can no longer tell whether it has taken effect. */
  | { readonly kind: 'unknown' }

/** The first copy of a set that has to be written again. An update may have read it, and a plain second copy would undo that. */
export interface FirstCopy {
  readonly op: number
  /** Its timestamp and its context, as far as the caller knows them. */
  readonly at?: number | undefined
  readonly context?: CausalContext | undefined
  /** The quorum of a round, and the time since the set has begun. */
  readonly quorum: () => Quorum
  readonly elapsedMs: () => number
}

const PREPARE: AgreementStep = { kind: 'prepare' }
const SUPERSEDED: AgreementStep = { kind: 'superseded' }
const UNKNOWN: AgreementStep = { kind: 'unknown' }

export class Agreement {
  readonly #bid: Bid
  readonly #firstCopy: FirstCopy | undefined
  /** The read on which the value builds. */
  #basis: PreparedRead | undefined
  /** The rounds in which the value was proposed without an answer, oldest first. */
  #doubts: readonly UpdateRound[] = []

  constructor(bid: Bid, firstCopy?: FirstCopy) {
    this.#bid = bid
    this.#firstCopy = firstCopy
  }

  /** Whether a proposal of its value may be chosen, or may have been. */
  get isInDoubt(): boolean {
    return this.#doubts.length > 0
  }

  begin(): AgreementStep {
    this.#basis = undefined
    this.#doubts = []
    this.#bid.lineageAbove = this.#firstCopy && 0
    return PREPARE
  }

  /** Takes the result of a `prepare`; `undefined` if it was preempted. */
  prepared(found: PreparedRead | undefined): AgreementStep {
    if (found === undefined || found.isOutrun === true) return PREPARE
    const finishing = finishingOf(found)
    if (finishing !== undefined) return finishing
    const basis = this.#basis
    if (basis === undefined) return this.#read(found)
    if (!this.isInDoubt)
      return digestOf(found.record) === digestOf(basis.record) ? this.#propose(found.round) : this.#superseded(found)
    return headOf(found) === headOf(basis) && !this.#mayBeCollected(found)
      ? this.#propose(found.round)
      : this.#resolveDoubts(found)
  }

  /** The value is computed. @param workMs how long that has taken */
  write(workMs: number): AgreementStep {
    this.#bid.workMs = workMs
    return this.#propose((this.#basis as PreparedRead).round)
  }

  /** Takes the result of a `propose` or `finish`; `undefined` if it was preempted. */
  proposed({ kind, round }: ProposeStep, result: PutResult | undefined): AgreementStep {
    if (kind === 'finish') {
      const isOwn = round.proposal !== undefined && this.#isOwn(resultOf(round.proposal).counter)
      return result !== undefined && isOwn ? { kind: 'done', result } : PREPARE
    }
    if (result !== undefined) return { kind: 'done', result }
    if (round.mayBeAccepted) {
      this.#doubts = [...this.#doubts, round]
      this.#bid.lineageAbove ??= round.ballot - 1
    }
    // A quick function can run again. A slow one keeps its result if nothing but a promise has come between.
    const isQuick = this.#bid.workMs <= (this.#basis as PreparedRead).receipt.ms + 1
    if (this.isInDoubt || !isQuick) return PREPARE
    return this.#firstCopy === undefined ? SUPERSEDED : this.begin()
  }

  #read(found: PreparedRead): AgreementStep {
    this.#basis = found
    if (this.#firstCopy === undefined) return { kind: 'read', basis: found }
    const verdict = wasRead(this.#firstCopy, found)
    if (verdict === 'absent') return this.#propose(found.round)
    return verdict === 'found' ? appliedIn(found) : UNKNOWN
  }

  /** A set needs no new value, so it goes on from this read. */
  #superseded(found: PreparedRead): AgreementStep {
    this.#doubts = []
    return this.#firstCopy === undefined ? SUPERSEDED : this.#read(found)
  }

  #propose(round: UpdateRound): ProposeStep {
    const basis = this.#basis as PreparedRead
    const versions = versionsOf(basis.record)
    const rank = versions.length > 0 ? highestRank(versions) : rankOfAbsent(basis.round.collectedUpTo)
    const isUpdate = this.#firstCopy === undefined
    return {
      kind: 'propose',
      round,
      base: headOf(basis),
      readOp: isUpdate ? (highestOf(versions)?.op ?? 0) : 0,
      ifCurrent: isUpdate && !this.isInDoubt,
      context: contextOf(basis.record),
      placement: { kind: isUpdate ? 'update' : 'above', rank },
    }
  }

  /** A later ballot is committed, so each proposal in doubt is part of its lineage, or never will be. */
  #resolveDoubts(found: PreparedRead): AgreementStep {
    const { record, round } = found
    const head = headOf(found)
    const siblings = record?.kind === 'dotted' ? record.siblings : []
    if (siblings.some(({ actor, counter }) => isUpdateActor(actor) && this.#isOwn(counter))) return appliedIn(found)
    const above = (this.#doubts[0] as UpdateRound).ballot - 1
    const verdict = searchLineage(linksIn(round.lineages ?? []), { head, above }, ({ origin }) => this.#isOwn(origin))
    if (verdict === 'found') return appliedIn(found)
    const isEnded = head >= (this.#doubts.at(-1) as UpdateRound).ballot && !this.#mayBeCollected(found)
    return verdict === 'absent' && isEnded ? this.#superseded(found) : UNKNOWN
  }

  /** Whether a proposal in doubt can have been committed and deleted, and its tombstone collected. */
  #mayBeCollected({ round: { collectedUpTo } }: PreparedRead): boolean {
    const { proposal, collectedUpTo: before } = this.#doubts[0] as UpdateRound
    return collectedUpTo > before && proposal !== undefined && collectedUpTo >= resultOf(proposal).at
  }

  #isOwn(origin: number): boolean {
    return this.#doubts.some(({ ballot }) => ballot === origin)
  }
}

/** The step that finishes the proposal which a round has found open, if there is one. */
export function finishingOf({ round, record }: PreparedRead): ProposeStep | undefined {
  const open = round.openBeside(record)
  if (open === undefined) return undefined
  round.proposal = withBallot(open, round.ballot)
  const { base, readOp } = open
  return { kind: 'finish', round, base, readOp, ifCurrent: false, context: open.record.context, placement: undefined }
}

/** Whether an update has read the first copy of a set. If none has, none can once the second copy is chosen. */
function wasRead(copy: FirstCopy, found: PreparedRead): ReturnType<typeof searchLineage> {
  const { record, round } = found
  const { op, at = 0, context } = copy
  const versions = versionsOf(record)
  // An update ranks above what it has read, and so does all that replaces it.
  if (highestRank(versions).at < at || highestOf(versions)?.op === op) return 'absent'
  const lineages = round.lineages ?? []
  const range = { head: headOf(found), above: context === undefined ? 0 : committedBallotIn(context) }
  const verdict = searchLineage(linksIn(lineages), range, ({ readOp }) => readOp === op)
  if (verdict !== 'gap') return verdict
  const elapsedMs = copy.elapsedMs()
  const complete = lineages.reduce((all, one, position) => {
    return one !== undefined && one.completeMs > elapsedMs ? all | (1 << position) : all
  }, 0)
  // The missing link is older than the set.
  return copy.quorum().met(complete) ? 'absent' : 'gap'
}

function headOf({ record }: PreparedRead): number {
  return committedBallotIn(contextOf(record))
}

/** The result of a write that a later read has found to be applied. */
function appliedIn({ record, receipt }: PreparedRead): AgreementStep {
  return { kind: 'done', result: { kind: 'put', context: contextOf(record), receipt } }
}
