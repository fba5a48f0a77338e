/** The worker pool of the simulator and the benchmark. */
import { ChildProcess } from 'node:child_process'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Child } from '../../../src/tools/processes/child.ts'
import { runInPool } from '../../../src/tools/processes/pool.ts'

const POOL = { module: 'pool-worker', beside: import.meta.url, name: 'worker' }

test('pool: five jobs for two workers are each done once, by two processes that have ended afterwards', async () => {
  const [done, pids, workers] = [[] as number[], new Set<unknown>(), new Set<Child>()]
  await runInPool([1, 2, 3, 4, 5], { ...POOL, size: 2 }, async (job, worker) => {
    workers.add(worker)
    pids.add(await worker.ask(job))
    done.push(job)
  })
  expect(done.toSorted((a, b) => a - b)).toEqual([1, 2, 3, 4, 5])
  expect(pids.size).toBe(2)
  expect([...workers].map(({ hasEnded }) => hasEnded)).toEqual([true, true])
})

test('pool: a worker that dies is replaced if the job takes the error', async () => {
  const answers: unknown[] = []
  await runInPool(['die', 'work'], { ...POOL, size: 1 }, async (job, worker) => {
    answers.push(await worker.ask(job).catch((error: Error) => error.message))
  })
  expect(answers).toEqual(['worker 1 ended by code 3', expect.any(Number)])
})

test('pool: the error of a job rejects, and ends the work of the other worker', async () => {
  function* endless(): Generator<string> {
    yield 'die'
    for (;;) yield 'work'
  }
  const workers = new Set<Child>()
  const running = runInPool(endless(), { ...POOL, size: 2 }, async (job, worker) => {
    workers.add(worker)
    await worker.ask(job)
  })
  await expect(running).rejects.toThrow('worker 1 ended by code 3')
  expect([...workers].map(({ hasEnded }) => hasEnded)).toEqual([true, true])
})

test('pool: on Windows, its workers get no signal that does not exist there, and cannot be frozen', async () => {
  const kill = vi.spyOn(ChildProcess.prototype, 'kill')
  onTestFinished(() => void vi.restoreAllMocks())
  await runInPool(['work'], { ...POOL, size: 1 }, async (job, worker) => {
    await worker.ask(job)
    vi.spyOn(process, 'platform', 'get').mockReturnValue('win32')
    expect(() => worker.signal('SIGSTOP')).toThrow('cannot be frozen on Windows')
  })
  expect(kill).not.toHaveBeenCalled()
})
