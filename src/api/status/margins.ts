/**
 * The quorum margin: the number of arbitrary further replica failures after which every key can still be read or written.
 *
 * It counts the replicas that this process reaches and that do not refuse, for the worst-placed key. 0 means that the next
 * failure may make keys unavailable, and -1 that some already are.
 */
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import { Keyspace, type LevelQuorum } from '../../core/requests/keyspace.ts'
import { definitionText, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import type { PreferenceList } from '../../core/model/membership/placement.ts'
import type { Level, Levels } from '../../core/model/quorum/level.ts'
import { count, firstPositions, type PositionSet } from '../../core/model/quorum/quorum.ts'
import { isCount } from '../../core/model/options/copies.ts'
import { QuorateError } from '../../core/base/errors.ts'
import type { Duty } from '../../runtime/links/replica-refusals.ts'
import type { Engine } from '../../runtime/engine.ts'

/**
 * How many more replicas can fail before some key of a keyspace becomes unavailable. 0 means that the next failure can do so, and -1
 * that some keys already are unavailable. `read` and `write` apply to the keyspace's own quorums, and an `update` needs both. In an AP
 * keyspace, `one`, `quorum` and `all` apply to reads and writes at those levels. In a CP keyspace, `read` and `write` stand for the two
 * Paxos phases, and a write needs both.
 */
export type Margins = Readonly<Partial<Record<'read' | 'write' | (typeof LEVELS)[number], number>>>

type Asked = keyof Margins

const LEVELS = ['one', 'quorum', 'all'] as const

/** The duties that reads and writes need of a replica, and the levels that are reported as well. */
const AP = ['reads', 'writes', LEVELS] as const
const CP = ['cp-votes', 'cp-votes', []] as const

export interface MarginsConfig {
  readonly coordinator: Coordinator
  readonly engine: Pick<Engine, 'refusals'>
  readonly membership: Membership
  readonly zone: string
  readonly isFleet: boolean
}

/**
 * Who can serve the reads or the writes of a handle. `elsewhere`: some key fails here, and the replicas that do not serve this
 * process hold a quorum of it. `nowhere`: some key fails, and would on the other side of a partition too.
 */
export type Served = 'here' | 'elsewhere' | 'nowhere'

/** Bounds the cache, since the application chooses the keyspaces. */
const KEYSPACES_MAX = 1_024

export class MarginGauge {
  readonly #config: MarginsConfig
  readonly #keyspaces = new Map<string, Keyspace | undefined>()
  /** Whether quorums can be formed depends on the members. */
  #layout: Membership['layout'] | undefined

  constructor(config: MarginsConfig) {
    this.#config = config
  }

  /** `undefined` if this process cannot form the quorums, for example in a zone without replicas. */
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
      const unconfirmed = definition.mode === 'ap' ? this.#unconfirmed(list) : 0
      const alsoFor = ({ strict }: LevelQuorum): number => (strict ? 0 : unconfirmed)
      const [read, write] = [keyspace.readChoice(list, undefined), keyspace.writeChoice(list, undefined)]
      least('read', read.quorum.spare(readable | alsoFor(read)))
      if (definition.mode === 'ap' && keyspace.needsLayout(list, undefined))
        least('read', Math.max(-1, this.#config.coordinator.peers.layoutMargin(nowMs)))
      least('write', this.#spareOfWrites(keyspace, list, writable | alsoFor(write), nowMs))
      for (const level of levels) {
        const [get, put] = [keyspace.readChoice(list, level), keyspace.writeChoice(list, level)]
        least(level, Math.min(get.quorum.spare(readable | alsoFor(get)), put.quorum.spare(writable | alsoFor(put))))
      }
    }
    return margins
  }

  /** In a sloppy keyspace each fallback makes up for one replica. With siblings, one replica has to assign the dot. */
  #spareOfWrites(keyspace: Keyspace, list: PreferenceList, writable: number, nowMs: number): number {
    const { quorum, level, sloppy } = keyspace.writeChoice(list, undefined)
    if (!sloppy || !isCount(level) || list.joint !== undefined) return quorum.spare(writable)
    const spare = count(this.#serving(keyspace.reachOf(list), 'writes', nowMs)) - quorum.required
    return Math.max(-1, keyspace.definition.conflicts === 'lww' ? spare : Math.min(spare, count(writable) - 1))
  }

  /** For the reads and the writes of a handle with these levels. Empty if a level cannot be formed. */
  served(definition: KeyspaceDefinition, { read, write }: Levels, nowMs: number): readonly Served[] {
    const keyspace = this.#keyspace(definition)
    if (keyspace === undefined) return []
    const servedBy = (duty: Duty, isMet: (list: PreferenceList, positions: PositionSet) => boolean): Served => {
      const failing = keyspace.coveringLists().filter((list) => !isMet(list, this.#serving(list, duty, nowMs)))
      if (failing.length === 0) return 'here'
      const othersOf = (list: PreferenceList): number =>
        firstPositions(list.replicas.length) & ~this.#serving(list, duty, nowMs)
      return failing.some((list) => isMet(list, othersOf(list))) ? 'elsewhere' : 'nowhere'
    }
    const reads = (list: PreferenceList, positions: PositionSet): boolean =>
      keyspace.readChoice(list, read).quorum.met(positions)
    const writes = (list: PreferenceList, positions: PositionSet): boolean =>
      keyspace.writeChoice(list, write).quorum.met(positions)
    try {
      const isUnsure = (list: PreferenceList): boolean => this.#isUnsure(keyspace, list, { level: read, nowMs })
      if (definition.mode === 'ap')
        return [
          keyspace.coveringLists().some(isUnsure) ? 'elsewhere' : servedBy('reads', reads),
          servedBy('writes', writes),
        ]
      return [servedBy('cp-votes', (list, positions) => reads(list, positions) && writes(list, positions))]
    } catch (error) {
      if (error instanceof QuorateError) return []
      throw error
    }
  }

  /** Whether reads at this level, which the keyspace can form, are strict for all keys. */
  isStrict(definition: KeyspaceDefinition, level: Level | undefined): boolean {
    const keyspace = this.#keyspace(definition)
    return keyspace?.coveringLists().every((list) => keyspace.readChoice(list, level).strict) === true
  }

  /** Whether reads fail here because the fleet may have gone on without the replicas that this process reaches. */
  #isUnsure(
    keyspace: Keyspace,
    list: PreferenceList,
    at: { readonly level: Level | undefined; readonly nowMs: number },
  ): boolean {
    return keyspace.needsLayout(list, at.level) && !this.#config.coordinator.peers.mayLearnLayout(at.nowMs)
  }

  /** Strict reads that wait for a replaced member fail in every process. So they count in the margins, and not for readiness. */
  withDebts(definition: KeyspaceDefinition, margins: Margins | undefined): Margins | undefined {
    const keyspace = this.#keyspace(definition)
    if (margins === undefined || keyspace?.debtOn() === undefined) return margins
    const isStrict = (asked: Asked): boolean =>
      keyspace.coveringLists().some((list) => keyspace.readChoice(list, asked === 'read' ? undefined : asked).strict)
    const failing = (['read', ...LEVELS] as const).filter(isStrict)
    return { ...margins, ...Object.fromEntries(failing.map((asked) => [asked, -1])) }
  }

  /** The position of the local replica as a bit mask, while no peer has confirmed its data. It then serves levels that are not strict. */
  #unconfirmed({ replicas }: PreferenceList): number {
    const { local, localIndex } = this.#config.engine.refusals
    return local?.replica.standing.distrust === 'unconfirmed' && replicas.includes(localIndex)
      ? 1 << replicas.indexOf(localIndex)
      : 0
  }

  /** A bit mask of the positions whose replicas are reachable and do not refuse this duty. */
  #serving({ replicas }: PreferenceList, duty: Duty, nowMs: number): number {
    const { coordinator, engine } = this.#config
    return replicas.reduce((mask, replica, position) => {
      const serves = coordinator.peers.usable(replica, nowMs) && !engine.refusals.refuses(replica, duty, nowMs)
      return serves ? mask | (1 << position) : mask
    }, 0)
  }

  #keyspace(definition: KeyspaceDefinition): Keyspace | undefined {
    const text = definitionText(definition)
    if (this.#layout !== this.#config.membership.layout) this.#keyspaces.clear()
    this.#layout = this.#config.membership.layout
    if (this.#keyspaces.has(text)) return this.#keyspaces.get(text)
    if (this.#keyspaces.size >= KEYSPACES_MAX) this.#keyspaces.clear()
    const { membership, zone, isFleet } = this.#config
    const resolved = { definition, repair: undefined, timeoutMs: undefined }
    const keyspace = new Keyspace(resolved, { membership, zone, isFleet, timeoutMs: 1 })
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
