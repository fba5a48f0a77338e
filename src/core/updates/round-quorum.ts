/** The quorum that a round needs. */
import { majorityIn, type PreferenceList } from '../model/membership/placement.ts'
import { BothQuorums } from '../model/quorum/both-quorums.ts'
import type { ListQuorum } from '../model/quorum/quorum.ts'
import type { Keyspace, LevelQuorum } from '../requests/keyspace.ts'
import type { UpdateLevels } from '../requests/update-round.ts'

/** Whether an update at these levels reads every acknowledged write, and is found by every later strict read. */
export function isStrictUpdate(keyspace: Keyspace, list: PreferenceList, levels: UpdateLevels): boolean {
  const [read, write] = [keyspace.readChoice(list, levels.readLevel), keyspace.writeChoice(list, levels.level)]
  return read.strict && write.strict && (!write.sloppy || read.containsWriteQuorum)
}

/**
 * Both phases need the quorums of the call's levels, the keyspace's write quorum, and a read quorum that intersects the latter. So
 * any two rounds meet. Where the keyspace has no strict read quorum of its own, a majority takes that place for a weak call.
 */
export function quorumOfRound(keyspace: Keyspace, list: PreferenceList, levels: UpdateLevels): ListQuorum {
  const read = keyspace.readChoice(list, levels.readLevel)
  const usual = read.strict ? read : keyspace.readChoice(list, undefined)
  const quorums = [
    read.quorum,
    usual.strict ? usual.quorum : majorityIn(list),
    keyspace.writeChoice(list, levels.level).quorum,
    keyspace.settlingQuorum(list),
  ]
  const distinct = quorums.filter((one, at) => quorums.findIndex(({ text }) => text === one.text) === at)
  return distinct.reduce((all, one) => new BothQuorums(all, one))
}

/** The level of the first phase, as its receipt shows it. */
export function readOfRound(keyspace: Keyspace, list: PreferenceList, levels: UpdateLevels): LevelQuorum {
  return { ...keyspace.readChoice(list, levels.readLevel), quorum: quorumOfRound(keyspace, list, levels) }
}

/** The level of the second phase. Fallback replicas never count. */
export function writeOfRound(keyspace: Keyspace, list: PreferenceList, levels: UpdateLevels): LevelQuorum {
  const write = keyspace.writeChoice(list, levels.level)
  return { ...write, quorum: quorumOfRound(keyspace, list, levels), sloppy: false }
}
