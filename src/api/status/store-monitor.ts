/**
 * Computes `status()` and `health()` of a store from its coordinator, engine and telemetry.
 */
import { redactAddress } from '../../core/base/redact.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import { isPresent } from '../../core/model/membership/layout.ts'
import type { Membership } from '../../core/model/membership/membership.ts'
import { publicName } from '../../core/model/membership/places.ts'
import { inEffect } from '../../core/model/membership/placement.ts'
import {
  definitionFingerprint,
  definitionText,
  type KeyspaceDefinition,
} from '../../core/model/options/keyspace-definition.ts'
import { USUAL_COPIES } from '../../core/model/options/quorum-options.ts'
import { areHonoured } from '../calls/cp-levels.ts'
import { handleOptionsText } from '../../core/model/options/ways-to-tune.ts'
import type { Levels } from '../../core/model/quorum/level.ts'
import { majorityOf } from '../../core/model/quorum/quorum.ts'
import type { Reachability } from '../../core/protocol/notice.ts'
import type { Engine } from '../../runtime/engine.ts'
import type { Duty } from '../../runtime/links/replica-refusals.ts'
import { hasLevel, type HandleLevels } from '../calls/handle-levels.ts'
import { fewCopies, memberWarnings } from './few-copies.ts'
import type { GroupHealth, Health, KeyspaceHealth } from './health.ts'
import { MarginGauge } from './margins.ts'
import { placementWarnings } from './placement-warnings.ts'
import { obstaclesOf, STORAGE_STALLED, type Obstacle } from './readiness.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import { setOf } from '../../core/model/membership/member-set.ts'
import type { DiskStatus, MoveStatus } from '../../core/protocol/report-message.ts'
import { missingCopies } from '../../core/reports/missing-copies.ts'
import { moveStatusOf } from '../../core/reports/move-status.ts'

/** The state of one replica, as a coordinator sees it. */
export interface ReplicaStatus {
  /** Whether the replica can be reached. */
  readonly state: Reachability
  /** A readable reason why the replica is unusable; `undefined` while it is usable. */
  readonly reason: string | undefined
  /** The address at which this process last dialed it. `undefined` for the replica in this process. */
  readonly url: string | undefined
  /** The name of its process: the replica's id, unless the process was replaced. */
  readonly process: string
  /** Smoothed round trip. 0 for the replica in this process, and before the first answer. */
  readonly latencyMs: number
  /** The round trip of the latest pings. Unlike `latencyMs` it includes no wait for a disk. */
  readonly pingMs?: number
  /** Messages that could not be sent because there was no link or its buffer was full. */
  readonly dropped: number
  readonly zone: string
  /**
   * The requests that the replica last reported to refuse, because its disk is nearly full or it is recovering lost
   * data. Empty if the replica runs a release that does not report refusals.
   */
  readonly refuses: readonly Duty[]
}

export interface StoreStatus {
  readonly id: string
  readonly role: 'node' | 'client'
  readonly clusterId: string
  /** The fingerprint of the cluster's initial members. It is equal in all processes of a cluster. */
  readonly epoch: number
  readonly zone: string
  readonly replicas: Readonly<Record<string, ReplicaStatus>>
  /** Calls in flight. */
  readonly inFlight: number
  /** Keyspaces opened through this store. */
  readonly keyspaces: readonly KeyspaceDefinition[]
  /**
   * Warnings about keyspaces whose settings the current members and zones cannot satisfy, with advice on what to
   * change. Omitted if there are none.
   */
  readonly warnings?: readonly string[]
  /** The change of the members or of an `n` that is under way. Omitted if there is none. */
  readonly move?: MoveStatus
  /** How full the disk is, and how long its flushes take. Omitted for a client, and for a replica in memory. */
  readonly disk?: DiskStatus
}

export interface MonitorParts extends Pick<StoreStatus, 'role' | 'clusterId' | 'zone'> {
  readonly name: string
  readonly isFleet: boolean
  readonly membership: Membership
  readonly coordinator: Coordinator
  readonly engine: Engine
  readonly gate: CallGate
}

/** A handle whose calls are refused. */
export interface Misfit {
  readonly message: string
  /** Whether the process is unready for it. Otherwise it is a warning. */
  readonly stopsStart: boolean
}

/** What the store knows of its handles. */
interface Handles {
  levelsOf(name: string): readonly HandleLevels[]
  warnOnce(name: string, warning: string): void
  readonly held: {
    misfits(known: readonly KeyspaceDefinition[]): readonly Misfit[]
    ready(): void
    isStarting(name: string): boolean
  }
}

type HandleTrouble = Misfit & Obstacle

export class StoreMonitor {
  readonly #parts: MonitorParts
  readonly #margins: MarginGauge
  readonly #handles: Handles
  /** Whether `health` has ever reported it. */
  #wasReady = false

