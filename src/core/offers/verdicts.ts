/** The rules of an offer: what a replica makes of an offered record, and what the sender may conclude from all answers. */
import { compareBallots } from '../base/ballot.ts'
import { newestOf } from '../model/paxos/register-state.ts'
import { covers, hasDot } from '../model/records/causal-context.ts'
import { isSameDot } from '../model/records/dotted-record.ts'
import { isNewer } from '../model/records/lww-record.ts'
import { contextOf, digestOf, versionsOf } from '../model/records/merge.ts'
import type { DottedRecord, LwwRecord, RegisterRecord, StoredRecord } from '../model/records/record.ts'
import { isGone } from '../model/records/tombstone.ts'
import type { OfferVerdict } from '../protocol/offer-message.ts'
import { digestOfTwo } from '../base/hash.ts'
import { ballotOf, isOpen, proposalIn } from '../model/records/proposal.ts'
import { highestOf } from '../model/records/rank.ts'

interface Copies<Offered = StoredRecord> {
  readonly offered: Offered
  readonly held: StoredRecord | undefined
}

/** The digest of a record in an offer. It also covers which write has each dot. */
export function offerDigest(record: StoredRecord): number {
  return versionsOf(record).reduce((digest, { op }) => digestOfTwo(digest, op), digestOf(record))
}

/**
 * Whether two histories of one replica have given the same dot to different writes, as when an older copy has served before it was
 * detected. No merge can keep both. Where that may have happened, a version also counts that seems replaced by earlier writes.
 */
export function isInConflict(
  { offered, held }: Copies,
  { mayHaveForked }: { readonly mayHaveForked: boolean },
): boolean {
  if (offered.kind !== 'dotted' || held?.kind !== 'dotted') return false
  return offered.siblings.some((sibling) => {
    const namesake = held.siblings.find((other) => isSameDot(other, sibling))
    if (namesake !== undefined) return namesake.op !== sibling.op
    if (!mayHaveForked || !hasDot(held.context, sibling)) return false
    return held.siblings.every(({ at }) => at < sibling.at) && highestOf([...held.siblings, sibling]) === sibling
  })
}

/** Whether the offered record adds nothing to the held one. */
export function isCovered({ offered, held }: Copies): boolean {
  if (offered.kind === 'register') return hasState({ offered, held })
  if (offered.kind === 'lww') return held?.kind === 'lww' && !isNewer(offered, held)
  if (held?.kind !== 'dotted' || !covers(held.context, offered.context)) return false
  if (addsProposal({ offered, held })) return false
  const shared = held.siblings.filter((sibling) => hasDot(offered.context, sibling))
  return shared.every((sibling) => offered.siblings.some((other) => isSameDot(sibling, other)))
}

function addsProposal({ offered: { proposal }, held }: Copies<DottedRecord>): boolean {
  return proposal !== undefined && isOpen(proposal, contextOf(held)) && ballotOf(proposal) > ballotOf(proposalIn(held))
}

/** After a forced recovery a higher ballot can carry an earlier state, so the ballot alone proves nothing. */
function hasState({ offered: { accepted, state }, held }: Copies<RegisterRecord>): boolean {
  if (state.revision === 0) return true
  if (held?.kind !== 'register' || compareBallots(held.accepted, accepted) < 0) return false
  return held.state.revision >= state.revision && newestOf(held.state) >= newestOf(state)
}

/**
 * Whether merging could bring back a value whose tombstone was collected.
 *
 * @param collectedUpTo the result of `CollectionHistory.collectedSince`
 */
export function mayResurrect(
  { offered, held }: Copies<DottedRecord | LwwRecord>,
  { collectedUpTo, wallMs }: { readonly collectedUpTo: number | undefined; readonly wallMs: number },
): boolean {
  if (collectedUpTo === undefined) return false
  if (offered.kind === 'lww') return offered.at <= collectedUpTo && !isGone(offered, wallMs)
  // A value that the sender has seen is still here, so the key was not collected since.
  const siblings = held?.kind === 'dotted' ? held.siblings : []
  if (siblings.some((sibling) => !isGone(sibling, wallMs) && hasDot(offered.context, sibling))) return false
  if (addsProposal({ offered, held })) return true
  return offered.siblings.some((sibling) => !isGone(sibling, wallMs) && !hasDot(contextOf(held), sibling))
}

/**
 * What has become of an offered record.
 *
 * - `safe`: every replica of its key has it, as durably as the sender. Only this allows erasing it.
 * - `placed`: the cluster has it, and some receipt is missing.
 * - `unplaced`: no replica has confirmed it, so this may be the only copy.
 * - `undecided`: no replica has it, and only an operator can say whether one should.
 * - `diverged`: the cluster has gone on without it in a way that no merge can undo.
 */
export type Fate = 'safe' | 'placed' | 'unplaced' | 'undecided' | 'diverged'

/** The answer of one replica. */
export interface OfferReply {
  readonly verdict: OfferVerdict
  /** True if the replica keeps records in memory, and the sender on a disk. */
  readonly isLessDurable: boolean
}

/**
 * `agreed`: a register whose chosen states have all been passed on, so that a state which every voting acceptor lacks was never
 * chosen, or was deleted since. `register`: any other one.
 */
export type RecordKind = 'ap' | 'register' | 'agreed'

export function fateOf(replies: readonly OfferReply[], kind: RecordKind): Fate {
  const isAgreedOn = kind === 'agreed'
  if (replies.some(({ verdict }) => verdict === 'conflict')) return 'diverged'
  if (replies.length === 0) return 'unplaced'
  if (replies.every(({ verdict }) => verdict === 'undecided')) {
    if (!isAgreedOn) return kind === 'ap' ? 'undecided' : 'diverged'
    return replies.some(({ isLessDurable }) => isLessDurable) ? 'placed' : 'safe'
  }
  if (replies.every(({ verdict, isLessDurable }) => verdict === 'deleted' || (verdict === 'stored' && !isLessDurable)))
    return 'safe'
  const lacks = ({ verdict }: OfferReply): boolean => verdict === 'refused' || (verdict === 'undecided' && !isAgreedOn)
  return replies.every(lacks) ? 'unplaced' : 'placed'
}
