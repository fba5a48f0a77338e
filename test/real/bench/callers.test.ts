/** The benchmark beside a plain program: both have the same links and disks, and have to pay the same. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { connect, openNode, type MapOptions } from '../../../src/index.ts'
import { simulated } from '../../../src/tools/bench/matrix/lab.ts'
import { PROFILES, type Profile } from '../../../src/tools/bench/matrix/profiles.ts'
import { cellNamed } from '../../../src/tools/bench/matrix/selection.ts'
import type { CallerKind } from '../../../src/tools/bench/report/section.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'

const FLUSH_MS = 10
/** That of a virtual world. */
const ONE_WAY_MS = 1
const WAY = { kind: 'constant', ms: ONE_WAY_MS } as const
const PROFILE: Profile = {
  ...(PROFILES.find(({ name }) => name === 'LNKD-SSD') as Profile),
  name: 'steady',
  legs: { w: { kind: 'constant', ms: ONE_WAY_MS + FLUSH_MS }, a: WAY, r: WAY, s: WAY },
}
const URLS = { a: 'ws://127.0.0.1:7001', b: 'ws://127.0.0.1:7002', c: 'ws://127.0.0.1:7003' } as const

/** The median times of `get` and `set` in milliseconds, over all three processes that call. */
function plainProgram(options: object, caller: CallerKind): Promise<number[]> {
  return runVirtual({ seed: 1 }, async (world) => {
    const nodes = await Promise.all(
      (['a', 'b', 'c'] as const).map((id) => {
        const { [id]: url, ...peers } = URLS
        world.machine(id).disk.flushMs = FLUSH_MS
        const listen = { port: Number(new URL(url).port) }
        return world.machine(id).run(() => openNode({ id, peers, listen, dataDir: 'data' }))
      }),
    )
    const stores = caller === 'node' ? nodes : await Promise.all(nodes.map(() => connect({ replicas: URLS })))
    const maps = stores.map((store) => store.map<number>('prices', options as MapOptions<number>))
    const times: [number[], number[]] = [[], []]
    for (let call = 0; call < 66; call++) {
      const [map, kind] = [maps[call % 3] as (typeof maps)[number], call % 2]
      await sleep(200)
      const startedAt = performance.now()
      await (kind === 0 ? map.get(`key ${(call * 7) % 5}`) : map.set(`key ${(call * 7) % 5}`, call))
      if (call >= 18) times[kind]?.push(performance.now() - startedAt)
    }
    return times.map((some) => some.toSorted((x, y) => x - y)[some.length >> 1] as number)
  })
}

describe.for(['node', 'client'] as const)('calls from a %s', (caller) => {
  test.for(['map-r1-w1', 'map-r2-w2', 'map-r1-w3', 'n3-r2-w2', 'cp-leader'])('%s: within a tenth', async (setting) => {
    const load = { keys: 5, distribution: 'uniform', rate: 5 } as const
    const cell = cellNamed(`${setting}/steady/healthy/ycsb-a`, [PROFILE], { load, callers: [caller] })
    const result = await simulated(cell, { firstSeed: 1, runs: 1, calls: 120 })
    const shown = [result.read, result.write].map(({ p50Us }) => p50Us / 1000)
    const paid = await plainProgram(result.options, caller)
    expect(result.caller).toBe(caller)
    expect(shown[1]).toBeGreaterThanOrEqual(FLUSH_MS)
    const about = `read and write: ${shown.join(' and ')} ms in the benchmark, ${paid.join(' and ')} ms in a program`
    for (const [at, ms] of paid.entries())
      expect(Math.abs((shown[at] as number) - ms), about).toBeLessThanOrEqual(ms / 10 + 0.001)
  })
})
