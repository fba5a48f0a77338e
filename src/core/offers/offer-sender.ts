/**
 * Offers a page of records to the replicas of their keys, and reports what has become of each.
 *
 * The first request to a replica has only keys and digests. The records that it asks for follow, one request at a time. Nothing is
 * repeated here: the caller offers the records again that are not safe yet.
 */
import { append } from '../base/append.ts'
import { recordSizeBytes } from '../model/hash-tree/session-message.ts'
import { nameIn, type Membership } from '../model/membership/membership.ts'
import type { Placements } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Offer, Offered } from '../protocol/offer-message.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { OfferReceiver } from './offer-receiver.ts'
import { fateOf, offerDigest, type Fate, type Reply } from './verdicts.ts'

export interface OfferSenderConfig {
  readonly index: number
  /** Differs between runs of the process, so that request ids are not reused. */
  readonly run: number
  readonly membership: Membership
  readonly options: { readonly heartbeatMs: number }
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly placements: Placements
  /** The receiver of this replica. */
  readonly receiver: Pick<OfferReceiver, 'answer'>
  readonly usable: (replica: number, nowMs: number) => boolean
  readonly takesOffers: (replica: number) => boolean
  /** A lower bound of the other replica's clock at `sinceMs`. */
  readonly asOf: (replica: number, sinceMs: number, nowMs: number) => number
}

/** At most `OFFERED_MAX` records of one keyspace. */
export interface OfferPage extends Pick<Offer, 'keyspace' | 'source' | 'seen'> {
  readonly records: readonly RecordWrite[]
  /** True if the records are on a disk. */
  readonly isDurable: boolean
  /** True if the cluster may lack chosen states of these registers, as after members were given up. */
  readonly mayLackChosen: boolean
}

export interface OfferResult {
  /** One fate for each record. */
  readonly fates: readonly Fate[]
  /** One reason why a receipt is missing; empty if none is known. */
  readonly why: string
}

export type OfferCallback = (result: OfferResult, now: Now, step: Step) => void

interface Round {
  readonly page: OfferPage
  readonly readAtMs: number
  /** By record. */
  readonly replies: readonly Reply[][]
  readonly done: OfferCallback
  /** The number of replicas that have yet to answer. */
  open: number
  why: string
}

/** The part of a round that concerns one replica. Numbers are positions in the page. */
interface Exchange {
  readonly round: Round
  readonly peer: number
  /** The records of which the digest has yet to be sent, those that the replica wants, and those of the request under way. */
  readonly unasked: number[]
  readonly wanted: number[]
  asked: readonly number[]
  hasSentRecords: boolean
  endsAtMs: number
}

/** The approximate size of a request. A single record may exceed it. */
const SIZE_BYTES_MAX = 65_536
/** The time for an answer doubles whenever it has run out, so that a slow link carries a large record in the end. */
const TIMEOUT_BEATS = { min: 2, max: 64 } as const

export class OfferSender {
  readonly #config: OfferSenderConfig
  /** By the id of the request under way. */
  readonly #exchanges = new Map<number, Exchange>()
  readonly #timeoutBeats = new Map<number, number>()
  #lastId: number

  constructor(config: OfferSenderConfig) {
    this.#config = config
    this.#lastId = (config.run % 2 ** 20) * 2 ** 32
  }

  /** Calls `done` once, possibly before it returns. */
  offer(page: OfferPage, done: OfferCallback, now: Now, step: Step): void {
    const { index, definitions, placements, usable, takesOffers } = this.#config
    const definition = definitions.get(page.keyspace)
    const placement = definition && placements.of(definition)
    const byPeer = new Map<number, number[]>()
    for (const [at, { key }] of page.records.entries()) {
      for (const peer of placement?.listOf(key).replicas ?? []) append(byPeer, peer, at)
    }
    const why = definition === undefined ? 'their keyspace is not registered with the same options' : ''
    const round = { page, readAtMs: now.monoMs, replies: page.records.map(() => []), done, open: byPeer.size + 1, why }
    for (const [peer, unasked] of byPeer) {
      const exchange = { round, peer, unasked, wanted: [], asked: [], hasSentRecords: false, endsAtMs: Infinity }
      if (peer !== index && !usable(peer, now.monoMs)) this.#abandon(exchange, UNREACHABLE, now, step)
      else if (peer !== index && !takesOffers(peer)) this.#abandon(exchange, OLDER, now, step)
      else this.#ask(exchange, now, step)
    }
    this.#close(round, now, step)
  }

