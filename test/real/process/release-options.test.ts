/** Keyspaces of a cluster that grows from one member to three, while processes of this release and the previous one use them. */
import { expect, onTestFinished, test } from 'vitest'
import { connect, openNode, type MapOptions, type Node, type Store } from '../../../src/index.ts'
import { freePorts } from '../../support/ports.ts'
import { PREVIOUS, unpacked, type Release } from './released.ts'

type Library = Pick<Release, 'connect' | 'openNode'>

const OPTIONS: Readonly<Record<string, MapOptions<number>>> = {
  expiring: { ttlMs: 3_600_000 },
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
  single: { n: 1 },
}
const TIMES = { timeoutMs: 30_000, leaseMsMax: 3_000 }

function kept<Opened extends Store>(store: Opened): Opened {
  onTestFinished(() => store.close())
  return store
}

test.for([
  { replicas: 'previous', first: 'this' },
  { replicas: 'this', first: 'this' },
  { replicas: 'this', first: 'previous' },
] as const)('replicas of $replicas release, registered by $first release: both can use them', async (setting) => {
  const libraries: Record<'this' | 'previous', Library> = {
    this: { connect, openNode },
    previous: await unpacked(PREVIOUS),
  }
  const ports = await freePorts(3)
  const join = `ws://127.0.0.1:${ports[0]}`
  const start = async (id: string, at: number): Promise<Node> => {
    const about = { id, listen: { port: ports[at] as number }, ...TIMES, ...(at > 0 && { join }) }
    return kept(await libraries[setting.replicas].openNode(about))
  }
  const client = async (library: Library): Promise<Store> =>
    kept(await library.connect({ replicas: { a: join }, ...TIMES }))
  const readByBoth = async (): Promise<void> => {
    for (const store of await Promise.all(Object.values(libraries).map(client))) {
      for (const [name, options] of Object.entries(OPTIONS)) expect(await store.map(name, options).get('tea')).toBe(1)
    }
  }
  const a = await start('a', 0)
  const first = await client(libraries[setting.first])
  for (const [name, options] of Object.entries(OPTIONS)) await first.map(name, options).set('tea', 1)
  await readByBoth()
  await start('b', 1)
  await start('c', 2)
  await a.setMembers(['a', 'b', 'c'])
  await readByBoth()
  const copies = Object.fromEntries((await a.listKeyspaces()).map(({ name, n }) => [name, n]))
  expect(copies).toEqual({ expiring: 3, registers: 3, led: 3, single: 1 })
})
