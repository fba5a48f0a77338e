/**
 * Gets the backend that the handles of a map share, and tries again with the next call if that fails.
 *
 * A write opens the keyspace, which creates it if it is absent. Unless the map names a registered option, a read only looks for the
 * keyspace. Each waits for the other that came first, but not for what only reads have kept going beyond its usual time.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { inBackground } from '../../runtime/async-context.ts'
import { within } from '../calls/call-options.ts'
import type { OpeningDeadline } from '../calls/opening-deadline.ts'
import type { CpKeyspaceConfig } from '../keyspaces/cp-keyspace.ts'
import type { Looking } from '../keyspaces/keyspace-finder.ts'
import type { Later, MapBackend } from './map.ts'

interface BackendSource<V> {
  /** Such a map has its backend before it is open. */
  readonly namesMode: boolean
  /** The reads of such a map open its keyspace too. */
  readonly namesOptions: boolean
  /** That of the openings of the keyspace. */
  deadline(): OpeningDeadline
  config(): CpKeyspaceConfig
  /** Whether any handle with these options has opened the keyspace. */
  isOpened(): boolean
  opensOnlyForReads(): boolean
  backendOf(config: CpKeyspaceConfig): MapBackend<V>
  /** The backend for one read that has found no keyspace. */
  emptyOf(config: CpKeyspaceConfig, absence: Receipt): MapBackend<V>
  /** Resolves to whether such a read has created the keyspace. */
  creates(absence: Receipt): Promise<boolean>
}

/** A read that looks for the keyspace. */
interface Look {
  readonly ended: Promise<unknown>
  readonly deadline: OpeningDeadline | undefined
}

export class BackendOpening<V> {
  readonly #source: BackendSource<V>
  #known: { readonly config: CpKeyspaceConfig; readonly backend: MapBackend<V> } | undefined
  #opening: Promise<MapBackend<V>> | undefined
  #lastLook: Look | undefined

  constructor(source: BackendSource<V>) {
    this.#source = source
    if (source.namesMode) this.#keep(source.config())
  }

  /** That of the backend, once there is one. */
  get config(): CpKeyspaceConfig | undefined {
    return this.#known?.config
  }

  isOpen(): boolean {
    return !(this.#find() instanceof Promise) && this.config?.opened() !== undefined
  }

  forWrite(): Later<V> {
    return this.#find() ?? (this.#opening = inBackground(() => this.#open()))
  }

  forRead(looking: Looking): Later<V> {
    if (this.#source.namesOptions) return this.forWrite()
    const found = this.#find()
    const isPassed = found instanceof Promise && this.#source.opensOnlyForReads()
    return found === undefined || isPassed ? this.#look(looking) : found
  }

  #find(): Later<V> | undefined {
    const found = this.#known?.backend ?? this.#opening
    if (found !== undefined) return found
    return this.#lastLook === undefined && this.#source.isOpened() ? this.#keep(this.#source.config()) : undefined
  }

  #keep(config: CpKeyspaceConfig): MapBackend<V> {
    this.#known = { config, backend: this.#source.backendOf(config) }
    return this.#known.backend
  }

  async #open(): Promise<MapBackend<V>> {
    try {
      const look = this.#lastLook
      if (look !== undefined && look.deadline?.failure === undefined) await this.#behind(look)
      const config = this.#source.config()
      await config.open()
      return this.#keep(config)
    } finally {
      this.#opening = undefined
    }
  }

  /** A write fails with the read before it, unless it has a timeout of its own. */
  #behind({ ended, deadline }: Look): Promise<unknown> {
    const isAwaited = this.#source.deadline().fromNow()
    return (deadline?.inUsualTime(ended) ?? ended).catch((error: unknown) => {
      if (!isAwaited()) throw error
    })
  }

  #look(looking: Looking): Promise<MapBackend<V>> {
    const config = this.#source.config()
    const lookUp = config.opened() === undefined ? config.finder?.find(looking) : undefined
    let empty: MapBackend<V> | undefined
    // It goes on when the read has stopped waiting, since it may have to create the keyspace.
    const looked = inBackground(async () => {
      const absence = lookUp && (await lookUp.absence)
      if (absence !== undefined) {
        empty = this.#source.emptyOf(config, absence)
        if (!(await this.#source.creates(absence))) return empty
      }
      return this.#known?.backend ?? (this.#opening === undefined ? this.#keep(config) : this.#source.backendOf(config))
    })
    const read = within(looked, looking, { ...config.timeouts, opening: lookUp?.deadline }).catch((error: unknown) => {
      // The read has its answer even if the creation takes too long.
      if (empty === undefined || !(error instanceof QuorateError) || error.code !== 'QUORATE_TIMEOUT') throw error
      return empty
    })
    const look = (this.#lastLook = { ended: Promise.allSettled([read]).then(() => looked), deadline: lookUp?.deadline })
    const forget = (): void => void (this.#lastLook === look && (this.#lastLook = undefined))
    look.ended.then(forget, forget)
    return read
  }
}
