/** A handshake is not given up by the side that was busy itself. */
import { expect, test } from 'vitest'
import { StepDeadline } from '../../../../src/runtime/transport/step-deadline.ts'
import { inOneWorld } from '../../../support/virtual-world.ts'

inOneWorld()

const STEP_MS = 20

/** How often this process has read its sockets when the deadline passes. */
async function readsUntilPassed(during: (deadline: StepDeadline) => void): Promise<number> {
  const state = { reads: 0, isPassed: false }
  const read = (): void => {
    state.reads++
    if (!state.isPassed) setImmediate(read)
  }
  setImmediate(read)
  return new Promise((resolve) => {
    const deadline = new StepDeadline(STEP_MS, () => {
      state.isPassed = true
      resolve(state.reads)
    })
    during(deadline)
  })
}

function block(forMs: number): void {
  const endsAtMs = performance.now() + forMs
  while (performance.now() < endsAtMs);
}

test('a process that is busy for longer than the deadline: reads its sockets before the deadline passes', async () => {
  expect(await readsUntilPassed(() => block(5 * STEP_MS))).toBeGreaterThanOrEqual(3)
})

test('a step: begins the time anew, and a deadline that was cleared never passes', async () => {
  const startedAtMs = performance.now()
  const cleared = new StepDeadline(STEP_MS, () => expect.unreachable())
  cleared.clear()
  await readsUntilPassed((deadline) => setTimeout(() => deadline.advance(), STEP_MS / 2))
  expect(performance.now() - startedAtMs).toBeGreaterThanOrEqual(1.4 * STEP_MS)
})
