/** The clocks of a virtual machine, and the alarms that are set on them. */
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import type { Now } from '../../core/protocol/step.ts'
import { NodeClock } from '../sim/world/clocks.ts'
import type { Scheduler, Task } from './scheduler.ts'

/** Code that reads the clock this often in one task is busy-waiting. Each further reading takes time. */
const READINGS_FREE = 10_000
const READING_US = 10

export interface Alarm {
  readonly atMonoMs: number
  readonly ring: () => void
  task: Task | undefined
}

export class VirtualClock {
  /** See `System`. */
  skippedMs = 0
  readonly #scheduler: Scheduler
  readonly #clock = new NodeClock(0)
  readonly #alarms = new Set<Alarm>()
  #rate = 1
  #readInTurn = 0
  #readings = 0

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  /** Sets the wall clock to this much ahead of true time; behind it if negative. The monotonic clock is unaffected. */
  setOffset(aheadMs: number): void {
    if (!Number.isFinite(aheadMs)) throw invalid(`the offset of a clock is ${shown(aheadMs)}: give milliseconds`)
    this.#clock.set(aheadMs, this.#scheduler.nowUs)
  }

  /** Both clocks run at this rate from now on, and the timers with them. At 0 they stand still. */
  setRate(rate: number): void {
    if (!(Number.isFinite(rate) && rate >= 0)) throw invalid(`the rate of a clock is ${shown(rate)}: use 0 or more`)
    this.#rate = rate
    this.#clock.setRate(rate, this.#scheduler.nowUs)
    for (const alarm of this.#alarms) this.#schedule(alarm)
  }

  /** Both clocks jump ahead, so the alarms ring that much sooner. */
  jump(ms: number): void {
    const { nowUs } = this.#scheduler
    this.#clock.restart(this.#clock.at(nowUs).monoMs + ms, nowUs)
    this.#clock.set(this.#clock.offsetMs(nowUs) + ms, nowUs)
    for (const alarm of this.#alarms) this.#schedule(alarm)
  }

  /** The time until the next alarm. `Infinity` if none is set. */
  get untilAlarmMs(): number {
    let atMonoMs = Infinity
    for (const alarm of this.#alarms) atMonoMs = Math.min(atMonoMs, alarm.atMonoMs)
    return atMonoMs - this.#clock.at(this.#scheduler.nowUs).monoMs
  }

  /** Both clocks. The object is the same at every call. */
  read(): Now {
    const scheduler = this.#scheduler
    if (this.#readInTurn !== scheduler.turns) this.#readings = 0
    this.#readInTurn = scheduler.turns
    if (++this.#readings > READINGS_FREE) scheduler.spend(READING_US)
    return this.#clock.at(scheduler.nowUs)
  }

  setAlarm(afterMs: number, ring: () => void): Alarm {
    const alarm = { atMonoMs: this.#clock.at(this.#scheduler.nowUs).monoMs + afterMs, ring, task: undefined }
    this.#alarms.add(alarm)
    this.#schedule(alarm)
    return alarm
  }

  clearAlarm(alarm: Alarm): void {
    alarm.task?.cancel()
    this.#alarms.delete(alarm)
  }

  #schedule(alarm: Alarm): void {
    alarm.task?.cancel()
    if (this.#rate === 0) return
    // Rounded first: an error of floating point must not make the alarm a microsecond late.
    alarm.task = this.#scheduler.alarmAt(this.#clock.whenUs(alarm.atMonoMs - 1e-6), () => {
      this.#alarms.delete(alarm)
      alarm.ring()
    })
  }
}
