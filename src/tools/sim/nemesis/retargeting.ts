/**
 * Gives the cluster a series of target memberships during calls and faults, often before it has reached the last one.
 * Like a program (api/members/member-changes.ts), it only requests changes and starts the processes of new members.
 */
import type { Random } from '../../../core/base/random.ts'
import { isPresent, presentIn, type ClusterLayout } from '../../../core/model/membership/layout.ts'
import { definitionFingerprint } from '../../../core/model/options/keyspace-definition.ts'
import type { ChangeRequest } from '../../../core/protocol/layout-message.ts'
import { isSettled } from '../../../core/reconfiguration/plan.ts'
import { additionOf, type TargetChange } from '../plans/members-plan.ts'
import type { SimHost } from '../world/host.ts'
import type { Simulator } from '../world/simulator.ts'
import type { Replacing } from './replacing.ts'
import { USUAL_COPIES } from '../../../core/model/options/quorum-options.ts'

export interface RetargetingParts {
  readonly simulator: Simulator
  readonly random: Random
  readonly hosts: readonly SimHost[]
  readonly replacing: Replacing
  readonly changes: readonly TargetChange[]
}

const ASK_MS = 200

export class Retargeting {
  /** The latest layout that any process has known. */
  layout: ClusterLayout
  /** Whether the members have not reached their final target yet. */
  isPending = true
  readonly #parts: RetargetingParts
  /** The first one is requested once it is due. */
  readonly #changes: TargetChange[]
  #grantedAtUs = 0
  #isDue = false

  constructor(parts: RetargetingParts) {
    this.#parts = parts
    this.#changes = [...parts.changes]
    this.layout = (parts.hosts[0] as SimHost).config.membership.layout
  }

  start(): void {
    this.#poll()
  }

  /** The number of new members that hold keys and are in sync. */
  get added(): number {
    const { founders, now } = this.layout
    return now.holders.filter((holder) => holder >= founders.length && this.#parts.hosts[holder]?.isLost === false)
      .length
  }

  #poll(): void {
    const { simulator, random, hosts } = this.#parts
    for (const { layout } of hosts) if (layout.number > this.layout.number) this.layout = layout
    for (const host of hosts) this.#follow(host)
    const request = this.#nextRequest()
    const members = hosts.filter(({ config, isUp }) => config.disk !== undefined && isUp)
    if (request !== undefined && members.length > 0)
      random.pick(members).use((process, now) => process.requestChange(request, now))
    this.isPending = this.#changes.length > 0 || !isSettled(this.layout)
    if (this.isPending) simulator.after(ASK_MS * (0.5 + random.fraction()), () => this.#poll())
  }

  /** Acts as an operator: starts new members, stops removed ones, and gives clients an address that still answers. */
  #follow(host: SimHost): void {
    const { layout } = this
    const { index, disk } = host.config
    if (disk === undefined) {
      host.initialLayout = layout
      const isStranded = presentIn(host.layout).every((member) => this.#parts.hosts[member]?.hasLeft === true)
      if (isStranded) host.use((process, now) => process.learn(layout, now))
    } else if (host.isWaiting && isPresent(layout, index)) {
      host.initialLayout = layout
      host.startEmpty()
    } else if (layout.members[index]?.removedIn !== undefined) {
      host.isMissed = false
      host.leave()
    }
  }

  #nextRequest(): ChangeRequest | undefined {
    const [change] = this.#changes
    if (change === undefined || !(this.#isDue ||= this.#begins(change))) return undefined
    const request = this.#requestFor(change)
    if (request !== undefined) return request
    this.#changes.shift()
    this.#isDue = false
    this.#grantedAtUs = this.#parts.simulator.nowUs
    return undefined
  }

  #begins({ afterMs, waits, lost }: TargetChange): boolean {
    const { simulator, hosts, replacing } = this.#parts
    if (simulator.nowUs < this.#grantedAtUs + 1_000 * afterMs || (waits && !isSettled(this.layout))) return false
    const host = hosts[lost ?? -1]
    if (host === undefined) return true
    if (!replacing.isPossible) return false
    host.isMissed = true
    host.leave()
    return true
  }

  /** `undefined` once the layout has the change. Members are added in the order of their hosts, so the indexes agree. */
  #requestFor({ target, n }: TargetChange): ChangeRequest | undefined {
    const { hosts } = this.#parts
    const { members, now, next, copies } = this.layout
    const coming = hosts[members.length]
    if (coming !== undefined && target.some((index) => index >= members.length)) return additionOf(coming.config)
    // A member of the target may have been removed by now. Then current holders of the keys stay instead.
    const kept = target.filter((index) => isPresent(this.layout, index))
    const others = [...new Set([...now.holders, ...(next?.holders ?? [])])].filter((index) => !kept.includes(index))
    const ids = [...kept, ...others].slice(0, target.length).map((index) => members[index]?.id ?? '')
    const isNamed = (id: string): boolean => this.layout.target.includes(id)
    if (ids.length !== this.layout.target.length || !ids.every(isNamed)) return { kind: 'set', ids }
    const keyspace = definitionFingerprint((hosts[0] as SimHost).config.keyspace.definition)
    // If no holder could stay instead, more copies than members would be refused.
    const most = Math.min(n ?? 0, Math.max(ids.length, USUAL_COPIES))
    return n === undefined || { ...now.copies, ...next?.copies, ...copies }[keyspace] === most
      ? undefined
      : { kind: 'copies', keyspace, n: most }
  }
}
