/**
 * A small model of removing a member that is being added, while it goes on by itself: which stages three members and two
 * callers can take for valid at one time.
 *
 * The new member asks the others to place keys there, and somebody else asks them to remove it. All tell each other what they
 * know. The model looks for a process that calls it removed while keys are placed there elsewhere.
 */
import type { Random } from '../../../../src/core/base/random.ts'
import { Additions, isBefore, type Stage } from '../../../../src/core/model/membership/additions.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'

/** A rule that a broken variant leaves out. */
export type RemovalOmission =
  /** A member that removes it takes no further stage from it. */
  | 'refusal'
  /** All store that it is being removed before one calls it removed. */
  | 'removing'

const NEW = 3
const MEMBERS = 3
const FIRST = [
  { id: 'a', zone: '' },
  { id: 'b', zone: '' },
  { id: 'c', zone: '' },
]

export class RemovalModel {
  readonly #random: Random
  readonly #omits: RemovalOmission | undefined
  /** The members, the new one, and two callers. */
  readonly #processes: readonly Additions[]
  #joins: Stage = 'placed'
  #leaves: 'removing' | 'removed' | 'stays'
  readonly #placed = new Set<number>()
  readonly #removed = new Set<number>()

  constructor(random: Random, omits?: RemovalOmission) {
    this.#random = random
    this.#omits = omits
    this.#leaves = omits === 'removing' ? 'removed' : 'removing'
    this.#processes = Array.from({ length: MEMBERS + 3 }, () => {
      return new Additions(membershipOf(FIRST), [{ id: 'd', zone: '', url: '', stage: 'known' }])
    })
  }

  /** What became of it: `undefined` while both are possible, and a problem if both are true. */
  get outcome(): 'joined' | 'removed' | 'both' | undefined {
    const stages = this.#processes.map((process) => process.stageOf(NEW))
    const isRemoved = stages.includes('removed')
    const isPlaced = stages.some((stage) => !isBefore(stage, 'placed') && stage !== 'removed')
    if (isRemoved && isPlaced) return 'both'
    if (isRemoved) return 'removed'
    return stages.includes('joined') ? 'joined' : undefined
  }

  step(): void {
    const choice = this.#random.fraction()
    const member = this.#random.below(MEMBERS)
    if (choice < 0.4) this.#place(member)
    else if (choice < 0.8) this.#remove(member)
    else this.#random.pick(this.#processes).learn(this.#random.pick(this.#processes).all)
  }

  #place(member: number): void {
    const process = this.#processes[member] as Additions
    const advance = { member: NEW, stage: this.#joins }
    if (!process.takes(advance) && this.#omits !== 'refusal') return
    process.learn(process.advanced(advance))
    this.#placed.add(member)
    if (this.#placed.size < MEMBERS || this.#joins === 'joined') return
    this.#joins = this.#joins === 'placed' ? 'closed' : 'joined'
    this.#placed.clear()
  }

  #remove(member: number): void {
    const process = this.#processes[member] as Additions
    const present = process.stageOf(NEW)
    if (this.#leaves === 'stays') return
    if (!isBefore(present, 'placed') && present !== 'removed') {
      this.#leaves = 'stays'
      return
    }
    process.learn(process.advanced({ member: NEW, stage: this.#leaves }))
    this.#removed.add(member)
    if (this.#removed.size < MEMBERS || this.#leaves === 'removed') return
    this.#leaves = 'removed'
    this.#removed.clear()
  }
}
