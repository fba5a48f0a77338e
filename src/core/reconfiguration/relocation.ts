/**
 * How keys come to this replica and go: it joins a cluster to which it was added, takes keys over from a member that leaves, and may
 * leave itself.
 */
import { hasReached, isLostAt } from '../model/membership/departure.ts'
import type { Member, Membership } from '../model/membership/membership.ts'
import type { KeyspaceDefinition } from '../model/options/keyspace-definition.ts'
import type { Advanced } from '../protocol/message.ts'
import type { ResolvedCore } from '../model/options/options.ts'
import { numbersRecord, writeOwn } from '../model/records/own-records.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Now, Step } from '../protocol/step.ts'
import { Joining } from './joining.ts'
import { Leaving, type LeavingConfig } from './leaving.ts'
import { MovingKeys, PartitionSet } from '../recovery/moving-keys.ts'
import type { Recovery } from '../recovery/recovery.ts'
import type { Copying } from './session-round.ts'

export interface RelocationConfig {
  /** The index of this replica. */
  readonly index: number
  readonly membership: Membership
  readonly options: ResolvedCore
  /** Whether it is being added: others do not know it as `joined`. */
  readonly isJoining?: boolean
  /** The replica's own records at the start. */
  readonly own: readonly RecordWrite[]
  readonly antiEntropy: Copying
  readonly recovery: Recovery
  /** Registered definitions by fingerprint. */
  readonly definitions: ReadonlyMap<number, KeyspaceDefinition>
  readonly hints: LeavingConfig['hints']
  readonly usable: LeavingConfig['usable']
}

export class Relocation {
  readonly #config: RelocationConfig
  #joining: Joining | undefined
  #leaving: Leaving | undefined
  /** Of which members and definitions `#moving` is. */
  #members: readonly Member[] = []
  #known = 0
  #moving: MovingKeys | undefined
  /** The last member that left whose keys this replica has gathered; -1 if there is none. */
  #gatheredFrom = -1

  constructor(config: RelocationConfig) {
    this.#config = config
    const { isJoining, recovery, own } = config
    const gathered = own.find(({ key }) => key === GATHERED_KEY)?.record
    if (gathered?.kind === 'lww') this.#gatheredFrom = gathered.at
    this.membersChanged()
    if (isJoining !== true) return
    this.#joining = new Joining({
      ...config,
      moving: () => this.#movingKeys,
      othersAreWhole: () => recovery.othersAreWhole,
      gather: (now, step) => recovery.gather(this.#movingKeys, now, step),
      joined: () => recovery.join(),
    })
  }

  /** The members have changed, or what is known of them was read at the start. */
  membersChanged(): void {
    const { index, membership, recovery } = this.#config
    const at = membership.members.findIndex(({ leaves = 0 }) => hasReached(leaves, 'placed'))
    const partitions = at < 0 || at === index || at === this.#gatheredFrom ? [] : this.#movingKeys.gainedBy(index)
    const isLate = hasReached(membership.members[at]?.leaves ?? 0, 'joined')
    recovery.lacksInheritance = partitions.length > 0
    recovery.missing = isLate && recovery.lacksInheritance ? new PartitionSet(partitions) : undefined
  }

  tick(now: Now, step: Step): void {
    const { index, membership, recovery } = this.#config
    this.#joining?.tick(now, step)
    if (this.#joining?.isOver === true) this.#joining = undefined
    const leaver = this.#leaver
    if (leaver === undefined) return
    if (leaver === membership.members[index]) {
      // Others have given it up, and see to it.
      if (!isLostAt(leaver.leaves as number)) this.#leave(now, step)
    } else if (recovery.lacksInheritance && hasReached(leaver.leaves as number, 'gathering')) {
      if (recovery.gather(this.#movingKeys, now, step)) {
        this.#gatheredFrom = membership.members.indexOf(leaver)
        writeOwn(GATHERED_KEY, numbersRecord(this.#gatheredFrom, []), step)
        this.membersChanged()
      }
      step.wakeAt = Math.min(step.wakeAt, now.monoMs + GATHER_BEATS * this.#config.options.heartbeatMs)
    }
  }

  #leave(now: Now, step: Step): void {
    const { recovery } = this.#config
    this.#leaving ??= new Leaving({
      ...this.#config,
      moving: () => this.#movingKeys,
      askAnew: () => recovery.askAnew(),
      areWhole: (asked) => recovery.heardSince(asked) && recovery.othersAreWhole && recovery.isWhole,
    })
    this.#leaving.tick(now, step)
  }

  /** A member has stored a stage. */
  answered(answer: Advanced, member: number): void {
    this.#joining?.answered(answer, member)
    this.#leaving?.answered(answer, member)
  }

  get #leaver(): Member | undefined {
    return this.#config.membership.members.find(({ leaves }) => leaves !== undefined)
  }

  get #movingKeys(): MovingKeys {
    const { membership, definitions, antiEntropy } = this.#config
    const known = antiEntropy.definitionsHash()
    if (this.#moving === undefined || this.#members !== membership.members || this.#known !== known) {
      this.#moving = new MovingKeys(definitions.values(), membership)
      this.#members = membership.members
      this.#known = known
    }
    return this.#moving
  }
}

const GATHERED_KEY = '/gathered'
const GATHER_BEATS = 0.25
