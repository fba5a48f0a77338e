/** Slow, long and breaking links, in virtual time. */
import type { Part, Row } from '../../src/tools/bench/report/section.ts'
import { brokenConnections, copiesOfQuorumRead, largeValue, shareOfFarWrites, slowMoment } from '../links/stories.ts'
import { atMost, countedPart } from './counted.ts'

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

export const links: Part = countedPart({
  name: 'links',
  about: 'slow, long and breaking links between regions, in virtual time',
  title: 'Links',
  note: 'The regions are 70, 150 and 300 ms apart, and all options have their defaults.',
  stories: STORIES,
})
