/** The folders of a fleet: from a laptop, copied into an image, and restarted in any order. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { openAlone } from '../../../src/api/discovery/alone.ts'
import { SlotFolder } from '../../../src/api/discovery/slot-file.ts'
import { claimedSlot } from '../../../src/core/fleet/folder-state.ts'
import { connect, openNode, type FleetOptions, type Node } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'

const ALL = [0, 1, 2, 3, 4, 5, 6, 7]
const discover = ALL.map((at) => `ws://127.0.0.1:${7_100 + at}`)

class Fleet {
  readonly nodes = new Map<number, Node>()
  readonly fatal: string[] = []
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'quorate-fleet-'))
  readonly #world: VirtualWorld
  #written = 0

  constructor(world: VirtualWorld) {
    this.#world = world
  }

  dataOf(at: number): string {
    return path.join(this.#folder, `${at}`)
  }

  /** All disks are those of one machine, so that directories can be copied. */
  async start(ats: readonly number[], more: Partial<FleetOptions> = {}): Promise<void> {
    const starting = ats.map(async (at) => {
      const onFatal = ({ message }: Error): void => void this.fatal.push(`${at}: ${message}`)
      const options = { discover, listen: { port: 7_100 + at }, dataDir: this.dataOf(at), onFatal, ...more }
      this.nodes.set(at, await this.machine.run(() => openNode(options)))
    })
    await Promise.all(starting)
  }

  get machine(): ReturnType<VirtualWorld['machine']> {
    return this.#world.machine('host')
  }

  async stop(ats: readonly number[], how: 'drain' | 'crash' = 'drain'): Promise<void> {
    const stopping = ats.map(async (at) => {
      const node = this.nodes.get(at) as Node
      this.nodes.delete(at)
      await (how === 'drain' ? node.drain({ othersWithinMs: 25_000 }) : node.crash())
    })
    await Promise.all(stopping)
  }

  /** Of the first directory. */
  copyTo(at: number): void {
    cpSync(this.dataOf(0), this.dataOf(at), { recursive: true })
    this.machine.disk.copy({ from: path.join(this.dataOf(0), 'replica'), to: path.join(this.dataOf(at), 'replica') })
  }

  async onLaptop(): Promise<void> {
    this.nodes.set(0, await this.machine.run(() => openAlone({ dataDir: this.dataOf(0) })))
    await this.check()
    await this.stop([0])
  }

  /** Each process sees all that was acknowledged, and adds to it. */
  async check(): Promise<void> {
    for (const node of this.nodes.values()) {
      const [count, names] = [node.map<number>('count', { mode: 'cp' }), node.map<number>('names')]
      assert.equal(await count.update('all', (before = 0) => before + 1), this.#written + 1)
      await names.set(`${this.#written++}`, 1)
      const values = await Promise.all(Array.from({ length: this.#written }, (_, at) => names.get(`${at}`)))
      assert.ok(!values.includes(undefined), 'a key is lost')
    }
    assert.deepEqual(this.fatal, [])
  }

  get holders(): readonly string[] {
    const [node] = this.nodes.values()
    return (node?.members() ?? [])
      .filter(({ spare, joins }) => spare !== true && joins === undefined)
      .map(({ id }) => id)
      .toSorted()
  }
}

function inFleet(run: (fleet: Fleet) => Promise<void>): Promise<void> {
  return runVirtual({ seed: 1 }, (world) => run(new Fleet(world)))
}

test("a laptop's directory: becomes three processes, eight, two and one, and opens alone again", () =>
  inFleet(async (fleet) => {
    await fleet.onLaptop()
    await fleet.start([1, 2, 0])
    await fleet.check()
    await sleep(10_000)
    expect(fleet.holders).toEqual(['a', 'b', 'c'])
    await fleet.start([3, 4, 5, 6, 7])
    await fleet.check()
    await fleet.stop([0, 1, 2, 3, 4, 5])
    await fleet.check()
    await fleet.stop([6])
    await fleet.check()
    expect(fleet.holders).toHaveLength(1)
    expect(await (await connect({ discover })).map('count').get('all')).toBe(15)
    await fleet.stop([7])
    fleet.nodes.set(7, await fleet.machine.run(() => openAlone({ dataDir: fleet.dataOf(7) })))
    await fleet.check()
  }))

test('options for three members, named while the fleet has one: work at once, and hold when it has three', () =>
  inFleet(async (fleet) => {
    await fleet.start([0])
    const first = fleet.nodes.get(0) as Node
    const options = { n: 3, r: 1, w: 3 }
    const carts = first.map('carts', options)
    expect((await carts.set('alice', 1)).reached).toBe(1)
    expect(() => first.map('other', { n: 16 })).toThrow(/n is 16/)
    expect(() => first.map('other', { mode: 'cp', n: 3, phase1: 1, phase2: 2 })).toThrow(/do not meet/)
    await fleet.start([1, 2])
    await sleep(10_000)
    expect((await carts.set('bob', 2)).reached).toBe(3)
    expect(await fleet.nodes.get(2)?.map('carts', options).get('alice')).toBe(1)
  }))

test('all stop at once: each keeps its place, and one alone says what it lacks', () =>
  inFleet(async (fleet) => {
    await fleet.start([0, 1, 2])
    await sleep(10_000)
    await fleet.check()
    await fleet.stop([0, 1, 2])
    await expect(fleet.machine.run(() => openAlone({ dataDir: fleet.dataOf(1) }))).rejects.toThrow(
      /one of the 3 replicas/,
    )
    await fleet.start([1], { joinMs: 10_000 })
    expect(fleet.nodes.get(1)?.health().ready).toBe(false)
    expect(fleet.nodes.get(1)?.health().obstacles.at(-1)?.message).toMatch(/cannot be reached/)
    await fleet.start([2])
    await fleet.check()
  }))

test('a process that has handed its keys over: founds nothing, and waits for the one that has them', () =>
  inFleet(async (fleet) => {
    await fleet.start([0, 1])
    await sleep(10_000)
    await fleet.check()
    await fleet.stop([0])
    await fleet.stop([1])
    const starting = fleet.start([0, 2])
    await sleep(60_000)
    expect(fleet.nodes.size).toBe(0)
    await Promise.all([starting, fleet.start([1])])
    await fleet.check()
  }))

test('copies of one directory, as in an image: become one cluster', () =>
  inFleet(async (fleet) => {
    await fleet.onLaptop()
    for (const at of [1, 2]) fleet.copyTo(at)
    await fleet.start([0, 1, 2])
    await fleet.check()
    expect(new Set([...fleet.nodes.values()].map(({ id }) => id)).size).toBe(3)
  }))

test("a copy of the laptop's directory: never takes the place of one that has served since", () =>
  inFleet(async (fleet) => {
    await fleet.onLaptop()
    for (const at of [1, 2, 3, 4]) fleet.copyTo(at)
    await fleet.start([0])
    await fleet.check()
    await fleet.stop([0])
    await fleet.start([1])
    await expect(fleet.start([0])).rejects.toThrow(/on a copy of .*, which may lack writes/)
    await fleet.stop([1])
    await fleet.start([0, 2, 3, 4])
    await fleet.check()
  }))

test('a second process over a directory that is in use: is refused, and moves nothing', () =>
  inFleet(async (fleet) => {
    await fleet.start([0])
    await fleet.check()
    await expect(fleet.start([1], { dataDir: fleet.dataOf(0) })).rejects.toMatchObject({ code: 'QUORATE_STORAGE' })
    await fleet.stop([0])
    await fleet.start([0])
    await fleet.check()
  }))

test('a directory that comes after others have begun without it: is refused, and keeps its data', () =>
  inFleet(async (fleet) => {
    await fleet.onLaptop()
    await fleet.start([1])
    await expect(fleet.start([0])).rejects.toThrow(/have started a cluster without the data/)
    await fleet.stop([1])
    await fleet.start([0])
    await fleet.check()
  }))

test('data without its place.json: is not deleted by a process that joins in its folder', () =>
  inFleet(async (fleet) => {
    await fleet.onLaptop()
    await fleet.start([1])
    rmSync(path.join(fleet.dataOf(0), 'place.json'))
    await expect(fleet.start([0])).rejects.toMatchObject({ code: 'QUORATE_STORAGE' })
    expect(fleet.machine.disk.has(path.join(fleet.dataOf(0), 'replica'))).toBe(true)
  }))

test('a process to which discover does not lead: founds nothing, and says so', () =>
  inFleet(async (fleet) => {
    const starting = fleet.start([0], { discover: discover.slice(1), joinMs: 20_000 })
    await expect(starting).rejects.toThrow(/does not list this process/)
  }))

test.for([0, 1_300])(
  'three that stop in turn, of which the first starts %d ms after the others: it joins within seconds, and suspects no partition',
  (lateMs) =>
    inFleet(async (fleet) => {
      const warnings: string[] = []
      const warn = (line: string): void => void warnings.push(line)
      await fleet.start([0, 1, 2])
      await sleep(5_000)
      await fleet.check()
      for (const at of [0, 1, 2]) await fleet.stop([at])
      const others = fleet.start([2, 1])
      await sleep(lateMs)
      const beganAtMs = performance.now()
      await fleet.start([0], { logger: { info: () => {}, warn, error: warn } })
      expect(performance.now() - beganAtMs).toBeLessThan(8_000)
      expect(warnings.filter((line) => /majority lost|partition/.test(line))).toEqual([])
      await others
      await fleet.check()
    }),
)

test("the folder of a process that ended while it joined under the founder's id: starts no cluster without discovery", () =>
  runVirtual({ seed: 1 }, async (world) => {
    const fleet = new Fleet(world)
    const dataDir = fleet.dataOf(0)
    const slot = claimedSlot({ id: 'a', processName: 'a', bootstrapNumber: 7, size: 1, peers: {}, chosenIn: 12 })
    await fleet.machine.run(() => new SlotFolder({ dataDir, cluster: 'quorate' }).write(slot))
    await expect(fleet.machine.run(() => openAlone({ dataDir }))).rejects.toMatchObject({ code: 'QUORATE_UNAVAILABLE' })
  }))
