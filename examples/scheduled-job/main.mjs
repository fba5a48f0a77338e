/**
 * A job that three processes schedule, and that one of them runs at each due time. The first process that ran it is killed,
 * and the others go on.
 *
 * Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once as emitted } from 'node:events'
import { fileURLToPath } from 'node:url'
import { connect, startLocalCluster } from 'quorate'
import { once } from 'quorate/schedule'

const RUNS = 6

if (process.argv[2] === 'worker') await work(JSON.parse(process.argv[3] ?? '{}'))
else await story()

/**
 * What each process of a fleet does.
 * @param {Record<string, string>} replicas
 */
async function work(replicas) {
  const store = await connect({ replicas })
  const job = once(store, 'report', { every: 1_000 }, ({ due }) => {
    process.send?.(due.getTime())
  })
  await emitted(process, 'message')
  await job.close()
  await store.close()
  process.disconnect?.()
}

async function story() {
  const cluster = await startLocalCluster({ replicas: 3 })
  /** @type {number[]} */
  const dues = []
  /** @type {(value?: unknown) => void} */
  let enough = () => undefined
  const done = new Promise((resolve) => (enough = resolve))
  const workers = ['first', 'second', 'third'].map((name) => {
    const worker = fork(fileURLToPath(import.meta.url), ['worker', JSON.stringify(cluster.urls)])
    worker.on('message', (/** @type {number} */ due) => {
      console.log(`${new Date(due).toISOString()}: the ${name} process runs the job`)
      if (dues.length === 0) {
        console.log(`the ${name} process is killed`)
        worker.kill('SIGKILL')
      }
      dues.push(due)
      if (dues.length === RUNS) enough()
    })
    return worker
  })
  await done
  for (const worker of workers) {
    if (worker.signalCode !== null) continue
    worker.send('stop')
    await emitted(worker, 'exit')
  }
  await cluster.close()
  assert.equal(new Set(dues).size, dues.length)
  console.log(`checked: each of ${dues.length} due times had one run`)
}
