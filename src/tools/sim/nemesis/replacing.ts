/**
 * Replaces replicas: a new process without data takes over from one that the other replicas cannot reach, while clients
 * still can. The members agree one by one, and some crash meanwhile. In production the new process asks them over its
 * own links (reconfiguration/replacement-request.ts); here it learns at once when one has agreed.
 */
import type { Random } from '../../../core/base/random.ts'
import { membershipFor, type Membership } from '../../../core/model/membership/membership.ts'
import {
  ProcessReplacements,
  writeReplacement,
  type ProcessReplacement,
} from '../../../core/model/membership/process-replacements.ts'
import { isReplacementKnown } from '../../../core/reconfiguration/replacement-quorum.ts'
import { NodeClock } from '../world/clocks.ts'
import { SimDisk } from '../world/disk.ts'
import type { ReplaceFault } from '../plans/faults.ts'
import { SimHost } from '../world/host.ts'
import type { Link, Network } from '../world/network.ts'
import type { AddressBook } from '../world/address-book.ts'
import type { Simulator } from '../world/simulator.ts'
import { setOf } from '../../../core/model/membership/member-set.ts'

export interface ReplacingParts {
  readonly simulator: Simulator
  readonly network: Network
  readonly random: Random
  readonly addressBook: AddressBook
  /** A successor replaces its predecessor in this array. */
  readonly hosts: SimHost[]
  /** The addresses that are free for new processes. */
  readonly addresses: number[]
  /** Whether replicas vote for leaders. A new process begins to vote long after it begins to serve. */
  readonly hasElections: boolean
}

const ASK_MS = 200

export class Replacing {
  /** The processes that were replaced. */
  readonly former: SimHost[] = []
  /** Replicas whose new process has not started. */
  readonly #pending = new Set<number>()
  readonly #parts: ReplacingParts

  constructor(parts: ReplacingParts) {
    this.#parts = parts
  }

  /** Whether a replica has lost its process and data, and has no successor yet. */
  get isUnderWay(): boolean {
    return this.#pending.size > 0
  }

  /** Whether any replica can be replaced now, which requires that all are in sync. */
  get isPossible(): boolean {
    const { hosts, hasElections } = this.#parts
    const isInSync = (host: SimHost): boolean => {
      return host.isUp && !host.isLost && !host.isNewAcceptor && !(hasElections && host.votesAreLost)
    }
    const isFree = (host: SimHost): boolean =>
      host.config.disk === undefined || host.isWaiting || (host.hasLeft && !host.isMissed) || isInSync(host)
    return !this.isUnderWay && hosts.every(isFree)
  }

  /** Whether this replica can be replaced now. It must be a current member. */
  canReplace(index: number): boolean {
    return this.isPossible && this.#parts.hosts[index]?.isWaiting !== true && this.#parts.hosts[index]?.hasLeft !== true
  }

  /** Returns the function that ends the fault. */
  begin({ host: index, beside, isKilled }: ReplaceFault): () => void {
    const { hosts, network, random, addresses, addressBook } = this.#parts
    const host = hosts[index] as SimHost
    const address = addresses.shift() as number
    this.#pending.add(index)
    if (isKilled) host.leave()
    const addressesOf = (side: readonly SimHost[]): readonly number[] => side.map(({ config }) => config.address)
    const there = addressesOf([host, ...hosts.filter((_, other) => beside.includes(other))])
    const here = [...addressesOf(hosts).filter((other) => !there.includes(other)), address]
    const links = here.flatMap((from) =>
      there.flatMap((to): Link[] => [
        { from, to },
        { from: to, to: from },
      ]),
    )
    for (const link of links) network.cut(link, false)
    const { name, replacements } = host.config
    const successor = { successor: `${name}${address}`, url: '' }
    const replacement = new ProcessReplacements(membershipFor(host.layout), replacements).next(index, successor, random)
    addressBook.add(address, { replica: index, number: replacement.number })
    const change: Change = { host, address, replacement, beside, views: new Map(), isValid: false }
    this.#ask(change)
    return () => {
      change.beside = []
      for (const link of links) network.mend(link, false)
    }
  }

  /** Asks the members until enough have agreed. */
  #ask(change: Change): void {
    const { hosts, simulator, random } = this.#parts
    const { host, replacement, beside } = change
    if (change.isValid) return
    for (const member of hosts) {
      const { index, disk } = member.config
      const isAsked = disk !== undefined && index !== host.config.index && !beside.includes(index)
      if (!isAsked) continue
      simulator.after(random.fraction() * ASK_MS, () => {
        member.use((process, now) => {
          process.learnReplacements([replacement], now, () => this.#agreed(change, index, process.membership))
        })
      })
    }
    simulator.after(2 * ASK_MS, () => this.#ask(change))
  }

  /** Each member decides by its own view of the membership whether enough members have agreed. */
  #agreed(change: Change, member: number, view: Membership): void {
    const { host, replacement } = change
    const { index, keyspace, breakage } = host.config
    change.views.set(member, view)
    // The requesting process restarts its count when a member that agreed has left.
    const views = [...change.views].filter(([other]) => this.#parts.hosts[other]?.hasLeft === false)
    const informed = setOf(views.map(([other]) => other))
    const isEnoughFor = (membership: Membership): boolean => {
      return isReplacementKnown({ membership, definitions: [keyspace.definition], replica: index, informed })
    }
    const isEnough = breakage === 'succession-unknown' || views.every(([, known]) => isEnoughFor(known))
    if (!isEnough || change.isValid) return
    change.isValid = true
    this.#parts.simulator.after(1, () => this.#start(change, replacement))
  }

  #start({ host, address }: Change, replacement: ProcessReplacement): void {
    const { hosts, random, network } = this.#parts
    const { index } = host.config
    this.#pending.delete(index)
    const disk = new SimDisk(random.fork())
    const step = { writes: [] }
    writeReplacement(replacement, step)
    for (const write of step.writes) disk.replace(write)
    const own = { address, disk, random: random.fork(), clock: new NodeClock(0), replacements: [replacement] }
    const successor = new SimHost({ ...host.config, ...own })
    successor.watcher = host.watcher
    successor.initialLayout = host.config.isAdded ? host.layout : host.initialLayout
    this.former.push(host)
    hosts[index] = successor
    network.join(successor)
    successor.startEmpty()
  }
}

interface Change {
  readonly host: SimHost
  readonly address: number
  readonly replacement: ProcessReplacement
  /** Hosts that the new process cannot reach yet. */
  beside: readonly number[]
  /** The members that have agreed, each with its view of the membership when it was last asked. */
  readonly views: Map<number, Membership>
  /** Whether the new process can begin. */
  isValid: boolean
}
