/**
 * Which secret a dialer means, without telling it: a number that is derived from the secret.
 *
 * Listeners that accept several find the right one with it. It proves nothing. Members of earlier releases leave it out.
 */
import { hkdfSync } from 'node:crypto'

/** Of a list the first is used, and all are accepted. So a secret can be changed one process at a time. */
export type Secret = string | readonly string[]

export const KEY_ID_BYTES = 8

/** In hexadecimal digits. */
export function keyIdOf(secret: string): string {
  return Buffer.from(hkdfSync('sha256', secret, '', 'quorate key id', KEY_ID_BYTES)).toString('hex')
}

/** The one with which a process proves itself. */
export function usedOf(secret: Secret | undefined): string | undefined {
  return allOf(secret)[0]
}

/** The one of this key id, or else the first. */
export function meantOf(secret: Secret | undefined, keyId: string): string | undefined {
  const [first, ...others] = allOf(secret)
  return others.find((other) => keyIdOf(other) === keyId) ?? first
}

export function allOf(secret: Secret | undefined): readonly string[] {
  return secret === undefined || secret === null ? [] : [secret].flat()
}
