/**
 * The guarantees of a run, given its options and faults. The checkers check these and no more.
 */
import { QuorateError } from '../../../core/base/errors.ts'
import type { Random } from '../../../core/base/random.ts'
import type { ClusterLayout } from '../../../core/model/membership/layout.ts'
import { adopt } from '../../../core/model/membership/membership.ts'
import type { Membership } from '../../../core/model/membership/membership.ts'
import { Keyspace, type LevelQuorum } from '../../../core/requests/keyspace.ts'
import type { Receipt } from '../../../core/requests/receipt.ts'
import type { Level } from '../../../core/model/quorum/level.ts'
import { majorityOf } from '../../../core/model/quorum/quorum.ts'
import type { Breakage } from '../world/breakage.ts'
import type { ClusterPlan } from './cluster-plan.ts'
import { shuffled } from './cut-shapes.ts'

export interface GuaranteeSetting {
  readonly cluster: ClusterPlan
  readonly breakage: Breakage | undefined
  readonly keys: readonly string[]
  /** Levels that some reads use instead of the default. */
  readonly readLevels: readonly Level[]
  /** Whether the default levels change. Then no call has another one. */
  readonly isAltered?: boolean
}

type Side = 'read' | 'write'

export class RunGuarantees {
  /** The maximum number of lost disks. Set after the faults are drawn. */
  wipes = 0
  readonly #setting: GuaranteeSetting
  /** The keyspace as a coordinator in each zone sees it. */
  readonly #views: readonly Keyspace[]

  readonly #membership: Membership

  constructor(setting: GuaranteeSetting) {
    this.#setting = setting
    const { keyspace, options, hosts } = setting.cluster
    const membership = { ...setting.cluster.membership }
    this.#membership = membership
    const zones = new Set(hosts.map(({ zone }) => zone))
    this.#views = [...zones].map((zone) => new Keyspace(keyspace, { membership, zone, timeoutMs: options.timeoutMs }))
  }

  /**
   * Whether the quorum of a call intersects all other quorums that count as strict. A receipt is only about the default
   * level of the other side. So levels below the default never count as strict: two of them might not intersect.
   */
  readonly isStrict = (side: Side, receipt: Pick<Receipt, 'level' | 'strict'> & { sloppy?: boolean }): boolean => {
    const { level } = receipt
    const { definition } = this.#setting.cluster.keyspace
    const usual = definition[side]
    const { breakage, isAltered = false } = this.#setting
    if (breakage === 'half-quorums' || breakage === 'disjoint-quorums') return level === usual
    const strict = receipt.strict || (breakage === 'hint-counts-strict' && receipt.sloppy === true)
    return strict && (isAltered || level === usual || Number(level) >= Number(usual))
  }

  /** Whether strict reads are monotonic, because each waits until its value is on a write quorum. */
  get monotonic(): boolean {
    if (this.#setting.breakage === 'no-repair') return true
    const { keys, readLevels } = this.#setting
    return this.#views.every((view) =>
      keys.every((key) =>
        [undefined, 'all' as const, ...readLevels].every((level) => {
          const choice = choiceOf(view, key, level)
          return choice === undefined || !this.isStrict('read', choice) || view.repairFor(choice) === 'blocking'
        }),
      ),
    )
  }

  /** Whether reads at the default level are strict and monotonic, so that watchers never see an older state. */
  get watchersAreMonotonic(): boolean {
    const { keys } = this.#setting
    return (
      this.monotonic &&
      this.#views.every((view) =>
        keys.every((key) => this.isStrict('read', view.readChoice(view.listOf(key), undefined))),
      )
    )
  }

  /**
   * Whether scans count as strict. They return every acknowledged write but repair nothing, so they cannot be checked
   * for monotonic reads.
   */
  get scansAreStrict(): boolean {
    const view = this.#views[0] as Keyspace
    const [key] = this.#setting.keys
    return !this.monotonic && this.isStrict('read', view.readChoice(view.listOf(key ?? ''), undefined))
  }

  /** Adopts a layout in which keys may have other replicas. */
  moved(layout: ClusterLayout): void {
    adopt(this.#membership, layout)
  }

  /** The replicas that hold a key. */
  holdersOf(key: string): readonly number[] {
    return (this.#views[0] as Keyspace).listOf(key).replicas
  }

  /** A majority of the members that contains a read and a write quorum of every key, so that it can work alone. */
  drawCore(random: Random): number[] {
    const members = this.#setting.cluster.membership.members.length
    const order = shuffled(random, members)
    let size = majorityOf(members)
    while (size < members && !this.#works(order.slice(0, size))) size++
    return order.slice(0, size).toSorted((a, b) => a - b)
  }

  #works(core: readonly number[]): boolean {
    return this.#views.every((view) =>
      this.#setting.keys.every((key) => {
        const list = view.listOf(key)
        let mask = 0
        for (const [position, replica] of list.replicas.entries()) if (core.includes(replica)) mask |= 1 << position
        return view.readChoice(list, undefined).quorum.met(mask) && view.writeChoice(list, undefined).quorum.met(mask)
      }),
    )
  }
}

/** `undefined` for a level that names replicas which the key has lost to a new member. Reads with it fail. */
function choiceOf(view: Keyspace, key: string, level: Level | undefined): LevelQuorum | undefined {
  try {
    return view.readChoice(view.listOf(key), level)
  } catch (error) {
    if (error instanceof QuorateError) return undefined
    throw error
  }
}
