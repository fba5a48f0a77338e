/**
 * The limits of the HTTP server, with their defaults.
 *
 * Together they bound its memory: request bodies, responses to clients that do not read them, and event streams.
 */
import { invalid } from '../../core/base/errors.ts'

export interface HttpLimits {
  /** Concurrent connections; further ones are closed at once. 256 by default. */
  readonly connectionsMax: number
  /** Bytes of one request's body. 4 MiB by default. The value in it is bounded by the store's `valueBytesMax` as well. */
  readonly bodyBytesMax: number
  /** Bytes of all bodies that are being received; beyond it requests are refused with 503. 64 MiB by default. */
  readonly bodiesBytesMax: number
  /** Bytes after which a scan ends its page. 8 MiB by default. */
  readonly answerBytesMax: number
  /** Open event streams; beyond it a new one evicts a slow or old one. 128 by default. */
  readonly streamsMax: number
  /** Bytes buffered for the reader of one event stream; beyond it events are dropped and counted. 256 KiB by default. */
  readonly streamBytesMax: number
  /** The interval of the comments that keep an event stream alive. 15,000 ms by default. */
  readonly heartbeatMs: number
  /** The time limit for the head of a request; its body may take three times as long. 10,000 ms by default. */
  readonly headMsMax: number
  /** The largest `timeoutMs` that a request may ask for. 60,000 ms by default. */
  readonly timeoutMsMax: number
}

const DEFAULTS: HttpLimits = {
  connectionsMax: 256,
  bodyBytesMax: 4 * 2 ** 20,
  bodiesBytesMax: 64 * 2 ** 20,
  answerBytesMax: 8 * 2 ** 20,
  streamsMax: 128,
  streamBytesMax: 256 * 2 ** 10,
  heartbeatMs: 15_000,
  headMsMax: 10_000,
  timeoutMsMax: 60_000,
}

/** Timers take signed 32-bit delays, and one is three times `headMsMax`. */
const WHOLE_MAX = Math.floor((2 ** 31 - 1) / 4)

/** Fills in the defaults. Throws `QUORATE_INVALID_OPTION` for an invalid limit. */
export function resolveHttpLimits(
  given: { readonly [Name in keyof HttpLimits]?: number | undefined } = {},
): HttpLimits {
  const limits = {
    ...DEFAULTS,
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  }
  for (const [name, value] of Object.entries(limits)) {
    if (!Object.hasOwn(DEFAULTS, name)) {
      throw invalid(`${name} is not a limit of the HTTP server: use ${Object.keys(DEFAULTS).join(', ')}`)
    }
    if (!Number.isInteger(value) || value < 1 || value > WHOLE_MAX) {
      throw invalid(`${name} is ${String(value)}: use a whole number from 1 to ${WHOLE_MAX}`)
    }
  }
  return limits
}
