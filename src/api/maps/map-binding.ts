/**
 * Binds one handle of a map to its keyspace.
 *
 * A handle belongs to the keyspace that has first answered a call of it, and ends when that is dropped. Until then it uses
 * what earlier handles have opened, without asking the cluster. That keyspace may have been dropped without this process hearing
 * of it. The replicas then say so, and the call is made again on a keyspace that is opened anew.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { isPartlyDone } from '../calls/many.ts'
import type { Looking } from '../keyspaces/keyspace-finder.ts'
import type { Prepared } from './handle-cache.ts'
import type { Attempt, Binding, Later } from './map.ts'
import type { RepeatOrder, Trial } from './repeat-order.ts'

/** What the handles with one name and the same options share. */
export interface SharedBackend<V> extends Prepared {
  /** Opens the keyspace, and creates it if there is none. */
  get(): Later<V>
  /** As `MapSettings.reader`. */
  reader(looking: Looking): Later<V>
  isOpen(): boolean
  /** Whether its calls go to one keyspace, open or not. A map that names no mode first has to find that. */
  hasKeyspace(): boolean
  /** Asks the cluster whether the keyspace still exists. There is no promise if that is not needed. */
  check(): Promise<unknown> | undefined
  /** The same for the keyspace that has the name now. */
  successor(): SharedBackend<V>
}

export class MapBinding<V> implements Binding {
  #shared: SharedBackend<V>
  #isBound = false
  readonly #order: RepeatOrder
  readonly #resolve: ((siblings: V[]) => V) | undefined

  constructor(shared: SharedBackend<V>, order: RepeatOrder, resolve: ((siblings: V[]) => V) | undefined) {
    this.#shared = shared
    this.#order = order
    this.#resolve = resolve
  }

  get isBound(): boolean {
    return this.#isBound
  }

  get isOpen(): boolean {
    return this.#shared.isOpen()
  }

  backend(): Later<V> {
    return this.#resolving(this.#shared.get())
  }

  reader(looking: Looking): Later<V> {
    return this.#resolving(this.#shared.reader(looking))
  }

  /** Makes a call of a handle that is not bound yet. */
  attempt<T>(attempt: Attempt<T>): Promise<T> {
    const used = this.#renew()
    if (attempt.isWrite && this.#order.holds) return this.#order.turnOf().then(() => this.#repeat(attempt))
    if (!used.isOpen()) return attempt.call().then((result) => this.#ended(attempt, result))
    const trial = { mayRepeat: () => !this.#isBound || this.#shared !== used }
    const called = attempt.call()
    if (attempt.isWrite) this.#order.began(trial, used)
    return called.then(
      (result) => {
        if (attempt.isWrite) this.#order.ended(trial)
        const isAnswered = attempt.isAnswer?.(result) !== false
        return isAnswered || this.#renew() === used ? this.#ended(attempt, result) : this.#repeat(attempt)
      },
      (error: unknown) => this.#failed(attempt, { trial, used, error }),
    )
  }

  /** A write of many keys that has written some of them had found its keyspace, so the drop came later. */
  async #failed<T>(attempt: Attempt<T>, failure: { trial: Trial; used: SharedBackend<V>; error: unknown }): Promise<T> {
    const { trial, used, error } = failure
    const isDropped = error instanceof QuorateError && error.code === 'QUORATE_KEYSPACE_DROPPED'
    if (isPartlyDone(error)) this.bind()
    try {
      if (!isDropped || this.#renew() === used) throw error
      if (attempt.isWrite) await this.#order.turnOf(trial)
    } finally {
      this.#order.ended(trial)
    }
    return this.#repeat(attempt)
  }

  #repeat<T>(attempt: Attempt<T>): Promise<T> {
    return attempt.repeat().then((result) => this.#ended(attempt, result))
  }

  #ended<T>(attempt: Attempt<T>, result: T): T {
    if (attempt.isAnswer?.(result) !== false) this.bind()
    return result
  }

  /** For a watcher, which has no end at which it could be repeated. */
  async attemptWatch<T>(begin: () => Promise<T>): Promise<T> {
    await this.#renew().check()
    this.#renew()
    const begun = await begin()
    this.bind()
    return begun
  }

  /** A read of a map that does not exist binds nothing. */
  bind(): void {
    this.#isBound ||= this.#shared.hasKeyspace()
    this.#order.advance()
  }

  #renew(): SharedBackend<V> {
    if (!this.#isBound && !this.#shared.isCurrent()) this.#shared = this.#shared.successor()
    return this.#shared
  }

  #resolving(later: Later<V>): Later<V> {
    const resolve = this.#resolve
    if (resolve === undefined) return later
    if (later instanceof Promise) return later.then((backend) => this.#resolving(backend))
    return later.resolving?.(resolve) ?? later
  }
}
