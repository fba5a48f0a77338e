/**
 * `npm run campaign -- addition`: a fourth replica process is added while clients read and write, takes its share of the keys, and is
 * removed again.
 *
 * Everything that it receives passes through relays, which count the bytes.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connect, type Client } from '../../src/index.ts'
import type { Latencies } from '../../src/tools/bench/harness/latency-recorder.ts'
import type { TcpProxy } from '../../src/cli/start/tcp-proxy.ts'
import type { Output } from '../../src/cli/terminal/output.ts'
import { until } from '../support/patience.ts'
import { relayTo, type Direction } from '../support/relay.ts'
import { buildCli } from '../support/built-cli.ts'
import { freePorts } from '../support/ports.ts'
import { allReachable, killAll, Replica, urlsOf } from '../real/process/replica.ts'
import { RisingLoad } from '../real/process/rising-load.ts'

const FIRST = ['a', 'b', 'c'] as const
const VALUE = 'x'.repeat(100)
const AT_ONCE = 500

export async function inParts(keys: number, make: (key: number) => Promise<unknown>): Promise<void> {
  for (let from = 0; from < keys; from += AT_ONCE) {
    await Promise.all(Array.from({ length: Math.min(AT_ONCE, keys - from) }, (_, at) => make(from + at)))
  }
}

export function timesText({ p99Us, maxUs }: Latencies): string {
  return `p99 ${Math.round(p99Us / 1_000)} ms, longest call ${Math.round(maxUs / 1_000)} ms`
}

export async function addOne(keys: number, output: Output): Promise<void> {
  const built = buildCli()
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-addition-'))
  const ports = await freePorts(FIRST.length + 1)
  const own = Object.fromEntries(FIRST.map((id, at) => [id, ports[at] as number]))
  const port = ports[FIRST.length] as number
  const relays: TcpProxy[] = []
  let relayedBytes = 0
  const relay = async (to: number, counted: Direction): Promise<number> => {
    const one = await relayTo(to, (bytes, direction) => {
      if (direction === counted) relayedBytes += bytes.length
      return bytes
    })
    relays.push(one)
    return one.port
  }
  let client: Client | undefined
  try {
    const start = (id: string, dialed: Record<string, number>, options: readonly string[]): Promise<number> => {
      return new Replica({ main: built.main, id, ports: dialed, dataDir: path.join(folder, id), options }).ready
    }
    await Promise.all(FIRST.map((id) => start(id, own, [])))
    client = await connect({ replicas: urlsOf(own), timeoutMs: 60_000 })
    await allReachable(client)
    const pages = client.map<string>('pages')
    await inParts(keys, (key) => pages.set(`k${key}`, VALUE))
    const load = new RisingLoad([client.map<number>('carts'), client.map<number>('accounts', { mode: 'cp' })])
    await until(() => load.calls > 1_000)
    // The first calls wait for keyspaces to open and for code to be compiled.
    load.takeTimes()
    await until(() => load.calls > 6_000)
    const quiet = load.takeTimes()

    output.remark(`${keys} keys are written; ${timesText(quiet)}`)
    const startedAtMs = performance.now()
    const url = `ws://127.0.0.1:${await relay(port, 'there')}`
    await client.addMember('d', { url, timeoutMs: 60_000 })
    const dialed: Record<string, number> = { d: port }
    for (const [id, to] of Object.entries(own)) dialed[id] = await relay(to, 'back')
    await start('d', dialed, ['--joins', '--advertise', url])
    const isWhole = (): boolean => {
      const added = client?.members().find(({ id }) => id === 'd')
      return added?.joins === undefined && added?.state === 'reachable' && added.refuses.length === 0
    }
    while (!isWhole()) await new Promise((resolve) => setTimeout(resolve, 50))
    const seconds = (performance.now() - startedAtMs) / 1_000
    const bytes = relayedBytes
    const joining = load.takeTimes()
    output.remark(`joined after ${seconds.toFixed(1)} s; ${timesText(joining)}`)
    const leavesAtMs = performance.now()
    await client.removeMember('d')
    const leftSeconds = (performance.now() - leavesAtMs) / 1_000
    await load.end()
    let lost = 0
    await inParts(keys, async (key) => {
      if ((await pages.get(`k${key}`)) !== VALUE) lost++
    })
    const { calls, failures } = load
    const leaving = load.takeTimes()
    const result = {
      keys,
      seconds,
      leftSeconds,
      bytes,
      calls,
      quiet,
      joining,
      leaving,
      failures: failures.length,
      lost,
    }
    output.print(
      result,
      `joined after ${seconds.toFixed(1)} s; received ${(bytes / 1e6).toFixed(1)} MB for three of four of ${keys} keys with 100 ` +
        `bytes each; left after ${leftSeconds.toFixed(1)} s\n${calls} calls, ${failures.length} failed\n` +
        `before: ${timesText(quiet)}\nwhile it joined: ${timesText(joining)}\nwhile it left: ${timesText(leaving)}\n` +
        `${lost} of the keys are lost`,
    )
    for (const failure of failures.slice(0, 10)) output.fail(failure)
    if (lost > 0 || failures.length > 0) process.exitCode = 1
  } finally {
    await client?.close()
    for (const one of relays) one.close()
    killAll()
    built.remove()
    rmSync(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 })
  }
}
