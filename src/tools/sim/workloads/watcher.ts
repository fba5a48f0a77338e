/**
 * An application that watches all keys, and stores the events with their cursor. When its host crashes, and sometimes
 * at random, it resumes from the cursor through another host.
 *
 * Its state of a key must never go back. At the end it must equal a read: each acknowledged change was then reported,
 * was coalesced with a later one, or lies in a gap, after which all keys were reported again.
 */
import type { GetResult } from '../../../core/ap/get-plan.ts'
import type { ScanResult } from '../../../core/ap/scan.ts'
import type { Random } from '../../../core/base/random.ts'
import { covers, type CausalContext } from '../../../core/model/records/causal-context.ts'
import { contextOf, digestOf } from '../../../core/model/records/merge.ts'
import type { RegisterResult } from '../../../core/registers/register-write.ts'
import { Follower, type Progress, type Task } from '../../../core/watch/follower.ts'
import type { ChangeListener } from '../../../core/watch/listener.ts'
import type { ListenerEvent } from '../../../core/watch/listeners.ts'
import type { Breakage } from '../world/breakage.ts'
import { callHost, isResult, type CallSetting, type Texts } from './caller.ts'
import type { CallMaker, SimHost } from '../world/host.ts'
import { Ticket } from '../world/process.ts'
import type { Simulator } from '../world/simulator.ts'

export interface WatcherParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly SimHost[]
  readonly texts: Texts
  readonly keys: readonly string[]
  /** Whether the reads of watchers are monotonic. */
  readonly monotonic: boolean
  /** Whether tombstones are collected, so that later records have no trace of them. */
  readonly reaps: boolean
  readonly breakage: Breakage | undefined
}

type Found = GetResult | RegisterResult

/** What the application knows of a key. */
interface Known {
  readonly values: string
  /** `undefined` for an erased key, which any state may follow. */
  readonly context: CausalContext | undefined
  readonly revision: number
}

/** Receives all events of a listener. */
class NewsTicket extends Ticket {
  readonly #heard: (news: ListenerEvent | Error) => void

  constructor(heard: (news: ListenerEvent | Error) => void) {
    super(() => {})
    this.#heard = heard
  }

  override end(result: unknown): void {
    this.#heard(result as ListenerEvent | Error)
  }
}

const RANGE = { prefix: '', isKey: false } as const
const CALL_MS = 2000
const PAUSE_MS = 300
/** The chance that the application changes its host after an event, and that it then stays away for long. */
const MOVE_RATE = 0.03
const LONG_RATE = 0.3
const LONG_MS = 8000
/** The time after healing, enough for some retries of lost requests. */
const SETTLE_MS = 30_000
const READ_TRIES = 20
const decoder = new TextDecoder()

export class Watcher {
  readonly problems: string[] = []
  readonly #parts: WatcherParts
  readonly #known = new Map<string, Known>()
  /** The application's cursor. */
  #progress: Progress | undefined
  #host: SimHost | undefined
  readonly #followed = new WeakSet<SimHost>()
  #listener: ChangeListener | undefined
  #follower: Follower | undefined
  /** Counts the attachments to hosts, so that answers from an earlier one are ignored. */
  #attachment = 0
  #isBusy = false
  /** Keys that are still to be compared at the end. */
  #uncompared = 0

  constructor(parts: WatcherParts) {
    this.#parts = parts
  }

  start(): void {
    this.#attach()
  }

  /** Compares its state with what reads return. */
  finish(): void {
    this.#uncompared = this.#parts.keys.length
    for (const key of this.#parts.keys) this.#compare(key, READ_TRIES)
  }

  get isComparing(): boolean {
    return this.#uncompared > 0
  }

  #compare(key: string, triesLeft: number): void {
    const { simulator, random, hosts } = this.#parts
    const ready = hosts.filter((host) => host.isReady)
    this.#read(random.pick(ready), key, (found) => {
      if (found === undefined) {
        if (triesLeft > 0) simulator.after(PAUSE_MS, () => this.#compare(key, triesLeft - 1))
        else this.problems.push(`a watcher could not read ${key} at the end`)
        return
      }
      this.#uncompared--
      const [reported, there] = [this.#known.get(key)?.values ?? '', this.#valuesOf(found)]
      if (reported !== there)
        this.problems.push(`a watcher was told ${reported || 'nothing'} for ${key}, which has ${there || 'nothing'}`)
    })
  }

