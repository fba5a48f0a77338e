/**
 * The run of the simulator whose processor time is measured: reads and writes of `lww` keys on three replicas, without faults.
 */
import { simulate, type SimulationRun } from '../../src/tools/sim/index.ts'

const KEYS = Array.from({ length: 20 }, (_, index) => `k${index}`)
const PLAIN = {
  levelRate: 0,
  burstRate: 0,
  sessionRate: 0,
  homeRate: 1,
  hasteRate: 0,
  plannedRate: 0,
  mapRate: 0,
} as const
const LAN = { lossRate: 0, duplicateRate: 0, replayRate: 0, inOrder: true, nearMs: 0.25, farMs: 0.25 } as const

export function calmRun(seed: number, operations = 400): SimulationRun {
  const weights = [
    ['get', 1],
    ['blind', 1],
  ] as const
  return simulate({
    seed,
    replicas: 3,
    zones: [''],
    exchangeMs: 10_000,
    horizonMs: 0,
    keyspace: { n: 3, r: 2, w: 2, conflicts: 'lww', sloppy: false },
    workload: { ...PLAIN, clients: 6, operations, keys: KEYS, weights, thinkMs: 3, durationMs: 5 * operations },
    nemesis: { faults: [], permanent: false, conditions: LAN },
  })
}
