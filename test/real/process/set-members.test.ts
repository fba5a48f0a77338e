/**
 * `quorate members --set` and `quorate serve --join` as an operator uses them: real processes, and one address for each command.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { keyspacesCommand } from '../../../src/cli/keys/keyspaces.ts'
import { getCommand, setCommand } from '../../../src/cli/keys/key-commands.ts'
import { membersCommand } from '../../../src/cli/operate/members.ts'
import type { Command } from '../../../src/cli/terminal/command.ts'
import { connect } from '../../../src/index.ts'
import { quorate } from '../../support/cli.ts'
import { runCommand, type Ran } from '../../support/run-command.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { killAll, Replica } from './replica.ts'

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-set-members-'))

afterAll(() => {
  killAll()
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
})

function serve(id: string, ports: Readonly<Record<string, number>>, ...options: readonly string[]): Replica {
  return new Replica({ main: sharedCli(), id, ports, dataDir: path.join(folder, id), options })
}

const urlAt = (port: number): string => `ws://127.0.0.1:${port}`

function at(port: number, command: Command, ...args: readonly string[]): Promise<Ran> {
  return runCommand(command, { urls: {} }, [...args, '--replica', urlAt(port)])
}

test('one replica becomes three others, started before and after the command, and the first one stops', async () => {
  const [a = 0, b = 0, c = 0, d = 0] = await freePorts(4)
  const first = serve('a', { a })
  await first.ready
  await at(a, setCommand, 'carts', 'alice', '7')
  await Promise.all([serve('b', { b }, '--join', urlAt(a)).ready, serve('c', { c }, '--join', urlAt(a)).ready])
  expect((await at(b, membersCommand)).stdout).toMatch(/^a .* voter\n[bc] .* spare\n[bc] .* spare\n$/)
  const early = await quorate(['members', '--set', 'b,c,d', '--timeout', '3000', '--replica', urlAt(b)])
  expect(early).toMatchObject({ code: 1, stderr: expect.stringMatching(/waiting: .*\n.*QUORATE_TIMEOUT/) as string })
  expect((await at(b, membersCommand)).stdout).toMatch(/^a .* leaving.*\nd {2}d {2}not started\n$/s)
  const setting = at(a, membersCommand, '--set', 'b,c,d', '--json')
  await serve('d', { d }, '--join', urlAt(c)).ready
  const voter = { state: 'reachable', votes: true }
  expect(JSON.parse((await setting).stdout)).toMatchObject({
    set: ['b', 'c', 'd'],
    removed: ['a'],
    members: [voter, voter, voter],
  })
  expect((await first.ended).stderr).toContain('replica a was removed')
  expect((await at(d, keyspacesCommand)).stdout).toBe('carts  ap  n=3  r=2  w=2  siblings\n')
  expect((await at(d, getCommand, 'carts', 'alice')).stdout).toBe('7\n')
})

test('a cluster begins with one of three missing when it is told to, registers included', async () => {
  const [x = 0, y = 0, z = 0] = await freePorts(3)
  await Promise.all([serve('x', { x, y, z }).ready, serve('y', { x, y, z }).ready])
  expect((await at(x, membersCommand, '--set', 'x,y')).stdout).toBe('ok: the members are x, y; removed z\n')
  await using client = await connect({ replicas: { y: urlAt(y) } })
  await client.map('stock', { mode: 'cp' }).set('milk', 1)
  expect(await client.withLock('job', () => 'ran')).toBe('ran')
})

test.for([
  [['--join', '7101'], /The address in --join/],
  [['--join', 'ws://127.0.0.1:1', '--peer', 'b=ws://127.0.0.1:2'], /--join takes no --peer/],
] as const)('serve %j is refused', async ([args, message]) => {
  const ran = await quorate(['serve', '--id', 'd', '--listen', '0', '--memory', ...args])
  expect(ran).toMatchObject({ code: 2, stderr: expect.stringMatching(message) as string })
})
