/**
 * One caller of a workload: makes its steps through the public API, one at a time, and records them for `quorate/check`.
 *
 * A value is its unique name, padded with spaces. The history of a map has the one value that a program gets from it, and that of a
 * keyspace has all siblings.
 */
import { QuorateError, type ApKeyspace, type ReplicatedMap } from '../../../index.ts'
import type { HistoryLine } from '../../check/history/history.ts'

/** `update` writes without reading; `modify` reads, and writes what follows from what it saw. */
export type StepKind = 'read' | 'update' | 'insert' | 'modify' | 'scan'

export interface Step {
  readonly kind: StepKind
  readonly key: string
  /** The limit of a scan. */
  readonly limit: number
}

/** A call that has ended. */
export interface CallSeen {
  readonly isRead: boolean
  /** With a fixed rate, this is when the call was due. */
  readonly startNs: number
  readonly tookNs: number
  readonly end: 'ok' | 'failed'
  /** The code of its error, if it failed. */
  readonly reason?: string
}

/** The record that all callers in one process share. */
export class Log {
  readonly history: HistoryLine[] = []
  readonly calls: CallSeen[] = []
  /** `conflicts` are the attempts of updates that were repeated, since another write came first. */
  readonly counts = { conflicts: 0, siblingReads: 0, siblingsMax: 0, readRepairs: 0 }
  #processes: number

  constructor(firstProcess: number = 0) {
    this.#processes = firstProcess
  }

  /** Returns an unused process number. */
  nextProcess(): number {
    return this.#processes++
  }

  /** Takes over the record of another process, whose clock is so far ahead of this one. */
  add({ history, calls, counts }: Pick<Log, 'history' | 'calls' | 'counts'>, aheadNs: number): void {
    for (const line of history) this.history.push('time' in line ? { ...line, time: line.time - aheadNs } : line)
    for (const call of calls) this.calls.push({ ...call, startNs: call.startNs - aheadNs })
    for (const name of ['conflicts', 'siblingReads', 'readRepairs'] as const) this.counts[name] += counts[name]
    this.counts.siblingsMax = Math.max(this.counts.siblingsMax, counts.siblingsMax)
  }
}

/** The handles of one store. */
export interface Handles {
  readonly map: ReplicatedMap<string>
  /** Only for a setting whose label opens a keyspace. It then takes all calls. */
  readonly keyspace: ApKeyspace<string> | undefined
}

export interface CallerParts extends Handles {
  readonly log: Log
  readonly isCp: boolean
  /** Such a map refuses a strict `update`, so its callers get and then set. */
  readonly isLww: boolean
  readonly valueBytes: number
}

/** The first line of an operation. An update completes it once it knows what it has read. */
interface Invoked {
  readonly type: 'invoke'
  readonly process: number
  readonly key: string
  readonly time: number
  readonly session: string | undefined
  f: string
  value: unknown
  saw: readonly string[] | undefined
}

export class Caller {
  readonly #parts: CallerParts
  readonly #process: number
  readonly #session: string | undefined
  /** The last context of each key, which a program with a keyspace keeps for its next put. */
  readonly #known = new Map<string, { readonly names: readonly string[]; readonly context: string }>()
  #writes = 0

