/**
 * Repair of registers that anti-entropy cannot make equal: a fresh read runs a round with a ballot above all promises.
 *
 * An acceptor that has promised a higher ballot must not take over an accepted value from another acceptor. It reports
 * the register as `stuck`, again in each anti-entropy session, so a repair that is skipped here is only postponed. The rounds
 * that finish open proposals of updates are limited in the same way (updates/proposer.ts).
 */
import type { RegisterChange } from '../model/paxos/change.ts'
import type { Operation } from '../requests/operation.ts'

const REPAIRS_MAX = 16

/** The change that a repair proposes: none, but in a round of its own. */
export const FRESH_READ: RegisterChange = { kind: 'read', isFresh: true }

export class RegisterRepairs {
  readonly #running = new Set<Operation>()

  get isFull(): boolean {
    return this.#running.size >= REPAIRS_MAX
  }

  has(operation: Operation): boolean {
    return this.#running.has(operation)
  }

  /** @param start gives the operation to the coordinator, which refuses it, with id 0, if too many are in flight */
  run(operation: Operation, start: () => void): void {
    this.#running.add(operation)
    start()
    if (operation.id === 0) this.#running.delete(operation)
  }

  /** An operation has ended. True if it was a repair, for which no caller waits. */
  ended(operation: Operation): boolean {
    return this.#running.delete(operation)
  }
}
