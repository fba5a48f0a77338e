/**
 * Offers a page of records to the replicas of their keys, and reports what has become of each.
 *
 * The first request to a replica has only keys and digests. The records that it asks for follow, as many at a time as its window
 * takes. Nothing is repeated here: the caller offers the records again that are not safe yet.
 */
import { append } from '../base/append.ts'
import { recordSizeBytes } from '../model/hash-tree/session-message.ts'
import { nameIn, type Membership } from '../model/membership/membership.ts'
import type { Placements } from '../model/membership/placement.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { CopyWindow, Flight } from '../peers/copy-window.ts'
import type { Offer, Offered } from '../protocol/offer-message.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { OfferReceiver } from './offer-receiver.ts'
import { fateOf, offerDigest, type Fate, type OfferReply } from './verdicts.ts'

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
  readonly windowTo: (replica: number) => CopyWindow
  /** A lower bound of the other replica's clock at `sinceMs`. */
  readonly asOf: (replica: number, sinceMs: number, nowMs: number) => number
}

/** At most `OFFERED_MAX` records of one keyspace. */
export interface OfferPage extends Pick<Offer, 'keyspace' | 'source' | 'seen'> {
  readonly records: readonly RecordWrite[]
  /** The only replica that gets the offer. By default all replicas of the keys get it. */
  readonly receiver?: number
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

interface OfferRound {
  readonly page: OfferPage
  readonly readAtMs: number
  /** By record. */
  readonly replies: readonly OfferReply[][]
  readonly done: OfferCallback
  readonly sizeBytes: number
  /** The number of its parts that have no answer yet. */
  open: number
  why: string
}

/** Records of a round, by their positions in the page, of which one replica gets the digests or the records themselves. */
interface OfferPart {
  readonly round: OfferRound
  readonly peer: number
  readonly positions: readonly number[]
  readonly hasRecords: boolean
}

/** The offers to one replica. */
interface OfferQueue {
  readonly window: CopyWindow
  readonly waiting: OfferPart[]
  /** By the id of the request. */
  readonly sent: Map<number, OfferPart & { readonly flight: Flight }>
  timeoutBeats: number
}

/** The time that a replica gets to store an offer doubles whenever it has run out, so that a slow disk succeeds in the end. */
const TIMEOUT_BEATS = { min: 2, max: 64 } as const
/** The size of an entry beside its key or record. */
const DIGEST_BYTES = 10
/** A page takes two round trips, so pages of so many windows have to be open to keep one full. */
const OPEN_WINDOWS = 2
/** Pages that the replicas already have send only digests, and let no window grow. */
const OPEN_BYTES_MIN = 2 * 1024 * 1024

export class OfferSender {
  readonly #config: OfferSenderConfig
  readonly #queues = new Map<number, OfferQueue>()
  /** The size of the pages that wait for answers. */
  #openBytes = 0
  #lastId: number

  constructor(config: OfferSenderConfig) {
    this.#config = config
    this.#lastId = (config.run % 2 ** 20) * 2 ** 32
  }

