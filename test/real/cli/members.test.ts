/** `quorate members` against a real cluster. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { alterCommand } from '../../../src/cli/keys/alter.ts'
import { keyspacesCommand } from '../../../src/cli/keys/keyspaces.ts'
import { membersCommand } from '../../../src/cli/operate/members.ts'
import { statusCommand } from '../../../src/cli/operate/status.ts'
import { Pseudonyms, visibleHealth } from '../../../src/http/routes/visible-health.ts'
import { openNode, startLocalCluster, type LocalCluster, type ClusterMember } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { runCommand, type Ran } from '../../support/run-command.ts'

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
  expect(stdout).toMatch(/^a {2}a {2}reachable {2}ws:\/\/127.0.0.1:\d+ +voter\nb /)
  const listed = async (): Promise<readonly ClusterMember[]> =>
    (JSON.parse((await members('--json')).stdout) as { members: readonly ClusterMember[] }).members
  // On a busy machine the heartbeat still tells what a replica refused while it started.
  await until(async () => (await listed())[2]?.refuses.length === 0)
  expect((await listed())[2]).toMatchObject({ id: 'c', process: 'c', state: 'reachable', votes: true })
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

test('one address is enough, with or without its id; one where nobody answers is named', async () => {
  const { b = '' } = cluster.urls
  for (const replica of [b, `b=${b}`]) {
    const { stdout } = await runCommand(membersCommand, { urls: {} }, ['--replica', replica])
    expect(stdout).toMatch(/^a .* reachable .*\nb .* reachable .*\nc .* reachable /)
  }
  const nobody = `ws://127.0.0.1:${(await freePorts(1))[0]}`
  const at = (...args: readonly string[]): Promise<Ran> => runCommand(membersCommand, { urls: {} }, args)
  expect(await at('--replica', nobody, '--replica', b)).toMatchObject({ code: 0 })
  expect((await at('--replica', nobody, '--timeout', '100')).stderr).toContain(`no member answers at ${nobody}`)
  expect((await at('--replica', b, '--cluster-id', 'other')).stderr).toMatch(/UNAUTHORIZED.*belongs to another cluster/)
  expect(await at('--replica', '127.0.0.1:7101')).toMatchObject({ code: 2 })
})

test.for([
  [['--set', ''], /give ids with commas between them/],
  [['--set', 'a,,b'], /give ids with commas between them/],
  [['--set', 'a b'], /give ids with commas between them/],
  [['--set', 'a,b,a'], /--set names a twice/],
  [['--set', 'a', '--remove', 'b'], /give --set or --remove, not both/],
  [['--set', 'a', '--url', 'ws://127.0.0.1:1'], /--set takes no --url/],
] as const)('members %j is refused', async ([args, message]) => {
  expect(await members(...args)).toMatchObject({ code: 2, stderr: expect.stringMatching(message) as string })
})

test('status and health warn of a keyspace with too few copies, until the command that they name has run', async () => {
  const a = cluster.node('a')
  await a.map('notes', { n: 1 }).set('k', 1)
  const warning = 'keyspace notes has n = 1 in a cluster of 3 members: raise it with quorate alter notes --n 3'
  expect((await runCommand(statusCommand, cluster, [])).stdout).toContain(`warning: ${warning}\n`)
  expect(a.health()).toMatchObject({ ready: true, warnings: [warning] })
  expect(JSON.stringify(visibleHealth(a.health(), 'nothing', new Pseudonyms(undefined)).warnings)).toMatch(
    /^(?!.*notes).*n below three/,
  )
  expect(await runCommand(alterCommand, cluster, ['notes', '--n', '0'])).toMatchObject({ code: 2 })
  const { stdout } = await runCommand(alterCommand, cluster, ['notes', '--n', '3'])
  expect(stdout).toBe('ok: changed notes: n 3, reads 2, writes 2\n')
  expect((await runCommand(statusCommand, cluster, [])).stdout).not.toContain('warning')
  await until(() => a.health().warnings.length === 0)
  expect(await a.map('notes').get('k')).toBe(1)
})

test('alter in a fleet of one: says when the numbers that it was given do not apply yet', async () => {
  const [port = 0] = await freePorts(1)
  const url = `ws://127.0.0.1:${port}`
  const node = await openNode({ discover: [url], size: 1, listen: { port } })
  onTestFinished(() => node.close())
  await node.map('notes').set('k', 1)
  const alter = (...args: readonly string[]): Promise<Ran> =>
    runCommand(alterCommand, { urls: {} }, ['notes', ...args, '--replica', url])
  const remark = 'A key has only 1 of its copies for now. Your numbers apply once the fleet has grown.\n'
  expect(await alter('--read', '1', '--write', '3')).toMatchObject({ code: 0, stderr: remark })
  expect(await alter('--read', '1', '--write', '1')).toMatchObject({
    code: 0,
    stderr: expect.not.stringContaining(remark) as string,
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

test('one of three is removed, and the others have its keys', async () => {
  await using three = await startLocalCluster({ replicas: 3, heartbeatMs: 200 })
  await three.node('b').map('carts').set('k', 1)
  expect(await runCommand(membersCommand, three, ['--remove', 'a'])).toMatchObject({ code: 0 })
  expect((await runCommand(membersCommand, three, [])).stdout).toMatch(/^b .* voter\nc .* voter\n$/)
  expect(await three.node('b').map('carts').get('k')).toBe(1)
})
