/** A member that closes without recording its intent, as those of 0.3.0 do. Only its goodbye tells that from a crash. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { openNode, type Node } from '../../../src/index.ts'
import { runVirtual } from '../../../src/tools/virtual/world.ts'

const PORTS = [7001, 7002, 7003] as const
const LEAVER = 7004

const idsOf = (members: readonly { readonly id: string }[]): string[] => members.map(({ id }) => id).toSorted()

test('a member that closes while the layout changes: is left out within seconds', () =>
  runVirtual({ seed: 1 }, async (world) => {
    const discover = [...PORTS, LEAVER].map((port) => `ws://127.0.0.1:${port}`)
    const start = (port: number): Promise<Node> =>
      world.machine(`${port}`).run(() => openNode({ discover, listen: { port } }))
    const others = await Promise.all(PORTS.map((port) => start(port)))
    const leaver = await start(LEAVER)
    await sleep(5_000)
    // Its sockets stay half closed until the others' close frames have reached it.
    for (const port of PORTS) world.network.slow({ from: `${port}`, to: `${LEAVER}`, delayMs: 500 })
    const closed = leaver.close().then(() => true)
    // Each request makes a new layout, which every member sends on all its links.
    while (!(await Promise.race([closed, sleep(150, false)])))
      await (others[0] as Node).setMembers(idsOf([...others, leaver]))
    await sleep(10_000)
    for (const node of others) expect(idsOf(node.members())).toEqual(idsOf(others))
  }))
