/**
 * The steps that an everyday call takes: round trips, flushes in series, and messages.
 *
 * Three nodes and a client of the real library run in virtual time, so the counts are the same on every machine.
 * test/unit/bench/counts.test.ts holds them to the goals below, and `npm run bench -- --peers` prints them.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { prepareNode } from '../../src/api/node/open-node.ts'
import { connect, type Node, type ReplicatedMap, type Store } from '../../src/index.ts'
import { ByteReader } from '../../src/runtime/codec/bytes.ts'
import { readRequest, type MessageLimits } from '../../src/runtime/codec/message-codec.ts'
import type { Link, Network } from '../../src/runtime/transport/transport.ts'
import { webSockets } from '../../src/runtime/transport/web-sockets.ts'
import { runVirtual, type VirtualWorld } from '../../src/tools/virtual/world.ts'
import { median } from '../harness/statistics.ts'
import { knownKeys, MANY, present, updated, userOf, type User } from './records.ts'

export type Caller = 'client' | 'embedded'
type Unit = 'round trips' | 'flushes in series' | 'messages to a replica'

export interface Count {
  readonly unit: Unit
  readonly call: keyof typeof CALLS
  readonly caller: Caller
  /** The test fails above this. */
  readonly goal: number
}

const GOALS: readonly (readonly [Unit, keyof typeof CALLS, Caller, goal: number])[] = [
  ['round trips', 'set', 'client', 2],
  ['round trips', 'set', 'embedded', 1],
  ['round trips', 'get', 'client', 1],
  ['round trips', 'get at one', 'embedded', 0],
  ['round trips', 'getMany of 100', 'client', 1],
  ['round trips', 'getMany of 100', 'embedded', 1],
  ['round trips', 'CP set by the sole writer', 'client', 1],
  ['round trips', 'CP set by the sole writer', 'embedded', 1],
  ['round trips', 'CP update by the sole writer', 'client', 1],
  ['round trips', 'CP update by the sole writer', 'embedded', 1],
  ['round trips', 'CP set after a busier writer', 'client', 2],
  ['round trips', 'CP set after a busier writer', 'embedded', 2],
  ['flushes in series', 'set', 'embedded', 1],
  ['flushes in series', 'add', 'embedded', 1],
  ['flushes in series', 'CP set by the sole writer', 'client', 1],
  ['flushes in series', 'CP set by the sole writer', 'embedded', 1],
  ['messages to a replica', 'setMany of 100', 'client', 2],
  ['messages to a replica', 'setMany of 100', 'embedded', 2],
]

export const COUNTS: readonly Count[] = GOALS.map(([unit, call, caller, goal]) => ({ unit, call, caller, goal }))

/** The maps of one process. */
interface Maps {
  readonly users: ReplicatedMap<User>
  readonly registers: ReplicatedMap<User>
  readonly visit: () => Promise<unknown>
}

function mapsOf(store: Store): Maps {
  const visits = store.map('visits', { type: 'counter' })
  const registers = store.map<User>('registers', { mode: 'cp' })
  return { users: store.map<User>('users'), registers, visit: () => visits.add(KEY) }
}

interface Steps {
  /** Another node runs it before each call, and it is not counted. */
  readonly before?: (other: Maps) => Promise<unknown>
  readonly call: (own: Maps) => Promise<unknown>
}

const KEY = 'alice'
const USER = userOf(0)
const BATCH = knownKeys(0).map((key) => [key, USER] as const)

const CALLS = {
  set: { call: ({ users }) => users.set(KEY, USER) },
  add: { call: ({ visit }) => visit() },
  get: { before: ({ users }) => users.set(KEY, USER), call: ({ users }) => users.get(KEY).then(present) },
  'get at one': {
    before: ({ users }) => users.set(KEY, USER),
    call: ({ users }) => users.get(KEY, { level: 'one' }).then(present),
  },
  'getMany of 100': {
    before: ({ users }) => users.setMany(BATCH),
    call: async ({ users }) => {
      const { size } = await users.getMany(knownKeys(0))
      if (size !== MANY) throw new Error(`getMany found ${size} of ${MANY} keys`)
    },
  },
  'setMany of 100': { call: ({ users }) => users.setMany(BATCH) },
  'CP set by the sole writer': { call: ({ registers }) => registers.set(KEY, USER) },
  'CP update by the sole writer': { call: ({ registers }) => registers.update(KEY, updated) },
  'CP set after a busier writer': {
    before: async ({ registers }) => {
      await registers.setMany(BATCH.slice(0, 8))
      await registers.set(KEY, USER)
    },
    call: ({ registers }) => registers.set(KEY, USER),
  },
} as const satisfies Readonly<Record<string, Steps>>

