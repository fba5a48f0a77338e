/**
 * The coordinator under node-cron itself, on a real cluster: tasks of the same name in several clients.
 */
import { createTask, type ScheduledTask } from 'node-cron'
import { afterEach, expect, test } from 'vitest'
import { quorateCoordinator } from '../../../src/adapters/node-cron.ts'
import { connect, type Client } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { errorOf, ownClusters, sharedCluster } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const cluster = sharedCluster({ replicas: 3 })
const startDivided = ownClusters({ replicas: 3, heartbeatMs: 200 })
const clients: Client[] = []
const tasks: ScheduledTask[] = []

afterEach(async () => {
  for (const task of tasks.splice(0)) await task.destroy()
  await Promise.all(clients.splice(0).map((client) => client.close()))
})

test('a distributed task: runs once at each due time, and the others skip it', async () => {
  const runs: string[] = []
  let skipped = 0
  for (let index = 0; index < 3; index++) {
    const client = await connect({ replicas: cluster().urls })
    clients.push(client)
    const task = createTask('* * * * * *', ({ date }) => void runs.push(date.toISOString()), {
      name: 'often',
      distributed: true,
      runCoordinator: quorateCoordinator(client),
    })
    task.on('execution:skipped', ({ reason }) => void (skipped += reason === 'not-elected' ? 1 : 0))
    tasks.push(task)
  }
  for (const task of tasks) await task.start()
  await until(() => runs.length >= 3 && skipped >= 4)
  for (const task of tasks) await task.stop()
  // A question that is under way has to end before its store closes.
  await until(() => skipped === 2 * runs.length)
  expect(new Set(runs).size).toBe(runs.length)
})

test('many processes that ask at once: one of them runs', async () => {
  const { store } = cluster()
  const answers = await Promise.all(Array.from({ length: 8 }, () => quorateCoordinator(store).shouldRun('a:1')))
  expect(answers.filter(Boolean)).toEqual([true])
  expect(await quorateCoordinator(store).shouldRun('a:2')).toBe(true)
})

test('without a majority: the question fails, and node-cron skips the run', async () => {
  const divided = await startDivided()
  const { shouldRun } = quorateCoordinator(divided.node('a'))
  expect(await shouldRun('a:3')).toBe(true)
  divided.partition(['a'], ['b', 'c'])
  expect((await errorOf(shouldRun('a:4'))).code).toMatch(/^QUORATE_(?:TIMEOUT|UNAVAILABLE)$/)
})
