/**
 * Jobs on real replicas over WebSockets, in several clients.
 */
import { once as emitted } from 'node:events'
import { Cron } from 'croner'
import { afterEach, expect, test } from 'vitest'
import { once, type ScheduledJob, type ScheduleOptions } from '../../../../src/adapters/schedule.ts'
import { connect, type Client } from '../../../../src/index.ts'
import { until } from '../../../support/patience.ts'
import { errorOf, sharedCluster } from '../../../support/clusters.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster({ replicas: 3, heartbeatMs: 200 })
const open: (Client | ScheduledJob)[] = []

afterEach(async () => {
  for (const one of open.splice(0).toReversed()) await one.close()
})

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
