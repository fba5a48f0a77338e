/**
 * A short secret can be guessed from one recorded handshake. That of the cluster is still taken, since clusters run with it.
 */

export const SECRET_LENGTH_MIN = 16

let hasWarned = false

/** Of a list, the one that is used counts: a short one may stand behind it while it is replaced. */
export function secretWarning(given: unknown): string | undefined {
  const secret: unknown = Array.isArray(given) ? given[0] : given
  if (typeof secret !== 'string' || secret === '' || secret.length >= SECRET_LENGTH_MIN) return undefined
  return `the secret of the cluster is short enough to be guessed: use at least ${SECRET_LENGTH_MIN} random characters`
}

/** Once in a process. */
export function warnOfShortSecret(secret: unknown): void {
  const warning = secretWarning(secret)
  if (warning === undefined || hasWarned) return
  hasWarned = true
  process.emitWarning(warning, 'QuorateWarning')
}
