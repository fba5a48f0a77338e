/**
 * The door through which handles reach the engine. It admits calls, checks their rights, and owns the read cache and the write backlog.
 *
 * Writes of the backlog start before whatever must not overtake them:
 *
 * | event | starts |
 * | --- | --- |
 * | a call on a key, or a write that takes its place in a queue | the writes of that key |
 * | a scan, a drop or an alter | all that are ready |
 * | a campaign, a lock or a watcher begins or is given up | all that are ready |
 * | the store drains, or the engine stops in order | all that are ready |
 */
import { QuorateError } from '../../core/base/errors.ts'
import type { Coordinator } from '../../core/coordinator/coordinator.ts'
import { isBounded, type BoundedCall, type EmptiedKeys } from '../../core/requests/bounded-reads.ts'
import type { Call, GetCall } from '../../core/requests/coordinator-calls.ts'
import type { Seat, Campaigns, Watch } from '../../core/elections/campaigns.ts'
import type { ChangeListener, ListenPlan } from '../../core/watch/listener.ts'
import type { Step, Now } from '../../core/protocol/step.ts'
import { GrantedRights } from '../access/granted-rights.ts'
import type { KeptGet } from './kept-read.ts'
import { ReadCache, TURN_READS } from './read-cache.ts'
import type { System } from '../host-system.ts'
import type { Telemetry } from '../telemetry/telemetry.ts'
import type { WriteBacklog, DeferredWrites, WaitingWrites } from './write-backlog.ts'

import { interrupting, type Engine, type Ticket } from '../engine.ts'
import type { Bid } from '../../core/requests/update-round.ts'

export type { Ticket } from '../engine.ts'

export interface CallGateConfig {
  readonly engine: Engine
  readonly coordinator: Coordinator
  /** @internal The engine starts a share of it in each turn. */
  readonly backlog: WriteBacklog
  readonly telemetry: Telemetry
}

export class CallGate {
  readonly system: System
  readonly telemetry: Telemetry
  /** The rights of this process, if it is a client with a secret of its own. */
  readonly granted: GrantedRights = new GrantedRights()
  /** @internal The maps that defer writes at the moment. */
  readonly deferredWrites: Set<DeferredWrites>
  readonly #engine: Engine
  readonly #coordinator: Coordinator
  readonly #backlog: WriteBacklog
  /** Made for the first bounded read. */
  #cache: ReadCache | undefined
  #isDraining = false

  /** @internal */
  constructor({ engine, coordinator, backlog, telemetry }: CallGateConfig) {
    this.system = engine.system
    this.telemetry = telemetry
    this.deferredWrites = backlog.deferred
    this.#engine = engine
    this.#coordinator = coordinator
    this.#backlog = backlog
  }

  get now(): Now {
    return this.#engine.freshNow
  }

  /** Whether calls are taken: not any more once it drains or has stopped. */
  get takesCalls(): boolean {
    return !this.#engine.isStopped && !this.#isDraining
  }

  /** Whether `call` would not refuse every call now. */
  get isCallable(): boolean {
    return this.takesCalls && !this.#engine.isUninterrupted
  }

  /** Whether this turn has had so many calls that one which ends at once has to wait for the next turn with its result. */
  get isTurnFull(): boolean {
    return this.#engine.callsInTurn > TURN_READS
  }

  /** Returns the id for `cancel`, or 0 if the call needs none. */
  call(call: Call): number {
    const refusal = this.#refusalOf(call)
    if (refusal !== undefined) {
      ;(call.tag as Ticket).done(refusal)
      return 0
    }
    const coordinator = this.#coordinator
    if (this.#backlog.calls > 0) this.#backlog.precede(call, coordinator.inFlightMax - coordinator.inFlight)
    if (!isBounded(call)) return this.#engine.begin(this.granted.delegated(call))
    this.#cache ??= this.#newCache()
    this.#cache.read(call)
    return 0
  }

  #refusalOf(call: Call): QuorateError | undefined {
    if (this.#engine.isStopped || (this.#isDraining && !this.#backlog.isStarting)) return this.#closed()
    return this.#engine.isUninterrupted ? interrupting() : this.granted.refusalOf(call)
  }

  #closed(): QuorateError {
    const { whyStopped } = this.#engine
    return new QuorateError(
      'QUORATE_CLOSED',
      `this store is closed${whyStopped && `: ${whyStopped}`}; nothing was sent`,
    )
  }

