/**
 * Filters the requests of a client with its own rights, before they reach the replica.
 *
 * There is one filter per link. It caches the client's rights in each keyspace, so a message costs one lookup.
 */
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { definitionFingerprint } from '../../core/model/options/keyspace-definition.ts'
import { MEMBERSHIP, type KeyspaceRights, type Rights } from '../../core/model/options/rights.ts'
import type { RequestMessage } from '../codec/message-codec.ts'
import type { Link } from '../transport/transport.ts'
import { missingFor, type Holder } from './required-rights.ts'

/** The keyspaces that the replica has registered. */
export interface Registry {
  definitionOf(fingerprint: number): KeyspaceDefinition | undefined
  registered(name: string): KeyspaceDefinition | undefined
}

export interface RequestFilterConfig {
  /** The name of the client, and the id of its process. */
  readonly client: string
  readonly id: string
  readonly link: Link
  readonly rights: Rights
  readonly registry: () => Registry | undefined
}

/** The size of the cache of keyspace rights. */
const KEYSPACES_MAX = 1_024

export class RequestFilter implements Holder {
  readonly client: string
  readonly link: Link
  readonly #config: RequestFilterConfig
  readonly #keyspaces = new Map<number, KeyspaceRights>()
  #lastFingerprint = -1
  #last: KeyspaceRights | undefined

  constructor(config: RequestFilterConfig) {
    this.client = config.client
    this.link = config.link
    this.#config = config
  }

  /** The right that the client lacks for this message. */
  missingFor(message: RequestMessage): string | undefined {
    return missingFor(this, message)
  }

  /** `undefined` for a keyspace that is not registered here, whose requests the replica refuses anyway. */
  rightsIn(keyspace: number): KeyspaceRights | undefined {
    if (keyspace === this.#lastFingerprint) return this.#last
    let rights = this.#keyspaces.get(keyspace)
    if (rights === undefined) {
      const definition = this.#config.registry()?.definitionOf(keyspace)
      if (definition === undefined) return undefined
      rights = this.#config.rights.in(definition.name)
      if (this.#keyspaces.size >= KEYSPACES_MAX) this.#keyspaces.clear()
      this.#keyspaces.set(keyspace, rights)
    }
    this.#lastFingerprint = keyspace
    this.#last = rights
    return rights
  }

  reads(keyspace: number, key: string): string | undefined {
    return this.rightsIn(keyspace)?.toRead(key)
  }

  readsFrom(keyspace: number, prefix: string): string | undefined {
    return this.rightsIn(keyspace)?.toReadFrom(prefix)
  }

  writes(keyspace: number, key: string): string | undefined {
    return this.rightsIn(keyspace)?.toWrite(key)
  }

  uses(keyspace: number): string | undefined {
    return this.rightsIn(keyspace)?.toOpen()
  }

  proposes(keyspace: number, key: string): string | undefined {
    const isLed = this.#config.registry()?.definitionOf(keyspace)?.leader === true
    return isLed ? MEMBERSHIP : this.writes(keyspace, key)
  }

  /**
   * Offering options for a registered name changes nothing. A new definition could be crafted to collide with the
   * fingerprint of another keyspace.
   */
  opens({ name, definition }: Extract<RequestMessage, { readonly kind: 'open' }>): string | undefined {
    const rights = this.#config.rights.in(name)
    const registry = this.#config.registry()
    if (definition === undefined || registry?.registered(name) !== undefined) return rights.toOpen()
    const namesake = registry?.definitionOf(definitionFingerprint(definition))
    return namesake === undefined ? rights.toRegister() : MEMBERSHIP
  }

  /** A drop affects all keys. */
  drops(name: string): string | undefined {
    return this.#config.rights.in(name).toRegister()
  }

  /** Whether the client may know that there is a keyspace of this name. */
  mayHearOf(name: string): boolean {
    return this.#config.rights.in(name).toOpen() === undefined
  }

  /** Whether the client may learn the options of a keyspace and not choose them. */
  mayOnlyAsk(name: string): boolean {
    return this.#config.rights.in(name).toRegister() !== undefined
  }

  /** Calls go to the leader of a keyspace, so any client of the keyspace may find it. */
  observes(group: string): string | undefined {
    const [kind, name] = partsOf(group)
    return kind === 'keyspace' ? this.#config.rights.in(name).toOpen() : this.#config.rights.toLead(name)
  }

  /** Only replicas lead keyspaces, and a client campaigns only under its own id. */
  leads(group: string, holder?: string): string | undefined {
    const [kind, name] = partsOf(group)
    if (kind === 'keyspace' || (holder !== undefined && holder !== this.#config.id)) return MEMBERSHIP
    return this.#config.rights.toLead(name)
  }
}

function partsOf(group: string): readonly [kind: string, name: string] {
  const colon = group.indexOf(':')
  return [group.slice(0, colon), group.slice(colon + 1)]
}
