/**
 * A workload of counters and sets beside the other calls of a run, with a check of their final values.
 *
 * Each addition is one bit: a counter gets a power of two, and a set the exponent. So the final value shows which
 * additions count, and in a counter also whether one counts twice. An addition in doubt is retried with its operation.
 * Removals take single values out of sets, and whole keys out of both.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { Random } from '../../../core/base/random.ts'
import { ReplacingChange, type ChangeStep } from '../../../core/ap/replacing-change.ts'
import type { GetResult } from '../../../core/ap/get-plan.ts'
import type { PutResult } from '../../../core/ap/put-plan.ts'
import { versionsOf } from '../../../core/model/records/merge.ts'
import type { Coordinator } from '../../../core/coordinator/coordinator.ts'
import { encodeChange, readCounter, readFields, type Change } from '../../../core/model/datatypes/datatype.ts'
import type { KeyspaceDefinition } from '../../../core/model/options/keyspace-definition.ts'
import type { Keyspace } from '../../../core/requests/keyspace.ts'
import { parseOperationName, type OperationId } from '../../../core/requests/operation-name.ts'
import type { Breakage } from '../world/breakage.ts'
import { callHost, endOf, isResult, type CallSetting } from './caller.ts'
import type { CallMaker, SimHost } from '../world/host.ts'
import type { Simulator } from '../world/simulator.ts'

export interface ChangesParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly SimHost[]
  /** The keyspace of the run, whose quorums these keyspaces share. */
  readonly definition: KeyspaceDefinition
  /** The time in which changes begin. */
  readonly durationMs: number
  readonly breakage: Breakage | undefined
}

const TYPES = ['counter', 'set'] as const
type Type = (typeof TYPES)[number]

/** One addition or removal. Times are in simulated microseconds. */
interface Event {
  /** The bit; `undefined` for the whole key. */
  readonly bit: number | undefined
  readonly beganUs: number
  endedUs: number
  state: 'open' | 'done' | 'failed'
  isStrict: boolean
}

interface Key {
  readonly type: Type
  readonly name: string
  readonly additions: Event[]
  readonly removals: Event[]
}

/** Sums of this many powers of two are exact. */
const BITS = 50
const KEYS = 2
const TIMEOUT_MS = 2000
const RETRIES = 3
const READS = 10
const PAUSE_MS = 1000

export class TypedChanges {
  /** Values that the changes cannot explain, and reads that failed after healing. */
  readonly problems: string[] = []
  /** The number of additions whose outcome was checked. */
  checked = 0
  readonly #parts: ChangesParts
  readonly #keys: readonly Key[]
  readonly #keyspaces = new WeakMap<Coordinator, Map<Type, Keyspace>>()

