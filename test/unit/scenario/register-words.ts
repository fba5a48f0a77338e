/** How scenario scripts print messages about registers. Ballots are `1p`: a counter, and a letter for each proposer. */
import { isSameBallot, NO_BALLOT, type Ballot } from '../../../src/core/base/ballot.ts'
import type { LocalMessage } from '../../../src/core/protocol/message.ts'
import type { RegisterRecord, RegisterState } from '../../../src/core/model/records/record.ts'

export type RegisterMessage = Extract<
  LocalMessage,
  {
    kind: 'prepare' | 'promised' | 'accept' | 'amend' | 'accepted' | 'preempted' | 'read-register' | 'read-register-ok'
  }
>

const FIRST_LETTER = 'p'.charCodeAt(0)

export class RegisterWords {
  /** In the order in which they turned up. */
  readonly #proposers: number[] = []

  ballot(ballot: Ballot): string {
    if (isSameBallot(ballot, NO_BALLOT)) return 'nothing'
    if (!this.#proposers.includes(ballot.proposer)) this.#proposers.push(ballot.proposer)
    return `${ballot.counter}${String.fromCharCode(FIRST_LETTER + this.#proposers.indexOf(ballot.proposer))}`
  }

  /** What an acceptor holds. */
  record({ promised, accepted, state }: RegisterRecord): string {
    return `${this.#accepted(accepted, state)}, promised ${this.ballot(promised)}`
  }

  message(message: RegisterMessage, key: string): string {
    switch (message.kind) {
      case 'prepare':
        return `prepare ${key} ${this.ballot(message.ballot)}`
      case 'promised':
        return `promised, accepted ${this.#accepted(message.accepted, message.state)}`
      case 'accept':
        return `accept ${key} ${this.#accepted(message.ballot, message.state)}`
      case 'amend': {
        const next = message.next === undefined ? '' : `, prepare ${this.ballot(message.next)}`
        return `accept ${key} ${this.#accepted(message.ballot, message.state)} after ${this.ballot(message.after)}${next}`
      }
      case 'accepted':
        return 'accepted'
      case 'preempted':
        return `preempted by ${this.ballot(message.promised)}`
      case 'read-register':
        return `read-register ${key}${message.digest ? ', ballots alone' : ''}`
      case 'read-register-ok':
        return `accepted ${this.#accepted(message.accepted, message.state)}, promised ${this.ballot(message.promised)}`
    }
  }

  #accepted(ballot: Ballot, state: RegisterState | undefined): string {
    const isNothing = state === undefined || isSameBallot(ballot, NO_BALLOT)
    return isNothing ? this.ballot(ballot) : `${this.ballot(ballot)} [${valueText(state.value)}]`
  }
}

export function valueText(value: Uint8Array | null): string {
  return value === null ? 'deleted' : new TextDecoder().decode(value)
}
