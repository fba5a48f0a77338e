/**
 * One store with its servers and its client, in a process of its own: what one client leaves to the garbage collector does
 * not slow down another.
 */
import { answerQuestions } from '../../src/tools/bench/harness/child.ts'
import { IN_FLIGHT } from '../harness/cells.ts'
import { oneByOne, throughput } from '../harness/load.ts'
import { etcd } from './etcd.ts'
import { nats } from './nats.ts'
import type { Peer, PeerCell, RunningPeer } from './peer.ts'
import { quorate, quorateCp, quorateSiblings } from './quorate.ts'
import { redis } from './redis.ts'
import { zookeeper } from './zookeeper.ts'

const STORES: readonly Peer[] = [quorate, quorateSiblings, quorateCp, redis, nats, etcd, zookeeper]

export type StoreQuestion =
  | { readonly kind: 'start'; readonly name: string }
  /** Calls per second with many in flight. */
  | { readonly kind: 'many'; readonly cell: string; readonly warmMs: number; readonly forMs: number }
  /** The median of one call after the other, in µs. */
  | { readonly kind: 'alone'; readonly cell: string; readonly forMs: number }

/** What a store has to be measured; nothing if it is not installed. */
export type StartedStore =
  | { readonly cells: readonly Omit<PeerCell, 'operation'>[]; readonly notes: readonly string[] }
  | undefined

let running: RunningPeer | undefined

async function start(name: string): Promise<StartedStore> {
  running = await STORES.find((store) => store.name === name)?.start()
  const cells = running?.cells.map(({ operation: _operation, ...cell }) => cell)
  return running && cells && { cells, notes: running.notes }
}

async function answer(question: StoreQuestion): Promise<unknown> {
  if (question.kind === 'start') return start(question.name)
  const cell = running?.cells.find(({ name }) => name === question.cell)
  if (cell === undefined) throw new Error(`there is no ${question.cell}`)
  if (question.kind === 'alone') return (await oneByOne(cell.operation, question)).p50Us
  return (await throughput(cell.operation, { ...question, inFlight: IN_FLIGHT })).perSecond
}

answerQuestions(
  (question) => answer(question as StoreQuestion),
  async () => running?.close(),
)
