/** Slow, long and breaking links, in virtual time. No figure depends on the machine, so a missed goal fails the run. */
import { GOAL_COLUMNS, goalRow, type Part, type Row } from '../../src/tools/bench/report/section.ts'
import { brokenConnections, copiesOfQuorumRead, largeValue, shareOfFarWrites, slowMoment } from '../links/stories.ts'

function atMost(bound: number, { name, value, unit }: { name: string; value: number; unit: string }): Row {
  const measured = `${Number(value.toFixed(2))} ${unit}`
  return goalRow({
    name,
    measured,
    against: '',
    goal: { ratio: value, relation: 'at most', bound },
    figures: { value },
  })
}

/** By the name that the progress line shows. */
const STORIES: Readonly<Record<string, () => Promise<readonly Row[]>>> = {
  'a slow moment': async () => {
    const value = (await slowMoment({})).recoveredAfterMs / 1_000
    return [atMost(15, { name: 'writes as before, after 3 slow seconds', value, unit: 's' })]
  },
  'a large value': async () => {
    const { copies, failures } = await largeValue({})
    return [
      atMost(2.2, { name: '1 MB to two replicas at 5 Mbit/s', value: copies, unit: 'copies' }),
      atMost(0, { name: 'calls and a lock beside it', value: failures.length, unit: 'failed' }),
    ]
  },
  'near and far replicas': async () => [
    atMost(1, { name: 'a quorum read among local reads', value: await copiesOfQuorumRead(), unit: 'copies' }),
    atMost(0, {
      name: 'local writes, a near replica down',
      value: 100 * (await shareOfFarWrites('local-quorum')),
      unit: '% far',
    }),
  ],
  'broken connections': async () => [
    atMost(0, { name: 'a proxy reloads', value: (await brokenConnections({ how: 'reset' })).length, unit: 'failed' }),
    atMost(0, { name: 'a NAT forgets', value: (await brokenConnections({ how: 'forget' })).length, unit: 'failed' }),
  ],
}

export const links: Part = {
  name: 'links',
  about: 'slow, long and breaking links between regions, in virtual time',
  async run(_scale, progress) {
    const rows: Row[] = []
    for (const [name, measure] of Object.entries(STORIES)) {
      progress.step(name)
      rows.push(...(await measure()))
    }
    const failures = rows.flatMap(({ name, goal, cells }) => (goal?.met === false ? [`${name}: ${cells[0]}`] : []))
    const notes = ['The regions are 70, 150 and 300 ms apart, and all options have their defaults.']
    return [{ part: 'links', title: 'Links', columns: GOAL_COLUMNS, rows, notes, failures }]
  },
}
