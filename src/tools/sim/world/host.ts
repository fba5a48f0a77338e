/**
 * A simulated machine that runs one process: a node with a replica and its disk, or a client.
 *
 * It decides when the process runs: not while it is down or paused. Messages that arrive during a pause are handled at
 * its end, when the clocks have advanced.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { ClusterLayout } from '../../../core/model/membership/layout.ts'
import type { Coordinator } from '../../../core/coordinator/coordinator.ts'
import type { Call } from '../../../core/requests/coordinator-calls.ts'
import type { Keyspace } from '../../../core/requests/keyspace.ts'
import type { OpenResult } from '../../../core/registry/open.ts'
import type { Now } from '../../../core/protocol/step.ts'
import { brokenVotes } from './broken-elections.ts'
import { withoutPromise } from './breakage.ts'
import { delayMs } from './delays.ts'
import type { DiskCopy, SimDisk } from './disk.ts'
import type { HostConfig } from './host-config.ts'
import type { Parcel, Receiver } from './network.ts'
import { CRASHED, Process, Ticket } from './process.ts'
import { SimEvent } from './simulator.ts'

/**
 * When a crash happens:
 *
 * - `now`: at once
 * - `request`: when the next write arrives, before it is handled
 * - `staged`: after the next write, before a flush begins
 * - `flush`: during the next flush
 * - `flushed`: after the next flush, before any answer is sent
 */
export type CrashMoment = 'now' | 'request' | 'staged' | 'flush' | 'flushed'

/** Creates the call when the process runs. */
export type CallMaker = (at: {
  readonly coordinator: Coordinator
  readonly keyspace: Keyspace
  readonly now: Now
  readonly tag: Ticket
}) => Call

/** Notified when a process crashes or starts. */
export interface HostWatcher {
  crashed(host: SimHost): void
  started(host: SimHost): void
}

class Wake extends SimEvent {
  readonly #run: (atUs: number) => void

  constructor(run: (atUs: number) => void) {
    super()
    this.#run = run
  }

  override fire(): void {
    this.#run(this.atUs)
  }
}

/** A longer flush would count as a broken disk, which ends the process. That is another fault. */
const FLUSH_MS_MAX = 8000
const TURN_MS = 1
const OPEN_TIMEOUT_MS = 2000
/** The duration of a restart. */
const RESTART_MS = 100
const REOPEN_MS = { least: 100, more: 300 }

/** Requests that change a replica's records. */
const CHANGING: ReadonlySet<string> = new Set([
  'write',
  'assign',
  'accept-update',
  'vote',
  'prepare',
  'accept',
  'amend',
  'submit',
])

export class SimHost implements Receiver {
  readonly config: HostConfig
  /** Violations that the history does not show. */
  readonly problems: string[] = []
  watcher: HostWatcher | undefined
  /** Called when the process crashes. */
  readonly onCrash: (() => void)[] = []
  diskSlowness = 1
  #process: Process | undefined
  #boot = 0
  #isPaused = false
  #isLost = false
  #votesAreLost = false
  #hasVoted = false
  #ticksFirst = true
  /** Whether its process waits until the member is added. */
  #isWaiting: boolean
  /** The layout with which its process starts if it has none on disk. */
  initialLayout: ClusterLayout
  readonly #inbox: (() => void)[] = []
  #wakeUs = Infinity
  /** The process whose turn is about to end. */
  #gathering: Process | undefined
  #armed: CrashMoment | undefined
  #hasLeft = false
  /** Whether its replica was permanently lost and is still a member. */
  isMissed = false

  constructor(config: HostConfig) {
    this.config = config
    this.#isWaiting = config.isAdded
    this.initialLayout = config.membership.layout
  }

  /** The latest layout that its process knows. */
  get layout(): ClusterLayout {
    return this.#process?.membership.layout ?? this.initialLayout
  }

  /** Whether its process has ended permanently. */
  get hasLeft(): boolean {
    return this.#hasLeft
  }

  get isWaiting(): boolean {
    return this.#isWaiting
  }

  /** The number of the current or last run of the process. */
  get boot(): number {
    return this.#boot
  }

