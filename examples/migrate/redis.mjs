// Copies one database of a running Redis into a map, with the expiry of each key. It needs `npm install ioredis`.
//
//   QUORATE_REPLICAS=ws://10.0.0.1:7101 node redis.mjs redis://127.0.0.1:6379/0 cache
import { isUtf8 } from 'node:buffer'
import { Redis } from 'ioredis'
import { migrate, textOrBytes } from './target.mjs'

/** @param {Buffer[]} flat */
const pairsOf = (flat) => flat.flatMap((first, at) => (at % 2 === 0 ? [{ first, second: flat[at + 1] ?? first }] : []))

/** @param {Buffer[]} flat */
function objectOf(flat) {
  const pairs = pairsOf(flat)
  if (!pairs.every(({ first }) => isUtf8(first))) throw new Error('the name of a field is not UTF-8')
  return Object.fromEntries(pairs.map(({ first, second }) => [first.toString(), textOrBytes(second)]))
}

/** @param {Buffer[]} flat */
function scoresOf(flat) {
  return pairsOf(flat).map(({ first, second }) => {
    return { value: textOrBytes(first), score: Number(second.toString().replace('inf', 'Infinity')) }
  })
}

/**
 * By type: the command that reads a key, its further arguments, and the value for its answer.
 *
 * @type {Record<string, [string, string[], (answer: never) => unknown]>}
 */
const READERS = {
  string: ['GET', [], textOrBytes],
  hash: ['HGETALL', [], objectOf],
  list: ['LRANGE', ['0', '-1'], (/** @type {Buffer[]} */ items) => items.map(textOrBytes)],
  set: ['SMEMBERS', [], (/** @type {Buffer[]} */ members) => members.map(textOrBytes)],
  zset: ['ZRANGE', ['0', '-1', 'WITHSCORES'], scoresOf],
}

await migrate('redis://127.0.0.1:6379/0', async (url, copy) => {
  // Version 2 of the protocol answers with flat lists.
  const redis = new Redis(url, { lazyConnect: true, retryStrategy: null, protocol: 2 })
  const connected = new Promise((resolve, reject) => redis.once('ready', resolve).on('error', reject))
  redis.connect().catch(() => {})

  /** @param {Buffer} key */
  async function read(key) {
    const type = await redis.type(key)
    if (type === 'none') return undefined
    const [command, words, valueOf] = READERS[type] ?? []
    if (command === undefined || words === undefined || valueOf === undefined)
      throw new Error(`quorate has no value for the type ${type}`)
    const answer = await redis.callBuffer(command, key, ...words)
    const ttlMs = await redis.pttl(key)
    if (answer === null || ttlMs === -2) return undefined
    const value = valueOf(/** @type {never} */ (answer))
    if (type === 'hash') await refuseExpiringFields(key, Object.keys(Object(value)))
    return { value, expiresAtMs: ttlMs < 0 ? undefined : Date.now() + ttlMs }
  }

  /**
   * From Redis 7.4 on, a field can have an expiry of its own.
   *
   * @param {Buffer} key
   * @param {string[]} fields
   */
  async function refuseExpiringFields(key, fields) {
    const ttls = await redis.call('HPTTL', [key, 'FIELDS', fields.length, ...fields]).catch((error) => {
      if (!/unknown command/i.test(String(error))) throw error
      return []
    })
    if (/** @type {number[]} */ (ttls).some((ttlMs) => ttlMs >= 0)) throw new Error('single fields of it expire')
  }

  try {
    await connected
    if (/cluster_enabled:1/.test(await redis.info('cluster')))
      console.error('This is one node of a Redis Cluster: run the program once for each primary.')
    for await (const keys of redis.scanBufferStream({ count: 200 }))
      await Promise.all(/** @type {Buffer[]} */ (keys).map((key) => copy(key, () => read(key))))
  } finally {
    redis.disconnect()
  }
})
