/** Why replicas do not answer is told: in errors, in the status, and at once where waiting cannot help. */
import { afterEach, describe, expect, test } from 'vitest'
import { connect, openNode, type Node, type NodeOptions } from '../../../src/index.ts'
import { unreachedReason } from '../../../src/runtime/transport/dialer.ts'
import { errorOf, freshKeyspace, GONE, ownClusters, REACHABLE, seen } from '../../support/clusters.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const SECRET = 'sixteen characters'
const nodes: Node[] = []
afterEach(async () => {
  await Promise.all(nodes.splice(0).map((node) => node.close()))
})

async function open(options: NodeOptions): Promise<Node> {
  const node = await openNode({ timeoutMs: 20_000, ...options })
  nodes.push(node)
  return node
}

const NOBODY = 'ws://127.0.0.1:1'

describe('replicas that refuse this side', () => {
  test.for([
    ['another secret', { secret: SECRET }, { secret: `${SECRET}!` }, /different secrets/],
    ['no secret there', { secret: SECRET }, {}, /one side has a secret and the other has none/],
    ['other members', {}, { peers: { a: NOBODY, d: NOBODY } }, /different lists of replicas/],
    ['another cluster', {}, { clusterId: 'another' }, /belongs to (the cluster "another"|another cluster)/],
  ] as const)('%s: a call ends at once and says so, and so does the status', async ([, here, there, reason]) => {
    const peers = { a: NOBODY, c: NOBODY }
    const other = await open({ id: 'b', peers, ...there })
    const node = await open({ id: 'a', peers: { b: other.url, c: other.url }, ...here })
    const startedAt = performance.now()
    const error = await errorOf(node.keyspace('k', { mode: 'ap' }).put('x', 1))
    expect(error).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'none', required: 2, received: 1 })
    expect(error.message).toMatch(reason)
    expect(error.message).toContain('needs 2 of 3, has 1')
    expect(error.reasons['b']).toMatch(reason)
    expect(error.replicas['b']).toMatch(/^refused: /)
    expect(JSON.parse(JSON.stringify(error))).toHaveProperty('reasons.b', error.reasons['b'])
    expect(node.status().replicas).toMatchObject({ a: { state: 'reachable' }, b: { reason: error.reasons['b'] } })
    expect(node.status().replicas['a']?.reason).toBeUndefined()
    const lock = await errorOf(node.withLock('nightly', () => 1))
    expect(lock).toMatchObject({ code: 'QUORATE_UNAVAILABLE', required: 2, received: 1 })
    expect(lock.message).toMatch(reason)
    const register = await errorOf(node.keyspace('r', { mode: 'cp' }).get('x'))
    expect(register.message).toMatch(reason)
    // Three calls, each far from its deadline of 20 seconds.
    expect(performance.now() - startedAt).toBeLessThan(15_000)
  })
})

test('addresses that are mixed up: a call ends at once, and names who is there', async () => {
  const b = await open({ id: 'b', peers: { a: NOBODY, c: NOBODY } })
  const c = await open({ id: 'c', peers: { a: NOBODY, b: NOBODY } })
  const node = await open({ id: 'a', peers: { b: c.url, c: b.url } })
  const error = await errorOf(node.keyspace('k', { mode: 'ap' }).put('x', 1))
  expect(error).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'none' })
  expect(error.reasons['b']).toContain('the replica at this address is "c"')
  expect(error.reasons['c']).toContain('the replica at this address is "b"')
})

describe('replicas that are not there', () => {
  test('nothing listens: the error and the status say so, and the replica is unreachable as before', async () => {
    const [b, c] = [await open({ id: 'b' }), undefined]
    await b.close()
    const node = await open({ id: 'a', peers: { b: b.url, c: c ?? NOBODY }, timeoutMs: 500 })
    const error = await errorOf(node.keyspace('k', { mode: 'ap' }).put('x', 1))
    expect(error).toMatchObject({
      required: 2,
      received: 1,
      replicas: { a: 'answered', b: 'unreachable', c: 'unreachable' },
    })
    expect(error.message).toMatch(/b: connection refused: nothing listens on 127\.0\.0\.1:\d+ \(ECONNREFUSED\)/)
    expect(node.status().replicas['b']?.reason).toMatch(/connection refused/)
  })

  test.for([
    ['ENOTFOUND', 'getaddrinfo ENOTFOUND host', 'the name host does not resolve (ENOTFOUND)'],
    ['EAI_AGAIN', '', 'the name host does not resolve now; the name server did not answer (EAI_AGAIN)'],
    ['ETIMEDOUT', '', 'no answer from host:7101 in time (ETIMEDOUT)'],
    [undefined, 'Unexpected server response: 404', 'the server at ws://host:7101 is not a quorate replica (HTTP 404)'],
    [
      undefined,
      'the handshake took longer than 3000 ms',
      'host:7101 cannot be reached: the handshake took longer than 3000 ms',
    ],
  ] as const)('%s, %j: has words of its own', ([code, message, words]) => {
    expect(unreachedReason('ws://host:7101', Object.assign(new Error(message), code && { code }))).toBe(words)
  })
})

const start = ownClusters({ heartbeatMs: 1_000, timeoutMs: 20_000 })

describe('calls that need every replica', () => {
  test('right after connecting, a restart and a heal: wait for the links', async () => {
    const cluster = await start()
    const name = freshKeyspace(cluster.store).name
    for (let round = 0; round < 5; round++) {
      const client = await connect({ replicas: cluster.urls, timeoutMs: 20_000 })
      await client.keyspace(name, { mode: 'ap' }).put(`first ${round}`, 1, { level: 'all' })
      await client.close()
    }
    const keyspace = cluster.store.keyspace(name, { mode: 'ap' })
    await cluster.kill('b')
    await cluster.restart('b')
    await keyspace.put('restarted', 1, { level: 'all' })
    const near = cluster.node('a').keyspace(name, { mode: 'ap' })
    await near.put('before', 1)
    cluster.partition(['a'], ['b', 'c'])
    await seen(cluster.node('a'), { b: GONE, c: GONE })
    cluster.heal()
    expect((await near.put('healed', 1, { level: 'all' })).receipt.reached).toBe(3)
  })

  test('a replica that is dead: is not waited for, and nothing is sent', async () => {
    const cluster = await start()
    const keyspace = freshKeyspace(cluster.store)
    await keyspace.put('k', 1, { level: 'all' })
    await cluster.kill('b')
    await seen(cluster.store, { b: GONE, a: REACHABLE, c: REACHABLE })
    const startedAt = performance.now()
    const error = await errorOf(keyspace.put('k', 2, { level: 'all' }))
    expect(performance.now() - startedAt).toBeLessThan(10_000)
    expect(error).toMatchObject({ code: 'QUORATE_UNAVAILABLE', outcome: 'none', required: 3, received: 2 })
    expect(error.message).toContain('needs 3 of 3, has 2')
  })
})

test.for(['ap', 'cp'] as const)(
  'an update of a map with mode %s whose function has no return: says so, and writes nothing',
  async (mode) => {
    const carts = (await start({ replicas: 1 })).store.map('carts', { mode })
    await carts.set('alice', ['milk'])
    const { message } = await errorOf(carts.update('alice', (cart) => void (cart as string[]).push('tea')))
    expect(message).toContain('the function of the update returned nothing')
    expect(await carts.get('alice')).toEqual(['milk'])
  },
)