  /** Changes to another host whenever this one crashes while it is used. */
  #followCrashes(host: SimHost): void {
    if (this.#followed.has(host)) return
    this.#followed.add(host)
    host.onCrash.push(() => {
      if (host === this.#host) this.#move()
    })
  }

  /** Leaves the host, and resumes through another one. */
  #move(): void {
    const [host, listener] = [this.#host, this.#listener]
    if (listener !== undefined) host?.use((process, now) => process.listeners(now, (all) => all.close(listener)))
    this.#host = this.#listener = this.#follower = undefined
    this.#attachment++
    this.#isBusy = false
    const { simulator, random } = this.#parts
    const awayMs = random.chance(LONG_RATE) ? LONG_MS : PAUSE_MS
    simulator.after(awayMs * random.fraction(), () => this.#attach())
  }

  #attach(): void {
    const { simulator, random, hosts } = this.#parts
    if (this.#host !== undefined) return
    const ready = hosts.filter((host) => host.isReady)
    if (ready.length === 0) {
      simulator.after(PAUSE_MS, () => this.#attach())
      return
    }
    const host = (this.#host = random.pick(ready))
    this.#followCrashes(host)
    const attachment = ++this.#attachment
    const from = this.#progress
    const positions = (): Progress['positions'] => {
      return this.#listener?.positions(host.config.clock.at(simulator.nowUs).monoMs) ?? []
    }
    const hasRevisions = host.config.keyspace.definition.mode === 'cp'
    this.#follower = new Follower({ ...RANGE, remembers: false, hasRevisions, positions, from })
    const ticket = new NewsTicket((news) => attachment === this.#attachment && this.#heard(news))
    host.use((process, now) => {
      const { keyspace } = process
      if (attachment !== this.#attachment || keyspace === undefined) return
      process.listeners(now, (all, step) => {
        this.#listener = all.open(ticket, { ...RANGE, keyspace, from: from?.positions }, now, step)
      })
    })
  }

  #heard(news: ListenerEvent | Error): void {
    const { simulator, breakage } = this.#parts
    const follower = this.#follower as Follower
    const isCareless = breakage === 'gap-ignored'
    if (news instanceof Error) simulator.after(0, () => this.#move())
    else if (news.kind === 'began') follower.began(news.isGap && !isCareless)
    else if (news.kind === 'changes') follower.changed(news.changes)
    else if (!isCareless) follower.gap()
    // Deferred, since the state machine is in the middle of its turn.
    simulator.after(0, () => this.#work())
  }

  #work(): void {
    if (this.#isBusy || this.#host === undefined || this.#follower === undefined) return
    const { simulator } = this.#parts
    this.#follower.tick(simulator.nowUs / 1000)
    const task = this.#follower.next()
    if (task === undefined) {
      const dueInMs = this.#follower.dueAtMs - simulator.nowUs / 1000
      if (dueInMs < Infinity) simulator.after(Math.max(1, dueInMs), () => this.#work())
      return
    }
    this.#isBusy = true
    this.#carryOut(task, this.#follower, () => {
      this.#isBusy = false
      this.#work()
    })
  }

  #carryOut(task: Task, follower: Follower, done: () => void): void {
    if (task.kind === 'read') return this.#report(task.keys, follower, done)
    if (task.kind === 'scan') return this.#scan(task.after, follower, done)
    if (task.kind === 'gap') this.#forget()
    this.#progress = follower.progress
    done()
  }

  /** After a gap, only keys that are reported again exist. */
  #forget(): void {
    for (const [key, known] of this.#known) this.#known.set(key, { ...known, values: '' })
  }

  #scan(after: string, follower: Follower, done: () => void): void {
    const make: CallMaker = ({ keyspace, tag }) => {
      return { kind: 'scan', tag, keyspace, prefix: '', after, limit: 3, timeoutMs: CALL_MS }
    }
    this.#ask(make, (result) => {
      const { entries, next } = result as ScanResult
      const keys = entries.map(({ key }) => key)
      this.#report(keys, follower, () => {
        follower.scanned(next)
        done()
      })
    })
  }

