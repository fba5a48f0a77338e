/**
 * Paxos rounds and reads for one register in a model: whose messages come at any later moment, and which each acceptor
 * may refuse for reasons of its own.
 */
import { compareBallots, higherBallot, isSameBallot, NO_BALLOT, type Ballot } from '../../../../src/core/base/ballot.ts'
import type { RegisterRecord, RegisterState } from '../../../../src/core/model/records/record.ts'
import { count } from '../../../../src/core/model/quorum/quorum.ts'
import { accept, prepare } from '../../../../src/core/model/paxos/acceptor.ts'
import { UNWRITTEN } from '../../../../src/core/model/paxos/register-state.ts'

/** An acceptor that answers. */
export interface Voter {
  record: RegisterRecord
  /** What it has promised for all registers at once. */
  readonly floor: Ballot
  /** The promise of which it tells a read. */
  readonly promised: Ballot
  /** Notes a ballot that it is about to promise. */
  promise(ballot: Ballot): void
}

/** A round, or a read; over once it is won or lost. `Known` is what its proposer knew when it began. */
export interface Attempt<Known> {
  readonly known: Known
  readonly ballot: Ballot
  /** So much was observed when it began. */
  readonly after: number
  readonly isRead: boolean
  stage: 'first' | 'second' | 'over'
  answered: number
  found: { ballot: Ballot; state: RegisterState }
  promised: Ballot
  /** By acceptor, the ballot that it told a read. */
  readonly told: Ballot[]
}

export interface RoundsConfig<Known> {
  readonly acceptors: number
  readonly phase1: number
  readonly phase2: number
  /** Sends a message to an acceptor, or (-1) to a proposer. */
  readonly send: (to: number, arrive: () => void) => void
  /** The acceptor, if it answers to this attempt. */
  readonly voter: (index: number, attempt: Attempt<Known>) => Voter | undefined
  /** The proposer has to exceed this counter. */
  readonly preempted: (counter: number, attempt: Attempt<Known>) => void
  /** What a round proposes in place of the state that it found. */
  readonly change: (before: RegisterState, attempt: Attempt<Known>) => RegisterState
  /** A round or a read has ended with this state. */
  readonly observe: (state: RegisterState, attempt: Attempt<Known>) => void
}

export class Rounds<Known> {
  readonly #config: RoundsConfig<Known>

  constructor(config: RoundsConfig<Known>) {
    this.#config = config
  }

