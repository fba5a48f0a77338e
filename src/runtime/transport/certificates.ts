/**
 * Certificates for links over `wss://`: what the application gives, whether it can be used, and what is wrong with that of
 * another process.
 *
 * They can be replaced while links are up. New links use the new ones.
 */
import { X509Certificate } from 'node:crypto'
import { createSecureContext } from 'node:tls'
import { invalid } from '../../core/base/errors.ts'
import { checkObject } from '../../core/base/shape.ts'
import { checkFields } from '../../core/model/options/options.ts'

/** In PEM format, as `node:tls` takes them. */
export interface Certificates {
  /** The private key of this replica. Only with `cert`. */
  readonly key?: string | Buffer
  /** The certificate of this replica, and those between it and the authority. None by default. */
  readonly cert?: string | Buffer
  /** The authorities whose certificates are accepted from other replicas. Those that Node.js knows by default. */
  readonly ca?: string | Buffer
}

/** Throws `QUORATE_INVALID_OPTION` for certificates that cannot be used, or not any more. */
export function checkCertificates(given: unknown, allowed: readonly string[] = ['key', 'cert', 'ca']): void {
  if (given === undefined) return
  checkObject(given, 'tls')
  checkFields(given, allowed, 'tls')
  const { key, cert, ca } = given as Certificates
  if ((key === undefined) !== (cert === undefined)) {
    throw invalid(`tls has ${key === undefined ? 'a cert without its key' : 'a key without its cert'}: give both`)
  }
  for (const [name, pem] of Object.entries({ cert, ca })) if (pem !== undefined) checkDates(name, pem)
  try {
    createSecureContext(given)
  } catch (error) {
    throw invalid(`tls cannot be used: ${(error as Error).message}`)
  }
}

function checkDates(name: string, pem: string | Buffer): void {
  let certificate: X509Certificate
  try {
    certificate = new X509Certificate(pem)
  } catch {
    throw invalid(`tls.${name} is not a certificate in PEM format`)
  }
  if (Date.parse(certificate.validTo) < Date.now()) throw invalid(`tls.${name} has expired on ${certificate.validTo}`)
}

/** Codes of Node for certificates that are not accepted (node:tls, "X509 certificate error codes"). */
const REFUSED = /CERT|^UNABLE_TO_|^INVALID_(?:CA|PURPOSE)$|^HOSTNAME_MISMATCH$/

/** Why the certificate at an address is not accepted; nothing for another error. */
export function certificateProblem({ code = '', message }: NodeJS.ErrnoException): string | undefined {
  return REFUSED.test(code) ? `its certificate is not accepted: ${message} (${code})` : undefined
}
