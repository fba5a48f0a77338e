/** A user's own question: the settings that flags give, the pace of calls, and a visit to a running cluster. */
import { describe, expect, it } from 'vitest'
import { parseOptions } from '../../../bench/options.ts'
import { Random } from '../../../src/core/base/random.ts'
import { connect, startLocalCluster } from '../../../src/index.ts'
import { nowNs, type CallSeen } from '../../../src/tools/bench/harness/caller.ts'
import { drive } from '../../../src/tools/bench/matrix/pace.ts'
import { realSleep, type Cell } from '../../../src/tools/bench/matrix/run.ts'
import { cellNamed, nameOf, select } from '../../../src/tools/bench/matrix/selection.ts'
import { callOf } from '../../../src/tools/bench/matrix/settings.ts'
import { BenchProgress } from '../../../src/tools/bench/report/progress.ts'
import { guestPart, PARTS } from '../../../src/tools/bench/suite.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'

const SET = '2 of (a, b, c) or 1 of (d, e)'

/** An underscore stands for the quorum set. */
function planFor(flags: string): ReturnType<typeof parseOptions>['plan'] {
  return parseOptions(
    flags.split(' ').map((word) => word.replace('_', SET)),
    PARTS,
  ).plan
}

function cellsFor(flags: string): Cell[] {
  return select(planFor(flags).matrix, { quick: false, extra: [] }).cells
}

describe('flags', () => {
  it.each([
    ['--n 3 --r 1,2 --w 3', ['n: 3, r: 1, w: 3', 'n: 3, r: 2, w: 3']],
    ['--write _,all', [`n: 5, write: '${SET}'`, "n: 5, write: 'all'", 'n: 5']],
    ['--read one --conflicts lww --sloppy', ["read: 'one', conflicts: 'lww', sloppy: true"]],
    ['--mode ap,cp --leader --max-stale-ms 9', ['maxStaleMs: 9', "mode: 'cp', leader: true, maxStaleMs: 9"]],
    ['--settings map-n5-r1-w3', ['n: 5, r: 1, w: 3']],
  ])('%s: gives these calls, which their names find again', (flags, options) => {
    const cells = cellsFor(flags)
    expect(cells.map(({ setting }) => callOf(setting))).toEqual(options.map((text) => `map(name, { ${text} })`))
    expect(cells.map((cell) => cellNamed(nameOf(cell), [], planFor(flags).matrix))).toEqual(cells)
  })

  it('impossible pairs among others: are left out, each with its reason', () => {
    const { cells, leftOut } = select(planFor('--n 3,5 --r 1,3,5').matrix, { quick: false, extra: [] })
    expect(cells.map(({ setting }) => setting.name)).toEqual([
      'map-r1',
      'map-r3',
      'map-n5-r1',
      'map-n5-r3',
      'map-n5-r5',
    ])
    expect(leftOut).toEqual([expect.stringMatching(/^Left out: map\(name, \{ n: 3, r: 5 \}\): /)])
  })

  it('a load: changes the workload, and runs only the answer', () => {
    const flags = '--read-percent 75 --call update --keys 7 --distribution uniform --value-bytes 32 --duration 0.5'
    const mix = [
      ['read', 0.75],
      ['modify', 0.25],
    ]
    expect(cellsFor(flags)[0]?.workload).toMatchObject({
      mix,
      keys: 7,
      choice: 'uniform',
      valueBytes: 32,
      durationMs: 500,
    })
    expect(planFor(flags).only).toEqual(['answer'])
  })

  it.each([
    ['--r 4', /map\(name, \{ r: 4 \}\): /],
    ['--r 1,', /--r takes a whole number/],
    ['--r quorom', /quorom/],
    ['--read 1 --write _', /do not (meet|intersect)/],
    ['--r 1 --w 1 --max-stale-ms 5', /needs R \+ W > N/],
    ['--mode cp --w 1', /--w is for AP maps/],
    ['--rate 5 --in-flight 2', /--rate takes no --in-flight/],
    ['--rate 1000 --duration 3600', /at most 200000 calls/],
    ['--situations healing --duration 3', /--duration above 6 seconds/],
    ['--r 1 --situations region-lost --profiles LAN', /needs replicas in several zones/],
    ['--caller server', /--caller takes node or client/],
    ['--only real --profiles WAN', /takes no --profiles/],
    ['--only prediction --r 1', /takes no --r/],
  ])('%s: is refused', (flags, message) => {
    expect(() => cellsFor(flags)).toThrow(message)
  })
})

