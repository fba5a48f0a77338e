/** This store as one among the others: AP keyspaces in memory and on disk, and CP keyspaces on disk. */
import { startCluster } from '../../src/bench/cluster.ts'
import { fill, getOf, lwwOf, putOf, registersOf } from '../cells.ts'
import { ledOf } from '../leader.ts'
import type { Operation } from '../load.ts'
import type { Kind, Peer, PeerCell } from './peer.ts'

/** What its cells are called. */
export const OURS: Readonly<Record<Kind, string>> = {
  put: 'put, W = 2, in memory',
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

export const quorateCp: Peer = {
  name: 'quorate CP',
  start: async () => {
    const cluster = await startCluster({ storage: 'durable' })
    const client = await cluster.client()
    const [led, registers] = [ledOf(client), registersOf(client)]
    for (const filled of [led, registers]) await fill(filled)
    const cells = [cellOf('led', putOf(led)), cellOf('register', getOf(registers))]
    return { cells, notes: [], close: () => cluster.close() }
  },
}

function cellOf(kind: Kind, operation: Operation): PeerCell {
  return { name: OURS[kind], kind, operation }
}
