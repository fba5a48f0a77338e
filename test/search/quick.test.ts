/** A few drawn runs of the search, and the proof that its judge tells a destroyed disk from an erased one. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { runVirtual, withWorlds } from '../../src/tools/virtual/world.ts'
import { inFolder } from './platform/platform.ts'
import type { Pod } from './platform/pods.ts'
import { drawPlan } from './draw.ts'
import type { Overlapping } from './plan.ts'
import { Run } from './run.ts'
import { examine } from './search.ts'
import { Site } from './site.ts'

test.for([461, 739, 1_799])('the run of seed %i: breaks no law', async (seed) => {
  const { story, writes } = await withWorlds((runWorld) => examine(drawPlan(seed), runWorld))
  expect(story).toBeUndefined()
  expect(writes).toBeGreaterThan(0)
})

const ALONE: Overlapping = {
  seed: 1,
  setting: { storage: 'volume', pods: 1, hasIds: true },
  maps: { p: { mode: 'ap' } },
  steps: [{ kind: 'set', by: 0, map: 'p', keys: ['p0000'], atMs: 0 }],
}

test.for<[string, (site: Site, pod: Pod) => unknown, string[]]>([
  ['stays', () => {}, []],
  ['is destroyed by the run', (site, pod) => site.wipe(pod), []],
  [
    'is erased',
    ({ pods }, pod) => pod.machine.disk.erase(pods.dataOf(pod)),
    ['served/level', 'kept/erased', 'seen/absent'],
  ],
])('the judge: the only copy %s', ([, harm, kinds]) =>
  inFolder((folder) =>
    runVirtual(ALONE, async (world) => {
      const site = new Site(world, ALONE, folder)
      const run = new Run(site)
      const played = run.play()
      while (run.calls.operations[0]?.outcome !== 'ok') await sleep(100)
      const pod = site.pods.live[0] as Pod
      site.pods.crash(pod, 'is killed')
      await harm(site, pod)
      await played
      expect(site.findings.map(({ kind }) => kind)).toEqual(kinds)
    }),
  ),
)
