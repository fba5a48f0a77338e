/** Warns of keys whose contexts have grown large, since every read and write of such a key sends its whole context. */
import type { CausalContext } from '../../core/model/records/causal-context.ts'

/** A key of a healthy cluster has about as many actors as replicas, and some more for each crash. */
const ACTORS_MAX = 100
const ACTOR_BYTES = 16

export class LargeContexts {
  /** By keyspace: the warning about the first such key. */
  readonly warnings: Map<string, string> = new Map()
  readonly #warn: (text: string) => void

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** A call has read or written a key with this context. */
  note(keyspace: string, { vector }: CausalContext): void {
    const actors = vector.length / 2
    if (actors <= ACTORS_MAX || this.warnings.has(keyspace)) return
    const warning =
      `a key of ${keyspace} remembers ${actors} replicas that have written it, and each copy of it carries ` +
      `${actors * ACTOR_BYTES} bytes for them. The number grows when a process crashes, or stops without a volume before its ` +
      'successor has started. Give the processes volumes, or let deploys start each new process first. To shrink the keys, ' +
      'export the map and import it under a new name'
    this.warnings.set(keyspace, warning)
    this.#warn(warning)
  }
}
