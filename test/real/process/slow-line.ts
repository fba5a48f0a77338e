/** A slow line on loopback: a proxy that delays the bytes of all its connections, and shares a bandwidth among them. */
import type { Socket } from 'node:net'
import { TcpProxy } from '../../../src/cli/start/tcp-proxy.ts'

const TICK_MS = 5
const BYTES_PER_MS_OF_MBIT = 125

export class SlowLine {
  /** Of each direction. */
  mbit = Infinity
  readonly proxy: TcpProxy
  readonly #oneWayMs: number
  readonly #ways: { readonly to: Socket; bytes: Buffer }[][] = [[], []]
  #carriedAtMs = performance.now()
  readonly #timer = setInterval(() => this.#carry(), TICK_MS)

  constructor({ port, oneWayMs }: { readonly port: number; readonly oneWayMs: number }) {
    this.#oneWayMs = oneWayMs
    this.proxy = new TcpProxy((inner, dial) => {
      const ends = [inner, dial(port)]
      for (const [way, from] of ends.entries()) {
        const to = ends[1 - way] as Socket
        from.on('data', (bytes: Buffer) => {
          this.#ways[way]?.push({ to, bytes })
          this.#carry()
        })
        from.on('close', () => setTimeout(() => to.end(), oneWayMs))
      }
    })
  }

  close(): void {
    clearInterval(this.#timer)
    this.proxy.close()
  }

  #carry(): void {
    const passedMs = Math.max(0.001, performance.now() - this.#carriedAtMs)
    this.#carriedAtMs += passedMs
    for (const way of this.#ways) {
      let leftBytes = Math.round(passedMs * this.mbit * BYTES_PER_MS_OF_MBIT)
      for (let [next] = way; next !== undefined && leftBytes > 0; [next] = way) {
        const { to } = next
        const part = next.bytes.subarray(0, leftBytes)
        next.bytes = next.bytes.subarray(part.length)
        leftBytes -= part.length
        if (next.bytes.length === 0) way.shift()
        setTimeout(() => to.write(part), this.#oneWayMs)
      }
    }
  }
}
