/** The secret of a cluster is changed one process at a time. */
import { expect, test } from 'vitest'
import { connect, openNode, type Node } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { errorOf } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const [OLD, NEXT] = ['the first secret of it', 'the second secret of it']

test.for([false, true])(
  'three rounds of restarts, with encrypt %s: all reach each other after each one',
  async (encrypt) => {
    const urls = { a: 'ws://127.0.0.1:7301', b: 'ws://127.0.0.1:7302', c: 'ws://127.0.0.1:7303' }
    const nodes = new Map<string, Node>()
    const reachesAll = (node: Node): boolean => node.members().every(({ state }) => state === 'reachable')
    for (const secret of [OLD, [OLD, NEXT], [NEXT, OLD], NEXT]) {
      for (const id of ['a', 'b', 'c'] as const) {
        const { [id]: url, ...peers } = urls
        await nodes.get(id)?.close()
        const listen = { port: Number(new URL(url).port) }
        nodes.set(id, await openNode({ id, peers, listen, secret, encrypt, dataDir: `${id}-${encrypt}` }))
        if (nodes.size === 3) await until(() => [...nodes.values()].every(reachesAll))
      }
      for (const accepted of [secret].flat()) {
        await using client = await connect({ replicas: urls, secret: accepted, encrypt })
        await client.map('rounds', { type: 'counter' }).add('all')
      }
    }
    expect(await nodes.get('a')?.map('rounds', { type: 'counter' }).get('all')).toBe(6)
    expect((await errorOf(connect({ replicas: urls, secret: OLD, encrypt }))).code).toBe('QUORATE_UNAUTHORIZED')
    for (const node of nodes.values()) await node.close()
  },
)

test.for([[[]], [[OLD, '']], [[OLD, undefined]]])('the list %j: is refused', async ([secret]) => {
  expect((await errorOf(openNode({ id: 'a', secret: secret as string[] }))).code).toBe('QUORATE_INVALID_OPTION')
})
