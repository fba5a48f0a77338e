/**
 * Finds out whether a silent connection is dead while its peer lives, as when a NAT or a load balancer has forgotten it.
 *
 * The probe pings over the old connection, and opens a new one. If that is answered first, though it takes a round trip more, the
 * old one is dead. Behind a partition, or with a paused peer, neither is answered, and the old connection stays with all that
 * waits in it.
 */
import type { WebSocket } from 'ws'
import type { Connection } from './connection.ts'
import { clearTimeout, performance, setImmediate, setTimeout } from '../system/timers.ts'

/** A process that resumes may answer both at once, in any order. */
const TIE_MS = 20
/** A connection that has carried a segment so recently is only slow. */
const ALIVE_MS = 300
/**
 * A very slow line can look dead while it carries a segment, so a busy connection gets this much more time. Each verdict of the last
 * half minute doubles it.
 */
const PATIENCE_MS = 1_000
const VERDICT_MS = 30_000

export interface PathProbeConfig {
  /** Opens a WebSocket to the peer. Nothing is sent over it. */
  readonly open: () => WebSocket
  readonly timeoutMs: number
  readonly onDead: (connection: Connection) => void
}

export class PathProbe {
  readonly #config: PathProbeConfig
  #ws: WebSocket | undefined
  #timer: NodeJS.Timeout | undefined
  #verdictsAtMs: number[] = []

  constructor(config: PathProbeConfig) {
    this.#config = config
  }

  /** Returns false if a probe is under way, or the connection has just shown that it lives. */
  start(connection: Connection): boolean {
    if (this.#ws !== undefined || performance.now() - connection.movedAtMs < ALIVE_MS) return false
    const { receivedBytes } = connection
    const ws = (this.#ws = this.#config.open())
    connection.ping()
    this.#after(this.#config.timeoutMs, () => this.stop())
    ws.on('error', () => {})
    ws.once('open', () => {
      ws.terminate()
      this.#verdictsAtMs = this.#verdictsAtMs.filter((atMs) => performance.now() - atMs < VERDICT_MS)
      const patienceMs = connection.isBusy ? PATIENCE_MS * 2 ** this.#verdictsAtMs.length : 0
      // Sockets are read between a timer and an immediate, so a pause of this process decides nothing.
      this.#after(TIE_MS + patienceMs, () =>
        setImmediate(() => this.#ws === ws && this.#judge(connection, receivedBytes)),
      )
    })
    return true
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#ws?.terminate()
    this.#ws = undefined
  }

  #judge(connection: Connection, receivedBytes: number): void {
    if (connection.receivedBytes !== receivedBytes) return this.#after(PATIENCE_MS, () => this.stop())
    this.#verdictsAtMs.push(performance.now())
    this.#config.onDead(connection)
  }

  #after(ms: number, run: () => void): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(run, ms).unref()
  }
}
