/**
 * Where each replica can be reached: at the address that is configured here, or at the one that the replica advertises.
 *
 * A replica advertises its address to the members that have accepted its connection, and every process passes on what it
 * knows. The revision orders the addresses of a replica. A replica that hears of another address for itself, such as an
 * earlier one after it lost its disk, raises its revision above that one.
 *
 * An address is only a place to try: the process that answers there proves its id in the handshake. So an outdated address
 * costs time and nothing else, and the configured one is tried in turn while the advertised one does not answer.
 */
import { OWN_KEYSPACE, writeOwn, type Writes } from '../records/own-records.ts'
import type { RecordWrite } from '../records/record.ts'
import { indexOf, type Membership } from './membership.ts'

/** The address that a replica advertises. */
export interface AdvertisedAddress {
  readonly id: string
  /** Empty if the replica no longer advertises one, so that the configured addresses apply. */
  readonly url: string
  /** How often it has changed. */
  readonly revision: number
}

export interface AddressesConfig {
  readonly membership: Membership
  /** The id of the replica in this process; `undefined` for a client. */
  readonly self: string | undefined
  /** What that replica advertises; empty for nothing. */
  readonly advertised: string
  /** What was stored before this start. */
  readonly stored: readonly AdvertisedAddress[]
  /** Whether an advertised address may be dialed in place of the configured one. */
  readonly mayReplace: (advertised: string, configured: string) => boolean
}

interface Route {
  readonly configured: string
  /** That of the last attempt. */
  dialed: string
  /** Attempts without a link, since the last link or the last change of the address. */
  attempts: number
}

/** `Link` stands for a connection of the host, and is only compared. */
export class Addresses<Link extends object> {
  readonly #config: AddressesConfig
  readonly #known = new Map<string, AdvertisedAddress>()
  readonly #routes = new Map<string, Route>()
  /** Rises whenever there is news to pass on. */
  #changes = 0
  /** The changes that the process at the other end of a link knows of. */
  readonly #passedOn = new WeakMap<Link, number>()
  /** The last revision that was advertised over a link. */
  readonly #advertised = new WeakMap<Link, number>()

  constructor(config: AddressesConfig) {
    this.#config = config
    const { self, advertised, stored } = config
    for (const address of stored) if (this.#isMember(address.id)) this.#keep(address)
    if (self === undefined) return
    const { url, revision } = this.#of(self)
    if (url !== advertised) this.#keep({ id: self, url: advertised, revision: revision + 1 })
  }

  /** All that is known, for the disk. */
  get all(): readonly AdvertisedAddress[] {
    return [...this.#known.values()]
  }

  /** Takes over what another process told. Returns what is known now, or `undefined` if it was no news. */
  learn(told: AdvertisedAddress): AdvertisedAddress | undefined {
    const { id, url, revision } = told
    const known = this.#of(id)
    const isNewer = revision > known.revision || (revision === known.revision && url > known.url)
    if (!isNewer || !this.#isMember(id)) return undefined
    // Only the replica itself knows where it is.
    const isWrong = id === this.#config.self && url !== known.url
    return this.#keep(isWrong ? { ...known, revision: revision + 1 } : told)
  }

  /** Another process is the replica now, and can be reached there. Returns what is known now. */
  succeeded(id: string, url: string): AdvertisedAddress {
    return this.#keep({ id, url, revision: this.#of(id).revision + 1 })
  }

  /** What a process that pings this one has to be told; `undefined` if there is no news for it. */
  newsFor(link: Link): readonly AdvertisedAddress[] | undefined {
    if ((this.#passedOn.get(link) ?? 0) === this.#changes) return undefined
    this.#passedOn.set(link, this.#changes)
    return this.all
  }

  /**
   * What the replica in this process has to advertise to a member that has accepted its connection; `undefined` if that
   * one knows it.
   */
  ownFor(link: Link): AdvertisedAddress | undefined {
    const own = this.#known.get(this.#config.self ?? '')
    if (own === undefined || this.#advertised.get(link) === own.revision) return undefined
    this.#advertised.set(link, own.revision)
    return own
  }

  /** Sets the address that is tried unless the replica advertises another. */
  configure(id: string, url: string): void {
    this.#routes.set(id, { configured: url, dialed: url, attempts: 0 })
  }

  /** The address to dial first. */
  preferred(id: string): string {
    return this.#candidates(id)[0] as string
  }

  /** The address to dial now, for a replica that is configured. Each call counts as an attempt that fails, unless `reached` follows. */
  next(id: string): string {
    const candidates = this.#candidates(id)
    const route = this.#routes.get(id) as Route
    route.dialed = candidates[route.attempts++ % candidates.length] as string
    return route.dialed
  }

  /** Where the last attempt went; `undefined` for the replica in this process. */
  dialed(id: string): string | undefined {
    return this.#routes.get(id)?.dialed
  }

  /** The replica answered at the address of the last attempt, which is therefore dialed first the next time. */
  reached(id: string): void {
    const route = this.#routes.get(id)
    if (route !== undefined) route.attempts = Math.max(0, route.attempts - 1)
  }

  #candidates(id: string): readonly string[] {
    const { url } = this.#of(id)
    const configured = this.#routes.get(id)?.configured ?? url
    const isOther = url !== '' && url !== configured && this.#config.mayReplace(url, configured)
    return isOther ? [url, configured] : [configured]
  }

  #keep(address: AdvertisedAddress): AdvertisedAddress {
    const route = this.#routes.get(address.id)
    if (route !== undefined && address.url !== this.#of(address.id).url) route.attempts = 0
    this.#known.set(address.id, address)
    this.#changes++
    return address
  }

  #of(id: string): AdvertisedAddress {
    return this.#known.get(id) ?? { id, url: '', revision: 0 }
  }

  #isMember(id: string): boolean {
    return indexOf(this.#config.membership, id) >= 0
  }
}

const KEY_PREFIX = '/address/'

/** Stores an address among the replica's own records. */
export function writeAddress({ id, url, revision }: AdvertisedAddress, step: Writes): void {
  const value = new TextEncoder().encode(url)
  writeOwn(KEY_PREFIX + id, { kind: 'lww', op: 1, at: revision, value }, step)
}

/** The addresses among a replica's own records. */
export function readAddresses(own: readonly RecordWrite[]): readonly AdvertisedAddress[] {
  return own.flatMap(({ keyspace, key, record }) => {
    if (keyspace !== OWN_KEYSPACE || !key.startsWith(KEY_PREFIX) || record.kind !== 'lww') return []
    const url = new TextDecoder().decode(record.value ?? undefined)
    return [{ id: key.slice(KEY_PREFIX.length), url, revision: record.at }]
  })
}
