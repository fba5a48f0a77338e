/** This store as one among the others: AP keyspaces in memory and on disk, siblings, and CP keyspaces on disk. */
import { startCluster } from '../../src/tools/bench/harness/cluster.ts'
import { fill, getOf, IN_FLIGHT, KEYS, lwwOf, putOf, registersOf, siblingPutOf, siblingsOf } from '../harness/cells.ts'
import { ledOf } from '../parts/leader.ts'
import { inTurns, patiently, type Operation } from '../harness/load.ts'
import type { Kind, Peer, PeerCell } from './peer.ts'

/** What its cells are called. */
export const OURS: Readonly<Record<Kind, string>> = {
  put: 'put, W = 2, in memory',
  siblings: 'put with siblings',
  get: 'get, R = 2',
  durable: 'put, W = 2, durable',
  led: 'write with a leader, durable',
  register: 'register read, linearizable',
}

export const quorate: Peer = {
  name: 'quorate',
  start: async () => {
    const memory = await startCluster({ storage: 'memory' })
    const durable = await startCluster({ storage: 'durable' })
    const [keyspace, other] = [lwwOf(await memory.client()), lwwOf(await durable.client())]
    for (const filled of [keyspace, other]) await fill(filled)
    return {
      cells: [cellOf('put', putOf(keyspace)), cellOf('get', getOf(keyspace)), cellOf('durable', putOf(other))],
      notes: [],
      close: async () => {
        await Promise.all([memory.close(), durable.close()])
      },
    }
  },
}

export const quorateSiblings: Peer = {
  name: 'quorate with siblings',
  start: async () => {
    const cluster = await startCluster({ storage: 'memory' })
    const client = await cluster.client()
    const put = siblingPutOf(siblingsOf(client), () => client.session())
    // Overwrites are measured. The first put of a key goes the general way, and takes several times as long.
    await inTurns(put, { turns: 3 * Math.ceil(KEYS / IN_FLIGHT), inFlight: IN_FLIGHT })
    return { cells: [cellOf('siblings', put)], notes: [], close: () => cluster.close() }
  },
}

export const quorateCp: Peer = {
  name: 'quorate CP',
  start: async () => {
    const cluster = await startCluster({ storage: 'durable' })
    const client = await cluster.client()
    const [led, registers] = [ledOf(client), registersOf(client)]
    for (const filled of [led, registers]) await patiently(() => fill(filled))
    const cells = [cellOf('led', putOf(led)), cellOf('register', getOf(registers))]
    return { cells, notes: [], close: () => cluster.close() }
  },
}

function cellOf(kind: Kind, operation: Operation): PeerCell {
  return { name: OURS[kind], kind, operation }
}
