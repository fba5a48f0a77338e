/**
 * Decides when a write of an AP map may start. The writes that one process makes to one key take effect in the order of
 * the calls, even if the program does not await them, and those of a busy key share their round trips.
 *
 * Every write can wait for its map to open, and in an overloaded process (core/coordinator/admission.ts). A write of a
 * busy key has four more places to wait, which differ in their rules:
 *
 * 1. `WriteOrder`: a set waits for earlier updates, and an update for earlier sets. A set also waits for an earlier set
 *    at another level, if the earlier set reads first or the new set is strict.
 * 2. `CallQueues`: updates queue, and those that wait share one read and one put (folded-update.ts). A set with
 *    `ttlMs: 'keep'` is an update too. Later sets queue behind it, since it could run again and undo them.
 * 3. `FoldedWrites`: a set is deferred behind one with the same options, and only the last deferred one is sent.
 * 4. `OverlappingPuts`: a put waits for those in flight if another replica is to assign its dot, since puts through two
 *    replicas could arrive in any order.
 *
 * A read starts the deferred sets of its key, so that it cannot overtake them. It never waits for an update, whose
 * function may be its caller.
 */
import type { PutResult } from '../../core/ap/put-plan.ts'
import { QuorateError } from '../../core/base/errors.ts'
import type { Call } from '../../core/requests/coordinator-calls.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { unrepeatable } from '../calls/call-errors.ts'
import { within } from '../calls/call-options.ts'
import { QueuedCall, type CallQueue } from '../calls/call-queues.ts'
import { isObserved } from '../calls/tickets.ts'
import { QUEUED, WriteOrder, type WriteKind } from '../calls/write-order.ts'
import { Edit, FoldedUpdate, type Change, type Updated } from './folded-update.ts'
import { FoldedWrites } from './folded-writes.ts'
import { TWINS, type ApMapConfig, type MapWrite, type PutValue } from './map-write.ts'
import { FirstPut, isSetStep, SetSteps, type SetOrder } from './set-steps.ts'
import { ApUpdateSteps, isUpdatePut } from './update-steps.ts'

/** Each handle has one. The places to wait belong to the map, and so all its handles share them. */
export class WriteScheduler<V> implements SetOrder {
  readonly #config: ApMapConfig<V>
  readonly #order: WriteOrder
  readonly #sets: FoldedWrites
  readonly #putOrder: WriteOrder
  readonly #setSteps: SetSteps
  readonly #updateSteps: ApUpdateSteps<V>

  constructor(config: ApMapConfig<V>) {
    const { name, gate, limits, memory } = config
    this.#config = config
    this.#sets = memory.writes ??= new FoldedWrites({ name, gate, limits, isStep })
    this.#order = config.order()
    this.#putOrder = memory.putOrder ??= new WriteOrder(gate, limits)
    this.#setSteps = new SetSteps(config, this)
    this.#updateSteps = new ApUpdateSteps(config)
  }

