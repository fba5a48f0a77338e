/**
 * Lets the updates of one process that have read the same revision all succeed at the leader, where only the first would.
 *
 * Each computes its value from the result of the one before it, and is sent with that result as its condition (`ifContent`). It
 * stays an operation of its own, with its own revision and identity.
 */
import type { Visible } from '../model/paxos/change.ts'
import type { RegisterWritePlan } from '../registers/register-write.ts'

export interface UpdateChain {
  readonly name: string
  /** The revision that its updates have read. */
  readonly from: number
  /** The state after all of them. */
  expected: Visible
}

const CONDITION_BYTES_MAX = 65_536

/** A condition is as large as a value, and both travel in one message. */
export function conditionBytesMax(valueBytesMax: number): number {
  return Math.min(CONDITION_BYTES_MAX, valueBytesMax / 2)
}

export class UpdateChains {
  readonly #open = new Map<string, UpdateChain>()
  readonly #conditionBytesMax: number

  constructor(valueBytesMax: number) {
    this.#conditionBytesMax = conditionBytesMax(valueBytesMax)
  }

  /** The chain for an update that has read this state. A new one expects that very state. */
  join({ keyspace, key, others }: RegisterWritePlan, read: Visible): UpdateChain | undefined {
    // A key without a value does not show its revision, so the next one is unknown.
    if (read.revision === 0) return undefined
    const name = `${keyspace.fingerprint}${others === undefined ? `/${key}` : JSON.stringify([key, others])}`
    const known = this.#open.get(name)
    if (known?.from === read.revision)
      return (known.expected.value?.length ?? 0) > this.#conditionBytesMax ? undefined : known
    const chain = { name, from: read.revision, expected: read }
    this.#open.set(name, chain)
    return chain
  }

  /** One of its updates has an answer or has ended, so what the chain expects is out of date. */
  close(chain: UpdateChain): void {
    if (this.#open.get(chain.name) === chain) this.#open.delete(chain.name)
  }
}
