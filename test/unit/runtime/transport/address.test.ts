/** What is wrong with an address, a place to listen at, or a cluster id, and which option it stands in. */
import { describe, expect, test } from 'vitest'
import { connect, openNode, startLocalCluster } from '../../../../src/index.ts'
import { addressProblem } from '../../../../src/runtime/transport/address.ts'
import { errorOf } from '../../../support/clusters.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

describe('addresses', () => {
  test.for([
    'ws://127.0.0.1:7101',
    'wss://replica.example.org',
    'ws://[::1]:7101',
    'ws://proxy:80/path?a=b',
    'WS://HOST:1',
  ])('%s: can be dialed', (url) => expect(addressProblem(url)).toBeUndefined())

  test.for([
    [undefined, 'is undefined: give an address such as ws://host:port'],
    [null, 'is null: give an address such as ws://host:port'],
    ['', 'is empty: give an address such as ws://host:port'],
    [' ', 'is " ": it must look like ws://host:port'],
    ['http://host:7101', 'is "http://host:7101": did you mean ws://host:7101?'],
    ['https://host:7101/', 'is "https://host:7101/": did you mean wss://host:7101/?'],
    ['host:7101', 'is "host:7101": did you mean ws://host:7101?'],
    ['127.0.0.1:7101', 'is "127.0.0.1:7101": did you mean ws://127.0.0.1:7101?'],
    ['ws://host:port', 'is "ws://host:port": it must look like ws://host:port'],
    ['ws://host:70000', 'is "ws://host:70000": it must look like ws://host:port'],
    ['ws://host:0', 'is "ws://host:0": it must look like ws://host:port'],
    ['ws://my host:7101', 'is "ws://my host:7101": it must look like ws://host:port'],
    ['ws://', 'is "ws://": it must look like ws://host:port'],
    ['ws://host:1#part', 'is "ws://host:1#***": it must look like ws://host:port'],
    [7101, 'is 7101: it must look like ws://host:port'],
  ] as const)('%j: is told', ([url, problem]) => expect(addressProblem(url)).toBe(problem))
})

const bad = undefined as never

describe('options of nodes and clients', () => {
  test.for([
    ['connect', () => connect({ replicas: { a: bad } }), /^replicas\.a is undefined/],
    ['connect', () => connect({ replicas: { a: 'ws://127.0.0.1:1', b: '' } }), /^replicas\.b is empty/],
    ['connect', () => connect({ replicas: { a: { url: bad, zone: 'x' } } }), /^replicas\.a\.url is undefined/],
    ['connect', () => connect({ replicas: { a: 'http://h:1' } }), /^replicas\.a is "http:.*did you mean ws:\/\/h:1/],
    ['connect', () => connect({ replicas: 'ws://h:1' as never }), /^replicas is "ws:\/\/h:1": give an object/],
    ['connect', () => connect({ replicas: ['ws://h:1'] as never }), /^replicas is \["ws:\/\/h:1"\]: give an object/],
    ['connect', () => connect({ replicas: null as never }), /^replicas is null/],
    ['connect', () => connect({ replicas: {} }), /^replicas is empty/],
    ['connect', () => connect({ replicas: { a: 'ws://127.0.0.1:1' }, clusterId: '' }), /^clusterId is ""/],
    ['openNode', () => openNode({ id: 'a', peers: { b: bad } }), /^peers\.b is undefined/],
    ['openNode', () => openNode({ id: 'a', peers: { b: 'ws://h:x' } }), /^peers\.b is "ws:\/\/h:x"/],
    ['openNode', () => openNode({ id: 'a', peers: 'ws://h:1' as never }), /^peers is "ws:\/\/h:1"/],
    ['openNode', () => openNode({ id: 'a', clusterId: 7 as never }), /^clusterId is 7/],
    ['openNode', () => openNode({ id: 'a', dataDir: '' }), /^dataDir is ""/],
    ['openNode', () => openNode({ id: 'a', dataDir: null as never }), /^dataDir is null: give the path/],
    ['startLocalCluster', () => startLocalCluster({ dataDir: '' }), /^dataDir is ""/],
    ['openNode', () => openNode({ id: 'a', listen: { port: '7101' as never } }), /^listen\.port is "7101"/],
    ['openNode', () => openNode({ id: 'a', listen: { port: NaN } }), /^listen\.port is NaN/],
    ['openNode', () => openNode({ id: 'a', listen: { port: 65_536 } }), /^listen\.port is 65536/],
    ['openNode', () => openNode({ id: 'a', listen: { host: 'my host' } }), /^listen\.host is "my host"/],
    ['openNode', () => openNode({ id: 'a', listen: { host: '' } }), /^listen\.host is ""/],
    ['openNode', () => openNode({ id: 'a', listen: 'localhost:7101' as never }), /^listen is "localhost:7101"/],
  ] as const)('%s: names the option (%#)', async ([, call, message]) => {
    const error = await errorOf(call())
    expect(error).toMatchObject({ code: 'QUORATE_INVALID_OPTION', outcome: 'none' })
    expect(error.message).toMatch(message)
  })
})
