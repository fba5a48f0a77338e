/**
 * The clients that a node knows, each with a secret and rights of its own.
 *
 * A link belongs to the client whose secret it has proved, whatever it says of itself.
 */
import { createHash, timingSafeEqual } from 'node:crypto'
import { invalid } from '../../core/base/errors.ts'
import { checkList, checkObject, shown } from '../../core/base/shape.ts'
import { checkId } from '../../core/model/membership/membership.ts'
import { checkFields } from '../../core/model/options/options.ts'
import { Rights } from '../../core/model/options/rights.ts'
import { RIGHT_BYTES_MAX, RIGHTS_MAX } from '../codec/message-tables.ts'
import { keyIdOf } from '../transport/key-id.ts'

/** A client with a secret of its own. The same on every node. */
export interface ClientAccess {
  /** For messages about it, and for HTTP: letters, digits, dots, dashes, underscores. */
  readonly name: string
  /** What it gives as its `secret`: at least 16 random characters, and another one for each client. */
  readonly secret: string
  /**
   * Its rights, such as `read flags/*`, `write carts/eu:*` or `lead reports`.
   *
   * `*` at the end stands for any continuation. Who may write keys may read them as well. `lead` is for groups and locks.
   */
  readonly may: readonly string[]
}

export interface KnownClient {
  readonly name: string
  readonly secret: string
  readonly may: readonly string[]
  readonly rights: Rights
}

const SECRET_LENGTH_MIN = 16
const CLIENTS_MAX = 10_000
const FIELDS = ['name', 'secret', 'may']

export class ClientTable {
  readonly #byKey = new Map<string, KnownClient>()
  readonly #byName = new Map<string, KnownClient>()

  /** Throws `QUORATE_INVALID_OPTION`. No message shows a secret. */
  constructor(clients: unknown, secret: unknown) {
    checkList(clients, 'clients')
    if (secret === undefined || secret === null) {
      throw invalid('clients needs a `secret` for the cluster too, or a client could leave its own out and be a member')
    }
    if (clients.length > CLIENTS_MAX) throw invalid(`clients has ${clients.length} entries: ${CLIENTS_MAX} are allowed`)
    const clusterKey = keyIdOf(secret as string)
    for (const [index, client] of clients.entries()) {
      const known = knownClient(client, `clients[${index}]`)
      const key = keyIdOf(known.secret)
      if (this.#byName.has(known.name)) throw invalid(`clients has ${known.name} twice`)
      const other = key === clusterKey ? 'the cluster' : this.#byKey.get(key)?.name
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

function knownClient(client: unknown, where: string): KnownClient {
  checkObject(client, where)
  checkFields(client, FIELDS, where)
  const { name, secret, may } = client as { readonly [Field in keyof ClientAccess]?: unknown }
  checkId(name, `a name for ${where}`)
  const named = `clients.${name as string}`
  if (typeof secret !== 'string' || secret.length < SECRET_LENGTH_MIN) {
    throw invalid(`${named}.secret is too short, or missing: give at least ${SECRET_LENGTH_MIN} random characters`)
  }
  checkList(may, `${named}.may`)
  if (may.length > RIGHTS_MAX) throw invalid(`${named}.may has ${may.length} rights: ${RIGHTS_MAX} are allowed`)
  const rights = new Rights(may, `${named}.may`)
  const texts = may as readonly string[]
  const long = texts.find((right) => Buffer.byteLength(right) > RIGHT_BYTES_MAX)
  if (long !== undefined) throw invalid(`${named}.may has ${shown(long)}: a right has at most ${RIGHT_BYTES_MAX} bytes`)
  return { name: name as string, secret, may: [...texts], rights }
}

/** Only texts of one length can be compared in the same time. */
function hashOf(text: string): Buffer {
  return createHash('sha256').update(text).digest()
}
