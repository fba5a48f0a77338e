/**
 * A nightly job under a lock, and a holder that sleeps through the end of its lease (Kleppmann, "How to do distributed
 * locking", 2016): token 42 is refused once 43 has been seen.
 *
 * The two workers are real processes, and the first stalls between taking the lock and writing, as in a long garbage collection.
 * Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { connect, FenceGate, MemoryFences, QuorateError, startLocalCluster } from 'quorate'

const LEASE_MS = 600
const NIGHTS = 41

/** @typedef {import('node:child_process').ChildProcess} Worker */

if (process.argv[2] === 'worker') await work(JSON.parse(process.argv[3] ?? '{}'))
else await story()

/**
 * Holds the lock, waits until it is told to write, and writes without checking its lease again: a careless worker.
 * @param {Record<string, string>} replicas
 */
async function work(replicas) {
  const client = await connect({ replicas, heartbeatMs: 200 })
  const job = client.withLock(
    'nightly',
    async ({ token }) => {
      await new Promise((sent) => process.send?.({ kind: 'holds', token }, sent))
      // The whole process stands still until its input ends, and so renews no lease meanwhile.
      readFileSync(0)
      process.send?.({ kind: 'writes', token })
    },
    { leaseMs: LEASE_MS, timeoutMs: 60_000 },
  )
  // The worker that slept is told here that it had lost the lock: too late for what it wrote.
  await job.catch((error) => assert.ok(error instanceof QuorateError))
  await client.close()
  process.disconnect?.()
}

/** @type {(worker: Worker, kind: 'holds' | 'writes') => Promise<number>} */
function tokenOf(worker, kind) {
  return new Promise((resolve) => {
    worker.on('message', (/** @type {{ kind: string, token: number }} */ said) => {
      if (said.kind === kind) resolve(said.token)
    })
  })
}

async function story() {
  const cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 200 })
  const startWorker = () =>
    fork(fileURLToPath(import.meta.url), ['worker', JSON.stringify(cluster.urls)], {
      stdio: ['pipe', 'inherit', 'inherit', 'ipc'],
    })
  for (let night = 0; night < NIGHTS; night++) await cluster.store.withLock('nightly', () => undefined)
  console.log(`${NIGHTS} nights went well`)

  const gate = new FenceGate(new MemoryFences())
  /** @type {string[]} */
  const report = []
  const write = (/** @type {string} */ worker, /** @type {number} */ token) => {
    try {
      gate.check('report', token)
    } catch (error) {
      if (error instanceof QuorateError) return error.code
      throw error
    }
    report.push(`${worker} ${token}`)
    return 'written'
  }

  const sleepy = startWorker()
  const old = await tokenOf(sleepy, 'holds')
  console.log(`the first worker holds the lock with token ${old}, and is paused before it writes`)

  const lively = startWorker()
  const young = await tokenOf(lively, 'holds')
  console.log(`its lease runs out; the second worker holds the lock with token ${young}`)
  const youngWrites = tokenOf(lively, 'writes')
  lively.stdin?.end()
  console.log(`the second worker writes with token ${young}: ${write('second', await youngWrites)}`)

  const oldWrites = tokenOf(sleepy, 'writes')
  sleepy.stdin?.end()
  const first = write('first', await oldWrites)
  console.log(`the first worker goes on and writes with token ${old}: ${first}`)

  assert.ok(young > old)
  assert.equal(first, 'QUORATE_FENCED')
  assert.deepEqual(report, [`second ${young}`])
  for (const worker of [sleepy, lively]) if (worker.exitCode === null) await once(worker, 'exit')
  await cluster.close()
  console.log(`checked: token ${old} was refused after ${young}, and the report is of one worker`)
}
