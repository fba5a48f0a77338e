/**
 * Compares copies of registers, for anti-entropy and the checks of the simulator.
 *
 * A copy is the last accepted state. The promise belongs to one acceptor, so it does not count as a difference. The
 * copy of an acceptor that has only promised says that a first write may exist elsewhere (paxos/acceptor.ts).
 */
import { compareBallots } from '../../base/ballot.ts'
import { Digest } from '../../base/hash.ts'
import type { RegisterRecord } from './record.ts'

/**
 * The copy with the higher accepted ballot. An acceptor must not store it by this rule: paxos/acceptor.ts also
 * checks its promise.
 */
export function mergeRegisters(a: RegisterRecord, b: RegisterRecord): RegisterRecord {
  return compareBallots(a.accepted, b.accepted) < 0 ? b : a
}

/** A hash of the accepted ballot, which identifies the state. */
export function digestRegister({ accepted }: Pick<RegisterRecord, 'accepted'>): number {
  const digest = new Digest()
  digest.add(accepted.counter)
  digest.add(accepted.proposer)
  digest.add(accepted.step)
  return digest.value()
}
