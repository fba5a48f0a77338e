/**
 * Replicas that return at another address: the others and clients follow, without a change to their options.
 *
 * Only sockets of this machine are dialed: what is advertised besides is checked without a node.
 */
import path from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import {
  connect,
  openNode,
  type Client,
  type ClientOptions,
  type Node,
  type NodeOptions,
  type Notice,
} from '../../../src/index.ts'
import { advertisedProblem } from '../../../src/runtime/transport/advertised.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { REACHABLE, seen } from '../../support/clusters.ts'
import { inOneWorld, world } from '../../support/virtual-world.ts'

inOneWorld()

const TIMES = { heartbeatMs: 250, timeoutMs: 5_000, transport: { backoffMsMax: 200 } } as const

const open = new Set<Node | Client>()
const DATA = 'movers'

afterEach(async () => {
  await Promise.all([...open].map((store) => store.close()))
  open.clear()
  world().machine().disk.remove(DATA)
})

function urlOf(port: number): string {
  return `ws://127.0.0.1:${port}`
}

/** Three replicas that are all configured with the ports that they have at first, whatever becomes of them. */
class Movers {
  readonly #ports: Readonly<Record<string, number>>
  readonly #spare: number[]
  readonly #folder: string | undefined

  private constructor(ports: readonly number[], folder: string | undefined) {
    this.#ports = { a: ports[0] as number, b: ports[1] as number, c: ports[2] as number }
    this.#spare = ports.slice(3)
    this.#folder = folder
  }

  static async of({ onDisk }: { readonly onDisk: boolean }): Promise<Movers> {
    return new Movers(await freePorts(6), onDisk ? DATA : undefined)
  }

