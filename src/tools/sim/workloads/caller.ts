/**
 * One process of a history: makes calls through hosts, one at a time, and records them with their results.
 *
 * It distinguishes failed operations from operations in doubt. An error says which one it is. If the host crashed or
 * did not answer, the operation is in doubt.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { Coordinator } from '../../../core/coordinator/coordinator.ts'
import { contextOf, versionsOf } from '../../../core/model/records/merge.ts'
import type { Overwrite, OverwriteStep } from '../../../core/ap/overwrite.ts'
import type { GetResult } from '../../../core/ap/get-plan.ts'
import type { Keyspace } from '../../../core/requests/keyspace.ts'
import { operationName, parseOperationName, type OperationId } from '../../../core/requests/operation-name.ts'
import type { PutResult } from '../../../core/ap/put-plan.ts'
import type { Receipt } from '../../../core/requests/receipt.ts'
import type { ScanResult } from '../../../core/ap/scan.ts'
import type { Repair } from '../../../core/model/options/options.ts'
import type { Level } from '../../../core/model/quorum/level.ts'
import type { StoredRecord } from '../../../core/model/records/record.ts'
import type { Now } from '../../../core/protocol/step.ts'
import type { InvokeFields, Recorder, Seen } from './history.ts'
import type { CallMaker, SimHost } from '../world/host.ts'
import { CRASHED, type Ticket } from '../world/process.ts'
import type { Simulator } from '../world/simulator.ts'

/** What all callers of a run share. */
export interface CallerSurroundings {
  readonly simulator: Simulator
  readonly recorder: Recorder
  readonly texts: Texts
  /** Whether a call counts as strict in the history. */
  readonly isStrict: (side: 'read' | 'write', receipt: Receipt) => boolean
  /** Whether scans at the default level count as strict. */
  readonly scansAreStrict: boolean
  readonly keys: readonly string[]
  /** Whether readers hide expired registers by their own clocks (world/breakage.ts). */
  readonly hidesExpired?: boolean
}

export interface CallSetting {
  readonly host: SimHost
  readonly session: string | undefined
  readonly level: Level | undefined
  readonly timeoutMs: number
  /** After this time the client stops waiting. */
  readonly giveUpMs: number
}

export interface GetSetting {
  readonly how: CallSetting
  readonly key: string
  readonly repair: Repair | undefined
  readonly atLeast: Seen | undefined
}

export interface PutSetting {
  readonly how: CallSetting
  readonly key: string
  /** A unique text. For a delete it only identifies the operation. */
  readonly value: string
  readonly isDelete: boolean
  /** The writer's context. `undefined` for a blind write. */
  readonly follows: Seen | undefined
  /** The identity of an earlier attempt, or `plan` to request one from the coordinator first. */
  readonly operation: OperationId | 'plan' | undefined
}

/** A `set` or `delete` of a map. */
export type ReplaceSetting = Pick<PutSetting, 'how' | 'key' | 'value' | 'isDelete' | 'follows'>

export interface ScanSetting {
  readonly how: CallSetting
  readonly after: string
  readonly limit: number
  readonly isLive: boolean
}

export interface GetOutcome {
  /** The result; `undefined` if it failed. */
  readonly seen: Seen | undefined
  /** Why it failed. */
  readonly why: string
}

/** The result of a put. A retry needs `operation`, if it is known. */
export interface PutOutcome extends GetOutcome {
  readonly kind: 'ok' | 'fail' | 'info'
  readonly operation: OperationId | undefined
}

/** Encodes and decodes values. Messages are shared in memory, so the returned bytes are usually those written. */
export class Texts {
  readonly #known = new Map<Uint8Array, string>()
  readonly #encoder = new TextEncoder()

  bytesOf(text: string): Uint8Array {
    const bytes = this.#encoder.encode(text)
    this.#known.set(bytes, text)
    return bytes
  }

  /** The values of a record that a reader sees. */
  valuesOf(record: StoredRecord | undefined): string[] {
    const values: string[] = []
    for (const { value } of versionsOf(record)) {
      if (value !== null) values.push(this.#known.get(value) ?? new TextDecoder().decode(value))
    }
    return values
  }
}

export class SimCaller {
  readonly process: number
  readonly #around: CallerSurroundings

