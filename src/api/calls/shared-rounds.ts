/**
 * Says which transactions share a round of keyspaces/chained-update.ts, as the queue of a key does for its updates.
 *
 * A call begins once the earlier calls on all its keys have ended or begin with it. Rounds on other keys go on meanwhile. A call
 * that has lost begins again as soon as the leader has answered, since its turn there is short.
 */
import { nextTurn } from '../../runtime/system/timers.ts'
import type { Allowance } from './call-options.ts'
import { KeyUsers, type KeyUser } from './key-users.ts'

export interface SharingCall extends KeyUser {
  readonly allowance: Allowance
  readonly isAsync: boolean
  readonly isOver: boolean
  /** Whether it needs a round of its own. */
  readonly isRetry: boolean
  /** Whether it has the current state of its keys. */
  readonly isInvited: boolean
  /** Runs the functions of these calls, of which it is the first. Resolves to the writes that it has sent, which never reject. */
  lead(calls: readonly SharingCall[]): Promise<ReadonlyMap<SharingCall, Promise<void>>>
}

/** One batch of the leader takes no more. */
const CALLS_MAX = 128
/** If a round had no time for all its calls, the next takes twice as many as that one has served, and at least these. */
const CALLS_MIN = 8

export class SharedRounds {
  readonly users: KeyUsers<SharingCall> = new KeyUsers()
  readonly #inRound = new Set<SharingCall>()
  /** The calls that may be able to begin a round. */
  readonly #woken = new Set<SharingCall>()
  /** For a call that was left over: the size of the round that it begins. */
  readonly #sizes = new WeakMap<SharingCall, number>()

  add(call: SharingCall): void {
    this.users.add(call)
    this.#wake(call)
  }

  delete(call: SharingCall): void {
    if (this.users.delete(call)) for (const key of call.keys) this.#wake(this.users.firstOn(key))
  }

  /** Whether calls wait for this one, and none of them has the same first key. */
  holdsUpOnlyOthers(call: SharingCall): boolean {
    const [first = ''] = call.keys
    const isWaitedFor = call.keys.some((key) => this.users.countOn(key) > 1)
    return isWaitedFor && !this.users.some(first, (other) => other !== call && other.keys[0] === first)
  }

  /** Rounds begin in the next turn of the event loop, so that the calls and answers that come together share them. */
  #wake(call: SharingCall | undefined): void {
    if (call === undefined) return
    if (this.#woken.size === 0) void nextTurn().then(() => this.#beginRounds())
    this.#woken.add(call)
  }

  #beginRounds(): void {
    const { users } = this
    const ready = users.inOrder([...this.#woken].filter((call) => users.has(call) && !this.#inRound.has(call)))
    this.#woken.clear()
    const invited = new KeyUsers<SharingCall>()
    for (const call of ready) if (call.isInvited) invited.add(call)
    for (const first of ready) {
      if (invited.has(first)) void this.#run(invited.takeLinked(first))
      if (this.#inRound.has(first)) continue
      const fits = (call: SharingCall): boolean =>
        call === first || !(this.#inRound.has(call) || invited.has(call) || call.isRetry || first.isRetry)
      void this.#run(users.leading(first, fits, this.#sizes.get(first) ?? CALLS_MAX))
    }
  }

  async #run(calls: readonly SharingCall[]): Promise<void> {
    const [first] = calls
    if (first === undefined) return
    for (const call of calls) this.#inRound.add(call)
    const writes = await first.lead(calls)
    const served = calls.filter((call) => writes.has(call) || call.isOver).length
    for (const call of calls) {
      if (!writes.has(call)) this.#sizes.set(call, Math.min(CALLS_MAX, Math.max(CALLS_MIN, 2 * served)))
      void (writes.get(call) ?? Promise.resolve()).then(() => this.#release(call))
    }
  }

  #release(call: SharingCall): void {
    this.#inRound.delete(call)
    if (!call.isOver) this.#wake(call)
  }
}
