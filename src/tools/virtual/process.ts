/**
 * A process of a virtual machine: the owner of the timers, sockets and open directories that its code starts.
 *
 * The async context identifies which process the running code belongs to. Code outside every virtual process has none,
 * and gets the real clocks and sockets.
 */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Random } from '../../core/base/random.ts'
import type { System } from '../../runtime/host-system.ts'
import type { Disk } from '../../runtime/storage/storage.ts'
import type { VirtualClock } from './clock.ts'
import type { Scheduler } from './scheduler.ts'

const context = new AsyncLocalStorage<VirtualProcess>()

export function currentProcess(): VirtualProcess | undefined {
  return context.getStore()
}

/** Tracking the async context slows every promise of the thread, so it ends with the world. */
export function forgetProcesses(): void {
  context.disable()
}

/** The parts of a machine that outlive a process. */
export interface Hardware {
  readonly name: string
  readonly scheduler: Scheduler
  readonly clock: VirtualClock
  readonly random: Random
  readonly disk: Disk
}

export class VirtualProcess implements System {
  readonly hardware: Hardware
  readonly disk: Disk
  /** The operating system's cleanup when the process is killed: it closes sockets, and frees ports and locks. */
  readonly releases: Set<() => void> = new Set()
  /** Whether a node or client was opened in it. */
  hasStore = false
  #isPaused = false
  #isDead = false
  /** Callbacks that became due during a pause. As in Node.js, timers run before sockets are read. */
  readonly #backlog = { timer: [] as (() => void)[], io: [] as (() => void)[] }
  #isCatchingUp = false

  constructor(hardware: Hardware) {
    this.hardware = hardware
    this.disk = hardware.disk
  }

  get isDead(): boolean {
    return this.#isDead
  }

  get skippedMs(): number {
    return this.hardware.clock.skippedMs
  }

  /** Only stores read this clock. */
  monotonicMs(): number {
    this.hasStore = true
    return this.hardware.clock.read().monoMs
  }

  run<Result>(work: () => Result): Result {
    return context.run(this, work)
  }

  /** Runs a callback now, after the pause, or never. */
  dispatch(kind: 'timer' | 'io', work: () => void): void {
    if (this.#isDead) return
    if (this.#isPaused || this.#isCatchingUp) this.#backlog[kind].push(work)
    else this.run(work)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    if (!this.#isCatchingUp) this.#catchUp()
  }

  kill(): void {
    this.#isDead = true
    for (const release of this.releases) release()
    this.releases.clear()
  }

  #catchUp(): void {
    const { scheduler } = this.hardware
    this.#isCatchingUp = true
    scheduler.at(scheduler.nowUs, () => {
      const work =
        this.#isPaused || this.#isDead ? undefined : (this.#backlog.timer.shift() ?? this.#backlog.io.shift())
      this.#isCatchingUp = false
      if (work === undefined) return
      this.#catchUp()
      this.run(work)
    })
  }
}