  constructor(parts: CallerParts) {
    this.#parts = parts
    this.#process = parts.log.nextProcess()
    if (parts.isCp) return
    this.#session = `c${this.#process}`
    parts.log.history.push({ type: 'session', session: this.#session, guarantees: ['ryw', 'mr'] })
  }

  /** Makes a call. The latency of one that is late counts from when it was due. */
  async make(step: Step, dueNs: number = Infinity): Promise<CallSeen> {
    const startNs = Math.min(dueNs, nowNs())
    let ending: Pick<CallSeen, 'end' | 'reason'> = { end: 'ok' }
    try {
      await this.#call(step)
    } catch (error) {
      if (!(error instanceof QuorateError) || error.code === 'QUORATE_INVALID_OPTION') throw error
      ending = { end: 'failed', reason: error.code }
    }
    const call = { isRead: step.kind === 'read' || step.kind === 'scan', startNs, tookNs: nowNs() - startNs, ...ending }
    this.#parts.log.calls.push(call)
    return call
  }

  #call({ kind, key, limit }: Step): Promise<void> {
    if (kind === 'read') return this.#read(key)
    if (kind === 'scan') return this.#scan(key, limit)
    if (kind !== 'modify') return this.#write(key)
    return this.#parts.keyspace === undefined ? this.#update(key) : this.#read(key).then(() => this.#write(key))
  }

  /** `details` is the read of `get`, and also tells of siblings. */
  #read(key: string): Promise<void> {
    const { map, keyspace, isCp } = this.#parts
    const line = this.#invoke(isCp ? 'read' : 'get', key)
    if (keyspace === undefined) {
      return this.#ended(line, map.details(key), ({ value, siblings }) => {
        this.#countSiblings(siblings)
        return isCp ? (namesOf([value])[0] ?? null) : namesOf([value])
      })
    }
    return this.#ended(line, keyspace.get(key), ({ siblings, context }) => {
      const names = namesOf(siblings)
      this.#countSiblings(siblings)
      this.#known.set(key, { names, context })
      return names
    })
  }

  #write(key: string): Promise<void> {
    const { map, keyspace, valueBytes } = this.#parts
    const { line, name } = this.#invokeWrite(key)
    const value = name.padEnd(valueBytes)
    if (keyspace === undefined) return this.#ended(line, map.set(key, value), () => name)
    const known = this.#known.get(key)
    line.saw = known?.names
    return this.#ended(line, keyspace.put(key, value, known && { context: known.context }), ({ context }) => {
      this.#known.set(key, { names: [name], context })
      return name
    })
  }

  #update(key: string): Promise<void> {
    const { map, log, isCp, isLww, valueBytes } = this.#parts
    const { line, name } = this.#invokeWrite(key)
    let attempts = 0
    const change = (before: string | undefined): string => {
      if (attempts++ > 0) log.counts.conflicts++
      const saw = namesOf([before])
      Object.assign(line, isCp ? { f: 'cas', value: [saw[0] ?? null, name] } : { saw })
      return name.padEnd(valueBytes)
    }
    const written = isLww ? map.get(key).then((before) => map.set(key, change(before))) : map.update(key, change)
    return this.#ended<unknown>(line, written, () => line.value)
  }

  /** The history gets a read of each key in the range, also of those that the scan did not find. */
  async #scan(first: string, limit: number): Promise<void> {
    const { map, keyspace, log } = this.#parts
    const from = numberOf(first)
    const range = from === 0 ? { limit } : { after: keyOf(from - 1), limit }
    // These lines are sorted in later, and have to come before the others of their instant.
    const time = nowNs() - 1
    const found = new Map<string, readonly string[]>()
    if (keyspace === undefined) for await (const [key, value] of map.entries(range)) found.set(key, [value])
    else for await (const { key, entry } of keyspace.scan(range)) found.set(key, entry.siblings)
    for (let number = from; number < from + limit; number++) {
      const [key, process] = [keyOf(number), log.nextProcess()]
      const value = namesOf(found.get(key) ?? [])
      this.#countSiblings(value)
      log.history.push(
        { type: 'invoke', f: 'get', process, key, time },
        { type: 'ok', f: 'get', process, key, time: nowNs(), value },
      )
    }
  }

  #countSiblings({ length }: readonly string[]): void {
    const { counts } = this.#parts.log
    if (length > 1) counts.siblingReads++
    counts.siblingsMax = Math.max(counts.siblingsMax, length)
  }

  #invokeWrite(key: string): { readonly line: Invoked; readonly name: string } {
    const line = this.#invoke(this.#parts.isCp ? 'write' : 'put', key)
    const name = `v${this.#process}.${++this.#writes}`
    line.value = name
    return { line, name }
  }

  #invoke(f: string, key: string): Invoked {
    const line: Invoked = {
      type: 'invoke',
      f,
      process: this.#process,
      key,
      time: nowNs(),
      session: this.#session,
      value: null,
      saw: undefined,
    }
    this.#parts.log.history.push(line as HistoryLine)
    return line
  }

  #ended<Result>(line: Invoked, call: Promise<Result>, shown: (result: Result) => unknown): Promise<void> {
    const end = (type: string, value: unknown): void => {
      const { f, process, key, session } = line
      this.#parts.log.history.push({ type, f, process, key, time: nowNs(), session, value } as HistoryLine)
    }
    return call.then(
      (result) => end('ok', shown(result)),
      (error: unknown) => {
        end(error instanceof QuorateError && error.outcome === 'none' ? 'fail' : 'info', line.value)
        throw error
      },
    )
  }
}

export function keyOf(index: number): string {
  return `k${String(index).padStart(7, '0')}`
}

export function numberOf(key: string): number {
  return Number(key.slice(1))
}

/** The names of the values that exist. */
export function namesOf(values: readonly (string | undefined)[]): string[] {
  return values.filter((value) => value !== undefined).map((value) => value.split(' ', 1)[0] as string)
}

/** The clock of this process, real or virtual, on which all lines of a history stand. */
export function nowNs(): number {
  return Math.round(performance.now() * 1e6)
}