  cancel(id: number): void {
    this.#engine.feed((coordinator, now, step) => coordinator.cancel(id, now, step))
  }

  /** As in `Engine`. */
  uninterrupted<T>(run: () => T): T {
    return this.#engine.uninterrupted(run)
  }

  /** Hands over what this process leads, and takes no more calls. Those in flight continue. */
  drain(): void {
    const engine = this.#engine
    if (!this.takesCalls) return
    this.#backlog.startAll()
    this.#isDraining = true
    engine.feed(({ seats }, now, step) => seats.closeAll(now, step))
    engine.host?.keep((step) => engine.refusals.local?.replica.drain(engine.freshNow, step))
  }

  /** Calls on many keys with writes that have yet to start. They do so also during a drain. */
  get unstarted(): number {
    return this.#backlog.calls
  }

  /** @internal Starts these writes over the next turns. */
  startSoon(writes: WaitingWrites): void {
    this.#backlog.add(writes)
    this.#engine.scheduleTurn()
  }

  /** Starts the waiting writes of a key, for a later write that takes its place before it calls the engine. */
  hastenWrites(keyspace: string, key: string): void {
    if (this.#backlog.calls > 0 && this.isCallable) this.#backlog.hasten(keyspace, key)
  }

  /** As `WriteBacklog.endOf`. */
  endOfWrites(keyspace: string): Promise<unknown> | undefined {
    return this.#backlog.endOf(keyspace)
  }

  /** @internal The remembered result of a bounded get, if `call` would answer with it at once. */
  recall(call: BoundedCall & GetCall): KeptGet | undefined {
    const isAllowed = this.isCallable && this.granted.refusalOf(call) === undefined
    return isAllowed ? this.#cache?.recall(call) : undefined
  }

  /** A call has ended, and its caller is about to learn of that. */
  ended(call: Call, result: unknown): void {
    this.#cache?.wrote(call, result)
  }

  /** As `BoundedReads.emptied`. */
  emptied(keys: EmptiedKeys): void {
    this.#cache?.emptied(keys)
  }

  forgetReads(): void {
    this.#cache?.clear()
  }

  #newCache(): ReadCache {
    const engine = this.#engine
    const reply = ({ tag }: Call, result: unknown): void => engine.end(tag as Ticket, result)
    const call = (read: Call): void =>
      void (engine.isStopped ? reply(read, this.#closed()) : engine.begin(this.granted.delegated(read)))
    return new ReadCache({ system: this.system, coordinator: this.#coordinator, call, reply })
  }

  /** Runs a function on the campaigns of this process. Throws `QUORATE_CLOSED`, and whatever that throws. */
  seats<T>(run: (seats: Campaigns, now: Now, step: Step) => T): T {
    if (!this.takesCalls) throw this.#closed()
    if (this.#engine.isUninterrupted) throw interrupting()
    this.#backlog.startAll()
    return this.#engine.ask(({ seats }, now, step) => run(seats, now, step))
  }

  /** Closes a campaign or an observer: at once, or after the input that is under way. */
  leave(campaign: Seat | Watch): void {
    if (!this.#engine.isUninterrupted) this.#backlog.startAll()
    // Closing the store has closed all of them.
    if (!this.#engine.isStopped) this.#engine.feed(({ seats }, now, step) => seats.close(campaign, now, step))
  }

  /** @internal An update has ended without a commit, so the next one can have its key. */
  withdraw(target: Pick<GetCall, 'keyspace' | 'key'>, bid: Bid): void {
    if (!this.#engine.isStopped) this.#engine.feed(({ updates }, now, step) => updates.withdraw(target, bid, now, step))
  }

  /** Begins to listen to changes; news go to the ticket. Throws as `seats` does. */
  listen(ticket: Ticket, plan: ListenPlan): ChangeListener {
    this.granted.checkWatch(plan.keyspace.name, plan)
    return this.seats((_, now, step) => this.#coordinator.listeners.open(ticket, plan, now, step))
  }

  unlisten(listener: ChangeListener): void {
    this.#coordinator.listeners.close(listener)
  }
}
