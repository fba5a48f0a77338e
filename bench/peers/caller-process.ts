/**
 * A process that makes calls on one store, or is one of quorate's nodes. The garbage of one caller does not slow down another.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import type * as Quorate from '../../src/index.ts'
import { answerQuestions } from '../../src/tools/processes/child.ts'
import { countdown, paced, patiently } from '../harness/load.ts'
import type { Call, CallName, Calls } from './calls.ts'
import { etcdCalls } from './etcd.ts'
import { quorateCalls } from './quorate.ts'
import { KEYS } from './records.ts'

/** `library` is the URL of a build's `index.js`. */
export type Open =
  | { readonly kind: 'node'; readonly library: string; readonly options: Quorate.NodeOptions }
  | { readonly kind: 'client'; readonly library: string; readonly options: Quorate.ClientOptions }
  | { readonly kind: 'open'; readonly library: string; readonly options: Quorate.OpenOptions }
  | { readonly kind: 'redis' | 'etcd' | 'floor replica'; readonly port: number }
  | { readonly kind: 'floor'; readonly ports: readonly number[] }
  | { readonly kind: 'level'; readonly directory: string }

/** A closed loop: each of `inFlight` workers begins calls until `forMs` have passed and `callsMin` have begun. */
export interface Load {
  readonly kind: 'load'
  readonly call: CallName
  readonly inFlight: number
  readonly forMs: number
  readonly callsMin: number
}

/** An open loop of gets and sets in turn. The answer is their `Latencies`. */
export interface PacedLoad {
  readonly kind: 'paced'
  readonly perSecond: number
  readonly forMs: number
}

export interface Loaded {
  readonly calls: number
  readonly tookMs: number
}

/** A loop of calls that end at once would starve the heartbeats of its node. */
const CALLS_A_TURN_MAX = 8_192
const POLL_MS = 10
const ERRORS_ONLY: Quorate.Logger = {
  info: () => {},
  warn: () => {},
  error: (line) => void process.stderr.write(`${line}\n`),
}

let store: Quorate.Store | undefined
let calls: Calls = {}
const prepared = new Map<CallName, Call & { next: number }>()

/** A caller loads only its own store. */
async function openOther(question: Exclude<Open, { library: string }>): Promise<Calls> {
  if (question.kind === 'level') return (await import('./level.ts')).levelCalls(question.directory)
  if (question.kind === 'floor') return (await import('./floor.ts')).floorCalls(question.ports)
  if (question.kind === 'floor replica') return (await import('./floor.ts')).floorReplica(question.port)
  return (question.kind === 'etcd' ? etcdCalls : (await import('./redis.ts')).redisCalls)(question.port)
}

async function open(question: Open): Promise<Calls> {
  if (!('library' in question)) return openOther(question)
  const quorate = (await import(question.library)) as typeof Quorate
  if (question.kind === 'open') store = await quorate.open({ ...question.options, logger: ERRORS_ONLY })
  else store = await (question.kind === 'node' ? quorate.openNode(question.options) : quorate.connect(question.options))
  while (!Object.values(store.status().replicas).every(({ state }) => state === 'reachable')) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS))
  }
  return quorateCalls(store)
}

async function prepare(name: CallName): Promise<Call & { next: number }> {
  const call = calls[name]?.()
  if (call === undefined) throw new Error(`this store has no call ${name}`)
  const write = call.prepare
  if (write !== undefined) await countdown((index) => patiently(() => write(index)), { count: KEYS, inFlight: 128 })
  const state = { ...call, next: 0 }
  prepared.set(name, state)
  return state
}

async function load({ call: name, inFlight, forMs, callsMin }: Load): Promise<Loaded> {
  const call = prepared.get(name) ?? (await prepare(name))
  const first = call.next
  const startedAt = performance.now()
  let pause: Promise<undefined> | undefined
  const work = async (worker: number): Promise<void> => {
    while (call.next - first < callsMin || performance.now() - startedAt < forMs) {
      const index = call.next++
      if (index % CALLS_A_TURN_MAX === 0) pause = nextTurn().then(() => (pause = undefined))
      await call.run(index, worker)
      if (pause !== undefined) await pause
    }
  }
  await Promise.all(Array.from({ length: inFlight }, (_, worker) => work(worker)))
  return { calls: call.next - first, tookMs: performance.now() - startedAt }
}

async function pacedLoad(pace: PacedLoad): Promise<unknown> {
  const get = prepared.get('get') ?? (await prepare('get'))
  const set = prepared.get('set-new') ?? (await prepare('set-new'))
  return paced((worker, turn) => (turn % 2 === 0 ? get.run(get.next++, worker) : set.run(set.next++, worker)), pace)
}

answerQuestions(
  async (asked) => {
    const question = asked as Open | Load | PacedLoad
    if (question.kind === 'load') return load(question)
    if (question.kind === 'paced') return pacedLoad(question)
    calls = await open(question)
    return undefined
  },
  async () => store?.close(),
)
