/**
 * A year of a fleet of three in virtual time, with volumes and without: steady live data, a deploy each day and a crash each month.
 * One client stays connected all year, and sees every member come and go. The test fails if something grows with time, or if an acknowledged change does not count.
 *
 * The nights are skipped. All clocks of all machines jump together, so every timer that was due fires, as after a suspension.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { getHeapSpaceStatistics } from 'node:v8'
import type { Command, Input } from '../../src/cli/terminal/command.ts'
import { columns, type Output } from '../../src/cli/terminal/output.ts'
import { connect, type Node, type Store } from '../../src/index.ts'
import { ByteWriter } from '../../src/runtime/codec/bytes.ts'
import { writeKept } from '../../src/runtime/codec/record-codec.ts'
import { runVirtual, type VirtualWorld } from '../../src/tools/virtual/world.ts'
import { Controller } from '../search/platform/controller.ts'
import { inFolder } from '../search/platform/platform.ts'
import { Pods, SECRET, type Pod } from '../search/platform/pods.ts'
import { runScript } from '../support/script.ts'
import { collectGarbage } from '../support/garbage.ts'

const FLEETS = { 'with volumes': 'volume', 'without volumes': 'ephemeral' } as const
const MONTH_DAYS = 30
const DAY_MS = 86_400_000
/** A day is skipped in so many parts, and the fleet runs for `AWAKE_MS` after each. */
const NAPS = 2
const AWAKE_MS = 20_000
const STEADY_KEYS = 40
const DAILY_KEYS = 20
const PAGE = 'x'.repeat(1_000)
/** The calls of which the bytes are averaged. */
const SAMPLES = 30

const FIGURES = ['disk bytes', 'set bytes', 'add bytes', 'layout bytes', 'heap kB'] as const
type Month = Readonly<Record<(typeof FIGURES)[number], number>>

/**
 * How much each figure may grow in a month, from the second one on. A crash adds up to two actors to the keys that are written
 * afterwards (docs/reference/limits.md). The heap also holds the client's bounded cache of contexts, which fills during the year.
 */
const GROWTH_MAX: Month = { 'disk bytes': 2_500, 'set bytes': 64, 'add bytes': 224, 'layout bytes': 10, 'heap kB': 600 }

/** Without machine code, which V8 goes on compiling for months of virtual time, as rare functions become hot. */
function heapBytes(): number {
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name))
  return spaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0)
}

const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

class Year {
  readonly #world: VirtualWorld
  readonly #pods: Pods
  readonly #controller: Controller
  #skippedMs = 0
  #added = 0
  #client: Store | undefined

  constructor(world: VirtualWorld, storage: 'volume' | 'ephemeral', folder: string) {
    const setting = { storage, pods: 3, preStopMs: 3_000 }
    world.network.isTraced = false
    this.#world = world
    this.#pods = new Pods(world, setting, folder)
    this.#controller = new Controller(this.#pods, setting)
    this.#pods.onCreated = ({ machine }) => machine.clock.setOffset(this.#skippedMs)
  }

  async month(number: number): Promise<Month> {
    for (const day of range(MONTH_DAYS)) {
      await this.#untilDeployed()
      await this.#work(number * MONTH_DAYS + day)
      if (day === MONTH_DAYS / 2) await this.#crash(number)
      this.#controller.release = { number: this.#controller.release.number + 1 }
      await this.#untilDeployed()
      for (const _ of range(NAPS)) await this.#nap()
      this.#forgetGonePods()
    }
    assert.equal(await this.#on(0, (node) => node.map('hits', { type: 'counter' }).get('all')), this.#added)
    return this.#figures()
  }

  #on<Result>(turn: number, work: (node: Node) => Result): Result {
    const { machine, node } = this.#pods.live[turn % this.#pods.live.length] as Pod
    return machine.run(() => work(node as Node))
  }

