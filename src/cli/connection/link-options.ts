/**
 * How commands protect their links: encryption, and certificates from files.
 */
import { readFileSync } from 'node:fs'
import type { Certificates } from '../../runtime/transport/certificates.ts'
import type { Input, Option } from '../terminal/command.ts'
import { UsageError } from '../terminal/failure.ts'

export const LINK_OPTIONS: Readonly<Record<string, Option>> = {
  encrypt: {
    value: 'WHICH',
    help: 'all or none of the links; those to other machines by default, with QUORATE_SECRET',
  },
  'tls-ca': { value: 'FILE', help: 'authorities for wss:// addresses, as PEM; those of Node.js by default' },
}

/** For a process that listens. */
export const CERTIFICATE_OPTIONS: Readonly<Record<string, Option>> = {
  'tls-cert': { value: 'FILE', help: 'certificate, as PEM, to listen for wss:// instead of ws://' },
  'tls-key': { value: 'FILE', help: 'private key of the certificate, as PEM' },
}

/** Throws `UsageError` for another word, and for a file that cannot be read. */
export function linkOptions(input: Input): { readonly encrypt?: boolean; readonly tls?: Certificates } {
  const which = input.text('encrypt')
  if (which !== undefined && which !== 'all' && which !== 'none') {
    throw new UsageError(`--encrypt is ${JSON.stringify(which)}: use all or none.`)
  }
  const files = (['ca', 'cert', 'key'] as const).flatMap((name) => {
    const file = input.text(`tls-${name}`)
    return file === undefined ? [] : [[name, contentOf(file, `--tls-${name}`)] as const]
  })
  return {
    ...(which !== undefined && { encrypt: which === 'all' }),
    ...(files.length > 0 && { tls: Object.fromEntries(files) }),
  }
}

function contentOf(file: string, option: string): Buffer {
  try {
    return readFileSync(file)
  } catch (error) {
    throw new UsageError(`${option} cannot be read: ${(error as Error).message}.`)
  }
}
