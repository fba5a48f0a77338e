/** A program goes on working after a wrong clock or a restore, and an orderly deploy is no reason for a warning. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RESTORED } from '../../../src/core/model/leases/group.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { inRack } from '../../support/rack.ts'
import { Controller } from '../../search/platform/controller.ts'
import type { Setting } from '../../search/platform/plan.ts'
import { inFolder } from '../../search/platform/platform.ts'
import { Pods } from '../../search/platform/pods.ts'

test.for([{ conflicts: 'lww' }, {}, { mode: 'cp' }] as const)(
  'a map with %j: takes new keys after a clock was a year ahead',
  (options) =>
    inRack({ horizonMs: 8_000, hintAgeMsMax: 2_000 }, async (rack) => {
      const setClocks = (aheadMs: number): void =>
        ['a', 'b', 'c'].forEach((name) => rack.machine(name).clock.setOffset(aheadMs))
      const map = () => rack.node('a').map('seen', options as object)
      setClocks(365 * 86_400_000)
      await rack.named('abc')
      await sleep(1_000)
      await map().set('alice', 1)
      await map().delete('alice')
      await sleep(30_000)
      expect(rack.node('a').status().reaping?.erased).toBe(1)
      rack.crash('abc')
      setClocks(0)
      await rack.named('abc')
      await sleep(1_000)
      for (const key of ['alice', 'bob']) await map().set(key, 2)
      expect([await map().get('alice'), await map().get('bob')]).toEqual([2, 2])
    }),
)

test('the tokens of a restore: lie below the next ones of every lock, and depose no holder', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    await sleep(1_000)
    const tokenOf = (name: string): Promise<number> => rack.node('b').withLock(name, ({ token }) => token)
    await rack.node('a').withLock('held', async () => {
      await rack.node('c').raise('group', RESTORED, 500)
      await sleep(10_000)
    })
    rack.crash('c')
    expect(Math.min(await tokenOf('order:17'), await tokenOf('held'))).toBeGreaterThan(500)
  }))

function onPlatform(setting: Setting, story: (pods: Pods, controller: Controller) => Promise<void>): Promise<void> {
  return inFolder((folder) =>
    runVirtual({ seed: 1 }, async (world) => {
      world.network.isTraced = false
      const pods = new Pods(world, setting, folder)
      const controller = new Controller(pods, setting)
      await sleep(15_000)
      await pods.live[0]?.node?.map('carts').set('alice', 1)
      await story(pods, controller)
    }),
  )
}

test.for<Setting>([
  { storage: 'volume', pods: 4 },
  { storage: 'volume', pods: 5 },
  { storage: 'ephemeral', pods: 5 },
  { storage: 'ephemeral', pods: 3, preStopMs: 3_000 },
])('an orderly deploy with %j: logs no warning', (setting) =>
  onPlatform(setting, async (pods, controller) => {
    const founders = setting.storage === 'volume' ? 3 : 1
    expect(pods.warnings.splice(0)).toEqual(Array(founders).fill(expect.stringMatching(/starts? a new cluster/)))
    controller.release = { number: 2 }
    while (!controller.isDone) await sleep(500)
    await sleep(5_000)
    expect(pods.warnings, pods.timeline.join('\n')).toEqual([])
  }),
)

test('several new processes of which one crashes: are warned of', () =>
  onPlatform({ storage: 'ephemeral', pods: 3, preStopMs: 3_000 }, async (pods, controller) => {
    await sleep(21_000)
    controller.release = { number: 2 }
    while (!controller.isDone) await sleep(500)
    for (const pod of pods.live.slice(1)) pods.crash(pod, 'crashes')
    await sleep(3_000)
    expect(pods.warnings.join()).toContain('several new processes have got keys at once')
  }))

test('a wrong secret on a volume: is the reason that open() gives', () =>
  onPlatform({ storage: 'volume', pods: 3 }, async (pods, controller) => {
    controller.release = { number: 2, options: { secret: 'a secret that was mistyped', joinMs: 20_000 } }
    const { message } = await new Promise<Error>((resolve) => (pods.onNotOpened = (_, error) => resolve(error)))
    expect(message).toContain('secret')
    expect(message).not.toContain('quorate recover')
  }))
