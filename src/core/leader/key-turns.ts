/**
 * Lets processes take turns on a busy key of a keyspace with a leader.
 *
 * An update of another process is a read and a compare-and-set, and loses to every change in between. The leader keeps the
 * answer to a lost attempt until it is that process's turn. It then sends the current value, and holds other changes of the key
 * back until the next attempt has arrived or is overdue. A call that waits here is like a slow message, so safety does not depend
 * on turns. Reads never wait, and a key has no turns until an update has lost.
 */
import { append } from '../base/append.ts'
import { RecentMap } from '../base/recent-map.ts'
import type { Visible } from '../model/paxos/change.ts'
import type { Address, Now, Step } from '../protocol/step.ts'
import { UPDATE_TURN_MS_MAX, UPDATE_TURN_MS_MIN } from '../registers/retry.ts'
import type { LeaderCall } from './leader-entry.ts'

export interface KeyTurnsHost {
  /** Whether no change of the key is under way or waits for a round. */
  isIdle(key: string): boolean
  revisionOf(key: string): number
  serve(calls: readonly LeaderCall[], now: Now, step: Step): void
}

/** `undefined` is the leader's own process. */
type Sender = Address | undefined

interface KeyGrant {
  readonly sender: Sender
  /** The calls that have waited for it. */
  readonly calls: ReadonlySet<LeaderCall>
  /** How many of them have got the current value, and how many further attempts have arrived. */
  invited: number
  arrived: number
  /** The revision of that value. */
  revision: number
  endsAtMs: number
}

interface ContendedKey {
  readonly waiting: Map<Sender, LeaderCall[]>
  /** The senders that have had a turn, the latest one last. */
  readonly served: Set<Sender>
  turn: KeyGrant | undefined
}

/** How long a process takes from getting a value to its next attempt. */
interface Reaction {
  tookMs: number
  awaited: { readonly key: string; readonly revision: number; readonly sinceMs: number } | undefined
}

const SENDERS_MAX = 1_024

export class KeyTurns {
  /** The duration of the leader's last round. It stands in for the distance of a process that has had no turn yet. */
  roundMs = 0
  readonly #host: KeyTurnsHost
  readonly #keys = new Map<string, ContendedKey>()
  readonly #reactions = new RecentMap<Sender, Reaction>(SENDERS_MAX)
  #isAdvancing = false

  constructor(host: KeyTurnsHost) {
    this.#host = host
  }

  /** A call arrives. Returns true if it has to wait for its turn. */
  holds(call: LeaderCall, nowMs: number): boolean {
    if (isAttemptOfUpdate(call)) this.#measure(call, nowMs)
    const busy = this.#keys.size === 0 ? undefined : this.#keys.get(this.#keyOf(call))
    const { kind } = call.attempt.change
    if (busy === undefined || (kind !== 'set' && kind !== 'update')) return false
    const { turn } = busy
    if (turn !== undefined && turn.sender === call.from) {
      // An asynchronous function in the leader's process gets its argument from an `update`.
      if (kind === 'update' && !busy.waiting.has(call.from)) return false
      if (buildsOn(call, turn) && turn.arrived++ < turn.invited) return false
    }
    append(busy.waiting, call.from, call)
    return true
  }

  /** The condition of a call has failed. Returns true if the call is not to be answered, since it is served again in its turn. */
  defers(call: LeaderCall, { revision }: Visible, nowMs: number): boolean {
    if (!isAttemptOfUpdate(call)) return false
    const key = this.#keyOf(call)
    let busy = this.#keys.get(key)
    if (busy === undefined) this.#keys.set(key, (busy = { waiting: new Map(), served: new Set(), turn: undefined }))
    if (busy.turn?.calls.has(call) !== true) {
      append(busy.waiting, call.from, call)
      return true
    }
    const { tookMs = this.roundMs } = this.#reactions.get(call.from) ?? {}
    this.#reactions.set(call.from, { tookMs, awaited: { key, revision, sinceMs: nowMs } })
    busy.turn.invited++
    busy.turn.revision = revision
    busy.turn.endsAtMs = nowMs + Math.min(UPDATE_TURN_MS_MAX, UPDATE_TURN_MS_MIN + 2 * tookMs)
    return false
  }