  constructor(parts: ChangesParts) {
    this.#parts = parts
    this.#keys = TYPES.flatMap((type) => {
      return Array.from({ length: KEYS }, (_, i) => ({ type, name: `${type}${i}`, additions: [], removals: [] }))
    })
  }

  start(): void {
    const { simulator, random, durationMs } = this.#parts
    for (const key of this.#keys) {
      for (let bit = 0; bit < BITS; bit++) simulator.after(random.fraction() * durationMs, () => this.#add(key, bit))
      const removals = key.type === 'set' ? 15 : random.below(3)
      for (let i = 0; i < removals; i++) simulator.after(random.fraction() * durationMs, () => this.#remove(key))
    }
  }

  #add(key: Key, bit: number): void {
    const event = this.#begin(key.additions, bit)
    const change: Change =
      key.type === 'counter'
        ? { kind: 'add', amount: 2 ** bit }
        : { kind: 'put', name: Uint8Array.of(bit), content: NOTHING }
    this.#attempt(key, event, { value: encodeChange(change, []), operation: undefined, triesLeft: RETRIES })
  }

  #attempt(key: Key, event: Event, attempt: Attempt): void {
    const { simulator, random } = this.#parts
    const { value, operation, triesLeft } = attempt
    const put = { kind: 'put', key: key.name, value, replaces: 'merges', operation, timeoutMs: TIMEOUT_MS } as const
    this.#call(
      (at) => ({ ...put, tag: at.tag, keyspace: this.#keyspace(at.coordinator, key.type) }),
      (result) => {
        if (isResult(result)) return this.#end(event, 'done', (result as PutResult).receipt.strict)
        const reported = result instanceof QuorateError ? result.operation : undefined
        const known = reported === undefined ? operation : parseOperationName(reported)
        const hasFailed = endOf(result).type === 'fail' && operation === undefined
        if (hasFailed) return this.#end(event, 'failed', false)
        if (known === undefined || triesLeft === 0) return
        const identity = this.#parts.breakage === 'repeated-as-new' ? undefined : known
        const again = { value, operation: identity, triesLeft: triesLeft - 1 }
        simulator.after(random.fraction() * 2 * PAUSE_MS, () => this.#attempt(key, event, again))
      },
    )
  }

  #remove(key: Key): void {
    const { random } = this.#parts
    const isOfAll = key.type === 'counter' || random.chance(0.1)
    const bit = isOfAll ? undefined : random.below(BITS)
    const event = this.#begin(key.removals, bit)
    const change: Change = bit === undefined ? { kind: 'clear' } : { kind: 'remove', name: Uint8Array.of(bit) }
    const readsFirst = random.chance(0.2)
    let replacing: ReplacingChange | undefined
    const take = (step: ChangeStep | undefined): void => {
      if (step?.kind === 'done') return this.#end(event, 'done', step.result.receipt.strict)
      const make: CallMaker = ({ coordinator, tag }) => {
        const keyspace = this.#keyspace(coordinator, key.type)
        const at = { keyspace, key: key.name, level: undefined }
        replacing ??= new ReplacingChange(change, coordinator.overwrite({ ...at, showsMissed: true }, undefined))
        const next = step ?? replacing.begin(readsFirst)
        const call = { tag, keyspace, key: key.name, timeoutMs: TIMEOUT_MS }
        return next.kind === 'put' ? { ...call, ...next, replaces: 'merges' } : { ...call, kind: 'get' }
      }
      this.#call(make, (result) => {
        if (!isResult(result)) return
        const ended = result as GetResult | PutResult
        take(ended.kind === 'put' ? replacing?.put(ended) : replacing?.got(ended))
      })
    }
    take(undefined)
  }

  #begin(events: Event[], bit: number | undefined): Event {
    const { nowUs } = this.#parts.simulator
    const event: Event = { bit, beganUs: nowUs, endedUs: Infinity, state: 'open', isStrict: false }
    events.push(event)
    return event
  }

  #end(event: Event, state: 'done' | 'failed', isStrict: boolean): void {
    event.state = state
    event.isStrict = isStrict
    event.endedUs = this.#parts.simulator.nowUs
  }

  /** Each process has a handle of its own. Replicas learn the definition from the first call. */
  #keyspace(coordinator: Coordinator, type: Type): Keyspace {
    const known = this.#keyspaces.get(coordinator) ?? new Map<Type, Keyspace>()
    this.#keyspaces.set(coordinator, known)
    const definition = { ...this.#parts.definition, name: `typed-${type}`, conflicts: 'siblings', type } as const
    const keyspace = known.get(type) ?? coordinator.keyspace({ definition, repair: undefined, timeoutMs: undefined })
    known.set(type, keyspace)
    return keyspace
  }

  #call(make: CallMaker, done: (result: unknown) => void): void {
    const { simulator, random, hosts } = this.#parts
    const ready = hosts.filter((host) => host.isReady)
    // Without a ready process the change stays in doubt, as if its process had crashed.
    if (ready.length === 0) return
    const giveUpMs = 2 * TIMEOUT_MS
    const how: CallSetting = {
      host: random.pick(ready),
      session: undefined,
      level: undefined,
      timeoutMs: TIMEOUT_MS,
      giveUpMs,
    }
    callHost({ simulator, how }, make, done)
  }

  /** Reads every key from all replicas, once all faults have healed, and compares. */
  check(): void {
    const { simulator } = this.#parts
    const open = new Set(this.#keys)
    for (const key of this.#keys) {
      this.#read(key, READS, (present) => {
        open.delete(key)
        if (present !== undefined) this.#compare(key, present)
      })
    }
    for (let i = 0; i < 4 * READS && open.size > 0; i++) simulator.runFor(PAUSE_MS + TIMEOUT_MS)
  }

  #read(key: Key, triesLeft: number, done: (present: ReadonlySet<number> | undefined) => void): void {
    const get = { kind: 'get', key: key.name, level: 'all', timeoutMs: TIMEOUT_MS } as const
    this.#call(
      ({ coordinator, tag }) => ({ ...get, tag, keyspace: this.#keyspace(coordinator, key.type) }),
      (result) => {
        if (isResult(result)) return done(bitsIn(key.type, result as GetResult))
        if (triesLeft > 0) {
          this.#parts.simulator.after(PAUSE_MS, () => this.#read(key, triesLeft - 1, done))
          return
        }
        this.problems.push(`after healing, ${key.name} could not be read: ${endOf(result).why}`)
        done(undefined)
      },
    )
  }

  #compare({ name, additions, removals }: Key, present: ReadonlySet<number>): void {
    const known = new Set(additions.map(({ bit }) => bit))
    for (const bit of present) if (!known.has(bit)) this.problems.push(`${name} has ${bit}, which was never added`)
    for (const { bit, beganUs, endedUs, state, isStrict } of additions) {
      this.checked++
      const isPresent = present.has(bit as number)
      const taking = removals.filter((removal) => removal.bit === undefined || removal.bit === bit)
      const mayBeGone = taking.some((removal) => removal.state !== 'failed' && removal.endedUs > beganUs)
      const mustBeGone =
        state === 'failed' ||
        (state === 'done' && taking.some((r) => r.state === 'done' && r.isStrict && isStrict && r.beganUs > endedUs))
      if (isPresent && mustBeGone)
        this.problems.push(`${name} has ${bit}, which ${state === 'done' ? 'was removed' : 'failed'}`)
      if (!isPresent && state === 'done' && !mayBeGone)
        this.problems.push(`${name} lacks ${bit}, which was acknowledged`)
    }
  }
}

interface Attempt {
  readonly value: Uint8Array
  readonly operation: OperationId | undefined
  readonly triesLeft: number
}

const NOTHING = new Uint8Array(0)

/** The additions that a value consists of. One that counts twice shows as the next one. */
function bitsIn(type: Type, { record }: GetResult): ReadonlySet<number> {
  const versions = versionsOf(record)
  if (type === 'set') return new Set(readFields(versions).map(({ name }) => name[0] as number))
  const bits = new Set<number>()
  for (let [bit, left] = [0, readCounter(versions) ?? 0]; left !== 0; bit++, left = Math.floor(left / 2)) {
    if (left % 2 !== 0) bits.add(bit)
  }
  return bits
}
