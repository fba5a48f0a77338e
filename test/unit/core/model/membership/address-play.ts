/**
 * Replicas that move between places while others are away, lose their disks, or are cut off; and a client that watches.
 *
 * Each process has its `Addresses`, dials the others round by round, and passes on what it knows, in the order of the real
 * host. What a process stores outlives it, unless its disk is lost; then it is configured with one address that is right. A
 * process that finds another replica at an address than it expects is turned away.
 */
import type { Random } from '../../../../../src/core/base/random.ts'
import { Addresses, readAddresses, writeAddress } from '../../../../../src/core/model/membership/addresses.ts'
import { membershipOf, type Membership } from '../../../../../src/core/model/membership/membership.ts'
import type { RecordWrite } from '../../../../../src/core/model/records/record.ts'

/** A rule that is left out. */
export type Omission = 'gossip' | 'refutation'

export interface PlaySetting {
  readonly replicas: number
  readonly omits?: Omission
}

/** A connection from one process to another. */
interface Link {
  readonly from: Process
  readonly to: Process
}

interface Process {
  readonly id: string
  /** Where it listens; empty for a client. */
  readonly url: string
  readonly addresses: Addresses<Link>
  /** By id of the replica at the other end. */
  readonly links: Map<string, Link>
}

const CLIENT = 'client'
/** As many places as replicas, and some more: what one leaves another soon takes. */
const SPARE_PLACES = 2
/** By then every process has tried every address that it knows, and what it learned by that. */
const ROUNDS = 12

export class AddressPlay {
  moves = 0
  turnedAway = 0
  readonly #random: Random
  readonly #setting: PlaySetting
  readonly #ids: readonly string[]
  readonly #membership: Membership
  readonly #places: readonly string[]
  /** Where all were at first: the configuration of every process, except for one address after a lost disk. */
  readonly #configured: ReadonlyMap<string, string>
  readonly #disks = new Map<string, Map<string, RecordWrite>>()
  readonly #running = new Map<string, Process>()

  constructor(random: Random, setting: PlaySetting) {
    const { replicas } = setting
    this.#random = random
    this.#setting = setting
    this.#ids = Array.from({ length: replicas }, (_, index) => `r${index}`)
    this.#membership = membershipOf(this.#ids.map((id) => ({ id, zone: '' })))
    this.#places = Array.from({ length: replicas + SPARE_PLACES }, (_, port) => `ws://127.0.0.1:${port + 1}`)
    this.#configured = new Map(this.#ids.map((id, index) => [id, this.#places[index] as string]))
    for (const id of this.#ids) this.#start(id, this.#configured.get(id) as string)
    this.#start(CLIENT, '')
    this.settle()
  }

  /**
   * One replica after the other is stopped, and returns at some free place; now and then without its disk. If a third one
   * goes on, another may be down meanwhile, which then returns where it was.
   */
  play(turns: number): void {
    for (let turn = 0; turn < turns; turn++) {
      const id = this.#random.pick(this.#ids)
      const away = this.#ids.length > 2 && this.#random.chance(0.3) ? this.#random.pick(this.#ids) : id
      const { url: before = '' } = this.#stop(away) ?? {}
      if (away !== id) this.#stop(id)
      this.settle()
      if (this.#random.chance(0.2)) this.#disks.delete(id)
      this.#start(id, this.#freePlace(away === id ? '' : before))
      this.moves++
      this.settle()
      if (away !== id) this.#start(away, before)
      this.settle()
    }
  }

  /** Pairs of which the first one does not reach the second, although both run. */
  get lost(): readonly string[] {
    return [...this.#running.values()].flatMap(({ id, links }) => {
      const others = this.#ids.filter((other) => other !== id && this.#running.has(other))
      return others.filter((other) => !links.has(other)).map((other) => `${id} to ${other}`)
    })
  }

  /** Lets every process dial and pass on news for a while. */
  settle(): void {
    for (let round = 0; round < ROUNDS; round++) {
      for (const process of this.#running.values()) {
        for (const id of this.#ids) if (id !== process.id) this.#dial(process, id)
        for (const link of process.links.values()) this.#talk(link)
      }
    }
  }

  #freePlace(reserved: string): string {
    const taken = new Set([reserved, ...[...this.#running.values()].map(({ url }) => url)])
    return this.#random.pick(this.#places.filter((place) => !taken.has(place)))
  }

  #start(id: string, url: string): void {
    const disk = this.#disks.get(id)
    const known = disk === undefined ? [...this.#running.values()].find((other) => other.url !== '') : undefined
    const addresses = new Addresses<Link>({
      membership: this.#membership,
      self: url === '' ? undefined : id,
      advertised: url,
      stored: readAddresses([...(disk?.values() ?? [])]),
      mayReplace: () => true,
    })
    for (const other of this.#ids) {
      const configured = other === known?.id ? known.url : (this.#configured.get(other) as string)
      if (other !== id) addresses.configure(other, configured)
    }
    if (url !== '' && disk === undefined) this.#disks.set(id, new Map())
    const process = { id, url, addresses, links: new Map<string, Link>() }
    this.#running.set(id, process)
    this.#save(process)
  }

  #stop(id: string): Process | undefined {
    const process = this.#running.get(id)
    this.#running.delete(id)
    for (const { links } of this.#running.values()) links.delete(id)
    return process
  }

  #save({ id, url, addresses }: Process): void {
    if (url === '') return
    const writes: RecordWrite[] = []
    for (const address of addresses.all) writeAddress(address, { writes })
    for (const write of writes) this.#disks.get(id)?.set(write.key, write)
  }

  #dial(process: Process, id: string): void {
    if (process.links.has(id)) return
    const url = process.addresses.next(id)
    const there = [...this.#running.values()].find((other) => other.url === url)
    if (there === undefined) return
    if (there.id !== id) {
      this.turnedAway++
      return
    }
    process.addresses.reached(id)
    process.links.set(id, { from: process, to: there })
  }

  /** The one that dialed advertises itself, and its ping is answered with news. */
  #talk(link: Link): void {
    const { from, to } = link
    const own = from.addresses.ownUpdateFor(link)
    if (own !== undefined) this.#learn(to, own)
    if (this.#setting.omits === 'gossip') return
    for (const told of to.addresses.updatesFor(link) ?? []) this.#learn(from, told)
  }

  #learn(process: Process, told: Parameters<Addresses<Link>['learn']>[0]): void {
    if (this.#setting.omits === 'refutation' && told.id === process.id) return
    if (process.addresses.learn(told) !== undefined) this.#save(process)
  }
}
