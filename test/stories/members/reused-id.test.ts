/** The data of a removed member never passes for that of a later member with the same id. */
import { setTimeout as sleep } from 'node:timers/promises'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, test } from 'vitest'
import { inRegions, SECRET } from '../../../bench/links/regions.ts'
import { openNode } from '../../../src/index.ts'

const QUIET = { info: () => {}, warn: () => {}, error: () => {} }

test('a member that hears of its removal when its id is in use again: is refused as removed at its next start', () =>
  inRegions(async (regions) => {
    const { world } = regions
    const { eu1 } = await regions.members(['eu1', 'eu2', 'eu3'])
    const dataDir = mkdtempSync(path.join(tmpdir(), 'quorate-reused-'))
    const options = { join: regions.urlOf('eu1'), onFatal: () => {} }
    await regions.node('eu4', { ...options, dataDir })
    await eu1.setMembers(['eu1', 'eu2', 'eu3', 'eu4'])
    await eu1.map('carts').set('alice', 1)
    world.machine('eu5')
    world.network.partition(['eu4'], ['eu1', 'eu2', 'eu3', 'eu5'])
    await sleep(15_000)
    await eu1.setMembers(['eu1', 'eu2', 'eu3'])
    const successor = await world
      .machine('eu5')
      .run(() =>
        openNode({ ...options, id: 'eu4', zone: 'eu', secret: SECRET, listen: { port: 7_200 }, logger: QUIET }),
      )
    await eu1.setMembers(['eu1', 'eu2', 'eu3', successor.id])
    world.network.heal()
    await sleep(10_000)
    world.machine('eu4').crash()
    await expect(regions.node('eu4', { ...options, dataDir })).rejects.toThrow(/was removed/)
  }))
