/** How many records the replicas send for a scan. It runs in virtual time. */
import { afterEach, expect, test, vi } from 'vitest'
import { LiveScan } from '../../src/core/ap/live-scan.ts'
import { connect, openNode } from '../../src/index.ts'
import { until } from '../patience.ts'

const KEYS = Array.from({ length: 1_500 }, (_, at) => `k${String(at).padStart(4, '0')}`)
const COPIES = 3

afterEach(() => void vi.restoreAllMocks())

test('a scan of nine members: each copy of a key is sent about once, and a limit still holds', async () => {
  const urls = Array.from({ length: 9 }, (_, at) => [`m${at}`, `ws://127.0.0.1:${7_000 + at}`] as const)
  const nodes = await Promise.all(
    urls.map(([id, advertise], at) => {
      const peers = Object.fromEntries(urls.filter(([other]) => other !== id))
      return openNode({ id, listen: { port: 7_000 + at }, advertise, peers })
    }),
  )
  const store = await connect({ replicas: Object.fromEntries(urls) })
  for (const node of nodes) await until(() => node.status().refuses.length === 0)
  const map = store.map<number>('wide')
  await map.setMany(KEYS.map((key) => [key, 1] as const))
  const keysOf = async (limit: number): Promise<readonly string[]> => {
    const keys: string[] = []
    for await (const key of map.keys({ limit })) keys.push(key)
    return keys
  }
  const answers = vi.spyOn(LiveScan.prototype, 'receive')
  expect(await keysOf(Infinity)).toEqual(KEYS)
  const sent = answers.mock.calls.flatMap(([, answer]) => (answer.kind === 'live-page' ? answer.entries : []))
  expect(sent.length).toBeLessThanOrEqual(1.1 * COPIES * KEYS.length)
  expect(await keysOf(10)).toEqual(KEYS.slice(0, 10))
  await Promise.all([store, ...nodes].map((one) => one.close()))
})
