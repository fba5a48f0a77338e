/** The clock on which leases are counted: it has the time of sleep, and no other clock moves it. */
import { once } from 'node:events'
import os from 'node:os'
import * as fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { MonotonicClock, type SystemClocks } from '../../../src/runtime/system/monotonic-clock.ts'
import { holds } from '../../support/property.ts'
import { errorOf, ownClusters } from '../../support/clusters.ts'
import { needs } from '../../support/machine.ts'

const start = ownClusters({ heartbeatMs: 100 })

/** A machine whose clocks are read one after the other. */
class Machine implements SystemClocks {
  /** How long the process is interrupted before it reads the time since the start. */
  interruptedMs = 0
  #mono = 500
  #asleep = 7_000
  #wallAhead = 1_000_000

  readonly monoMs = (): number => this.#mono
  readonly wallMs = (): number => this.#mono + this.#asleep + this.#wallAhead
  readonly bootMs = (): number => {
    const centiseconds = Math.floor((this.#mono + this.#asleep) / 10)
    this.#mono += this.interruptedMs
    return centiseconds * 10
  }

  run(ms: number): void {
    this.#mono += ms
  }

  sleep(ms: number): void {
    this.#asleep += ms
  }

  setWall(ms: number): void {
    this.#wallAhead += ms
  }
}

test('a machine that sleeps for a minute: the clock has gone on when it wakes', () => {
  const machine = new Machine()
  const clock = new MonotonicClock(machine)
  const before = clock.now()
  machine.run(100)
  machine.sleep(60_000)
  machine.run(1)
  expect(clock.now() - before).toBeGreaterThanOrEqual(60_101)
  expect(clock.now() - before).toBeLessThan(60_130)
})

test('a calendar that is set back by as much as the machine slept: it is found out within a second', () => {
  const machine = new Machine()
  const clock = new MonotonicClock(machine)
  const before = clock.now()
  machine.sleep(60_000)
  machine.setWall(-60_000)
  machine.run(1_000)
  expect(clock.now() - before).toBeGreaterThanOrEqual(61_000)
})

test('any course of events: never back, never less than has passed, and no more unless the machine slept', async () => {
  const event = fc.record({
    kind: fc.constantFrom('run', 'sleep', 'wall', 'interrupted'),
    ms: fc.integer({ min: 1, max: 5_000 }),
  })
  await holds(
    fc.property(fc.array(event, { maxLength: 40 }), (events) => {
      const machine = new Machine()
      const clock = new MonotonicClock(machine)
      let last = clock.now()
      const [firstMono, firstWake] = [machine.monoMs(), last]
      let [slept, sleeps] = [0, 0]
      for (const { kind, ms } of events) {
        machine.interruptedMs = kind === 'interrupted' ? ms : 0
        if (kind === 'run') machine.run(ms)
        if (kind === 'wall') machine.setWall(ms % 2 === 0 ? ms : -ms)
        if (kind === 'sleep') {
          machine.sleep(1_000 + ms)
          slept += 1_000 + ms
          sleeps++
        }
        const mono = machine.monoMs()
        const now = clock.now()
        expect(now).toBeGreaterThanOrEqual(last)
        if (sleeps === 0) expect(now - firstWake).toBe(mono - firstMono)
        else if (kind === 'sleep') expect(now - firstWake).toBeGreaterThanOrEqual(mono - firstMono + slept)
        last = now
      }
    }),
  )
})

test('where the system does not tell: the monotonic clock as it is', () => {
  const machine = new Machine()
  const clock = new MonotonicClock({ monoMs: machine.monoMs, wallMs: machine.wallMs, bootMs: undefined })
  machine.sleep(60_000)
  expect(clock.now()).toBe(machine.monoMs())
})

/** This machine has slept for a minute just now: all clocks have gone on but the monotonic one. */
function sleepNow(): void {
  const [now, uptime] = [Date.now, os.uptime]
  vi.spyOn(Date, 'now').mockImplementation(() => now() + 60_000)
  vi.spyOn(os, 'uptime').mockImplementation(() => uptime() + 60)
  onTestFinished(() => void vi.restoreAllMocks())
}

test('a leader that wakes: does not believe that it leads, and neither does a lock', needs('Linux'), async () => {
  const cluster = await start()
  const seat = cluster.node('a').campaign('reports', { leaseMs: 20_000 })
  await once(seat, 'elected')
  const before = seat.generation as number
  const work = cluster.node('b').withLock(
    'nightly',
    ({ remainingMs }) => {
      expect([seat.isLeader, remainingMs() > 0]).toEqual([true, true])
      sleepNow()
      expect([seat.isLeader, seat.leaseLeftMs, seat.generation, remainingMs()]).toEqual([false, 0, undefined, 0])
    },
    { leaseMs: 20_000 },
  )
  expect(await errorOf(work)).toMatchObject({ code: 'QUORATE_FENCED', outcome: 'unknown' })
  const [{ generation }] = (await once(seat, 'elected')) as [{ generation: number }]
  expect(generation).toBeGreaterThan(before)
})