  /** Whether the links can take another page before the open ones have ended. */
  get hasRoom(): boolean {
    const windowBytes = Math.max(0, ...Array.from(this.#queues.values(), ({ window }) => window.sizeBytes))
    return this.#openBytes < OPEN_BYTES_MIN + OPEN_WINDOWS * windowBytes
  }

  /** Calls `done` once, possibly before it returns. */
  offer(page: OfferPage, done: OfferCallback, now: Now, step: Step): void {
    const { index, definitions, placements, usable } = this.#config
    const definition = definitions.get(page.keyspace)
    const placement = definition && placements.of(definition)
    const byPeer = new Map<number, number[]>()
    for (const [at, { key }] of page.records.entries()) {
      const peers = page.receiver === undefined ? placement?.listOf(key).replicas : [page.receiver]
      for (const peer of peers ?? []) append(byPeer, peer, at)
    }
    const why = definition === undefined ? 'their keyspace is not registered with the same options' : ''
    const sizeBytes = page.records.reduce((sum, write) => sum + recordSizeBytes(write), 0)
    const replies = page.records.map(() => [])
    const round = { page, readAtMs: now.monoMs, replies, done, sizeBytes, open: byPeer.size + 1, why }
    this.#openBytes += sizeBytes
    for (const [peer, positions] of byPeer) {
      const part = { round, peer, positions, hasRecords: false }
      if (peer !== index && !usable(peer, now.monoMs)) this.#abandon(part, now, step)
      else this.#ask(part, now, step)
    }
    this.#close(round, now, step)
  }

  /** Late, duplicate and unknown answers are ignored. */
  answered(answer: Offered, peer: number, now: Now, step: Step): void {
    const { id, verdicts } = answer
    const queue = this.#queues.get(peer)
    const part = queue?.sent.get(id)
    if (queue === undefined || part?.positions.length !== verdicts.length) return
    if (part.hasRecords && verdicts.includes('wanted')) return
    queue.sent.delete(id)
    queue.window.answered(part.flight, now.monoMs)
    this.#note(part, answer, now, step)
    this.#fill(queue, now, step)
    if (queue.sent.size === 0) queue.timeoutBeats = Math.max(TIMEOUT_BEATS.min, queue.timeoutBeats - 1)
  }

  tick(now: Now, step: Step): void {
    const { options, usable } = this.#config
    for (const [peer, queue] of this.#queues) {
      const { window, sent, waiting, timeoutBeats } = queue
      const [oldest] = sent.values()
      if (oldest === undefined) continue
      const { sentAtMs } = oldest.flight
      const isLate = now.monoMs >= sentAtMs + timeoutBeats * options.heartbeatMs && window.isLost(sentAtMs, now.monoMs)
      if (!isLate && usable(peer, now.monoMs)) continue
      this.#newQueue(peer).timeoutBeats = Math.min(TIMEOUT_BEATS.max, (isLate ? 2 : 1) * timeoutBeats)
      for (const part of [...sent.values(), ...waiting]) this.#abandon(part, now, step)
    }
  }

  #newQueue(peer: number): OfferQueue {
    const queue = { window: this.#config.windowTo(peer), waiting: [], sent: new Map(), timeoutBeats: TIMEOUT_BEATS.min }
    this.#queues.set(peer, queue)
    return queue
  }

  #ask(part: OfferPart, now: Now, step: Step): void {
    const { index, receiver } = this.#config
    if (part.peer === index)
      return this.#note(part, receiver.answer(this.#offerOf(part, 0), index, now, step), now, step)
    const queue = this.#queues.get(part.peer) ?? this.#newQueue(part.peer)
    // Digests go first, so that the next records are known before the link runs dry.
    queue.waiting[part.hasRecords ? 'push' : 'unshift'](part)
    this.#fill(queue, now, step)
  }

  #fill({ window, waiting, sent }: OfferQueue, { monoMs }: Now, step: Step): void {
    while (waiting.length > 0 && window.hasRoom()) {
      const whole = waiting.shift() as OfferPart
      const { round, peer, positions, hasRecords } = whole
      let [count, sizeBytes] = [0, 0]
      for (; count < positions.length; count++) {
        const write = round.page.records[positions[count] as number] as RecordWrite
        const entryBytes = DIGEST_BYTES + (hasRecords ? recordSizeBytes(write) : write.key.length)
        if (count > 0 && sizeBytes + entryBytes > window.messageBytes) break
        sizeBytes += entryBytes
      }
      if (count < positions.length) {
        round.open++
        waiting.unshift({ ...whole, positions: positions.slice(count) })
      }
      const part = { ...whole, positions: positions.slice(0, count), flight: window.sent(sizeBytes, monoMs) }
      const offer = this.#offerOf(part, this.#config.asOf(peer, round.readAtMs, monoMs))
      sent.set(offer.id, part)
      step.send(peer, offer)
    }
  }

  #offerOf({ round, positions, hasRecords }: OfferPart, asOf: number): Offer {
    const { keyspace, source, seen, records } = round.page
    const entries = positions.map((at) => {
      const { key, record } = records[at] as RecordWrite
      return { key, digest: offerDigest(record), record: hasRecords ? record : undefined }
    })
    return { kind: 'offer', id: ++this.#lastId, keyspace, source, seen, asOf, entries }
  }

  #note({ round, peer, positions }: OfferPart, { verdicts, isDurable, why }: Offered, now: Now, step: Step): void {
    const isLessDurable = round.page.isDurable && !isDurable
    const wanted: number[] = []
    if (why !== '') round.why = `${this.#nameOf(peer)} refuses them: ${why}`
    else if (isLessDurable) round.why ||= `${this.#nameOf(peer)} has them only in memory`
    verdicts.forEach((verdict, i) => {
      if (verdict === 'wanted') wanted.push(positions[i] as number)
      else round.replies[positions[i] as number]?.push({ verdict, isLessDurable })
    })
    if (wanted.length > 0) this.#ask({ round, peer, positions: wanted, hasRecords: true }, now, step)
    else this.#close(round, now, step)
  }

  #abandon({ round, peer, positions }: OfferPart, now: Now, step: Step): void {
    const reply: OfferReply = { verdict: 'refused', isLessDurable: false }
    for (const at of positions) round.replies[at]?.push(reply)
    round.why ||= `${this.#nameOf(peer)} does not respond`
    this.#close(round, now, step)
  }

  #close(round: OfferRound, now: Now, step: Step): void {
    if (--round.open > 0) return
    const { page, replies, why, done } = round
    this.#openBytes -= round.sizeBytes
    const kind = page.records[0]?.record.kind !== 'register' ? 'ap' : page.mayLackChosen ? 'register' : 'agreed'
    done({ fates: replies.map((given) => fateOf(given, kind)), why }, now, step)
  }

  #nameOf(peer: number): string {
    return `replica ${nameIn(this.#config.membership, peer)}`
  }
}
