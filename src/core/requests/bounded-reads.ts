/**
 * Bounded staleness: answers a read with `maxStaleMs` from a strict read that began less than so long before it.
 *
 * A strict read sees every write that was acknowledged before it *began*, so its age counts from then, on this process's
 * monotonic clock. The strict reads of a key follow each other and repair what they find, so none shows less than the one
 * before while a write quorum can be reached. A write of this process ends the use of all reads that began before its end.
 *
 * The host calls `wrote` before the application learns of a write's end, and `tick` by `wakeAtMs`.
 */
import { invalid, QuorateError } from '../base/errors.ts'
import { covers } from '../model/records/causal-context.ts'
import { contextOf, versionsOf } from '../model/records/merge.ts'
import type { StoredRecord } from '../model/records/record.ts'
import type { Now } from '../protocol/step.ts'
import type { Call, GetCall, RegisterReadCall } from './coordinator-calls.ts'
import type { Keyspace } from './keyspace.ts'
import type { Receipt } from './receipt.ts'

export type ReadCall = GetCall | RegisterReadCall
export type BoundedCall = ReadCall & { readonly maxStaleMs: number }

export type ReadResult = { readonly receipt: Receipt } & (
  | { readonly kind: 'get'; readonly record: StoredRecord | undefined }
  | {
      readonly kind: 'register'
      readonly value: Uint8Array | null | undefined
      readonly revision: number
      readonly expires?: number | undefined
    }
)

interface StrictRead {
  readonly beganAtMs: number
  /** Of the keyspace's options. */
  readonly fingerprint: number
  readonly level: GetCall['level']
}

export interface Remembered extends StrictRead {
  readonly result: ReadResult
  /** In Unix milliseconds. The key is read again from then on, since another process may have renewed its value. */
  readonly expires: number | undefined
  /** When the key was last read ahead, also in vain. */
  askedAtMs: number
}

interface WaitingRead {
  readonly call: BoundedCall
  readonly atMs: number
  readonly deadlineMs: number
}

/** The strict read of a key that is under way. */
interface SharedRead extends StrictRead {
  readonly deadlineMs: number
  /** The callers that it answers, and those that need a later one. */
  readonly served: Set<WaitingRead>
  readonly later: Set<WaitingRead>
  isOutdated: boolean
}

export interface KeyOfRead {
  readonly keyspace: { readonly name: string }
  readonly key: string
}

export type EmptiedKeys = KeyOfRead & { readonly isPrefix: boolean }

/** It may forget any entry at any time. */
export interface ReadMemory {
  readonly size: number
  get(at: KeyOfRead): Remembered | undefined
  set(at: KeyOfRead, read: Remembered): void
  delete(at: KeyOfRead): void
  keysIn(keyspace: KeyOfRead['keyspace']): Iterable<string>
}

export interface BoundedReadsHost {
  readonly remembered: ReadMemory
  readonly coordinator: { present(keyspace: Keyspace): Keyspace; hasDropped(keyspace: Keyspace): boolean }
  /** Makes the call under a tag of the host. Calls back later, never at once, with a result that may be kept. */
  readonly begin: (call: ReadCall, ended: (result: ReadResult | Error, now: Now) => void) => void
  readonly reply: (call: BoundedCall, result: ReadResult | Error) => void
  /** No key is read ahead while so many strict reads are under way. */
  readonly aheadMax: number
}

export function isBounded(call: Call): call is BoundedCall {
  return (call.kind === 'get' || call.kind === 'register-get') && call.maxStaleMs !== undefined
}

export class BoundedReads {
  wakeAtMs: number = Infinity
  readonly #host: BoundedReadsHost
  readonly #flights = new Map<string, SharedRead>()

  constructor(host: BoundedReadsHost) {
    this.#host = host
  }

  /** Throws `QUORATE_INVALID_OPTION` for a level that is not strict. */
  read(call: BoundedCall, now: Now): void {
    const known = this.recall(call, now)
    if (known === undefined) this.#miss(call, now.monoMs)
    else this.#host.reply(call, aged(known.result, now.monoMs - known.beganAtMs, 0))
  }

