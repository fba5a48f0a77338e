/** Clients that send what no client of quorate would: a node gives them nothing for which they have no right. */
import { afterEach, expect, test } from 'vitest'
import { stampOf } from '../../../src/core/model/records/hybrid-time.ts'
import { definitionFingerprint } from '../../../src/core/model/options/keyspace-definition.ts'
import { openNode, type Node } from '../../../src/index.ts'
import { added, bootstrapped } from '../../unit/core/layouts.ts'
import { until } from '../../support/patience.ts'
import { RawLink } from './raw-link.ts'
import { requestsAbout, type Kind, type Requests } from '../../support/requests.ts'
import { inOneWorld } from '../../support/virtual-world.ts'

inOneWorld()

const secret = 'a secret of the cluster'
const shop = 'a secret of the shop'
const open: { close(): Promise<unknown> }[] = []

afterEach(async () => {
  for (const one of open.splice(0).toReversed()) await one.close()
})

async function started(may: readonly string[]): Promise<{ node: Node; link: RawLink; requests: Requests }> {
  const node = await openNode({ id: 'a', secret, clients: [{ name: 'shop', secret: shop, may }] })
  open.push(node)
  await node.map('flags', { mode: 'ap', conflicts: 'lww' }).set('dark', 'CONFIDENTIAL')
  const definition = await node.backupAccess.registered('flags')
  if (definition === undefined) throw new Error('it was just registered')
  const link = new RawLink(node, shop)
  open.push(link)
  await until(() => link.isUp)
  const requests = requestsAbout({
    keyspace: definitionFingerprint(definition),
    key: 'dark',
    group: 'group:reports',
    definition: { ...definition, name: 'new' },
    holder: 'raw',
    record: { kind: 'lww', op: 1, at: stampOf(Date.now()), value: null },
  })
  return { node, link, requests }
}

/** After it, the link ends: the client claims to know more of the members than the node. */
const LAST: Kind = 'inform'

test('every kind of message, without any right: refused, no value is told, nothing changes, and the link stays', async () => {
  const { node, link, requests } = await started([])
  const kinds = (Object.keys(requests) as Kind[]).filter((kind) => kind !== LAST && kind !== 'ping')
  for (const kind of kinds) {
    const request = requests[kind]
    const answers = await link.ask(request)
    const refusal = { kind: 'refused', code: 'forbidden', id: 1, round: 0 }
    expect([kind, answers]).toEqual([kind, 'round' in request ? [expect.objectContaining(refusal)] : []])
  }
  expect(Buffer.concat(link.bytes).includes('CONFIDENTIAL')).toBe(false)
  expect(await node.map('flags').get('dark')).toBe('CONFIDENTIAL')
  expect(node.status().registered.map(({ name }) => name)).toEqual(['flags'])
  expect(node.members()[0]).toMatchObject({ id: 'a', process: 'a' })
  expect(link.counts).toEqual({ up: 1, down: 0 })
  await link.ask(requests[LAST]).catch(() => {})
  await until(() => link.counts.down === 1)
  expect(node.members()[0]).toMatchObject({ id: 'a', process: 'a' })
})

test('a client that tells a later layout: is not believed, and its link ends', async () => {
  const { node, link } = await started(['write *', 'lead *'])
  await link.ask({ kind: 'inform-layout', layout: added(bootstrapped('a'), 'thief') }).catch(() => {})
  await until(() => link.counts.down === 1)
  expect(node.members().map(({ id }) => id)).toEqual(['a'])
})

test('a reader: reads and no more, also where many requests come in one frame', async () => {
  const { node, link, requests } = await started(['read flags/*'])
  const { read, write, scan } = requests
  const answers = await link.ask(read, { ...write, id: 2 }, { ...read, id: 3 }, { ...scan, id: 4 })
  const told = answers.map((answer) => [answer.kind, 'id' in answer ? answer.id : 0])
  expect(told.slice(0, 3)).toEqual([
    ['read-answer', 1],
    ['refused', 2],
    ['read-answer', 3],
  ])
  expect(await node.map('flags').get('dark')).toBe('CONFIDENTIAL')
})

test('a part of a keyspace: other keys of it are refused in the same frame', async () => {
  const { link, requests } = await started(['write flags/light'])
  const { read, write } = requests
  const asOf = await link.clock()
  const answers = await link.ask({ ...write, key: 'light', asOf }, { ...read, id: 2, key: 'light' }, { ...read, id: 3 })
  expect(answers).toMatchObject([{ kind: 'written' }, { kind: 'read-answer' }, { kind: 'refused', code: 'forbidden' }])
})

test.for([
  ['a client’s secret and the role of a node', { role: 'node', id: 'b' }, 'different secrets'],
  ['a client’s secret and the id of a replica', { id: 'a' }, 'is the id of a replica'],
] as const)('%s: is no member', async ([, local, why]) => {
  const { node } = await started(['write *', 'lead *'])
  const link = new RawLink(node, shop, local)
  open.push(link)
  await until(() => link.problem !== undefined)
  expect(link.problem?.message).toContain(why)
  expect(link.answers).toEqual([])
})
