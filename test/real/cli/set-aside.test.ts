/** `quorate status` and `quorate recover --set-aside` on real directories. */
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, test } from 'vitest'
import { recoverCommand } from '../../../src/cli/operate/recover.ts'
import { statusCommand } from '../../../src/cli/operate/status.ts'
import { openNode } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { freePorts } from '../../support/ports.ts'
import { runCommand } from '../../support/run-command.ts'

test('data of another cluster, and a directory that cannot be read: are named, never merged, and erased only on an order', async () => {
  const dataDir = path.join(await mkdtemp(path.join(tmpdir(), 'quorate-aside-')), 'a')
  const [foreign, broken] = [`${dataDir}.older-copy-1`, `${dataDir}.older-copy-2`]
  const other = await openNode({ id: 'a', dataDir: foreign })
  await other.map('carts').set('alice', 'milk')
  await Promise.all([other.close(), mkdir(broken)])
  await using node = await openNode({ id: 'a', dataDir })
  const cluster = { urls: { a: node.url } }
  await until(() => node.health().warnings.length === 2)
  expect((await runCommand(statusCommand, cluster, [])).stdout).toContain(
    `replica a: 1 record is set aside: ${foreign}`,
  )
  expect(await runCommand(recoverCommand, cluster, ['--set-aside', 'merge'])).toMatchObject({ code: 1 })
  expect([await node.map('carts').get('alice'), existsSync(foreign)]).toEqual([undefined, true])
  const { stdout } = await runCommand(recoverCommand, cluster, ['--set-aside', 'discard', '--json'])
  expect(JSON.parse(stdout)).toMatchObject({
    copies: [{ directory: foreign, left: 1, isErased: true }, { isErased: true }],
  })
  expect([existsSync(foreign), existsSync(broken), node.health().warnings]).toEqual([false, false, []])
})

test('a lone replica beside a directory that cannot be read: keeps serving when a second one joins', async () => {
  const dataDir = path.join(await mkdtemp(path.join(tmpdir(), 'quorate-aside-')), 'a')
  await mkdir(`${dataDir}.older-copy-1`)
  await using node = await openNode({ id: 'a', dataDir })
  const seats = node.map('seats', { mode: 'cp' })
  await seats.set('1a', 'sold')
  const [port = 0] = await freePorts(1)
  await using second = await openNode({ id: 'b', listen: { port }, join: [node.url] })
  await until(() => node.status().replicas[second.id]?.state === 'reachable')
  expect(await seats.get('1a')).toBe('sold')
})

test.for([['all'], ['merge', '--set-aside', 'discard'], ['merge', 'left.gz'], ['merge', '--confirm', 'b']])(
  'recover --set-aside %s: is refused',
  async (args) => {
    expect(await runCommand(recoverCommand, { urls: {} }, ['--set-aside', ...args])).toMatchObject({ code: 2 })
  },
)
