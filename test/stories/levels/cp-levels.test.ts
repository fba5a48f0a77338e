/** A CP map takes the levels of AP maps whose promise it keeps, and refuses the others. */
import { expect, test } from 'vitest'
import { listOf } from '../../support/clusters.ts'
import { inRack } from '../../support/rack.ts'

const REFUSED = { code: 'QUORATE_INVALID_OPTION', outcome: 'none' }

test('one, quorum and all: work in calls and in a handle', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const themes = rack.node('a').map<string>('themes', { mode: 'cp' })
    await themes.set('alice', 'dark', { level: 'quorum' })
    await themes.setMany({ bob: 'light' }, { level: 'one' })
    expect(await themes.update('bob', (theme) => `${theme}er`, { read: 'all', write: 'quorum' })).toBe('lighter')
    const receipts = await Promise.all(['one', 'QUORUM', 'all'].map((level) => themes.details('alice', { level })))
    expect(receipts.map(({ receipt }) => receipt.level)).toEqual(['stale', 'linearizable', 'linearizable'])
    const handle = rack.node('b').map<string>('themes', { mode: 'cp', level: 'quorum' })
    await handle.delete('bob')
    expect(await listOf(handle.keys())).toEqual(['alice'])
    for await (const { value } of handle.watch({ key: 'alice', level: 'quorum' })) if (value === 'dark') break
    expect(rack.node('b').health()).toMatchObject({ ready: true, warnings: [] })
  }))

test('a level that Paxos does not wait for: is refused, and nothing is written', () =>
  inRack({}, async (rack) => {
    await rack.named('abc')
    const themes = rack.node('a').map('themes', { mode: 'cp' })
    for (const level of ['all', 'each-quorum', 3])
      await expect(themes.set('k', 1, { level })).rejects.toMatchObject(REFUSED)
    const thin = rack.node('a').map('thin', { mode: 'cp', phase2: 1 })
    await expect(thin.set('k', 1, { level: 'quorum' })).rejects.toMatchObject(REFUSED)
    expect([await themes.get('k'), await thin.get('k')]).toEqual([undefined, undefined])
  }))
