/** Two quorums at once. */
import type { ListQuorum, PositionSet } from './quorum.ts'

/** Met by sets that contain a quorum of each kind. */
export class BothQuorums implements ListQuorum {
  readonly required: number
  readonly members: PositionSet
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

  met(replicas: PositionSet): boolean {
    return this.#one.met(replicas) && this.#other.met(replicas)
  }

  spare(replicas: PositionSet): number {
    return Math.min(this.#one.spare(replicas), this.#other.spare(replicas))
  }
}

/** A quorum of a shorter list, over the positions that its replicas have in a longer one. */
export class PartQuorum implements ListQuorum {
  readonly required: number
  readonly members: PositionSet
  readonly text: string
  readonly #quorum: ListQuorum
  readonly #positions: readonly number[]

  constructor(quorum: ListQuorum, part: readonly number[], whole: readonly number[]) {
    this.#quorum = quorum
    this.#positions = part.map((replica) => whole.indexOf(replica))
    this.required = quorum.required
    this.members = this.#positions.reduce((all, to, from) => (quorum.members & (1 << from) ? all | (1 << to) : all), 0)
    this.text = quorum.text
  }

  met(replicas: PositionSet): boolean {
    return this.#quorum.met(this.#inPart(replicas))
  }

  spare(replicas: PositionSet): number {
    return this.#quorum.spare(this.#inPart(replicas))
  }

  #inPart(replicas: PositionSet): PositionSet {
    return this.#positions.reduce((all, to, from) => (replicas & (1 << to) ? all | (1 << from) : all), 0)
  }
}
