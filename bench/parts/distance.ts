/** Connecting and copying over long links, in virtual time. No figure depends on the machine, so a missed goal fails the run. */
import { connect } from '../../src/index.ts'
import { GOAL_COLUMNS, goalRow, type Part, type Row } from '../../src/tools/bench/report/section.ts'
import { farCopy, type CopyStory } from '../links/copies.ts'
import { inRegions, SECRET } from '../links/regions.ts'

const CAUSES: readonly CopyStory['cause'][] = ['new member', 'lost disk', 'absence']

function row(name: string, value: number, relation: 'at least' | 'at most', bound: number): Row {
  const goal = { ratio: value, relation, bound }
  return goalRow({ name, measured: value.toFixed(2), against: '', goal, figures: { value } })
}

/** The round trips until a client with one address is connected; `Infinity` if it fails. */
function tripsToConnect(roundTripMs: number): Promise<number> {
  return inRegions(
    async (regions) => {
      await regions.members(['eu1', 'eu2', 'eu3'])
      const options = { replicas: { eu1: regions.urlOf('eu1') }, secret: SECRET, encrypt: true }
      const { tookMs, failure } = await regions.timed(() => regions.world.machine('us-app').run(() => connect(options)))
      return failure === undefined ? tookMs / roundTripMs : Infinity
    },
    { 'eu-us': roundTripMs },
  )
}

async function copyRows(story: CopyStory): Promise<readonly Row[]> {
  const { mbit, copies, slowdown, failures } = await farCopy(story)
  const name = `${story.cause}, ${story.megabytes} MB at ${story.mbit} Mbit/s`
  return [
    row(`${name}: Mbit/s`, mbit, 'at least', story.mbit / 2),
    row(`${name}: copies sent`, copies, 'at most', 1.2),
    row(`${name}: p99 of reads, in round trips`, failures.length > 0 ? Infinity : slowdown, 'at most', 2),
  ]
}

export const distance: Part = {
  name: 'distance',
  about: 'connecting and copying over long links, in virtual time',
  async run(_scale, progress) {
    const rows: Row[] = []
    progress.step('a far client')
    for (const ms of [200, 600, 1_200])
      rows.push(row(`a client with one address, ${ms} ms away: round trips`, await tripsToConnect(ms), 'at most', 22))
    for (const cause of CAUSES) {
      progress.step(cause)
      rows.push(...(await copyRows({ cause, mbit: 100, megabytes: 30, valueBytes: 20_000 })))
    }
    rows.push(...(await copyRows({ cause: 'new member', mbit: 5, megabytes: 3, valueBytes: 4_000 })))
    const failures = rows.flatMap(({ name, goal, cells }) => (goal?.met === false ? [`${name}: ${cells[0]}`] : []))
    const notes = ['Copies go over a round trip of 150 ms, and all options have their defaults.']
    return [{ part: 'distance', title: 'Distance', columns: GOAL_COLUMNS, rows, notes, failures }]
  },
}
