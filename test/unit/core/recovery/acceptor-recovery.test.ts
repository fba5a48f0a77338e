/** What an acceptor keeps of the births of others, and what it holds to after its own. */
import { describe, expect, test } from 'vitest'
import { EMPTY_REGISTER } from '../../../../src/core/model/paxos/acceptor.ts'
import { setOf } from '../../../../src/core/model/membership/member-set.ts'
import type { RecordWrite } from '../../../../src/core/model/records/record.ts'
import { membershipOf } from '../../../../src/core/model/membership/membership.ts'
import { ErasedFloor } from '../../../../src/core/tombstones/erased-floor.ts'
import { AcceptorRecovery } from '../../../../src/core/recovery/acceptor-recovery.ts'
import { Step } from '../../../../src/core/protocol/step.ts'

const MEMBERS = membershipOf(['a', 'b', 'c', 'd', 'e'].map((id) => ({ id, zone: '' })))
const SELF = 2
const PEER = 0
const KEYSPACE = 77
const BOOT = 9
const TOLD = { abstains: [], kept: 0, recoveryEpochs: [], boots: [], bound: 0, revision: 0, forgottenAt: 0 }
const ASKED = { abstains: [], kept: 0, boots: [] }

/** Acceptor c over what was written; each change is kept as on a disk. */
class Bench {
  readonly disk = new Map<string, RecordWrite>()
  recovery: AcceptorRecovery
  floor: ErasedFloor

  constructor() {
    ;[this.recovery, this.floor] = this.#open()
  }

  act<T>(run: (recovery: AcceptorRecovery, step: Step) => T): T {
    const step = new Step()
    const result = run(this.recovery, step)
    for (const { keyspace, key, record } of step.writes) {
      if (record !== undefined) this.disk.set(key, { keyspace, key, record })
    }
    return result
  }

  restart(): void {
    ;[this.recovery, this.floor] = this.#open()
  }

  #open(): [AcceptorRecovery, ErasedFloor] {
    const floor = new ErasedFloor()
    const recovery = new AcceptorRecovery({
      index: SELF,
      boot: { incarnation: BOOT, run: 1 },
      membership: MEMBERS,
      floor,
    })
    for (const write of this.disk.values()) if (!recovery.load(write)) floor.load(write)
    return [recovery, floor]
  }
}

describe('a member of the recovery quorum', () => {
  test('stores the highest recovery epoch of each member, and reports whether it belongs to the incarnation that asks', () => {
    const bench = new Bench()
    const note = (incarnation: number, recoveryEpoch: number): number =>
      bench.act((recovery, step) => recovery.note(PEER, { incarnation, recoveryEpoch }, step))
    expect([note(1, 0), note(2, 5), note(2, 5), note(3, 5), note(3, 4)]).toEqual([0, 5, 5, 0, 0])
    bench.restart()
    expect([note(2, 5), note(3, 5), note(3, 6), note(2, 5)]).toEqual([5, 0, 6, 0])
    expect(bench.recovery.toReport(ASKED).recoveryEpochs).toEqual([PEER, 6, 3])
  })

  test('refuses rounds that do not know a recovery epoch that it has stored', () => {
    const bench = new Bench()
    expect(bench.recovery.isOutdated([])).toBe(false)
    bench.act((recovery, step) => recovery.note(PEER, { incarnation: 2, recoveryEpoch: 5 }, step))
    const isOutdated = (recoveryEpochs: readonly number[]): boolean => bench.recovery.isOutdated(recoveryEpochs)
    expect(
      [[], [PEER, 4], [PEER, 5], [PEER, 6], [1, 9, 3, 4]].map((recoveryEpochs) => isOutdated(recoveryEpochs)),
    ).toEqual([true, true, false, false, true])
  })

  test('tells no less than it has promised, over a restart', () => {
    const bench = new Bench()
    for (const counter of [3, 900, 12]) {
      bench.act((recovery, step) => recovery.promise({ counter, proposer: 1, step: 0 }, step))
    }
    bench.restart()
    expect(bench.recovery.toReport(ASKED).bound).toBeGreaterThanOrEqual(900)
  })
})

