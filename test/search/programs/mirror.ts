/** Keeps a copy of a map from its changes, as a cache would. */
import type { ReplicatedMap } from '../../../src/index.ts'
import { hasCode } from './history.ts'

export class Mirror {
  readonly entries = new Map<string, string>()
  #cursor: string | undefined
  /** The signal of the watcher that keeps the copy now. */
  #keeper: AbortSignal | undefined

  readonly #initial: boolean

  /** With `initial: false` it lists the map itself, once its watcher has begun. */
  constructor({ initial } = { initial: true }) {
    this.#initial = initial
  }

  /** Goes on from the last cursor, in place of any earlier watcher. A watcher needs a quorum to begin, and only then outlasts faults. */
  async follow(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    try {
      await this.followOnce(map, signal)
    } catch (error) {
      if (!hasCode(error, 'QUORATE_UNAVAILABLE') || this.#cursor !== undefined) throw error
      if (this.#keeper === signal) await this.follow(map, signal)
    }
  }

  /** A watcher's listing outlasts faults. Expiry is reported only for values that were, so brief ones are left out. */
  async #list(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    for await (const change of map.changes({ prefix: 'key', signal })) {
      if (change.kind === 'synced') return
      if (change.kind === 'set') this.entries.set(change.key, change.value)
    }
  }

  async followOnce(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    this.#keeper = signal
    for await (const change of map.changes({
      signal,
      initial: this.#initial,
      ...(this.#cursor !== undefined && { since: this.#cursor }),
    })) {
      if (this.#keeper !== signal) return
      if (change.kind === 'gap') this.entries.clear()
      else if (change.kind === 'set') this.entries.set(change.key, change.value)
      else if (change.kind === 'delete') this.entries.delete(change.key)
      else if (!this.#initial && this.#cursor === undefined) await this.#list(map, signal)
      this.#cursor = change.cursor
    }
  }
}
