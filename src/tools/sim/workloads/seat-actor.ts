/**
 * A candidate in a simulated process, and the application that uses it. The application campaigns again after a crash,
 * records events, and checks its lease before it acts as leader.
 */
import type { CampaignEvent } from '../../../core/model/leases/candidate.ts'
import { groupName, type GroupKind } from '../../../core/model/leases/group.ts'
import type { LeaderChange } from '../../../core/model/leases/observer.ts'
import type { Seat } from '../../../core/elections/campaigns.ts'
import type { Now } from '../../../core/protocol/step.ts'
import type { Recorder } from './history.ts'
import type { SimHost } from '../world/host.ts'
import { Ticket, type Process } from '../world/process.ts'
import type { Simulator } from '../world/simulator.ts'

export interface ActorSurroundings {
  readonly simulator: Simulator
  readonly recorder: Recorder
  readonly leaseMs: number
  readonly workMs: number
  readonly holdMs: number
}

/** Receives all events of a candidate. */
class SeatTicket extends Ticket {
  readonly #happened: (event: CampaignEvent | LeaderChange) => void

  constructor(happened: (event: CampaignEvent | LeaderChange) => void) {
    super(() => {})
    this.#happened = happened
  }

  override end(result: unknown): void {
    this.#happened(result as CampaignEvent | LeaderChange)
  }
}

export abstract class SeatActor {
  readonly host: SimHost
  readonly name: string
  protected readonly around: ActorSurroundings
  readonly #kind: GroupKind
  #seat: Seat | undefined
  /** The run of the process to which the campaign belongs. */
  #boot = -1
  #generation = 0
  /** When it led last, in true time. */
  lostAtMs: number = -Infinity

  constructor(host: SimHost, kind: GroupKind, name: string, around: ActorSurroundings) {
    this.host = host
    this.name = name
    this.around = around
    this.#kind = kind
  }

  /** True time in milliseconds, as in the history. */
  protected get atMs(): number {
    return this.around.simulator.nowUs / 1000
  }

  /** The term in which it was elected; 0 if it does not lead. */
  get generation(): number {
    return this.#generation
  }

  get isOpen(): boolean {
    return this.#boot === this.host.boot
  }

  /** Begins to campaign, if the process is up. */
  open(): void {
    if (this.isOpen || !this.host.isUp) return
    const { boot } = this.host
    this.#boot = boot
    this.host.use((process, now) => {
      if (this.host.boot !== boot) return
      const tag = new SeatTicket((event) => this.#happened(event))
      const plan = { tag, group: groupName(this.#kind, this.name), holder: this.host.config.name, fences: false }
      process.seats(now, (seats, step) => {
        this.#seat = seats.open({ ...plan, leaseMs: this.around.leaseMs }, now, step)
      })
    })
  }

  /** Ends the campaign and any leadership. */
  close(): void {
    this.#withSeat((seat, process, now) => {
      this.#seat = undefined
      this.#boot = -1
      process.seats(now, (seats, step) => seats.close(seat, now, step))
    })
  }

  /** The process has crashed, so it leads no longer. */
  crashed(): void {
    this.#seat = undefined
    this.#boot = -1
    this.#end()
  }

  /** Runs a function if the process still leads, by its clock, when it gets to it. */
  protected whileLeading(run: (at: { readonly generation: number; readonly leftMs: number }) => void): void {
    this.#withSeat((seat, _, now) => {
      const { candidate } = seat
      // It acts only after the event `elected`, since it loads the state of earlier leaders then.
      if (!candidate.leads(now.monoMs) || candidate.generation !== this.#generation) return
      run({ generation: candidate.generation, leftMs: candidate.leftMs(now.monoMs) })
    })
  }

  /** Whether it leads at this instant of true time. */
  leadsNow(): boolean {
    const { clock } = this.host.config
    const isRunning = this.isOpen && !this.host.isPaused
    return isRunning && this.#seat?.candidate.leads(clock.at(this.around.simulator.nowUs).monoMs) === true
  }

  protected abstract won(generation: number): void
  protected abstract lost(generation: number): void

  #withSeat(run: (seat: Seat, process: Process, now: Now) => void): void {
    const { boot } = this.host
    this.host.use((process, now) => {
      if (this.#seat !== undefined && this.host.boot === boot && this.#boot === boot) run(this.#seat, process, now)
    })
  }

