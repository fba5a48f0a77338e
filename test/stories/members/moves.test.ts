/** Promises that have to hold while keys move, on machines whose links can be slow or cut. */
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { runVirtual } from '../../../src/tools/virtual/world.ts'
import { effort } from '../../support/effort.ts'
import { Fleet, MACHINES, NEWCOMERS, REPLICAS } from '../../search/programs/fleet.ts'

const EVERYONE = [...MACHINES, ...NEWCOMERS]

const withNewcomers = (seed: number, program: (fleet: Fleet) => Promise<void>): Promise<void> =>
  runVirtual({ seed }, async (world) => {
    const fleet = await Fleet.start(world)
    await Promise.all(NEWCOMERS.map((id) => fleet.open(id)))
    await fleet.whole()
    await program(fleet)
  })

/** Appends to lists through all first machines while `change` runs. Returns the acknowledged items that are missing. */
async function lostDuring(fleet: Fleet, change: () => Promise<unknown>): Promise<readonly string[]> {
  const keys = Array.from({ length: 8 }, (_, at) => `list-${at}`)
  const admin = fleet.store('client').map<string[]>('lists')
  await admin.get('open')
  for (const from of EVERYONE)
    for (const to of EVERYONE) fleet.world.network.slow({ from, to, delayMs: 10 + Math.random() ** 3 * 120 })
  const done = new Map(keys.map((key) => [key, [] as string[]]))
  const changing = change()
  const load = new AbortController()
  const writers = MACHINES.flatMap((name) =>
    keys.map(async (key) => {
      for (let i = 0; !load.signal.aborted; i++) {
        await fleet
          .store(name)
          .map<string[]>('lists')
          .update(key, (list = []) => [...list, `${name}${i}`], { timeoutMs: 120_000 })
        done.get(key)?.push(`${name}${i}`)
      }
    }),
  )
  await Promise.race([changing, Promise.all(writers)])
  load.abort()
  await Promise.all(writers)
  const lists = await admin.getMany(keys, { level: 'all' })
  return keys.flatMap((key) => done.get(key)?.filter((item) => lists.get(key)?.includes(item) !== true) ?? [])
}

describe('updates while all replicas are reachable', () => {
  const seeds = Array.from({ length: effort({ quick: 1, long: 20 }) }, (_, at) => at + 1)

  test.for(seeds)('members grow and shrink, seed %i: none fails, and none is lost', (seed) =>
    withNewcomers(seed, async (fleet) => {
      const there = async (): Promise<void> => {
        for (const ids of ['abcde', 'abc']) await fleet.store('client').setMembers(ids.split(''))
      }
      expect(await lostDuring(fleet, there)).toEqual([])
    }),
  )

  test.for(seeds)('a move is called off after its seal, seed %i: none fails, and none is lost', (seed) =>
    withNewcomers(seed, async (fleet) => {
      const a = fleet.node('a')
      const calledOff = async (): Promise<void> => {
        const growing = a.setMembers([...REPLICAS, ...NEWCOMERS]).catch(() => {})
        while (!a.members().some(({ joins }) => joins === 'moving')) await sleep(5)
        await Promise.all([a.setMembers([...REPLICAS]), growing])
      }
      expect(await lostDuring(fleet, calledOff)).toEqual([])
    }),
  )
})

describe('a first write of a CP key whose only copy is away', () => {
  const keys = Array.from({ length: 30 }, (_, at) => `seat-${at}`)

  /** The node is cut off between the two phases, and crashes. */
  async function leaveInDoubt(fleet: Fleet): Promise<void> {
    const seats = fleet.node('c').map<string>('seats')
    await seats.get('open')
    const sell = (): string => {
      fleet.world.network.partition(
        ['c'],
        EVERYONE.filter((name) => name !== 'c'),
      )
      return 'sold'
    }
    const ends = await Promise.allSettled(keys.map((key) => seats.update(key, sell, { timeoutMs: 1_000 })))
    expect(ends.map((end) => end.status)).not.toContain('fulfilled')
    fleet.world.machine('c').crash()
    await sleep(3_000)
  }

  /** The keys that appear after they were read as absent. */
  async function appearLater(fleet: Fleet): Promise<readonly string[]> {
    const seats = fleet.store('client').map<string>('seats')
    expect((await seats.getMany(keys)).size).toBe(0)
    fleet.world.network.heal()
    await fleet.open('c')
    await fleet.whole()
    await Promise.all(fleet.ids.map((id) => fleet.node(id).repair()))
    return [...(await seats.getMany(keys)).keys()]
  }

  test('keys move: a key that a get has found absent stays absent, and other absent keys are read without a write', () =>
    withNewcomers(1, async (fleet) => {
      await fleet.store('client').map('seats', { mode: 'cp' }).get('open')
      await leaveInDoubt(fleet)
      await fleet.store('client').setMembers([...REPLICAS, ...NEWCOMERS])
      expect(await appearLater(fleet)).toEqual([])
      const unused = await fleet.node('a').map('seats').details('never written')
      expect(Object.values(unused.receipt.replicas).filter(({ state }) => state !== 'not asked')).toHaveLength(2)
    }))

  test('the replicas that have promised recover lost disks: it stays absent', () =>
    withNewcomers(1, async (fleet) => {
      const store = fleet.store('client')
      await store.setMembers([...REPLICAS, ...NEWCOMERS])
      await store.map('seats', { mode: 'cp', n: 5 }).get('open')
      await leaveInDoubt(fleet)
      for (const id of ['a', 'b', 'd', 'e'] as const) {
        fleet.world.machine(id).crash()
        fleet.world.machine(id).disk.remove('data')
        await fleet.open(id)
        do await sleep(2_000)
        while (fleet.node(id).status().refuses.length > 0)
      }
      expect(await appearLater(fleet)).toEqual([])
    }))
})
