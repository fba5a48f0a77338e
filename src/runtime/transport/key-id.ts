/**
 * Key ids: a number derived from a secret, which identifies it without revealing it.
 *
 * A listener that accepts several secrets uses it to find the right one. It proves nothing.
 */
import { hkdfSync, randomBytes } from 'node:crypto'

/** In a list the first secret is used and all are accepted, so a secret can be rotated one process at a time. */
export type Secret = string | readonly string[]

export const KEY_ID_BYTES = 8
/** A shorter secret could be guessed from one recorded handshake. */
export const SECRET_LENGTH_MIN = 16

export function randomSecret(): string {
  return randomBytes(24).toString('base64url')
}

/** In hexadecimal digits. */
export function keyIdOf(secret: string): string {
  return Buffer.from(hkdfSync('sha256', secret, '', 'quorate key id', KEY_ID_BYTES)).toString('hex')
}

/** The secret with which a process authenticates itself. */
export function usedOf(secret: Secret | undefined): string | undefined {
  return allOf(secret)[0]
}

/** The secret with this key id, or else the first. */
export function meantOf(secret: Secret | undefined, keyId: string): string | undefined {
  const [first, ...others] = allOf(secret)
  return others.find((other) => keyIdOf(other) === keyId) ?? first
}

export function allOf(secret: Secret | undefined): readonly string[] {
  return secret === undefined || secret === null ? [] : [secret].flat()
}

/** The second secret, if it is the first with the quotes or the line end of a variable. A program that reads the variable itself has that one. */
export function untrimmedOf(secret: Secret | undefined): string | undefined {
  const [first = '', second] = allOf(secret)
  return second !== undefined && /^[\s"'`]+$/.test(second.replace(first, '')) ? second : undefined
}
