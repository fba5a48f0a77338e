/**
 * The options of the core: defaults, limits, and invalid combinations.
 *
 * Options given by the user have optional fields. They are resolved once, and the core receives complete ones.
 */
import { invalid } from '../../base/errors.ts'
import { checkObject, shown } from '../../base/shape.ts'
import { DATATYPES, type Datatype } from '../datatypes/datatype.ts'
import type { KeyspaceDefinition } from './keyspace-definition.ts'
import {
  defaultCopies,
  notAllVoters,
  checkStrategy,
  resolvePhases,
  resolveQuorums,
  type PhaseOptions,
  type ClusterShape,
  type QuorumOptions,
  type QuorumStrategy,
} from './quorum-options.ts'

/** The read repair mode: what a read does about stale replicas. */
export type Repair = 'blocking' | 'background' | 'off'

/** The handling of concurrent writes to one key. */
export type Conflicts = 'siblings' | 'lww'

export interface KeyspaceOptions<V = unknown> extends QuorumOptions {
  /**
   * In mode `ap`, each side of a partition accepts writes at the levels that it can reach, and `conflicts` decides what happens
   * to concurrent writes. A map that omits `mode` uses the registered mode. If you pass options to `store.keyspace`, they must
   * include `mode` or `type`. `ap` by default.
   */
  readonly mode: 'ap'
  /**
   * How often reads at the default level ask each quorum, to spread the load. If the chosen quorum is unreachable, or if there is
   * no strategy, a read asks the quorum that answers fastest. None by default.
   */
  readonly strategy?: QuorumStrategy | undefined
  /**
   * What happens to concurrent writes. `siblings` keeps them all. `lww` (last writer wins) keeps the write with the highest
   * timestamp and *loses the others*, even if they were acknowledged. An `lww` write that does not read first normally takes one
   * round trip from any process. `siblings` by default.
   */
  readonly conflicts?: Conflicts | undefined
  /**
   * A function that merges siblings whenever a read finds them. Without it, a map returns the sibling with the highest rank,
   * which is usually the latest, and `entry.value` of a keyspace is `undefined`. None by default.
   *
   * The result must not depend on the order of the siblings, and must not be a promise. A result of `undefined` leaves the
   * conflict unresolved. If the function throws, reading the value throws the same error, and the siblings stay.
   */
  readonly resolve?: ((siblings: V[]) => V) | undefined
  /**
   * What a read does about stale replicas. `blocking` brings the value to a write quorum before a strict read returns, so that no
   * later strict read can miss it. For reads that are not strict, it acts like `background`, which repairs the replicas without
   * waiting. `off` leaves stale replicas to anti-entropy. `blocking` if r ≥ w, otherwise `background` by default.
   */
  readonly repair?: Repair | undefined
  /**
   * Whether other members store the writes for unreachable replicas, and deliver them later (hinted handoff). More writes then
   * succeed, but even strict reads can miss such a write until it is delivered. The copies on other members count towards the
   * keyspace's own write level and towards `any`. If a write has relied on them, its receipt says `sloppy: true`. Unless the
   * keyspace uses `lww`, one replica of the key must be reachable. False by default.
   */
  readonly sloppy?: boolean | undefined
  /**
   * The time to live of values written through this handle, in milliseconds. No expiry by default, 1 to
   * 3,155,760,000,000.
   */
  readonly ttlMs?: number | undefined
  /** The timeout of a call, in milliseconds. The store's `timeoutMs` by default, 1 to 3,600,000. */
  readonly timeoutMs?: number | undefined
}

/**
 * An AP keyspace whose values are counters, sets or maps of fields. Its changes are merged, so none is lost when several
 * processes make them at once, or on two sides of a partition.
 */
export interface TypedKeyspaceOptions<Type extends Datatype = Datatype> extends Omit<
  KeyspaceOptions,
  'mode' | 'conflicts' | 'resolve' | 'ttlMs'
