/**
 * Finishes an `alterKeyspace` whose process has stopped half-way.
 *
 * Until then calls need both the old and the new quorums, which can be more replicas than either. A node considers a change
 * abandoned if it has not advanced for some time; the first member does so soonest. If the change is still running after all,
 * both processes continue with the same steps.
 */
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { stepOf } from '../../core/model/options/revision.ts'
import { clearInterval, setInterval } from '../../runtime/system/timers.ts'

export interface ChangesConfig {
  /** The keyspaces that the local replica has registered. */
  readonly registered: () => readonly KeyspaceDefinition[]
  readonly finish: (name: string) => Promise<unknown>
  /** The index of the replica. */
  readonly index: number
  readonly heartbeatMs: number
}

const POLL_HEARTBEATS = 10

/** A change is abandoned after this many polls without a step. Each member waits one poll longer than the one before it. */
const POLLS = 3

export class UnfinishedChanges {
  readonly #config: ChangesConfig
  /** By name: the last step, and the number of polls that saw it. */
  readonly #seen = new Map<string, { readonly number: number; readonly polls: number }>()
  #timer: ReturnType<typeof setInterval> | undefined
  #isBusy = false

  constructor(config: ChangesConfig) {
    this.#config = config
  }

  start(): void {
    this.#timer = setInterval(() => this.#poll(), POLL_HEARTBEATS * this.#config.heartbeatMs)
    this.#timer.unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #poll(): void {
    const { registered, index } = this.#config
    const names = new Set<string>()
    for (const { name, revised } of registered()) {
      if (revised === undefined || stepOf(revised) === 0 || names.has(name)) continue
      names.add(name)
      const { number } = revised
      const before = this.#seen.get(name)
      const polls = before?.number === number ? before.polls + 1 : 1
      this.#seen.set(name, { number, polls })
      if (polls > POLLS + index) void this.#finish(name)
    }
    for (const name of this.#seen.keys()) if (!names.has(name)) this.#seen.delete(name)
  }

  /** A later poll retries after a failure, such as an unreachable replica. */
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
