/**
 * The values that the attempts of one `update` have computed.
 *
 * Paxos can choose an earlier proposal after a later one was made. The caller gets the value that was stored, which need not
 * be the last that its function returned.
 */
import { isSameBytes } from '../../base/same-bytes.ts'

/** `foreign`: another call with the same operation may have made the value. `ambiguous`: it is one of several of this call. */
export type Stored = Uint8Array | 'foreign' | 'ambiguous'

interface Computed {
  /** The revision from which it was computed. */
  readonly from: number
  /** The counter of the ballot that proposed it; `undefined` if it was sent to a leader. */
  readonly counter: number | undefined
  readonly value: Stored
}

/** What tells the attempts of this call from those of others. */
interface Evidence {
  /** The counter of this process's last proposal on which the state builds, if the state names it. */
  readonly builtOn: number | undefined
  /** Whether a leader has found the operation not applied, and a later attempt of this call has no answer. */
  readonly isUnanswered: boolean
}

export class ComputedValues {
  #all: Computed[] = []
  readonly #isShared: boolean

  /** @param isShared whether the caller gave the operation, so that other calls may have proposed values of their own */
  constructor(isShared: boolean) {
    this.#isShared = isShared
  }

  add(computed: Computed): void {
    this.#all.push(computed)
  }

  /** The latest value cannot be stored any more. */
  dropLast(): void {
    this.#all.pop()
  }

  /** None of the values so far can be stored any more. */
  clear(): void {
    this.#all = []
  }

  /** The value that was stored with this revision. */
  stored(revision: number, { builtOn, isUnanswered }: Evidence): Stored {
    const named = this.#all.find(({ counter }) => counter !== undefined && counter === builtOn)
    if (named !== undefined) return named.value
    if (this.#isShared && !isUnanswered) return 'foreign'
    const before = this.#all.filter(({ from }) => from === revision - 1)
    // A leader reports revision 0 for a key without a value, whatever its last one was.
    if (before.every(({ counter }) => counter !== undefined)) {
      before.push(...this.#all.filter(({ from, counter }) => from === 0 && counter === undefined))
    }
    // The revision of a transaction fits no attempt once one of its keys has forgotten it.
    return theValueOf(before.length > 0 || this.#isShared ? before : this.#all)
  }
}

function theValueOf([first, ...others]: readonly Computed[]): Stored {
  const one = first?.value ?? 'foreign'
  const agrees = ({ value }: Computed): boolean => {
    return typeof value === 'string' || typeof one === 'string' ? value === one : isSameBytes(value, one)
  }
  return others.every(agrees) ? one : 'ambiguous'
}
