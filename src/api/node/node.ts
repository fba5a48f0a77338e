/**
 * A node: a replica and a coordinator in this process.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { checkObject } from '../../core/base/shape.ts'
import { isPresent } from '../../core/model/membership/layout.ts'
import { indexOf, type Membership } from '../../core/model/membership/membership.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { checkTimeout } from '../../core/model/options/options.ts'
import { ClientTable, type ClientAccess } from '../../runtime/access/client-table.ts'
import type { Mesh } from '../../runtime/mesh.ts'
import { log } from '../../runtime/telemetry/log.ts'
import { checkCertificates, type Certificates } from '../../runtime/transport/certificates.ts'
import { checked } from '../calls/call-options.ts'
import { checkText } from '../calls/key-text.ts'
import type { Health, KeyspaceHealth } from '../status/health.ts'
import { NO_VOTES, obstaclesAt, STORAGE_FULL, type Obstacle } from '../status/readiness.ts'
import { drain, DRAIN_MS, remainingWork, type DrainLeft } from './drain.ts'
import { isBound } from './first-layout.ts'
import { Lifecycle, warn, type NodeParts } from './lifecycle.ts'
import { copyOf, type Copy } from './local-copy.ts'
import { nodeStatusOf, type NodeStatus } from './node-status.ts'
import { repair, repairOptions, type RepairOptions, type RepairResult } from './repair.ts'
import { Store } from './store.ts'
import { dataLossWarning, handoverError, namedSupervisor, type Supervisor } from './supervisor.ts'
import { UnfinishedChanges } from './unfinished-alters.ts'
import { Wiring } from './wiring.ts'
import { until } from '../../runtime/system/until.ts'

const ANY_LENGTH = { keyBytesMax: Infinity }

export class Node extends Store {
  readonly #wiring: Wiring
  readonly #parts: NodeParts
  readonly #lifecycle: Lifecycle
  #supervisor: Supervisor

  constructor(parts: NodeParts) {
    const { wiring } = parts
    super(wiring)
    this.#wiring = wiring
    this.#parts = parts
    const unfinished = new UnfinishedChanges({
      registered: () => this.definitions(),
      finish: (name) => this.alterKeyspace(name, {}),
      index: Math.max(0, indexOf(wiring.membership, wiring.id)),
      heartbeatMs: wiring.limits.heartbeatMs,
    })
    this.#supervisor = namedSupervisor(wiring)
    this.#lifecycle = new Lifecycle(parts, () => {
      unfinished.stop()
      return this.#supervisor.stop()
    })
  }

  /** The address on which this node listens. Only the path until the application's `server` listens. */
  get url(): string {
    return this.#wiring.mesh.url
  }

  override status(): NodeStatus {
    return nodeStatusOf(super.status(), this.#wiring, this.#lifecycle)
  }

  /**
   * Replaces the certificates of `tls`, for example before they expire. New links use them, and existing links stay open.
   *
   * Throws `QUORATE_INVALID_OPTION` for unusable certificates, and then keeps the current ones.
   */
  setSecureContext(tls: Certificates): void {
    checked(() => checkCertificates(tls))
    this.#wiring.mesh.renew(tls)
  }

  /**
   * Replaces the `clients` without a restart. Clients whose secret or rights have changed are disconnected, and reconnect.
   *
   * Throws `QUORATE_INVALID_OPTION` for an invalid list, and then keeps the current one.
   */
  setClients(clients: readonly ClientAccess[]): void {
    checked(() => this.#wiring.mesh.replaceClients(clients))
  }

  /** @internal Clients with a secret of their own, if the node was given any. */
  get clients(): ClientTable | undefined {
    return this.#wiring.mesh.clients
  }

  /** @internal For the access checks of the HTTP server. */
  get httpHooks(): Pick<Mesh, 'clientListeners' | 'settings'> {
    return this.#wiring.mesh
  }

  override health(): Health {
    const { names } = this.#wiring.coordinator.peers
    const bytes = this.#wiring.replica?.hintBytes ?? []
    const hintBytes = Object.fromEntries(
      names.flatMap((id, index) => (isPresent(this.membership, index) ? [[id, bytes[index] ?? 0]] : [])),
    )
    delete hintBytes[this.id]
    const health = super.health()
    return {
      ...health,
      warnings: [...health.warnings, ...this.#supervisor.warnings, ...this.#wiring.setAside.warnings],
      hintBytes,
    }
  }

  protected override obstacles(keyspaces: readonly KeyspaceHealth[], nowMs: number): readonly Obstacle[] {
    const { replica } = this.#wiring
    const here = this.#lifecycle.storage.full === true ? [STORAGE_FULL] : []
    // Not ready until it votes again: a rolling deploy would otherwise stop the last replica that knows the votes.
    if (replica?.votes === false && (this.#parts.slot !== undefined || replica.recovery?.hadEarlierData === true))
      here.push(NO_VOTES)
    const own = [...here, ...(replica === undefined ? [] : obstaclesAt(replica)), ...this.#supervisor.obstacles]
    return [...super.obstacles(keyspaces, nowMs), ...own]
  }

  protected override definitions(): readonly KeyspaceDefinition[] {
    return [...super.definitions(), ...(this.#wiring.replica?.keyspaces() ?? []).map(({ definition }) => definition)]
  }

  /**
   * Returns this replica's own copy of a key, for inspecting divergence. `undefined` if the keyspace is not registered here.
   * Throws `QUORATE_STORAGE` for a damaged record.
   */
  copy(keyspace: string, key: string): Copy | undefined {
    checked(() => {
      checkText('keyspace', keyspace, ANY_LENGTH)
      checkText('the key', key, ANY_LENGTH)
    })
    const known = this.#wiring.replica?.keyspaces().find(({ definition }) => definition.name === keyspace)
    return known && copyOf(this.#lifecycle.storage, known.definition, key)
  }

  /**
   * Runs an anti-entropy session with every other replica now, whatever `exchangeMs` says. Resolves with the result of
   * each; `unreachable` for a replica that cannot be reached. Rejects with `QUORATE_ABORTED` or `QUORATE_CLOSED`.
   */
  async repair(given: RepairOptions = {}): Promise<RepairResult> {
    const options = checked(() => repairOptions(given))
    const { engine, coordinator, replica } = this.#wiring
    const { names } = coordinator.peers
    const antiEntropy = replica?.antiEntropy
    if (antiEntropy === undefined) return {}
    return repair({ engine, antiEntropy, names, isClosed: () => this.#lifecycle.isClosing }, options)
  }

  /** Ends calls in flight with `QUORATE_CLOSED`, waits for the disk, and frees the port. Can be called twice. */
  override close(): Promise<void> {
    return this.#lifecycle.close()
  }

  /**
   * Closes gracefully: resigns all leaderships, refuses new calls, waits for calls in flight, delivers hints to reachable
   * replicas, and then closes. Resolves with the work that was left after `withinMs`, 3,000 ms by default.
   *
   * With `othersWithinMs` it first waits up to that long for all other replicas to serve, and works as usual meanwhile: a
   * recovering replica may need data that only this one still has.
   *
   * A process with `discover` hands its keys to those that stay, unless they can do without it for a while. The last steps of that
   * may use half of `withinMs` as well. If they still need it when the time is over, the result has an `error`. A node in memory
   * emits a process warning if it has to close while other replicas do not serve.
   */
  async drain(options: { readonly withinMs?: number; readonly othersWithinMs?: number } = {}): Promise<DrainLeft> {
    const { withinMs, othersWithinMs } = checked(() => {
      checkObject(options, 'the argument with the options of a drain')
      const { withinMs: within = DRAIN_MS, othersWithinMs: others } = options
      return { withinMs: checkTimeout(within), othersWithinMs: others === undefined ? 0 : checkTimeout(others) }
    })
    const lifecycle = this.#lifecycle
    const { wiring, logger } = this.#parts
    const leaveMs = othersWithinMs || withinMs
    const endsAtMs = performance.now() + leaveMs + withinMs
    // A process that has just returned may have the only copy of writes, on a disk that ends with it.
    const hasOffered = (): boolean =>
      lifecycle.isClosing || !(wiring.setAside.hasUnoffered || this.#supervisor.isRefused)
    if (!hasOffered()) await until(hasOffered, { withinMs: leaveMs / 2 })
    lifecycle.isDraining = true
    const plan = {
      heartbeatMs: wiring.limits.heartbeatMs,
      withinMs: endsAtMs - withinMs - performance.now(),
      overtimeMs: withinMs / 2,
      awaitsOthers: othersWithinMs > 0,
    }
    const waits = !lifecycle.isClosing && (plan.awaitsOthers || this.#parts.slot?.onRefused !== undefined)
    const { problem, isLoss = false } = (waits ? await this.#supervisor.leave(plan) : undefined) ?? {}
    const error = isLoss ? handoverError(wiring, problem ?? '') : undefined
    const danger = error ?? (lifecycle.isClosing ? undefined : dataLossWarning(wiring))
    if (danger) warn(danger, { id: this.id, logger })
    else if (problem !== undefined)
      log(logger, 'warn', `quorate ${this.id}: closes before others have taken its keys: ${problem}`)
    const leftMs = Math.min(withinMs, Math.max(withinMs - plan.overtimeMs, endsAtMs - performance.now()))
    const left = lifecycle.isClosing ? remainingWork(wiring) : await drain(wiring, leftMs)
    await lifecycle.close()
    return { ...left, ...(error && { error }) }
  }

  /** Stops like a crash, without resigning any leadership. For fault injection. @hidden */
  crash(): Promise<void> {
    return this.#lifecycle.close({ isCrash: true })
  }

  /** Stops because this member knows another process under the id. Returns the error, unless `meet` throws it. @hidden */
  refusedBy(member: string): QuorateError | undefined {
    if (this.#lifecycle.isClosing) return undefined
    const message =
      `replica ${member} refuses this process: another process runs as replica ${this.id}. This one has stopped. ` +
      'Run one process for each id, and give its address to the others'
    this.#wiring.notices.report({ kind: 'refused', replica: member, reason: message })
    return this.#lifecycle.stopRefused('in-use', message)
  }

  /** Stops because another process has replaced this one. Returns the error, unless `meet` throws it. @hidden */
  replacedBy(process: string): QuorateError | undefined {
    const message =
      `this process was replaced: replica ${this.id} is now process ${process}. This one has stopped, and its data is no ` +
      'longer used'
    this.#logUnconfirmed()
    return this.#lifecycle.stopRefused('replaced', message)
  }

  /** Stops because the members have removed this replica. @hidden */
  removed(): QuorateError | undefined {
    if (this.#lifecycle.isDraining) return undefined
    this.#logUnconfirmed()
    return this.#lifecycle.stopRefused('removed', `replica ${this.id} was removed from the cluster, and has stopped`)
  }

  /** A replica with an id does not join again, so the operator has to know if its data may have the only copy of a write. */
  #logUnconfirmed(): void {
    const { replica, notices, isDurable, isFleet } = this.#wiring
    const handover = replica?.offers?.leftovers.handover
    if (isFleet || this.#lifecycle.isClosing || handover?.left === 0) return
    const cause = handover?.why || 'this replica was left out while it was away'
    const remedy = isDurable ? '. Before you delete its directory, save it with quorate recover FILE --data' : ''
    notices.logRecords({
      state: isDurable ? 'kept' : 'given-up',
      count: handover?.left,
      why: `the members have not confirmed them, since ${cause}${remedy}`,
    })
  }

  /** Waits up to two heartbeats for the other replicas. Rejects if one of them refuses this process. @hidden */
  meet(atLeastMs = 0): Promise<void> {
    return this.#wiring.notices.deferUntil(this.#lifecycle.meet(atLeastMs))
  }

  /** Sets the data aside, and restarts the replica without any. @hidden */
  beginAnew(): Promise<void> {
    return this.#lifecycle.restartEmpty()
  }

  /** @internal With discovery, from the moment at which the application gets the node. */
  superviseBy(supervisor: Supervisor): void {
    this.#supervisor = supervisor
  }

  /** @internal */
  isSupervisedBy(supervisor: Supervisor): boolean {
    return this.#supervisor === supervisor
  }

  /** @internal Stops the replica, and goes on as a client. */
  detach(): Promise<void> {
    return this.#lifecycle.detach()
  }

  /** @internal Stops the store for good, and tells the application. */
  fail(error: Error): void {
    const fatal =
      error instanceof QuorateError ? error : new QuorateError('QUORATE_STORAGE', error.message, { cause: error })
    if (!this.#lifecycle.isClosing) this.#parts.onFatal(fatal)
  }

  /** @internal */
  get wiring(): Wiring {
    return this.#wiring
  }

  /** @internal */
  get lifecycle(): Lifecycle {
    return this.#lifecycle
  }

  /** @internal Called once the node has closed, for any reason. */
  get onClosed(): (() => void)[] {
    return this.#lifecycle.onClosed
  }

  /** @internal Whether members refuse this process or its member list, so that its options may be out of date. */
  get isRefused(): boolean {
    return this.#lifecycle.refusal !== undefined || this.#wiring.mesh.hasOtherMembers
  }

  /** @internal */
  get membership(): Membership {
    return this.#wiring.membership
  }

  /** @internal Whether its data binds it to its cluster. */
  get isBound(): boolean {
    return isBound(this.#lifecycle.storage.own())
  }

  /** Redials all unreachable replicas at once. Used by fault injection when it heals a link. @hidden */
  retryLinks(): void {
    this.#wiring.mesh.retryLinks()
  }

  /** @internal For fault injection: exactly these replicas are behind a partition. */
  cutOff(ids: readonly string[]): void {
    this.#wiring.mesh.cutOff(ids)
  }

  /** Starts to dial the other replicas, for callers that learn the addresses only after all nodes listen. @hidden */
  dialPeers(urls: Readonly<Record<string, string>>): void {
    this.#wiring.mesh.dialAll({ ...this.#parts.urls, ...urls })
  }
}
