/**
 * Two quorums at once.
 */
import type { ListQuorum } from './quorum.ts'

/** Met by sets that contain a quorum of each kind. */
export class BothQuorums implements ListQuorum {
  readonly required: number
  readonly members: number
  readonly text: string
  readonly #one: ListQuorum
  readonly #other: ListQuorum

  constructor(one: ListQuorum, other: ListQuorum) {
    this.#one = one
    this.#other = other
    this.required = Math.max(one.required, other.required)
    this.members = one.members | other.members
    this.text = `${one.text}, and ${other.text}`
  }

  met(replicas: number): boolean {
    return this.#one.met(replicas) && this.#other.met(replicas)
  }

  spare(replicas: number): number {
    return Math.min(this.#one.spare(replicas), this.#other.spare(replicas))
  }
}
