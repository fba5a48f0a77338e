/** Keys and votes move to other members, and nothing that was acknowledged stays behind. */
import type { Mutant } from './mutant.ts'

const MODEL = ['unit/core/reconfiguration/move-model.test.ts']
const VOTERS = ['unit/core/elections/changing-voters.test.ts']
const PLAN = ['unit/core/reconfiguration/plan.test.ts']
const CONSENSUS = ['unit/core/reconfiguration/layout-consensus.test.ts']
const ERASER = ['unit/core/offers/leftovers.test.ts']

export const LAYOUT_MUTANTS: readonly Mutant[] = [
  {
    name: 'one-quorum-while-moving',
    file: 'core/model/membership/layout.ts',
    before: '? [now] : [now, next]',
    after: '? [now] : [now]',
    breaks: 'from the seal on, calls need their quorum before and after the move',
    tests: MODEL,
  },
  {
    name: 'sealed-by-too-few',
    file: 'core/recovery/moving-keys.ts',
    before: 'return hasAll || intersectsOldQuorums(part, inSync | givenUp)',
    after: 'return hasAll || inSync !== NO_MEMBERS',
    breaks: 'a member gathers from replicas that meet every write quorum',
    tests: MODEL,
  },
  {
    name: 'gathered-from-abstainers',
    file: 'core/recovery/moving-keys.ts',
    before: 'intersectsOldQuorums(part, votersOf(part.definition) | givenUp)',
    after: 'intersectsOldQuorums(part, all | givenUp)',
    breaks: 'an acceptor that has lost its promises is no source of them',
    tests: VOTERS,
  },
  {
    name: 'promises-not-inherited',
    file: 'core/recovery/acceptor-recovery.ts',
    before: 'this.#inheritedFloor = floorAt(counter)',
    after: 'this.#inheritedFloor = floorAt(0)',
    breaks: 'a new acceptor accepts nothing below the promises of the earlier ones',
    tests: VOTERS,
  },
  {
    name: 'lease-not-copied',
    file: 'core/elections/election-voter.ts',
    before: 'leftMs > own.leftMs ? leftMs : 0',
    after: '0',
    breaks: 'a new voter waits for the leases that the earlier ones have granted',
    tests: VOTERS,
  },
  {
    name: 'votes-of-too-few',
    file: 'core/model/membership/voters.ts',
    before: '< majorityOf(voterCount(voters.length))',
    after: '<= majorityOf(voterCount(voters.length))',
    breaks: 'a new voter copies from voters that meet every majority',
    tests: VOTERS,
  },
  {
    name: 'switch-before-gather',
    file: 'core/reconfiguration/plan.ts',
    before: 'const done = where(({ isDone }) => isDone)',
    after: 'const done = where(({ isDone }) => isDone || layout.jointSince !== undefined)',
    breaks: 'the earlier replicas count until a write quorum of the later ones has gathered',
    tests: PLAN,
  },
  {
    name: 'accepted-layout-ignored',
    file: 'core/reconfiguration/layout-consensus.ts',
    before: 'accepted > this.#accepted',
    after: 'accepted < 0',
    breaks: 'a proposer goes on with the layout that may be chosen already',
    tests: CONSENSUS,
  },
  {
    name: 'ballot-promised-twice',
    file: 'core/reconfiguration/layout-consensus.ts',
    before: 'ballot > this.#promised :',
    after: 'ballot >= this.#promised :',
    breaks: 'a proposer that was restarted cannot use its ballot for another layout',
    tests: CONSENSUS,
  },
  {
    name: 'erased-dots-unnoted',
    file: 'core/offers/leftovers.ts',
    before: "remove(erased, 'moved', step)",
    after: "remove(erased, 'dropped', step)",
    breaks: 'a replica assigns no dot twice when a key comes back to it',
    tests: ERASER,
  },
  {
    name: 'lost-members-removed',
    file: 'core/reconfiguration/change-requests.ts',
    before: 'lost.length === 0',
    after: 'lost.length >= 0',
    breaks: 'only recover gives up members that may have the only copy of a write',
    tests: PLAN,
  },
]
