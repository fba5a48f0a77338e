// Copies all keys of a running etcd into a map, as they were at one revision. A key with a lease expires when the lease would.
//
//   QUORATE_REPLICAS=ws://10.0.0.1:7101 node etcd.mjs http://127.0.0.1:2379 config
import { migrate, textOrBytes } from './target.mjs'

const PAGE_KEYS = 200
/** As the first key it means the lowest of all, and as the end of a range no end. */
const ZERO = Buffer.of(0)

/**
 * What etcd's gateway answers. It leaves out the fields that are empty or 0.
 *
 * @typedef {{ key: string, value?: string, lease?: string }} Pair
 * @typedef {{ header: { revision: string }, kvs?: Pair[], more?: boolean, TTL?: string }} Answer
 */

await migrate('http://127.0.0.1:2379', async (url, copy) => {
  /**
   * @param {string} path
   * @param {object} body
   */
  async function ask(path, body) {
    const response = await fetch(new URL(`/v3/${path}`, url), { method: 'POST', body: JSON.stringify(body) }).catch(
      (error) => Promise.reject(new Error(`${url} does not answer: ${error.cause?.message ?? error.message}`)),
    )
    if (!response.ok) throw new Error(`etcd answers ${response.status}: ${(await response.text()).trim()}`)
    return /** @type {Answer} */ (await response.json())
  }

  /** @param {Pair} pair */
  async function read({ value = '', lease }) {
    const found = { value: textOrBytes(Buffer.from(value, 'base64')) }
    if (lease === undefined) return found
    // A lease that has ended has the time to live -1.
    const { TTL = '0' } = await ask('lease/timetolive', { ID: lease })
    return { ...found, expiresAtMs: Date.now() + 1_000 * Number(TTL) }
  }

  /** @type {string | undefined} */
  let revision
  for (let [from, hasMore] = [ZERO, true]; hasMore;) {
    const range = { key: from.toString('base64'), range_end: ZERO.toString('base64'), limit: PAGE_KEYS, revision }
    const { header, kvs = [], more = false } = await ask('kv/range', range)
    revision ??= header.revision
    await Promise.all(kvs.map((pair) => copy(Buffer.from(pair.key, 'base64'), () => read(pair))))
    from = Buffer.concat([Buffer.from(kvs.at(-1)?.key ?? '', 'base64'), ZERO])
    hasMore = more
  }
})
