/**
 * How tests wait: until something holds, however long a busy machine takes. Only a failure takes as long as this.
 */
const PATIENCE_MS = 120_000

/** For `vi.waitFor`. */
export const PATIENTLY = { timeout: PATIENCE_MS, interval: 20 } as const

/** `explain` says what was missing, if the wait fails. */
export async function until(
  holds: () => boolean | Promise<boolean>,
  explain: () => string = () => String(holds),
): Promise<void> {
  const deadline = performance.now() + PATIENCE_MS
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`this never came true: ${explain()}`)
    await new Promise((resolve) => setTimeout(resolve, 10))
  }
}
