/**
 * Every way to open a node against every way to end it. node-life.txt has the results. A signal calls `close()` of the stores of
 * `open()`, which test/real/process/open.test.ts checks on real processes.
 */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { open, openNode, type FleetOptions, type Node, type QuorateError } from '../../../src/index.ts'
import { runVirtual, type VirtualWorld } from '../../../src/tools/virtual/world.ts'
import { urlOf } from '../../support/rack.ts'

type Mode = 'named' | 'alone' | 'fleet'
type Door = 'openNode' | 'open'

const WAYS: readonly (readonly [Door, Mode])[] = [
  ['openNode', 'named'],
  ['openNode', 'fleet'],
  ['open', 'named'],
  ['open', 'fleet'],
  ['open', 'alone'],
]

/** Machine `a` runs the node under test. */
class Stage {
  readonly fatal: string[] = []
  readonly world: VirtualWorld
  readonly #mode: Mode
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'quorate-life-'))

  constructor(world: VirtualWorld, mode: Mode) {
    this.world = world
    this.#mode = mode
  }

  start(name: string, door: Door = 'openNode'): Promise<Node> {
    const machine = this.world.machine(name)
    const all = ['a', 'b', 'c']
    const peers = Object.fromEntries(all.filter((id) => id !== name).map((id) => [id, urlOf(id)]))
    const options = {
      ...{ named: { id: name, peers }, fleet: { discover: all.map(urlOf) }, alone: {} }[this.#mode],
      dataDir: path.join(this.#folder, name),
      listen: { port: Number(new URL(urlOf(name)).port) },
      logger: { info: () => {}, warn: () => {}, error: () => {} },
      onFatal: ({ code }: QuorateError) => void this.fatal.push(code),
    }
    if (door === 'openNode') return machine.run(() => openNode(options as FleetOptions))
    // `open()` refuses a virtual disk, but checks that only at its beginning.
    Reflect.set(machine.process, 'disk', undefined)
    const opened = machine.run(() => open(options))
    Reflect.set(machine.process, 'disk', machine.disk)
    return opened as Promise<Node>
  }

  breakDisk(): void {
    vi.spyOn(this.world.machine('a').disk, 'flushMs', 'get').mockImplementation(() => {
      throw new Error('EIO')
    })
  }
}

type Ending = (node: Node, stage: Stage, other: Node) => readonly Promise<unknown>[]

async function replace({ id }: Node, { world }: Stage, other: Node): Promise<void> {
  world.network.partition(['a'], ['b', 'c'])
  await sleep(35_000)
  await world.machine('b').run(() => other.replaceMember(id, { process: 'successor', url: urlOf('d') }))
  world.network.heal()
}

async function failDisk(node: Node, stage: Stage): Promise<void> {
  stage.breakDisk()
  await outcomeOf(node.map('carts').set('bob', 1))
}

const ENDINGS: Readonly<Record<string, Ending>> = {
  close: (node) => [node.close()],
  'close twice': (node) => [node.close(), node.close()],
  drain: (node) => [node.drain({ othersWithinMs: 25_000 })],
  'drain twice': (node) => [node.drain({ othersWithinMs: 25_000 }), node.drain()],
  'close in a drain': (node) => [node.drain({ othersWithinMs: 25_000 }), sleep(1).then(() => node.close())],
  'drain after close': (node) => [node.close(), node.drain()],
  crash: (node) => [node.crash()],
  'disk failure': (node, stage) => [failDisk(node, stage)],
  'disk failure in a drain': (node, stage) => [failDisk(node, stage), node.drain({ othersWithinMs: 25_000 })],
  removal: (node, _, other) => [other.removeMember(node.id)],
  replacement: (node, stage, other) => [replace(node, stage, other)],
}

/** These happen while the node is down, so it meets them during its start. */
const BEFORE_START: Readonly<Record<string, Ending>> = {
  'disk failure': (_, stage) => [Promise.resolve(stage.breakDisk())],
  removal: ENDINGS['removal'] as Ending,
  replacement: ENDINGS['replacement'] as Ending,
}

function outcomeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'ok',
    ({ code }: QuorateError) => code,
  )
}

function play([door, mode]: (typeof WAYS)[number], ending: Ending, isDown: boolean): Promise<string> {
  return runVirtual({ seed: 1 }, async (world) => {
    const stage = new Stage(world, mode)
    const others = mode === 'alone' ? [] : ['b', 'c']
    const [first, other = first] = await Promise.all([stage.start('a', door), ...others.map((id) => stage.start(id))])
    let node = first
    await node.map('carts').set('alice', 1, { level: 'all' })
    await sleep(3_000)
    if (isDown) await node.crash()
    const write = outcomeOf(node.map('carts').set('carol', 2))
    const ended = await Promise.all(world.machine('a').run(() => ending(node, stage, other).map(outcomeOf)))
    await sleep(1_000)
    if (isDown) ended.push(await outcomeOf(stage.start('a', door).then((again) => (node = again))))
    await sleep(10_000)
    const row = [
      `ends ${ended.join(' ')}`,
      ...(isDown ? [] : [`write in flight ${await write}`]),
      `later read ${await outcomeOf(node.map('carts').get('alice'))}`,
      `fatal ${stage.fatal.join(' ') || 'none'}`,
      `members ${other.members().length}`,
      `close ${await outcomeOf(node.close())}`,
    ]
    return row.join(', ').replaceAll('QUORATE_', '')
  })
}

test('life of a node: each way to open and to end gives the recorded result', async () => {
  const rows: string[] = []
  for (const way of WAYS) {
    rows.push(`# ${way.join(', ')}`)
    for (const table of [ENDINGS, BEFORE_START]) {
      for (const [name, ending] of Object.entries(table)) {
        if (way[1] === 'alone' && ['removal', 'replacement'].includes(name)) continue
        const isDown = table === BEFORE_START
        rows.push(`${name}${isDown ? ' before the start' : ''}: ${await play(way, ending, isDown)}`)
      }
    }
  }
  await expect(`${rows.join('\n')}\n`).toMatchFileSnapshot('node-life.txt')
})
