/** One of the first members is removed under load, and its process is killed in the middle of that. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect, type ClusterMember } from '../../../src/index.ts'
import { PATIENTLY, until } from '../../support/patience.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { allReachable, killAll, Replica, urlsOf } from './replica.ts'
import { RisingLoad } from './rising-load.ts'

const PATIENT = { timeoutMs: PATIENTLY.timeout }

test('a voter that is killed while it leaves: a second removal finishes, and its heir has everything', async ({
  annotate,
}) => {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-voter-'))
  const [a = 0, b = 0, c = 0, d = 0] = await freePorts(4)
  const start = (id: string, ports: Record<string, number>, more: readonly string[] = []): Replica => {
    const options = ['--lease-ms-max', '3000', ...more]
    return new Replica({ main: sharedCli(), id, ports, dataDir: path.join(folder, id), options })
  }
  const first = ['a', 'b', 'c'].map((id) => start(id, { a, b, c }))
  onTestFinished(() => {
    killAll()
    rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 })
  })
  await Promise.all(first.map(({ ready }) => ready))
  const client = await connect({ replicas: urlsOf({ a, b, c }), timeoutMs: 60_000, leaseMsMax: 3_000 })
  onTestFinished(() => client.close())
  await allReachable(client)
  const load = new RisingLoad([
    client.map<number>('carts'),
    client.map<number>('accounts', { mode: 'cp' }),
    client.map<number>('ledger', { mode: 'cp', leader: true }),
  ])
  const token = await client.withLock('nightly', (lock) => lock.token)
  const isCalm = (): boolean =>
    client.members().every(({ joins, refuses }) => joins === undefined && refuses.length === 0)

  const url = `ws://127.0.0.1:${d}`
  await client.addMember('d', { url, ...PATIENT })
  await start('d', { a, b, c, d }, ['--joins', '--advertise', url]).ready
  await until(isCalm)
  const removal = client.removeMember('a', PATIENT)
  const leaver = (): ClusterMember | undefined => client.members().find(({ id }) => id === 'a')
  await until(() => leaver() === undefined || leaver()?.joins === 'leaving')
  await first[0]?.kill('SIGKILL')
  await until(() => leaver()?.state !== 'reachable')
  await Promise.all([removal, client.removeMember('a', PATIENT)])
  await until(isCalm)

  // From here on every quorum needs the heir.
  await first[1]?.kill('SIGKILL')
  const { calls } = load
  await until(() => load.calls > calls + 500)
  await load.end()
  await annotate(`${load.calls} calls, ${load.failures.length} failed`)
  // A killed process can leave calls in doubt.
  expect(load.failures.filter((failure) => !failure.startsWith('QuorateError'))).toEqual([])
  expect(client.members().map(({ id }) => id)).toEqual(['b', 'c', 'd'])
  expect(await client.withLock('nightly', (lock) => lock.token)).toBeGreaterThan(token)
})
