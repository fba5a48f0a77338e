/**
 * Finishes changes of a keyspace's options whose process has stopped half-way.
 *
 * Until then calls need the quorums from before and the new ones, which can be more replicas than either. A node takes a change
 * for left behind if it has made no step for some time, the first member soonest. If it is still being made after all, both go
 * on with the same steps.
 */
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { stepOf } from '../../core/model/options/revision.ts'

export interface ChangesConfig {
  /** The keyspaces that the replica here has registered. */
  readonly registered: () => readonly KeyspaceDefinition[]
  readonly finish: (name: string) => Promise<unknown>
  /** The index of the replica. */
  readonly index: number
  readonly heartbeatMs: number
}

const LOOK_HEARTBEATS = 10

/** After so many looks without a step a change is left behind. Each member waits for one more than the one before it. */
const LOOKS = 3

export class UnfinishedChanges {
  readonly #config: ChangesConfig
  /** By name: the last step, and how often it was seen. */
  readonly #seen = new Map<string, { readonly number: number; readonly looks: number }>()
  readonly #timer: ReturnType<typeof setInterval>
  #isBusy = false

  constructor(config: ChangesConfig) {
    this.#config = config
    this.#timer = setInterval(() => this.#look(), LOOK_HEARTBEATS * config.heartbeatMs)
    this.#timer.unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #look(): void {
    const { registered, index } = this.#config
    const names = new Set<string>()
    for (const { name, revised } of registered()) {
      if (revised === undefined || stepOf(revised) === 0 || names.has(name)) continue
      names.add(name)
      const { number } = revised
      const before = this.#seen.get(name)
      const looks = before?.number === number ? before.looks + 1 : 1
      this.#seen.set(name, { number, looks })
      if (looks > LOOKS + index) void this.#finish(name)
    }
    for (const name of this.#seen.keys()) if (!names.has(name)) this.#seen.delete(name)
  }

  /** If it fails, a later look tries again: a replica may be away. */
  async #finish(name: string): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    try {
      await this.#config.finish(name)
    } catch {
      this.#seen.delete(name)
    } finally {
      this.#isBusy = false
    }
  }
}
