/** Answers offers. The receiver keeps no state, so a repeated offer gets the same receipts. */
import type { RecordMerger } from '../ap/record-merger.ts'
import { QuorateError } from '../base/errors.ts'
import { isIn } from '../model/membership/member-set.ts'
import { partitionOf, type Placements } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Records } from '../model/records/storage-view.ts'
import type { Offer, Offered, OfferEntry, OfferVerdict } from '../protocol/offer-message.ts'
import { refusalText } from '../protocol/refusal.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { CollectionHistory } from '../tombstones/collection-history.ts'
import type { MessageAge } from '../tombstones/message-age.ts'
import { isCovered, isInConflict, mayResurrect, offerDigest } from './verdicts.ts'
import { belowLaterWrites } from '../model/records/returning.ts'
import { isDead } from '../model/records/tombstone.ts'
import { DISTRUST_TEXT, type ReplicaStanding } from '../recovery/standing.ts'

export interface OfferReceiverConfig {
  readonly index: number
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly placements: Placements
  readonly records: Records
  readonly merger: Pick<RecordMerger, 'mergeOffered'>
  readonly history: Pick<CollectionHistory, 'collectedSince'>
  readonly standing: Pick<ReplicaStanding, 'distrust' | 'mayTakeOffers' | 'mayVote'>
  readonly messageAge: Pick<MessageAge, 'isTooOld'>
}

type Judged = Exclude<OfferVerdict, 'refused'> | { readonly why: string }

export class OfferReceiver {
  readonly #config: OfferReceiverConfig

  constructor(config: OfferReceiverConfig) {
    this.#config = config
  }

  /** The caller sends the answer only after all writes so far are durable. */
  answer(offer: Offer, sender: number, now: Now, step: Step): Offered {
    const closed = this.#whyNot(offer, sender, now)
    const judged = offer.entries.map((entry): Judged => {
      if (closed !== undefined) return { why: closed }
      try {
        return this.#judge(offer, entry, now, step)
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error
        return { why: 'its own record is damaged' }
      }
    })
    return {
      kind: 'offered',
      id: offer.id,
      isDurable: this.#config.records.durable === true,
      verdicts: judged.map((one) => (typeof one === 'string' ? one : 'refused')),
      why: judged.find((one) => typeof one !== 'string')?.why ?? '',
    }
  }

  #whyNot({ keyspace, asOf, entries }: Offer, sender: number, now: Now): string | undefined {
    const { index, standing, definitions, messageAge } = this.#config
    if (!standing.mayTakeOffers)
      return standing.distrust === undefined ? 'it has just started' : DISTRUST_TEXT[standing.distrust]
    if (!definitions.has(keyspace)) return 'it does not know the keyspace'
    // A second merge of one key in the same step would not see the first.
    if (new Set(entries.map(({ key }) => key)).size < entries.length) return 'a key was offered twice'
    return sender !== index && messageAge.isTooOld(asOf, now) ? 'the offer was delayed for too long' : undefined
  }

  #judge(
    { keyspace, source, seen }: Offer,
    { key, digest, record: offered }: OfferEntry,
    now: Now,
    step: Step,
  ): Judged {
    const { index, definitions, placements, records, standing, history, merger } = this.#config
    const definition = definitions.get(keyspace) as KeyspaceDefinition
    // Two former replicas must not erase a record on each other's word.
    if (!isIn(placements.of(definition).holdersOf(partitionOf(key)), index)) return { why: 'the key has moved' }
    const held = records.read(keyspace, key)
    if (offered === undefined) return held !== undefined && offerDigest(held) === digest ? 'stored' : 'wanted'
    if (isInConflict({ offered, held }, { mayHaveForked: source === 'probe' })) return 'conflict'
    if (isCovered({ offered, held })) return held !== undefined && isDead(held, now.wallMs) ? 'deleted' : 'stored'
    if (source === 'probe') return 'undecided'
    if (offered.kind === 'register') {
      // Only Paxos changes the state of an acceptor that votes.
      if (standing.mayVote(definition)) return 'undecided'
      if (source !== 'operator') return { why: `it does not vote in keyspace ${definition.name}` }
    } else if (source === 'set-aside') {
      const collectedUpTo = history.collectedSince(keyspace, seen)
      if (mayResurrect({ offered, held }, { collectedUpTo, wallMs: now.wallMs })) return 'undecided'
    }
    const { length } = step.writes
    const record = source === 'member' ? offered : belowLaterWrites({ returning: offered, held })
    const refusal = merger.mergeOffered({ keyspace, key, record, source: 'transfer' }, now, step)
    if (refusal !== undefined) return { why: refusalText(refusal) }
    return step.writes.length > length ? 'stored' : 'undecided'
  }
}
