/**
 * What happens, as server-sent events for any number of readers within a bound.
 *
 * Every event is a JSON object with `kind` and `at`, in the default event type. The source is listened to only while there
 * are readers. A reader that does not keep up loses
 * events rather than memory: they are counted, and told as `{"kind":"missed","count":…}` once it reads again. One that
 * reads nothing from one heartbeat to the next is disconnected; browsers come back by themselves.
 *
 * Writing to a socket costs more than an event does. After a quiet moment an event is sent at once; those that follow
 * are joined for a while and sent together, as one buffer that all readers share. The while is longer the more readers
 * there are, so that a crowd of them costs the calls of this process little.
 *
 * The system takes in megabytes for a reader that reads nothing, so with few events it looks like any other. Once there are
 * enough readers, a new one therefore takes the place of one that has missed events, or of the one that came first, if that
 * has had its stream for two heartbeats: if it does read, it comes back.
 */
import type { ServerResponse } from 'node:http'
import { QuorateError } from '../../core/base/errors.ts'
import type { HttpLimits } from './http-limits.ts'

/** Events are joined for so long, for each reader and at least, unless they fill `JOINED_MAX` characters. */
const JOIN_MS_PER_READER = 1.5
const JOIN_MS_MIN = 50
const JOINED_MAX = 65_536

interface Reader {
  readonly response: ServerResponse
  readonly sinceMs: number
  missed: number
  /** Its buffer was full at the last heartbeat. */
  stalled: boolean
}

/** Calls back with each event until the function that it gives is called. */
type Source = (tell: (event: object) => void) => () => void

/** A reader that has stopped reading would never take the end. */
export function endStream(response: ServerResponse): void {
  if (response.writableNeedDrain) response.destroy()
  else response.end()
}

export class EventStreams {
  readonly #limits: HttpLimits
  readonly #source: Source
  readonly #readers = new Set<Reader>()
  #leave: (() => void) | undefined
  readonly #heartbeat: NodeJS.Timeout
  #id = 0
  #isClosed = false
  /** Events that no reader was sent yet, and until when they are kept back. */
  #joined = { text: '', count: 0 }
  #joining: NodeJS.Timeout | undefined

  constructor(limits: HttpLimits, source: Source) {
    this.#limits = limits
    this.#source = source
    this.#heartbeat = setInterval(() => this.#beat(), limits.heartbeatMs)
    this.#heartbeat.unref()
  }

  /** Throws `QUORATE_OVERLOADED` when there are enough readers, and none has to make room. */
  checkRoom(): void {
    const { streamsMax } = this.#limits
    if (this.#readers.size < streamsMax || this.#dispensable !== undefined) return
    const message = `${streamsMax} event streams are open already: close one`
    throw new QuorateError('QUORATE_OVERLOADED', message, { retry: 'safe' })
  }

  /** The reader that makes room for a new one. */
  get #dispensable(): Reader | undefined {
    for (const reader of this.#readers) if (reader.missed > 0) return reader
    const [first] = this.#readers
    const sinceMs = performance.now() - 2 * this.#limits.heartbeatMs
    return first !== undefined && first.sinceMs <= sinceMs ? first : undefined
  }

  /** Takes over a response until either side ends it. Begins with what happened before. */
  open(response: ServerResponse, before: readonly object[] = []): void {
    if (this.#isClosed) return endStream(response)
    if (this.#readers.size >= this.#limits.streamsMax) this.#makeRoom()
    // What happened before it came is not for the new reader.
    this.#flush()
    const reader = { response, sinceMs: performance.now(), missed: 0, stalled: false }
    this.#readers.add(reader)
    response.once('close', () => {
      if (!this.#readers.delete(reader)) return
      if (this.#readers.size === 0) this.#stop()
    })
    response.write('retry: 1000\n: events of this coordinator and its replica\n\n')
    for (const event of before) response.write(this.#textOf(event))
    this.#leave ??= this.#source((event) => this.#tell(event))
  }

  #makeRoom(): void {
    const reader = this.#dispensable
    if (reader === undefined) return
    // Its response tells that it is closed in a later turn, and others may come in this one.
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
    clearTimeout(this.#joining)
    this.#joining = undefined
    this.#joined = { text: '', count: 0 }
    this.#leave?.()
    this.#leave = undefined
  }

  #textOf(event: object): string {
    return `id: ${++this.#id}\ndata: ${JSON.stringify({ at: new Date().toISOString(), ...event })}\n\n`
  }

  #tell(event: object): void {
    this.#joined.text += this.#textOf(event)
    this.#joined.count++
    if (this.#joining === undefined || this.#joined.text.length > JOINED_MAX) this.#flush()
  }

  /** Sends what was joined, and keeps back what comes next for a moment. */
  #flush(): void {
    clearTimeout(this.#joining)
    this.#joining = undefined
    const { text, count } = this.#joined
    if (count === 0) return
    this.#joined = { text: '', count: 0 }
    const joinMs = Math.max(JOIN_MS_MIN, JOIN_MS_PER_READER * this.#readers.size)
    this.#joining = setTimeout(() => this.#flush(), joinMs).unref()
    const bytes = Buffer.from(text)
    for (const reader of this.#readers) {
      if (this.#full(reader)) {
        reader.missed += count
        continue
      }
      this.#tellMissed(reader)
      reader.response.write(bytes)
    }
  }

  #tellMissed(reader: Reader): void {
    if (reader.missed === 0) return
    const at = new Date().toISOString()
    reader.response.write(`data: ${JSON.stringify({ at, kind: 'missed', count: reader.missed })}\n\n`)
    reader.missed = 0
  }

  #beat(): void {
    for (const reader of this.#readers) {
      if (!this.#full(reader)) {
        reader.stalled = false
        this.#tellMissed(reader)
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