  /**
   * Begins a set or delete. If nothing has to come before its put, it returns that put for the caller to start, and
   * otherwise the promise of the write.
   */
  set(write: MapWrite, value: Uint8Array | null): FirstPut | Promise<Receipt> {
    const { gate, name, memory } = this.#config
    const { key } = write
    gate.hastenWrites(name, key)
    const kind = keepsExpiry(write, value) || memory.hasQueuedWrite(key) ? QUEUED : write
    if (kind === QUEUED || this.#followsOtherLevel(write)) this.#sets.startAheadIn(this.#order, key)
    if (this.#order.mustWait(key, kind)) return this.#setAfterOthers(write, value, kind)
    const keyspace = this.#config.opened()
    if (kind === QUEUED || keyspace === undefined) return this.#setInSteps(write, value)
    const set = this.#setSteps.plan(keyspace, write, value)
    const step = set.overwrite.begin()
    if (step.kind !== 'put') return this.#order.track(key, write, this.#runOrDefer(write, value))
    // Diagnostics need a promise of the whole call.
    if (isObserved(gate)) return this.#runOrDefer(write, value)
    const admission = this.#sets.admit(write)
    if (admission === 'alone') return new FirstPut(this.#setSteps, set, step)
    return admission === 'deferred' ? this.#defer(write, value) : this.#run(write, value)
  }

  update(write: MapWrite, change: Change<V>): Promise<Updated<V>> {
    const { key } = write
    this.#config.gate.hastenWrites(this.#config.name, key)
    this.#sets.startAheadIn(this.#order, key)
    return this.#order.mustWait(key, QUEUED) ? this.#updateAfterOthers(write, change) : this.#enqueue(write, change)
  }

  inOrder({ keyspace, write }: PutValue, put: () => Promise<PutResult>): Promise<PutResult> {
    const { coordinator, gate } = this.#config
    const waiting = {
      order: this.#putOrder,
      key: write.key,
      allowance: { signal: write.signal, leftMs: write.allowance.leftMs },
      isPreferred: (replica: number) => coordinator.prefers(replica, keyspace, write, gate.now),
    }
    return write.puts.follow(waiting, put)
  }

  ended(write: MapWrite): void {
    this.#sets.ended(write)
  }

  /** Whether a set at another level is under way, and this one may be strict. A weak set should not wait for it. */
  #followsOtherLevel(write: MapWrite): boolean {
    if (!this.#sets.hasOtherGroup(write)) return false
    const { keyspace } = write
    return keyspace === undefined || this.#setSteps.plan(keyspace, write, null).overwrite.isStrict
  }

  #setAfterOthers(write: MapWrite, value: Uint8Array | null, kind: WriteKind): Promise<Receipt> {
    return this.#order.wait(write.key, kind, write.allowance, () => this.#setInSteps(write, value))
  }

  #updateAfterOthers(write: MapWrite, change: Change<V>): Promise<Updated<V>> {
    return this.#order.wait(write.key, QUEUED, write.allowance, () => this.#enqueue(write, change))
  }

  #setInSteps(write: MapWrite, value: Uint8Array | null): Promise<Receipt> {
    const { memory, limits } = this.#config
    const { key, keyspace } = write
    if (keepsExpiry(write, value)) return memory.queued(key, this.#setAsUpdate(write, value))
    if (memory.hasQueuedWrite(key)) {
      const queued = new QueuedSet(write, () => this.#runOrDefer(write, value))
      return memory.queued(key, this.#order.queues.add(key, queued, limits))
    }
    const written = keyspace === undefined ? this.#openAndSet(write, value) : this.#runOrDefer(write, value)
    return this.#order.track(key, write, written)
  }

  async #setAsUpdate(write: MapWrite, value: Uint8Array): Promise<Receipt> {
    write.isSet = true
    const { read, write: receipt } = await this.#enqueue(write, new Edit(() => value))
    return receipt.after({ ms: write.elapsedMs, read })
  }

  #enqueue(write: MapWrite, change: Change<V>): Promise<Updated<V>> {
    const update = new FoldedUpdate(write, change, this.#updateSteps)
    return this.#order.queues.add(write.key, update, this.#config.limits)
  }

  async #openAndSet(write: MapWrite, value: Uint8Array | null): Promise<Receipt> {
    await within(this.#config.open(), write.left, this.#config.timeouts)
    return this.#runOrDefer(write, value)
  }

  #runOrDefer(write: MapWrite, value: Uint8Array | null): Promise<Receipt> {
    return this.#sets.admit(write) === 'deferred' ? this.#defer(write, value) : this.#run(write, value)
  }

  #run(write: MapWrite, value: Uint8Array | null): Promise<Receipt> {
    return this.#setSteps.run(write, value).finally(() => this.#sets.ended(write))
  }

  /** The set is sent only if it is still the last deferred one of its key by then. Otherwise it ends with that one. */
  async #defer(write: MapWrite, value: Uint8Array | null): Promise<Receipt> {
    let isShared = true
    const deferred = this.#sets.defer(write, (oldest) => {
      isShared = false
      write.share(oldest)
      return this.#setSteps.run(write, value)
    })
    const receipt = await (write.isRepeatable(value) ? deferred : deferred.catch(throwUnrepeatable))
    if (!isShared) return receipt
    const own = receipt.after({ ms: write.elapsedMs })
    write.countShared('put', own)
    write.sampleShared('held')
    return own
  }
}

/** A set or delete among the updates of its key. Those of one group that follow each other start together. */
class QueuedSet extends QueuedCall<Receipt> {
  readonly #start: () => Promise<Receipt>
  readonly #group: string

  constructor({ allowance, group }: MapWrite, start: () => Promise<Receipt>) {
    super(allowance)
    this.#group = group
    this.#start = start
  }

  override async serve(queue: CallQueue): Promise<void> {
    const sets = queue.leading((call) => call instanceof QueuedSet && call.#group === this.#group) as QueuedSet[]
    await Promise.all(sets.map((call) => call.follow(call.#start)))
  }
}

/** Such a set depends on the current value, and so is an update. */
function keepsExpiry({ ttlMs }: MapWrite, value: Uint8Array | null): value is Uint8Array {
  return ttlMs === 'keep' && value !== null
}

function isStep(call: Call): boolean {
  return isSetStep(call) || isUpdatePut(call)
}

/** A deferred set ends with the error of another set, or with that of its own signal. */
function throwUnrepeatable(error: unknown): never {
  throw error instanceof QuorateError && error.retry === 'no' ? error : unrepeatable(error, TWINS)
}
