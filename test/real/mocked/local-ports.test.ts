/** Two local clusters draw the same port, as tests that run in parallel sometimes do. */
import { randomInt } from 'node:crypto'
import { Server } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startLocalCluster } from '../../../src/index.ts'
import { isFree } from '../../support/ports.ts'

vi.mock('node:crypto', { spy: true })

const draws = vi.mocked(randomInt as (from: number, to: number) => number)
const portOf = (url: string | undefined): number => Number(new URL(url ?? '').port)

test('the port of a killed replica: goes to no other cluster, and the replica restarts there', async () => {
  await using first = await startLocalCluster({ replicas: 1 })
  const drawn = draws.mock.results.at(-1)?.value as number
  await first.kill('a')
  draws.mockReturnValueOnce(drawn)
  await using second = await startLocalCluster({ replicas: 1 })
  expect(second.urls['a']).not.toBe(first.urls['a'])
  await first.restart('a')
  expect(first.node('a').url).toBe(first.urls['a'])
})

test('a closed cluster: has given up its ports', async () => {
  const cluster = await startLocalCluster({ replicas: 1 })
  const port = portOf(cluster.urls['a'])
  const areFree = (): Promise<boolean[]> => Promise.all([isFree(port), isFree(port + 1)])
  expect(await areFree()).toEqual([false, false])
  await cluster.close()
  expect(await areFree()).toEqual([true, true])
})

test.for([
  ['the port of a replica', 0],
  ['the port that reserves it', 1],
] as const)('Windows excludes %s: another one is drawn', async ([, offset]) => {
  const excluded = 12_000 + offset
  const listen = Reflect.get(Server.prototype, 'listen') as (this: Server, address: unknown) => Server
  const spy = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server, address: unknown) {
    if ((address as { readonly port?: number }).port !== excluded) return listen.call(this, address)
    process.nextTick(() => this.emit('error', Object.assign(new Error('permission denied'), { code: 'EACCES' })))
    return this
  })
  onTestFinished(() => spy.mockRestore())
  draws.mockReturnValueOnce(12_000 / 2)
  await using cluster = await startLocalCluster({ replicas: 1 })
  expect(portOf(cluster.urls['a'])).not.toBe(12_000)
})
