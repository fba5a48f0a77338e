/** A burst of calls for one lock in three real processes, whose links pass through slow proxies. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import type { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { TcpProxy } from '../../src/cli/start/tcp-proxy.ts'
import { Child } from '../../src/tools/processes/child.ts'
import type { Question } from './lock-worker.ts'
import { freePorts } from './ports.ts'

const IDS = ['a', 'b', 'c']
const ONE_WAY_MS = 5

function slowProxyTo(port: number): TcpProxy {
  const pass = (from: Socket, to: Socket): void => {
    from.on('data', (bytes) => setTimeout(() => to.write(bytes), ONE_WAY_MS))
    from.on('close', () => setTimeout(() => to.end(), ONE_WAY_MS))
  }
  return new TcpProxy((inner, dial) => {
    const outer = dial(port)
    pass(inner, outer)
    pass(outer, inner)
  })
}

test('3 × 20 calls at once: all hold the lock alone, with rising tokens', async ({ annotate }) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-lock-'))
  const ports = await freePorts(IDS.length)
  const proxies = ports.map(slowProxyTo)
  const workers = IDS.map((name) => new Child({ module: 'lock-worker', beside: import.meta.url, name }))
  onTestFinished(() => {
    for (const worker of workers) worker.abandon()
    for (const proxy of proxies) proxy.close()
    rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 })
  })
  const urls = await Promise.all(
    proxies.map(async (proxy, at) => [IDS[at] as string, `ws://127.0.0.1:${await proxy.listen()}`] as const),
  )
  const askAll = (question: (at: number) => Question): Promise<unknown[]> =>
    Promise.all(workers.map((worker, at) => worker.ask(question(at))))
  await askAll((at) => {
    const [id, peers] = [IDS[at] as string, Object.fromEntries(urls.toSpliced(at, 1))]
    return { open: { id, peers, listen: { port: ports[at] as number }, dataDir: path.join(folder, id) } }
  })

  const file = path.join(folder, 'tokens')
  const startedAtMs = performance.now()
  const served = await askAll(() => ({ calls: 20, file }))
  await annotate(`${served.join(', ')} served in ${Math.round(performance.now() - startedAtMs)} ms`)
  expect(served).toEqual([20, 20, 20])
  const tokens = readFileSync(file, 'utf8').trim().split('\n').map(Number)
  expect(tokens).toEqual(tokens.toSorted((a, b) => a - b))
  expect(new Set(tokens).size).toBe(60)
})
