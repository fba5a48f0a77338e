/** The metrics of one store, and its events on `node:diagnostics_channel`. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { QuorateError } from '../../core/base/errors.ts'
import type { GetResult } from '../../core/ap/get-plan.ts'
import type { PutResult } from '../../core/ap/put-plan.ts'
import type { CausalContext } from '../../core/model/records/causal-context.ts'
import type { Notice } from '../../core/protocol/notice.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { CallLatencies } from './call-times.ts'
import {
  callChannel,
  callTracing,
  FENCED_CHANNEL,
  noticeChannel,
  type CallMessage,
  type NoticeMessage,
} from './channels.ts'
import { LargeContexts } from './large-contexts.ts'
import { LostUpdates } from './lost-updates.ts'
import { Tallies } from './tallies.ts'
import { performance } from '../system/timers.ts'

/** A finished call on a keyspace. Register changes and deletes count as puts. */
interface EndedCall {
  readonly kind: 'get' | 'put' | 'register-get' | 'change' | 'scan' | 'restore' | 'collections' | 'inspect'
  readonly keyspace: { readonly name: string }
}

const OPERATION: Readonly<Record<EndedCall['kind'], string>> = {
  get: 'get',
  'register-get': 'get',
  inspect: 'get',
  put: 'put',
  restore: 'put',
  change: 'put',
  scan: 'scan',
  collections: 'scan',
}

export class Telemetry {
  readonly times: CallLatencies = new CallLatencies()
  readonly tallies: Tallies = new Tallies()
  /** @internal */
  readonly lostUpdates: LostUpdates
  /** @internal */
  readonly largeContexts: LargeContexts
  readonly #store: string
  readonly #fenced = new MessageCount()

  /** @param store its id. */
  constructor(store: string, warn: (text: string) => void) {
    this.lostUpdates = new LostUpdates(warn)
    this.largeContexts = new LargeContexts(warn)
    this.#store = store
    subscribe(FENCED_CHANNEL, this.#fenced.add)
  }

  /** Tokens that gates in this process refused, whichever store they came from. */
  get fenced(): number {
    return this.#fenced.count
  }

  /** The wall clock minus the monotonic clock: how far the wall clock was stepped since the process started. */
  get clockStepMs(): number {
    return Date.now() - performance.timeOrigin - performance.now()
  }

  noted(notice: Notice): void {
    this.tallies.add(notice)
    if (notice.kind === 'dropped') this.largeContexts.warnings.delete(notice.keyspace)
    if (noticeChannel.hasSubscribers) noticeChannel.publish({ store: this.#store, notice } satisfies NoticeMessage)
  }

  /** Whether calls have subscribers, so that their start times are needed. */
  get isAsked(): boolean {
    return callChannel.hasSubscribers
  }

  /** @param startedAtMs on the monotonic clock; 0 if there was no subscriber when the call began. */
  ended(call: EndedCall, result: unknown, startedAtMs: number): void {
    const receipt = receiptOf(result)
    const operation = OPERATION[call.kind]
    const { name } = call.keyspace
    if (receipt !== undefined) this.times.took(name, operation, receipt.level, receipt.ms)
    const context = receipt && contextIn(call, result)
    if (context !== undefined) this.largeContexts.note(name, context)
    if (!callChannel.hasSubscribers || startedAtMs === 0) return
    callChannel.publish({
      'db.system.name': 'quorate',
      'db.namespace': name,
      'db.operation.name': operation,
      'db.client.operation.duration': (performance.now() - startedAtMs) / 1_000,
      ...(result instanceof Error && { 'error.type': result instanceof QuorateError ? result.code : result.name }),
      ...(receipt !== undefined && { 'quorate.level': receipt.level }),
    } satisfies CallMessage)
  }

  close(): void {
    unsubscribe(FENCED_CHANNEL, this.#fenced.add)
  }
}

/** It refers to nothing else, since a channel keeps its subscribers, and a store that crashes in a simulation never closes. */
class MessageCount {
  count = 0
  readonly add = (): void => void this.count++
}

/** True within the steps of a traced call. Unused, and so free, until the tracing channel has a subscriber. */
const inSpan = new AsyncLocalStorage<boolean>()

/** Runs a call between the events of the tracing channel, unless it is a step of another call. */
export function traced<Out>(
  about: Readonly<Record<'method' | 'keyspace', string>>,
  run: () => Promise<Out>,
): Promise<Out> {
  if (!callTracing.hasSubscribers || inSpan.getStore() === true) return run()
  const attributes = {
    'db.system.name': 'quorate',
    'db.namespace': about.keyspace,
    'db.operation.name': about.method,
  } as const
  return callTracing.tracePromise(() => inSpan.run(true, run), { attributes })
}

/** Calls a function of the application from within a call. */
export function outsideSpan<In, Out>(own: (given: In) => Out, given: In): Out {
  return callTracing.hasSubscribers ? inSpan.run(false, own, given) : own(given)
}

function contextIn({ kind }: EndedCall, result: unknown): CausalContext | undefined {
  if (kind === 'put') return (result as PutResult).seen
  const record = kind === 'get' ? (result as GetResult).record : undefined
  return record?.kind === 'dotted' ? record.context : undefined
}

function receiptOf(result: unknown): Receipt | undefined {
  return result instanceof Error ? undefined : (result as { readonly receipt?: Receipt }).receipt
}
