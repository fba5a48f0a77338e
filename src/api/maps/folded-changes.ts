/**
 * Folds the changes of a busy field of a map of fields, or of a busy element of a set.
 *
 * Two such changes do not commute, so each waits in `WriteOrder` for the one before it. A change that would wait directly behind one
 * with the same options joins it instead. Only the last change of such a *fold* is sent, since it replaces the others, and all end
 * with it. If that change fails without an effect, it has replaced nothing, and the one before it is sent.
 */
import { QuorateError, restated } from '../../core/base/errors.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { bound } from '../../runtime/async-context.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import { onAbort } from '../../runtime/system/abort-signals.ts'
import { performance, setImmediate } from '../../runtime/system/timers.ts'
import type { Allowance, CallOptions } from '../calls/call-options.ts'
import { abortedWrite, tooManyWrites } from '../calls/call-queues.ts'
import type { WriteKind, WriteOrder } from '../calls/write-order.ts'
import type { Session } from '../keyspaces/session.ts'

/** A change that has to wait. */
export interface WaitingChange {
  readonly keyspace: Keyspace
  readonly key: string
  readonly kind: WriteKind
  /** The field or element whose earlier changes it replaces. `undefined` if it has to be sent in any case. */
  readonly part: string | undefined
  readonly level: Level | undefined
  readonly readFirst: boolean | undefined
  readonly session: Session | undefined
  readonly allowance: Allowance
  readonly send: (limits: CallOptions) => Promise<Receipt>
}

interface Member extends WaitingChange {
  readonly calledAtMs: number
  readonly resolve: (receipt: Receipt) => void
  readonly reject: (error: unknown) => void
  /** `alone`: the write has its signal. */
  sent: 'no' | 'shared' | 'alone'
}

interface Fold {
  readonly first: WaitingChange
  readonly members: Set<Member>
  /** What it waits as: that of its last change. */
  readonly kind: { -readonly [Name in keyof WriteKind]: WriteKind[Name] }
}

interface FoldConfig {
  readonly gate: CallGate
  readonly order: WriteOrder
  readonly inFlightMax: number
}

export class FoldedChanges {
  readonly #config: FoldConfig
  /** By key and part: the folds behind which no other change of their part waits. */
  readonly #open = new Map<string, Map<string, Fold>>()

  constructor(config: FoldConfig) {
    this.#config = config
  }

  /** As `WriteOrder.wait`. */
  wait(change: WaitingChange): Promise<Receipt> {
    const { key, kind, part, allowance, send } = change
    const { order } = this.#config
    if (part !== undefined && allowance.signal?.aborted !== true) return this.#join(this.#foldFor(change, part), change)
    if (kind.parts === undefined) this.#open.delete(key)
    for (const name of kind.parts ?? []) this.#close(key, name)
    return order.wait(key, kind, allowance, () => order.track(key, kind, send(allowance.left)))
  }

