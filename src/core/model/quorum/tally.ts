/**
 * Counts answers against a quorum, and chooses the replicas to ask.
 *
 * The three states follow etcd-io/raft's `VoteResult`: an operation ends as soon as its result is decided.
 */
import type { Quorum, PositionSet } from './quorum.ts'

export type Tally = 'won' | 'pending' | 'lost'

/** The state of a quorum after `answered` have answered, while those in `possible` have answered or still can. */
export function tally(quorum: Quorum, sets: { readonly answered: PositionSet; readonly possible: PositionSet }): Tally {
  if (quorum.met(sets.answered)) return 'won'
  return quorum.met(sets.answered | sets.possible) ? 'pending' : 'lost'
}

/**
 * A minimal set that forms a quorum together with `have`. It takes replicas in the given order, then removes those that
 * turn out not to be needed, the last ones first. `undefined` if the order contains no quorum.
 */
export function choose(quorum: Quorum, order: readonly number[], have = 0): number | undefined {
  let chosen = 0
  let taken = 0
  while (!quorum.met(have | chosen)) {
    if (taken === order.length) return undefined
    chosen |= 1 << (order[taken++] as number)
  }
  for (let i = taken - 2; i >= 0; i--) {
    const without = chosen & ~(1 << (order[i] as number))
    if (quorum.met(have | without)) chosen = without
  }
  return chosen
}