describe('an acceptor that was born again', () => {
  /** With recovery epoch 8 and a quorum member that has promised ballots up to 40. */
  function reborn(): Bench {
    const bench = new Bench()
    bench.act((recovery, step) => recovery.begin(8, step))
    bench.act((recovery, step) =>
      recovery.addToQuorum(
        PEER,
        { ...TOLD, recoveryEpochs: [1, 3, 77, SELF, 7, BOOT, 31, 4, 4], bound: 40, revision: 6, forgottenAt: 9 },
        step,
      ),
    )
    return bench
  }

  test('stores its records under the keys of the first release', () => {
    const keys = ['/acceptor', '/birth/b', '/erased/registers', '/promised', '/witness/a']
    expect([...reborn().disk.keys()].toSorted()).toEqual(keys)
  })

  test('takes part in rounds that know its recovery epoch, and in no others', () => {
    const bench = reborn()
    expect(
      [[], [1, 3], [1, 3, SELF, 7], [1, 3, SELF, 9]].every((recoveryEpochs) =>
        bench.recovery.isOutdated(recoveryEpochs),
      ),
    ).toBe(true)
    expect(bench.recovery.isOutdated([1, 3, SELF, 8])).toBe(false)
  })

  test('promises nothing below the ballots that its recovery quorum has promised, and reports no less, also after a restart', () => {
    const bench = reborn()
    bench.restart()
    expect(bench.recovery.ballotFloor.counter).toBe(41)
    expect(bench.recovery.toReport(ASKED).bound).toBeGreaterThanOrEqual(41)
    expect(bench.recovery.recoveryEpochs).toEqual([1, 3, SELF, 8])
    expect(bench.recovery.quorumOf(KEYSPACE)).toBe(setOf([PEER]))
    expect(bench.floor.registerOf(KEYSPACE)).toMatchObject({ state: { revision: 6, forgottenAt: 9 } })
  })

  test('what it took over below counts as promised to others: a read of it has to be settled', () => {
    const { recovery } = reborn()
    const at = (counter: number) => ({ counter, proposer: 5, step: 0 })
    const promised = (counter: number): number =>
      recovery.promisedOf('k', { ...EMPTY_REGISTER, promised: at(counter), accepted: at(counter) }).counter
    expect([promised(3), promised(40), promised(41), promised(60)]).toEqual([41, 41, 41, 60])
    const promisedLater = recovery.promisedOf('k', { ...EMPTY_REGISTER, promised: at(60), accepted: at(3) })
    expect(promisedLater, 'a later promise does not hide the floor').toEqual({ counter: 61, proposer: 0, step: 0 })
    expect(recovery.promisedOf('k', EMPTY_REGISTER)).toBe(EMPTY_REGISTER.promised)
  })

  test('that hears of its recovery epoch from another incarnation needs a higher one', () => {
    const { recovery } = reborn()
    const missed = (...recoveryEpochs: number[]): number => recovery.epochAboveOther({ ...TOLD, recoveryEpochs })
    expect([missed(), missed(SELF, 8, BOOT), missed(SELF, 7, 4), missed(SELF, 8, 4), missed(SELF, 11, 4)]).toEqual([
      0, 0, 0, 9, 12,
    ])
  })

  test('recovery epochs learned from others count as stored', () => {
    const bench = reborn()
    bench.restart()
    expect(bench.act((recovery, step) => recovery.note(1, { incarnation: 77, recoveryEpoch: 3 }, step))).toBe(3)
    expect(bench.act((recovery, step) => recovery.note(1, { incarnation: 78, recoveryEpoch: 3 }, step))).toBe(0)
  })

  test('a new recovery epoch needs a new quorum; a member counts on for its keyspaces, also if it stops voting there', () => {
    const bench = reborn()
    bench.act((recovery, step) => recovery.addToQuorum(PEER, { ...TOLD, abstains: [KEYSPACE] }, step))
    expect(bench.recovery.quorumOf(KEYSPACE)).toBe(setOf([PEER]))
    bench.act((recovery, step) => recovery.forgetQuorumOf(KEYSPACE, step))
    expect([bench.recovery.quorumOf(KEYSPACE), bench.recovery.quorumOf(78)]).toEqual([setOf([]), setOf([PEER])])
    bench.restart()
    expect([bench.recovery.quorumOf(KEYSPACE), bench.recovery.quorumOf(78)]).toEqual([setOf([]), setOf([PEER])])
    bench.act((recovery, step) => recovery.begin(20, step))
    expect(bench.recovery.quorumOf(78)).toBe(setOf([]))
  })
})
