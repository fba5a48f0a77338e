/** Whatever is given of a run, the rest of it is drawn to fit: no seed fails because of what it drew. */
import { expect, test } from 'vitest'
import type { GivenKeyspace, SimulateOptions } from '../../../../src/tools/sim/index.ts'
import { simulate } from '../../../../src/tools/sim/index.ts'

const SEEDS = 12
/** What is drawn shows when a run begins; how it goes on is for other tests. */
const SHORT = { clients: 1, operations: 1, durationMs: 10 }

const KEYSPACES: readonly GivenKeyspace[] = (['ap', 'cp'] as const).flatMap((mode) => [
  { mode },
  ...[1, 2, 3, 5].map((n) => ({ mode, n })),
  ...[1, 2, 3, 'quorum', 'all', 'local-one', 'local-quorum', '2 of (a, b, c)'].flatMap((level) => [
    { mode, r: level },
    { mode, w: level },
  ]),
  { mode, n: 5, r: 4 },
  { mode, n: 3, w: 1 },
  { mode, n: 3, r: 2, w: 2 },
])
const OTHERS: readonly Omit<SimulateOptions, 'seed'>[] = [
  { keyspace: { conflicts: 'lww', n: 2 } },
  { keyspace: { sloppy: true, n: 2 } },
  { keyspace: { repair: 'off' } },
  { keyspace: { mode: 'cp', leader: true, n: 3 } },
  { keyspace: { mode: 'cp', leader: true, w: 2 } },
  ...[1, 2, 4, 9].map((replicas) => ({ replicas })),
  { replicas: 2, keyspace: { n: 1 } },
  { zones: ['a', 'b', 'c', 'd'] },
  { zones: ['eu', 'us'], keyspace: { n: 1 } },
  { exchangeMs: 0 },
  { horizonMs: 8_000 },
  { leadership: {} },
  { nemesis: { permanent: true } },
]

test.for(
  [...KEYSPACES.map((keyspace) => ({ keyspace })), ...OTHERS].map((given) => [JSON.stringify(given), given] as const),
)('given %s: every seed draws the rest to fit', ([, given]) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { cluster } = simulate({ seed, ...given, workload: SHORT }).drawn
    const { n } = cluster.keyspace.definition
    if (given.keyspace?.n !== undefined) expect(n).toBe(given.keyspace.n)
    expect(cluster.membership.members.length).toBeGreaterThanOrEqual(n)
  }
})

test('a phase that is given counts, and the other one is drawn to meet it', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { definition } = simulate({ seed, keyspace: { mode: 'cp', n: 3, r: 1 }, workload: SHORT }).drawn.cluster
      .keyspace
    expect(definition.read).toBe('1')
    expect(['3', 'each-quorum']).toContain(definition.write)
  }
})
