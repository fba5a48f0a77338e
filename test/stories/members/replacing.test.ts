/** A new process takes the place of a replica that will not return. */
import { afterEach, expect, test, vi } from 'vitest'
import { AntiEntropy } from '../../../src/core/anti-entropy/anti-entropy.ts'
import { connect, openNode, type Client, type Node, type NodeOptions, type QuorateError } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { errorOf, REACHABLE, seen } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const TIMES = { heartbeatMs: 200, timeoutMs: 1_000, leaseMsMax: 500, transport: { backoffMsMax: 200 } } as const
const IDS = ['a', 'b', 'c'] as const

const open = new Set<Node | Client>()

afterEach(async () => {
  await Promise.all([...open].map((store) => store.close()))
  open.clear()
})

type StartOptions = Partial<NodeOptions> & {
  /** Which port it has: those from 3 on are for successors. */
  readonly at?: number
}

/** Three replicas and their successors. What runs keeps the options with which it was started. */
class Cluster {
  /** Where each replica was started last. */
  readonly replicas: Record<string, string>
  readonly #ports: readonly number[]

  private constructor(ports: readonly number[]) {
    this.#ports = ports
    this.replicas = Object.fromEntries(IDS.map((id, at) => [id, this.urlAt(at)]))
  }

  static async start(): Promise<Cluster & { readonly nodes: Node[] }> {
    const cluster = new Cluster(await freePorts(6))
    const nodes = await Promise.all(IDS.map((id) => cluster.start(id)))
    await whole(...nodes)
    return Object.assign(cluster, { nodes })
  }

  urlAt(at: number): string {
    return `ws://127.0.0.1:${this.#ports[at] ?? 0}`
  }

