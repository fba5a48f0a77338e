/** Last-writer-wins keys while wall clocks are ahead for a while, and after they have come back. */
import { describe, expect, test } from 'vitest'
import { simulate, type Fault, type HistoryLine, type SimulationRun } from '../../../../src/tools/sim/index.ts'

const HOUR_MS = 3_600_000
const [AHEAD_MS, BACK_MS, END_MS] = [6_000, 9_000, 30_000]
const CALM = { lossRate: 0, duplicateRate: 0, replayRate: 0 }

/** How many replicas and clients the seed has. */
function hostsOf(seed: number): number {
  return simulate({ seed, replicas: 3, zones: [''], workload: { operations: 1, durationMs: 10 } }).drawn.cluster.hosts
    .length
}

/** One client at a time, so that every read has to show the write before it. */
function run(seed: number, hosts: readonly number[]): SimulationRun {
  const all = [...Array(hostsOf(seed)).keys()]
  const jumps = (which: readonly number[], atMs: number, aheadMs: number): Fault[] =>
    which.map((host) => ({ kind: 'jump', host, aheadMs, atMs, forMs: 0 }))
  return simulate({
    seed,
    replicas: 3,
    zones: [''],
    keyspace: { mode: 'ap', n: 3, r: 2, w: 2, conflicts: 'lww', repair: 'blocking', sloppy: false },
    workload: {
      clients: 1,
      operations: 400,
      durationMs: END_MS,
      keys: ['x', 'y'],
      weights: [
        ['blind', 2],
        ['update', 1],
        ['get', 2],
      ],
      readLevels: [],
      writeLevels: [],
      burstRate: 0,
      thinkMs: 60,
      hasteRate: 0,
      plannedRate: 0,
      // A retry keeps the stamp of the wrong time.
      retryRate: 0,
      sessionRate: 0,
      mapRate: 0,
      timeoutMs: 3_000,
    },
    nemesis: {
      classes: [],
      permanent: false,
      conditions: CALM,
      faults: [...jumps(all, 100, 0), ...jumps(hosts, AHEAD_MS, HOUR_MS), ...jumps(hosts, BACK_MS, 0)],
    },
  })
}

/** Operations that failed after this time, and reads then that miss the write before them. */
function wrongAfter(history: readonly HistoryLine[], ms: number): string[] {
  const last = new Map<string, string>()
  const wrong: string[] = []
  let writing = ''
  for (const line of history) {
    if (line.type === 'final' || !('f' in line) || !('key' in line)) continue
    if (line.time / 1e6 > END_MS) break
    const isLate = line.time / 1e6 > ms
    const isWrite = line.f === 'put'
    if (line.type === 'invoke') writing = isWrite ? line.value : ''
    else if (line.type !== 'ok') {
      if (isLate) wrong.push(`${line.f} of ${line.key} failed at ${line.time / 1e6} ms`)
      last.delete(line.key)
    } else if (isWrite) last.set(line.key, writing)
    else if (line.f === 'get') {
      const [shown = ''] = line.value
      const known = last.get(line.key)
      if (isLate && known !== undefined && shown !== known) wrong.push(`${line.key} shows ${shown}, not ${known}`)
    }
  }
  return wrong
}

describe('clocks that are an hour ahead for three seconds', () => {
  test('all of them: nothing fails afterwards, and every read shows the write before it', () => {
    for (let seed = 1; seed <= 8; seed++) {
      const { history } = run(seed, [...Array(hostsOf(seed)).keys()])
      expect(wrongAfter(history, BACK_MS + 200), `seed ${seed}`).toEqual([])
      expect(history.filter(({ type }) => type === 'ok').length).toBeGreaterThan(200)
    }
  })

  test('one replica and its coordinator: the same, though its own writes were refused meanwhile', () => {
    for (let seed = 1; seed <= 8; seed++) {
      const { history, problems } = run(seed, [0])
      // It keeps what it wrote then, and the others do not take that over before its time.
      const others = problems.filter((problem) => !problem.includes(' differ '))
      expect([...wrongAfter(history, BACK_MS + 200), ...others], `seed ${seed}`).toEqual([])
    }
  })
})
