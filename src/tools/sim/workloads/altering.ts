/**
 * Changes the quorums of the run's main keyspace during calls and faults, so that all checkers cover these calls.
 *
 * A process that changes them may stop half-way, and others may begin concurrently. A final call completes what is
 * left, and then all replicas must have the same options.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { Random } from '../../../core/base/random.ts'
import { definitionText, type KeyspaceDefinition } from '../../../core/model/options/keyspace-definition.ts'
import type { RecordWrite } from '../../../core/model/records/record.ts'
import { stepOf } from '../../../core/model/options/revision.ts'
import type { AlterResult } from '../../../core/registry/alter.ts'
import { registeredIn } from '../../../core/registry/registered-keyspaces.ts'
import type { Call } from '../../../core/requests/coordinator-calls.ts'
import type { Breakage } from '../world/breakage.ts'
import { callHost, endOf, isResult } from './caller.ts'
import type { CallMaker, SimHost } from '../world/host.ts'
import type { Simulator } from '../world/simulator.ts'

export interface AlteringParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly SimHost[]
  /** The keyspace as it is registered at first. */
  readonly definition: KeyspaceDefinition
  readonly keys: readonly string[]
  /** The time in which changes begin. */
  readonly durationMs: number
  readonly breakage: Breakage | undefined
}

/** A change, as its process knows it. */
interface Change {
  readonly host: SimHost
  readonly wanted: KeyspaceDefinition
  present: KeyspaceDefinition
}

const CHANGES = 8
const TIMEOUT_MS = 3000
const TRIES = 30
const PAUSE_MS = 1000
/** The share of changes in doubt that are retried. */
const REPEAT_RATE = 0.7

export class Altering {
  readonly problems: string[] = []
  /** The number of completed changes. */
  altered = 0
  readonly #parts: AlteringParts
  #lastWhy = ''

  constructor(parts: AlteringParts) {
    this.#parts = parts
  }

  start(): void {
    const { simulator, random, durationMs } = this.#parts
    for (let i = 0; i < CHANGES; i++) simulator.after(random.fraction() * durationMs, () => this.#begin())
  }

  #begin(): void {
    const { random, hosts, definition } = this.#parts
    const ready = hosts.filter((host) => host.isReady)
    if (ready.length === 0) return
    const pairs = pairsOf(definition)
    const [read, write] = random.pick(pairs)
    const wanted = { ...definition, read: String(read), write: String(write) }
    this.#go({ host: random.pick(ready), wanted, present: definition }, false, () => {})
  }

  #go(change: Change, isCopied: boolean, done: () => void): void {
    const { random, breakage, simulator } = this.#parts
    const { wanted, host } = change
    const isHasty = breakage === 'alter-uncopied'
    this.#call(
      host,
      ({ tag }) => {
        const { present } = change
        return { kind: 'alter', tag, name: wanted.name, present, wanted, isCopied, timeoutMs: TIMEOUT_MS }
      },
      (result) => {
        if (!isResult(result)) {
          this.#lastWhy = result instanceof QuorateError ? result.message : endOf(result).why
          if (random.chance(REPEAT_RATE)) simulator.after(PAUSE_MS, () => this.#go(change, false, done))
          return
        }
        const { definition, needsCopy } = result as AlterResult
        change.present = definition
        if (!needsCopy) {
          this.altered++
          return done()
        }
        if (isHasty) return this.#go(change, true, done)
        this.#copy(change, [...this.#parts.keys], done)
      },
    )
  }

  /** Reads each key from all its replicas, and then continues the change. Stops if a key cannot be read. */
  #copy(change: Change, keys: string[], done: () => void): void {
    const key = keys.pop()
    if (key === undefined) return this.#go(change, true, done)
    const make: CallMaker = ({ coordinator, tag }): Call => {
      const keyspace = coordinator.keyspace({ definition: change.present, repair: undefined, timeoutMs: undefined })
      const at = { tag, keyspace, key, timeoutMs: TIMEOUT_MS }
      const isCp = change.present.mode === 'cp'
      return isCp
        ? { ...at, kind: 'register-get', stale: false }
        : { ...at, kind: 'get', level: 'all', repair: 'blocking' }
    }
    this.#call(change.host, make, (result) => {
      if (isResult(result)) this.#copy(change, keys, done)
      else this.#lastWhy = `${key} could not be copied: ${endOf(result).why}`
    })
  }

  /** A process that has just restarted has forgotten the change. */
  #call(host: SimHost, make: CallMaker, done: (result: unknown) => void): void {
    if (!host.isReady) return
    const how = { host, session: undefined, level: undefined, timeoutMs: TIMEOUT_MS, giveUpMs: 2 * TIMEOUT_MS }
    callHost({ simulator: this.#parts.simulator, how }, make, done)
  }

  /** Completes the last change, once all faults have healed. */
  check(): void {
    const { simulator, hosts, definition } = this.#parts
    const end = { isOver: false }
    for (let tries = TRIES; tries > 0 && !end.isOver; tries--) {
      const host = hosts.find((other) => other.isReady)
      if (host !== undefined) {
        this.#go({ host, wanted: definition, present: definition }, false, () => {
          end.isOver = true
        })
      }
      simulator.runFor(2 * TIMEOUT_MS)
    }
    const texts = new Set(
      hosts.flatMap(({ config }) => (config.disk === undefined ? [] : [this.#storedAt(config.disk.own())])),
    )
    if (!end.isOver) this.problems.push(`after healing, the options could not be changed: ${this.#lastWhy}`)
    else if (texts.size > 1)
      this.problems.push(`after healing, the replicas have other options: ${[...texts].join(' and ')}`)
  }

  #storedAt(own: readonly RecordWrite[]): string {
    const { name } = this.#parts.definition
    const stored = own.flatMap((write) => (write.key === name ? [registeredIn(write)?.definition] : []))[0]
    if (stored === undefined) return 'none'
    return stepOf(stored.revised) === 0 ? definitionText(stored) : `unfinished ${definitionText(stored)}`
  }
}

/**
 * Quorums that intersect. Writes have no fewer copies than at first (all, if that was an expression), so that as
 * many disks can be lost. Each phase has at least two acceptors, or one that has lost its disk could never vote again.
 */
function pairsOf({ mode, n, write }: KeyspaceDefinition): readonly (readonly [read: number, write: number])[] {
  const counts = Array.from({ length: n }, (_, i) => i + 1)
  return counts.flatMap((r) =>
    counts
      .filter((w) => r + w > n && (mode === 'cp' ? Math.min(r, w) > 1 : w >= (Number(write) || n)))
      .map((w) => [r, w] as const),
  )
}
