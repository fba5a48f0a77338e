/**
 * Counts the records of the local replica when somebody asks, so that calls pay nothing for it.
 *
 * A count reads one short page in each turn of the event loop, and one keyspace at a time. It keeps a few numbers and the largest
 * keys of each keyspace.
 */
import { compareKeys } from '../../core/base/key-order.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { RecordTally } from '../../core/reports/record-tally.ts'
import { inBackground } from '../../runtime/async-context.ts'
import type { Engine } from '../../runtime/engine.ts'
import type { Storage } from '../../runtime/storage/storage.ts'
import type { RecordIndex } from '../../core/model/hash-tree/record-lookup.ts'
import { recordSizeBytes } from '../../core/model/hash-tree/session-message.ts'
import { PARTITIONS } from '../../core/model/membership/placement.ts'
import type { RecordWrite } from '../../core/model/records/record.ts'
import { nextTurn, performance } from '../../runtime/system/timers.ts'

const PAGE = { prefix: '', limit: 256, sizeBytesMax: 262_144, skipsDamaged: true } as const
/** The hash positions in a partition. */
const POSITIONS = 2 ** 32
/** Counts for metrics pause for this many times their own duration, and at least for this time. */
const PAUSE_FACTOR = 200
const PAUSE_MS_MIN = 30_000

export class KeyCensus {
  /** The records that were read since the process started. */
  progress = 0
  readonly #engine: Engine
  readonly #membership: Membership
  /** The last complete counts, by the fingerprint of their keyspace. */
  readonly #tallies = new Map<number, RecordTally>()
  /** The counts that run or wait for their turn. */
  readonly #pending = new Map<number, Promise<void>>()
  #queue: Promise<void> = Promise.resolve()
  #refreshAtMs = -Infinity

  constructor(engine: Engine, membership: Membership) {
    this.#engine = engine
    this.#membership = membership
  }

  /** The keyspaces that are registered at the local replica. */
  get definitions(): readonly KeyspaceDefinition[] {
    return this.#engine.refusals.local?.replica.keyspaces().map(({ definition }) => definition) ?? []
  }

  /** The last counts of these keyspaces, without those that have none. */
  tallies(definitions: readonly KeyspaceDefinition[]): readonly RecordTally[] {
    return definitions.flatMap((definition) => this.#tallies.get(definitionFingerprint(definition)) ?? [])
  }

  /** Counts these keyspaces anew, or joins the counts that are under way. A keyspace that cannot be read has no count afterwards. */
  async count(definitions: readonly KeyspaceDefinition[]): Promise<void> {
    const registered = new Set(this.definitions.map(definitionFingerprint))
    for (const keyspace of this.#tallies.keys()) if (!registered.has(keyspace)) this.#tallies.delete(keyspace)
    await Promise.all(inBackground(() => definitions.map((one) => this.#enqueue(one)), this.#engine.system))
  }

  /** Counts all keyspaces if the pause after the last such count is over. */
  async refresh(): Promise<void> {
    const beganAtMs = performance.now()
    if (beganAtMs < this.#refreshAtMs || this.definitions.length === 0) return
    this.#refreshAtMs = Infinity
    await this.count(this.definitions)
    const nowMs = performance.now()
    this.#refreshAtMs = nowMs + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (nowMs - beganAtMs))
  }

  #enqueue(definition: KeyspaceDefinition): Promise<void> {
    const keyspace = definitionFingerprint(definition)
    const known = this.#pending.get(keyspace)
    if (known !== undefined) return known
    const count = async (): Promise<void> => {
      const { local } = this.#engine.refusals
      // The storage fails a scan when it closes.
      const tally = local && (await this.#walk(definition, local.storage).catch(() => undefined))
      if (tally === undefined) this.#tallies.delete(keyspace)
      else this.#tallies.set(keyspace, tally)
      this.#pending.delete(keyspace)
    }
    this.#queue = this.#queue.then(count)
    this.#pending.set(keyspace, this.#queue)
    return this.#queue
  }

  async #walk(definition: KeyspaceDefinition, storage: Storage): Promise<RecordTally | undefined> {
    const tally = new RecordTally(definition, this.#membership.layout, this.#engine.refusals.localIndex)
    const keyspace = definitionFingerprint(definition)
    const index = storage.indexOver?.([keyspace])
    await nextTurn()
    for await (const entries of index === undefined ? pagesByKey(storage, keyspace) : pagesByPosition(index)) {
      tally.add(entries, Date.now())
      this.progress += entries.length
      await nextTurn()
      if (this.#engine.isStopped) return undefined
    }
    return tally
  }
}

async function* pagesByKey(storage: Storage, keyspace: number): AsyncGenerator<readonly RecordWrite[]> {
  for (let after = ''; ;) {
    const { entries, damaged = [], done } = await storage.scan({ ...PAGE, keyspace, after })
    yield entries
    if (done) return
    for (const last of [entries.at(-1)?.key, damaged.at(-1)])
      if (last !== undefined && compareKeys(last, after) > 0) after = last
  }
}

/** The index may read a whole range before it visits the first record, so the ranges are kept about as long as a page. */
function* pagesByPosition(index: RecordIndex): Generator<readonly RecordWrite[]> {
  let page: RecordWrite[] = []
  let sizeBytes = 0
  let width = POSITIONS / 256
  const isFull = (): boolean => page.length >= PAGE.limit || sizeBytes > PAGE.sizeBytesMax
  for (let partition = 0; partition < PARTITIONS; partition++) {
    for (let from = 0; from < POSITIONS;) {
      const range = { partition, from, to: Math.min(POSITIONS, from + width) }
      const before = page.length
      let last = -1
      from = range.to
      index.walk(0, range, (position, write) => {
        // The records of one position stay on one page.
        if (isFull() && position !== last) {
          from = position
          return false
        }
        last = position
        sizeBytes += recordSizeBytes(write)
        page.push(write)
        return true
      })
      if (from < range.to && before === 0) width = Math.ceil(width / 2)
      else if (from === range.to && page.length - before < PAGE.limit / 4) width = Math.min(POSITIONS, 2 * width)
      if (!isFull()) continue
      yield page
      page = []
      sizeBytes = 0
    }
  }
  yield page
}
