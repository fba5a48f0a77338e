/** Calls that have to work under `explore` as they do on real nodes. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { explore } from '../../../../src/tools/testing/index.ts'

const ONCE = { runs: 1 } as const
const FOUR = { ...ONCE, replicas: 4 } as const
/** `heal` gives up after 90 seconds. */
const HEALED_MS = 30_000

test.each([false, true])('later writes wait for an async update of a CP map, with leader: %s', async (leader) => {
  await explore(ONCE, async ({ nodes }) => {
    for (const node of nodes) {
      const counts = node.map<number>('counts', { mode: 'cp', leader })
      await counts.set('k', 1)
      const ended = await Promise.all([
        counts.update('k', async (count = 0) => sleep(2, count * 10)),
        counts.update('k', (count = 0) => count + 1),
        counts.delete('k'),
      ])
      expect([ended[0], ended[1], await counts.get('k')]).toEqual([10, 11, undefined])
    }
  })
})

test.each(['running', 'killed before', 'killed after', 'without its disk'] as const)(
  'a removed member that is %s fails no run, and heal does not wait for it',
  async (state) => {
    await explore(FOUR, async ({ nodes: [a, b], faults, clock }) => {
      await a.map('notes').set('k', 1)
      if (state === 'killed before') faults.kill('d')
      await a.removeMember('d')
      await clock.advance('10s')
      if (state === 'killed after') faults.kill('d')
      if (state === 'without its disk') faults.loseDisk('d')
      const before = Date.now()
      await faults.heal()
      expect(Date.now() - before).toBeLessThan(HEALED_MS)
      expect(Object.keys(b.status().replicas)).not.toContain('d')
      expect(await b.map('notes').get('k')).toBe(1)
    })
  },
)
