/**
 * A short secret can be guessed from one recorded handshake. A short cluster secret only causes a warning, since
 * existing clusters use them.
 */
import { emitWarning } from '../system/log-output.ts'

export const SECRET_LENGTH_MIN = 16

let hasWarned = false

/** Checks only the first secret of a list: a short one may follow it during a rotation. */
export function secretWarning(given: unknown): string | undefined {
  const secret: unknown = Array.isArray(given) ? given[0] : given
  if (typeof secret !== 'string' || secret === '' || secret.length >= SECRET_LENGTH_MIN) return undefined
  return `the secret of the cluster is short enough to be guessed: use at least ${SECRET_LENGTH_MIN} random characters`
}

/** Warns once per process. */
export function warnOfShortSecret(secret: unknown): void {
  const warning = secretWarning(secret)
  if (warning === undefined || hasWarned) return
  hasWarned = true
  emitWarning(warning, 'QuorateWarning')
}
