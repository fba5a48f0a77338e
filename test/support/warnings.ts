/** A test that causes warnings of the process takes them from here and asserts them, so that a green run prints none. */
import { onTestFinished, vi } from 'vitest'

/** The texts of the warnings from now until the end of the test. The list grows as they come. */
export function caughtWarnings(): readonly string[] {
  const texts: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void texts.push(String(warning)))
  onTestFinished(() => spy.mockRestore())
  return texts
}