describe('a fixed rate', () => {
  it('a process that stalls for half of the run: makes every call, and counts from when each was due', () =>
    runVirtual({ seed: 1 }, async ({ scheduler }) => {
      const calls: CallSeen[] = []
      const make = async (_step: unknown, startNs = 0): Promise<CallSeen> => {
        if (calls.length === 0) scheduler.spend(500_000)
        const call = { isRead: true, startNs, tookNs: nowNs() - startNs, end: 'ok' } as const
        calls.push(call)
        return call
      }
      const steps = { next: () => ({ kind: 'read', key: 'k', limit: 0 }) as const }
      await drive(
        { rate: 400, durationMs: 1_000 },
        { clients: [() => ({ make })], steps, random: new Random(1), sleep: realSleep },
      )
      expect(calls).toHaveLength(400)
      expect(calls.filter(({ tookNs }) => tookNs > 100e6).length / 400).toBeCloseTo(0.4, 1)
    }))
})

describe('a running cluster', () => {
  it('a visit, whole or interrupted: leaves the keyspaces as they were, and names one that was left before', () =>
    runVirtual({ seed: 1 }, async () => {
      const { store, urls } = await startLocalCluster({ replicas: 3 })
      const names = ['carts', 'quorate-bench-killed']
      for (const name of names) await store.map(name).set('k0000001', name)
      const clients = [await connect({ replicas: urls }), await connect({ replicas: urls })]
      const said: string[] = []
      const progress = new BenchProgress({ write: (text: string) => said.push(text) } as unknown as NodeJS.WriteStream)
      const plan = planFor('--r 1,2 --w 2 --mode ap,cp --keys 5 --duration 0.5')
      const stop = new AbortController()
      const part = guestPart({ clients, signal: stop.signal })
      const keyspaces = async (): Promise<string[]> => (await store.listKeyspaces()).map(({ name }) => name).toSorted()

      const [table] = await part.run(plan, progress)
      const expected = [false, true, true].map((alwaysFresh) => ({
        figures: { alwaysFresh, caller: 'client', calls: 50, failedCalls: 0 },
      }))
      expect(table).toMatchObject({ rows: expected, failures: [] })
      expect(said.join('')).toContain('quorate drop quorate-bench-killed')
      expect(await keyspaces()).toEqual(names)

      const interrupted = part.run(plan, progress)
      await realSleep(400)
      expect(await keyspaces()).toHaveLength(3)
      stop.abort(new Error('interrupted'))
      await expect(interrupted).rejects.toThrow('interrupted')
      expect(await keyspaces()).toEqual(names)
      for (const name of names) expect(await store.map(name).get('k0000001')).toBe(name)
    }))

  it('a majority that is lost during a run: leaves the figures of that run, and names the keyspace', () =>
    runVirtual({ seed: 1 }, async () => {
      const cluster = await startLocalCluster({ replicas: 3 })
      const { urls } = cluster
      const clients = [await connect({ replicas: urls }), await connect({ replicas: urls })]
      const progress = new BenchProgress({ write: () => true } as unknown as NodeJS.WriteStream)
      const part = guestPart({ clients, signal: new AbortController().signal })
      const running = part.run(planFor('--r 1,2 --w 2 --keys 5 --duration 10'), progress)
      await realSleep(6_000)
      await Promise.all(cluster.ids.slice(1).map((id) => cluster.kill(id)))
      const [table] = await running
      expect(table?.rows).toHaveLength(1)
      expect(table?.rows[0]?.figures?.['failedCalls']).toBeGreaterThan(0)
      expect(table?.failures).toEqual([expect.stringContaining('ended early'), expect.stringContaining('quorate drop')])
    }))
})
