/** Each new leader replays the journal of transactions, so the tombstones of its keys have to outlive it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack, type Rack } from '../../support/rack.ts'

const GRACE = { horizonMs: 8_000, hintAgeMsMax: 4_000 }
const COLLECTED_MS = 30_000
/** The leader's read of an unused slot leaves a tombstone too. */
const EMPTY_SLOTS = 3

const filesOf = (rack: Rack) => rack.node('a').map<string>('files', { mode: 'cp', leader: true })

async function changeLeader(rack: Rack): Promise<void> {
  rack.crash('abc')
  await rack.named('abc')
  await sleep(8_000)
}

test('keys that a transaction wrote, and that were deleted or have expired: stay gone under the next leader', () =>
  inRack(GRACE, async (rack) => {
    await rack.named('abc')
    const keys = ['deleted', 'expired', 'kept']
    await filesOf(rack).transact(keys, () => ['draft', 'draft', 'draft'])
    await filesOf(rack).delete('deleted')
    await filesOf(rack).set('expired', 'final', { ttlMs: 1_000 })
    await sleep(COLLECTED_MS)
    await changeLeader(rack)
    expect([...(await filesOf(rack).getMany(keys))]).toEqual([['kept', 'draft']])
  }))

test('the tombstone of such a key: holds up no other, and goes once a later transaction has taken the slot', () =>
  inRack(GRACE, async (rack) => {
    await rack.named('abc')
    const erased = (): number => rack.node('b').status().reaping.erased
    await filesOf(rack).transact(['journaled'], () => ['draft'])
    await filesOf(rack).set('plain', 'draft')
    for (const key of ['journaled', 'plain']) await filesOf(rack).delete(key)
    await sleep(COLLECTED_MS)
    const before = erased()
    expect(before).toBe(1 + EMPTY_SLOTS)

    await filesOf(rack).transact(['later'], () => ['draft'])
    await sleep(COLLECTED_MS)
    expect(erased()).toBe(before + 1)
    await changeLeader(rack)
    expect(await filesOf(rack).get('journaled')).toBeUndefined()
  }))
