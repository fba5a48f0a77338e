/** Three real processes, whose links pass through slow proxies. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Child } from '../../../src/tools/processes/child.ts'
import type { Question } from './slow-links-worker.ts'
import { freePorts } from '../../support/ports.ts'
import { SlowLine } from './slow-line.ts'

const IDS = ['a', 'b', 'c']

async function start(oneWayMs: number) {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-links-'))
  const ports = await freePorts(IDS.length)
  const lines = ports.map((port) => new SlowLine({ port, oneWayMs }))
  const workers = IDS.map((name) => new Child({ module: 'slow-links-worker', beside: import.meta.url, name }))
  onTestFinished(() => {
    for (const worker of workers) worker.abandon()
    for (const line of lines) line.close()
    rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 })
  })
  const urls = await Promise.all(
    lines.map(async ({ proxy }, at) => [IDS[at] as string, `ws://127.0.0.1:${await proxy.listen()}`] as const),
  )
  const askAll = (question: (at: number) => Question): Promise<unknown[]> =>
    Promise.all(workers.map((worker, at) => worker.ask(question(at))))
  await askAll((at) => {
    const [id, peers] = [IDS[at] as string, Object.fromEntries(urls.toSpliced(at, 1))]
    return { open: { id, peers, listen: { port: ports[at] }, dataDir: path.join(folder, id) } }
  })
  return { folder, lines, askAll }
}

test('3 × 20 calls of withLock at once: all hold the lock alone, with rising tokens', async ({ annotate }) => {
  const { folder, askAll } = await start(5)
  const file = path.join(folder, 'tokens')
  const startedAtMs = performance.now()
  const served = await askAll(() => ({ calls: 20, file }))
  await annotate(`${served.join(', ')} served in ${Math.round(performance.now() - startedAtMs)} ms`)
  expect(served).toEqual([20, 20, 20])
  const tokens = readFileSync(file, 'utf8').trim().split('\n').map(Number)
  expect(tokens).toEqual(tokens.toSorted((a, b) => a - b))
  expect(new Set(tokens).size).toBe(60)
})

test(
  'writes that use half of 10 Mbit/s: succeed again after three slow seconds, and through a reload of the proxies',
  { timeout: 120_000 },
  async ({ annotate }) => {
    const { lines, askAll } = await start(35)
    const limit = (mbit: number): void => lines.forEach((line) => (line.mbit = mbit))
    limit(10)
    setTimeout(() => limit(1), 2_000)
    setTimeout(() => limit(10), 5_000)
    setTimeout(() => lines.forEach(({ proxy }) => proxy.disconnect()), 22_000)
    const [tookMs] = (await askAll((at) => ({ writeForMs: at === 0 ? 25_000 : 0 }))) as [number[]]
    const failed = (some: readonly number[]): number => some.filter((ms) => ms < 0).length
    await annotate(
      `${failed(tookMs)} of ${tookMs.length} failed. One write of each second took ${tookMs.filter((_, at) => at % 30 === 29).join(' ')} ms`,
    )
    expect(failed(tookMs.slice(30 * 20))).toBe(0)
  },
)
