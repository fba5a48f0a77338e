/**
 * The transport's limits with their defaults, and the validation of its options.
 *
 * All options from the application are checked here, once, before a socket is opened.
 */
import { isIPv4, isIPv6 } from 'node:net'
import { invalid } from '../../core/base/errors.ts'
import { checkObject, shown } from '../../core/base/shape.ts'
import { checkFields } from '../../core/model/options/options.ts'
import { addressProblem } from './address.ts'
import { isIdentity } from './handshake-frame.ts'
import type { DialOptions, ListenOptions, TransportLimits } from './transport.ts'
import { SECRET_LENGTH_MIN } from './key-id.ts'

const MIB = 2 ** 20
const SECRETS_MAX = 4

const DEFAULTS: TransportLimits = {
  frameBytesMax: 16 * MIB,
  queueBytesMax: 16 * MIB,
  handshakeMsMax: 3000,
  idleMsMax: 10_000,
  unauthenticatedMax: 1024,
  linksMax: 1024,
  backoffMsMin: 50,
  backoffMsMax: 2000,
}

/** Bytes and milliseconds are counted in signed 32 bits by `ws` and by timers. */
const WHOLE_MAX = 2 ** 31 - 1

/** Fills in the defaults. Throws `QUORATE_INVALID_OPTION` for an invalid limit. */
export function resolveLimits(
  given: { readonly [Name in keyof TransportLimits]?: number | undefined } = {},
): TransportLimits {
  checkObject(given, 'transport')
  checkFields(given, Object.keys(DEFAULTS), 'transport')
  const limits = {
    ...DEFAULTS,
    ...Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined)),
  }
  for (const [name, value] of Object.entries(limits)) {
    if (!Number.isInteger(value) || value < 1 || value > WHOLE_MAX) {
      throw invalid(`\`${name}\` must be a whole number from 1 to ${WHOLE_MAX}, and is ${String(value)}.`)
    }
  }
  if (limits.queueBytesMax < limits.frameBytesMax) {
    throw invalid(
      `\`queueBytesMax\` (${limits.queueBytesMax}) must be at least \`frameBytesMax\` (${limits.frameBytesMax}): ` +
        'the largest frame could never be sent.',
    )
  }
  if (limits.backoffMsMax < limits.backoffMsMin) {
    throw invalid(`\`backoffMsMax\` must be at least \`backoffMsMin\` (${limits.backoffMsMin}).`)
  }
  return limits
}

function checkMember({ local, secret, encrypt }: DialOptions | ListenOptions): void {
  if (!isIdentity(local)) {
    throw invalid(
      `${JSON.stringify(local)} cannot be a member: \`clusterId\` and \`id\` need 1 to 256 characters, ` +
        '`incarnation` and `epoch` are whole numbers.',
    )
  }
  checkSecret(secret)
  if (encrypt !== undefined && typeof encrypt !== 'boolean')
    throw invalid(`encrypt is ${shown(encrypt)}: use true or false`)
  if (encrypt === true && isMissing(secret)) {
    throw invalid('encrypt needs a `secret`, from which the key is derived: set the same one on all members')
  }
}

/**
 * The error never shows the secret. Untyped callers may pass bytes, or `null` for none. The further secrets of a list may be short, so
 * that they can be rotated away.
 */
export function checkSecret(secret: unknown): void {
  if (isMissing(secret)) return
  if (Array.isArray(secret)) {
    const isList =
      secret.length > 0 && secret.length <= SECRETS_MAX && secret.every((one) => typeof one === 'string' && one !== '')
    if (!isList) throw invalid(`\`secret\` is not a text, nor a list of 1 to ${SECRETS_MAX} texts that are not empty.`)
  }
  const first: unknown = Array.isArray(secret) ? secret[0] : secret
  if (first === '') throw invalid('`secret` is empty. Set it to what all members share, or leave it out.')
  if (typeof first !== 'string' && !(first instanceof Uint8Array))
    throw invalid('`secret` is not a text: give the same one to all members.')
  if (first.length >= SECRET_LENGTH_MIN) return
  throw invalid(
    `\`secret\` (QUORATE_SECRET) is short enough to be guessed: give at least ${SECRET_LENGTH_MIN} random characters. ` +
      'While a cluster changes its secret, the short one can be the second of the list (QUORATE_OTHER_SECRET).',
  )
}

/** Whether there is no secret. Untyped callers may pass `null`. */
export function isMissing(secret: unknown): boolean {
  return secret === undefined || secret === null
}

/** Throws `QUORATE_INVALID_OPTION` for invalid dial options. */
export function checkDial(options: DialOptions): void {
  checkMember(options)
  const { url, remoteId } = options
  const problem = addressProblem(url)
  if (problem !== undefined) throw invalid(`The address of replica ${remoteId} ${problem}`)
}

/** Throws `QUORATE_INVALID_OPTION` for invalid listen options, and if unauthenticated processes would be admitted. */
export function checkListen(options: ListenOptions): void {
  checkMember(options)
  const { host, port, secret, shared } = options
  if (shared !== undefined) {
    if (!isMissing(secret)) return
    throw invalid(
      '`server` without a secret would admit every process that can reach the application. Set the same `secret` on all members.',
    )
  }
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw invalid(`The port to listen on must be a whole number from 0 to 65535, and is ${port}.`)
  }
  if (host === '') throw invalid('The host to listen on is empty. Name an address of this machine, such as 127.0.0.1.')
  if (isMissing(secret) && !isLoopback(host)) {
    throw invalid(
      `Listening on ${host} without a secret would admit every process that can reach it. ` +
        'Set the same `secret` on all members, or listen on 127.0.0.1.',
    )
  }
}

/** Whether only this machine can reach the host: 127.0.0.0/8, ::1 and localhost. */
export function isLoopback(host: string): boolean {
  if (isIPv4(host)) return host.startsWith('127.')
  if (isIPv6(host)) return host === '::1'
  return host.toLowerCase() === 'localhost'
}
