/**
 * One replica of the benchmark, in a process of its own.
 *
 * It opens a node as an application would, except that it learns its peers' addresses once all of them listen, and that
 * it can be made slow or be cut off: what it sends to a receiver is then held back, or dropped. It makes calls of its own when
 * it is asked to.
 */
import type { Node } from '../../../api/node/node.ts'
import { prepareNode } from '../../../api/node/open-node.ts'
import { TreeMaintenance } from '../../../core/anti-entropy/tree-maintenance.ts'
import { LinkFaults } from '../../../runtime/transport/faults.ts'
import { answerQuestions, reportFailure } from '../../processes/child.ts'
import { heldBytes, heldResources } from './heap.ts'
import { StationHost, type StationQuestion } from './station.ts'

export interface OpenReplica {
  readonly kind: 'open'
  readonly id: string
  readonly peers: readonly string[]
  readonly dataDir: string | undefined
  /** Whether faults can be injected, which costs a check for every frame. */
  readonly faulty: boolean
  /** Whether it keeps no hash tree, to measure the cost of one. */
  readonly bare: boolean
  /** Any free one if left out. */
  readonly port?: number
  /** The interval of anti-entropy sessions. That of a node by default. */
  readonly exchangeMs?: number
  /** That of a node by default. */
  readonly timing?: { readonly heartbeatMs: number; readonly timeoutMs: number }
}

/** Asks for the first of the numbers `from`, `from + stride`, … whose key the replica lacks. It blocks the replica meanwhile. */
interface Holds {
  readonly kind: 'holds'
  readonly keyspace: string
  readonly prefix: string
  readonly from: number
  readonly stride: number
}

export type ReplicaQuestion =
  | OpenReplica
  | { readonly kind: 'dial'; readonly urls: Readonly<Record<string, string>> }
  | { readonly kind: 'slow'; readonly to: string; readonly ms: number }
  | { readonly kind: 'cut'; readonly to: readonly string[] }
  | { readonly kind: 'heal' }
  | { readonly kind: 'memory' }
  | { readonly kind: 'resources' }
  | { readonly kind: 'cpu' }
  | Holds
  | StationQuestion
  | { readonly kind: 'hint-bytes'; readonly owner: string }

const faults = new LinkFaults()
let node: Node | undefined
let station: StationHost | undefined

async function answer(question: ReplicaQuestion): Promise<unknown> {
  switch (question.kind) {
    case 'open': {
      const { id, dataDir, faulty, bare, port = 0, exchangeMs, timing } = question
      if (bare) TreeMaintenance.prototype.note = () => {}
      const peers = Object.fromEntries(question.peers.map((peer) => [peer, '']))
      const core = { ...(dataDir !== undefined && { dataDir }), ...(exchangeMs !== undefined && { exchangeMs }) }
      const options = { id, peers, listen: { port }, onFatal: reportFailure, ...core, ...timing }
      node = await prepareNode(options, faulty ? faults : undefined)
      return node.url
    }
    case 'open-station':
    case 'call':
    case 'visit':
    case 'finish-station':
      station ??= new StationHost(node as Node)
      return station.answer(question)
    case 'dial':
      return node?.dialPeers(question.urls)
    case 'slow':
      return node && faults.delay({ from: node.id, to: question.to, ms: question.ms })
    case 'cut':
      for (const to of question.to) if (node !== undefined) faults.cut({ from: node.id, to })
      return
    case 'heal':
      return faults.clear()
    case 'memory':
      return heldBytes()
    case 'resources':
      return heldResources()
    case 'cpu': {
      const { user, system } = process.cpuUsage()
      return user + system
    }
    case 'holds': {
      const { keyspace, prefix, from, stride } = question
      let end = from
      while ((node?.copy(keyspace, `${prefix}${end}`)?.values.length ?? 0) > 0) end += stride
      return end
    }
    case 'hint-bytes':
      return node?.health().hintBytes?.[question.owner]
  }
}

answerQuestions(
  (question) => answer(question as ReplicaQuestion),
  async () => node?.close(),
)
