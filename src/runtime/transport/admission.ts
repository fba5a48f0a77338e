/**
 * Admission control for a listener's unauthenticated sockets.
 *
 * Each step of a handshake has a deadline, and the number of pending sockets is limited. At the limit a new socket
 * evicts the oldest one: a real handshake takes a few round trips, so idle sockets cannot lock members out. By default
 * the limit equals `linksMax`, because all clients reconnect at once after a restart, and with a lower one they would
 * evict each other before a byte is read. The caller enters every socket as soon as it is accepted, so that slow
 * senders are covered from the start.
 */
import type { Socket } from 'node:net'
import { CLOSE } from './close-codes.ts'
import type { Connection } from './connection.ts'
import { StepDeadline } from './step-deadline.ts'
import type { TransportLimits } from './transport.ts'

interface Pending {
  readonly deadline: StepDeadline
  /** Once the socket has become a WebSocket. */
  connection: Connection | undefined
}

export class LinkAdmission {
  readonly #limits: TransportLimits
  /** Oldest first. */
  readonly #pending = new Map<Socket, Pending>()

  constructor(limits: TransportLimits) {
    this.#limits = limits
  }

  enter(socket: Socket): void {
    const oldest = this.#pending.keys().next()
    if (this.#pending.size >= this.#limits.unauthenticatedMax && oldest.done !== true) {
      this.#evict(oldest.value, CLOSE.tryLater, 'too many connections are in their handshake')
    }
    const { handshakeMsMax } = this.#limits
    const reason = `a step of the handshake took longer than ${handshakeMsMax} ms`
    const deadline = new StepDeadline(handshakeMsMax, () => this.#evict(socket, CLOSE.handshakeTimeout, reason))
    this.#pending.set(socket, { deadline, connection: undefined })
    socket.once('close', () => this.leave(socket))
  }

  /** The socket is a WebSocket now, and can be sent a close reason. */
  upgraded(socket: Socket, connection: Connection): void {
    const pending = this.#pending.get(socket)
    if (pending !== undefined) pending.connection = connection
    this.advanced(socket)
  }

  /** The peer has completed a step. */
  advanced(socket: Socket): void {
    this.#pending.get(socket)?.deadline.advance()
  }

  /** The socket is authenticated or closed. */
  leave(socket: Socket): void {
    const pending = this.#pending.get(socket)
    pending?.deadline.clear()
    this.#pending.delete(socket)
  }

  /** Closes all connections that are in their handshake. */
  close(): void {
    for (const socket of this.#pending.keys()) this.#evict(socket, CLOSE.goingAway, 'the listener is closing')
  }

  /** Closes a socket without waiting for the closing handshake. */
  #evict(socket: Socket, code: number, reason: string): void {
    const connection = this.#pending.get(socket)?.connection
    this.leave(socket)
    if (connection === undefined) socket.destroy()
    else connection.abort(code, reason)
  }
}