> {
  readonly mode?: 'ap' | undefined
  /** The CRDT type of the values. It cannot be changed once the keyspace is registered. */
  readonly type: Type
}

/** A keyspace of linearizable registers: compare-and-set, one value per key, refused on the minority's side. */
export interface CpKeyspaceOptions extends PhaseOptions {
  /** `cp`: each key is a linearizable register. At most one side of a partition can read and write. */
  readonly mode: 'cp'
  /**
   * Whether one elected node serves all keys. A write from that node then normally takes one round trip, and a read takes none
   * while the node's lease lasts. The first use of a key takes one more. Every voter stores all keys, so leave `n` out. False by
   * default.
   */
  readonly leader?: boolean | undefined
  /** Whether writes without a fencing token (`fence`) are refused. False by default. */
  readonly requireFence?: boolean | undefined
  /**
   * The time to live of values written through this handle, in milliseconds. No expiry by default, 1 to
   * 3,155,760,000,000.
   */
  readonly ttlMs?: number | undefined
  /** The timeout of a call, in milliseconds. The store's `timeoutMs` by default, 1 to 3,600,000. */
  readonly timeoutMs?: number | undefined
}

export type AnyKeyspaceOptions<V = unknown> = KeyspaceOptions<V> | CpKeyspaceOptions

/** A keyspace as every part of the core sees it. */
export interface ResolvedKeyspace {
  readonly definition: KeyspaceDefinition
  /** `undefined` if the user gave none: it is then derived from the quorums. */
  readonly repair: Repair | undefined
  readonly timeoutMs: number | undefined
  readonly ttlMs?: number | undefined
  readonly strategy?: QuorumStrategy | undefined
}

const QUORUM_FIELDS = ['n', 'r', 'w', 'read', 'write', 'quorums', 'strategy']
const COMMON_FIELDS = ['mode', ...QUORUM_FIELDS, 'repair', 'sloppy', 'timeoutMs']
const KEYSPACE_FIELDS = [...COMMON_FIELDS, 'conflicts', 'resolve', 'ttlMs']
const TYPED_FIELDS = [...COMMON_FIELDS, 'type']
export const TTL_MS_MAX = 3_155_760_000_000
const CP_FIELDS = ['mode', 'n', 'phase1', 'phase2', 'quorums', 'leader', 'requireFence', 'ttlMs', 'timeoutMs']
const NAME = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,63}$/

/**
 * Checks a keyspace's options and fills in defaults. Throws `QUORATE_INVALID_OPTION`. `proveQuorums` checks that the
 * quorums fit every key and intersect.
 */
export function resolveKeyspace<V>(
  name: string,
  options: AnyKeyspaceOptions<V>,
  cluster: ClusterShape,
): ResolvedKeyspace {
  checkName(name)
  checkObject(options, 'the argument with the options of a keyspace')
  if (options.mode === 'cp') return resolveRegisters(name, options, cluster)
  const ofCp = Object.entries(options).find(
    ([field, value]) => value !== undefined && CP_FIELDS.includes(field) && !KEYSPACE_FIELDS.includes(field),
  )
  if (ofCp !== undefined) throw invalid(`${shown(ofCp[0])} is not an option of a keyspace: use it with mode: 'cp'`)
  checkFields(options, KEYSPACE_FIELDS, 'a keyspace')
  checkMode(options.mode)
  const definition: KeyspaceDefinition = {
    name,
    mode: 'ap',
    ...resolveQuorums(options, cluster),
    conflicts: oneOf('conflicts', options.conflicts ?? 'siblings', ['siblings', 'lww']),
    ...(oneOf('sloppy', options.sloppy ?? false, [true, false]) && { sloppy: true as const }),
  }
  if (options.resolve !== undefined && typeof options.resolve !== 'function') {
    throw invalid(
      `resolve is not a function, but ${shown(options.resolve)}: give one that merges siblings into one value`,
    )
  }
  if (options.resolve !== undefined && definition.conflicts === 'lww') {
    throw invalid("resolve cannot be used with conflicts 'lww', which keeps no siblings")
  }
  const repair = options.repair === undefined ? undefined : checkRepair(options.repair)
  if (options.timeoutMs !== undefined) checkTimeout(options.timeoutMs)
  const strategy = options.strategy === undefined ? undefined : checkStrategy(options.strategy, cluster)
  const ttlMs = options.ttlMs === undefined ? undefined : checkTtl(options.ttlMs)
  return { definition, repair, timeoutMs: options.timeoutMs, ttlMs, ...(strategy && { strategy }) }
}

