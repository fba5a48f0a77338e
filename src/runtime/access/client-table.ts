/**
 * The clients that a node knows, each with a secret and rights of its own.
 *
 * A link belongs to the client whose secret it has proved, whatever identity it claims.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { invalid } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { checkId } from '../../core/model/membership/membership.ts'
import { Rights } from '../../core/model/options/rights.ts'
import { RIGHT_BYTES_MAX, RIGHTS_MAX } from '../codec/message-tables.ts'
import { allOf, keyIdOf, SECRET_LENGTH_MIN, type Secret } from '../transport/key-id.ts'

/** A client with a secret of its own. The same on every node. */
export interface ClientAccess {
  /** Its name in error messages and for HTTP: letters, digits, dots, dashes, underscores. */
  readonly name: string
  /** The client's `secret` option: at least 16 random characters, and different for each client. */
  readonly secret: string
  /**
   * Its rights, such as `read flags/*`, `write carts/eu:*` or `lead reports`.
   *
   * A trailing `*` matches any suffix. The right to write keys includes reading them. `lead` is for groups and locks.
   */
  readonly may: readonly string[]
}

export interface KnownClient {
  readonly name: string
  readonly secret: string
  readonly may: readonly string[]
  readonly rights: Rights
}

const CLIENTS_MAX = 10_000
const EXAMPLE = '{ "name": …, "secret": …, "may": […] }'
const FIELDS = ['name', 'secret', 'may']

export class ClientTable {
  readonly #byKey = new Map<string, KnownClient>()
  readonly #byName = new Map<string, KnownClient>()

  /** Throws `QUORATE_INVALID_OPTION`. No message shows a secret. */
  constructor(clients: unknown, secret: unknown) {
    if (!Array.isArray(clients)) throw invalid(`clients is of another shape: give a list of ${EXAMPLE}`)
    if (secret === undefined || secret === null) {
      throw invalid('clients needs a `secret` for the cluster too, or a client could leave its own out and be a member')
    }
    if (clients.length > CLIENTS_MAX) throw invalid(`clients has ${clients.length} entries: ${CLIENTS_MAX} are allowed`)
    const clusterKeys = new Set(allOf(secret as Secret).map(keyIdOf))
    for (const [index, client] of clients.entries()) {
      const known = knownClient(client, `clients[${index}]`)
      const key = keyIdOf(known.secret)
      if (this.#byName.has(known.name)) throw invalid(`clients has ${known.name} twice`)
      const other = clusterKeys.has(key) ? 'the cluster' : this.#byKey.get(key)?.name
      if (other !== undefined) throw invalid(`clients.${known.name} has the secret of ${other}: give it one of its own`)
      this.#byName.set(known.name, known)
      this.#byKey.set(key, known)
    }
  }

  /** The client whose secret has this key id (transport/key-id.ts). */
  withKey(keyId: string): KnownClient | undefined {
    return this.#byKey.get(keyId)
  }

  /** The client that proves its name with its secret. */
  named(name: string, secret: string): KnownClient | undefined {
    const known = this.#byName.get(name)
    return known !== undefined && timingSafeEqual(hashOf(secret), hashOf(known.secret)) ? known : undefined
  }

  get(name: string): KnownClient | undefined {
    return this.#byName.get(name)
  }

  /** Whether a client of an earlier table has the same secret and rights in this one. */
  hasSame(before: KnownClient | undefined): boolean {
    const now = before && this.#byName.get(before.name)
    return now?.secret === before?.secret && JSON.stringify(now?.may) === JSON.stringify(before?.may)
  }
}

/** A secret can be anywhere in a malformed entry, so messages show only well-formed names and rights. */
function knownClient(client: unknown, where: string): KnownClient {
  if (typeof client !== 'object' || client === null || Symbol.iterator in client)
    throw invalid(`${where} is not an object: give ${EXAMPLE}`)
  const other = Object.keys(client).find((field) => !FIELDS.includes(field))
  if (other !== undefined) throw invalid(`${harmless(other)} is not an option of ${where}: use ${FIELDS.join(', ')}`)
  const { name, secret, may } = client as { readonly [Field in keyof ClientAccess]?: unknown }
  try {
    checkId(name, 'a name')
  } catch {
    throw invalid(
      `${harmless(name)} is not a name for ${where}: use up to 64 letters, digits, dots, dashes, underscores`,
    )
  }
  // Name and secret may have been swapped.
  const named = (name as string).length < SECRET_LENGTH_MIN ? `clients.${name as string}` : where
  if (typeof secret !== 'string' || secret.length < SECRET_LENGTH_MIN) {
    throw invalid(`${named}.secret is too short, or missing: give at least ${SECRET_LENGTH_MIN} random characters`)
  }
  if (!Array.isArray(may)) throw invalid(`${named}.may is ${harmless(may)}: give a list`)
  if (may.length > RIGHTS_MAX) throw invalid(`${named}.may has ${may.length} rights: ${RIGHTS_MAX} are allowed`)
  const wrong: unknown = may.find(
    (right) => typeof right !== 'string' || !/^(read|write|lead) /.test(right) || right.includes(secret),
  )
  if (wrong !== undefined) {
    throw invalid(
      `${named}.may has ${harmless(wrong)}: use rights such as "read flags/*", "write carts/*" or "lead reports"`,
    )
  }
  const rights = new Rights(may, `${named}.may`)
  const texts = may as readonly string[]
  const long = texts.find((right) => Buffer.byteLength(right) > RIGHT_BYTES_MAX)
  if (long !== undefined) throw invalid(`${named}.may has ${shown(long)}: a right has at most ${RIGHT_BYTES_MAX} bytes`)
  return { name: name as string, secret, may: [...texts], rights }
}

/** Shows a value only if it is too short to be a secret. */
function harmless(value: unknown): string {
  const text = shown(value)
  return text.length < SECRET_LENGTH_MIN + 2
    ? text
    : typeof value === 'string'
      ? `a text of ${value.length} characters`
      : 'another kind of value'
}

/** A constant-time comparison needs inputs of equal length. */
function hashOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
