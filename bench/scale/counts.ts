/**
 * Growth by counts, the same on every machine.
 */
import { GOAL_COLUMNS, goalRow, type Row, type Section } from '../../src/tools/bench/report/section.ts'
import { MemoryStorage } from '../../src/runtime/storage/memory/memory-storage.ts'
import type { LiveResult, ScanRange, StoragePage } from '../../src/runtime/storage/storage.ts'
import { bytes } from '../harness/units.ts'
import { converse } from '../repair/converse.ts'
import { equalPair, spread, VastKeys } from '../repair/vast-replica.ts'
import { runLoad } from './busy-cluster.ts'
import { TIMES } from './table.ts'

const KEYS = 10_000
const MISSED = 500
const VALUE = Buffer.from('v')
/** Calls in flight in each of two processes, of replicas that serve 1,500 a second. */
const IN_FLIGHT = 400
const BUSY = { processes: 2, forMs: 5_000, messageMs: [0.8, 0.8, 0.8] }

export async function countedSection(): Promise<Section> {
  const rows = [...load(), ...refusals(), ...exchange(), await firstLive()]
  const failures = rows.flatMap(({ name, goal }) => {
    if (goal === undefined || goal.met) return []
    return [`${name}: ${goal.ratio.toFixed(2)} where ${goal.relation} ${goal.bound} is allowed`]
  })
  const title = 'Growth by counts: ten times the size against the usual one'
  return { part: 'scale', title, columns: GOAL_COLUMNS, rows, notes: [], failures }
}

function load(): Row[] {
  const usual = runLoad({ ...BUSY, inFlight: IN_FLIGHT })
  const tenfold = runLoad({ ...BUSY, inFlight: TIMES * IN_FLIGHT })
  const name = `calls answered, ${TIMES * IN_FLIGHT} in flight in each of 2 processes`
  const figures = { usual: usual.answered, tenfold: tenfold.answered, givenUp: tenfold.givenUp }
  return [
    goalRow({
      name,
      measured: String(tenfold.answered),
      against: String(usual.answered),
      goal: { ratio: tenfold.answered / usual.answered, relation: 'at least', bound: 0.7 },
      figures,
    }),
  ]
}

/** Callers never pause, so each refusal brings another call. The queue is in its steady state after two timeouts. */
function refusals(): Row[] {
  const inFlight = 2 * TIMES * IN_FLIGHT
  const { answered, errors, refusals: work } = runLoad({ ...BUSY, inFlight, forMs: 12_000 })
  const { QUORATE_OVERLOADED: refused = 0, QUORATE_TIMEOUT: timedOut = 0 } = errors
  const row = (what: string, [value, against]: readonly [number, number], bound: number): Row => {
    return goalRow({
      name: `${inFlight} in flight: ${what}`,
      measured: String(value),
      against: String(against),
      goal: { ratio: value / against, relation: 'at most', bound },
      figures: { value, against },
    })
  }
  return [
    row('refusals, against answers', [refused, answered], 3),
    row('refusals on arrival, against answers', [work.atOnce, answered], 0.5),
    row('refusals with a stack, against all', [work.stacks, refused], 0),
    row('the most refusals in one turn, against the calls', [work.inOneStep, inFlight], 0.04),
    row('calls that were sent and timed out, against answers', [timedOut, answered], 0.01),
  ]
}

/** The cost for a replica to find and fetch the writes that it missed. */
function exchange(): Row[] {
  const [usual, tenfold] = [KEYS, TIMES * KEYS].map((count) => {
    const keys = new VastKeys(count)
    const pair = equalPair(keys, { kind: 'lww', valueBytes: 131 })
    spread(pair, keys, MISSED)
    const { sentBytes, receivedBytes, rounds } = converse(...pair)
    return { bytes: sentBytes + receivedBytes, rounds }
  }) as [Exchanged, Exchanged]
  const row = (what: keyof Exchanged, show: (value: number) => string, bound: number): Row => {
    return goalRow({
      name: `exchange, ${MISSED} of ${TIMES * KEYS} keys differ, ${what}`,
      measured: show(tenfold[what]),
      against: show(usual[what]),
      goal: { ratio: tenfold[what] / usual[what], relation: 'at most', bound },
      figures: { usual, tenfold },
    })
  }
  return [row('bytes', bytes, 1.5), row('rounds', String, 1.5)]
}

/** The records that a replica reads for a scan that another one has made before it. */
async function firstLive(): Promise<Row> {
  const [usual, tenfold] = [await readBehind(KEYS), await readBehind(TIMES * KEYS)]
  return goalRow({
    name: `the first key behind ${TIMES * KEYS} deleted ones, records read`,
    measured: String(tenfold),
    against: String(usual),
    goal: { ratio: tenfold / usual, relation: 'at most', bound: 1 },
    figures: { usual, tenfold },
  })
}

async function readBehind(deleted: number): Promise<number> {
  const storage = new CountingStorage({ identity: { clusterId: 'c', replicaId: 'a', incarnation: 1 } })
  for (let i = 0; i <= deleted; i++) {
    const record = { kind: 'lww', op: 1, at: 1, value: i === deleted ? VALUE : null } as const
    storage.stage({ keyspace: 1, key: `job-${String(i).padStart(9, '0')}`, record })
  }
  const range = { keyspace: 1, prefix: '', limit: 1, sizeBytesMax: Infinity, nowMs: 0 }
  const scan = async (): Promise<void> => {
    let after: string | undefined = ''
    for (let found = 0; found === 0 && after !== undefined;) {
      const page: LiveResult = await storage.scanLive({ ...range, after })
      found = page.entries.length
      after = page.through
    }
  }
  await scan()
  storage.recordsRead = 0
  await scan()
  return storage.recordsRead
}

class CountingStorage extends MemoryStorage {
  recordsRead = 0

  override async scan(range: ScanRange): Promise<StoragePage> {
    const page = await super.scan(range)
    this.recordsRead += page.entries.length
    return page
  }
}

interface Exchanged {
  readonly bytes: number
  readonly rounds: number
}
