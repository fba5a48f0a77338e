/** Offers the records of some keys that this replica holds to the keys' other replicas, once and page by page. */
import type { ChangeLog } from '../base/change-log.ts'
import { recordSizeBytes } from '../model/hash-tree/session-message.ts'
import type { RecordWrite } from '../model/records/record.ts'
import { readIntact, type Records } from '../model/records/storage-view.ts'
import { OFFERED_MAX } from '../protocol/offer-message.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { OfferCallback, OfferSender } from './offer-sender.ts'
import { OfferCounts } from './offer-counts.ts'

export type OfferedKey = Pick<RecordWrite, 'keyspace' | 'key'>

export interface KeyOffersConfig {
  readonly records: Records
  readonly sender: Pick<OfferSender, 'offer' | 'hasRoom'>
}

const PAGE_BYTES = 1_048_576
/** Calls get the event loop for this long between two pages. */
const PAUSE_MS = 1

export class KeyOffers {
  readonly counts: OfferCounts = new OfferCounts()
  readonly #config: KeyOffersConfig
  /** In the order of their keyspaces. Pages are taken from the end. */
  readonly #names: OfferedKey[]
  #openPages = 0

  constructor(config: KeyOffersConfig, names: readonly OfferedKey[]) {
    const distinct = new Map(names.map((name) => [`${name.keyspace}/${name.key}`, name]))
    this.#config = config
    this.#names = [...distinct.values()].toSorted((a, b) => a.keyspace - b.keyspace)
  }

  /** True once every replica that can be reached has answered. */
  get isDone(): boolean {
    return this.#names.length === 0 && this.#openPages === 0
  }

  tick(now: Now, step: Step): void {
    const { sender, records } = this.#config
    const keyspace = this.#names.at(-1)?.keyspace
    if (keyspace === undefined || !sender.hasRoom) return
    const done: OfferCallback = (result, { monoMs }, then) => {
      this.counts.add(result)
      this.#openPages--
      then.wakeAt = Math.min(then.wakeAt, monoMs)
    }
    const about = {
      keyspace,
      source: 'member',
      seen: [],
      isDurable: records.durable === true,
      mayLackChosen: false,
    } as const
    this.#openPages++
    sender.offer({ ...about, records: this.#takePage(keyspace) }, done, now, step)
    step.wakeAt = Math.min(step.wakeAt, now.monoMs + PAUSE_MS)
  }

  #takePage(keyspace: number): readonly RecordWrite[] {
    const { records } = this.#config
    const page: RecordWrite[] = []
    for (let count = 0, sizeBytes = 0; count < OFFERED_MAX && sizeBytes < PAGE_BYTES; count++) {
      if (this.#names.at(-1)?.keyspace !== keyspace || (count > 0 && records.diskReads?.isSpent === true)) break
      const { key } = this.#names.pop() as OfferedKey
      const record = readIntact(records, keyspace, key)
      if (record === undefined) continue
      page.push({ keyspace, key, record })
      sizeBytes += recordSizeBytes({ keyspace, key, record })
    }
    return page
  }
}

/** The keys that a log has noted after a position. */
export function keysSince(log: ChangeLog, position: number): OfferedKey[] {
  const names: OfferedKey[] = []
  log.eachKey(position, (keyspace, key) => names.push({ keyspace, key }) > 0)
  return names
}