  #foldFor(change: WaitingChange, part: string): Fold {
    const { key, kind, allowance } = change
    const folds = this.#open.get(key) ?? new Map<string, Fold>()
    const last = folds.get(part)
    if (last !== undefined && isAlike(last.first, change)) return last
    const fold = { first: change, members: new Set<Member>(), kind: { ...kind } }
    this.#open.set(key, folds.set(part, fold))
    void this.#config.order.wait(key, fold.kind, { signal: undefined, leftMs: allowance.leftMs }, async () => {
      if (this.#open.get(key)?.get(part) === fold) this.#close(key, part)
      this.#send(fold.members)
    })
    return fold
  }

  #close(key: string, part: string): void {
    const folds = this.#open.get(key)
    if (folds?.delete(part) === true && folds.size === 0) this.#open.delete(key)
  }

  #join({ members, kind }: Fold, change: WaitingChange): Promise<Receipt> {
    const { signal } = change.allowance
    let removeAbortListener: (() => void) | undefined
    return new Promise<Receipt>((resolve, reject) => {
      // Deferred, so that a tight retry loop lets the process read its sockets.
      if (members.size >= this.#config.inFlightMax) return void setImmediate(reject, tooManyWrites(members.size))
      const member: Member = {
        ...change,
        send: bound(change.send),
        calledAtMs: performance.now(),
        resolve,
        reject,
        sent: 'no',
      }
      members.add(member)
      kind.effect = change.kind.effect
      const abort = (): void => {
        if (member.sent === 'alone') return
        members.delete(member)
        // Another change may be the last one now, so the fold waits for every change of its part.
        kind.effect = member
        reject(abortedWrite({ isSent: member.sent === 'shared' }))
      }
      removeAbortListener = signal && onAbort(signal, abort)
    }).finally(removeAbortListener)
  }

  #send(members: Set<Member>): void {
    const last = [...members].at(-1)
    if (last === undefined) return
    // Any change of a shared fold may be the one that is sent, so later changes of its part wait for it whatever their effect is.
    const kind = members.size === 1 ? last.kind : { ...last.kind, effect: members }
    void this.#config.order.track(last.key, kind, this.#sendLast(members))
  }

  async #sendLast(members: Set<Member>): Promise<void> {
    for (const last of [...members].toReversed()) {
      if (!members.has(last)) continue
      try {
        const receipt = await this.#write(last, members)
        for (const member of members) member.resolve(member === last ? receipt : this.#shared(receipt, member, last))
        return
      } catch (error) {
        members.delete(last)
        last.reject(error)
        if (error instanceof QuorateError && error.outcome === 'none') continue
        for (const member of members) member.reject(unsent(error))
        return
      }
    }
  }

  /** The write has the time that is left to the change that has waited longest. A signal aborts only a write that is not shared. */
  #write(last: Member, members: ReadonlySet<Member>): Promise<Receipt> {
    const [oldest = last] = members
    const { keyspace, key, session } = last
    if (last.sent === 'no') for (const member of members) member.sent = 'shared'
    if (session !== undefined)
      for (const member of members) if (member !== last) session.follow(member.session, keyspace.name, key)
    if (members.size === 1) last.sent = 'alone'
    const signal = last.sent === 'alone' ? last.allowance.signal : undefined
    return last.send({ signal, timeoutMs: oldest.allowance.left.timeoutMs })
  }

  /** The session and the metrics count the write for each of its changes. */
  #shared(receipt: Receipt, { keyspace, key, session, calledAtMs }: Member, sender: Member): Receipt {
    const own = receipt.after({ ms: performance.now() - calledAtMs })
    session?.follow(sender.session, keyspace.name, key)
    this.#config.gate.telemetry.ended({ kind: 'put', keyspace }, { receipt: own }, calledAtMs)
    return own
  }
}

function isAlike(one: WaitingChange, other: WaitingChange): boolean {
  return (
    one.keyspace === other.keyspace &&
    one.level === other.level &&
    one.readFirst === other.readFirst &&
    canShareRead(one, other) &&
    one.allowance.timeoutMs === other.allowance.timeoutMs
  )
}

/** A session whose earlier write may be out of reach must not make the changes of others fail. */
function canShareRead(
  { session: one, keyspace: { name }, key }: WaitingChange,
  { session: other }: WaitingChange,
): boolean {
  if (one === undefined || other === undefined) return one === other
  return one.isAsSafeAs(other, name, key) && other.isAsSafeAs(one, name, key)
}

/** The error of a replaced change. It must not get the `operation` of the change that was sent, whose retry it would then stand for. */
function unsent(error: unknown): unknown {
  if (!(error instanceof QuorateError)) return error
  const message = `this change was not sent, since a later one was to replace it, and that one has failed: ${error.message}`
  const retry = error.retry === 'same-operation' || error.code === 'QUORATE_LIMIT' ? 'safe' : error.retry
  return restated(error, { message, outcome: 'none', retry, operation: undefined })
}
