/**
 * Binds one handle of a map to its keyspace.
 *
 * A handle belongs to the keyspace with which a call of it has first succeeded, and ends when that is dropped. Until then it uses
 * what earlier handles have opened, without asking the cluster. That keyspace may have been dropped without this process hearing
 * of it. The replicas then say so, and the call is made again on a keyspace that is opened anew.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { Looking } from '../keyspaces/keyspace-finder.ts'
import type { Prepared } from './handle-cache.ts'
import type { Binding, Later } from './map.ts'

/** What the handles with one name and the same options share. */
export interface SharedBackend<V> extends Prepared {
  /** Opens the keyspace, and creates it if there is none. */
  get(): Later<V>
  /** As `MapSettings.reader`. */
  reader(looking: Looking): Later<V>
  isOpen(): boolean
  /** Asks the cluster whether the keyspace still exists. There is no promise if that is not needed. */
  check(): Promise<unknown> | undefined
  /** The same for the keyspace that has the name now. */
  successor(): SharedBackend<V>
}

export class MapBinding<V> implements Binding {
  #shared: SharedBackend<V>
  #isBound = false
  readonly #resolve: ((siblings: V[]) => V) | undefined

  constructor(shared: SharedBackend<V>, resolve: ((siblings: V[]) => V) | undefined) {
    this.#shared = shared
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

  /**
   * Makes a call of a handle that is not bound yet.
   *
   * @param hidesErrors whether the call also resolves if it has failed, as a read of many keys does
   */
  attempt<T>(call: (isRepeat: boolean) => Promise<T>, hidesErrors = false): Promise<T> {
    const used = this.#renew()
    const mayBeDropped = used.isOpen()
    const repeats = (): boolean => mayBeDropped && this.#renew() !== used
    const repeat = (): Promise<T> => call(true).then((result) => this.#bind(result))
    return call(false).then(
      (result) => (hidesErrors && repeats() ? repeat() : this.#bind(result)),
      (error: unknown) => {
        if (error instanceof QuorateError && error.code === 'QUORATE_KEYSPACE_DROPPED' && repeats()) return repeat()
        throw error
      },
    )
  }

  /** For a watcher, which has no end at which it could be repeated. */
  async attemptWatch<T>(begin: () => Promise<T>): Promise<T> {
    await this.#renew().check()
    this.#renew()
    return this.#bind(await begin())
  }

  #renew(): SharedBackend<V> {
    if (!this.#isBound && !this.#shared.isCurrent()) this.#shared = this.#shared.successor()
    return this.#shared
  }

  /** A read of a map that does not exist binds nothing. */
  #bind<T>(result: T): T {
    this.#isBound ||= this.#shared.isOpen()
    return result
  }

  #resolving(later: Later<V>): Later<V> {
    const resolve = this.#resolve
    if (resolve === undefined) return later
    if (later instanceof Promise) return later.then((backend) => this.#resolving(backend))
    return later.resolving?.(resolve) ?? later
  }
}
