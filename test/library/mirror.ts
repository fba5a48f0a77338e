/** Keeps a copy of a map from its changes, as a cache would. */
import type { ReplicatedMap } from '../../src/index.ts'
import { hasCode } from './history.ts'

export class Mirror {
  readonly entries = new Map<string, string>()
  #cursor: string | undefined
  /** The signal of the watcher that keeps the copy now. */
  #keeper: AbortSignal | undefined

  /** Goes on from the last cursor, in place of any earlier watcher. A watcher needs a quorum to begin, and only then outlasts faults. */
  async follow(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    try {
      await this.followOnce(map, signal)
    } catch (error) {
      if (!hasCode(error, 'QUORATE_UNAVAILABLE') || this.#cursor !== undefined) throw error
      if (this.#keeper === signal) await this.follow(map, signal)
    }
  }

  async followOnce(map: ReplicatedMap<string>, signal: AbortSignal): Promise<void> {
    this.#keeper = signal
    for await (const change of map.changes({ signal, ...(this.#cursor !== undefined && { since: this.#cursor }) })) {
      if (this.#keeper !== signal) return
      if (change.kind === 'gap') this.entries.clear()
      else if (change.kind === 'set') this.entries.set(change.key, change.value)
      else if (change.kind === 'delete') this.entries.delete(change.key)
      this.#cursor = change.cursor
    }
  }
}
