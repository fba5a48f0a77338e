/**
 * One process of a history of registers: makes calls through hosts, one at a time, and records them with their results.
 */
import type { RegisterLine } from '../../check/history/register-lines.ts'
import { QuorateError } from '../../../core/base/errors.ts'
import type { RegisterChange } from '../../../core/model/paxos/change.ts'
import { operationName, parseOperationName, type OperationId } from '../../../core/requests/operation-name.ts'
import type { RegisterResult, SettleResult } from '../../../core/registers/register-write.ts'
import { callHost, endOf, isResult, type CallerSurroundings, type CallSetting } from './caller.ts'
import type { CallMaker } from '../world/host.ts'

/** A value and its revision; `null` and 0 if the key does not exist. */
export interface Held {
  readonly value: string | null
  readonly revision: number
}

export const ABSENT: Held = { value: null, revision: 0 }

export interface ReadOutcome {
  /** The state that was read; `undefined` if the read failed. */
  readonly held: Held | undefined
  /** Why it failed. */
  readonly why: string
}

export interface ChangeSetting {
  readonly how: CallSetting
  readonly key: string
  /** The new value; `null` for a delete. */
  readonly value: string | null
  /** The expected state. `undefined` for an unconditional write. */
  readonly expected: Held | undefined
  /** The identity of an earlier attempt, or `plan` to ask the coordinator for one beforehand. */
  readonly operation: OperationId | 'plan' | undefined
  /** The time to live. No expiry if omitted. */
  readonly ttlMs?: number | undefined
}

/** The result of a change. `held` is the state that the process knows afterwards. */
export interface ChangeOutcome extends ReadOutcome {
  readonly kind: 'ok' | 'fail' | 'info'
  readonly operation: OperationId | undefined
}

type RegisterSurroundings = Pick<CallerSurroundings, 'simulator' | 'recorder' | 'hidesExpired'>

type LineOf<T extends RegisterLine['type']> = Extract<RegisterLine, { readonly type: T }>

/** How much further ahead each host's clock is for readers that hide expired values. */
const LEAD_MS = 200

const encoder = new TextEncoder()
const decoder = new TextDecoder()

export class RegisterCaller {
  #process: number
  readonly #others: () => number
  readonly #around: RegisterSurroundings

  /** @param others returns an unused process number */
  constructor(process: number, others: () => number, around: RegisterSurroundings) {
    this.#process = process
    this.#others = others
    this.#around = around
  }

