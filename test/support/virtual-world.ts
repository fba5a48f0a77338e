/** A virtual world for all tests of a file. `VIRTUAL_SEED` draws other identities, ports and pauses. */
import path from 'node:path'
import { aroundAll, beforeEach, vi } from 'vitest'
import { runVirtual, type VirtualWorld } from '../../src/tools/virtual/world.ts'
import { forgetPorts } from './ports.ts'

const SEED = Number(process.env['VIRTUAL_SEED'] ?? 1)

let current: VirtualWorld | undefined

/** Runs the tests of the calling file in one world. Call it before any other hook is registered. */
export function inOneWorld(): void {
  aroundAll(async (runFile) => {
    const { waitFor } = vi
    vi.waitFor = waitInWorld
    try {
      await runVirtual({ seed: SEED }, (entered) => {
        current = entered
        forgetPorts()
        return runFile()
      })
    } finally {
      current = undefined
      vi.waitFor = waitFor
      forgetPorts()
    }
  })

  beforeEach(({ onTestFailed, task }) => {
    onTestFailed(() => {
      const replay = `\nReplay: VIRTUAL_SEED=${SEED} npm run test:only -- ${path.relative('.', task.file.filepath)}`
      for (const error of task.result?.errors ?? []) error.message += replay
    })
  })
}

export function world(): VirtualWorld {
  if (current === undefined) throw new Error('this file does not run in virtual time: call inOneWorld() at its top')
  return current
}

/** Vitest's own `waitFor` uses the real clock. */
const waitInWorld: typeof vi.waitFor = async (holds, options = {}) => {
  const { timeout = 1_000, interval = 50 } = typeof options === 'number' ? { timeout: options } : options
  for (const deadline = performance.now() + timeout; ; await new Promise((resolve) => setTimeout(resolve, interval))) {
    try {
      return await holds()
    } catch (error) {
      if (performance.now() > deadline) throw error
    }
  }
}
