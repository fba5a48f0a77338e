/** Freezing a process needs the signals SIGSTOP and SIGCONT, which Windows does not have. */
import { invalid } from '../../core/base/errors.ts'

export function canFreeze(): boolean {
  return process.platform !== 'win32'
}

/** Throws `QUORATE_INVALID_OPTION` where processes cannot be frozen. */
export function checkFreezing(): void {
  if (!canFreeze())
    throw invalid('a process cannot be frozen on Windows, which has no SIGSTOP: kill it, or cut its links')
}
