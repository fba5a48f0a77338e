/**
 * Set-up of the tests in virtual time: each file runs in a world of its own. `VIRTUAL_SEED` draws other identities,
 * ports and pauses.
 */
import path from 'node:path'
import { aroundAll, beforeEach, vi } from 'vitest'
import { runVirtual } from '../../src/tools/virtual/world.ts'
import { forgetPorts } from '../process/ports.ts'
import { enter } from '../virtual-world.ts'

const SEED = Number(process.env['VIRTUAL_SEED'] ?? 1)

aroundAll(async (runFile) => {
  await runVirtual({ seed: SEED }, (world) => {
    enter(world)
    forgetPorts()
    return runFile()
  })
})

beforeEach(({ onTestFailed, task }) => {
  onTestFailed(() => {
    const replay = `\nReplay: VIRTUAL_SEED=${SEED} npm run test:only -- ${path.relative('.', task.file.filepath)}`
    for (const error of task.result?.errors ?? []) error.message += replay
  })
})

// Vitest's own waits on the real clock.
vi.waitFor = async (holds, options = {}) => {
  const { timeout = 1_000, interval = 50 } = typeof options === 'number' ? { timeout: options } : options
  for (const deadline = performance.now() + timeout; ; await new Promise((resolve) => setTimeout(resolve, interval))) {
    try {
      return await holds()
    } catch (error) {
      if (performance.now() > deadline) throw error
    }
  }
}
