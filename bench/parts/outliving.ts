/**
 * The bytes that outlive a call: a collection of young objects finds them alive although they are unreachable.
 *
 * V8 allocates literals among old objects once many of a kind were alive at a collection, as those of calls that begin in one
 * burst are, and each then keeps all that it refers to. Processes to which that had happened took three times as long for a
 * read as others.
 *
 * The figure is the growth of the old space. The heap profiler cannot give it: to that, each young object that a full collection
 * happens to free looks like an old one.
 */
import { GCProfiler, getHeapSpaceStatistics, type HeapSpaceStatistics } from 'node:v8'
import { startCluster } from '../../src/tools/bench/harness/cluster.ts'
import { goalRow, type Row } from '../../src/tools/bench/report/section.ts'
import { fill, getOf, IN_FLIGHT, keyAt, keyFor, lwwOf, putOf, VALUE } from '../harness/cells.ts'
import { countdown, type Operation } from '../harness/load.ts'
import { bytes } from '../harness/units.ts'

const BURSTS = 30
const BURST = 4_000
const CALLS = 150_000
/** Of a call that ends well, next to nothing is left. */
const BOUND = 3
const OLD = 'old_space'

export async function outliving(): Promise<Row[]> {
  const cluster = await startCluster({ storage: 'memory' })
  try {
    const client = await cluster.client()
    const lww = lwwOf(client)
    const registers = client.keyspace<string>('registers', { mode: 'cp' })
    await fill(lww)
    await countdown((index) => registers.put(keyAt(index), VALUE), { count: BURST, inFlight: IN_FLIGHT })
    const operations: Readonly<Record<string, Operation>> = {
      get: getOf(lww),
      put: putOf(lww),
      'read of a register': (worker, turn) => registers.get(keyFor(worker, turn)),
    }
    const rows: Row[] = []
    for (const [name, operation] of Object.entries(operations)) rows.push(await rowOf(name, operation))
    return rows
  } finally {
    await cluster.close()
  }
}

async function rowOf(name: string, operation: Operation): Promise<Row> {
  for (let burst = 0; burst < BURSTS; burst++) {
    await Promise.all(Array.from({ length: BURST }, (_, index) => operation(index % IN_FLIGHT, burst)))
  }
  const calls = () => countdown((index) => operation(index, 0), { count: CALLS, inFlight: IN_FLIGHT })
  const value = (await oldBytesOf(calls)) / CALLS
  const against = keyAt(0).length + VALUE.length
  return goalRow({
    name: `bytes that outlive a ${name}, against its record`,
    measured: bytes(Math.round(value)),
    against: bytes(against),
    goal: { ratio: value / against, relation: 'at most', bound: BOUND },
    figures: { value, against },
  })
}

/** The bytes that enter the old space during the work, also those that a full collection has freed again. */
async function oldBytesOf(work: () => Promise<void>): Promise<number> {
  const usedNow = (): number =>
    getHeapSpaceStatistics().find((space) => space.space_name === OLD)?.space_used_size ?? NaN
  const usedIn = (spaces: readonly HeapSpaceStatistics[]): number =>
    spaces.find((space) => space.spaceName === OLD)?.spaceUsedSize ?? NaN
  using profiler = new GCProfiler()
  profiler.start()
  const before = usedNow()
  await work()
  let entered = usedNow() - before
  for (const { gcType, beforeGC, afterGC } of profiler.stop().statistics) {
    if (gcType === 'MarkSweepCompact')
      entered += usedIn(beforeGC.heapSpaceStatistics) - usedIn(afterGC.heapSpaceStatistics)
  }
  return entered
}