  /** Late, duplicate and unknown answers are ignored. */
  answered({ id, verdicts, isDurable, why }: Offered, peer: number, now: Now, step: Step): void {
    const exchange = this.#exchanges.get(id)
    if (exchange?.peer !== peer || exchange.asked.length !== verdicts.length) return
    if (exchange.hasSentRecords && verdicts.includes('wanted')) return
    const { round, asked, wanted } = exchange
    const isLessDurable = round.page.isDurable && !isDurable
    this.#exchanges.delete(id)
    if (why !== '') round.why = `${this.#nameOf(peer)} refuses them: ${why}`
    else if (isLessDurable) round.why ||= `${this.#nameOf(peer)} has them only in memory`
    verdicts.forEach((verdict, i) => {
      if (verdict === 'wanted') wanted.push(asked[i] as number)
      else round.replies[asked[i] as number]?.push({ verdict, isLessDurable })
    })
    if (exchange.unasked.length + wanted.length > 0) return this.#ask(exchange, now, step)
    this.#timeoutBeats.set(peer, Math.max(TIMEOUT_BEATS.min, this.#timeoutBeatsOf(peer) - 1))
    this.#close(round, now, step)
  }

  tick(now: Now, step: Step): void {
    for (const [id, exchange] of this.#exchanges) {
      const { peer, endsAtMs } = exchange
      const isLate = now.monoMs >= endsAtMs
      if (!isLate && this.#config.usable(peer, now.monoMs)) continue
      if (isLate) this.#timeoutBeats.set(peer, Math.min(TIMEOUT_BEATS.max, 2 * this.#timeoutBeatsOf(peer)))
      this.#exchanges.delete(id)
      this.#abandon(exchange, UNREACHABLE, now, step)
    }
  }

  #ask(exchange: Exchange, now: Now, step: Step): void {
    const { index, options, receiver, asOf } = this.#config
    const { round, peer, unasked, wanted } = exchange
    const { keyspace, source, seen, records } = round.page
    const sendsRecords = (exchange.hasSentRecords = unasked.length === 0)
    const queue = sendsRecords ? wanted : unasked
    let count = 0
    for (let sizeBytes = 0; count < queue.length; count++) {
      const write = records[queue[count] as number] as RecordWrite
      sizeBytes += sendsRecords ? recordSizeBytes(write) : write.key.length
      if (count > 0 && sizeBytes > SIZE_BYTES_MAX) break
    }
    exchange.asked = queue.splice(0, count)
    exchange.endsAtMs = now.monoMs + this.#timeoutBeatsOf(peer) * options.heartbeatMs
    const entries = exchange.asked.map((at) => {
      const { key, record } = records[at] as RecordWrite
      return { key, digest: offerDigest(record), record: sendsRecords ? record : undefined }
    })
    const id = ++this.#lastId
    const clock = peer === index ? 0 : asOf(peer, round.readAtMs, now.monoMs)
    const offer = { kind: 'offer', id, keyspace, source, seen, asOf: clock, entries } as const
    this.#exchanges.set(id, exchange)
    if (peer === index) this.answered(receiver.answer(offer, index, now, step), index, now, step)
    else step.send(peer, offer)
  }

  #abandon({ round, peer, unasked, wanted, asked }: Exchange, cause: Cause, now: Now, step: Step): void {
    const reply: Reply = { verdict: round.page.source === 'member' ? cause.verdict : 'refused', isLessDurable: false }
    for (const at of [...unasked, ...wanted, ...asked]) round.replies[at]?.push(reply)
    round.why ||= `${this.#nameOf(peer)} ${cause.text}`
    this.#close(round, now, step)
  }

  #close(round: Round, now: Now, step: Step): void {
    if (--round.open > 0) return
    const { page, replies, why, done } = round
    const kind = page.records[0]?.record.kind !== 'register' ? 'ap' : page.mayLackChosen ? 'register' : 'agreed'
    done({ fates: replies.map((given) => fateOf(given, kind)), why }, now, step)
  }

  #timeoutBeatsOf(peer: number): number {
    return this.#timeoutBeats.get(peer) ?? TIMEOUT_BEATS.min
  }

  #nameOf(peer: number): string {
    return `replica ${nameIn(this.#config.membership, peer)}`
  }
}

const UNREACHABLE = { verdict: 'refused', text: 'does not respond' } as const
const OLDER = { verdict: 'unknown', text: 'runs 0.4.0, which gives no receipts' } as const

type Cause = typeof UNREACHABLE | typeof OLDER
