/**
 * A run of the tests leaves nothing on the machine, however it ends.
 *
 * All that tests write for a while is in one folder: `TMPDIR` names it in their workers, and so in the processes that
 * they start. A process outside the run waits for its end and cleans up, also when the run was interrupted or killed.
 */
import { spawn, type ChildProcessByStdio } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import type { Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import type { TestProject } from 'vitest/node'
import { compile } from './compiled.ts'

declare module 'vitest' {
  export interface ProvidedContext {
    /** The folder of this run. */
    readonly runFolder: string
  }
}

const CLEANER = fileURLToPath(new URL('cleaner.ts', import.meta.url))

let cleaner: ChildProcessByStdio<Writable, null, null> | undefined

export async function setup(project: TestProject): Promise<void> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-run-'))
  // Some tests start a program as another user.
  chmodSync(folder, 0o755)
  project.provide('runFolder', folder)
  // Detached, or an interrupt from the keyboard would end it as well.
  cleaner = spawn(process.execPath, ['--import', 'tsx', CLEANER, folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'inherit'],
  })
  cleaner.unref()
  await compile(folder)
}

export async function teardown(): Promise<void> {
  if (cleaner === undefined) return
  const ended = once(cleaner, 'exit')
  cleaner.ref()
  cleaner.stdin.end('over')
  const [code] = (await ended) as [code: number | null]
  if (code !== 0) process.exitCode = 1
}