  #onClient(work: (store: Store) => Promise<void>): Promise<void> {
    return this.#world.machine('client').run(async () => {
      await work((this.#client ??= await connect({ discover: 'shop:7101', secret: SECRET })))
    })
  }

  async #untilDeployed(): Promise<void> {
    const isDone = (): boolean =>
      this.#controller.isDone && this.#pods.all.every(({ deleted, isGone }) => deleted === undefined || isGone)
    for (let waitedMs = 0; !isDone(); waitedMs += 500) {
      assert.ok(waitedMs < 300_000, `the deploy does not end:\n${this.#pods.timeline.join('\n')}`)
      await sleep(500)
    }
  }

  /** Every process writes the same steady keys, and keys of its own that expire or are deleted. */
  async #work(day: number): Promise<void> {
    const { length } = this.#pods.live
    for (const turn of range(length + 1)) {
      const daily = range(DAILY_KEYS).map((at) => [`${day}-${turn}-${at}`, PAGE] as const)
      const work = async (node: Store): Promise<void> => {
        await node.map('profiles').setMany(range(STEADY_KEYS).map((at) => [`user-${at}`, PAGE] as const))
        await node.map('logins', { ttlMs: 60_000 }).setMany(daily)
        for (const jobs of [node.map('jobs'), node.map('orders', { mode: 'cp' })]) {
          await jobs.setMany(daily)
          await Promise.all(daily.map(([key]) => jobs.delete(key)))
        }
        await node.map('seats', { mode: 'cp' }).set('last', day)
        await node.map('settings').set('theme', day)
        await this.#add(node)
        for (const name of ['nightly', `report-${day}`]) await node.withLock(name, () => {})
      }
      await (turn < length ? this.#on(turn, work) : this.#onClient(work))
    }
  }

  async #add(node: Store): Promise<void> {
    await node.map('hits', { type: 'counter' }).add('all', 1)
    this.#added++
  }

  async #crash(month: number): Promise<void> {
    this.#pods.crash(this.#pods.live[month % this.#pods.live.length] as Pod, 'is killed')
    await sleep(1_000)
    await this.#untilDeployed()
  }

  async #nap(): Promise<void> {
    await sleep(AWAKE_MS)
    this.#skippedMs += DAY_MS / NAPS
    const machines = [this.#world.machine('client'), ...this.#pods.live.map(({ machine }) => machine)]
    for (const { clock } of machines) clock.jump(DAY_MS / NAPS)
    await sleep(AWAKE_MS)
  }

  /** What the platform remembers would otherwise count as the heap of the store. */
  #forgetGonePods(): void {
    const pods = this.#pods
    const disks = new Set(pods.live.map(({ machine }) => machine))
    for (const pod of pods.all) if (!disks.has(pod.machine)) pod.machine.disk.remove(pods.dataOf(pod))
    pods.timeline.length = pods.warnings.length = 0
  }

  async #figures(): Promise<Month> {
    const figures = {
      'disk bytes': this.#diskBytes(),
      'set bytes': await this.#bytesOf((node) => node.map('settings').set('theme', 0)),
      'add bytes': await this.#bytesOf((node) => this.#add(node)),
      'layout bytes': this.#on(0, (node) => JSON.stringify(node.membership.layout).length),
    }
    collectGarbage()
    return { ...figures, 'heap kB': Math.round(heapBytes() / 1_000) }
  }

  /** The keys and records on the disk of one replica, its own ones included. */
  #diskBytes(): number {
    const pod = this.#pods.live[0] as Pod
    const shelves = [...pod.machine.disk.contents(this.#pods.dataOf(pod)).values()].flatMap(({ safe }) => [
      ...safe.values(),
    ])
    const writer = new ByteWriter(1_024)
    let keyBytes = 0
    for (const { key, record } of shelves.flatMap((shelf) => [...shelf.values()])) {
      keyBytes += key.length
      if (record !== undefined) writeKept(writer, record)
    }
    return keyBytes + writer.length
  }

  /** The median of what all links carry for a call, which leaves heartbeats out. */
  async #bytesOf(call: (node: Node) => Promise<unknown>): Promise<number> {
    const sizes: number[] = []
    for (const turn of range(SAMPLES)) {
      const before = this.#world.network.sentBytes
      await this.#on(turn, call)
      await sleep(20)
      sizes.push(this.#world.network.sentBytes - before)
    }
    return sizes.toSorted((a, b) => a - b)[SAMPLES / 2] as number
  }
}

function growthIn(months: readonly Month[]): readonly string[] {
  const [, second, ...later] = months
  if (second === undefined) return []
  const last = later.at(-1) ?? second
  return FIGURES.filter((name) => last[name] - second[name] > later.length * GROWTH_MAX[name]).map(
    (name) => `${name} grow from ${second[name]} to ${last[name]}`,
  )
}

async function main(input: Input, output: Output): Promise<void> {
  const count = input.number('months', { min: 1, max: 120 }) ?? 12
  const results = []
  for (const [fleet, storage] of Object.entries(FLEETS)) {
    const months = await inFolder((folder) =>
      runVirtual({ seed: 1 }, async (world) => {
        const year = new Year(world, storage, folder)
        const figures: Month[] = []
        for (const number of range(count)) {
          figures.push(await year.month(number))
          output.remark(`${fleet}: month ${number + 1} of ${count}`)
        }
        return figures
      }),
    )
    results.push({ fleet, months, growth: growthIn(months) })
  }
  const tables = results.map(({ fleet, months, growth }) => {
    const rows = months.map((month, at) => [`${at + 1}`, ...FIGURES.map((name) => `${month[name]}`)])
    return [`A fleet ${fleet}`, columns([['month', ...FIGURES], ...rows]), ...growth].join('\n')
  })
  output.print(results, tables.join('\n\n'))
  if (results.some(({ growth }) => growth.length > 0)) process.exitCode = 1
}

const command: Command = {
  name: 'year',
  call: 'node --import tsx test/long/year.ts',
  summary: 'Run a fleet for a year in virtual time, and show by month what it stores and sends.',
  positionals: [],
  options: { months: { value: 'N', help: 'number of months, 12 by default' } },
  examples: ['node --import tsx test/long/year.ts --months 3'],
  run: main,
}

await runScript(command)
