/** A fleet of the previous release is upgraded by an ordinary rollout and rolled back, while a client of that release writes. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { openNode, type Node } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { PREVIOUS, unpacked } from './released.ts'
import { SettingsLoad } from './upgrade-settings.ts'

const previous = await unpacked(PREVIOUS)

test.for([
  ['by surge', 3, {}],
  ['by surge, with a size', 3, { size: 3 }],
  ['on its volumes', 3, {}],
  ['on its volumes, with a size', 3, { size: 3 }],
  ['by surge, as one process', 1, {}],
] as const)(
  'a fleet that is upgraded and rolled back %s: loses no key, fails no call, and ends no process',
  async ([how, count, sized]) => {
    const ports = await freePorts(3 * count)
    const folder = mkdtempSync(path.join(tmpdir(), 'quorate-fleet-upgrade-'))
    const where = { discover: ports.map((port) => `ws://127.0.0.1:${port}`), ...sized }
    const problems: string[] = []
    const onFatal = ({ message }: Error): void => void problems.push(message)
    const start = async (open: typeof openNode, at: number, disk: number): Promise<Node> => {
      const node = await open({
        ...where,
        listen: { port: ports[at] },
        dataDir: path.join(folder, `${disk}`),
        onFatal,
      })
      onTestFinished(() => node.close())
      await until(() => node.health().ready)
      return node
    }
    const isAtRest = (node: Node): boolean =>
      node.members().length === count &&
      node.members().every(({ state, joins, spare }) => state === 'reachable' && !joins && !spare)
    const old = await Promise.all(Array.from({ length: count }, (_, at) => start(previous.openNode, at, at)))
    await until(() => old.every(isAtRest))
    const client = await previous.connect(where)
    onTestFinished(() => client.close())
    const counts = client.map<number>('counts', { mode: 'cp' })
    await client.map('carts').setMany(Array.from({ length: 500 }, (_, at) => [`key-${at}`, at] as const))
    const load = { isOver: count === 1, acknowledged: 0 }
    const writing = (async (): Promise<void> => {
      for (; !load.isOver; await sleep(20)) {
        await counts.update('k', (value = 0) => value + 1).then(() => load.acknowledged++, onFatal)
      }
    })()
    const settings = count === 1 ? undefined : new SettingsLoad()
    let running = old
    for (const [way, open] of [openNode, previous.openNode].entries()) {
      await settings?.step(running[0] as Node)
      const next: Node[] = []
      for (const [at, node] of running.entries()) {
        const place = (way + 1) * count + at
        if (how.startsWith('by surge')) next.push(await start(open, place, place))
        await node.drain({ othersWithinMs: 25_000 })
        if (!how.startsWith('by surge')) next.push(await start(open, place, at))
      }
      await until(() => next.every(isAtRest))
      await settings?.expectKept(next[0] as Node)
      running = next
    }
    load.isOver = true
    await writing
    const [node] = running as [Node]
    const values = await node.map('carts').getMany(Array.from({ length: 500 }, (_, at) => `key-${at}`))
    expect([problems, values.size, (await node.map('counts').get('k')) ?? 0]).toEqual([[], 500, load.acknowledged])
    if ('size' in sized) expect(running.map(({ id }) => id).toSorted()).toEqual(['a', 'b', 'c'])
  },
)
