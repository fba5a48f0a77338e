/**
 * The floor: the least that three replicas in memory can do over `ws` and msgpackr. A key has a version, W = R = 2, and the calls of
 * one turn share a frame. There are no timeouts, siblings, repairs, checksums, hash trees or members, and only one process writes.
 */
import { once } from 'node:events'
import { Packr } from 'msgpackr'
import { WebSocket, WebSocketServer } from 'ws'
import type { Call, Calls } from './calls.ts'
import { knownKey, knownKeys, present, userOf } from './records.ts'

/** With versions and values it is a write. The response has the replica's versions for a read, and none for a write. */
type Request = readonly [keys: readonly string[], versions?: readonly number[], values?: readonly Uint8Array[]]
type Link = (frame: Uint8Array) => Promise<readonly number[]>

const BATCH_MAX = 256
const codec = new Packr({ useRecords: false, copyBuffers: true })
const records = new Map<string, { version: number; value: Uint8Array }>()

function serve([keys, versions, values]: Request): readonly number[] {
  if (versions === undefined || values === undefined) return keys.map((key) => records.get(key)?.version ?? 0)
  keys.forEach((key, at) => {
    const version = versions[at] as number
    const value = values[at] as Uint8Array
    const record = records.get(key)
    if (record === undefined) records.set(key, { version, value })
    else if (version > record.version) {
      record.version = version
      record.value = value
    }
  })
  return []
}

/** Makes this process a replica that calls nothing. */
export async function floorReplica(port: number): Promise<Calls> {
  const server = new WebSocketServer({ host: '127.0.0.1', port })
  server.on('connection', (socket) => {
    socket.on('message', (frame: Buffer) => socket.send(codec.pack(serve(codec.unpack(frame) as Request))))
  })
  await once(server, 'listening')
  return {}
}

/** Responses come in the order of their requests. */
async function linkTo(port: number): Promise<Link> {
  const socket = new WebSocket(`ws://127.0.0.1:${port}`, { perMessageDeflate: false, generateMask: () => {} })
  const waiting: ((versions: readonly number[]) => void)[] = []
  socket.on('message', (frame: Buffer) => waiting.shift()?.(codec.unpack(frame) as number[]))
  await once(socket, 'open')
  return (frame) => {
    socket.send(frame)
    return new Promise((resolve) => waiting.push(resolve))
  }
}

/** Joins the single calls of one turn into a call of `many`. */
function batching<Item>(
  many: (items: readonly Item[]) => Promise<readonly unknown[]>,
): (item: Item) => Promise<unknown> {
  let items: Item[] = []
  let callers: ((result: unknown) => void)[] = []
  const flush = (): void => {
    const waiting = callers
    if (items.length > 0) void many(items).then((results) => waiting.forEach((resolve, at) => resolve(results[at])))
    items = []
    callers = []
  }
  return (item) =>
    new Promise((resolve) => {
      callers.push(resolve)
      if (items.push(item) === 1) setImmediate(flush)
      else if (items.length === BATCH_MAX) flush()
    })
}

/** Makes this process the replica that calls. The others listen at these ports. */
export async function floorCalls(ports: readonly number[]): Promise<Calls> {
  const links = await Promise.all(ports.map(linkTo))
  const setMany = (entries: readonly (readonly [string, unknown])[]): Promise<readonly number[]> => {
    const keys = entries.map((entry) => entry[0])
    const request: Request = [
      keys,
      serve([keys]).map((version) => version + 1),
      entries.map((entry) => codec.pack(entry[1])),
    ]
    const frame = codec.pack(request)
    serve(request)
    return Promise.race(links.map((link) => link(frame)))
  }
  const getMany = async (keys: readonly string[]): Promise<readonly unknown[]> => {
    const versions = await (links[0] as Link)(codec.pack([keys]))
    return keys.map((key, at): unknown => {
      const { version, value } = present(records.get(key))
      if (version < (versions[at] as number)) throw new Error('another process has written')
      return codec.unpack(value)
    })
  }
  const [set, get] = [batching(setMany), batching(getMany)]
  const prepare: Call['run'] & Call['prepare'] = (index: number) => set([knownKey(index), userOf(index)])
  return {
    set: () => ({ prepare, run: prepare }),
    get: () => ({ prepare, run: (index) => get(knownKey(index)).then(present) }),
    'set-many': () => ({ prepare, run: (index) => setMany(knownKeys(index).map((key) => [key, userOf(index)])) }),
    'get-many': () => ({ prepare, run: (index) => getMany(knownKeys(index)) }),
  }
}
