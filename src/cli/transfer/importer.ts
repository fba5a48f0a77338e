/**
 * Writes entries of a file in batches, many at a time.
 *
 * Each entry replaces what its key has, so entries that are written twice are the same as once: a failed or killed import
 * can simply be repeated.
 */
import type { Level } from '../../core/model/quorum/level.ts'
import type { ApKeyspace } from '../../api/keyspaces/ap-keyspace.ts'
import type { PutOptions } from '../../api/calls/call-options.ts'
import type { MapSetOptions, ReplicatedMap } from '../../api/maps/map.ts'
import { Batches } from './batches.ts'
import type { Incoming, IncomingVersion } from './incoming.ts'

/** What the importer needs of a map. */
export type Writable = Pick<ReplicatedMap, 'has' | 'set'>

export interface Target {
  readonly map: Writable
  /** For siblings. Rejects in a keyspace that has none. */
  readonly siblings: () => Promise<ApKeyspace>
  readonly level: Level | undefined
}

export class Importer {
  readonly #target: Target
  readonly #batches = new Batches<Incoming>(async (entry) => {
    if (await this.#write(entry)) this.written++
    else this.expired++
  })
  #isOpen = false
  /** Entries that are stored. */
  written = 0
  /** Entries whose time was over before they were written. */
  expired = 0

  constructor(target: Target) {
    this.#target = target
  }

  async add(entries: readonly Incoming[]): Promise<void> {
    const [first] = entries
    if (!this.#isOpen && first !== undefined) {
      // Opens the keyspace. Otherwise the time that it takes would be added to the life of the first values.
      await this.#target.map.has(first.key).catch(() => {})
      this.#isOpen = true
    }
    await this.#batches.add(entries)
  }

  /** Writes what was added. Throws the error of the first entry that could not be written, with its line. */
  flush(): Promise<void> {
    return this.#batches.flush()
  }

  /** Whether anything was written. */
  async #write({ key, versions }: Incoming): Promise<boolean> {
    const nowMs = Date.now()
    const live = versions.filter(({ expiresAtMs = Infinity }) => expiresAtMs > nowMs)
    const [only, ...more] = live
    if (only === undefined || live.every(({ value }) => value === undefined)) return false
    if (more.length > 0) await this.#writeSiblings(key, live)
    else await this.#target.map.set(key, only.value, { ...this.#level(), ...lifeOf(only, nowMs) })
    return true
  }

  /** All with the context of one read: each replaces what was there, and none of them replaces another. */
  async #writeSiblings(key: string, versions: readonly IncomingVersion[]): Promise<void> {
    const keyspace = await this.#target.siblings()
    const { context } = await keyspace.get(key)
    for (const version of versions) {
      const options: PutOptions = { ...this.#level(), context }
      if (version.value === undefined) await keyspace.delete(key, options)
      else await keyspace.put(key, version.value, { ...options, ...lifeOf(version, Date.now()) })
    }
  }

  #level(): Pick<PutOptions, 'level'> {
    const { level } = this.#target
    return level === undefined ? {} : { level }
  }
}

function lifeOf({ expiresAtMs }: IncomingVersion, nowMs: number): Pick<MapSetOptions, 'ttlMs'> {
  return expiresAtMs === undefined ? {} : { ttlMs: Math.max(1, expiresAtMs - nowMs) }
}
