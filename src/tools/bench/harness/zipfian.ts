/**
 * A Zipfian choice of records: the one of rank k is drawn in proportion to 1 / k^theta.
 *
 * Ranks are shuffled over the records, so that popular records are not neighbours, and each record has one rank.
 */
import type { Random } from '../../../core/base/random.ts'

export class Zipfian {
  readonly #random: Random
  /** The weights of all ranks up to each one. */
  readonly #sums: Float64Array
  readonly #places: Uint32Array

  constructor(options: { readonly items: number; readonly theta: number; readonly random: Random }) {
    const { items, theta, random } = options
    this.#random = random
    this.#sums = new Float64Array(items)
    this.#places = new Uint32Array(items)
    let sum = 0
    for (let rank = 0; rank < items; rank++) {
      sum += 1 / (rank + 1) ** theta
      this.#sums[rank] = sum
      const other = random.below(rank + 1)
      this.#places[rank] = this.#places[other] as number
      this.#places[other] = rank
    }
  }

  /** A record's number, from 0 up to but not including `items`. */
  next(): number {
    return this.#places[this.rank()] as number
  }

  /** A rank: 0 is the most popular. */
  rank(): number {
    const sums = this.#sums
    const drawn = this.#random.fraction() * (sums.at(-1) as number)
    let [low, high] = [0, sums.length - 1]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((sums[middle] as number) <= drawn) low = middle + 1
      else high = middle
    }
    return low
  }
}