  async start(id: string, { at = IDS.indexOf(id as 'a'), ...more }: StartOptions = {}): Promise<Node> {
    const { [id]: _own, ...peers } = this.replicas
    const listen = { port: this.#ports[at] as number }
    const node = await openNode({ id, listen, advertise: this.urlAt(at), peers, ...TIMES, ...more })
    this.replicas[id] = this.urlAt(at)
    open.add(node)
    return node
  }

  async client(): Promise<Client> {
    const client = await connect({ replicas: this.replicas, ...TIMES, timeoutMs: 20_000 })
    open.add(client)
    return client
  }
}

async function stop(node: Node | undefined): Promise<void> {
  if (node === undefined) return
  open.delete(node)
  await node.close()
}

async function whole(...nodes: readonly Node[]): Promise<void> {
  await until(() => nodes.every((node) => node.status().refuses.length === 0 && node.status().standing === 'serving'))
}

test('all replicas, one after the other: nothing is lost, and the first processes are refused', async () => {
  const cluster = await Cluster.start()
  const { nodes } = cluster
  const client = await cluster.client()
  const carts = client.map<number>('carts')
  const accounts = client.map<number>('accounts', { mode: 'cp' })
  await Promise.all([carts.set('k', 1), accounts.set('k', 2)])
  for (const [at, id] of IDS.entries()) {
    await stop(nodes[at])
    nodes[at] = await cluster.start(id, { process: `${id}-2`, at: at + 3 })
    await whole(...nodes)
    await seen(client, { a: REACHABLE, b: REACHABLE, c: REACHABLE })
  }
  expect(await carts.get('k')).toBe(1)
  expect(await accounts.get('k')).toBe(2)
  await client.map<number>('younger', { mode: 'cp' }).set('k', 3)
  expect(Object.values(client.status().replicas).map(({ process }) => process)).toEqual(['a-2', 'b-2', 'c-2'])
  const error = await errorOf(cluster.start('a', { at: 0 }))
  expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  expect(error.message).toMatch(/was replaced: replica a is now process a-2/)
})

test('a process that was replaced while nobody reached it: stops as soon as it is reached, and says why', async () => {
  const cluster = await Cluster.start()
  const { nodes } = cluster
  const [a, b] = nodes as [Node, Node, Node]
  const dataDir = 'replacing'
  await stop(nodes[2])
  await whole(a, b, await cluster.start('c', { process: 'c-2', at: 3, dataDir }))
  // The first process, over its data, as if it had been suspended.
  const fatal = new Promise<QuorateError>((resolve) => {
    cluster.start('c', { at: 2, onFatal: resolve }).then(undefined, resolve)
  })
  expect((await fatal).message).toMatch(/was replaced: replica c is now process c-2/)
  // The new one returns over its data without asking, and not under another name.
  await stop([...open].find((store) => store.status().replicas['c']?.url === undefined) as Node)
  const renamed = await errorOf(cluster.start('c', { process: 'c-3', at: 3, dataDir }))
  expect(renamed.message).toMatch(/the data is that of process c-2/)
  await whole(a, b, await cluster.start('c', { process: 'c-2', at: 3, dataDir }))
})

test('a replacement that cannot be: is refused with the reason, and changes nothing', async () => {
  const cluster = await Cluster.start()
  const { nodes } = cluster
  const refusal = async (options: StartOptions): Promise<QuorateError> =>
    errorOf(cluster.start('c', { at: 3, ...options }))
  expect(await refusal({ process: 'c-2' })).toMatchObject({
    code: 'QUORATE_UNAVAILABLE',
    message: expect.stringMatching(/a: it reaches process c, which is to be replaced: stop that one first/) as string,
  })
  await stop(nodes.pop())
  expect(await refusal({ process: 'b' })).toMatchObject({
    code: 'QUORATE_INVALID_OPTION',
    message: expect.stringMatching(/another process had the name b/) as string,
  })
  const others = { a: cluster.urlAt(0), d: cluster.urlAt(1) }
  expect(await refusal({ process: 'c-2', peers: others })).toMatchObject({ code: 'QUORATE_UNAUTHORIZED' })
  expect(await refusal({ process: 'c 2' })).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  expect(await refusal({ process: 'c-2', peers: {} })).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  expect(nodes.map((node) => node.status().replicas['c']?.process)).toEqual(['c', 'c'])
  await whole(...nodes, await cluster.start('c'))
})

test('a member that is replaced before there is another machine: is refused at once, and a process of that name takes its place', async () => {
  const cluster = await Cluster.start()
  const { nodes } = cluster
  const client = await cluster.client()
  await client.map<number>('carts').set('k', 1)
  const url = cluster.urlAt(3)
  const refusal = (id: string, process: string, place = url): Promise<QuorateError> =>
    errorOf(client.replaceMember(id, { process, url: place }))
  const objected = await refusal('c', 'c-2')
  expect(objected.message).toMatch(/a: it reaches process c, which is to be replaced/)
  expect(objected.outcome).toBe('none')
  const abort = new AbortController()
  const aborted = errorOf(client.replaceMember('c', { process: 'c-2', url, signal: abort.signal }))
  abort.abort()
  expect(await aborted).toMatchObject({ code: 'QUORATE_ABORTED', outcome: 'unknown' })
  expect((await refusal('d', 'd-2')).message).toMatch(/d is not a replica of this cluster: its replicas are a, b, c/)
  expect((await refusal('c', 'c-2', cluster.urlAt(1))).message).toMatch(/is the address of replica b/)
  expect((await errorOf((nodes[0] as Node).replaceMember('a', { process: 'a-2', url }))).message).toMatch(
    /replica a is in this process/,
  )
  const former = nodes.pop()
  await stop(former)
  await (nodes[0] as Node).replaceMember('c', { process: 'c-2', url })
  const processes = (store: Node | Client): readonly string[] => store.members().map(({ process }) => process)
  expect(processes(nodes[0] as Node)).toEqual(['a', 'b', 'c-2'])
  await until(() => processes(client)[2] === 'c-2')
  expect((await errorOf(cluster.start('c'))).message).toMatch(/this process was replaced: replica c is now process c-2/)
  nodes.push(await cluster.start('c', { process: 'c-2', at: 3 }))
  await whole(...nodes)
  expect(await client.map<number>('carts').get('k')).toBe(1)
})

test.for([
  ['has recovered', true],
  ['has a process', false],
] as const)(
  'a second replacement before the first replica %s: is refused, and says for which one it waits',
  async ([, starts]) => {
    const cluster = await Cluster.start()
    const { nodes } = cluster
    const client = await cluster.client()
    await stop(nodes.pop())
    // With anti-entropy it could recover within milliseconds, before b has stopped.
    using _ = vi.spyOn(AntiEntropy.prototype, 'tick').mockReturnValue()
    if (starts) await cluster.start('c', { process: 'c-2', at: 3 })
    else await client.replaceMember('c', { process: 'c-2', url: cluster.urlAt(3) })
    await stop(nodes.pop())
    expect(await errorOf(client.replaceMember('b', { process: 'b-2', url: cluster.urlAt(4) }))).toMatchObject({
      code: 'QUORATE_UNAVAILABLE',
      message: expect.stringMatching(/a: replica c is recovering lost data: wait until it refuses nothing/) as string,
    })
  },
)
