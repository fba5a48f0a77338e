/**
 * Jobs in processes that are killed.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once as emitted } from 'node:events'
import { fileURLToPath } from 'node:url'
import { afterEach, expect, test } from 'vitest'
import { type ScheduleOptions } from '../../../src/adapters/schedule.ts'
import { until } from '../../support/patience.ts'
import { sharedCluster } from '../../support/clusters.ts'

const cluster = sharedCluster({ replicas: 3, heartbeatMs: 200 })
const workers: ChildProcess[] = []

afterEach(async () => {
  for (const worker of workers.splice(0)) {
    if (worker.exitCode !== null || worker.signalCode !== null) continue
    const ended = emitted(worker, 'exit')
    worker.kill('SIGKILL')
    await ended
  }
})

interface ReadRegisterOk {
  readonly kind: 'began' | 'ended'
  readonly due: number
  readonly token: number
}

interface Worker {
  readonly worker: ChildProcess
  readonly told: readonly ReadRegisterOk[]
}

function startWorker(name: string, options: ScheduleOptions): Worker {
  const setting = JSON.stringify({ replicas: cluster().urls, name, options })
  const worker = fork(fileURLToPath(new URL('worker.ts', import.meta.url)), [setting], {
    execArgv: ['--import', 'tsx'],
  })
  workers.push(worker)
  const told: ReadRegisterOk[] = []
  worker.on('message', (one: ReadRegisterOk) => told.push(one))
  return { worker, told }
}

/** Kills the one of two processes that has begun to run the job, and waits until the other one does. */
async function killFirst(
  name: string,
  options: ScheduleOptions,
): Promise<readonly [ReadRegisterOk, ReadRegisterOk, ChildProcess]> {
  const both = [startWorker(name, options), startWorker(name, options)]
  await until(() => both.some(({ told }) => told.length > 0))
  const [first, second] = both.toSorted((a, b) => b.told.length - a.told.length) as [Worker, Worker]
  expect(second.told).toEqual([])
  first.worker.kill('SIGKILL')
  await until(() => second.told.length > 0)
  return [first.told[0] as ReadRegisterOk, second.told[0] as ReadRegisterOk, second.worker]
}

test('a process that dies in the middle, at least once: another one runs the same due time with a higher token', async () => {
  // Due every hour, and made due now: the first process that looks finds an hour that was missed.
  const due = Math.floor(Date.now() / 3_600_000) * 3_600_000
  const registers = cluster().store.keyspace('quorate-schedule', { mode: 'cp' })
  await registers.put('hourly', { due: due - 1, by: '' })
  const [died, again, successor] = await killFirst('hourly', { every: 3_600_000, atLeastOnce: true })
  expect([died.due, again.due]).toEqual([due, due])
  expect(again.token).toBeGreaterThan(died.token)
  successor.send('end')
  await until(async () => ((await registers.get('hourly')).value as { due: number }).due === due)
})

test('a process that dies in the middle, at most once: the due time has no other run, and the next one has', async () => {
  const [died, next] = await killFirst('frequent', { every: 1_000 })
  expect(next.due).toBeGreaterThan(died.due)
})
