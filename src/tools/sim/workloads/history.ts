/**
 * Records the history of a run as input for the checkers, and which values each causal context includes.
 *
 * This is derived from what the holder of the context has read or successfully written, never from the context itself.
 * Otherwise wrong metadata in the store would confirm itself.
 */
import type { FinalLine, Guarantee, HistoryLine } from '../../check/history/history.ts'
import type { LeadershipLine } from '../../check/history/leadership-lines.ts'
import type { RegisterLine } from '../../check/history/register-lines.ts'
import { joinContexts, type CausalContext } from '../../../core/model/records/causal-context.ts'
import type { Simulator } from '../world/simulator.ts'
import { hashString } from '../../../core/base/hash.ts'

/** A causal context with the values that it includes. */
export interface Seen {
  readonly context: CausalContext
  readonly values: readonly string[]
}

export function joinSeen(a: Seen | undefined, b: Seen): Seen {
  if (a === undefined) return b
  const more = b.values.filter((value) => !a.values.includes(value))
  const values = more.length === 0 ? a.values : [...a.values, ...more]
  return { context: joinContexts(a.context, b.context), values }
}

/** The common fields of all lines of an operation. */
export interface OperationFields {
  readonly process: number
  readonly f: 'put' | 'get' | 'delete'
  readonly key: string
  readonly node: string
  readonly session: string | undefined
  readonly level: string | number | undefined
}

export interface InvokeFields extends OperationFields {
  /** The written value. `undefined` for a get. */
  readonly value: string | undefined
  readonly saw: readonly string[] | undefined
  /** Whether it has to replace all writes that were acknowledged before it began. */
  readonly replaces?: boolean
  /** The identity shared by all attempts, if it is known before the call. */
  readonly op: string | undefined
}

/** The result of an operation. */
export type End =
  | { readonly type: 'ok'; readonly values: readonly string[] | undefined; readonly strict: boolean }
  | { readonly type: 'fail' | 'info'; readonly reason: string }

/** A position between two lines, at which a line can be inserted later. */
export interface Moment {
  readonly order: number
  readonly time: number
}

interface Entry {
  readonly order: number
  readonly line: HistoryLine
}

export class Recorder {
  ok = 0
  fail = 0
  info = 0
  readonly #simulator: Simulator
  readonly #entries: Entry[] = []
  #order = 0

  constructor(simulator: Simulator) {
    this.#simulator = simulator
  }

  /** All lines in the order in which they happened. */
  lines(): HistoryLine[] {
    return this.#entries.toSorted((a, b) => a.order - b.order).map(({ line }) => line)
  }

  /** The current position. */
  moment(): Moment {
    return { order: this.#order++, time: this.#simulator.nowNs }
  }

  session(session: string, guarantees: readonly Guarantee[]): void {
    this.#add(this.moment(), { type: 'session', session, guarantees })
  }

  final(line: Omit<FinalLine, 'type'>): void {
    this.#add(this.moment(), { type: 'final', ...line })
  }

  leadership(line: LeadershipLine): void {
    this.#add(this.moment(), line)
    this.#simulator.noteNumber('term' in line ? line.term : line.token)
  }

  invoke(fields: InvokeFields, at: Moment = this.moment()): void {
    const { value, saw, op, f, replaces } = fields
    const shared = sharedBy(fields, at)
    const optional = { ...(saw !== undefined && { saw }), ...(op !== undefined && { op }) }
    if (f === 'get') this.#add(at, { type: 'invoke', ...shared, f, value: null, ...optional })
    else this.#add(at, { type: 'invoke', ...shared, f, value: value ?? '', ...optional, ...(replaces && { replaces }) })
  }

  complete(fields: InvokeFields, end: End, at: Moment = this.moment()): void {
    const { f, value } = fields
    const shared = sharedBy(fields, at)
    if (end.type !== 'ok') {
      this[end.type]++
      const line = { type: end.type, ...shared, f, value: value ?? null, reason: end.reason }
      this.#add(at, line)
      return
    }
    this.ok++
    const { strict, values } = end
    if (f === 'get') this.#add(at, { type: 'ok', ...shared, f, value: values ?? [], strict })
    else this.#add(at, { type: 'ok', ...shared, f, value: value ?? '', strict })
  }

  /** A line about a register. */
  register(line: RegisterLine): void {
    if (line.type !== 'invoke') this[line.type]++
    this.#add(this.moment(), line)
  }

  #add(at: Moment, line: HistoryLine): void {
    this.#entries.push({ order: at.order, line })
    this.#note(line)
  }

  /** Adds the line to the hash of the run. */
  #note(line: HistoryLine): void {
    this.#simulator.note(line.type.length)
    if (!('value' in line) || line.value === undefined || line.value === null) return
    const values: readonly unknown[] = Array.isArray(line.value) ? line.value : [line.value]
    for (const value of values) {
      this.#simulator.noteNumber(hashString(typeof value === 'string' ? value : JSON.stringify(value)))
    }
  }
}

function sharedBy(
  fields: OperationFields,
  at: Moment,
): Omit<OperationFields, 'f' | 'session' | 'level'> & {
  readonly time: number
  readonly session?: string
  readonly level?: string | number
} {
  const { process, key, node, session, level } = fields
  return {
    process,
    key,
    node,
    ...(session !== undefined && { session }),
    ...(level !== undefined && { level }),
    time: at.time,
  }
}