  #report(keys: readonly string[], follower: Follower, done: () => void): void {
    const [key, ...rest] = keys
    if (key === undefined) return done()
    this.#ask(this.#readOf(key), (result) => {
      const found = result as Found
      const values = this.#valuesOf(found)
      const version = found.kind === 'register' ? found.revision : digestOf(found.record)
      if (follower.acceptRead(key, { version: values === '' ? 0 : version })) this.#learn(key, values, found)
      this.#progress = follower.progress
      if (this.#parts.random.chance(MOVE_RATE)) this.#move()
      else this.#report(rest, follower, done)
    })
  }

  #learn(key: string, values: string, found: Found): void {
    const { monotonic, reaps } = this.#parts
    const known = this.#known.get(key)
    const before = reaps && known?.values === '' ? undefined : known
    const isRegister = found.kind === 'register'
    const context = isRegister || found.record === undefined ? undefined : contextOf(found.record)
    const revision = isRegister && found.revision > 0 ? found.revision : (before?.revision ?? 0)
    const isOlder = isRegister
      ? found.revision > 0 && found.revision < (before?.revision ?? 0)
      : before?.context !== undefined && context !== undefined && !covers(context, before.context)
    if (isOlder && monotonic) {
      this.problems.push(`a watcher of ${key} went back from ${before?.values || 'nothing'} to ${values || 'nothing'}`)
    }
    this.#known.set(key, { values, context, revision })
  }

  /** Retries a call through the host until it succeeds, or until the application has changed its host. */
  #ask(make: CallMaker, done: (result: unknown) => void): void {
    const { simulator } = this.#parts
    const attachment = this.#attachment
    callHost({ simulator, how: callSettingOf(this.#host as SimHost) }, make, (result) => {
      // Deferred, since the host is in the middle of its turn.
      const isOk = isResult(result)
      simulator.after(isOk ? 0 : PAUSE_MS, () => {
        if (attachment !== this.#attachment) return
        if (isOk) done(result)
        else this.#ask(make, done)
      })
    })
  }

  #readOf(key: string): CallMaker {
    const isStale = this.#parts.breakage === 'stale-watch'
    return ({ keyspace, tag }) => {
      const at = { tag, keyspace, key, timeoutMs: CALL_MS } as const
      if (keyspace.definition.mode === 'cp') return { kind: 'register-get', stale: isStale, ...at }
      return isStale ? { kind: 'get', level: 1, repair: 'off', ...at } : { kind: 'get', repair: 'blocking', ...at }
    }
  }

  #read(host: SimHost, key: string, done: (found: Found | undefined) => void): void {
    const make: CallMaker = ({ keyspace, tag }) => {
      const at = { tag, keyspace, key, timeoutMs: CALL_MS } as const
      return keyspace.definition.mode === 'cp' ? { kind: 'register-get', stale: false, ...at } : { kind: 'get', ...at }
    }
    callHost({ simulator: this.#parts.simulator, how: callSettingOf(host) }, make, (result) => {
      done(isResult(result) ? (result as Found) : undefined)
    })
  }

  /** As text; empty if there is none. */
  #valuesOf(found: Found): string {
    if (found.kind === 'get') return this.#parts.texts.valuesOf(found.record).toSorted().join(' and ')
    return found.value === null || found.value === undefined ? '' : decoder.decode(found.value)
  }
}

/** Gives watchers time to catch up, and lets them compare. */
export function finishWatchers(watchers: readonly Watcher[], simulator: Simulator): void {
  if (watchers.length === 0) return
  simulator.runFor(SETTLE_MS)
  for (const watcher of watchers) watcher.finish()
  simulator.runWhile(() => watchers.some(({ isComparing }) => isComparing), SETTLE_MS)
}

function callSettingOf(host: SimHost): CallSetting {
  return { host, session: undefined, level: undefined, timeoutMs: CALL_MS, giveUpMs: 2 * CALL_MS }
}
