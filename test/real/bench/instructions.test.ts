/** The part of the benchmark that needs Valgrind, on a machine without it. */
import { afterEach, expect, it, vi } from 'vitest'
import { instructions } from '../../../bench/instructions/part.ts'

afterEach(() => void vi.unstubAllEnvs())

it('instructions: without Valgrind on the PATH, the report has no counts and says what to install', async () => {
  vi.stubEnv('PATH', '')
  const sections = await instructions.run(undefined as never, undefined as never)
  expect(sections).toMatchObject([
    { rows: [], notes: [expect.stringMatching(/Valgrind is not installed.*apt install/)] },
  ])
})
