/**
 * Replication with a leader and failover: a primary that is cut off, another that takes over, and a log that loses no entry and
 * has none of the old primary's late ones. The log is a keyspace with a leader of its own, so one replica orders its entries.
 *
 * Before the second one leads it switches the first one off (STONITH), and what the first one still had under way is refused
 * by its lower generation. Run it: `node main.mjs`
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { QuorateError, startLocalCluster } from 'quorate'

const cluster = await startLocalCluster({ replicas: 3 })
/** @type {string[]} */
const switchedOff = []

/** One database server. */
class Server {
  constructor(/** @type {string} */ id) {
    this.id = id
    this.seat = cluster.node(id).campaign('primary', {
      leaseMs: 1_000,
      onFence: (old) => {
        console.log(`${id} switches off ${old.id}, which led in generation ${old.generation}, before it leads`)
        switchedOff.push(old.id)
      },
    })
    /** @type {import('quorate').ReplicatedMap<string[]>} */
    this.logs = cluster.node(id).map('logs', { mode: 'cp', leader: true })
  }

  /** Appends as the primary of some generation. The generation is the fence: the log refuses it once a later one has written. */
  async append(/** @type {string} */ entry, generation = this.seat.generation) {
    if (generation === undefined) return 'not primary'
    try {
      await this.logs.update('orders', (entries = []) => [...entries, entry], { fence: generation })
      return 'appended'
    } catch (error) {
      if (error instanceof QuorateError) return error.code
      throw error
    }
  }
}

const servers = cluster.ids.map((id) => new Server(id))

/** @type {(candidates: readonly Server[]) => Promise<Server>} */
async function leaderOf(candidates) {
  const elected = () => candidates.map((server) => once(server.seat, 'elected').then(() => server))
  return candidates.find(({ seat }) => seat.isLeader) ?? Promise.race(elected())
}

/** Heals the network, and resolves once this replica reaches all others again. */
function healed(/** @type {string} */ id) {
  const node = cluster.node(id)
  cluster.heal()
  return new Promise((resolve) => {
    node.observe(() => node.members().every(({ state }) => state === 'reachable') && resolve(id))
  })
}

const old = await leaderOf(servers)
const oldGeneration = old.seat.generation
console.log(`${old.id} is primary, generation ${oldGeneration}`)
for (const entry of ['first', 'second']) assert.equal(await old.append(entry), 'appended')

cluster.partition([old.id])
console.log(`${old.id} is cut off`)
const others = servers.filter((server) => server !== old)
const next = await leaderOf(others)
console.log(`${next.id} is primary, generation ${next.seat.generation}`)
assert.equal(old.seat.isLeader, false)
console.log(`a client of ${old.id} is told: ${await old.append('lost?')}`)
const minority = await old.append('lost?', oldGeneration)
console.log(`what ${old.id} still had under way: ${minority}`)
assert.equal(await next.append('third'), 'appended')

await healed(old.id)
const late = await old.append('from the past', oldGeneration)
console.log(`healed; a late write of generation ${oldGeneration}: ${late}`)

const log = await next.logs.get('orders')
console.log(`the log: ${log?.join(', ')}`)
assert.deepEqual(log, ['first', 'second', 'third'])
assert.equal(minority, 'QUORATE_UNAVAILABLE')
assert.equal(late, 'QUORATE_FENCED')
assert.ok(switchedOff.includes(old.id))
await cluster.close()
console.log(
  'checked: one primary at a time, nothing acknowledged was lost, and the old one was switched off and fenced',
)
