/**
 * Jobs on real replicas over WebSockets: in several clients, and in processes that are killed.
 */
import { fork, type ChildProcess } from 'node:child_process'
import { once as emitted } from 'node:events'
import { fileURLToPath } from 'node:url'
import { Cron } from 'croner'
import { afterEach, expect, test } from 'vitest'
import { once, type ScheduledJob, type ScheduleOptions } from '../../../src/adapters/schedule.ts'
import { connect, type Client } from '../../../src/index.ts'
import { until } from '../../patience.ts'
import { errorOf, sharedCluster } from '../../api/clusters.ts'

const cluster = sharedCluster({ replicas: 3, heartbeatMs: 200 })
const open: (Client | ScheduledJob)[] = []
const workers: ChildProcess[] = []

afterEach(async () => {
  for (const worker of workers.splice(0)) {
    if (worker.exitCode !== null || worker.signalCode !== null) continue
    const ended = emitted(worker, 'exit')
    worker.kill('SIGKILL')
    await ended
  }
  for (const one of open.splice(0).toReversed()) await one.close()
})

interface Told {
  readonly kind: 'began' | 'ended'
  readonly due: number
  readonly token: number
}

interface Worker {
  readonly worker: ChildProcess
  readonly told: readonly Told[]
}

function startWorker(name: string, options: ScheduleOptions): Worker {
  const setting = JSON.stringify({ replicas: cluster().urls, name, options })
  const worker = fork(fileURLToPath(new URL('worker.ts', import.meta.url)), [setting], {
    execArgv: ['--import', 'tsx'],
  })
  workers.push(worker)
  const told: Told[] = []
  worker.on('message', (one: Told) => told.push(one))
  return { worker, told }
}

/** Kills the one of two processes that has begun to run the job, and waits until the other one does. */
async function killFirst(name: string, options: ScheduleOptions): Promise<readonly [Told, Told, ChildProcess]> {
  const both = [startWorker(name, options), startWorker(name, options)]
  await until(() => both.some(({ told }) => told.length > 0))
  const [first, second] = both.toSorted((a, b) => b.told.length - a.told.length) as [Worker, Worker]
  expect(second.told).toEqual([])
  first.worker.kill('SIGKILL')
  await until(() => second.told.length > 0)
  return [first.told[0] as Told, second.told[0] as Told, second.worker]
}

test('three clients: each due time has one run', async () => {
  const dues: number[] = []
  for (let index = 0; index < 3; index++) {
    const client = await connect({ replicas: cluster().urls })
    open.push(
      client,
      once(client, 'often', { every: 500 }, ({ due }) => dues.push(due.getTime())),
    )
  }
  await until(() => dues.length >= 5)
  expect(new Set(dues).size).toBe(dues.length)
  expect(dues.every((due) => due % 500 === 0)).toBe(true)
  expect(dues).toEqual(dues.toSorted((a, b) => a - b))
})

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

test('close: waits for the run, whose signal it aborts', async () => {
  let state = 'waiting'
  const job = once(cluster().store, 'closing', { every: 200 }, async ({ signal }) => {
    state = 'running'
    await emitted(signal, 'abort')
    state = 'ended'
  })
  await until(() => state === 'running')
  await job.close()
  expect(state).toBe('ended')
})

test('a job that throws: is told, and runs again at the next due time', async () => {
  const told: unknown[] = []
  const onError = (error: unknown): number => told.push(error)
  const job = once(cluster().store, 'failing', { every: 200, onError }, () => {
    throw new Error('no paper')
  })
  open.push(job)
  await until(() => told.length >= 2)
  expect(told.map(String)).toEqual(told.map(() => 'Error: no paper'))
})

test.for<[unknown, string]>([
  [{}, 'either every or at'],
  [{ every: 0 }, 'every is 0'],
  [{ at: '03:00' }, 'from croner'],
  [{ at: new Cron('0 3 * * *') }, 'time zone'],
  [{ every: 1_000, lateMs: 5 }, 'lateMs is 5'],
  [{ every: 1_000, leaseMs: 1 }, 'leaseMs is 1'],
  [{ every: 1_000, retries: 1 }, 'retries'],
])('options %j: are refused', async ([options, message]) => {
  const error = await errorOf((async () => once(cluster().store, 'job', options as ScheduleOptions, () => {}))())
  expect([error.code, error.message]).toEqual(['QUORATE_INVALID_OPTION', expect.stringContaining(message)])
})
