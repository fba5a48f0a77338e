/**
 * Server-sent events for a bounded number of readers.
 *
 * Every event is a JSON object with `kind` and `at`, in the default event type. The source is observed only while there are
 * readers. A slow reader loses events instead of using memory: it gets `{"kind":"missed","count":…}` once it reads again. A
 * reader that reads nothing between two heartbeats is disconnected; browsers reconnect automatically.
 *
 * A socket write costs more than an event. After a quiet period an event is sent at once; the following ones are batched into one
 * buffer that all readers share. The batching delay grows with the number of readers, so that many readers barely slow down
 * calls.
 *
 * The kernel buffers megabytes for a reader that reads nothing, so with few events it cannot be detected. At the limit of
 * readers, a new one therefore evicts one that has missed events, or else the oldest one if it has been connected for two
 * heartbeats. An evicted reader that is alive reconnects.
 */
import type { ServerResponse } from 'node:http'
import { QuorateError } from '../../core/base/errors.ts'
import type { HttpLimits } from './http-limits.ts'
import { inBackground } from '../../runtime/async-context.ts'

/** The batching delay for each reader, and its minimum. A batch of `BATCH_CHARS_MAX` is sent early. */
const BATCH_MS_PER_READER = 1.5
const BATCH_MS_MIN = 50
const BATCH_CHARS_MAX = 65_536

interface Reader {
  readonly response: ServerResponse
  readonly sinceMs: number
  missed: number
  /** Its buffer was full at the last heartbeat. */
  stalled: boolean
}

/** Calls back with each event until the returned function is called. */
type Source = (emit: (event: object) => void) => () => void

/** Destroys the response of a reader that has stopped reading, since it would never finish. */
export function endStream(response: ServerResponse): void {
  if (response.writableNeedDrain) response.destroy()
  else response.end()
}

export class EventStreams {
  readonly #limits: HttpLimits
  readonly #source: Source
  readonly #readers = new Set<Reader>()
  #unsubscribe: (() => void) | undefined
  readonly #heartbeat: NodeJS.Timeout
  #id = 0
  #isClosed = false
  /** The batch of unsent events, and the timer that sends it. */
  #batch = { text: '', count: 0 }
  #batchTimer: NodeJS.Timeout | undefined

  constructor(limits: HttpLimits, source: Source) {
    this.#limits = limits
    this.#source = source
    this.#heartbeat = setInterval(() => this.#beat(), limits.heartbeatMs)
    this.#heartbeat.unref()
  }

  /** Throws `QUORATE_OVERLOADED` at the limit of readers, unless one can be evicted. */
  checkRoom(): void {
    const { streamsMax } = this.#limits
    if (this.#readers.size < streamsMax || this.#evictable !== undefined) return
    const message = `${streamsMax} event streams are open already: close one`
    throw new QuorateError('QUORATE_OVERLOADED', message, { retry: 'safe' })
  }

  /** The reader to evict for a new one. */
  get #evictable(): Reader | undefined {
    for (const reader of this.#readers) if (reader.missed > 0) return reader
    const [first] = this.#readers
    const sinceMs = performance.now() - 2 * this.#limits.heartbeatMs
    return first !== undefined && first.sinceMs <= sinceMs ? first : undefined
  }

  /** Takes over a response until either side ends it. Sends the events in `before` first. */
  open(response: ServerResponse, before: readonly object[] = []): void {
    if (this.#isClosed) return endStream(response)
    if (this.#readers.size >= this.#limits.streamsMax) this.#evict()
    // The pending batch predates the new reader.
    this.#flush()
    const reader = { response, sinceMs: performance.now(), missed: 0, stalled: false }
    this.#readers.add(reader)
    response.once('close', () => {
      if (!this.#readers.delete(reader)) return
      if (this.#readers.size === 0) this.#stop()
    })
    response.write('retry: 1000\n: events of this coordinator and its replica\n\n')
    for (const event of before) response.write(this.#textOf(event))
    this.#unsubscribe ??= inBackground(() => this.#source((event) => this.#emit(event)))
  }

  #evict(): void {
    const reader = this.#evictable
    if (reader === undefined) return
    // Its `close` event comes in a later turn, and more readers may arrive in this one.
    this.#readers.delete(reader)
    reader.response.destroy()
  }

  close(): void {
    clearInterval(this.#heartbeat)
    this.#flush()
    this.#stop()
    for (const { response } of this.#readers) endStream(response)
    this.#isClosed = true
  }

  #stop(): void {
    clearTimeout(this.#batchTimer)
    this.#batchTimer = undefined
    this.#batch = { text: '', count: 0 }
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
  }

  #textOf(event: object): string {
    return `id: ${++this.#id}\ndata: ${JSON.stringify({ at: new Date().toISOString(), ...event })}\n\n`
  }

  #emit(event: object): void {
    this.#batch.text += this.#textOf(event)
    this.#batch.count++
    if (this.#batchTimer === undefined || this.#batch.text.length > BATCH_CHARS_MAX) this.#flush()
  }

  /** Sends the batch, and starts the delay for the next one. */
  #flush(): void {
    clearTimeout(this.#batchTimer)
    this.#batchTimer = undefined
    const { text, count } = this.#batch
    if (count === 0) return
    this.#batch = { text: '', count: 0 }
    const delayMs = Math.max(BATCH_MS_MIN, BATCH_MS_PER_READER * this.#readers.size)
    this.#batchTimer = inBackground(() => setTimeout(() => this.#flush(), delayMs).unref())
    const bytes = Buffer.from(text)
    for (const reader of this.#readers) {
      if (this.#full(reader)) {
        reader.missed += count
        continue
      }
      this.#reportMissed(reader)
      reader.response.write(bytes)
    }
  }

  #reportMissed(reader: Reader): void {
    if (reader.missed === 0) return
    const at = new Date().toISOString()
    reader.response.write(`data: ${JSON.stringify({ at, kind: 'missed', count: reader.missed })}\n\n`)
    reader.missed = 0
  }

  #beat(): void {
    for (const reader of this.#readers) {
      if (!this.#full(reader)) {
        reader.stalled = false
        this.#reportMissed(reader)
        reader.response.write(': still here\n\n')
      } else if (reader.stalled) {
        reader.response.destroy()
      } else {
        reader.stalled = true
      }
    }
  }

  #full({ response }: Reader): boolean {
    return response.writableLength > this.#limits.streamBytesMax
  }
}
