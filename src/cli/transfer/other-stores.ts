/** Recognizes dumps of other stores that would be misread as plain entries, and says how to get their values and expiry. */
import { faultAt } from '../../runtime/system/text-file.ts'

type Fields = Readonly<Record<string, unknown>>

const REDIS_TYPES: ReadonlySet<unknown> = new Set(['string', 'list', 'set', 'zset', 'hash', 'stream', 'json'])
const LIFETIMES = ['ttl', 'ttlMs', 'TTL', 'expireat', 'expiration', 'expires']

export const FROM_REDIS = 'load it into a Redis, and copy its keys with examples/migrate/redis.mjs'
export const FROM_ETCD = 'copy the keys of the running etcd with examples/migrate/etcd.mjs'
const AS_ETCD = `import the unchanged output of etcdctl get --prefix "" -w json, or ${FROM_ETCD}`

/** Throws for a text that begins like a dump. */
export function refuseDump(head: string): void {
  const dump = dumpBeginningWith(head)
  if (dump !== undefined) throw faultAt(1, `this looks like ${dump}`)
}

function dumpBeginningWith(head: string): string | undefined {
  if (/^\*\d+\r?\n\$\d+\r?\n|^(?:SELECT \d+\r?\n)?(?:SET|HSET|SADD|RPUSH|ZADD) [^,;\t|\s]+ /.test(head))
    return `commands of Redis: ${FROM_REDIS}`
  if (/^\{\s*"action"\s*:\s*"get"\s*,\s*"node"/.test(head))
    return 'an answer of version 2 of etcd: convert each node to a line such as {"key":"a","value":"x","expiresAt":"2030-01-31T12:00:00Z"}'
  if (/^\/[^\s,;|]*\r?\n|^"ClusterID" : /.test(head)) return `the text output of etcdctl: ${AS_ETCD}`
  return undefined
}

/** What an object is that wraps a value and its expiry, with the advice; `undefined` for any other. */
export function wrapperIn(fields: Fields): string | undefined {
  if ('create_revision' in fields && 'mod_revision' in fields) return `an entry of etcd, in base64: ${AS_ETCD}`
  if (!('value' in fields)) return undefined
  const lifetime = LIFETIMES.find((name) => name in fields)
  if (REDIS_TYPES.has(fields['type']) && (lifetime !== undefined || 'db' in fields))
    return `an entry of a dump of Redis: ${FROM_REDIS}`
  return (
    lifetime &&
    `a value with "${lifetime}", which is not read as its expiry: replace it by "expiresAt", such as "2030-01-31T12:00:00Z"`
  )
}

/** Whether the object is what a dump of Redis has under each key. */
export function isRedisValue(value: unknown): boolean {
  return (
    typeof value === 'object' && value !== null && 'value' in value && 'type' in value && REDIS_TYPES.has(value.type)
  )
}