const URLS = { a: 'ws://127.0.0.1:7001', b: 'ws://127.0.0.1:7002', c: 'ws://127.0.0.1:7003' } as const
const IDS = ['a', 'b', 'c'] as const
/** The machine of the client, and its id. */
const CLIENT = 'main'
/** The step that is counted takes this long, and all others next to no time. */
const SLOW_MS = 10
const FAST_MS = 0.05
/** Long enough for the third copy of a write, and its answer. */
const REST_MS = 10 * SLOW_MS
/** The first calls open the keyspace and write the keys for the first time. */
const WARM_CALLS = 2
const COUNTED_CALLS = 5
const MESSAGE_LIMITS: MessageLimits = {
  keyBytesMax: 1_024,
  valueBytesMax: 2 ** 20,
  entriesMax: 4_096,
  pageEntriesMax: 1_024,
}

/** The median of five calls, so that neither a heartbeat nor work that is done once in many calls changes it. */
export function measureCount({ unit, call, caller }: Pick<Count, 'unit' | 'call' | 'caller'>): Promise<number> {
  return runVirtual({ seed: 1 }, async (world) => {
    const id = caller === 'client' ? CLIENT : 'a'
    const requests = new RequestCounter(id)
    const hops = new HopCounter(world)
    const nodes = await startNodes(world, { unit, requests })
    const store = caller === 'client' ? await connect({ id, replicas: URLS }) : (nodes[0] as Node)
    const [own, other] = [mapsOf(store), mapsOf(nodes[1] as Node)]
    const steps: Steps = CALLS[call]
    const counts: number[] = []
    for (let turn = 0; turn < WARM_CALLS + COUNTED_CALLS; turn++) {
      await steps.before?.(other)
      await sleep(REST_MS)
      requests.reset()
      hops.reset()
      const startedAtMs = world.elapsedMs
      await steps.call(own)
      if (unit === 'round trips') counts.push(Math.ceil(hops.depthOf(id) / 2))
      if (unit === 'flushes in series') counts.push(Math.round((world.elapsedMs - startedAtMs) / SLOW_MS))
      await sleep(REST_MS)
      if (unit === 'messages to a replica') counts.push(requests.most)
    }
    return median(counts.slice(WARM_CALLS))
  })
}

async function startNodes(
  world: VirtualWorld,
  { unit, requests }: { readonly unit: Unit; readonly requests: RequestCounter },
): Promise<Node[]> {
  const [hopMs, flushMs] = unit === 'flushes in series' ? [FAST_MS, SLOW_MS] : [SLOW_MS, FAST_MS]
  world.network.isTraced = false
  world.network.setLatency({ minMs: hopMs, maxMs: hopMs })
  const nodes = await Promise.all(
    IDS.map((id) => {
      const { [id]: url, ...peers } = URLS
      const machine = world.machine(id)
      machine.disk.flushMs = flushMs
      const options = { id, peers, listen: { port: Number(new URL(url).port) }, dataDir: 'data' }
      return machine.run(() => prepareNode(options, undefined, requests.networkOf(id)))
    }),
  )
  for (const node of nodes) world.machine(node.id).run(() => node.dialPeers(URLS))
  await sleep(2_000)
  return nodes
}

/**
 * The longest chain of segments that has reached each machine, as a Lamport clock counts it. Unlike elapsed time, it leaves out
 * a proposer's back-off.
 */
class HopCounter {
  #depths = new Map<string, number>()

  constructor({ network }: VirtualWorld) {
    const send = network.send.bind(network)
    network.send = (pipe, bytes, deliver) => {
      const { from, to } = pipe.direction
      // A segment that is under way at a reset counts in the map that the reset discards.
      const depths = this.#depths
      const depth = this.depthOf(from) + 1
      send(pipe, bytes, () => {
        depths.set(to, Math.max(depth, depths.get(to) ?? 0))
        deliver()
      })
    }
  }

  depthOf(machine: string): number {
    return this.#depths.get(machine) ?? 0
  }

  reset(): void {
    this.#depths = new Map()
  }
}

/** Decodes the frames that each replica receives from one sender, and counts the requests in them, apart from pings. */
class RequestCounter {
  readonly #sender: string
  readonly #counts = new Map<string, number>()

  constructor(sender: string) {
    this.#sender = sender
  }

  /** The count of the replica that received most. */
  get most(): number {
    return Math.max(0, ...this.#counts.values())
  }

  reset(): void {
    this.#counts.clear()
  }

  networkOf(replica: string): Network {
    const listen: Network['listen'] = ({ handlers, ...options }) => {
      const frame = (link: Link, bytes: Uint8Array): void => {
        if (link.remote.id === this.#sender) this.#count(replica, bytes)
        handlers.frame(link, bytes)
      }
      const [up, down] = [handlers.up.bind(handlers), handlers.down.bind(handlers)]
      return webSockets.listen({ ...options, handlers: { up, down, frame } })
    }
    return { ...webSockets, listen }
  }

  #count(replica: string, frame: Uint8Array): void {
    const reader = new ByteReader(frame)
    // The head of the frame: its version and the epoch.
    reader.uint8()
    reader.whole()
    while (!reader.done) {
      if (readRequest(reader, MESSAGE_LIMITS).kind === 'ping') continue
      this.#counts.set(replica, (this.#counts.get(replica) ?? 0) + 1)
    }
  }
}