  constructor(process: number, around: CallerSurroundings) {
    this.process = process
    this.#around = around
  }

  get(setting: GetSetting, done: (outcome: GetOutcome) => void): void {
    const { how, key, atLeast, repair } = setting
    const { level, timeoutMs } = how
    const { recorder, texts, isStrict } = this.#around
    const fields = this.#fields(how, { f: 'get', key, value: undefined, saw: atLeast?.values, op: undefined })
    recorder.invoke(fields)
    const make: CallMaker = ({ keyspace, tag }) => {
      return { kind: 'get', tag, keyspace, key, level, repair, atLeast: atLeast?.context, timeoutMs }
    }
    this.#call(how, make, (result) => {
      if (!isResult(result)) {
        const { why, ...end } = endOf(result)
        recorder.complete(fields, end)
        done({ seen: undefined, why })
        return
      }
      const { record, receipt } = result as GetResult
      const values = texts.valuesOf(record)
      const strict = isStrict('read', receipt)
      recorder.complete(fields, { type: 'ok', values, strict })
      done({ seen: { context: contextOf(record), values }, why: '' })
    })
  }

  put(setting: PutSetting, done: (outcome: PutOutcome) => void): void {
    const { how, key, value, isDelete, follows } = setting
    const { level, timeoutMs } = how
    const { recorder, texts, isStrict } = this.#around
    let operation = setting.operation === 'plan' ? undefined : setting.operation
    const op = operation === undefined ? undefined : operationName(operation)
    const fields = this.#fields(how, { f: isDelete ? 'delete' : 'put', key, value, saw: follows?.values, op })
    const bytes = isDelete ? null : texts.bytesOf(value)
    recorder.invoke(fields)
    const make: CallMaker = ({ coordinator, keyspace, now, tag }) => {
      if (setting.operation === 'plan') operation = planned({ coordinator, keyspace, key, now })
      const context = follows?.context
      return { kind: 'put', tag, keyspace, key, level, value: bytes, context, operation, timeoutMs }
    }
    this.#call(how, make, (result) => {
      if (!isResult(result)) {
        const { why, ...end } = endOf(result)
        recorder.complete(fields, end)
        const reported = result instanceof QuorateError ? result.operation : undefined
        if (reported !== undefined) operation = parseOperationName(reported)
        done({ kind: end.type, seen: undefined, operation, why })
        return
      }
      const { context, receipt } = result as PutResult
      recorder.complete(fields, { type: 'ok', values: undefined, strict: isStrict('write', receipt) })
      const values = [...(follows?.values ?? []), value]
      done({ kind: 'ok', seen: { context, values }, operation, why: '' })
    })
  }

  /** Writes as a map does: replaces all earlier acknowledged writes, with as many calls as this needs. */
  replace({ how, key, value, isDelete, follows }: ReplaceSetting, done: (outcome: PutOutcome) => void): void {
    const { level, timeoutMs } = how
    const { recorder, texts, isStrict } = this.#around
    const what = {
      f: isDelete ? 'delete' : 'put',
      key,
      value,
      saw: follows?.values,
      replaces: true,
      op: undefined,
    } as const
    const fields = this.#fields(how, what)
    const bytes = isDelete ? null : texts.bytesOf(value)
    let overwrite: Overwrite | undefined
    let hasWritten = false
    const take = (step: OverwriteStep | undefined): void => {
      if (step?.kind === 'done') {
        const { context, receipt } = step.result
        recorder.complete(fields, { type: 'ok', values: undefined, strict: isStrict('write', receipt) })
        const values = [...(follows?.values ?? []), ...(isDelete ? [] : [value])]
        const seen = { context, values }
        return done({ kind: 'ok', seen, operation: undefined, why: '' })
      }
      const make: CallMaker = ({ coordinator, keyspace, tag }) => {
        try {
          overwrite ??= coordinator.overwrite({ keyspace, key, level, showsMissed: isDelete }, follows?.context)
        } catch (error) {
          if (!(error instanceof QuorateError)) throw error
          // A level can name a replica that has handed the key to a new member. This put is refused for the same
          // reason.
          return { kind: 'put', tag, keyspace, key, level, value: bytes, timeoutMs }
        }
        const next = step ?? overwrite.begin()
        if (next.kind !== 'put') return { kind: 'get', tag, keyspace, key, timeoutMs }
        const { context, replaces, placement } = next
        return { kind: 'put', tag, keyspace, key, level, value: bytes, context, replaces, placement, timeoutMs }
      }
      this.#call(how, make, (result) => {
        if (!isResult(result)) {
          const { why, type, reason } = endOf(result)
          const kind = hasWritten ? 'info' : type
          recorder.complete(fields, { type: kind, reason })
          return done({ kind, seen: undefined, operation: undefined, why })
        }
        const ended = result as GetResult | PutResult
        if (ended.kind === 'put') hasWritten = true
        take(ended.kind === 'put' ? overwrite?.put(ended) : overwrite?.got(ended))
      })
    }
    recorder.invoke(fields)
    take(undefined)
  }

  /**
   * Reads one page. In the history this is a get of each key in the range of the page, by a separate process whose
   * number comes from `readers`.
   */
  scan(setting: ScanSetting, readers: () => number, done: (next: string | undefined) => void): void {
    const { recorder, texts, keys, scansAreStrict } = this.#around
    const { how, after, limit, isLive } = setting
    const { level, timeoutMs } = how
    const began = keys.map((key) => ({ key, at: recorder.moment() }))
    const make: CallMaker = ({ keyspace, tag }) => {
      return { kind: 'scan', tag, keyspace, level, prefix: '', after, limit, timeoutMs, isLive }
    }
    this.#call(how, make, (result) => {
      if (!isResult(result)) {
        done(undefined)
        return
      }
      const { entries, next } = result as ScanResult
      for (const { key, at } of began) {
        if (key <= after || (next !== undefined && key > next)) continue
        const what = { f: 'get', key, value: undefined, saw: undefined, op: undefined } as const
        const fields = { ...this.#fields(how, what), process: readers() }
        recorder.invoke(fields, at)
        const values = texts.valuesOf(entries.find((entry) => entry.key === key)?.record)
        recorder.complete(fields, { type: 'ok', values, strict: scansAreStrict && level === undefined })
      }
      done(next)
    })
  }

  #fields(
    { host, session, level }: CallSetting,
    what: Pick<InvokeFields, 'f' | 'key' | 'value' | 'saw' | 'replaces' | 'op'>,
  ): InvokeFields {
    return { process: this.process, node: host.config.name, session, level, ...what }
  }

  #call(how: CallSetting, make: CallMaker, done: (result: unknown) => void): void {
    callHost({ simulator: this.#around.simulator, how }, make, done)
  }
}

