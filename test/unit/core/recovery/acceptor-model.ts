/**
 * Acceptors that lose their disks at any moment, and rounds and reads whose messages come at any later one: the rules of
 * paxos/acceptor.ts and acceptor-recovery.ts alone, without clocks, so that nothing is safe because it takes long.
 */
import type { Ballot } from '../../../../src/core/base/ballot.ts'
import { countIn, type MemberSet } from '../../../../src/core/model/membership/member-set.ts'
import type { Random } from '../../../../src/core/base/random.ts'
import {
  joinRecoveryEpochs,
  NO_RECOVERY_EPOCHS,
  type RecoveryEpochs,
} from '../../../../src/core/model/membership/recovery-epochs.ts'
import { EMPTY_REGISTER, takeOver } from '../../../../src/core/model/paxos/acceptor.ts'
import type { AcceptorReport } from '../../../../src/core/protocol/message.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { ErasedFloor } from '../../../../src/core/tombstones/erased-floor.ts'
import { AcceptorRecovery } from '../../../../src/core/recovery/acceptor-recovery.ts'
import { Step } from '../../../../src/core/protocol/step.ts'
import { Observed, Rounds, type Attempt, type Voter } from '../registers/rounds-play.ts'

/** A rule that is left out. */
export type Omission = 'births' | 'exchange' | 'small-quorum'

export interface Setting {
  readonly acceptors: number
  readonly phase1: number
  readonly phase2: number
  readonly omits?: Omission
}

const PROPOSERS = 3
const STEPS = 700
const KEYSPACE = 1
/** Messages that come next, in any order. */
const NEWEST = 8

/** A message; a question of a round or a read goes to an acceptor, anything else has -1. */
interface Letter {
  readonly to: number
  readonly arrive: () => void
}

class Acceptor implements Voter {
  record = EMPTY_REGISTER
  isLost = false
  readonly incarnation: number
  readonly recovery: AcceptorRecovery
  /** By member: what it told when it kept the birth, and in which life. */
  readonly kept = new Map<number, { readonly incarnation: number; readonly told: AcceptorReport }>()

  constructor(incarnation: number, recovery: AcceptorRecovery) {
    this.incarnation = incarnation
    this.recovery = recovery
  }

  get floor(): Ballot {
    return this.recovery.ballotFloor
  }

  get promised(): Ballot {
    return this.recovery.promisedOf('k', this.record)
  }

  promise(ballot: Ballot): void {
    this.recovery.promise(ballot, new Step())
  }
}

export class AcceptorModel {
  wipes = 0
  returns = 0
  readonly #random: Random
  readonly #setting: Setting
  readonly #rounds: Rounds<RecoveryEpochs>
  readonly #observed = new Observed()
  readonly #acceptors: Acceptor[] = []
  readonly #mail: Letter[] = []
  /** Acceptors to which no rounds and reads come for now, as a set. */
  #cut = 0
  readonly #known: RecoveryEpochs[] = Array.from({ length: PROPOSERS }, () => NO_RECOVERY_EPOCHS)
  readonly #counters: number[] = Array.from({ length: PROPOSERS }, () => 0)
  #incarnations = 0

