/**
 * Deletes expired register values that are never read.
 *
 * An expired value ends with a round that deletes it (paxos/register-state.ts). The next call on the key runs that
 * round. For keys without calls, the first replica of the key asks the coordinator in its process to read them.
 */
import { isExpired } from '../model/paxos/register-state.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { RegisterRecord, StoredRecord } from '../model/records/record.ts'
import type { Address, Now, Step } from '../protocol/step.ts'

export interface ExpiredRegistersConfig {
  /** The address of the coordinator in this process. */
  readonly index: Address
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly read: (keyspace: number, key: string) => StoredRecord | undefined
}

interface Expired {
  readonly keyspace: number
  readonly key: string
  /** How often the coordinator was asked. */
  asks: number
}

/** As many as the coordinator repairs at a time (registers/register-repairs.ts). */
const ASKED_MAX = 16
const PAUSE_MS = 20
/** The pause before a retry: too few replicas answer, or there is no leader. */
const RETRY_MS = 1_000
/** The next walk over the records finds those that are left. */
const ASKS_MAX = 2

export class ExpiredRegisters {
  readonly #config: ExpiredRegistersConfig
  readonly #expired = new Map<string, Expired>()
  #dueAtMs = -Infinity

  constructor(config: ExpiredRegistersConfig) {
    this.#config = config
  }

  get size(): number {
    return this.#expired.size
  }

  /** The time at which `tick` is due. */
  get wakeAtMs(): number {
    return this.#expired.size === 0 ? Infinity : this.#dueAtMs
  }

  add(keyspace: number, key: string): void {
    this.#expired.set(`${keyspace}/${key}`, { keyspace, key, asks: 0 })
  }

  /** Requests reads of the next registers. Those that are still expired on their next turn are retried. */
  tick({ monoMs, wallMs }: Now, step: Step): void {
    if (monoMs < this.wakeAtMs) return
    let asked = 0
    let isRetry = false
    for (const [name, expired] of this.#expired) {
      if (asked === ASKED_MAX) break
      this.#expired.delete(name)
      const { keyspace, key } = expired
      const definition = this.#config.definitions.get(keyspace)
      const register = this.#registerOf(expired)
      if (definition === undefined || register === undefined || !isExpired(register.state, wallMs)) continue
      step.send(this.#config.index, { kind: 'stuck', id: 0, round: 0, definition, key, promised: register.promised })
      isRetry ||= expired.asks > 0
      if (++expired.asks < ASKS_MAX) this.#expired.set(name, expired)
      asked++
    }
    this.#dueAtMs = monoMs + (isRetry ? RETRY_MS : PAUSE_MS)
  }

  #registerOf({ keyspace, key }: Expired): RegisterRecord | undefined {
    const record = this.#config.read(keyspace, key)
    return record?.kind === 'register' ? record : undefined
  }
}