  #happened(event: CampaignEvent | LeaderChange): void {
    if (event.kind === 'elected') {
      this.#generation = event.generation
      this.won(event.generation)
    } else if (event.kind === 'lost') this.#end()
  }

  #end(): void {
    const generation = this.#generation
    this.#generation = 0
    if (generation === 0) return
    this.lostAtMs = this.atMs
    this.lost(generation)
  }
}

/** The leader of a group. It answers writes with the next number, and reads with the last one. */
export class GroupActor extends SeatActor {
  readonly #shared: SharedCount
  #seq = 0

  constructor(host: SimHost, name: string, shared: SharedCount, around: ActorSurroundings) {
    super(host, 'group', name, around)
    this.#shared = shared
  }

  /** Handles a request that was sent at `startMs`, and answers if it still leads at the end. */
  asked(what: 'write' | 'read', startMs: number): void {
    this.whileLeading(({ generation }) => {
      this.around.simulator.after(this.around.workMs, () =>
        this.whileLeading((then) => {
          if (then.generation === generation) this.#answer(what, generation, startMs)
        }),
      )
    })
  }

  protected won(term: number): void {
    // Loads the last number from the storage that all leaders share.
    this.#seq = this.#shared.acknowledged
    this.around.recorder.leadership({ type: 'elected', ...this.#where(term) })
  }

  protected lost(term: number): void {
    this.around.recorder.leadership({ type: 'stepdown', ...this.#where(term) })
  }

  #answer(what: 'write' | 'read', term: number, start: number): void {
    const { recorder } = this.around
    if (what === 'read') {
      recorder.leadership({ type: 'localread', ...this.#where(term), start, seen: this.#seq })
      return
    }
    this.#seq++
    this.#shared.acknowledged = Math.max(this.#shared.acknowledged, this.#seq)
    recorder.leadership({ type: 'ack', ...this.#where(term), start, seq: this.#seq })
  }

  #where(term: number): { group: string; node: string; term: number; time: number } {
    return { group: this.name, node: this.host.config.name, term, time: this.atMs }
  }
}

/** The highest number that any leader of the group has acknowledged. */
export interface SharedCount {
  acknowledged: number
}

/** The protected resource. It remembers the highest accepted token. */
export interface Guard {
  offer(token: number): void
}

/** Acquires a lock at times, uses it for a while, and releases it. */
export class LockActor extends SeatActor {
  readonly #guard: Guard
  readonly #delayMs: () => number
  #untilMs = 0
  #holds = 0

  /** @param around `delayMs`: the delay of its requests to the protected resource */
  constructor(
    host: SimHost,
    name: string,
    guard: Guard,
    around: ActorSurroundings & { readonly delayMs: () => number },
  ) {
    super(host, 'lock', name, around)
    this.#guard = guard
    this.#delayMs = around.delayMs
  }

  /** Uses the protected resource. With `isCareless`, without checking the lease. */
  work(isCareless: boolean): void {
    const { generation } = this
    if (generation === 0) return
    const send = (): void => this.around.simulator.after(this.#delayMs(), () => this.#guard.offer(generation))
    if (isCareless) send()
    else this.whileLeading((at) => at.generation === generation && send())
  }

  /** Records until when the lock is held, if this has changed. */
  renewed(): void {
    this.whileLeading(({ generation, leftMs }) => {
      if (generation === this.generation) this.#grant(generation, leftMs)
    })
  }

  protected won(generation: number): void {
    this.#untilMs = 0
    const hold = ++this.#holds
    // Deferred, since the process is still delivering this event.
    this.around.simulator.after(0, () => this.renewed())
    this.around.simulator.after(this.around.holdMs, () => {
      if (hold === this.#holds && this.generation === generation) this.close()
    })
  }

  protected lost(token: number): void {
    this.#holds++
    this.around.recorder.leadership({ type: 'released', ...this.#where(token) })
  }

  #grant(token: number, leftMs: number): void {
    const { clock } = this.host.config
    const { nowUs } = this.around.simulator
    const until = clock.whenUs(clock.at(nowUs).monoMs + leftMs) / 1000
    if (until <= this.#untilMs) return
    this.#untilMs = until
    this.around.recorder.leadership({ type: 'granted', ...this.#where(token), until })
  }

  #where(token: number): { lock: string; holder: string; token: number; time: number } {
    return { lock: this.name, holder: this.host.config.name, token, time: this.atMs }
  }
}