  constructor(parts: MonitorParts, handles: Handles) {
    this.#handles = handles
    this.#parts = parts
    this.#margins = new MarginGauge(parts)
  }

  status(opened: readonly KeyspaceDefinition[]): StoreStatus {
    const { name: id, role, clusterId, zone, membership, coordinator, engine } = this.#parts
    const { monoMs } = engine.now
    const replicas: Record<string, ReplicaStatus> = {}
    membership.members.forEach((member, index) => {
      if (!isPresent(membership, index)) return
      replicas[publicName(member)] = {
        state: coordinator.peers.state(index, monoMs),
        reason: coordinator.peers.reason(index, monoMs),
        url: redactAddress(engine.members.addressOf(member.id) ?? '') || undefined,
        process: engine.members.processOf(index),
        latencyMs: coordinator.peers.latencyMs(index),
        pingMs: coordinator.peers.linkTo(index).pingMs,
        dropped: engine.links.outboxes.get(index)?.dropped ?? 0,
        zone: member.zone,
        refuses: engine.refusals.refusedBy(index, monoMs),
      }
    })
    const keyspaces = opened.map((definition) => inEffect(definition, membership.layout))
    const { epoch } = membership
    const status = { id, role, clusterId, epoch, zone, replicas, inFlight: coordinator.inFlight, keyspaces }
    const warnings = this.#placementWarnings(opened)
    const move = this.#move(opened)
    return { ...status, ...(warnings.length > 0 && { warnings }), ...(move && { move }) }
  }

