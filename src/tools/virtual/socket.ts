/**
 * One end of a TCP connection in the virtual network, with what `node:http`, `node:tls` and `ws` use of a `net.Socket`.
 */
import type { AddressInfo } from 'node:net'
import { Duplex } from 'node:stream'
import type { Pipe, VirtualNetwork } from './network.ts'
import type { VirtualProcess } from './process.ts'
import { VirtualTimeout } from './timers.ts'

/** The kernel buffers of both ends. A writer with more than this unread has to wait (backpressure). */
const WINDOW_BYTES = 4 * 1024 * 1024
const SEGMENT_BYTES = 65_536

export const LOOPBACK = '127.0.0.1'

/** An error as Node.js reports those of system calls. */
export function systemError(syscall: string, code: string, about = ''): NodeJS.ErrnoException {
  return Object.assign(new Error(`${syscall} ${code} ${about}`.trim()), { code, syscall })
}

export class VirtualSocket extends Duplex {
  readonly localAddress: string = LOOPBACK
  readonly remoteAddress: string = LOOPBACK
  readonly remoteFamily: string = 'IPv4'
  readonly localPort: number
  remotePort: number | undefined
  bytesRead = 0
  bytesWritten = 0
  connecting = true
  readonly #owner: VirtualProcess
  readonly #network: VirtualNetwork
  #link: { readonly peer: VirtualSocket; readonly pipe: Pipe } | undefined
  /** The write that waits for the connection, or for room in the window. */
  #waiting: (() => void) | undefined
  /** Sent, and not read by the peer. */
  #unreadBytes = 0
  /** Received while the reader was paused. */
  #bufferedBytes = 0
  #isClosed = false
  #idle: VirtualTimeout | undefined

  constructor(parts: {
    readonly owner: VirtualProcess
    readonly network: VirtualNetwork
    readonly localPort: number
    readonly allowHalfOpen: boolean
  }) {
    super({ allowHalfOpen: parts.allowHalfOpen })
    this.#owner = parts.owner
    this.#network = parts.network
    this.localPort = parts.localPort
    parts.owner.releases.add(this.#abandon)
    parts.owner.hardware.scheduler.cleanups.add(this.#freeParser)
    this.once('close', () => this.#forgetListeners())
  }

  /** Sends to `peer` from now on. */
  join(peer: VirtualSocket, pipe: Pipe): void {
    this.#link = { peer, pipe }
    this.remotePort = peer.localPort
    if (this.#isClosed || this.#owner.isDead) this.#sendReset()
    else this.#network.open.set(pipe, () => this.#receiveReset())
  }

  /** The handshake is over. */
  established(): void {
    this.connecting = false
    this.#continue()
  }

  /** Listeners run in the owner's process, whatever code has caused the event. */
  override emit(event: string | symbol, ...given: unknown[]): boolean {
    // `Duplex` may emit before the fields of this class exist.
    if (!(#owner in this)) return super.emit(event, ...given)
    return this.#owner.isDead || this.#owner.run(() => super.emit(event, ...given))
  }

  override _read(): void {
    this.#acknowledge()
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#write(Buffer.from(chunk), done)
  }

  override _writev(chunks: readonly { readonly chunk: Buffer }[], done: () => void): void {
    this.#write(Buffer.concat(chunks.map(({ chunk }) => chunk)), done)
  }

  override _final(done: () => void): void {
    this.#write(undefined, done)
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#close()
    done(error)
  }

  destroySoon(): void {
    this.end(() => this.destroy())
  }

  resetAndDestroy(): this {
    this.#isClosed = true
    this.#sendReset()
    return this.destroy()
  }

  address(): AddressInfo {
    return { address: LOOPBACK, family: 'IPv4', port: this.localPort }
  }

  setTimeout(delayMs: number, listener?: () => void): this {
    this.#idle?.close()
    this.#idle = undefined
    if (delayMs === 0 || this.destroyed) return listener === undefined ? this : this.off('timeout', listener)
    this.#idle = new VirtualTimeout(this.#owner, () => this.emit('timeout'), { delayMs, repeats: false })
    return listener === undefined ? this : this.once('timeout', listener)
  }

  setNoDelay(): this {
    return this
  }

  setKeepAlive(): this {
    return this
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }

  /** Without bytes it is the end of the stream. */
  #write(bytes: Buffer | undefined, done: () => void): void {
    if (this.#isClosed) return
    if (this.connecting || this.#unreadBytes > WINDOW_BYTES) {
      this.#waiting = () => this.#write(bytes, done)
      return
    }
    this.bytesWritten += bytes?.length ?? 0
    this.#unreadBytes += bytes?.length ?? 0
    this.#idle?.refresh()
    for (const segment of this.#segmentsOf(bytes)) this.#send(segment, (peer) => peer.#receive(segment))
    done()
  }

  /** On a slow link the reader sees a large write arrive bit by bit, and so knows that the writer lives. */
  #segmentsOf(bytes: Buffer | undefined): readonly (Buffer | undefined)[] {
    const { bytesPerMs, wireOf } = this.#network
    if (bytes === undefined || (bytesPerMs === Infinity && wireOf === undefined)) return [bytes]
    const length = Math.ceil(bytes.length / SEGMENT_BYTES)
    return Array.from({ length }, (_, at) => bytes.subarray(at * SEGMENT_BYTES, (at + 1) * SEGMENT_BYTES))
  }

  #send(bytes: Buffer | undefined, arrive: (peer: VirtualSocket) => void): void {
    if (this.#link === undefined) return
    const { peer, pipe } = this.#link
    this.#network.send(pipe, bytes, () => arrive(peer))
  }

  #sendReset(): void {
    this.#send(undefined, (peer) => peer.#receiveReset())
  }

  #receiveReset(): void {
    this.#owner.dispatch('io', () => {
      this.#isClosed = true
      this.destroy(systemError('read', 'ECONNRESET'))
    })
  }

  #receive(bytes: Buffer | undefined): void {
    if (this.#isClosed) return bytes === undefined ? undefined : this.#sendReset()
    this.#owner.dispatch('io', () => {
      if (this.destroyed) return
      this.#idle?.refresh()
      if (bytes === undefined) return void (this.push(null), this.read(0))
      this.bytesRead += bytes.length
      this.#bufferedBytes += bytes.length
      if (this.push(bytes)) this.#acknowledge()
    })
  }

