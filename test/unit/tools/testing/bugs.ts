/** Ten small services with one classic bug each, and their mended twins. They measure what `explore` finds. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import type { QuorateError } from '../../../../src/index.ts'
import type { SimulatedNode, Simulation } from '../../../../src/tools/testing/index.ts'

type Service = (simulation: Simulation, isMended: boolean) => Promise<void>

const CP = { mode: 'cp' } as const

/** Runs the work in every node's process under faults, and returns the results of those that succeed. */
export async function everywhere<T>(
  { nodes, faults }: Simulation,
  work: (node: SimulatedNode) => Promise<T>,
): Promise<T[]> {
  const ends = await faults.during(() => Promise.allSettled(nodes.map((node) => node.run(() => work(node)))))
  return ends.flatMap((end) => (end.status === 'fulfilled' ? [end.value] : []))
}

/** Each holder of a lock counts up. `fence`: which of its calls carry the token. */
async function countUnderLock(simulation: Simulation, fence: 'none' | 'write' | 'both'): Promise<void> {
  const issued: number[] = []
  await everywhere(simulation, (node) =>
    node.withLock('invoices', async ({ token }) => {
      const numbers = node.map<number>('numbers', CP)
      const last = await (fence === 'both'
        ? numbers.update('invoice', (n = 0) => n, { fence: token })
        : numbers.get('invoice'))
      await sleep(50)
      await numbers.set('invoice', (last ?? 0) + 1, fence === 'none' ? {} : { fence: token })
      issued.push((last ?? 0) + 1)
    }),
  )
  assert.equal(new Set(issued).size, issued.length)
}

export const BUGS: Readonly<Record<string, Service>> = {
  'a claim by a weak update': async (simulation, isMended) => {
    const claims = await everywhere(simulation, async (node) => {
      const seats = node.map<string>('seats', isMended ? {} : { r: 1, w: 1 })
      return (await seats.update('1a', (owner) => owner ?? node.id)) === node.id
    })
    assert.ok(claims.filter(Boolean).length <= 1)
  },

  'check, then set': async (simulation, isMended) => {
    const claims = await everywhere(simulation, async (node) => {
      const names = node.map<string>('names', CP)
      await sleep(500 * Math.random())
      if (isMended) return names.setIfAbsent('alice', node.id)
      if (await names.has('alice')) return false
      await names.set('alice', node.id)
      return true
    })
    assert.ok(claims.filter(Boolean).length <= 1)
  },

  'a lock without its token': (simulation, isMended) => countUnderLock(simulation, isMended ? 'both' : 'none'),

  'a token that is checked too late': (simulation, isMended) => countUnderLock(simulation, isMended ? 'both' : 'write'),

  'a retry of an unknown update': async ({ nodes, faults }, isMended) => {
    const deposit = async (id: number): Promise<void> => {
      const add = (ids: number[] = []): number[] => (isMended && ids.includes(id) ? ids : [...ids, id])
      for (const node of nodes) {
        const isDone = await node
          .map<number[]>('deposits', CP)
          .update('alice', add)
          .then(
            () => true,
            () => false,
          )
        if (isDone) return
      }
    }
    await faults.during(async () => {
      for (const id of [1, 2, 3]) await deposit(id)
    })
    const ids = (await nodes[0].map<number[]>('deposits', CP).get('alice')) ?? []
    assert.equal(new Set(ids).size, ids.length)
  },

  'a read at one after a write': async ({ nodes: [a, b], faults }, isMended) => {
    await a.map('passwords').set('alice', 'old', { level: 'all' })
    await b.map('passwords').get('alice')
    const change = async (): Promise<unknown> => {
      await a.map('passwords').set('alice', 'new')
      await sleep(100)
      return b.map('passwords').get('alice', { level: isMended ? 'quorum' : 'one' })
    }
    assert.notEqual(await faults.during(change).catch(codeOf), 'old')
  },

  'two keys without a transaction': async (simulation, isMended) => {
    const options = { ...CP, leader: true } as const
    await everywhere(simulation, async (node) => {
      const accounts = node.map<number>('accounts', options)
      if (isMended) return accounts.transact(['from', 'to'], ([from = 0, to = 0]) => [from - 1, to + 1])
      await accounts.update('from', (balance = 0) => balance - 1)
      return accounts.update('to', (balance = 0) => balance + 1)
    })
    const accounts = simulation.nodes[0].map<number>('accounts', options)
    const [from = 0, to = 0] = await accounts.transact(['from', 'to'], (both) => both)
    assert.equal(from + to, 0)
  },

  'a job that is not idempotent': async (simulation, isMended) => {
    // The payment provider charges each key once.
    const charges = new Set<string>()
    await everywhere(simulation, (node) =>
      node.withLock('billing', async ({ token }) => {
        const billed = node.map<boolean>('billed', CP)
        if (await billed.update('may', (isBilled = false) => isBilled, { fence: token })) return
        charges.add(isMended ? 'may' : crypto.randomUUID())
        await sleep(50)
        await billed.set('may', true, { fence: token })
      }),
    )
    assert.ok(charges.size <= 1)
  },

  'a lost lww write': async (simulation, isMended) => {
    const carts = (node: SimulatedNode) => node.map<string[]>('carts', isMended ? {} : { conflicts: 'lww', r: 1, w: 1 })
    const added = await everywhere(simulation, async (node) => {
      await sleep(500 * Math.random())
      await carts(node).update('alice', (items = []) => [...items, node.id])
      return node.id
    })
    const items = (await carts(simulation.nodes[0]).get('alice')) ?? []
    assert.ok(added.every((item) => items.includes(item)))
  },

  'expiry by a wrong clock': async (simulation, isMended) => {
    // A claim is meant to last for a minute, and the work is over long before that.
    const claims = await everywhere(simulation, async (node) => {
      const holds = node.map<{ by: string; until: number }>('holds', CP)
      const mine = { by: node.id, until: Date.now() + 60_000 }
      const { by } = await holds.update('1a', (hold) => (hold && (isMended || hold.until > Date.now()) ? hold : mine))
      return by === node.id
    })
    assert.ok(claims.filter(Boolean).length <= 1)
  },
}

function codeOf({ code }: QuorateError): string {
  return code
}
