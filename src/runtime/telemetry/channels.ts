/**
 * Publishes events through `node:diagnostics_channel`. Messages are only created while there are subscribers.
 *
 * - `quorate:call` reports every finished call, with the attribute names of OpenTelemetry's semantic conventions for
 *   database clients, so that a subscriber can forward a message as it is.
 * - `quorate:notice` reports the notices of `store.observe`, with their store.
 * - `quorate:fenced` reports that a `FenceGate` refused a token.
 * - The tracing channel `quorate:call` reports the application's calls, by their methods, from their start, in the caller's async context.
 */
import { channel, tracingChannel, type Channel, type TracingChannel } from 'node:diagnostics_channel'
import type { Notice } from '../../core/protocol/notice.ts'

/** A message of `quorate:call`. */
export interface CallMessage {
  readonly 'db.system.name': 'quorate'
  readonly 'db.namespace': string
  readonly 'db.operation.name': string
  /** In seconds. */
  readonly 'db.client.operation.duration': number
  /** The code, for a call that failed. */
  readonly 'error.type'?: string
  /** The canonical name of the level at which the call was answered. Omitted for a call that failed. */
  readonly 'quorate.level'?: string
}

/** The context of the tracing channel `quorate:call`. All events of one call get the same object. */
export interface CallTrace {
  readonly attributes: Pick<CallMessage, 'db.system.name' | 'db.namespace' | 'db.operation.name'>
  /** From the event `error` on, for a call that failed. */
  readonly error?: unknown
}

/** A message of `quorate:notice`. */
export interface NoticeMessage {
  /** The id of the node or client. */
  readonly store: string
  readonly notice: Notice
}

/** A message of `quorate:fenced`. */
export interface FencedMessage {
  readonly resource: string
  readonly token: number
  readonly highest: number
}

export const FENCED_CHANNEL = 'quorate:fenced'

export const callChannel: Channel = channel('quorate:call')
export const callTracing: TracingChannel<object, CallTrace> = tracingChannel('quorate:call')
export const noticeChannel: Channel = channel('quorate:notice')
export const fencedChannel: Channel = channel(FENCED_CHANNEL)
