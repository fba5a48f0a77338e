/**
 * A small model of a key that moves while calls go on: it is on three of four members, and the fourth takes the place of another.
 *
 * Members and callers know how far the change is (`Stage`), and tell it ahead of all else that they send. Messages on one
 * link stay in order, and links are of any speed. The model looks for strict reads that miss an acknowledged write.
 */
import type { Random } from '../../../../src/core/base/random.ts'

/** A rule that a broken variant leaves out. */
export type Omission =
  /**
   * The new member gathers what it lacks once so many know that the calls of the old list end that none can be completed without
   * one of them: the member whose place it takes, or both others.
   */
  | 'confirmation'
  /** Callers end calls that they began with the old list. */
  | 'end'
  /** The new member counts for nothing until it has everything. */
  | 'silence'
  /** It gathers from two of the three that had the key. */
  | 'session'
  /** These sessions begin after the calls were ended. */
  | 'late-session'

/** 1: the new member is known. 2: new calls use the new list. 3: calls of the old list have ended. */
type Stage = 1 | 2 | 3

const NEW = 3
const OLD_LIST = [0, 1, 2]
/** Its place is taken. */
const LOSING = 2
const NEW_LIST = [0, 1, NEW]
const QUORUM = 2
const CALLERS = 3

interface Member {
  stage: Stage
  version: number
}

interface Call {
  readonly isRead: boolean
  readonly list: readonly number[]
  /** For a read: the newest write that was acknowledged before it began. For a write: its version. */
  readonly version: number
  readonly answered: Set<number>
  seen: number
  isOver: boolean
}

interface Caller {
  stage: Stage
  readonly calls: Set<Call>
}

export class EnlargeModel {
  readonly problems: string[] = []
  /** Reads that the new member has answered. */
  readsWithNew = 0
  readonly #random: Random
  readonly #omits: Omission | undefined
  readonly #members: readonly Member[] = Array.from({ length: 4 }, () => ({ stage: 1, version: 0 }))
  readonly #callers: readonly Caller[] = Array.from({ length: CALLERS }, () => ({ stage: 1, calls: new Set() }))
  /** By link: what is on its way, the oldest first. */
  readonly #links = new Map<string, (() => void)[]>()
  readonly #sessions = new Set<number>()
  /** Links that deliver nothing for a while. */
  readonly #stalled = new Set<string>()
  /** Whether sessions count. */
  #isClosed = false
  #written = 0
  #acknowledged = 0

  constructor(random: Random, omits?: Omission) {
    this.#random = random
    this.#omits = omits
  }

  play(steps: number): void {
    for (let step = 0; step < steps; step++) {
      const choice = this.#random.fraction()
      if (choice < 0.05) this.#begin(this.#random.pick(this.#callers), this.#random.chance(0.6))
      else if (choice < 0.08) this.#advance()
      else if (choice < 0.1) this.#exchange(this.#random.pick(OLD_LIST))
      else if (choice < 0.12) this.#stall()
      else this.#deliver()
    }
  }

  #begin(caller: Caller, isRead: boolean): void {
    const list = caller.stage === 1 ? OLD_LIST : NEW_LIST
    const version = isRead ? this.#acknowledged : ++this.#written
    const call: Call = { isRead, list, version, answered: new Set(), seen: 0, isOver: false }
    caller.calls.add(call)
    for (const member of list) {
      const { stage } = caller
      this.#send(`${this.#callers.indexOf(caller)} to ${member}`, () => this.#ask(caller, call, member, stage))
    }
  }

  #ask(caller: Caller, call: Call, index: number, told: Stage): void {
    const member = this.#members[index] as Member
    member.stage = later(member.stage, told)
    if (index === NEW && !this.#isOpen && this.#omits !== 'silence') return
    if (!call.isRead) member.version = Math.max(member.version, call.version)
    const { stage, version } = member
    this.#send(`${index} to ${this.#callers.indexOf(caller)}`, () => {
      this.#learn(caller, stage)
      if (call.isOver) return
      call.answered.add(index)
      call.seen = Math.max(call.seen, version)
      if (call.answered.size === QUORUM) this.#end(caller, call)
    })
  }

  /** Whether the new member has everything that was acknowledged before. */
  get #isOpen(): boolean {
    return this.#isClosed && (this.#sessions.size >= QUORUM || this.#omits === 'session')
  }

  #learn(caller: Caller, stage: Stage): void {
    const before = caller.stage
    caller.stage = later(before, stage)
    if (caller.stage !== 3 || before === 3 || this.#omits === 'end') return
    for (const call of caller.calls) call.isOver ||= call.list === OLD_LIST
  }

  #end(caller: Caller, call: Call): void {
    call.isOver = true
    caller.calls.delete(call)
    if (!call.isRead) this.#acknowledged = Math.max(this.#acknowledged, call.version)
    else if (call.seen < call.version)
      this.problems.push(`a read saw ${call.seen}, and ${call.version} was acknowledged`)
    if (call.isRead && call.answered.has(NEW)) this.readsWithNew++
  }

  /** The new member has one of the others store the next stage. */
  #advance(): void {
    const others = this.#members.slice(0, NEW)
    const least = Math.min(...others.map(({ stage }) => stage))
    const known = others.map(({ stage }) => stage === 3)
    const isEnough = this.#omits === 'confirmation' ? known.includes(true) : known[LOSING] || (known[0] && known[1])
    if (isEnough) {
      if (!this.#isClosed && this.#omits !== 'late-session') this.#sessions.clear()
      this.#isClosed = true
    }
    const member = this.#random.pick(others)
    if (member.stage === least && least < 3) member.stage = later(member.stage, (least + 1) as Stage)
  }

  /** A session with another member, to which the new one tells its stage first. */
  #exchange(index: number): void {
    const member = this.#members[index] as Member
    const own = this.#members[NEW] as Member
    if (this.#sessions.has(index)) return
    if (this.#isClosed && this.#omits !== 'confirmation') member.stage = 3
    own.version = Math.max(own.version, member.version)
    if (this.#isClosed || this.#omits === 'late-session') this.#sessions.add(index)
  }

  #send(link: string, arrive: () => void): void {
    const waiting = this.#links.get(link)
    if (waiting === undefined) this.#links.set(link, [arrive])
    else waiting.push(arrive)
  }

  #stall(): void {
    this.#stalled.clear()
    for (const link of this.#links.keys()) if (this.#random.chance(0.4)) this.#stalled.add(link)
  }

  #deliver(): void {
    const busy = [...this.#links].filter(([link, { length }]) => length > 0 && !this.#stalled.has(link))
    if (busy.length > 0) this.#random.pick(busy)[1].shift()?.()
  }
}

function later(one: Stage, other: Stage): Stage {
  return one > other ? one : other
}
