/** `quorate members` against a real cluster. */
import { afterAll, beforeAll, expect, test } from 'vitest'
import { keyspacesCommand } from '../../src/cli/keys/keyspaces.ts'
import { membersCommand } from '../../src/cli/operate/members.ts'
import { startLocalCluster, type LocalCluster, type ClusterMember } from '../../src/index.ts'
import { until } from '../patience.ts'
import { freePorts } from '../process/ports.ts'
import { runCommand, type Ran } from './transfer/run-command.ts'

let cluster: LocalCluster

beforeAll(async () => {
  cluster = await startLocalCluster({ replicas: 3, heartbeatMs: 200 })
})

afterAll(() => cluster.close())

function members(...args: readonly string[]): Promise<Ran> {
  return runCommand(membersCommand, cluster, args)
}

test('members: are listed with their processes', async () => {
  const { code, stdout } = await members()
  expect(code).toBe(0)
  expect(stdout).toMatch(/^a {2}a {2}reachable {2}ws:\/\/127.0.0.1:\d+\nb /)
  const listed = async (): Promise<readonly ClusterMember[]> =>
    (JSON.parse((await members('--json')).stdout) as { members: readonly ClusterMember[] }).members
  // On a busy machine the heartbeat still tells what a replica refused while it started.
  await until(async () => (await listed())[2]?.refuses.length === 0)
  expect((await listed())[2]).toMatchObject({ id: 'c', process: 'c', state: 'reachable' })
})

test('keyspaces: are listed with their options, also those that this process never used', async () => {
  expect((await runCommand(keyspacesCommand, cluster, [])).stdout).toBe('no keyspaces yet\n')
  const a = cluster.node('a')
  await a.map('carts').set('k', 1)
  await a.map('accounts', { mode: 'cp' }).set('k', 1)
  const { code, stdout } = await runCommand(keyspacesCommand, cluster, [])
  expect({ code, stdout }).toEqual({
    code: 0,
    stdout: 'accounts  cp  n=3  r=2  w=2\ncarts     ap  n=3  r=2  w=2  siblings\n',
  })
})

test('an addition on the command line: is listed, and taken back', async () => {
  const [port = 0] = await freePorts(1)
  const url = `ws://127.0.0.1:${port}`
  expect(await members('--add', 'd')).toMatchObject({ code: 2 })
  expect(await members('--add', 'd', '--remove', 'd')).toMatchObject({ code: 2 })
  expect(await members('--add', 'd', '--url', url)).toMatchObject({ code: 0 })
  expect((await members()).stdout).toMatch(/\nd {2}d .* copying/)
  const { code, stdout } = await members('--remove', 'd', '--json')
  expect({ code, told: JSON.parse(stdout) as unknown }).toEqual({ code: 0, told: { removed: 'd' } })
  expect((await members()).stdout).not.toMatch(/\nd /)
  expect((await members('--remove', 'a')).stderr).toMatch(/a cannot be removed: it is one of 3 voters.*add one first/)
})

test('a replacement on the command line: needs a name and an address, and a process that has stopped', async () => {
  const url = 'ws://127.0.0.1:1'
  expect(await members('--process', 'c-2')).toMatchObject({ code: 2 })
  expect(await members('--replace', 'c', '--url', url)).toMatchObject({ code: 2 })
  const change = ['--replace', 'c', '--process', 'c-2', '--url', url] as const
  const refused = await members(...change)
  expect(refused.code).toBe(1)
  expect(refused.stderr).toMatch(/it reaches process c, which is to be replaced: stop that one first/)
  await cluster.kill('c')
  const { code, stdout } = await members(...change)
  expect({ code, stdout }).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/replica c is now process c-2/) as string,
  })
  expect((await members()).stdout).toMatch(/\nc {2}c-2 /)
})
