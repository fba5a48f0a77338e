/**
 * A configuration service: one linearizable record with a version, read from any replica, even from one that is behind.
 *
 * The version is the revision of the register, which never falls. An agent that applies a configuration remembers its version
 * and refuses an older one. A publisher names the version that it changes, and is refused if that is no longer the latest.
 * Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { QuorateError, startLocalCluster } from 'quorate'

const cluster = await startLocalCluster({ replicas: 3 })
/** @type {(id: string) => import('quorate').ReplicatedMap<{ rateLimit: number }>} */
const configAt = (id) => cluster.node(id).map('config', { mode: 'cp' })

/** A process that follows the configuration. */
const agent = {
  version: 0,
  rateLimit: 0,

  /**
   * At `stale` the replica answers without asking the others: quick, on every side of a partition, and maybe old.
   * @param {string} replica
   * @param {'stale' | 'linearizable'} level
   */
  async load(replica, level) {
    const { value, revision = 0 } = await configAt(replica).details('gateway', { level })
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
    await configAt(id).set('gateway', { rateLimit }, { ifRevision })
    return 'accepted'
  } catch (error) {
    if (error instanceof QuorateError) return error.code
    throw error
  }
}

console.log('version 1 is published:', await publish('a', 100, 0))
console.log('an agent starts at c:', await agent.load('c', 'linearizable'))

cluster.partition(['a', 'b'], ['c'])
const second = await publish('a', 50, 1)
console.log('c is cut off; version 2 is published on the other side:', second)
console.log('the agent asks a:', await agent.load('a', 'stale'))
const behind = await agent.load('c', 'stale')
console.log('the agent asks c, which has not heard of it:', behind)

const stale = await publish('b', 500, 1)
console.log('a publisher that still knows version 1:', stale)
const alone = await publish('c', 500, 1)
console.log('a publisher on the side of c:', alone)

assert.equal(second, 'accepted')
assert.match(behind, /^refused version [01], has 2$/)
assert.equal(stale, 'QUORATE_CONDITION_FAILED')
assert.equal(alone, 'QUORATE_UNAVAILABLE')
assert.deepEqual([agent.version, agent.rateLimit], [2, 50])
await cluster.close()
console.log('checked: versions never went back, and no stale publisher got through')
