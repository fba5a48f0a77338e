/**
 * Runs the events of a virtual world, one in each turn of the real event loop, so that promises settle between them.
 *
 * Time moves only when nothing else is left to do. A busy machine makes a run slower, and never changes its outcome.
 */
import { SimEvent, Simulator } from '../sim/world/simulator.ts'

/** Real work that ends by itself: requests to the file system, and immediates that Node.js sets for its own streams. */
const REAL_WORK = /^(FSReq|CloseReq|Immediate)/

export class Task extends SimEvent {
  /** Alarms can be cancelled. All other tasks are work under way: a segment, a flush, an immediate. */
  readonly isAlarm: boolean
  #work: (() => void) | undefined

  constructor(work: () => void, isAlarm: boolean) {
    super()
    this.#work = work
    this.isAlarm = isAlarm
  }

  get isCancelled(): boolean {
    return this.#work === undefined
  }

  /** The task stays in the queue until its time, and must not keep a closed store alive meanwhile. */
  cancel(): void {
    this.#work = undefined
  }

  override fire(): void {
    this.#work?.()
  }
}

/** Inspects a world between its tasks. */
export interface Supervisor {
  /** @param isIdle whether only alarms are scheduled. */
  beforeTask(isIdle: boolean): void
  /** Without a supervisor the exception of a task is uncaught. */
  threw(error: unknown): void
}

export class Scheduler {
  supervisor: Supervisor | undefined
  /** Called once the world has ended, to free what Node.js holds for it. */
  readonly cleanups: Set<() => void> = new Set()
  readonly #events = new Simulator()
  readonly #realImmediate: (turn: () => void) => unknown
  #underWay = 0
  #holds = 0
  #isDriven = false
  #isStopped = false

  constructor(realImmediate: (turn: () => void) => unknown) {
    this.#realImmediate = realImmediate
  }

  /** Microseconds since the world began. */
  get nowUs(): number {
    return this.#events.nowUs
  }

  /** The number of tasks that have run. */
  get turns(): number {
    return this.#events.events
  }

  /** Tasks of one instant run in the order in which they were scheduled. */
  at(atUs: number, work: () => void): void {
    this.#underWay++
    this.#add(atUs, new Task(work, false))
  }

  alarmAt(atUs: number, work: () => void): Task {
    return this.#add(atUs, new Task(work, true))
  }

  #add(atUs: number, task: Task): Task {
    this.#events.scheduleAt(atUs, task)
    this.#drive()
    return task
  }

  /** Time passes within the running task. */
  spend(us: number): void {
    this.#events.nowUs += us
  }

  /** No task runs until the returned function is called, once. */
  hold(): () => void {
    this.#holds++
    return () => {
      if (--this.#holds === 0) this.#drive()
    }
  }

  /** No further task runs. */
  stop(): void {
    this.#isStopped = true
  }

  cleanUp(): void {
    for (const cleanup of this.cleanups) cleanup()
  }

  #drive(): void {
    if (this.#isDriven) return
    this.#isDriven = true
    this.#realImmediate(this.#turn)
  }

  #next(): Task | undefined {
    const events = this.#events
    while ((events.next as Task | undefined)?.isCancelled === true) events.dropNext()
    return this.#isStopped ? undefined : (events.next as Task | undefined)
  }

  readonly #turn = (): void => {
    this.#isDriven = false
    if (this.#holds > 0 || this.#next() === undefined) return
    const isWaiting = process.getActiveResourcesInfo().some((kind) => REAL_WORK.test(kind))
    // Before the task, which may throw.
    this.#drive()
    if (isWaiting) return
    const { supervisor } = this
    if (supervisor === undefined) return this.#fireNext()
    try {
      supervisor.beforeTask(this.#underWay === 0)
      this.#fireNext()
    } catch (error) {
      supervisor.threw(error)
    }
  }

  #fireNext(): void {
    const next = this.#next()
    if (next === undefined) return
    const events = this.#events
    events.dropNext()
    events.nowUs = Math.max(events.nowUs, next.atUs)
    events.events++
    if (!next.isAlarm) this.#underWay--
    next.fire()
  }
}
