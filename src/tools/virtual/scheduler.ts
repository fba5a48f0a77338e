/**
 * Runs the events of a virtual world, one in each turn of the real event loop, so that promises settle between them.
 *
 * Time moves only when nothing else is left to do. A busy machine makes a run slower, and never changes its outcome.
 */
import { SimEvent, Simulator } from '../sim/world/simulator.ts'

const realImmediate = setImmediate

/** Real work that ends by itself: requests to the file system, and immediates that Node.js sets for its own streams. */
const REAL_WORK = /^(FSReq|CloseReq|Immediate)/

export class Task extends SimEvent {
  isCancelled = false
  readonly #work: () => void

  constructor(work: () => void) {
    super()
    this.#work = work
  }

  override fire(): void {
    this.#work()
  }
}

export class Scheduler {
  readonly #events = new Simulator()
  #isDriven = false
  #isStopped = false

  /** Microseconds since the world began. */
  get nowUs(): number {
    return this.#events.nowUs
  }

  /** The number of tasks that have run. */
  get turns(): number {
    return this.#events.events
  }

  /** Tasks of one instant run in the order in which they were scheduled. */
  at(atUs: number, work: () => void): Task {
    const task = new Task(work)
    this.#events.scheduleAt(atUs, task)
    this.#drive()
    return task
  }

  /** Time passes within the running task. */
  spend(us: number): void {
    this.#events.nowUs += us
  }

  /** No further task runs. */
  stop(): void {
    this.#isStopped = true
  }

  #drive(): void {
    if (this.#isDriven) return
    this.#isDriven = true
    realImmediate(this.#turn)
  }

  readonly #turn = (): void => {
    this.#isDriven = false
    const events = this.#events
    while ((events.next as Task | undefined)?.isCancelled === true) events.dropNext()
    const { next } = events
    if (next === undefined || this.#isStopped) return
    const isWaiting = process.getActiveResourcesInfo().some((kind) => REAL_WORK.test(kind))
    // Before the task, which may throw.
    this.#drive()
    if (isWaiting) return
    events.dropNext()
    events.nowUs = Math.max(events.nowUs, next.atUs)
    events.events++
    next.fire()
  }
}
