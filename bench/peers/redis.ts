/**
 * Redis: a primary and two replicas, called through ioredis with automatic pipelining.
 *
 * The writes of one turn share one `WAIT 1`, so two of three servers have them, as with W = 2. Reads ask the primary alone,
 * which is less than R = 2. An update is a `GET` and a compare-and-set script.
 */
import { mkdir } from 'node:fs/promises'
import path from 'node:path'
import { Redis } from 'ioredis'
import type { Call, Calls } from './calls.ts'
import { knownKey, knownKeys, newKey, present, updated, userOf, type User } from './records.ts'
import { freePorts, Server } from './server.ts'

const SERVERS = 3
const WAIT_MS = 5_000
const SWAP = "if redis.call('get',KEYS[1])==ARGV[1] then redis.call('set',KEYS[1],ARGV[2]) return 1 end return 0"

export interface RedisServers {
  readonly servers: readonly Server[]
  /** The port of the primary. */
  readonly port: number
}

/** On disk, all three servers have `appendfsync always`. Resolves when both replicas follow the primary. */
export async function startRedis(options: {
  readonly program: string
  readonly directory: string
  readonly isDurable: boolean
}): Promise<RedisServers> {
  const { program, directory, isDurable } = options
  const ports = await freePorts(SERVERS)
  const [port] = ports as [number]
  const servers: Server[] = []
  for (const own of ports) {
    const cwd = path.join(directory, String(own))
    await mkdir(cwd)
    const settings = Object.entries({
      port: String(own),
      bind: '127.0.0.1',
      save: '',
      appendonly: isDurable ? 'yes' : 'no',
      appendfsync: 'always',
      'repl-diskless-sync-delay': '0',
    }).flatMap(([name, value]) => [`--${name}`, value])
    const follows = own === port ? [] : ['--replicaof', '127.0.0.1', String(port)]
    servers.push(new Server(program, [...settings, ...follows], { name: 'redis-server', cwd }))
  }
  await servers[0]?.until(async () => {
    const redis = await connected(port)
    try {
      await redis.set('ready', 1)
      const copies = await redis.wait(SERVERS - 1, 100)
      if (copies < SERVERS - 1) throw new Error(`${copies} of ${SERVERS - 1} replicas follow`)
    } finally {
      redis.disconnect()
    }
  })
  return { servers, port }
}

async function connected(port: number): Promise<Redis> {
  const options = { enableAutoPipelining: true, lazyConnect: true, retryStrategy: () => null }
  const redis = new Redis({ host: '127.0.0.1', port, ...options })
  // The calls report what fails.
  redis.on('error', () => {})
  await redis.connect()
  return redis
}

export async function redisCalls(port: number): Promise<Calls> {
  const redis = await connected(port)
  const swap = String(await redis.script('LOAD', SWAP))
  const replicated = replicating(redis)
  const text = (index: number): string => JSON.stringify(userOf(index))
  const parsed = (found: string | null): User => JSON.parse(present(found)) as User
  const set = (index: number) => replicated(() => redis.set(knownKey(index), text(index)))
  const known = (run: Call['run']) => (): Call => ({ run, prepare: set })
  return {
    set: known(set),
    'set-new': known((index) => replicated(() => redis.set(newKey(index), text(index)))),
    'set-unreplicated': known((index) => redis.set(knownKey(index), text(index))),
    get: known((index) => redis.get(knownKey(index)).then(parsed)),
    update: known(async (index) => {
      const key = knownKey(index)
      for (;;) {
        const before = present(await redis.get(key))
        const after = JSON.stringify(updated(parsed(before)))
        if ((await replicated(() => redis.evalsha(swap, 1, key, before, after))) === 1) return
      }
    }),
    add: () => ({ run: (index) => replicated(() => redis.incrby(`n-${knownKey(index)}`, 1)) }),
    'get-many': known((index) => redis.mget(knownKeys(index)).then((found) => found.map(parsed))),
    'set-many': known((index) => replicated(() => redis.mset(knownKeys(index).flatMap((key) => [key, text(index)])))),
  }
}

/** Runs a write, and resolves when one replica has it too. */
function replicating(redis: Redis): <Answer>(write: () => Promise<Answer>) => Promise<Answer> {
  let waiting: Promise<void> | undefined
  const wait = (resolve: () => void, reject: (error: unknown) => void): void => {
    setImmediate(() => {
      waiting = undefined
      redis.wait(1, WAIT_MS).then((copies) => (copies > 0 ? resolve() : reject(new Error('not replicated'))), reject)
    })
  }
  return (write) => {
    // The WAIT is scheduled before the first write of the turn, so it joins that pipeline just before it leaves.
    const copied = (waiting ??= new Promise(wait))
    return write().then((answer) => copied.then(() => answer))
  }
}
