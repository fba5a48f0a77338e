/**
 * The life of a node: waiting for the members when it opens, restarting its replica without data, and stopping. Owns the storage.
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { StopOptions } from '../../runtime/engine.ts'
import type { Storage } from '../../runtime/storage/storage.ts'
import { until } from '../../runtime/system/until.ts'
import { log, type Logger } from '../../runtime/telemetry/log.ts'
import { rejected, type Rejection } from '../../runtime/membership/layout-query.ts'
import { MemoryStorage } from '../../runtime/storage/memory/memory-storage.ts'
import type { ReplicaSlot } from './node-options.ts'
import type { Wiring } from './wiring.ts'
import { inBackground } from '../../runtime/async-context.ts'

export interface NodeParts {
  readonly wiring: Wiring
  /** `undefined` for a process that starts without a replica. */
  readonly storage: Storage | undefined
  /** Addresses of members by id, from the options and from other members. */
  readonly urls: Readonly<Record<string, string>>
  /** Sets the data aside, and opens an empty storage instead. */
  readonly reopen: (before: Storage) => Promise<Reopened>
  /** Reports the error that stops the store. */
  readonly onFatal: (error: QuorateError) => void
  readonly slot: ReplicaSlot | undefined
  readonly logger?: Logger | undefined
}

export interface Reopened {
  readonly storage: Storage
  /** The directory to which the data was moved. `undefined` in memory. */
  readonly directory: string | undefined
}

const MEET_POLL_MS = 5
const MEET_MS_MAX = 2_000

export class Lifecycle {
  storage: Storage
  /** Set once the members refuse this process. */
  refusal: QuorateError | undefined
  /** A node that drains expects its own removal. */
  isDraining = false
  readonly onClosed: (() => void)[] = []
  readonly #parts: NodeParts
  readonly #onClosing: () => () => Promise<void>
  #reopen: NodeParts['reopen']
  #detaching: Promise<unknown> | undefined
  #closing: Promise<void> | undefined
  #restarting: Promise<void> | undefined
  #isMeeting = false

  /** @param onClosing returns what has to be done once the storage is closed */
  constructor(parts: NodeParts, onClosing: () => () => Promise<void>) {
    this.#parts = parts
    this.#onClosing = onClosing
    this.#reopen = parts.reopen
    this.storage = parts.storage ?? noStorage(parts.wiring)
  }

  get isClosing(): boolean {
    return this.#closing !== undefined
  }

  /**
   * Waits until every dialed replica has answered or is unreachable, for at most two heartbeats. A replica without keyspaces waits
   * for `atLeastMs` in any case. Rejects if a member refuses this process.
   */
  async meet(atLeastMs: number): Promise<void> {
    const { wiring } = this.#parts
    const earliestMs = performance.now() + atLeastMs
    const hasMet = (): boolean =>
      wiring.mesh.hasMet && (performance.now() >= earliestMs || wiring.replica?.keyspaces().length !== 0)
    const withinMs = Math.min(2 * wiring.limits.heartbeatMs, MEET_MS_MAX)
    this.#isMeeting = true
    await until(() => this.isClosing || hasMet(), { withinMs, everyMs: MEET_POLL_MS })
    this.#isMeeting = false
    if (this.refusal === undefined) return
    await this.#closing
    throw this.refusal
  }

  /** Sets the data aside because it is an older copy, and restarts the replica without data. */
  restartEmpty(): Promise<void> {
    this.#restarting ??= this.#restartEmpty().finally(() => (this.#restarting = undefined))
    return this.#restarting
  }

  async #restartEmpty(): Promise<void> {
    const { wiring } = this.#parts
    wiring.engine.stopReplica()
    const { storage, directory } = await this.#reopen(this.storage)
    this.storage = storage
    if (this.isClosing || wiring.replica === undefined) return
    wiring.startReplica(storage)
    wiring.notices.report({ kind: 'set-aside', replica: wiring.id, directory })
  }

  /** Stops the replica, and frees its port and its storage. The store goes on as a client. */
  async detach(): Promise<void> {
    const { wiring } = this.#parts
    if (wiring.replica !== undefined && !this.isClosing) {
      const stopped = wiring.detach()
      const release = async (): Promise<void> => {
        await this.#restarting
        const { storage } = this
        this.storage = noStorage(wiring)
        if (storage.durable) await storage.close()
        else wiring.setAside.adopt(storage)
      }
      this.#detaching = Promise.all([stopped, release()])
    }
    await this.#detaching
  }

  /** A replica runs over this storage from now on. */
  attached(storage: Storage, reopen: NodeParts['reopen']): void {
    this.storage = storage
    this.#reopen = reopen
  }

  /**
   * The members refuse the replica. Returns the error if the store stops for good, unless `meet` throws it or the node is closing.
   */
  stopRefused(why: Rejection, message: string): QuorateError | undefined {
    if (this.isClosing) return undefined
    const error = rejected(why, new QuorateError('QUORATE_INVALID_OPTION', message))
    const { onRefused } = this.#parts.slot ?? {}
    onRefused?.(error)
    if (onRefused !== undefined && !this.#isMeeting) return void this.detach().catch(() => {})
    this.refusal = error
    this.close({ isCrash: false, why: message }).catch(() => {})
    return this.#isMeeting ? undefined : this.refusal
  }

  close(how?: StopOptions): Promise<void> {
    this.#closing ??= inBackground(() => this.#close(how))
    return this.#closing
  }

  async #close(how: StopOptions | undefined): Promise<void> {
    const finish = this.#onClosing()
    try {
      await this.#parts.wiring.close(how)
      await Promise.all([this.#restarting, this.#detaching])
      await this.storage.close()
    } finally {
      await finish()
    }
    for (const listener of this.onClosed) listener()
  }
}

/** Stands in while the process has no replica, and stays empty. */
function noStorage({ clusterId, id }: Wiring): Storage {
  return new MemoryStorage({ identity: { clusterId, replicaId: id, incarnation: 1 } })
}

/** Reports an error without ending the process, which may have other work. */
export function warn(
  { message, code }: QuorateError,
  { id, logger }: { id: string; logger?: Logger | undefined },
): void {
  if (logger === undefined) process.emitWarning(message, { type: 'QuorateWarning', code })
  else log(logger, 'error', `quorate ${id}: ${message}`)
}
