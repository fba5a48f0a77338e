/** Does to a fleet what a program's faults and changes say, and brings it back to health. */
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateError } from '../../../src/index.ts'
import { MACHINES, NEWCOMERS, REPLICAS, type Fleet, type ReplicaId } from './fleet.ts'
import type { Loss } from './history.ts'
import type { Change, Fault } from './programs.ts'

/** Far beyond the time limit of any call. */
export const HANG_MS = 60_000

type Absence = 'crash' | 'drain' | 'wipe' | 'removed' | 'new'

export class Operator {
  readonly losses: Loss[] = []
  /** Whether a disk was wiped, or a member that makes calls was left out of a target. */
  hasLostDisk = false
  readonly #fleet: Fleet
  readonly #onKilled: (id: ReplicaId) => void
  /** Replicas that are being restarted. */
  readonly #away = new Map<ReplicaId, Promise<void>>()
  readonly #requests = new Set<Promise<unknown>>()
  /** When the data of each replica began, if not with the program. */
  readonly #sinceMs = new Map<ReplicaId, number>()
  #hasFaults = false
  #hasWiped = false
  /** The last target. */
  #members: readonly ReplicaId[] | undefined

  constructor(fleet: Fleet, onKilled: (id: ReplicaId) => void) {
    this.#fleet = fleet
    this.#onKilled = onKilled
    fleet.onRemoved = (id) => this.#keepAway(id, 'removed')
  }

  isUp(id: ReplicaId): boolean {
    return this.#fleet.ids.includes(id) && !this.#away.has(id)
  }

  strike(fault: Fault): void {
    const { world } = this.#fleet
    this.#hasFaults = true
    switch (fault.kind) {
      case 'slow':
        return world.network.slow(fault)
      case 'skew':
        return world.machine(fault.machine).clock.setOffset(fault.aheadMs)
      case 'cut':
        return world.network.cut(fault)
      case 'isolate':
        return world.network.partition(
          [fault.replica],
          [...MACHINES, ...NEWCOMERS].filter((name) => name !== fault.replica),
        )
      case 'pause':
        return world.machine(fault.replica).pause()
      case 'heal':
        return this.#heal()
      default:
        return this.#keepAway(fault.replica, fault.kind)
    }
  }

  /** Resolves with the error, if the request fails. The change itself can go on. */
  request(change: Extract<Change, { readonly isAwaited: boolean }>): Promise<QuorateError | undefined> {
    const client = this.#fleet.store('client')
    const timeoutMs = change.isAwaited ? 8_000 : 2_000
    if (change.kind === 'members') this.#aimAt(change.ids)
    // The timeout of an alteration is that of each step, and keys move for as long as it takes.
    const send = (): Promise<unknown> =>
      change.kind === 'members'
        ? client.setMembers(change.ids, { timeoutMs })
        : client.alterKeyspace(change.keyspace, change.options, { timeoutMs, signal: AbortSignal.timeout(timeoutMs) })
    const failed = (error: unknown): QuorateError => {
      if (error instanceof QuorateError) return error
      throw error
    }
    const request = this.#fleet.world
      .machine('client')
      .run(send)
      .then(() => undefined, failed)
    this.#requests.add(request)
    return request
  }

  /** Stops these nodes together, starts them again, and resolves when the cluster is whole. */
  async restart(ids: readonly ReplicaId[]): Promise<void> {
    await this.#finishChanges()
    await this.#fleet.whole()
    const { world } = this.#fleet
    const running = ids.filter((id) => this.isUp(id))
    await Promise.all(running.map((id) => world.machine(id).run(() => this.#fleet.node(id).drain())))
    for (const id of running) this.#keepAway(id, 'crash')
    await Promise.all(this.#away.values())
    await this.#fleet.whole()
  }

  /** Heals all faults, and resolves when the last target is reached and all nodes run. */
  async mend(): Promise<void> {
    this.#heal()
    if ((this.#members ?? this.#fleet.ids).length < 3) this.#aimAt(REPLICAS)
    await this.#finishChanges()
  }

  /** Earlier requests have ended by then, so this one is the last. */
  async #finishChanges(): Promise<void> {
    const members = this.#members
    await Promise.all(this.#requests)
    if (members !== undefined) {
      const reach = (): Promise<void> => this.#fleet.store('client').setMembers(members, { timeoutMs: HANG_MS })
      await reach().catch(async (error: unknown) => {
        // The manual refuses to remove members that may have the only copies and cannot be reached. Links take time to come back.
        if (!this.#hasFaults || !String(error).includes('may be on none of the members that are left')) throw error
        await this.#fleet.linked(() => this.#fleet.ids.filter((id) => !this.#away.has(id)))
        await reach()
      })
      await this.#untilRemoved(members)
    }
    while (this.#away.size > 0) await Promise.all(this.#away.values())
  }

  /** Those that were removed hear of it, and join again. */
  async #untilRemoved(members: readonly ReplicaId[]): Promise<void> {
    const isSpare = (id: ReplicaId): boolean =>
      this.isUp(id) &&
      this.#fleet
        .node(id)
        .members()
        .some((member) => member.id === id && member.spare === true)
    const areSpares = (): boolean => this.#fleet.ids.every((id) => members.includes(id) || isSpare(id))
    for (let waitedMs = 0; waitedMs < 3_000 && (this.#hasFaults || !areSpares()); waitedMs += 100) await sleep(100)
  }

  #aimAt(ids: readonly ReplicaId[]): void {
    const leaving = (this.#members ?? this.#fleet.ids).filter((id) => !ids.includes(id))
    for (const id of leaving) this.#lose(id)
    this.hasLostDisk ||= leaving.some((id) => MACHINES.some((name) => name === id))
    this.#members = ids
    for (const id of ids.filter((one) => !this.#fleet.ids.includes(one))) this.#keepAway(id, 'new')
  }

  #lose(id: ReplicaId): void {
    this.losses.push({ id, sinceMs: this.#sinceMs.get(id) ?? 0 })
  }

  #keepAway(id: ReplicaId, how: Absence): void {
    if (this.#away.has(id)) return
    if (how === 'new') this.#sinceMs.set(id, this.#fleet.world.elapsedMs)
    // The client's machine never crashes.
    const back = this.#fleet.world
      .machine('client')
      .run(() => (how === 'new' ? this.#fleet.open(id) : this.#bounce(id, how)))
    this.#away.set(
      id,
      back.finally(() => this.#away.delete(id)),
    )
  }

  async #bounce(id: ReplicaId, how: Absence): Promise<void> {
    const machine = this.#fleet.world.machine(id)
    if (how === 'drain') await machine.run(() => this.#fleet.node(id).drain())
    // A call that the drain has ended may still be on its way to the caller.
    await sleep(how === 'drain' || how === 'removed' ? 50 : 0)
    machine.crash()
    this.#onKilled(id)
    // A write at `quorum` survives the loss of one disk.
    if (how === 'wipe' && !this.#hasWiped) {
      machine.disk.remove('data')
      this.#lose(id)
      this.#hasWiped = this.hasLostDisk = true
    }
    if (how === 'removed') this.#fleet.forget(id)
    await sleep(200)
    await this.#fleet.open(id)
  }

  #heal(): void {
    this.#fleet.world.network.heal()
    for (const id of this.#fleet.ids) this.#fleet.world.machine(id).resume()
  }
}