  get configured(): Readonly<Record<string, string>> {
    return Object.fromEntries(Object.entries(this.#ports).map(([id, port]) => [id, urlOf(port)]))
  }

  async start(
    id: string,
    options: Partial<NodeOptions> & { readonly port?: number; readonly isSilent?: boolean } = {},
  ): Promise<Node> {
    const { port = this.#ports[id] ?? 0, isSilent = false, ...more } = options
    const { [id]: _own, ...peers } = this.configured
    const data = {
      ...(!isSilent && { advertise: urlOf(port) }),
      ...(this.#folder !== undefined && { dataDir: path.join(this.#folder, id) }),
    }
    const node = await openNode({ id, listen: { port }, peers, ...data, ...TIMES, ...more })
    open.add(node)
    return node
  }

  /** Starts it where no process has been told to look for it. */
  startElsewhere(id: string, options: Partial<NodeOptions> = {}): Promise<Node> {
    return this.start(id, { ...options, port: this.#spare.shift() as number })
  }

  async client(replicas: ClientOptions['replicas'] = this.configured): Promise<Client> {
    const client = await connect({ replicas, ...TIMES })
    open.add(client)
    return client
  }
}

async function stop(node: Node): Promise<void> {
  open.delete(node)
  await node.close()
}

async function allSeen(...stores: readonly (Node | Client)[]): Promise<void> {
  await Promise.all(stores.map((store) => seen(store, { a: REACHABLE, b: REACHABLE, c: REACHABLE })))
}

describe('a replica that returns at another address', () => {
  test('in memory: nodes and clients follow it, and say so', async () => {
    const movers = await Movers.of({ onDisk: false })
    const [a, b, c] = await Promise.all([movers.start('a'), movers.start('b'), movers.start('c')])
    const client = await movers.client()
    await allSeen(a, b, c, client)
    const moved = new Promise((resolve) => client.observe((notice) => notice.kind === 'moved' && resolve(notice)))
    await stop(c)
    const again = await movers.startElsewhere('c')
    await allSeen(a, b, again, client)
    expect(await moved).toEqual({ kind: 'moved', replica: 'c', url: again.url })
    expect(client.status().replicas['c']?.url).toBe(again.url)
    await client.keyspace('k').put('k', 1, { level: 'all' })
  })

  test('one after the other, on disk: all restart with their first configuration, and find each other', async () => {
    const movers = await Movers.of({ onDisk: true })
    const nodes = { a: await movers.start('a'), b: await movers.start('b'), c: await movers.start('c') }
    await allSeen(...Object.values(nodes))
    await nodes.a.map('m').set('k', 'kept')
    for (const id of ['a', 'b', 'c'] as const) {
      await stop(nodes[id])
      nodes[id] = await movers.startElsewhere(id)
      await allSeen(...Object.values(nodes))
    }
    const ports = Object.fromEntries(Object.entries(nodes).map(([id, { url }]) => [id, Number(new URL(url).port)]))
    await Promise.all(Object.values(nodes).map(stop))
    const again = await Promise.all(Object.entries(ports).map(([id, port]) => movers.start(id, { port })))
    await allSeen(...again)
    const client = await movers.client({ ...movers.configured, b: urlOf(ports['b'] as number) })
    await allSeen(client)
    expect(await client.map('m').get('k')).toBe('kept')
  })

  test('while another one is down: that one finds it when it is back', async () => {
    const movers = await Movers.of({ onDisk: false })
    const [a, b, c] = await Promise.all([movers.start('a'), movers.start('b'), movers.start('c')])
    await allSeen(a, b, c)
    await stop(b)
    await stop(c)
    const there = await movers.startElsewhere('c')
    await seen(a, { c: REACHABLE })
    const back = await movers.start('b')
    await allSeen(a, back, there)
    expect(back.status().replicas['c']?.url).toBe(there.url)
  })
})

test('an advertised address at which another replica answers: is refused with a notice, and the configured one is used', async () => {
  const movers = await Movers.of({ onDisk: false })
  const [a, b] = await Promise.all([movers.start('a'), movers.start('b')])
  const notices: Notice[] = []
  a.observe((notice) => notices.push(notice))
  const c = await movers.start('c', { advertise: b.url })
  await until(() => notices.some((notice) => notice.kind === 'moved' && notice.url === b.url))
  await stop(c)
  const why = `${b.url} cannot be connected: the replica at this address is "b"`
  await until(() => notices.some((notice) => notice.kind === 'refused' && notice.reason.includes(why)))
  const again = await movers.start('c', { advertise: b.url })
  await allSeen(a, b, again)
  expect(a.status().replicas['c']?.url).toBe(again.url)
})

test('a replica that no longer advertises anything: is dialed where it is configured', async () => {
  const movers = await Movers.of({ onDisk: true })
  const [a, b, c] = await Promise.all([movers.start('a'), movers.start('b'), movers.startElsewhere('c')])
  await allSeen(a, b, c)
  await stop(c)
  const again = await movers.start('c', { isSilent: true })
  await allSeen(a, b, again)
  expect(a.status().replicas['c']?.url).toBe(again.url)
})

test('an address with a password: is dialed with it, and shown without', async () => {
  const node = await openNode({ id: 'a', ...TIMES })
  open.add(node)
  const client = await connect({ replicas: { a: node.url.replace('//', '//name:password@') }, ...TIMES })
  open.add(client)
  expect(client.status().replicas['a']).toMatchObject({ state: 'reachable', url: node.url })
})

test('a second process under the id of a replica that runs: is refused, and no one dials it', async () => {
  const movers = await Movers.of({ onDisk: false })
  const [a, b, c] = await Promise.all([movers.start('a'), movers.start('b'), movers.start('c')])
  await allSeen(a, b, c)
  const notices: Notice[] = []
  a.observe((notice) => notices.push(notice))
  const refusal = new Promise((onFatal) => void movers.startElsewhere('c', { onFatal }).catch(onFatal))
  expect(await refusal).toMatchObject({ code: 'QUORATE_INVALID_OPTION' })
  // By then it would have advertised its address.
  await setTimeout(4 * TIMES.heartbeatMs)
  await allSeen(a, b, c)
  expect(notices.filter(({ kind }) => kind === 'moved')).toEqual([])
  expect(a.status().replicas['c']?.url).toBe(c.url)
})

describe('which advertised addresses are used', () => {
  const secret = 'sixteen characters'
  test.for([
    { url: 'ws://127.0.0.1:1', secret: undefined, problem: undefined },
    { url: 'ws://[::1]:1', secret: null, problem: undefined },
    { url: 'ws://10.0.0.1:1', secret: undefined, problem: /without a `secret` only addresses of this machine/ },
    { url: 'ws://10.0.0.1:1', secret: null, problem: /without a `secret`/ },
    { url: 'ws://10.0.0.1:1', secret, problem: undefined },
    { url: 'ws://10.0.0.1:1', secret, configured: 'wss://b.example:1', problem: /without TLS/ },
    { url: 'wss://10.0.0.1:1', secret, configured: 'ws://b.example:1', problem: undefined },
    { url: 'http://10.0.0.1:1', secret, problem: /did you mean ws:/ },
    { url: `ws://${'a'.repeat(600)}:1`, secret, problem: /longer than 512 bytes/ },
    { url: '', secret, problem: /is empty/ },
  ])('$url, secret $secret, configured $configured: $problem', ({ url, problem, ...around }) => {
    const found = advertisedProblem(url, { configured: '', ...around })
    if (problem === undefined) expect(found).toBeUndefined()
    else expect(found).toMatch(problem)
  })

  test('an option that the others would not use: is refused at the start', async () => {
    const listen = { host: '127.0.0.1', port: 0 }
    await expect(openNode({ id: 'a', listen, advertise: 'ws://10.0.0.1:7101' })).rejects.toMatchObject({
      code: 'QUORATE_INVALID_OPTION',
      message: expect.stringMatching(/^advertise is ws:\/\/10\.0\.0\.1:7101: without a `secret`/) as string,
    })
  })
})
