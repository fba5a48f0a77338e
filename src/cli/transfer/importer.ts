/** Writes a file's entries in batches. Each replaces its key's value, so an interrupted import can be repeated. */
import { readLevelOf, type Level } from '../../core/model/quorum/level.ts'
import type { ApKeyspace } from '../../api/keyspaces/ap-keyspace.ts'
import { atLevel, type PutOptions } from '../../api/calls/call-options.ts'
import type { MapSetOptions, ReplicatedMap } from '../../api/maps/map.ts'
import { Batches } from './batches.ts'
import type { Incoming, IncomingVersion } from './incoming.ts'
import { SeenKeys } from './seen-keys.ts'

type Entry = Incoming & { readonly replaces?: true }

export interface Writable extends Pick<ReplicatedMap, 'has' | 'set' | 'delete'> {
  /** Whether a write has failed that may still take effect, and would then add to that of another import. */
  readonly mayCountTwice?: () => boolean
}

export interface Target {
  readonly map: Writable
  /** Resolves to `undefined` for a keyspace that keeps one value for each key. */
  readonly siblings: () => Promise<ApKeyspace | undefined>
  /** Told of each entry of whose siblings only the highest was written. */
  readonly chose: (line: number) => void
  /** Told of each entry that has the key of an earlier one. */
  readonly repeated: (line: number) => void
  readonly level: Level | undefined
}

export class Importer {
  readonly #target: Target
  readonly #seen = new SeenKeys()
  readonly #batches = new Batches<Entry>(async (entry) => {
    if (await this.#write(entry)) this.written++
    else this.expired++
  })
  /** Whether an entry was handed over, and so may be written. */
  hasBegun = false
  written = 0
  /** Entries that had expired before they were written. */
  expired = 0

  constructor(target: Target) {
    this.#target = target
  }

  async add(entries: readonly Incoming[]): Promise<void> {
    const [first] = entries
    if (!this.hasBegun && first !== undefined) {
      // Opens the keyspace first, since that time would otherwise extend the TTL of the first values.
      await this.#target.map.has(first.key).catch(() => {})
      this.hasBegun = true
    }
    await this.#batches.add(entries.map((entry) => (this.#seen.add(entry.key) ? entry : this.#repeated(entry))))
  }

  #repeated(entry: Incoming): Entry {
    this.#target.repeated(entry.line)
    return { ...entry, replaces: true }
  }

  flush(): Promise<void> {
    return this.#batches.flush()
  }

  /** Whether a value was written. */
  async #write({ key, line, versions, replaces }: Entry): Promise<boolean> {
    const { map, siblings, chose } = this.#target
    const nowMs = Date.now()
    const isLive = ({ expiresAtMs = Infinity }: IncomingVersion): boolean => expiresAtMs > nowMs
    // The highest version hides the others, also once it has expired.
    const last = versions.at(-1) as IncomingVersion
    const highest = isLive(last) ? last : { value: undefined }
    const kept = [...versions.slice(0, -1).filter(isLive), highest]
    if (kept.every(({ value }) => value === undefined)) {
      if (replaces) await map.delete(key, this.#level())
      return false
    }
    const keyspace = kept.length > 1 ? await siblings() : undefined
    if (keyspace !== undefined) await this.#writeSiblings(keyspace, key, kept)
    else if (highest.value === undefined) await map.delete(key, this.#level())
    else await map.set(key, highest.value, { ...this.#level(), ...ttlOf(highest, nowMs) })
    if (keyspace === undefined && kept.length > 1) chose(line)
    return true
  }

  /** All use the context of one read, so each replaces the stored versions and none replaces another. */
  async #writeSiblings(keyspace: ApKeyspace, key: string, versions: readonly IncomingVersion[]): Promise<void> {
    const { context } = await keyspace.get(key, atLevel(readLevelOf(this.#target.level)))
    for (const version of versions) {
      const options: PutOptions = { ...this.#level(), context }
      if (version.value === undefined) await keyspace.delete(key, options)
      else await keyspace.put(key, version.value, { ...options, ...ttlOf(version, Date.now()) })
    }
  }

  #level(): Pick<PutOptions, 'level'> {
    const { level } = this.#target
    return level === undefined ? {} : { level }
  }
}

function ttlOf({ expiresAtMs }: IncomingVersion, nowMs: number): Pick<MapSetOptions, 'ttlMs'> {
  return expiresAtMs === undefined ? {} : { ttlMs: Math.max(1, expiresAtMs - nowMs) }
}
