/**
 * A configuration service: one linearizable record with a version, read from any replica, even from one that is behind.
 *
 * The version is the revision of the register, which never falls. An agent that applies a configuration remembers its version
 * and refuses an older one. A publisher names the version that it changes, and is refused if that is no longer the latest.
 * Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { QuorateError, startLocalCluster } from 'quorate'

const cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 200 })
/** @type {(id: string) => import('quorate').CpKeyspace<{ rateLimit: number }>} */
const configAt = (id) => cluster.node(id).keyspace('config', { mode: 'cp', n: 3 })

/** What the replica has, without asking the others: quick, possible on every side of a partition, and maybe old. */
const look = (/** @type {string} */ id) => configAt(id).get('gateway', { level: 'stale' })

/** A process that follows the configuration. */
const agent = {
  version: 0,
  rateLimit: 0,

  async poll(/** @type {string} */ replica) {
    const { value, revision } = await look(replica)
    if (value === undefined || revision < this.version) return `refused version ${revision}, has ${this.version}`
    this.version = revision
    this.rateLimit = value.rateLimit
    return `version ${revision}, ${value.rateLimit} requests a second`
  },
}

/**
 * Gives the error's code where it is refused.
 * @param {string} id
 * @param {number} rateLimit
 * @param {number} ifRevision
 */
async function publish(id, rateLimit, ifRevision) {
  try {
    return `version ${(await configAt(id).put('gateway', { rateLimit }, { ifRevision })).revision}`
  } catch (error) {
    if (error instanceof QuorateError) return error.code
    throw error
  }
}

console.log('published:', await publish('a', 100, 0))
while (!(await look('c')).found) await sleep(20)
console.log('an agent polls c:', await agent.poll('c'))

cluster.partition(['a', 'b'], ['c'])
const second = await publish('a', 50, 1)
console.log('c is cut off; published on the other side:', second)
console.log('the agent polls a:', await agent.poll('a'))
const behind = await agent.poll('c')
console.log('the agent polls c, which has not heard of it:', behind)

const stale = await publish('b', 500, 1)
console.log('a publisher that still knows version 1:', stale)
const alone = await publish('c', 500, 1)
console.log('a publisher on the side of c:', alone)

cluster.heal()
while ((await look('c')).revision < 2) await sleep(20)
console.log('healed; the agent polls c:', await agent.poll('c'))

assert.equal(second, 'version 2')
assert.equal(behind, 'refused version 1, has 2')
assert.equal(stale, 'QUORATE_CONDITION_FAILED')
assert.equal(alone, 'QUORATE_UNAVAILABLE')
assert.deepEqual([agent.version, agent.rateLimit], [2, 50])
await cluster.close()
console.log('checked: versions never went back, and no stale publisher got through')