function resolveRegisters(name: string, options: CpKeyspaceOptions, cluster: ClusterShape): ResolvedKeyspace {
  checkFields(options, CP_FIELDS, "a keyspace with mode 'cp'")
  if (options.timeoutMs !== undefined) checkTimeout(options.timeoutMs)
  const isLed = oneOf('leader', options.leader ?? false, [true, false])
  const needsFence = oneOf('requireFence', options.requireFence ?? false, [true, false])
  const voters = defaultCopies(cluster, 'leader')
  // A program written for the initial members keeps working.
  const counts = [undefined, voters, cluster.layout?.founders.length]
  if (isLed && !counts.includes(options.n)) throw notAllVoters(options.n, cluster)
  const definition: KeyspaceDefinition = {
    name,
    mode: 'cp',
    ...resolvePhases(isLed ? { ...options, n: voters } : options, cluster),
    conflicts: 'registers',
    ...(isLed && { leader: true as const }),
    ...(needsFence && { requireFence: true as const }),
  }
  const ttlMs = options.ttlMs === undefined ? undefined : checkTtl(options.ttlMs)
  return { definition, repair: undefined, timeoutMs: options.timeoutMs, ttlMs }
}

/** `resolveKeyspace` for a keyspace with a type. */
export function resolveTyped(name: string, options: TypedKeyspaceOptions, cluster: ClusterShape): ResolvedKeyspace {
  const type = oneOf('type', options.type, DATATYPES)
  checkFields(options, TYPED_FIELDS, 'a keyspace with a type')
  const { type: _, ...others } = options
  const mode = oneOf('mode of a keyspace with a type', options.mode ?? 'ap', ['ap'])
  const resolved = resolveKeyspace(name, { ...others, mode }, cluster)
  return { ...resolved, definition: { ...resolved.definition, type } }
}

/** Refuses options that do not exist: a misspelt one must not pass for its default. */
export function checkFields(options: object, allowed: readonly string[], what: string): void {
  checkObject(options, `the argument with the options of ${what}`)
  for (const field of Object.keys(options)) {
    if (allowed.includes(field)) continue
    // An AP map has the revision `undefined`, and a write must not drop that condition in silence.
    if (field !== 'ifRevision' && (options as Record<string, unknown>)[field] === undefined) continue
    throw invalid(`${shown(field)} is not an option of ${what}: use ${allowed.join(', ')}`)
  }
}

export function checkMode(mode: unknown): void {
  if (mode !== 'ap' && mode !== 'cp') throw invalid(`mode ${shown(mode)} is not known: use 'ap' or 'cp'`)
}

export function checkRepair(repair: unknown): Repair {
  return oneOf('repair', repair, ['blocking', 'background', 'off'])
}

/** A span from 1 ms to an hour. */
export function checkTimeout(timeoutMs: unknown): number {
  if (typeof timeoutMs !== 'number' || !(timeoutMs >= 1 && timeoutMs <= 3_600_000)) {
    throw invalid(`timeoutMs is ${shown(timeoutMs)}: use 1 to 3600000 milliseconds`)
  }
  return timeoutMs
}

