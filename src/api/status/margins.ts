/**
 * The quorum margin: how many more replicas may fail, whichever they are, until some key can no longer be read or written.
 *
 * It is counted from the replicas that can be reached from here now and do not refuse, for the key that is worst off. 0 says
 * that the next failure may be one too many, and -1 that there are keys for which it was.
 */
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import { Keyspace } from '../../core/requests/keyspace.ts'
import { definitionText, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import type { PreferenceList } from '../../core/model/membership/placement.ts'
import { QuorateError } from '../../core/base/errors.ts'
import type { Duty } from '../../runtime/links/replica-refusals.ts'
import type { Engine } from '../../runtime/engine.ts'

/**
 * By what is asked: reads and writes at the keyspace's own quorums, and for AP keyspaces calls at levels of these names.
 * For registers `read` and `write` are the two phases of a round, and a change needs both.
 */
export type Margins = Readonly<Partial<Record<'read' | 'write' | (typeof LEVELS)[number], number>>>

type Asked = keyof Margins

const LEVELS = ['one', 'quorum', 'all'] as const

/** What reads and writes ask of a replica, and the levels that are told besides. */
const AP = ['reads', 'writes', LEVELS] as const
const CP = ['cp-votes', 'cp-votes', []] as const

export interface MarginsConfig {
  readonly coordinator: Coordinator
  readonly engine: Pick<Engine, 'duties'>
  readonly membership: Membership
  readonly zone: string
}

/** This grows with the keyspaces that are registered; names come from the application. */
const KEYSPACES_MAX = 1_024

export class MarginGauge {
  readonly #config: MarginsConfig
  readonly #keyspaces = new Map<string, Keyspace | undefined>()

  constructor(config: MarginsConfig) {
    this.#config = config
  }

  /** Nothing for a keyspace whose quorums this place cannot form, such as one of a zone without replicas. */
  of(definition: KeyspaceDefinition, nowMs: number): Margins | undefined {
    const keyspace = this.#keyspace(definition)
    if (keyspace === undefined) return undefined
    const [reading, writing, levels] = definition.mode === 'ap' ? AP : CP
    const margins: Partial<Record<Asked, number>> = {}
    for (const list of keyspace.coveringLists()) {
      const readable = this.#serving(list, reading, nowMs)
      const writable = this.#serving(list, writing, nowMs)
      const least = (asked: Asked, spare: number): void => {
        margins[asked] = Math.min(margins[asked] ?? Infinity, spare)
      }
      least('read', keyspace.readChoice(list, undefined).quorum.spare(readable))
      least('write', keyspace.writeChoice(list, undefined).quorum.spare(writable))
      for (const level of levels) {
        least(level, keyspace.readChoice(list, level).quorum.spare(readable))
      }
    }
    return margins
  }

  /** The positions of the replicas that can be reached and do not refuse this. */
  #serving({ replicas }: PreferenceList, duty: Duty, nowMs: number): number {
    const { coordinator, engine } = this.#config
    return replicas.reduce((mask, replica, position) => {
      const serves = coordinator.peers.usable(replica, nowMs) && !engine.duties.refuses(replica, duty, nowMs)
      return serves ? mask | (1 << position) : mask
    }, 0)
  }

  #keyspace(definition: KeyspaceDefinition): Keyspace | undefined {
    const text = definitionText(definition)
    if (this.#keyspaces.has(text)) return this.#keyspaces.get(text)
    if (this.#keyspaces.size >= KEYSPACES_MAX) this.#keyspaces.clear()
    const { membership, zone } = this.#config
    const resolved = { definition, repair: undefined, timeoutMs: undefined }
    const keyspace = new Keyspace(resolved, { membership, zone, timeoutMs: 1 })
    const usable = canBeFormed(keyspace) ? keyspace : undefined
    this.#keyspaces.set(text, usable)
    return usable
  }
}

function canBeFormed(keyspace: Keyspace): boolean {
  try {
    for (const list of keyspace.coveringLists()) {
      keyspace.readChoice(list, undefined)
      keyspace.writeChoice(list, undefined)
    }
    return true
  } catch (error) {
    if (error instanceof QuorateError) return false
    throw error
  }
}