/** Makes a call through a host, and stops waiting after `giveUpMs`. */
export function callHost(
  { simulator, how }: { readonly simulator: Simulator; readonly how: CallSetting },
  make: CallMaker,
  done: (result: unknown) => void,
): void {
  const { host, giveUpMs } = how
  const ticket: Ticket = host.ask(make, done)
  simulator.after(giveUpMs, () => {
    if (ticket.isOver) return
    host.cancel(ticket)
    // A paused host does not answer, nor does one that waits for its disk.
    ticket.end(undefined)
  })
}

/**
 * Requests an identity before the call. Returns `undefined` if no coordinating replica is available; the call then
 * reports this.
 */
function planned(at: { coordinator: Coordinator; keyspace: Keyspace; key: string; now: Now }): OperationId | undefined {
  try {
    return at.coordinator.newOperation(at.keyspace, at.key, at.now)
  } catch (error) {
    if (error instanceof QuorateError) return undefined
    throw error
  }
}

export function isResult(result: unknown): boolean {
  return result !== undefined && result !== CRASHED && !(result instanceof Error)
}

export interface BadEnd {
  readonly type: 'fail' | 'info'
  readonly reason: string
  /** A description. */
  readonly why: string
}

/** How an operation without a result has ended. */
export function endOf(result: unknown): BadEnd {
  if (result instanceof QuorateError) {
    return { type: result.outcome === 'none' ? 'fail' : 'info', reason: result.code, why: result.message }
  }
  if (result instanceof Error) throw result
  const reason = result === CRASHED ? 'the host crashed' : 'gave up waiting'
  return { type: 'info', reason, why: reason }
}
