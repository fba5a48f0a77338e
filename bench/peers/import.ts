/**
 * `quorate import` beside `redis-cli --pipe`: the processor time for a key, in the command and the three servers together.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { span } from '../../src/tools/bench/report/section.ts'
import { userKey, userOf } from './records.ts'
import type { Result, WorkloadPlan } from './result.ts'
import { programNamed } from './server.ts'
import { Stores, type RunningStore } from './stores.ts'

const KEYS = { full: 100_000, quick: 10_000 } as const
const COMMAND = fileURLToPath(new URL(`../../src/cli/main${path.extname(import.meta.url)}`, import.meta.url))
/** `/proc` counts in hundredths of a second. */
const TICK_US = 10_000
/** Time for the third copies. */
const SETTLE_MS = 200

export async function measureImport({ quick, rounds, onRound }: WorkloadPlan): Promise<Result[]> {
  const keys = KEYS[quick ? 'quick' : 'full']
  const stores = new Stores('memory')
  try {
    const [ours, redis] = [await stores.get('quorate'), await stores.get('Redis')]
    const replicas = Object.entries(ours.ports).flatMap(([id, port]) => ['--replica', `${id}=ws://127.0.0.1:${port}`])
    const importer = [process.execPath, ...process.execArgv, COMMAND, 'import', 'users', '-', ...replicas]
    const pipe = [
      programNamed('redis-cli') ?? 'redis-cli',
      '-h',
      '127.0.0.1',
      '-p',
      String(redis.ports['primary']),
      '--pipe',
    ]
    const [of, to]: [number[], number[]] = [[], []]
    for (let round = 0; round < rounds; round++) {
      onRound(round)
      const entries = Array.from({ length: keys }, (_, index) => ({
        key: userKey(round * keys + index),
        value: userOf(index),
      }))
      const lines = entries.map((entry) => `${JSON.stringify(entry)}\n`)
      const commands = entries.map(({ key, value }) => resp('SET', key, JSON.stringify(value)))
      of.push((await cpuUsOf(importer, lines.join(''), ours)) / keys)
      to.push((await cpuUsOf(pipe, commands.join('') + resp('WAIT', '2', '20000'), redis)) / keys)
    }
    const title = `import of ${keys.toLocaleString('en')} keys, processor time for a key`
    return [{ title, against: 'redis-cli --pipe', of, to, show: span }]
  } finally {
    await stores.close()
  }
}

/** A command in Redis' protocol, for ASCII words. */
function resp(...words: readonly string[]): string {
  return `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`
}

async function cpuUsOf([program, ...args]: readonly string[], input: string, store: RunningStore): Promise<number> {
  const beforeUs = store.cpuUs() + endedChildrenUs()
  const child = spawn(program as string, args, { stdio: ['pipe', 'ignore', 'pipe'] })
  let errors = ''
  child.stderr.on('data', (text: Buffer) => (errors += text.toString()))
  // A command that fails stops reading, and its exit code reports that.
  child.stdin.on('error', () => {}).end(input)
  const [code] = (await once(child, 'close')) as [number | null]
  if (code !== 0) throw new Error(`${path.basename(program as string)} ended with ${code}: ${errors.trim()}`)
  await sleep(SETTLE_MS)
  return store.cpuUs() + endedChildrenUs() - beforeUs
}

/** The processor time of the children of this process that have ended: `cutime` and `cstime`. */
function endedChildrenUs(): number {
  const fields = readFileSync('/proc/self/stat', 'utf8').split(') ')[1]?.split(' ') ?? []
  return (Number(fields[13]) + Number(fields[14])) * TICK_US
}