/** From a millisecond to a hundred years, or `Infinity` for no expiry. */
export function checkTtl(ttlMs: unknown): number {
  if (typeof ttlMs !== 'number' || !(ttlMs === Infinity || (ttlMs >= 1 && ttlMs <= TTL_MS_MAX))) {
    throw invalid(`ttlMs is ${shown(ttlMs)}: use 1 to ${TTL_MS_MAX} milliseconds, or Infinity for no expiry`)
  }
  return ttlMs
}

/** Keyspaces, groups and locks have names of the same form. */
export function checkName(name: unknown, what = 'a keyspace name'): string {
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw invalid(
      `${shown(name)} is not ${what}: use up to 64 letters, digits, dots, dashes and underscores, a letter or digit first`,
    )
  }
  return name
}

function oneOf<T extends string | boolean>(option: string, value: unknown, allowed: readonly T[]): T {
  if ((allowed as readonly unknown[]).includes(value)) return value as T
  throw invalid(`${option} is ${shown(value)}: use ${allowed.join(', ')}`)
}

/** Options that nodes, clients and local clusters share. */
export interface CoreOptions {
  /** The timeout of a call, in milliseconds: 5,000 by default. */
  readonly timeoutMs?: number | undefined
  /**
   * The time unit of failure detection, in milliseconds. Each replica is pinged twice per heartbeat, and counts as unreachable
   * after two heartbeats without an answer.
   *
   * Beyond 31 members, every further 30 members add half a heartbeat between pings, up to 2,000 ms. Failures are then detected
   * that much later, and `transport.idleMsMax` must allow for the longer interval.
   */
  readonly heartbeatMs?: number | undefined
  /** How far the timestamp of an `lww` write may be ahead of a replica's clock, in milliseconds. */
  readonly driftMsMax?: number | undefined
  /**
   * How much faster or slower than real time a monotonic clock may run, as a fraction. The default of 0.1 covers what time
   * services on Linux can do. A leader gives up its lease early by this fraction, and voters wait longer by the same fraction. If
   * a clock drifts more, two processes can both believe that they lead, but their fencing tokens still differ. Must be the same
   * in all processes.
   */
  readonly clockDriftMax?: number | undefined
  /** The longest lease that a replica grants: 60,000 ms by default. Must be the same in all processes. */
  readonly leaseMsMax?: number | undefined
  /**
   * The most groups and locks for which a replica stores votes: 65,536 by default. Locks that are not in use are
   * removed, and then no longer count.
   */
  readonly groupsMax?: number | undefined
  /** Campaigns, locks and observers that one process can have at a time: 1,024 by default. */
  readonly seatsMax?: number | undefined
  /**
   * The most calls that one process can have in flight: 8,192 by default. Further calls are refused with
   * `QUORATE_OVERLOADED`.
   */
  readonly inFlightMax?: number | undefined
  /**
   * The interval between anti-entropy sessions with each other replica, in milliseconds. Each interval is shortened at random by
   * up to a quarter. 0 turns the periodic sessions off. Clients do not use this option.
   */
  readonly exchangeMs?: number | undefined
  /**
   * The most siblings that a key can have. At the limit, a write must replace some siblings by passing the context of a read.
   * Each replica counts only the siblings that it coordinated, so a key can have more after a partition.
   */
  readonly siblingsMax?: number | undefined
  /**
   * The most bytes that the siblings of one key can have together. At the limit, a write must replace the siblings. A single
   * value can always have `valueBytesMax`.
   */
  readonly siblingBytesMax?: number | undefined
  /** The most keyspaces that a replica registers: 256 by default. */
  readonly keyspacesMax?: number | undefined
  /**
   * The most bytes of hints that a replica stores for each unreachable replica. At the limit, further hints go to another member.
   */
  readonly hintBytesMax?: number | undefined
  /**
   * The age at which a hint stops counting towards `hintBytesMax`, in milliseconds. The write itself is kept until the replicas
   * of its key have it.
   */
  readonly hintAgeMsMax?: number | undefined
  /**
   * The grace period of tombstones: a day by default. A key's record is removed this long after the key was deleted or
   * has expired, once all of its replicas agree. 0 keeps tombstones for ever. With a period of only seconds, slow writes fail.
   */
  readonly horizonMs?: number | undefined
  /** The maximum size of a key, in bytes of UTF-8: 1,024 by default. */
  readonly keyBytesMax?: number | undefined
  /** The maximum size of an encoded value, in bytes: 1 MiB by default. */
  readonly valueBytesMax?: number | undefined
}

