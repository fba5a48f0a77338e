/** Reads one copy of a replica's data that was set aside, and remembers for each of its pages what has become of the records. */
import { compareKeys } from '../../core/base/key-order.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { provenanceOf, type EarlierPage, type FormerReplica, type Provenance } from '../../core/offers/earlier-data.ts'
import type { OfferResult } from '../../core/offers/offer-sender.ts'
import { OfferCounts } from '../../core/offers/offer-counts.ts'
import { OFFERED_MAX } from '../../core/protocol/offer-message.ts'
import type { Registered } from '../../core/registry/registered-keyspaces.ts'
import type { Disk, Storage, StoragePage } from '../../runtime/storage/storage.ts'
import { OWN_KEYSPACE } from '../../core/model/records/own-records.ts'
import { nextTurn } from '../../runtime/system/timers.ts'

const PAGE_BYTES = 1_048_576

interface Page {
  readonly registered: Registered
  readonly after: string
  counts: OfferCounts
}

/** A directory, or the storage of a replica in memory. */
type Location = { readonly disk: Disk; readonly directory: string } | { readonly memory: Storage }

export class EarlierCopy {
  /** Set once the records were counted. */
  provenance: Provenance | undefined
  /** The sum of all pages. A record that was not offered yet counts as unplaced. */
  counts: OfferCounts = new OfferCounts()
  /** The keyspaces of which only this copy may have records, by fingerprint. */
  unique: ReadonlyMap<number, KeyspaceDefinition> = new Map()
  readonly #location: Location
  #pages: readonly Page[] = []

  constructor(location: Location) {
    this.#location = location
  }

  /** Empty for a copy in memory. */
  get directory(): string {
    return 'directory' in this.#location ? this.#location.directory : ''
  }

  /** False once an operator has deleted the directory. */
  get exists(): boolean {
    return 'memory' in this.#location || this.#location.disk.has(this.directory)
  }

  /** The fingerprints of the keyspaces with records that some replica lacks and could still take. */
  get undelivered(): ReadonlySet<number> {
    const pages = this.#pages.filter(({ counts }) => counts.left > counts.diverged)
    return new Set(pages.map(({ registered }) => definitionFingerprint(registered.definition)))
  }

  /** Counts the records. `pause` is awaited before each page, and can throw. */
  count(formerOf: (incarnation: number) => FormerReplica | undefined, pause: () => Promise<void>): Promise<void> {
    return this.#reading(async (storage) => {
      const { replicaId, incarnation } = storage.identity
      const { entries: own } = await storage.scan({
        keyspace: OWN_KEYSPACE,
        prefix: '',
        after: '',
        limit: 2 ** 30,
        sizeBytesMax: Infinity,
      })
      const provenance = provenanceOf(own, { replicaId, incarnation, former: formerOf(incarnation) })
      const pages: Page[] = []
      for (const registered of provenance.keyspaces) {
        for (let after = '', isDone = false; !isDone;) {
          await pause()
          const { entries, damaged = [], done } = await read(storage, { registered, after })
          pages.push({
            registered,
            after,
            counts: Object.assign(new OfferCounts(), { unplaced: entries.length, damaged: damaged.length }),
          })
          after = [entries.at(-1)?.key ?? after, ...damaged].toSorted(compareKeys).at(-1) as string
          isDone = done
        }
      }
      this.#pages = pages
      this.provenance = provenance
    })
  }

  /** Offers the pages with records that wait for a receipt, and on an operator's order also those with undecided ones. */
  offer(
    send: (page: EarlierPage) => Promise<OfferResult>,
    { isOrdered, hasRoom }: { readonly isOrdered: boolean; readonly hasRoom: () => boolean },
  ): Promise<void> {
    return this.#reading(async (storage) => {
      const about = { provenance: this.provenance as Provenance, isDurable: storage.durable, isOrdered }
      const open: Promise<unknown>[] = []
      for (const page of this.#pages.filter(({ counts }) => (isOrdered ? counts.left : counts.waiting) > 0)) {
        const { entries: records, damaged = [] } = await read(storage, page)
        const counts = Object.assign(new OfferCounts(), { damaged: damaged.length })
        const offered = send({ ...about, registered: page.registered, records }).then((result) => {
          counts.add(result)
          return (page.counts = counts)
        })
        open.push(offered)
        // Calls get the event loop between two pages. An offer that fails at once ends the pass.
        await Promise.race([offered.then(() => nextTurn()), nextTurn()])
        while (open.length > 0 && !hasRoom()) await open.shift()
      }
      await Promise.all(open)
    })
  }

  erase(): Promise<void> {
    return 'memory' in this.#location ? this.#location.memory.close() : this.#location.disk.erase(this.directory)
  }

  /** A directory is open only while it is read, so that `quorate recover` can read it too. */
  async #reading(work: (storage: Storage) => Promise<void>): Promise<void> {
    const location = this.#location
    const storage = 'memory' in location ? location.memory : await location.disk.inspect(location.directory)
    try {
      await work(storage)
    } finally {
      const unique = this.#pages.flatMap(({ registered, counts }) =>
        counts.missing > 0 ? [registered.definition] : [],
      )
      this.unique = new Map(unique.map((definition) => [definitionFingerprint(definition), definition]))
      this.counts = OfferCounts.sum(this.#pages.map(({ counts }) => counts))
      if (storage.durable) await storage.close()
    }
  }
}

function read(storage: Storage, { registered, after }: Omit<Page, 'counts'>): Promise<StoragePage> {
  const keyspace = definitionFingerprint(registered.definition)
  return storage.scan({ keyspace, prefix: '', after, limit: OFFERED_MAX, sizeBytesMax: PAGE_BYTES, skipsDamaged: true })
}
