/**
 * `npm run campaign -- quorums`: kills real replica processes one after the other, and compares the calls that a client gets served
 * with what the quorums of each map promise. The expectation is computed here, without the store's code.
 */
import type { Output } from '../../src/cli/terminal/output.ts'
import type { MapOptions } from '../../src/index.ts'
import { CALLS, prepare, tryCalls } from '../support/four-calls.ts'
import { buildCli } from '../support/built-cli.ts'
import { Cluster, gone } from '../real/process/cluster.ts'

type IsQuorum = (up: readonly string[]) => boolean

interface Setting {
  readonly text: string
  readonly options: MapOptions<number>
  readonly reads: IsQuorum
  readonly writes: IsQuorum
}

const PAIRS = [1, 2, 3].flatMap((r) =>
  [1, 2, 3].map((w): Setting => ({
    text: `n 3, r ${r}, w ${w}`,
    options: { n: 3, r, w },
    reads: (up) => up.length >= r,
    writes: (up) => up.length >= w,
  })),
)

const SET = '2 of (a, b, c) or 1 of (d, e)'
const among = (ids: string, up: readonly string[]): number => up.filter((id) => ids.includes(id)).length
const isInSet: IsQuorum = (up) => among('abc', up) >= 2 || among('de', up) >= 1
const isInDual: IsQuorum = (up) => among('abc', up) >= 2 && among('de', up) === 2
const SETS: readonly Setting[] = [
  { text: `write ${SET}`, options: { write: SET }, reads: isInDual, writes: isInSet },
  { text: `read ${SET}`, options: { read: SET }, reads: isInSet, writes: isInDual },
]

const ROUNDS = [
  { ids: ['a', 'b', 'c'], victims: ['a', 'b'], settings: PAIRS },
  { ids: ['a', 'b', 'c', 'd', 'e'], victims: ['a', 'b'], settings: SETS },
  { ids: ['a', 'b', 'c', 'd', 'e'], victims: ['d', 'e'], settings: SETS },
]

/** A watcher without a quorum takes this long to fail. */
const TIMEOUT_MS = 3_000

function rowText(setting: string, down: string, cells: readonly string[]): string {
  return `${setting.padEnd(37)}${down.padEnd(6)}${cells.map((cell) => cell.padEnd(19)).join('')}`.trimEnd()
}

/** Returns the number of calls that differ from the expectation. */
async function play(
  cluster: Cluster,
  { ids, victims, settings }: (typeof ROUNDS)[number],
  output: Output,
): Promise<number> {
  const client = await cluster.client('caller')
  await cluster.settled()
  const maps = settings.map(({ options }, at) => client.map<number>(`map-${at}`, { ...options, timeoutMs: TIMEOUT_MS }))
  await Promise.all(maps.map(prepare))
  await cluster.settled(...maps.map(({ name }) => name))
  let differences = 0
  for (const down of [[], victims.slice(0, 1), victims]) {
    await cluster.kill(...down.slice(-1))
    await gone(client, down)
    const up = ids.filter((id) => !down.includes(id))
    const results = await Promise.all(maps.map(tryCalls))
    for (const [at, { text, reads, writes }] of settings.entries()) {
      const isServed = { get: reads(up), watch: reads(up), set: writes(up), update: reads(up) && writes(up) }
      const expected = CALLS.map((call) => (isServed[call] ? 'ok' : 'refused'))
      const observed = results[at] ?? []
      differences += expected.filter((wanted, call) => wanted !== observed[call]).length
      const cells = expected.map(
        (wanted, call) => `${wanted} ${wanted === observed[call] ? '=' : '≠'} ${observed[call]}`,
      )
      output.print(
        { target: 'quorums', setting: text, down, calls: CALLS, expected, observed },
        rowText(text, down.join(' ') || '-', cells),
      )
    }
  }
  return differences
}

export async function tryQuorums(output: Output): Promise<void> {
  const built = buildCli()
  let differences = 0
  output.remark(rowText('expected = observed', 'down', CALLS))
  try {
    for (const round of ROUNDS) {
      const cluster = await Cluster.start({ main: built.main, ids: round.ids })
      try {
        differences += await play(cluster, round, output)
      } finally {
        await cluster.close()
      }
    }
  } finally {
    built.remove()
  }
  output.print({ target: 'quorums', differences }, `${differences} calls differ from what their quorums promise`)
  if (differences > 0) process.exitCode = 1
}
