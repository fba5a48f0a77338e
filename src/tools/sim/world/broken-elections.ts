/**
 * Deliberate faults of elections (breakage.ts): voters that forget, and leases that begin at the wrong time or use the
 * wrong clock.
 */
import { Candidate } from '../../../core/model/leases/candidate.ts'
import type { CoordinatorConfig } from '../../../core/coordinator/coordinator.ts'
import type { Breakage } from './breakage.ts'
import { groupName, groupOfKey, groupToRecord, recordToGroup } from '../../../core/model/leases/group.ts'
import type { RecordChange, RecordWrite } from '../../../core/model/records/record.ts'
import type { Records } from '../../../core/model/records/storage-view.ts'
import type { Now } from '../../../core/protocol/step.ts'
import { NodeClock } from './clocks.ts'

/** Begins a lease when the answer arrives. */
class LateCandidate extends Candidate {
  protected override countedFromMs({ nowMs }: { readonly nowMs: number }): number {
    return nowMs
  }
}

/** Keeps its role after the lease has ended, until a message says otherwise. */
class SureCandidate extends Candidate {
  override leads(): boolean {
    return this.role === 'leader'
  }
}

/** The candidate for a deliberate fault of elections. */
export function brokenCandidate(breakage: Breakage | undefined): Pick<CoordinatorConfig, 'candidate'> {
  if (breakage === 'lease-from-answer') return { candidate: (config) => new LateCandidate(config) }
  if (breakage === 'lease-unchecked-on-answer') return { candidate: (config) => new SureCandidate(config) }
  return {}
}

/** A forged pre-vote. */
export const WOULD = {
  kind: 'voter-response',
  round: 0,
  granted: true,
  generation: 0,
  led: undefined,
  leftMs: 0,
} as const

/** Measures durations on the wall clock, which jumps. */
export class WallClock extends NodeClock {
  override at(trueUs: number): Now {
    const { wallMs } = super.at(trueUs)
    return { monoMs: wallMs, wallMs }
  }

  override whenUs(wallMs: number): number {
    return super.whenWallUs(wallMs)
  }
}

/** Hides the votes for leaders of keyspaces while acceptors read them. */
export function withoutVotes(disk: Records, isAccepting: () => boolean): Records {
  return {
    read: (keyspace, key) => {
      const isVote = groupOfKey(key)?.startsWith(groupName('keyspace', '')) === true
      return isVote && isAccepting() ? undefined : disk.read(keyspace, key)
    },
    full: false,
  }
}

/**
 * The changes to a voter's records when its process ends: all votes are lost, or the durations of the granted leases.
 */
export function brokenVotes(
  own: readonly RecordWrite[],
  breakage: 'vote-forgotten' | 'restart-without-wait',
): readonly RecordChange[] {
  return own.flatMap(({ keyspace, key, record }): RecordChange[] => {
    if (groupOfKey(key) === undefined) return []
    if (breakage === 'vote-forgotten') return [{ keyspace, key, record: undefined }]
    const group = recordToGroup(record)
    return group === undefined ? [] : [{ keyspace, key, record: groupToRecord({ ...group, leaseMs: 0 }) }]
  })
}
