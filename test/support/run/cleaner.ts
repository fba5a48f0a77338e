/**
 * Waits for the end of a run of tests, which is the end of its own input. Ends the processes that are left of those that
 * tests started, and deletes the run's folder.
 *
 * What belongs to the run is known by its environment, which only Linux shows to others.
 */
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'

/** After the last test, for processes that have been told to end. After an interruption nobody has told them. */
const PATIENCE_MS = 10_000

const folder = process.argv[2] ?? ''

function isOurs(pid: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/environ`, 'latin1').split('\0').includes(`TMPDIR=${folder}`)
  } catch {
    return false
  }
}

function left(): string[] {
  if (!existsSync('/proc/self/environ')) return []
  return readdirSync('/proc').filter((name) => /^\d+$/.test(name) && isOurs(name))
}

let patienceMs = 0
// A run that comes to its end says so.
for await (const _ of process.stdin) patienceMs = PATIENCE_MS
for (const until = performance.now() + patienceMs; left().length > 0 && performance.now() < until;) {
  await setTimeout(50)
}
for (const pid of left()) {
  const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ')
  if (patienceMs > 0) process.stderr.write(`left by the tests: ${pid} ${command}\n`)
  process.kill(Number(pid), 'SIGKILL')
  process.exitCode = 1
}
rmSync(folder, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 })