  read(how: CallSetting, key: string, done: (outcome: ReadOutcome) => void, stale = false): void {
    this.#write({ type: 'invoke', f: 'read', value: null, ...this.#at(how, key) })
    const make: CallMaker = ({ keyspace, tag }) => {
      return { kind: 'register-get', tag, keyspace, key, stale, timeoutMs: how.timeoutMs }
    }
    this.#call(how, make, (result) => {
      if (isResult(result)) {
        const held = this.#hides(result as RegisterResult, how) ? ABSENT : heldIn(result as RegisterResult)
        this.#write({ type: 'ok', f: 'read', value: held.value, ...this.#at(how, key) })
        done({ held, why: '' })
        return
      }
      const { type, reason, why } = endOf(result)
      if (!this.#isSilence(result)) this.#write({ type, f: 'read', value: null, reason, ...this.#at(how, key) })
      done({ held: undefined, why })
    })
  }

  change(setting: ChangeSetting, done: (outcome: ChangeOutcome) => void): void {
    const { how, key, value, expected, ttlMs } = setting
    let operation = setting.operation === 'plan' ? undefined : setting.operation
    const asked = askedFor(setting)
    const bytes = value === null ? null : encoder.encode(value)
    const change: RegisterChange = { kind: 'set', value: bytes, ifRevision: expected?.revision }
    const invoke = { type: 'invoke', ...asked, ...this.#at(how, key, operation) } as LineOf<'invoke'>
    this.#write(invoke)
    const make: CallMaker = ({ coordinator, keyspace, now, tag }) => {
      if (setting.operation === 'plan') {
        operation = coordinator.newOperation(keyspace, key, now)
        // If the host does not answer, only this line connects later attempts to this one.
        Object.assign(invoke, { op: operationName(operation) })
      }
      return { kind: 'change', tag, keyspace, key, change, operation, ttlMs, timeoutMs: how.timeoutMs }
    }
    this.#call(how, make, (result) => {
      if (isResult(result)) {
        this.#write({ type: 'ok', ...asked, ...this.#at(how, key, operation) } as LineOf<'ok'>)
        done({ kind: 'ok', held: { value, revision: (result as RegisterResult).revision }, operation, why: '' })
        return
      }
      const error = result instanceof QuorateError ? result : undefined
      if (error?.operation !== undefined) operation = parseOperationName(error.operation)
      const held = error?.code === 'QUORATE_CONDITION_FAILED' ? heldIn(error.current as Visible) : undefined
      const { type, why, ...end } = endOf(result)
      const reason = held !== undefined ? 'precondition' : end.reason
      const current = held !== undefined ? { current: held.value } : {}
      const line = { type, ...asked, reason, ...current, ...this.#at(how, key, operation) }
      if (!this.#isSilence(result)) this.#write(line as LineOf<'fail'>)
      done({ kind: type, held, operation, why })
    })
  }

  /**
   * A value that is about to be written will expire. In the history this is a process that deletes this value alone, at
   * any time or never: so a value that was gone must not come back.
   */
  expires(how: CallSetting, key: string, value: string): void {
    this.#write({ type: 'invoke', f: 'cas', value: [value, null], ...this.#at(how, key), process: this.#others() })
  }

  #hides({ expires = Infinity }: RegisterResult, { host }: CallSetting): boolean {
    const { hidesExpired, simulator } = this.#around
    return (
      hidesExpired === true && expires <= host.config.clock.at(simulator.nowUs).wallMs + host.config.index * LEAD_MS
    )
  }

  /** Settles an operation in doubt. In the history this is another attempt at it. */
  settle(setting: ChangeSetting & { readonly operation: OperationId }, done: (isOver: boolean) => void): void {
    const { how, key, operation } = setting
    const asked = askedFor(setting)
    const shared = (): object => ({ ...asked, ...this.#at(how, key, operation) })
    this.#write({ type: 'invoke', ...shared() } as LineOf<'invoke'>)
    const make: CallMaker = ({ keyspace, tag }) => {
      return { kind: 'change', tag, keyspace, key, change: { kind: 'cancel' }, operation, timeoutMs: how.timeoutMs }
    }
    this.#call(how, make, (result) => {
      const outcome = isResult(result) ? (result as SettleResult).outcome : undefined
      if (outcome === 'landed') this.#write({ type: 'ok', ...shared() } as LineOf<'ok'>)
      else if (outcome === 'cannot-land') {
        this.#write({ type: 'fail', reason: 'cannot-land', ...shared() } as LineOf<'fail'>)
      } else if (!this.#isSilence(result)) {
        this.#write({ type: 'info', reason: 'not settled', ...shared() } as LineOf<'info'>)
      }
      done(outcome !== undefined)
    })
  }

  #at(
    { host }: CallSetting,
    key: string,
    operation?: OperationId,
  ): {
    readonly process: number
    readonly key: string
    readonly node: string
    readonly time: number
    readonly op?: string
  } {
    const time = this.#around.simulator.nowNs
    const op = operation === undefined ? {} : { op: operationName(operation) }
    return { process: this.#process, key, node: host.config.name, time, ...op }
  }

  /**
   * Whether the host never answered. It may be paused and continue the call later, so the operation stays open in the
   * history, and the next one belongs to another process.
   */
  #isSilence(result: unknown): boolean {
    if (result !== undefined) return false
    this.#process = this.#others()
    return true
  }

  #write(line: RegisterLine): void {
    this.#around.recorder.register(line)
  }

  #call(how: CallSetting, make: CallMaker, done: (result: unknown) => void): void {
    callHost({ simulator: this.#around.simulator, how }, make, done)
  }
}

/** The request, as it is written to the history. */
function askedFor({ value, expected }: ChangeSetting): { readonly f: string; readonly value: unknown } {
  if (expected !== undefined) return { f: 'cas', value: [expected.value, value] }
  return value === null ? { f: 'delete', value: null } : { f: 'write', value }
}

type Visible = Pick<RegisterResult, 'value' | 'revision'>

function heldIn({ value, revision }: Visible): Held {
  return { value: value === null || value === undefined ? null : decoder.decode(value), revision }
}