  /** The remembered read that answers the call, if there is one. It is renewed ahead of time. */
  recall(call: BoundedCall, now: Now): Remembered | undefined {
    const { monoMs } = now
    const known = this.#host.remembered.get(call)
    if (known === undefined || !this.#serves(known, call, monoMs) || !suffices(known, call, now)) return undefined
    const isDue = monoMs - known.askedAtMs >= call.maxStaleMs / 2
    if (isDue && !this.#flights.has(nameOfRead(call)) && this.#flights.size < this.#host.aheadMax) {
      known.askedAtMs = monoMs
      this.#begin(call, [], monoMs)
    }
    return known
  }

  /** A call of this process has ended. A failed condition has no effect, but shows that the key has changed. */
  wrote(call: Call, result: unknown): void {
    if (this.#flights.size === 0 && this.#host.remembered.size === 0) return
    if (call.kind !== 'put' && call.kind !== 'change' && call.kind !== 'restore') return
    if (result instanceof QuorateError && result.outcome === 'none' && result.code !== 'QUORATE_CONDITION_FAILED')
      return
    this.#outdate(call)
    if (call.kind === 'change') for (const key of call.others ?? []) this.#outdate({ keyspace: call.keyspace, key })
  }

  /** A call of this process has left these keys without a value. It has not written those that were gone already. */
  emptied(at: EmptiedKeys): void {
    if (!at.isPrefix) return this.#outdate(at)
    const { keyspace } = at
    for (const key of this.#host.remembered.keysIn(keyspace))
      if (key.startsWith(at.key)) this.#outdate({ keyspace, key })
    for (const [name, flight] of this.#flights) flight.isOutdated ||= name.startsWith(nameOfRead(at))
  }

  /** Ends the calls whose time is over before that of the read which they wait for. */
  tick({ monoMs }: Now): void {
    if (monoMs < this.wakeAtMs) return
    this.wakeAtMs = Infinity
    for (const flight of this.#flights.values()) {
      for (const waiter of [...flight.served, ...flight.later]) {
        if (!this.#watch(waiter, flight, monoMs)) continue
        flight.served.delete(waiter)
        flight.later.delete(waiter)
        this.#host.reply(waiter.call, timedOut(waiter))
      }
    }
  }

  /** Returns whether the waiter has to be ended now. Otherwise sees to a tick at that time. */
  #watch({ deadlineMs }: WaitingRead, flight: SharedRead, nowMs: number): boolean {
    if (deadlineMs >= flight.deadlineMs) return false
    if (deadlineMs > nowMs) this.wakeAtMs = Math.min(this.wakeAtMs, deadlineMs)
    return deadlineMs <= nowMs
  }

  #serves({ beganAtMs, fingerprint, level }: StrictRead, call: BoundedCall, nowMs: number): boolean {
    return nowMs - beganAtMs < call.maxStaleMs && level === levelOf(call) && fingerprint === this.#fingerprintOf(call)
  }

  /** `NaN`, which equals none, for a keyspace that was dropped. */
  #fingerprintOf({ keyspace }: BoundedCall): number {
    const { coordinator } = this.#host
    return coordinator.hasDropped(keyspace) ? Number.NaN : coordinator.present(keyspace).fingerprint
  }

  #miss(call: BoundedCall, nowMs: number): void {
    checkStrict(call, this.#host.coordinator.present(call.keyspace))
    const waiter = { call, atMs: nowMs, deadlineMs: nowMs + (call.timeoutMs ?? call.keyspace.timeoutMs) }
    const flight = this.#flights.get(nameOfRead(call))
    if (flight === undefined) return this.#begin(call, [waiter], nowMs)
    const queue = !flight.isOutdated && this.#serves(flight, call, nowMs) ? flight.served : flight.later
    queue.add(waiter)
    this.#watch(waiter, flight, nowMs)
  }

  /** Reads the key as `call` asks, for the waiters that ask the same, and for as long as the most patient one waits. */
  #begin(call: BoundedCall, waiters: readonly WaitingRead[], nowMs: number): void {
    const [fingerprint, level] = [this.#fingerprintOf(call), levelOf(call)]
    const [served, later] = [new Set<WaitingRead>(), new Set<WaitingRead>()]
    let deadlineMs = waiters.length === 0 ? nowMs + call.keyspace.timeoutMs : nowMs
    for (const waiter of waiters) {
      const isAlike = levelOf(waiter.call) === level && Object.is(this.#fingerprintOf(waiter.call), fingerprint)
      if (isAlike) deadlineMs = Math.max(deadlineMs, waiter.deadlineMs)
      const queue = isAlike ? served : later
      queue.add(waiter)
    }
    const flight = { beganAtMs: nowMs, deadlineMs, fingerprint, level, served, later, isOutdated: false }
    this.#flights.set(nameOfRead(call), flight)
    for (const waiter of waiters) this.#watch(waiter, flight, nowMs)
    const read = strictReadOf(call, deadlineMs - nowMs)
    this.#host.begin(read, (result, now) => this.#ended(read, flight, ifStrict(result, read), now))
  }

  #ended(at: KeyOfRead, flight: SharedRead, result: ReadResult | Error, now: Now): void {
    const { remembered, reply } = this.#host
    const { beganAtMs, fingerprint, level, served, later } = flight
    const { monoMs } = now
    this.#flights.delete(nameOfRead(at))
    if (!(result instanceof Error) && !flight.isOutdated) {
      const expires = nextExpiryOf(result, now)
      remembered.set(at, { beganAtMs, fingerprint, level, result, expires, askedAtMs: beganAtMs })
    }
    // One that has come later may have time left, or may have come after the value has expired.
    const isUnanswered = ({ atMs, deadlineMs }: WaitingRead): boolean =>
      result instanceof Error
        ? deadlineMs > Math.max(monoMs, flight.deadlineMs)
        : atMs > beganAtMs && hasExpired(result, now)
    const waiting = [...[...served].filter(isUnanswered), ...later]
    const next = waiting.filter(({ deadlineMs }) => deadlineMs > monoMs)
    if (next[0] !== undefined) this.#begin(next[0].call, next, monoMs)
    for (const waiter of waiting) if (waiter.deadlineMs <= monoMs) reply(waiter.call, timedOut(waiter))
    for (const waiter of served) {
      const { call, atMs } = waiter
      if (isUnanswered(waiter)) continue
      if (result instanceof Error) reply(call, result)
      else if (hasSeen(result, call)) reply(call, aged(result, Math.max(0, atMs - beganAtMs), monoMs - atMs))
      else this.#readForSession(waiter, monoMs)
    }
  }

  /** A session may have seen what no quorum has. Other callers do not wait for that, but must not fall behind it. */
  #readForSession({ call, atMs, deadlineMs }: WaitingRead, nowMs: number): void {
    const { atLeast, exposedIn } = call as GetCall
    const read = { ...strictReadOf(call, deadlineMs - nowMs), atLeast, exposedIn }
    this.#host.begin(read, (result, { monoMs }) => {
      this.#outdate(call)
      this.#host.reply(call, result instanceof Error ? result : aged(result, 0, monoMs - atMs))
    })
  }

  #outdate(at: KeyOfRead): void {
    this.#host.remembered.delete(at)
    const flight = this.#flights.get(nameOfRead(at))
    if (flight !== undefined) flight.isOutdated = true
  }
}