  constructor(random: Random, setting: Setting) {
    this.#random = random
    this.#setting = setting
    this.#rounds = new Rounds({
      ...setting,
      send: (to, arrive) => this.#send(to, arrive),
      voter: (index, attempt) => this.#voter(index, attempt),
      preempted: (counter, attempt) => this.#preempted(counter, attempt),
      change: (before) => this.#observed.append(before),
      observe: (state, attempt) => this.#observed.add(state, attempt),
    })
    for (let index = 0; index < setting.acceptors; index++) this.#acceptors.push(this.#born(index))
  }

  get problems(): readonly string[] {
    return this.#observed.problems
  }

  get observed(): readonly number[] {
    return this.#observed.list
  }

  play(): void {
    for (let step = 0; step < STEPS; step++) this.#next()
    this.#cut = 0
    while (this.#mail.length > 0) this.#deliver()
  }

  #next(): void {
    const choice = this.#random.fraction()
    if (choice < 0.04) this.#begin(this.#random.below(PROPOSERS), this.#random.chance(0.4))
    else if (choice < 0.05) this.#wipe()
    else if (choice < 0.15) this.#ask(this.#random.below(this.#acceptors.length))
    else if (choice < 0.17) this.#copy()
    else if (choice < 0.2) this.#cut = this.#random.below(1 << this.#acceptors.length)
    else if (choice < 0.205 && this.#mail.length > 0) this.#mail.splice(this.#random.below(this.#mail.length), 1)
    else this.#deliver()
  }

  #deliver(): void {
    if (this.#mail.length === 0) return
    // Most come soon; some stay behind for long.
    const { length } = this.#mail
    const newest = this.#random.chance(0.95) ? Math.min(length, NEWEST) : length
    const at = length - 1 - this.#random.below(newest)
    const { to, arrive } = this.#mail[at] as Letter
    if (to >= 0 && this.#cut & (1 << to)) return
    // Some come twice.
    if (!this.#random.chance(0.05)) this.#mail.splice(at, 1)
    arrive()
  }

  #send(to: number, arrive: () => void): void {
    this.#mail.push({ to, arrive })
  }

  #born(index: number): Acceptor {
    const ids = Array.from({ length: this.#setting.acceptors }, (_, member) => ({ id: `${member}`, zone: '' }))
    const floor = new ErasedFloor()
    const incarnation = ++this.#incarnations
    const recovery = new AcceptorRecovery({
      index,
      boot: { incarnation, run: incarnation },
      membership: membershipOf(ids),
      floor,
    })
    return new Acceptor(incarnation, recovery)
  }

  /** As many at once as leave quorums. */
  #wipe(): void {
    const { acceptors, phase1, phase2 } = this.#setting
    const index = this.#random.below(acceptors)
    const others = this.#acceptors.filter((acceptor, other) => other !== index && acceptor.isLost).length
    if (others >= acceptors - Math.max(phase1, phase2)) return
    const born = this.#born(index)
    born.isLost = true
    born.recovery.begin(1, new Step())
    this.#acceptors[index] = born
    this.wipes++
  }

  /** One that is lost asks one of the others to be its witness. */
  #ask(index: number): void {
    const asker = this.#acceptors[index] as Acceptor
    if (!asker.isLost) return
    const member = (index + 1 + this.#random.below(this.#acceptors.length - 1)) % this.#acceptors.length
    const { incarnation } = asker
    const { recoveryEpoch } = asker.recovery
    this.#send(-1, () => this.#asked(index, { incarnation, recoveryEpoch }, member))
  }

  #asked(
    index: number,
    announced: { readonly incarnation: number; readonly recoveryEpoch: number },
    member: number,
  ): void {
    const peer = this.#acceptors[member] as Acceptor
    const kept = peer.recovery.note(index, announced, new Step())
    const told = peer.recovery.toReport({ abstains: peer.isLost ? [KEYSPACE] : [], kept, boots: [] })
    const { incarnation } = peer
    this.#send(-1, () => {
      const asker = this.#acceptors[index] as Acceptor
      if (asker.incarnation !== announced.incarnation || asker.recovery.recoveryEpoch !== announced.recoveryEpoch)
        return
      const above = asker.recovery.epochAboveOther(told)
      if (above > 0) {
        asker.recovery.begin(above, new Step())
        asker.kept.clear()
        asker.isLost = true
      } else if (told.kept === asker.recovery.recoveryEpoch && told.abstains.length === 0)
        this.#kept(index, member, { incarnation, told })
    })
  }

  /** The other one has kept the birth: an exchange begins. */
  #kept(index: number, member: number, kept: { readonly incarnation: number; readonly told: AcceptorReport }): void {
    const { omits } = this.#setting
    const asker = this.#acceptors[index] as Acceptor
    const { incarnation } = asker
    const { recoveryEpoch } = asker.recovery
    this.#send(-1, () => {
      const peer = this.#acceptors[member] as Acceptor
      if (peer.isLost || peer.incarnation !== kept.incarnation) return
      const copy = peer.record
      this.#send(-1, () => {
        const back = this.#acceptors[index] as Acceptor
        if (back.incarnation !== incarnation || back.recovery.recoveryEpoch !== recoveryEpoch) return
        if (omits !== 'exchange') back.record = takeOver(back.record, copy)
        back.recovery.addToQuorum(member, kept.told, new Step())
        if (!back.isLost || !this.#isAcceptorQuorum(back.recovery.quorumOf(KEYSPACE))) return
        back.isLost = false
        this.returns++
      })
    })
  }

  #isAcceptorQuorum(members: MemberSet): boolean {
    const { acceptors, phase1, phase2, omits } = this.#setting
    const witnesses = countIn(members, [...this.#acceptors.keys()])
    if (omits === 'small-quorum') return witnesses > 0
    return 2 * witnesses > acceptors - 1 && acceptors - witnesses < Math.min(phase1, phase2)
  }

  /** An exchange between two that vote. */
  #copy(): void {
    const [from, to] = [this.#random.below(this.#acceptors.length), this.#random.below(this.#acceptors.length)]
    const { record } = this.#acceptors[from] as Acceptor
    this.#send(-1, () => {
      const acceptor = this.#acceptors[to] as Acceptor
      acceptor.record = takeOver(acceptor.record, record)
    })
  }

  #begin(proposer: number, isRead: boolean): void {
    const counter = (this.#counters[proposer] as number) + 1 + this.#random.below(3)
    this.#counters[proposer] = counter
    const ballot = { counter, proposer: proposer + 1, step: 0 }
    this.#rounds.begin({ known: this.#known[proposer] as RecoveryEpochs, ballot, after: this.observed.length, isRead })
  }

  /** What an acceptor would answer to a round that knows these births; nothing where it does not. */
  #voter(index: number, { known, ballot }: Attempt<RecoveryEpochs>): Acceptor | undefined {
    const acceptor = this.#acceptors[index] as Acceptor
    if (acceptor.isLost) return undefined
    const isOutdated = acceptor.recovery.isOutdated(known)
    if (!isOutdated || this.#setting.omits === 'births') return acceptor
    const news = acceptor.recovery.recoveryEpochs
    const proposer = ballot.proposer - 1
    this.#send(-1, () => (this.#known[proposer] = joinRecoveryEpochs(this.#known[proposer] as RecoveryEpochs, news)))
    return undefined
  }

  #preempted(counter: number, { ballot }: Attempt<RecoveryEpochs>): void {
    const proposer = ballot.proposer - 1
    this.#counters[proposer] = Math.max(this.#counters[proposer] as number, counter)
  }
}
