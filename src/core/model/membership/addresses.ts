/**
 * Replica addresses: the one configured in this process, and the one that the replica advertises.
 *
 * A replica advertises its address to the members that have accepted its connection, and every process gossips what it
 * knows. The revision orders the addresses of a replica. A replica that hears of another address for itself, such as an
 * earlier one after it lost its disk, raises its revision above that one.
 *
 * An address is only a hint: the process that answers there proves its id in the handshake. So an outdated address
 * costs nothing but time. While the advertised address does not answer, it alternates with the configured one.
 */
import { OWN_KEYSPACE, writeOwn, type Writes } from '../records/own-records.ts'
import type { RecordWrite } from '../records/record.ts'
import { indexOf, type Membership } from './membership.ts'

/** The address that a replica advertises. */
export interface AdvertisedAddress {
  readonly id: string
  /** Empty if the replica no longer advertises one, so that the configured addresses apply. */
  readonly url: string
  /** The number of times that the address has changed. */
  readonly revision: number
}

export interface AddressesConfig {
  readonly membership: Membership
  /** The id of the replica in this process; `undefined` for a client. */
  readonly self: string | undefined
  /** The address that this replica advertises; empty for none. */
  readonly advertised: string
  /** The addresses stored before this start. */
  readonly stored: readonly AdvertisedAddress[]
  /** Whether an advertised address may be dialed in place of the configured one. */
  readonly mayReplace: (advertised: string, configured: string) => boolean
}

interface KnownAddress {
  readonly configured: string
  /** The address of the last attempt. */
  dialed: string
  /** Failed attempts since the last link or the last change of the address. */
  attempts: number
}

/** `Link` stands for a connection of the host, and is only compared. */
export class Addresses<Link extends object> {
  readonly #config: AddressesConfig
  #self: string | undefined
  readonly #known = new Map<string, AdvertisedAddress>()
  readonly #routes = new Map<string, KnownAddress>()
  /** Increases with every change. */
  #changes = 0
  /** The value of `#changes` that each link's peer has been sent. */
  readonly #passedOn = new WeakMap<Link, number>()
  /** The last revision that was advertised over a link. */
  readonly #advertised = new WeakMap<Link, number>()
  /** When a member was first told that this replica has left its earlier address. -Infinity if it has not moved. */
  #announcedAtMs = -Infinity

  constructor(config: AddressesConfig) {
    this.#config = config
    const { self, advertised, stored } = config
    for (const address of stored) if (this.#isMember(address.id)) this.#store(address)
    this.become(self, advertised)
  }

  /** This process runs the replica with this id from now on, or none. */
  become(self: string | undefined, advertised: string): void {
    this.#self = self
    if (self === undefined) return
    this.#routes.delete(self)
    const { url, revision } = this.#of(self)
    if (url !== advertised) this.#store({ id: self, url: advertised, revision: revision + 1 })
    this.#announcedAtMs = url === advertised || url === '' ? -Infinity : Infinity
  }

  /** For how long the members have been passing on the address of this replica. Negative until the first has been told. */
  announcedForMs(nowMs: number): number {
    return nowMs - this.#announcedAtMs
  }

  /** The result of `ownUpdateFor` has been sent. */
  announced(nowMs: number): void {
    this.#announcedAtMs = Math.min(this.#announcedAtMs, nowMs)
  }

  /** All known addresses, for storage. */
  get all(): readonly AdvertisedAddress[] {
    return [...this.#known.values()]
  }

  /** Merges an address from another process. Returns the resulting address, or `undefined` if nothing changed. */
  learn(reported: AdvertisedAddress): AdvertisedAddress | undefined {
    const { id, url, revision } = reported
    const known = this.#of(id)
    const isNewer = revision > known.revision || (revision === known.revision && url > known.url)
    if (!isNewer || !this.#isMember(id)) return undefined
    // The replica itself is the authority on its address.
    const isWrong = id === this.#self && url !== known.url
    return this.#store(isWrong ? { ...known, revision: revision + 1 } : reported)
  }

  /** The replica's process was replaced by one at this URL. Returns the resulting address. */
  processReplaced(id: string, url: string): AdvertisedAddress {
    return this.#store({ id, url, revision: this.#of(id).revision + 1 })
  }

  /** The addresses to send to a process that pings this one; `undefined` if it is up to date. */
  updatesFor(link: Link): readonly AdvertisedAddress[] | undefined {
    if ((this.#passedOn.get(link) ?? 0) === this.#changes) return undefined
    this.#passedOn.set(link, this.#changes)
    return this.all
  }

  /** This replica's address for a member that has accepted its connection; `undefined` if the member has it. */
  ownUpdateFor(link: Link): AdvertisedAddress | undefined {
    const own = this.#known.get(this.#self ?? '')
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
    const route = this.#routes.get(id) as KnownAddress
    route.dialed = candidates[route.attempts++ % candidates.length] as string
    return route.dialed
  }

  /** The address of the last attempt; `undefined` for the replica in this process. */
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

  #store(address: AdvertisedAddress): AdvertisedAddress {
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
