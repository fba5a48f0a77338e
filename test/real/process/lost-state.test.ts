/**
 * Real processes that lose their disks: one is killed and its directory is deleted, another gets an older copy of its
 * directory back. Strict reads are right all the while, and everything is on all disks in the end.
 */
import { cpSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { connect } from '../../../src/api/node/client.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { Cluster } from './cluster.ts'
import { freePorts } from '../../support/ports.ts'
import { allReachable, killAll, Replica, urlsOf } from './replica.ts'
import { PATIENTLY } from '../../support/patience.ts'
import { Retries } from '../../support/retries.ts'

const KEYS = 200

const main = sharedCli()
let folder: string

beforeAll(() => {
  folder = mkdtempSync(path.join(tmpdir(), 'quorate-lost-'))
})

afterAll(() => {
  killAll()
  rmSync(folder, { recursive: true, force: true })
})

test('a disk that is lost, and one that is replaced by an older copy', async () => {
  const [a = 0, b = 0, c = 0] = await freePorts(3)
  const ports = { a, b, c }
  const dirOf = (id: string): string => path.join(folder, id)
  const start = async (id: string): Promise<Replica> => {
    const replica = new Replica({ main, id, ports, dataDir: dirOf(id) })
    await replica.ready
    return replica
  }
  const first = await start('a')
  let second = await start('b')
  let third = await start('c')
  const client = await connect({ replicas: urlsOf(ports), transport: { backoffMsMax: 100 } })
  await allReachable(client)
  const keyspace = client.keyspace<number>('k', { mode: 'ap', n: 3, r: 2, w: 2 })
  const retries = new Retries(30)
  const written = new Map<string, number>()
  const write = async (round: number): Promise<void> => {
    for (let i = 0; i < KEYS; i++) {
      // What is on the disk that is lost and on one other is there all the same.
      await retries.of(() => keyspace.update(`k${i}`, () => round * KEYS + i))
      written.set(`k${i}`, round * KEYS + i)
    }
  }
  const check = async (): Promise<void> => {
    for (const [key, value] of written) {
      const read = await retries.of(() => keyspace.get(key))
      expect(read.siblings).toEqual([value])
    }
  }
  const serves = ({ said }: Replica): boolean => said.some((line) => line.includes('"it has caught up"'))
  await write(0)

  await second.kill('SIGKILL')
  rmSync(dirOf('b'), { recursive: true })
  await write(1)
  second = await start('b')
  await check()
  await vi.waitFor(() => expect(serves(second)).toBe(true), PATIENTLY)
  await check()

  await third.kill('SIGKILL')
  cpSync(dirOf('c'), path.join(folder, 'copy'), { recursive: true })
  third = await start('c')
  await allReachable(client)
  await write(2)
  await third.kill('SIGKILL')
  rmSync(dirOf('c'), { recursive: true })
  cpSync(path.join(folder, 'copy'), dirOf('c'), { recursive: true })
  third = await start('c')
  await check()
  await vi.waitFor(() => expect(third.said.join('\n')).toMatch('"set-aside"'), PATIENTLY)
  expect(readdirSync(folder).toSorted()).toEqual(['a', 'b', 'c', 'c.older-copy-1', 'copy'])
  await check()
  await vi.waitFor(() => expect(serves(third)).toBe(true), PATIENTLY)

  await first.kill('SIGKILL')
  await check()
  await client.close()
  await Promise.all([second, third].map((replica) => replica.kill('SIGTERM')))
})

test('registers: all disks are lost, one after the other, and nothing with them', async () => {
  const ids = ['x', 'y', 'z'] as const
  const cluster = await Cluster.start({ main, ids })
  onTestFinished(() => cluster.close())
  const client = await cluster.client('writer')
  const accounts = client.keyspace<number>('accounts', { mode: 'cp', n: 3 })
  const retries = new Retries(60)
  let rounds = 0
  /** With two replicas up: each key has the value of the round before, and gets the next one. */
  const round = async (): Promise<void> => {
    rounds++
    for (let i = 0; i < 20; i++) {
      const key = `k${i}`
      const before = await retries.of(() => accounts.get(key))
      expect([before.value ?? 0, before.revision]).toEqual([rounds - 1, rounds - 1])
      await accounts.put(key, rounds, { ifRevision: before.revision })
    }
  }
  await retries.of(() => accounts.get('k0'))
  await cluster.settled('accounts')
  await round()
  for (const [turn, id] of ids.entries()) {
    await cluster.kill(id)
    cluster.wipe(id)
    await round()
    const back = cluster.begin(id)
    await vi.waitFor(() => expect(back.said.join('\n')).toMatch('it votes in CP keyspaces again'), PATIENTLY)
    // Without one of those that have not lost anything since.
    const other = ids[(turn + 1) % 3] as string
    await cluster.kill(other)
    await round()
    await cluster.up(other)
    await allReachable(client)
  }
  await round()
})