  #move(opened: readonly KeyspaceDefinition[]): MoveStatus | undefined {
    const { membership, engine } = this.#parts
    const { replica } = engine.refusals.local ?? {}
    const move = moveStatusOf(membership.layout, replica?.keyspaces().map(({ definition }) => definition) ?? opened)
    if (move === undefined) return undefined
    const { waitsFor = '', copiedShare: copied } = replica?.reconfiguration ?? {}
    return { ...move, ...(waitsFor !== '' && { waitsFor }), ...(copied !== undefined && { copied }) }
  }

  #placementWarnings(definitions: readonly KeyspaceDefinition[]): readonly string[] {
    const { membership, zone, gate } = this.#parts
    const { series } = gate.telemetry.times
    return definitions.flatMap((definition) => {
      const called = series.filter(({ keyspace }) => keyspace === definition.name).map(({ level }) => level)
      return placementWarnings(definition, membership.layout, {
        levels: [...this.#handles.levelsOf(definition.name).flatMap(({ read, write }) => [read, write]), ...called],
        zone,
      })
    })
  }

  /** A node passes its own `obstaclesFor`, which adds the obstacles of its replica. */
  health(known: readonly KeyspaceDefinition[], obstaclesFor: StoreMonitor['obstacles']): Health {
    const { layout } = this.#parts.membership
    const { monoMs } = this.#parts.engine.now
    const definitions = new Map(known.map((definition) => [definitionText(definition), definition]))
    const keyspaces = [...definitions.values()].map((definition) => {
      return { definition, margins: this.#margins.of(definition, monoMs) }
    })
    const all = [
      ...obstaclesFor(keyspaces, monoMs),
      ...(this.#parts.engine.refusals.isStalled ? [STORAGE_STALLED] : []),
    ]
    const lacking = this.#tolerated(all, keyspaces, monoMs)
    const troubles = this.#troublesOfHandles(keyspaces, monoMs)
    const stopping = troubles.filter(({ stopsStart }) => stopsStart)
    const obstacles = [
      ...all.filter((obstacle) => !lacking.includes(obstacle)),
      ...stopping.map(({ code, message }) => ({ code, message })),
    ]
    this.#wasReady ||= obstacles.length === 0
    if (obstacles.length === 0) this.#handles.held.ready()
    const { peers } = this.#parts.coordinator
    const unreached = layout.members.flatMap(({ id }, index) => (peers.usable(index, monoMs) ? [] : [id]))
    const reached = setOf(layout.now.holders.filter((holder) => peers.usable(holder, monoMs)))
    const clockWarning = peers.clockOffsets.warning(peers.names)
    const missing = missingCopies(layout, known, reached)
    const counted = keyspaces.map(({ definition, margins }) => ({
      definition: inEffect(definition, layout),
      margins: this.#margins.withDebts(definition, margins),
    }))
    return {
      ready: obstacles.length === 0,
      obstacles,
      warnings: [
        ...fewCopies(
          counted.map(({ definition }) => definition),
          layout,
        ),
        ...this.#placementWarnings([...definitions.values()]),
        ...memberWarnings(layout, unreached, known),
        ...[...lacking, ...troubles.filter((trouble) => !stopping.includes(trouble))].map(({ message }) => message),
        ...(clockWarning === undefined ? [] : [clockWarning]),
        ...this.#parts.gate.telemetry.largeContexts.warnings.values(),
      ],
      keyspaces: counted,
      groups: this.#groups(monoMs),
      ...((missing > 0 || known.length > 0 || this.#parts.role === 'node') && { missingCopies: missing }),
      ...countersOf(this.#parts.gate.telemetry),
    }
  }

  /** Handles whose options do not fit, and those whose levels need more replicas than their keyspace does. */
  #troublesOfHandles(keyspaces: readonly KeyspaceHealth[], nowMs: number): readonly HandleTrouble[] {
    const misfits = this.#handles.held.misfits(keyspaces.map(({ definition }) => definition))
    const unserved = keyspaces.flatMap((keyspace) => {
      const handles = this.#handles.levelsOf(keyspace.definition.name).filter(hasLevel)
      if (handles.length === 0 || this.obstacles([keyspace], nowMs).length > 0) return []
      return handles.flatMap((levels) => this.#troubleOf(keyspace.definition, levels, nowMs) ?? [])
    })
    return [...misfits.map((misfit) => ({ code: 'keyspace-mismatch', ...misfit }) as const), ...unserved]
  }

  #troubleOf(definition: KeyspaceDefinition, levels: HandleLevels, nowMs: number): HandleTrouble | undefined {
    const { name, mode, n } = definition
    const served = mode === 'ap' ? this.#margins.served(definition, levels, nowMs) : []
    const stopsStart = this.#handles.held.isStarting(name)
    const misfit = (message: string): HandleTrouble => {
      this.#handles.warnOnce(name, `calls through a handle of this program are refused: ${message}`)
      return { code: 'keyspace-mismatch', message, stopsStart }
    }
    if (mode === 'cp' && areHonoured(levels)) return undefined
    if (served.length === 0)
      return misfit(
        `keyspace ${name}, with mode ${mode} and n ${n}, has no such levels as ${handleOptionsText(levels)}`,
      )
    if (levels.isBounded === true && !this.#margins.isStrict(definition, levels.read))
      return misfit(`keyspace ${name}: maxStaleMs needs strict reads, which ${handleOptionsText(levels)} does not give`)
    const sides = (['read', 'write'] as const).filter((side, at) => levels[side] !== undefined && served[at] !== 'here')
    const message = `keyspace ${name}: too few replicas can be reached to ${sides.join(' and ')} every key with ${handleOptionsText(levels)}`
    return sides.length === 0 ? undefined : { code: 'no-quorum', message, stopsStart }
  }

  /** The obstacles that are only warnings. Were all survivors not ready, no request would reach the keys that they still serve. */
  #tolerated(obstacles: readonly Obstacle[], keyspaces: readonly KeyspaceHealth[], nowMs: number): readonly Obstacle[] {
    const shared = obstacles.filter(({ code }) => code === 'no-quorum' || code === 'no-leader')
    if (shared.length === 0 || this.#servesLevelsInUse(keyspaces, nowMs)) return shared
    if (this.#wasReady && (this.#hasServingMajority(nowMs) || this.#servesHandles(keyspaces, nowMs))) return shared
    return this.#servesSomeKeys(nowMs) ? shared.filter(({ code }) => code === 'no-quorum') : []
  }

  /** Whether each keyspace that lacks its own quorums is used here only at other levels, and is served at those. */
  #servesLevelsInUse(keyspaces: readonly KeyspaceHealth[], nowMs: number): boolean {
    const lacking = keyspaces.filter((keyspace) => this.obstacles([keyspace], nowMs).length > 0)
    const isServed = ({ definition }: KeyspaceHealth): boolean => {
      const served = this.#handles.levelsOf(definition.name).map((levels) => {
        return hasLevel(levels) && definition.mode === 'ap' ? this.#margins.served(definition, levels, nowMs) : []
      })
      return served.length > 0 && served.every((sides) => sides.length > 0 && sides.every((side) => side === 'here'))
    }
    return lacking.length > 0 && lacking.every(isServed)
  }

  #hasServingMajority(nowMs: number): boolean {
    const { membership, coordinator, engine } = this.#parts
    const { holders } = membership.layout.now
    const serves = (holder: number): boolean =>
      coordinator.peers.usable(holder, nowMs) &&
      engine.refusals.refusedBy(holder, nowMs).every((duty) => duty === 'leader-votes')
    return holders.filter(serves).length >= majorityOf(holders.length)
  }

  /** Whether some handle is served here, and none better elsewhere. Without handles, all keyspaces count at their own levels. */
  #servesHandles(keyspaces: readonly KeyspaceHealth[], nowMs: number): boolean {
    const hasHandles = keyspaces.some(({ definition }) => this.#handles.levelsOf(definition.name).length > 0)
    const served = new Set(
      keyspaces.flatMap(({ definition }) => {
        const levels = hasHandles ? this.#handles.levelsOf(definition.name) : [{}]
        return levels.flatMap((ofHandle) => this.#margins.served(definition, ofHandle, nowMs))
      }),
    )
    return served.has('here') && !served.has('elsewhere')
  }

  /** Whether this is a fleet with more members than copies, and a majority of its voters can be reached. */
  #servesSomeKeys(nowMs: number): boolean {
    const { isFleet, membership, coordinator } = this.#parts
    const { holders, voters } = membership.layout.now
    const reached = voters.filter((voter) => coordinator.peers.usable(voter, nowMs)).length
    return isFleet && holders.length > USUAL_COPIES && reached >= majorityOf(voters.length)
  }

  /**
   * For an AP keyspace: these quorums as the levels of a handle, each lowered to the number of replicas that every key
   * has within reach. `undefined` if some key has none.
   */
  levelsThatServe(definition: KeyspaceDefinition, wanted: Levels): Levels | undefined {
    const { monoMs } = this.#parts.engine.now
    const reached = 1 + (this.#margins.of(definition, monoMs)?.one ?? -1)
    const [reads, writes] = this.#margins.served(definition, wanted, monoMs)
    if (reached === 0) return undefined
    // A level would keep fallback replicas from counting.
    const write = definition.sloppy === true ? undefined : writes === 'here' ? wanted.write : reached
    return { read: reads === 'here' ? wanted.read : reached, write }
  }

  obstacles(keyspaces: readonly KeyspaceHealth[], nowMs: number): readonly Obstacle[] {
    const { coordinator, engine, gate, membership } = this.#parts
    if (!gate.takesCalls) return [{ code: 'closing', message: 'this process is closing, and accepts no more calls' }]
    if (keyspaces.length === 0) {
      const present = membership.layout.now.holders
      const [members, reached] = [
        present.length,
        present.filter((index) => coordinator.peers.usable(index, nowMs)).length,
      ]
      if (reached >= majorityOf(members)) return []
      return [{ code: 'no-quorum', message: `${reached} of ${members} replicas can be reached: no majority` }]
    }
    const refusing = Object.fromEntries(
      coordinator.peers.names.flatMap((id, index) => {
        const duties = coordinator.peers.usable(index, nowMs) ? engine.refusals.refusedBy(index, nowMs) : []
        return duties.length === 0 ? [] : [[id, duties] as const]
      }),
    )
    return keyspaces.flatMap(({ definition, margins }) => {
      const fingerprint = definitionFingerprint(definition)
      const isLed = coordinator.leaders.leader({ fingerprint }, nowMs) !== undefined
      return obstaclesOf(definition, { margins, isLed, refusing })
    })
  }

  #groups(nowMs: number): readonly GroupHealth[] {
    const { gate, coordinator } = this.#parts
    const groups = new Map<string, GroupHealth>()
    for (const [group, leader] of gate.telemetry.tallies.leaders) {
      groups.set(group, { group, leader, isHere: false, leaseLeftMs: 0 })
    }
    for (const { group, candidate } of coordinator.seats.candidates) {
      const leader = candidate.leader(nowMs) ?? groups.get(group)?.leader
      const leaseLeftMs = candidate.leads(nowMs) ? candidate.leftMs(nowMs) : 0
      const known = groups.get(group)
      if (known?.isHere === true && leaseLeftMs === 0) continue
      groups.set(group, { group, leader, isHere: candidate.leads(nowMs), leaseLeftMs })
    }
    const led = coordinator.seats.ledGroups(nowMs)
    return [...groups.values()].map((one) => ({ ...one, isLed: led.has(one.group) }))
  }
}

function countersOf({
  tallies,
  times,
  lostUpdates,
  fenced,
  clockStepMs,
}: CallGate['telemetry']): Omit<Health, 'ready' | 'obstacles' | 'warnings' | 'keyspaces' | 'groups'> {
  return {
    calls: times.series,
    failed: Object.fromEntries(tallies.failed),
    repairs: Object.fromEntries(tallies.repairs),
    siblings: Object.fromEntries(tallies.siblings),
    lostUpdates: Object.fromEntries(lostUpdates.counts),
    exchanges: Object.fromEntries(tallies.exchanges),
    exchanged: tallies.exchanged,
    handedOver: tallies.handedOver,
    hintBytes: {},
    leaderChanges: tallies.leaderChanges,
    quorumLosses: tallies.quorumLosses,
    quorumRegained: tallies.quorumRegained,
    partitions: tallies.partitions,
    fenced: fenced + (tallies.failed.get('QUORATE_FENCED') ?? 0),
    damaged: tallies.damaged,
    rivals: tallies.rivals,
    broken: tallies.broken,
    clockStepMs,
    events: [...tallies.events],
  }
}
