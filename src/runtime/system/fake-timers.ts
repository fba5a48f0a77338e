/** Explains fake timers that were switched on before quorate was loaded, so that it never saw the real ones (timers.ts). */
import { emitWarning } from './log-output.ts'
import { hasOnlyFakes } from './timers.ts'

const WARNING =
  'fake timers were switched on before quorate was loaded, so its timeouts and heartbeats wait until those advance. ' +
  'Import quorate first, and it keeps the real timers'

/** A test may advance its timers later, so they are no reason to refuse. */
export function warnOfFakeTimers(): void {
  if (hasOnlyFakes()) emitWarning(WARNING, 'QuorateWarning')
}
