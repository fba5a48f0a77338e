/** What an acceptor keeps in memory for the keys that were updated lately. */
import { ownText } from '../base/own-text.ts'
import type { Address } from '../protocol/step.ts'
import type { PrepareUpdate } from '../protocol/update-message.ts'
import { NO_LINK } from './lineage.ts'

/** A call that has asked for a promise. */
export interface Bidder {
  readonly request: PrepareUpdate
  readonly from: Address
}

const NOBODY: readonly Bidder[] = []

export class KeyPromise {
  readonly keyspace: number
  readonly key: string
  promised: number
  /** The call that has got this promise. */
  promisedTo = 0
  /** The call whose turn it is, and when that ends. */
  holder: Bidder | undefined = undefined
  heldUntilMs = 0
  /** In the order of their tickets. */
  waiting: readonly Bidder[] = NOBODY
  /** The place of its last link in the `LinkLog`. */
  lastLink: number = NO_LINK
  /** When its open proposal is finished, if it has one by then. */
  finishAtMs = 0

  constructor(keyspace: number, key: string, promised: number) {
    this.keyspace = keyspace
    this.key = key
    this.promised = promised
  }
}

/** Between so many keys and twice as many are kept. */
const GENERATION_KEYS = 16_384

interface Generation {
  readonly byKeyspace: Map<number, Map<string, KeyPromise>>
  size: number
  /** When it has last taken a key. */
  usedAtMs: number
}

/** Keys that were not used for a whole generation are dropped together. A floor stands for their promises. */
export class KeyPromises {
  readonly #dropped: (usedAtMs: number) => void
  #young = newGeneration()
  #old = newGeneration()
  #floor = 0

  /** @param dropped is told a time since which the dropped keys have not been used */
  constructor(dropped: (usedAtMs: number) => void) {
    this.#dropped = dropped
  }

  find(keyspace: number, key: string): KeyPromise | undefined {
    return this.#young.byKeyspace.get(keyspace)?.get(key) ?? this.#old.byKeyspace.get(keyspace)?.get(key)
  }

  use(keyspace: number, key: string, nowMs: number): KeyPromise {
    this.#young.usedAtMs = nowMs
    const known = this.#young.byKeyspace.get(keyspace)?.get(key)
    if (known !== undefined) return known
    const olds = this.#old.byKeyspace.get(keyspace)
    const state = olds?.get(key) ?? new KeyPromise(keyspace, ownText(key), this.#floor)
    olds?.delete(key)
    if (this.#young.size === GENERATION_KEYS) this.#age(nowMs)
    const young = this.#young
    const states = young.byKeyspace.get(keyspace) ?? new Map<string, KeyPromise>()
    young.byKeyspace.set(keyspace, states.set(state.key, state))
    young.size++
    return state
  }

  #age(nowMs: number): void {
    for (const states of this.#old.byKeyspace.values())
      for (const { promised } of states.values()) this.#floor = Math.max(this.#floor, promised)
    this.#dropped(this.#old.usedAtMs)
    this.#old = this.#young
    this.#young = newGeneration(nowMs)
  }
}

function newGeneration(usedAtMs = -Infinity): Generation {
  return { byKeyspace: new Map(), size: 0, usedAtMs }
}
