/**
 * Folds the sets and deletes of a busy key in an AP map.
 *
 * While a write of a key is under way, further ones with the same options are held. Only the last of them is then sent, since it
 * replaces the others, and all end with its result. Held writes start early before any other call of this process on their key,
 * so no call overtakes them, and after a share of their timeout, so a write that hangs does not take their time.
 */
import type { Level } from '../../core/model/quorum/level.ts'
import type { Call } from '../../core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { bound, inBackground } from '../../runtime/async-context.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import type { HeldWrites } from '../../runtime/calls/write-backlog.ts'
import type { Allowance } from '../calls/call-options.ts'
import { abortedWrite, tooManyWrites } from '../calls/call-queues.ts'
import type { WriteKind, WriteOrder } from '../calls/write-order.ts'
import type { OverlappingPuts } from './overlapping-puts.ts'
import type { Session } from '../keyspaces/session.ts'
import { clearTimeout, queueMicrotask, setImmediate, setTimeout } from '../../runtime/system/timers.ts'

/** The options of one write. */
export interface WritePlan extends WriteKind {
  /** As its handle has opened it. */
  readonly keyspace: Keyspace | undefined
  readonly key: string
  readonly level: Level | undefined
  readonly session: Session | undefined
  readonly readFirst: boolean | undefined
  readonly signal: AbortSignal | undefined
  readonly allowance: Allowance
  /** Its place among the writes under way, which `admit` assigns, and the write that was there before it. */
  slot: number
  earlierInSlot: WritePlan | undefined
  /** The write of its key that has started next, and one far down that chain. The chain grows while any of them is under way. */
  next: WritePlan | undefined
  lastKnown: WritePlan | undefined
  /** It shares them with the writes of its key that are under way when it starts. */
  puts: OverlappingPuts
  /** Whether there was such a write. */
  overlaps: boolean
}

/** Starts a write without its signal. It has the time that is left to the write that has waited longest. */
type Send = (oldest: Allowance) => Promise<Receipt>

interface Held {
  readonly plan: WritePlan
  readonly send: Send
  readonly resolve: (receipt: Receipt) => void
  readonly reject: (error: unknown) => void
  isSent: boolean
}

interface FoldConfig {
  readonly name: string
  readonly gate: CallGate
  readonly limits: { readonly inFlightMax: number }
  /** Whether a call is a further step of a write that has started. */
  readonly isStep: (call: Call) => boolean
}

const AWAITED: WriteKind = { group: 'awaited' }
const HOLD_TIMEOUTS = 0.1
/** A power of two. */
const SLOTS = 1_024

export class FoldedWrites implements HeldWrites {
  readonly #config: FoldConfig
  /**
   * The writes under way, by the hash of their keys: in each slot a list that begins with the latest. A `Map` that gains and loses a
   * key with every write makes each set measurably slower.
   */
  readonly #underWay = Array.from<WritePlan | undefined>({ length: SLOTS })
  readonly #held = new Map<string, { readonly writes: Set<Held>; readonly timer: NodeJS.Timeout }>()
  /** By key: what to call when no write is under way any more. */
  readonly #onIdle = new Map<string, () => void>()

  constructor(config: FoldConfig) {
    this.#config = config
  }

  /**
   * `held`: the write has to be held. Otherwise the caller starts it, and reports its end. `overtakes`: an earlier write of its key is
   * under way, and may have to end with this one.
   */
  admit(plan: WritePlan): 'alone' | 'overtakes' | 'held' {
    plan.slot = slotOf(plan.key)
    if (this.#underWay[plan.slot] === undefined && this.#held.size === 0) {
      this.#underWay[plan.slot] = plan
      return 'alone'
    }
    if (!this.#config.gate.isCallable || plan.signal?.aborted === true) return 'alone'
    const latest = this.#latestBeside(plan)
    if (latest !== undefined && isAlike(latest, plan)) return 'held'
    this.#start(plan.key)
    return this.#enter(plan) ? 'overtakes' : 'alone'
  }

  /** The latest write of its key that is under way. */
  #latestBeside({ key, slot }: Pick<WritePlan, 'key' | 'slot'>): WritePlan | undefined {
    let other = this.#underWay[slot]
    while (other !== undefined && other.key !== key) other = other.earlierInSlot
    return other
  }

