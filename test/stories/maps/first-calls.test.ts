/** A map exists for the whole cluster once a write is acknowledged, whatever was lost while the map was created. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { crosses, inRegions } from '../../../bench/links/regions.ts'

const FOUNDERS = ['us1', 'us2', 'us3'] as const
const SUCCESSORS = ['us4', 'us5', 'us6'] as const
/** The client has had the answers to its `open` after 70 ms, and its confirmation arrives after 105 ms. */
const BREAKS_AFTER_MS = 80

test.for([
  ['the default map', { mode: 'ap' }, 1],
  ['the default map, written in a batch', { mode: 'ap' }, 20],
  ['an lww map', { conflicts: 'lww' }, 1],
  ['an lww map, written in a batch', { conflicts: 'lww' }, 20],
  ['a CP map', { mode: 'cp' }, 1],
] as const)('%s, whose creator loses its connections: is listed, and moves with its keys', ([, options, length]) =>
  inRegions(async (regions) => {
    const { us1 } = await regions.members(FOUNDERS)
    const client = await regions.client('eu-app', FOUNDERS)
    const seats = client.map<string>('seats', options)
    setTimeout(() => regions.world.network.reset(crosses), BREAKS_AFTER_MS)
    await seats.get('seat-0')
    await sleep(3_000)
    await Promise.all(Array.from({ length }, (_, index) => seats.set(`seat-${index}`, 'ada')))
    await client.close()
    expect((await us1.listKeyspaces()).map(({ name }) => name)).toEqual(['seats'])

    const join = FOUNDERS.map((id) => regions.urlOf(id))
    const [us4] = await Promise.all(SUCCESSORS.map((id) => regions.node(id, { join })))
    await us4?.setMembers([...SUCCESSORS])
    expect(await us4?.map('seats').get('seat-0')).toBe('ada')
  }),
)
