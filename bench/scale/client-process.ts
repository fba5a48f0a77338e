/**
 * Clients of the benchmark in a process of their own, so that a crowd of them does not wait for one event loop.
 *
 * Each worker sets and gets keys of a default map in turn. It makes its next call as soon as the last one has ended, also after
 * an error: a loop without back-off is the worst load that an application can cause.
 */
import { Agent, get } from 'node:http'
import { connect, QuorateError, type Client, type ReplicatedMap } from '../../src/index.ts'
import { answerQuestions } from '../../src/tools/processes/child.ts'
import { seesAll } from '../../src/tools/bench/harness/cluster.ts'
import { heldBytes } from '../../src/tools/bench/harness/heap.ts'
import { keyAt, KEYS } from '../harness/cells.ts'
import { countdown, patiently } from '../harness/load.ts'
import { userOf, type User } from '../peers/records.ts'

export type ClientQuestion =
  | { readonly kind: 'connect'; readonly urls: Readonly<Record<string, string>>; readonly clients: number }
  | { readonly kind: 'load'; readonly inFlight: number; readonly warmMs: number; readonly forMs: number }
  | HttpGets
  | { readonly kind: 'memory' }

/** So many requests for one page. */
interface HttpGets {
  readonly kind: 'http'
  readonly port: number
  readonly path: string
  readonly count: number
  readonly inFlight: number
}

/** The outcomes of the calls of a load. */
export interface Ended {
  /** Calls that succeeded. */
  readonly perSecond: number
  /** By code of the error. */
  readonly failed: Readonly<Record<string, number>>
  /** The number of times that the failure detector suspected a replica. */
  readonly givenUp: number
}

/** About 1 kB. */
const LARGE: User = { ...userOf(0), note: 'x'.repeat(950) }

const clients: Client[] = []
let filled: Promise<ReplicatedMap<User>> | undefined

/** Each process has a map of its own and takes its keys in turn, so more calls in flight do not mean more conflicts. */
async function fill(client: Client): Promise<ReplicatedMap<User>> {
  const users = client.map<User>(`users-${client.id}`)
  await countdown((index) => patiently(() => users.set(keyAt(index), LARGE)), { count: KEYS, inFlight: 128 })
  return users
}

async function load({ inFlight, warmMs, forMs }: Extract<ClientQuestion, { kind: 'load' }>): Promise<Ended> {
  const [client] = clients
  if (client === undefined) throw new Error('connect first')
  const users = await (filled ??= fill(client))
  const run = { sets: 0, gets: KEYS / 2, isOver: false, isCounted: false, answered: 0, givenUp: 0 }
  const failed: Record<string, number> = {}
  const unobserve = client.observe((event) => {
    if (run.isCounted && event.kind === 'reachability' && event.state === 'unreachable') run.givenUp++
  })
  const work = async (worker: number): Promise<void> => {
    for (let turn = 0; !run.isOver; turn++) {
      try {
        await ((worker + turn) % 2 === 0 ? users.set(keyAt(run.sets++), LARGE) : users.get(keyAt(run.gets++)))
        if (run.isCounted) run.answered++
      } catch (error) {
        const code = error instanceof QuorateError ? error.code : String(error)
        if (run.isCounted) failed[code] = (failed[code] ?? 0) + 1
      }
    }
  }
  const workers = Array.from({ length: inFlight }, (_, worker) => work(worker))
  await new Promise((resolve) => setTimeout(resolve, warmMs))
  run.isCounted = true
  const countedFrom = performance.now()
  await new Promise((resolve) => setTimeout(resolve, forMs))
  // Under overload a timer can be seconds late.
  const perSecond = (1_000 * run.answered) / (performance.now() - countedFrom)
  run.isCounted = false
  run.isOver = true
  await Promise.all(workers)
  unobserve()
  return { perSecond, failed, givenUp: run.givenUp }
}

/** Over connections that stay open. */
async function getOften({ port, path, count, inFlight }: HttpGets): Promise<void> {
  const agent = new Agent({ keepAlive: true, maxSockets: inFlight })
  const once = (): Promise<void> => {
    return new Promise((resolve, reject) => {
      get({ host: '127.0.0.1', port, path, agent }, (response) => response.resume().on('end', resolve)).on(
        'error',
        reject,
      )
    })
  }
  await countdown(once, { count, inFlight })
  agent.destroy()
}

async function answer(question: ClientQuestion): Promise<unknown> {
  if (question.kind === 'load') return load(question)
  if (question.kind === 'http') return getOften(question)
  if (question.kind === 'memory') return heldBytes()
  const startedAt = performance.now()
  const opened = await Promise.all(Array.from({ length: question.clients }, () => connect({ replicas: question.urls })))
  clients.push(...opened)
  await Promise.all(opened.map((one) => seesAll(one)))
  return performance.now() - startedAt
}

answerQuestions(
  (question) => answer(question as ClientQuestion),
  async () => {
    await Promise.all(clients.map((client) => client.close()))
  },
)