  /** Returns whether it follows another write of its key. */
  #enter(plan: WritePlan): boolean {
    const latest = this.#latestBeside(plan)
    plan.earlierInSlot = this.#underWay[plan.slot]
    this.#underWay[plan.slot] = plan
    if (latest === undefined) return false
    plan.puts = latest.puts
    plan.overlaps = true
    let last = latest.lastKnown ?? latest
    while (last.next !== undefined) last = last.next
    last.next = latest.lastKnown = plan
    return true
  }

  ended(plan: WritePlan): void {
    const { key, slot, earlierInSlot } = plan
    const isAwaited = this.#held.size > 0 && this.#held.has(key) && (this.#latestBeside(plan) ?? plan) === plan
    let later = this.#underWay[slot]
    if (later === plan) this.#underWay[slot] = earlierInSlot
    else {
      while (later !== undefined && later.earlierInSlot !== plan) later = later.earlierInSlot
      if (later !== undefined) later.earlierInSlot = earlierInSlot
    }
    plan.earlierInSlot = undefined
    if (isAwaited) this.#startSoon(key)
    const onIdle = this.#onIdle.size === 0 ? undefined : this.#onIdle.get(key)
    if (onIdle === undefined || this.#latestBeside(plan) !== undefined) return
    this.#onIdle.delete(key)
    queueMicrotask(onIdle)
  }

  /** Whether a write of its key is under way that could undo this one, since it cannot end with it. */
  hasOtherGroup(plan: WritePlan): boolean {
    for (let other = this.#underWay[slotOf(plan.key)]; other !== undefined; other = other.earlierInSlot)
      if (other.key === plan.key && other.group !== plan.group) return true
    return false
  }

  /** Makes later writes of the key wait for those under way. The read of an update, say, could reach a replica before they do. */
  recordIn(order: WriteOrder, key: string): void {
    if (order.queues.has(key) || !this.#config.gate.isCallable) return
    this.#start(key)
    if (this.#latestBeside({ key, slot: slotOf(key) }) === undefined || this.#onIdle.has(key)) return
    order.began(key, AWAITED)
    this.#onIdle.set(key, () => order.ended(key))
  }

  /** The next call begins after the input that the engine is handling. */
  #startSoon(key: string): void {
    queueMicrotask(() => this.#start(key))
  }

  hold(plan: WritePlan, send: Send): Promise<Receipt> {
    const { signal } = plan
    const writes = this.#writesOf(plan)
    let removeAbortListener: (() => void) | undefined
    return new Promise<Receipt>((resolve, reject) => {
      // Deferred, so that a tight retry loop lets the process read its sockets.
      if (writes.size >= this.#config.limits.inFlightMax) return void setImmediate(reject, tooManyWrites(writes.size))
      const write = { plan, send: bound(send), resolve, reject, isSent: false }
      writes.add(write)
      const abort = (): void => {
        writes.delete(write)
        reject(abortedWrite(write))
      }
      removeAbortListener = signal && onAbort(signal, abort)
    }).finally(removeAbortListener)
  }

  #writesOf({ key, allowance }: WritePlan): Set<Held> {
    const known = this.#held.get(key)
    if (known !== undefined) return known.writes
    const { gate } = this.#config
    const writes = new Set<Held>()
    const holdMs = HOLD_TIMEOUTS * Math.max(0, allowance.leftMs)
    this.#held.set(key, {
      writes,
      timer: inBackground(() => setTimeout(() => this.#start(key), holdMs), gate.system),
    })
    gate.heldWrites.add(this)
    return writes
  }

  /** Starts the held writes of a key. */
  #start(key: string): void {
    const held = this.#held.get(key)
    if (held === undefined) return
    this.#held.delete(key)
    clearTimeout(held.timer)
    if (this.#held.size === 0) this.#config.gate.heldWrites.delete(this)
    const writes = [...held.writes]
    const [oldest, last] = [writes[0], writes.at(-1)]
    if (oldest === undefined || last === undefined) return
    this.#enter(last.plan)
    const sent = last.send(oldest.plan.allowance).finally(() => this.ended(last.plan))
    for (const write of writes) {
      write.isSent = true
      sent.then(write.resolve, write.reject)
    }
  }

  precede(call: Call): void {
    if (!('keyspace' in call) || call.keyspace.name !== this.#config.name) return
    if (!('key' in call)) this.startAll()
    else if (!this.#config.isStep(call)) this.#start(call.key)
  }

  startAll(): void {
    // Each write that starts would otherwise call this again, if the coordinator is full.
    this.#config.gate.heldWrites.delete(this)
    for (const key of this.#held.keys()) this.#start(key)
  }
}

function slotOf(key: string): number {
  let hash = 0
  for (let at = 0; at < key.length; at++) hash = (31 * hash + key.charCodeAt(at)) & (SLOTS - 1)
  return hash
}

function isAlike(one: WritePlan, other: WritePlan): boolean {
  return (
    one.keyspace === other.keyspace &&
    one.level === other.level &&
    one.session === other.session &&
    one.readFirst === other.readFirst &&
    one.allowance.timeoutMs === other.allowance.timeoutMs
  )
}