  /** A transaction takes turns on one of its keys: where it has the turn, or else on the one that has changed most often. */
  #keyOf(call: LeaderCall): string {
    if (call.others === undefined) return call.key
    const busy = keysOf(call).filter((key) => this.#keys.has(key))
    const own = busy.find((key) => this.#keys.get(key)?.turn?.calls.has(call))
    const busier = (one: string, other: string): string =>
      this.#host.revisionOf(other) > this.#host.revisionOf(one) ? other : one
    return own ?? (busy.length > 0 ? busy : keysOf(call)).toSorted().reduce(busier)
  }

  #measure(call: LeaderCall, nowMs: number): void {
    const reaction = this.#reactions.get(call.from)
    if (
      reaction?.awaited === undefined ||
      !buildsOn(call, reaction.awaited) ||
      !keysOf(call).includes(reaction.awaited.key)
    )
      return
    const tookMs = nowMs - reaction.awaited.sinceMs
    if (tookMs < UPDATE_TURN_MS_MAX) reaction.tookMs = tookMs
    reaction.awaited = undefined
  }

  /** Ends the turns that are over, and begins the next ones: of one key, or of all. */
  advance(key: string | undefined, now: Now, step: Step): void {
    if (this.#keys.size === 0 || this.#isAdvancing) return
    this.#isAdvancing = true
    try {
      for (const one of key === undefined ? this.#keys.keys() : [key]) this.#advance(one, now, step)
    } finally {
      this.#isAdvancing = false
    }
  }

  #advance(key: string, now: Now, step: Step): void {
    for (let busy = this.#keys.get(key); busy !== undefined; busy = this.#keys.get(key)) {
      const { turn, waiting } = busy
      if (turn !== undefined && now.monoMs < turn.endsAtMs && this.#isInUse(key, turn)) {
        step.wakeAt = Math.min(step.wakeAt, turn.endsAtMs)
        return
      }
      busy.turn = undefined
      if (waiting.size === 0) return void this.#keys.delete(key)
      const sender = nextSender(busy)
      const calls = waiting.get(sender) as LeaderCall[]
      // A retry can only be the first of a chain (update-chains.ts).
      const attempts = calls.filter(isAttemptOfUpdate).toSorted((a, b) => Number(b.isRetry) - Number(a.isRetry))
      const endsAtMs = now.monoMs + UPDATE_TURN_MS_MAX
      waiting.delete(sender)
      if (attempts.length > 0)
        busy.turn = { sender, calls: new Set(attempts), invited: 0, arrived: 0, revision: Infinity, endsAtMs }
      // The value that an update gets has to include the other changes of its turn.
      this.#host.serve([...calls.filter((call) => !isAttemptOfUpdate(call)), ...attempts], now, step)
    }
  }

  /** Only the first attempt is waited for while the key is idle: an update whose function has thrown makes none. */
  #isInUse(key: string, { invited, arrived }: KeyGrant): boolean {
    if (invited > 0 && arrived === 0) return true
    return (invited === 0 || arrived < invited) && !this.#host.isIdle(key)
  }

  /** The term is over. Returns the calls that have waited. */
  clear(): readonly LeaderCall[] {
    const calls = [...this.#keys.values()].flatMap(({ waiting }) => [...waiting.values()].flat())
    this.#keys.clear()
    return calls
  }
}

/** The waiting sender whose last turn is longest ago. By arrival, the leader's own process would have every second turn. */
function nextSender({ waiting, served }: ContendedKey): Sender {
  const newcomers = [...waiting.keys()].filter((sender) => !served.has(sender))
  const [next] = newcomers.length > 0 ? newcomers : [...served].filter((sender) => waiting.has(sender))
  served.delete(next)
  if (served.add(next).size > SENDERS_MAX) served.delete(served.values().next().value)
  return next
}

/** Whether an attempt was computed from this revision or a later one, and not sent before its process got that. */
function buildsOn({ attempt: { change } }: LeaderCall, { revision }: { readonly revision: number }): boolean {
  if (change.kind !== 'set' || change.isUpdate !== true) return false
  const { ifRevision = 0 } = change
  // A probe only reads, by a revision that no key has (forwarded-operation.ts).
  return ifRevision >= revision && ifRevision !== Number.MAX_SAFE_INTEGER
}

function isAttemptOfUpdate({ attempt: { change } }: LeaderCall): boolean {
  return change.kind === 'set' && change.isUpdate === true
}

function keysOf({ key, others = [] }: LeaderCall): readonly string[] {
  return [key, ...others]
}