  begin(about: Pick<Attempt<Known>, 'known' | 'ballot' | 'after' | 'isRead'>): void {
    const attempt: Attempt<Known> = {
      ...about,
      stage: 'first',
      answered: 0,
      found: { ballot: NO_BALLOT, state: UNWRITTEN },
      promised: NO_BALLOT,
      told: [],
    }
    const { acceptors, send } = this.#config
    for (let index = 0; index < acceptors; index++) send(index, () => this.#first(index, attempt))
  }

  #first(index: number, attempt: Attempt<Known>): void {
    const { voter, send } = this.#config
    const acceptor = voter(index, attempt)
    if (acceptor === undefined) return
    if (attempt.isRead) {
      const { accepted, state } = acceptor.record
      const { promised } = acceptor
      send(-1, () => this.#told(index, { accepted, state, promised }, attempt))
      return
    }
    acceptor.promise(attempt.ballot)
    const after = prepare(acceptor.record, attempt.ballot, acceptor.floor)
    if (after.kind === 'preempted') return this.#preempted(after.promised, attempt)
    acceptor.record = after.record
    const { accepted, state } = after.record
    send(-1, () => this.#promised(index, { accepted, state }, attempt))
  }

  #preempted({ counter }: Ballot, attempt: Attempt<Known>): void {
    this.#config.send(-1, () => this.#config.preempted(counter, attempt))
  }

  #promised(
    index: number,
    { accepted, state }: { readonly accepted: Ballot; readonly state: RegisterState },
    attempt: Attempt<Known>,
  ): void {
    if (attempt.stage !== 'first') return
    attempt.answered |= 1 << index
    if (compareBallots(accepted, attempt.found.ballot) > 0) attempt.found = { ballot: accepted, state }
    if (count(attempt.answered) < this.#config.phase1) return
    this.#second(attempt, { ballot: attempt.ballot, state: this.#config.change(attempt.found.state, attempt) }, 0)
  }

  /** Of a read. What has been promised above what was accepted ends it: the store would begin a round. */
  #told(
    index: number,
    fact: { readonly accepted: Ballot; readonly state: RegisterState; readonly promised: Ballot },
    attempt: Attempt<Known>,
  ): void {
    if (attempt.stage !== 'first') return
    const { phase1, phase2 } = this.#config
    attempt.answered |= 1 << index
    attempt.told[index] = fact.accepted
    attempt.promised = higherBallot(attempt.promised, fact.promised)
    if (compareBallots(fact.accepted, attempt.found.ballot) > 0) {
      attempt.found = { ballot: fact.accepted, state: fact.state }
    }
    if (count(attempt.answered) < Math.max(phase1, phase2)) return
    if (compareBallots(attempt.promised, attempt.found.ballot) > 0) attempt.stage = 'over'
    else if (isSameBallot(attempt.found.ballot, NO_BALLOT)) this.#end(UNWRITTEN, attempt)
    else {
      let holders = 0
      for (const [at, ballot] of attempt.told.entries()) {
        if (ballot !== undefined && isSameBallot(ballot, attempt.found.ballot)) holders |= 1 << at
      }
      this.#second(attempt, attempt.found, holders)
    }
  }

  #second(
    attempt: Attempt<Known>,
    proposed: { readonly ballot: Ballot; readonly state: RegisterState },
    holders: number,
  ): void {
    const { acceptors, voter, send } = this.#config
    attempt.stage = 'second'
    attempt.answered = holders
    this.#counted(attempt, proposed.state)
    for (let index = 0; index < acceptors; index++) {
      if (holders & (1 << index)) continue
      send(index, () => {
        const acceptor = voter(index, attempt)
        if (acceptor === undefined) return
        acceptor.promise(proposed.ballot)
        const after = accept(acceptor.record, proposed, acceptor.floor)
        if (after.kind === 'preempted') return this.#preempted(after.promised, attempt)
        acceptor.record = after.record
        send(-1, () => {
          attempt.answered |= 1 << index
          this.#counted(attempt, proposed.state)
        })
      })
    }
  }

  #counted(attempt: Attempt<Known>, state: RegisterState): void {
    if (attempt.stage === 'second' && count(attempt.answered) >= this.#config.phase2) this.#end(state, attempt)
  }

  #end(state: RegisterState, attempt: Attempt<Known>): void {
    attempt.stage = 'over'
    this.#config.observe(state, attempt)
  }
}

/**
 * What was observed of a register whose value is the list of the operations that were applied, one byte each. Whatever was
 * acknowledged or read has to be a prefix of all that is acknowledged or read by those that begin later, or the other way
 * round.
 */
export class Observed {
  readonly problems: string[] = []
  list: readonly number[] = []
  #operations = 0

  /** The state with one more operation. */
  append(before: RegisterState): RegisterState {
    const value = Uint8Array.of(...(before.value ?? []), ++this.#operations % 256)
    return { ...before, value, revision: before.revision + 1 }
  }

  add({ value }: RegisterState, { after }: { readonly after: number }): void {
    const state = [...(value ?? [])]
    const common = Math.min(state.length, this.list.length)
    if (state.length < after) this.problems.push(`${state.length} are fewer than ${after}`)
    for (let at = 0; at < common; at++) {
      if (state[at] === this.list[at]) continue
      this.problems.push(`[${state.join(' ')}] and [${this.list.join(' ')}]`)
      break
    }
    if (state.length > this.list.length) this.list = state
  }
}