/** Keyspace names contain no slash. */
export function nameOfRead({ keyspace, key }: KeyOfRead): string {
  return `${keyspace.name}/${key}`
}

function levelOf(call: ReadCall): GetCall['level'] {
  if (call.kind === 'get') return call.level
  return call.stale ? 'stale' : undefined
}

function checkStrict(call: BoundedCall, keyspace: Keyspace): void {
  if (call.kind === 'register-get' ? !call.stale : keyspace.readChoice(keyspace.listOf(call.key), call.level).strict)
    return
  const level = levelOf(call) ?? keyspace.definition.read
  throw invalid(`a read at level ${level} can miss writes of any age: use maxStaleMs with a strict level`)
}

/** A strict level gives no bound while a fleet may have replaced the replicas that answered. */
function ifStrict(result: ReadResult | Error, { keyspace }: ReadCall): ReadResult | Error {
  if (result instanceof Error || result.receipt.strict) return result
  const why = 'too few voters can be reached to know that the replicas of the key are still its replicas'
  return new QuorateError('QUORATE_UNAVAILABLE', `get in ${keyspace.name}: ${why}`, { retry: 'safe' })
}

function strictReadOf(call: BoundedCall, leftMs: number): ReadCall {
  const { keyspace, key } = call
  const timeoutMs = Math.max(1, Math.round(leftMs))
  return call.kind === 'register-get'
    ? { kind: 'register-get', tag: undefined, keyspace, key, timeoutMs, stale: false }
    : {
        kind: 'get',
        tag: undefined,
        keyspace,
        key,
        timeoutMs,
        level: call.level,
        repair: 'blocking',
        mayStayUnsettled: true,
      }
}

function suffices({ result, expires }: Remembered, call: BoundedCall, now: Now): boolean {
  return hasSeen(result, call) && (expires === undefined || expires > now.wallMs)
}

function nextExpiryOf(result: ReadResult, now: Now): number | undefined {
  if (result.kind === 'register') return result.expires
  const times = versionsOf(result.record).flatMap(({ expires }) =>
    expires !== undefined && expires > now.wallMs ? [expires] : [],
  )
  return times.length === 0 ? undefined : Math.min(...times)
}

function hasSeen(result: ReadResult, call: BoundedCall): boolean {
  if (call.kind !== 'get' || call.atLeast === undefined || result.kind !== 'get') return true
  return covers(contextOf(result.record), call.atLeast)
}

/** The replicas decide that a register has expired. The values of other records are judged by each reader. */
function hasExpired(result: ReadResult, now: Now): boolean {
  return result.kind === 'register' && (result.expires ?? Infinity) <= now.wallMs
}

function aged(result: ReadResult, staleMs: number, waitedMs: number): ReadResult {
  const receipt = result.receipt.shared({ staleMs, waitedMs })
  return result.kind === 'get' ? { kind: 'get', record: result.record, receipt } : { ...result, receipt }
}

function timedOut({ call, atMs, deadlineMs }: WaitingRead): QuorateError {
  const why = `too few replicas answered within ${Math.round(deadlineMs - atMs)} ms`
  return new QuorateError('QUORATE_TIMEOUT', `get in ${call.keyspace.name}: ${why}`, { retry: 'safe' })
}
