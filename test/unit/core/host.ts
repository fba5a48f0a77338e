/**
 * Hosts of one coordinator or one replica, for tests that give it each input by hand.
 *
 * A host has a clock that the test sets, and does the duties of protocol/step.ts after each input. It delivers no
 * messages: the test reads them from the step, and decides what arrives.
 */
import { Random } from '../../../src/core/base/random.ts'
import { Coordinator, type CoordinatorConfig } from '../../../src/core/coordinator/coordinator.ts'
import { membershipOf, type Membership } from '../../../src/core/model/membership/membership.ts'
import type { KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import { resolveCore, resolveKeyspace, type AnyKeyspaceOptions } from '../../../src/core/model/options/options.ts'
import { OWN_KEYSPACE } from '../../../src/core/model/records/own-records.ts'
import type { RecordChange, RecordWrite, StoredRecord } from '../../../src/core/model/records/record.ts'
import type { LocalMessage, ToCoordinator, ToReplica } from '../../../src/core/protocol/message.ts'
import { Step, type Address, type Now } from '../../../src/core/protocol/step.ts'
import { NO_BOOT } from '../../../src/core/recovery/boot-counter.ts'
import { Replica, type ReplicaConfig } from '../../../src/core/replica/replica.ts'
import type { Call } from '../../../src/core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../../src/core/requests/keyspace.ts'

export const WALL_MS = Date.UTC(2026, 0, 1)
/** The address of a connection. */
export const CLIENT = 1_024
const OPTIONS = resolveCore({})

export type Input = (now: Now, step: Step) => void

export interface Sent {
  readonly to: Address
  readonly message: LocalMessage
}

/** Members without zones, whose ids are these letters. */
export function membersNamed(letters = 'abc'): Membership {
  return membershipOf(letters.split('').map((id) => ({ id, zone: '' })))
}

export function sentBy({ to, messages }: Step): Sent[] {
  return messages.map((message, at) => ({ to: to[at] as Address, message }))
}

interface ClockSetting {
  /** 100 by default. */
  readonly monoMs?: number
  /** Stops the wall clock at this time. By default it is `WALL_MS + monoMs`. */
  readonly wallMs?: number
}

abstract class Host {
  monoMs: number
  protected wallMs: number | undefined
  readonly #now = { monoMs: 0, wallMs: 0 }

  constructor({ monoMs = 100, wallMs }: ClockSetting) {
    this.monoMs = monoMs
    this.wallMs = wallMs
  }

  /** Always the same object, as in a real host, so a machine that keeps it sees it change. */
  get now(): Now {
    this.#now.monoMs = this.monoMs
    this.#now.wallMs = this.wallMs ?? WALL_MS + this.monoMs
    return this.#now
  }

  /** Runs one turn. Hosts that share a clock are given its time. */
  act(input: Input, now = this.now): Step {
    const step = new Step()
    input(now, step)
    this.endTurn(step, now)
    return step
  }

  /** The host's duties. A subclass extends it to see every step. */
  protected abstract endTurn(step: Step, now: Now): void
}

interface CoordinatorSetting extends ClockSetting, Partial<CoordinatorConfig> {
  /** Whether steps show single requests in place of batches. False by default. */
  readonly unbatches?: boolean
}

type Pong = Extract<ToCoordinator, { readonly kind: 'pong' }>

/** By default the coordinator of a client of a, b and c. It has no links until it meets replicas. */
export class HostedCoordinator extends Host {
  readonly coordinator: Coordinator
  readonly membership: Membership
  /** Of all replies so far. */
  readonly results: unknown[] = []
  /** The id of the latest call. */
  callId = 0
  readonly #unbatches: boolean

  constructor(setting: CoordinatorSetting = {}) {
    super(setting)
    this.membership = setting.membership ?? membersNamed()
    this.#unbatches = setting.unbatches ?? false
    this.coordinator = new Coordinator({
      name: 'client',
      membership: this.membership,
      local: -1,
      boot: undefined,
      zone: '',
      options: OPTIONS,
      random: setting.random ?? new Random(1),
      ...setting,
    })
  }

  protected endTurn(step: Step, now: Now): void {
    this.coordinator.flush(now, step)
    if (this.#unbatches) step.unbatch()
    for (const { result } of step.replies) this.results.push(result)
  }

  keyspaceOf(name: string, options: AnyKeyspaceOptions): Keyspace {
    return this.coordinator.keyspace(resolveKeyspace(name, options, this.membership))
  }

  /** The link is up, and the replica answers a ping. */
  meet(replica: number, pong: Partial<Pong> = {}): void {
    this.link(replica, true)
    this.pong(replica, pong)
  }

  link(replica: number, isUp: boolean): Step {
    return this.act((now, step) => this.coordinator.linked(replica, isUp, now, step))
  }

  /** By default the round trip took no time, and the incarnation is the replica's index plus one. */
  pong(replica: number, pong: Partial<Pong> = {}): Step {
    const usual = { kind: 'pong', sentAt: this.now.monoMs, clock: 0, incarnation: replica + 1, run: 1 } as const
    return this.receive({ ...usual, ...pong }, replica)
  }

  call(call: Call): Step {
    return this.act((now, step) => (this.callId = this.coordinator.call(call, now, step)))
  }

  cancel(id = this.callId): Step {
    return this.act((now, step) => this.coordinator.cancel(id, now, step))
  }

  receive(message: ToCoordinator, from: Address): Step {
    return this.act((now, step) => this.coordinator.receive(message, from, now, step))
  }

  /** The receiver of a request answers with its id, its round and these fields. */
  respond({ to, message }: Sent, fields: object): Step {
    const { id, round } = message as { readonly id: number; readonly round: number }
    return this.receive({ id, round, ...fields } as ToCoordinator, to)
  }

  tick(afterMs = 0): Step {
    this.monoMs += afterMs
    return this.act((now, step) => this.coordinator.tick(now, step))
  }

  close(): Step {
    return this.act((now, step) => this.coordinator.close(now, step))
  }
}

/** A `MemoryDisk`, or the simulator's disk for a test that loses what was not flushed. */
type Disk = ReplicaConfig['records'] & {
  stage(change: RecordChange): void
  own(): readonly RecordWrite[]
}

/** Keeps every write at once. */
export class MemoryDisk {
  /** By `${keyspace} ${key}`. */
  stored: Map<string, StoredRecord>
  full = false

  constructor(stored = new Map<string, StoredRecord>()) {
    this.stored = stored
  }

  read(keyspace: number, key: string): StoredRecord | undefined {
    return this.stored.get(`${keyspace} ${key}`)
  }

  stage({ keyspace, key, record }: RecordChange): void {
    if (record === undefined) this.stored.delete(`${keyspace} ${key}`)
    else this.stored.set(`${keyspace} ${key}`, record)
  }

  /** In the order of their first writes. */
  recordsIn(keyspace: number): RecordWrite[] {
    const prefix = `${keyspace} `
    return [...this.stored].flatMap(([place, record]) =>
      place.startsWith(prefix) ? [{ keyspace, key: place.slice(prefix.length), record }] : [],
    )
  }

  own(): RecordWrite[] {
    return this.recordsIn(OWN_KEYSPACE)
  }
}

/** The peers tell a replica that they know no other life of it. Returns the writes that follow. */
export function vouchFor(replica: Replica, now: Now): readonly RecordChange[] {
  const step = new Step()
  replica.recovery.tick(now, step)
  const acceptor = { abstains: [], kept: 0, recoveryEpochs: [], boots: [], bound: 0, revision: 0, forgottenAt: 0 }
  const told = { kind: 'announced', before: NO_BOOT, whole: true, remembers: true, known: 0, collected: [] } as const
  const recollection = { voted: 0, recalls: true, hadAnother: false, acceptor }
  for (const { to: peer, message } of sentBy(step)) {
    if (message.kind !== 'announce') continue
    const about = { id: message.id, incarnation: 1_000 + peer, to: message.incarnation }
    replica.receive({ ...told, ...recollection, ...about }, peer, now, step, peer)
  }
  return step.writes
}

export type ReplicaSetting = Partial<Omit<ReplicaConfig, 'records'>>

/**
 * By default replica a of a, b and c, which reaches no peer. It starts on the own records of its disk. Unless the test gives it an
 * `antiEntropy` setting and plays its peers, they have confirmed its data behind the scenes.
 */
export class HostedReplica<Storage extends Disk = MemoryDisk> extends Host {
  readonly disk: Storage
  membership: Membership
  replica: Replica
  readonly #setting: ReplicaSetting

  constructor(disk: Storage, setting: ClockSetting & ReplicaSetting = {}) {
    super(setting)
    this.disk = disk
    this.membership = setting.membership ?? membersNamed()
    this.#setting = setting
    this.replica = this.#start(setting)
  }

  #start(setting: ReplicaSetting): Replica {
    const { index = 0, own = this.disk.own() } = setting
    const boot = { incarnation: index + 1, run: 1 }
    const { membership, disk: records } = this
    const antiEntropy = { random: new Random(1), usable: () => false, asOf: () => 0 }
    const replica = new Replica({ index, boot, own, options: OPTIONS, antiEntropy, ...setting, membership, records })
    if (setting.antiEntropy === undefined) for (const change of vouchFor(replica, this.now)) records.stage(change)
    return replica
  }

  /** Another process starts on the same disk, with the first setting but for these changes. */
  restart(changes: ReplicaSetting = {}): void {
    this.membership = changes.membership ?? this.membership
    this.replica = this.#start({ ...this.#setting, own: this.disk.own(), ...changes })
  }

  protected endTurn(step: Step): void {
    for (const change of step.writes) this.disk.stage(change)
  }

  receive(message: ToReplica, from = CLIENT, now = this.now): Step {
    return this.act((_, step) => this.replica.receive(message, from, now, step), now)
  }

  /** A client opens a keyspace. */
  register(definition: KeyspaceDefinition, confirmed = true): Step {
    return this.receive({ kind: 'open', id: 1, round: 0, name: definition.name, definition, confirmed })
  }

  tick(afterMs = 0): Step {
    this.monoMs += afterMs
    return this.act((now, step) => this.replica.tick(now, step))
  }
}