export type ResolvedCore = { readonly [Name in keyof CoreOptions]-?: number }

interface Bound {
  readonly default: number
  readonly min: number
  readonly max: number
}

const CORE_BOUNDS: { readonly [Name in keyof ResolvedCore]: Bound } = {
  timeoutMs: { default: 5_000, min: 1, max: 3_600_000 },
  heartbeatMs: { default: 1_000, min: 10, max: 60_000 },
  driftMsMax: { default: 10_000, min: 0, max: 86_400_000 },
  clockDriftMax: { default: 0.1, min: 0, max: 0.5 },
  leaseMsMax: { default: 60_000, min: 50, max: 3_600_000 },
  groupsMax: { default: 65_536, min: 1, max: 1_048_576 },
  seatsMax: { default: 1_024, min: 1, max: 65_536 },
  inFlightMax: { default: 8_192, min: 1, max: 16_384 },
  exchangeMs: { default: 10_000, min: 0, max: 86_400_000 },
  siblingsMax: { default: 64, min: 1, max: 512 },
  siblingBytesMax: { default: 4_194_304, min: 1, max: 268_435_456 },
  keyspacesMax: { default: 256, min: 1, max: 65_535 },
  hintBytesMax: { default: 67_108_864, min: 0, max: 2 ** 40 },
  hintAgeMsMax: { default: 10_800_000, min: 0, max: 2_592_000_000 },
  horizonMs: { default: 86_400_000, min: 0, max: 31_536_000_000 },
  keyBytesMax: { default: 1_024, min: 1, max: 32_768 },
  valueBytesMax: { default: 1_048_576, min: 1, max: 268_435_456 },
}

/** A message may be under way for at most a quarter of the grace period, and clocks are reported twice per heartbeat. */
const HORIZON_HEARTBEATS = 8

/** The names of the core's options, for callers that add their own. */
export const CORE_FIELDS: readonly string[] = Object.keys(CORE_BOUNDS)

/** Checks the core's options and fills in defaults. Throws `QUORATE_INVALID_OPTION`. */
export function resolveCore(options: CoreOptions): ResolvedCore {
  const resolved: Record<string, number> = {}
  for (const [name, bound] of Object.entries(CORE_BOUNDS)) {
    const value = options[name as keyof CoreOptions] ?? bound.default
    if (typeof value !== 'number' || !(value >= bound.min && value <= bound.max)) {
      throw invalid(`${name} is ${shown(value)}: use ${bound.min} to ${bound.max}`)
    }
    resolved[name] = value
  }
  return checkHorizon(resolved as unknown as ResolvedCore)
}

/** Refuses a grace period that is too short to be measured, or that a hint could outlive. */
function checkHorizon(core: ResolvedCore): ResolvedCore {
  const { horizonMs, heartbeatMs, hintAgeMsMax } = core
  if (horizonMs === 0) return core
  if (horizonMs < HORIZON_HEARTBEATS * heartbeatMs) {
    const least = HORIZON_HEARTBEATS * heartbeatMs
    throw invalid(`horizonMs is ${horizonMs}, with heartbeats of ${heartbeatMs} ms: use at least ${least}, or 0`)
  }
  if (2 * hintAgeMsMax > horizonMs) {
    throw invalid(
      `hintAgeMsMax is ${hintAgeMsMax} and horizonMs ${horizonMs}: use at most half of horizonMs, so that no hint ` +
        'outlives the tombstone of its key',
    )
  }
  return core
}