  /** The reader has taken what was received, so the peer may send more. */
  #acknowledge(): void {
    const sizeBytes = this.#bufferedBytes
    this.#bufferedBytes = 0
    const peer = this.#link?.peer
    if (peer === undefined || sizeBytes === 0) return
    peer.#unreadBytes -= sizeBytes
    const { scheduler } = this.#owner.hardware
    if (peer.#waiting !== undefined)
      scheduler.at(scheduler.nowUs, () => peer.#owner.dispatch('io', () => peer.#continue()))
  }

  #continue(): void {
    const waiting = this.#waiting
    this.#waiting = undefined
    waiting?.()
  }

  /** `node:http` frees its native parser when a socket closes. Until then the parser keeps the whole world in memory. */
  readonly #freeParser = (): void => {
    const { parser } = this as { parser?: Record<'remove' | 'close', (() => void) | undefined> | null }
    // No event may reach the parser afterwards.
    this.removeAllListeners().on('error', () => {})
    parser?.remove?.()
    parser?.close?.()
  }

  /** The peer refers to this socket for as long as it likes, and must not keep a whole process alive through it. */
  #forgetListeners(): void {
    this.removeAllListeners().on('error', () => {})
    Reflect.deleteProperty(this, 'server')
    this.#owner.releases.delete(this.#abandon)
    this.#owner.hardware.scheduler.cleanups.delete(this.#freeParser)
  }

  /** The process is killed. A parser may be running at this moment, so it is freed only with the world. */
  readonly #abandon = (): void => {
    this.#close()
    if (!(this as { parser?: unknown }).parser) this.#forgetListeners()
  }

  #close(): void {
    this.#idle?.close()
    if (this.#link !== undefined) this.#network.open.delete(this.#link.pipe)
    if (this.#isClosed) return
    this.#isClosed = true
    if (!this.writableFinished) this.#send(undefined, (peer) => peer.#receive(undefined))
  }
}
