/**
 * Several coordinators open one keyspace with different options, at the same time and later, while faults happen. At
 * most one definition may ever be confirmed, since coordinators with different quorums would break each other's
 * guarantees.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { Random } from '../../../core/base/random.ts'
import { definitionText, type KeyspaceDefinition } from '../../../core/model/options/keyspace-definition.ts'
import type { OpenResult } from '../../../core/registry/open.ts'
import type { SimHost } from '../world/host.ts'
import type { Simulator } from '../world/simulator.ts'
import { majorityOf } from '../../../core/model/quorum/quorum.ts'

export interface CompetingOpensParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly SimHost[]
  /** The definition on which both rivals are based. They have different quorums. */
  readonly definition: KeyspaceDefinition
  /** The time in which keyspaces are opened. */
  readonly durationMs: number
  /** Whether keys move after a member or its disk was lost, which no keyspace allows in which one replica is a quorum. */
  readonly survivesLoss: boolean
  /** How many replicas can be lost at once, that member included. Each write has to be on one more. */
  readonly lossesMax: number
  /** More copies would keep members from leaving. */
  readonly copiesMax: number
}

const NAMES = ['rival1', 'rival2']
const TIMEOUT_MS = 2000

export class CompetingOpens {
  /** Names with two confirmed definitions. */
  readonly problems: string[] = []
  readonly #parts: CompetingOpensParts
  readonly #agreed = new Map<string, string>()

  constructor(parts: CompetingOpensParts) {
    this.#parts = parts
  }

  /** Schedules a few openings, most of them in pairs. */
  start(): void {
    const { simulator, random, durationMs } = this.#parts
    for (let i = 2 + random.below(3); i > 0; i--) {
      const name = random.pick(NAMES)
      const atMs = random.fraction() * durationMs
      for (let rivals = 1 + random.below(3); rivals > 0; rivals--) {
        simulator.after(atMs + random.fraction() * 20, () => this.#open(name))
      }
    }
  }

  #open(name: string): void {
    const { random, hosts } = this.#parts
    const ready = hosts.filter((host) => host.isReady)
    if (ready.length === 0) return
    const definition = this.#definition(name)
    random.pick(ready).ask(
      ({ tag }) => ({ kind: 'open', tag, name, definition, timeoutMs: TIMEOUT_MS }),
      (result) => this.#opened(name, result),
    )
  }

  /** One of two definitions, or `undefined` to adopt the registered one. */
  #definition(name: string): KeyspaceDefinition | undefined {
    const { random, definition, survivesLoss, lossesMax, copiesMax } = this.#parts
    const kind = random.below(5)
    if (kind === 0) return undefined
    const n = definition.leader === true ? definition.n : Math.min(definition.n, copiesMax)
    const few = survivesLoss ? majorityOf(n) : 1
    const [read, write] = kind < 3 ? [few, n] : [n, survivesLoss ? Math.max(few, Math.min(n, lossesMax + 1)) : few]
    return { ...definition, name, n, read: String(read), write: String(write) }
  }

  #opened(name: string, result: unknown): void {
    if (typeof result !== 'object' || result === null || result instanceof QuorateError) return
    const { definition } = result as OpenResult
    if (definition === undefined) return
    const text = definitionText(definition)
    const before = this.#agreed.get(name)
    if (before === undefined) this.#agreed.set(name, text)
    else if (before !== text) this.problems.push(`keyspace ${name} was opened as ${before} and as ${text}`)
  }
}
