/**
 * The latest known incarnation and boot counter of every other member, stored on disk.
 *
 * A replica learns them from the announcements and answers of each member, and from the members of its recovery
 * quorum, which report all that they know. So this knowledge survives when disks are lost one after the other.
 */
import { NO_BOOT, readBootRecord, writeBootRecord, type BootRecord } from './boot-counter.ts'
import { indexOf, nameIn, type Membership } from '../model/membership/membership.ts'
import type { RecordWrite } from '../model/records/record.ts'
import type { Step } from '../protocol/step.ts'
import { isPresent } from '../model/membership/layout.ts'

export interface MemberHistoryConfig {
  readonly index: number
  readonly membership: Membership
}

/** Numbers per member in an encoded list. */
const SIZE = 5

export class MemberHistory {
  readonly #config: MemberHistoryConfig
  readonly #known = new Map<number, BootRecord>()

  constructor(config: MemberHistoryConfig) {
    this.#config = config
  }

  /** Loads one of the replica's own records at start. Returns false if it is about something else. */
  load(write: RecordWrite): boolean {
    const read = readBootRecord(write)
    const member = read === undefined ? -1 : indexOf(this.#config.membership, read.memberId)
    if (read !== undefined && member >= 0) this.#known.set(member, read.boot)
    return read !== undefined
  }

  of(member: number): BootRecord {
    return this.#known.get(member) ?? NO_BOOT
  }

  /** Stores the state of a member if its boot counter is higher than the known one. */
  remember(member: number, { incarnation, run, bootCounter, hadAnother }: BootRecord, step: Step): void {
    const before = this.of(member)
    if (bootCounter <= before.bootCounter || member === this.#config.index) return
    const isOther = before.bootCounter > 0 && before.incarnation !== incarnation
    const had = isOther || before.hadAnother === true || hadAnother === true
    const boot: BootRecord = { incarnation, run, bootCounter, ...(had && { hadAnother: true }) }
    this.#known.set(member, boot)
    writeBootRecord(nameIn(this.#config.membership, member), boot, step)
  }

  /** Forgets a removed member. A later member with its id or index has no history. */
  forget(member: number, id: string, step: Step): void {
    if (this.#known.delete(member)) writeBootRecord(id, undefined, step)
  }

  /** The known state of all members, including this replica, as a list of numbers. */
  list(own: BootRecord): readonly number[] {
    const list: number[] = []
    for (const [member, boot] of this.#known) push(list, member, boot)
    push(list, this.#config.index, own)
    return list
  }

  /** Merges another replica's list, or only the entry of member `only`. */
  learn(list: readonly number[], step: Step, only?: number): void {
    for (let i = 0; i + SIZE <= list.length; i += SIZE) {
      if (only !== undefined && list[i] !== only) continue
      const [member, incarnation, run, bootCounter, had] = list.slice(i, i + SIZE) as [
        number,
        number,
        number,
        number,
        number,
      ]
      if (!isPresent(this.#config.membership, member)) continue
      this.remember(member, { incarnation, run, bootCounter, ...(had === 1 && { hadAnother: true as const }) }, step)
    }
  }
}

function push(list: number[], member: number, { incarnation, run, bootCounter, hadAnother }: BootRecord): void {
  list.push(member, incarnation, run, bootCounter, hadAnother === true ? 1 : 0)
}
