/**
 * How many bytes of records an answer to a peer may have while a fleet moves keys.
 *
 * A session has one request in flight, and the peer flushes before its next one, so small answers leave both sides idle. As in
 * TCP's slow start, the size doubles while full answers are fetched quickly. So a slow link never carries one for long.
 */
export interface WindowLimits {
  readonly sizeBytesMin: number
  readonly sizeBytesMax: number
  /** A round trip that takes longer halves the size. */
  readonly roundMsMax: number
}

export class TransferWindow {
  readonly #limits: WindowLimits
  /** By peer: its last answer. */
  readonly #last = new Map<number, { readonly sizeBytes: number; readonly atMs: number }>()

  constructor(limits: WindowLimits) {
    this.#limits = limits
  }

  sizeBytesFor(peer: number, nowMs: number): number {
    const { sizeBytesMin, sizeBytesMax, roundMsMax } = this.#limits
    const { sizeBytes = 0, atMs = 0 } = this.#last.get(peer) ?? {}
    return Math.max(sizeBytesMin, Math.min(sizeBytesMax, nowMs - atMs < roundMsMax ? 2 * sizeBytes : sizeBytes / 2))
  }

  answered(peer: number, answer: { readonly sizeBytes: number; readonly atMs: number }): void {
    this.#last.set(peer, answer)
  }
}
