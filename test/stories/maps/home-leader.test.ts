/** The leader of a map with a home region runs there, whenever a process there can lead. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Store } from '../../../src/index.ts'
import { explore } from '../../../src/tools/testing/index.ts'
import { errorOf } from '../../support/clusters.ts'

const REGIONS = { replicas: 6, zones: ['eu', 'eu', 'eu', 'us', 'us', 'us'], seed: 1 }
const HOME = { mode: 'cp', n: 6, phase2: 'majority of @eu', leader: true } as const
const leaderOf = (store: Store, name: string): string | undefined => store.keyspace(name, HOME).leader?.id

test('eight new maps that are used from abroad: all are led at home', () =>
  explore(REGIONS, async ({ nodes }) => {
    const abroad = nodes[4] as Store
    const names = Array.from({ length: 8 }, (_, at) => `map-${at}`)
    await Promise.all(names.map((name) => abroad.map(name, HOME).set('k', 0)))
    for (const name of names) expect(leaderOf(abroad, name)).toMatch(/^[abc]$/)
  }))

test('only a voter abroad can lead: it stays in one term, and makes way within seconds of the healing', () =>
  explore(REGIONS, async ({ nodes, faults }) => {
    const d = nodes[3] as Store
    const ledger = d.map<number>('ledger', HOME)
    await ledger.set('balance', 0)
    faults.kill('c')
    for (const home of 'ab') {
      for (const abroad of 'ef') {
        faults.cut({ from: home, to: abroad })
        faults.cut({ from: abroad, to: home })
      }
    }
    await sleep(10_000)
    const updateFor = async (seconds: number): Promise<void> => {
      for (let at = 0; at < seconds; at++) await ledger.update('balance', (n = 0) => n + 1).then(() => sleep(1_000))
    }
    await updateFor(1)
    const { leader } = d.keyspace('ledger', HOME)
    expect(leader?.id).toBe('d')
    await updateFor(120)
    expect(d.keyspace('ledger', HOME).leader).toEqual(leader)
    await faults.heal()
    await updateFor(15)
    expect(leaderOf(d, 'ledger')).toMatch(/^[abc]$/)
    expect(await ledger.get('balance')).toBe(136)
  }))

test('an alter to a home region: is refused with the way there', () =>
  explore(REGIONS, async ({ nodes }) => {
    const a = nodes[0] as Store
    await a.map('ledger', { mode: 'cp', leader: true }).set('k', 0)
    const { message } = await errorOf(a.alterKeyspace('ledger', { phase2: 'majority of @eu' }))
    expect(message).toMatch(/home region.*quorate backup.*quorate restore/)
  }))