  get isUp(): boolean {
    return this.#process !== undefined
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  /** Whether the keyspace is open, so that calls can be made. */
  get isReady(): boolean {
    return this.#process?.keyspace !== undefined
  }

  /** Whether its disk was lost and the replica has not recovered yet. */
  get isLost(): boolean {
    if (this.#process?.isInSync === true) this.#isLost = false
    return this.#isLost
  }

  /** Whether it is an acceptor that has never voted. */
  get isNewAcceptor(): boolean {
    const { disk, keyspace } = this.config
    this.#hasVoted ||= this.#process?.isInSync === true
    return keyspace.definition.mode === 'cp' && disk !== undefined && !this.#hasVoted
  }

  /** Whether its disk was lost, and it does not vote in elections yet. */
  get votesAreLost(): boolean {
    if (this.#process?.votes === true) this.#votesAreLost = false
    return this.#votesAreLost
  }

  /** The number of calls without a result that began before a moment. */
  callsFromBefore(timeUs: number): number {
    return [...(this.#process?.tickets ?? [])].filter(({ sinceUs }) => sinceUs < timeUs).length
  }

  start(): void {
    if (this.#hasLeft || this.#isWaiting) return
    const { clock, random, simulator } = this.config
    clock.restart(random.below(10_000), simulator.nowUs)
    this.#process = new Process(this.config, this.#boot++, this.initialLayout)
    this.#wakeUs = Infinity
    this.#armed = undefined
    this.#isPaused = false
    this.#input((process, now) => process.tick(now))
    this.#open(this.#process)
    this.watcher?.started(this)
  }

  /** Starts without data, as the successor of a replica's earlier process or as a new member. */
  startEmpty(): void {
    this.#isWaiting = false
    this.#isLost = this.#votesAreLost = true
    this.start()
  }

  /** Ends the process permanently. */
  leave(): void {
    if (this.#hasLeft) return
    this.#hasLeft = true
    this.config.addressBook.left(this.config.address)
    this.crash()
  }

  /** The process ends, and changes that are not durable are lost. */
  crash(): void {
    const process = this.#process
    if (process === undefined) return
    this.config.simulator.note(this.config.index)
    this.#process = undefined
    // An added replica that has lost its disk asks a member before it opens.
    if (this.config.isAdded) this.initialLayout = process.membership.layout
    this.#armed = undefined
    this.#inbox.length = 0
    this.config.disk?.crash()
    this.#breakVotes()
    if (this.config.breakage === 'forgotten-promise') this.config.disk?.amend(withoutPromise)
    for (const ticket of process.tickets) ticket.end(CRASHED)
    for (const listener of this.onCrash) listener()
    this.watcher?.crashed(this)
  }

  #breakVotes(): void {
    const { disk, breakage } = this.config
    if (breakage !== 'vote-forgotten' && breakage !== 'restart-without-wait') return
    for (const change of brokenVotes(disk?.own() ?? [], breakage)) disk?.replace(change)
  }

  /** Lets the process crash at a given moment. */
  arm(moment: CrashMoment): void {
    if (moment === 'now') this.crash()
    else this.#armed = moment
  }

  disarm(): void {
    this.#armed = undefined
  }

  /** The disk is lost, as with a new machine under the old id. The process must be down. */
  wipe(): void {
    this.#isLost = this.#votesAreLost = true
    if (this.config.breakage === 'reused-incarnation') this.config.disk?.forget()
    else this.config.disk?.wipe()
  }

  /** Replaces the disk by an older copy. The process must be down. */
  restore(copy: DiskCopy): void {
    this.#isLost = this.#votesAreLost = true
    this.config.disk?.restore(copy)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    if (this.#process === undefined) return
    const inbox = this.#inbox.splice(0)
    this.#ticksFirst = this.config.random.chance(0.5)
    if (this.#ticksFirst) this.#tick()
    for (const input of inbox) input()
    if (!this.#ticksFirst) this.#tick()
  }

  /** The clocks were changed, so timers are set again. */
  clockChanged(): void {
    this.#wakeUs = Infinity
    this.#armWake()
  }

  receive(parcel: Parcel): void {
    const process = this.#process
    if (process === undefined) return
    if (parcel.to.boot >= 0 && parcel.to.boot !== process.endpoint.boot) return
    if (this.#isPaused) {
      this.#inbox.push(() => this.#input((running, now) => running.receive(parcel, now)))
      return
    }
    const { kind } = parcel.message
    if (this.#armed === 'request' && CHANGING.has(kind)) {
      this.crash()
      return
    }
    const now = this.#now()
    process.receive(parcel, now)
    this.#endTurn(process, now)
  }

  /** Makes a call. `done` receives the result, an error, or `CRASHED`, and must not call the host. */
  ask(make: CallMaker, done: (result: unknown) => void): Ticket {
    const ticket = new Ticket(done)
    ticket.sinceUs = this.config.simulator.nowUs
    const process = this.#process
    if (process === undefined) {
      ticket.end(CRASHED)
      return ticket
    }
    process.tickets.add(ticket)
    this.#whenAwake((running, now) => {
      const { coordinator, keyspace } = running
      if (keyspace !== undefined) running.call(ticket, make({ coordinator, keyspace, now, tag: ticket }), now)
    })
    return ticket
  }

  /** The client has aborted the call. */
  cancel(ticket: Ticket): void {
    this.#whenAwake((process, now) => process.cancel(ticket, now))
  }

  /** Runs a function in the process when it is not paused. Does nothing if the process has ended by then. */
  use(input: (process: Process, now: Now) => void): void {
    this.#whenAwake(input)
  }

  linked(replica: number, up: boolean): void {
    if (replica !== this.config.index) this.#whenAwake((process, now) => process.linked({ replica, up }, now))
  }

  #now(): Now {
    const { clock, simulator } = this.config
    return clock.at(simulator.nowUs)
  }

  #whenAwake(input: (process: Process, now: Now) => void): void {
    if (this.#process === undefined) return
    if (this.#isPaused) this.#inbox.push(() => this.#input(input))
    else this.#input(input)
  }

  #input(input: (process: Process, now: Now) => void): void {
    const process = this.#process
    if (process === undefined) return
    const now = this.#now()
    input(process, now)
    this.#endTurn(process, now)
  }

  /** Carries out the effects of an input. */
  #endTurn(process: Process, now: Now, gathers = this.config.joinsEffects): void {
    process.endTurn(now, { gathers })
    if (process.coordinator.hasUnsent) this.#flushBatchesSoon(process)
    if (process.problems.length > 0) {
      this.problems.push(...process.problems.splice(0).map((problem) => `${this.config.name}: ${problem}`))
    }
    const { disk, simulator, random } = this.config
    if (process.isReplaced || process.isRemoved) {
      this.leave()
      return
    }
    if (process.isOlderCopy) {
      this.#setAside()
      return
    }
    if (process.scans.length > 0) {
      for (const scan of process.scans.splice(0)) {
        simulator.after(random.fraction() * 2, () => {
          if (this.#process !== process) return
          this.#whenAwake((running, at) => running.scanned(scan, (disk as SimDisk).scan(scan.request), at))
        })
      }
    }
    for (const lookup of process.lookups.length > 0 ? process.lookups.splice(0) : []) {
      simulator.after(random.fraction() * 2, () => {
        if (this.#process !== process) return
        this.#whenAwake((running, at) => running.lookupDone(lookup, (disk as SimDisk).lookUp(lookup), at))
      })
    }
    this.#armWake()
    if (disk !== undefined) this.#flush(process, disk)
  }

  /** A busy process has long turns, in which calls of several clients join one batch. */
  #flushBatchesSoon(process: Process): void {
    if (this.#gathering === process) return
    this.#gathering = process
    this.config.simulator.after(TURN_MS, () => {
      if (this.#gathering === process) this.#gathering = undefined
      if (this.#process === process) this.#whenAwake((running, now) => this.#endTurn(running, now, false))
    })
  }

  /** The data is an older copy, so the replica restarts with an empty disk. */
  #setAside(): void {
    this.crash()
    this.config.disk?.wipe()
    this.#isLost = this.#votesAreLost = true
    this.config.simulator.after(RESTART_MS, () => {
      if (!this.isUp) this.start()
    })
  }

  #flush(process: Process, disk: SimDisk): void {
    if (disk.isFlushing || !disk.isAsked) return
    if (this.#armed === 'staged' && disk.flushed < disk.staged) {
      this.crash()
      return
    }
    if (!disk.beginFlush()) return
    const { simulator, random, flushMs } = this.config
    const tookMs = Math.min(delayMs(random, flushMs) * this.diskSlowness, FLUSH_MS_MAX)
    if (this.#armed === 'flush') {
      simulator.after(tookMs * random.fraction(), () => {
        // A slow flush can outlast the fault, and nothing would start the process again.
        if (this.#process === process && this.#armed !== undefined) this.crash()
      })
    }
    simulator.after(tookMs, () => this.#flushed(process, disk))
  }

  #flushed(process: Process, disk: SimDisk): void {
    if (this.#process !== process) return
    disk.endFlush()
    if (this.#armed === 'flushed') this.crash()
    else this.#whenAwake(() => disk.report())
  }

  #armWake(): void {
    const process = this.#process
    if (process === undefined || process.wakeAtMs === Infinity) return
    const { clock, simulator } = this.config
    const atUs = Math.max(simulator.nowUs + 1, clock.whenUs(process.wakeAtMs))
    if (this.#wakeUs <= atUs) return
    this.#wakeUs = atUs
    simulator.scheduleAt(
      atUs,
      new Wake((firedUs) => {
        if (this.#process !== process || firedUs !== this.#wakeUs) return
        this.#wakeUs = Infinity
        if (!this.#isPaused) this.#tick()
      }),
    )
  }

  #tick(): void {
    const { clock, simulator } = this.config
    const process = this.#process
    if (process === undefined) return
    if (clock.at(simulator.nowUs).monoMs < process.wakeAtMs) this.#armWake()
    else this.#input((running, now) => running.tick(now))
  }

  /** Opens the keyspace, and repeats this until it succeeds. */
  #open(process: Process, adopts = this.config.adopts): void {
    const { simulator, random, keyspace, isAltered = false } = this.config
    const { definition } = keyspace
    const ticket = new Ticket((result) => {
      const isOther = result instanceof QuorateError && result.code === 'QUORATE_KEYSPACE_MISMATCH'
      if (isOther && !isAltered) this.problems.push(result.message)
      const opened = result instanceof QuorateError ? undefined : (result as OpenResult).definition
      if (opened !== undefined) process.keyspace = process.coordinator.keyspace({ ...keyspace, definition: opened })
      else
        simulator.after(
          REOPEN_MS.least + random.below(REOPEN_MS.more),
          () => this.#process === process && this.#open(process, adopts || isOther),
        )
    })
    this.#whenAwake((running, now) => {
      const what = { name: definition.name, definition: adopts ? undefined : definition, timeoutMs: OPEN_TIMEOUT_MS }
      running.call(ticket, { kind: 'open', tag: ticket, ...what }, now)
    })
  }
}
