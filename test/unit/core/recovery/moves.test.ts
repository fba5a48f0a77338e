/** Lost disks before, during and after a move: every acceptor votes again. */
import { expect, test } from 'vitest'
import { membershipFor } from '../../../../src/core/model/membership/membership.ts'
import { definitionFingerprint } from '../../../../src/core/model/options/keyspace-definition.ts'
import type { KeyspaceDefinition } from '../../../../src/core/model/options/keyspace-definition.ts'
import type { AcceptorReport, Announced } from '../../../../src/core/protocol/message.ts'
import { MovingKeys } from '../../../../src/core/recovery/moving-keys.ts'
import { RangeCatchUp } from '../../../../src/core/recovery/range-catch-up.ts'
import type { SimHost } from '../../../../src/tools/sim/world/host.ts'
import { CalmCluster } from '../../tools/sim/calm-cluster.ts'
import { added, copying, bootstrapped, joint } from '../layouts.ts'

const keyspace = { mode: 'cp', leader: false } as const
const ALL = [0, 1, 2, 3]

function loseDisk(host: SimHost): void {
  host.crash()
  host.wipe()
  host.start()
}

function votersIn({ hosts }: CalmCluster): readonly number[] {
  const voters: number[] = []
  for (const host of hosts.slice(0, -1)) host.use(({ isInSync }) => isInSync && voters.push(host.config.index))
  return voters
}

test('an acceptor that once lost its disk: votes all the time while a member is added', () => {
  const cluster = new CalmCluster({ keyspace, adds: true }).run(2_000)
  loseDisk(cluster.at(0))
  expect(votersIn(cluster.run(10_000))).toEqual([0, 1, 2])
  const votes = new Set<boolean>()
  for (let ms = 0; ms < 5_000; ms++) cluster.simulator.after(ms, () => votes.add(votersIn(cluster).includes(0)))
  expect(cluster.retarget({ target: ALL }).isPending).toBe(false)
  expect([votersIn(cluster.run(5_000)), [...votes]]).toEqual([ALL, [true]])
})

test('a replica was away while keys moved, and another loses its disk: they do not wait for each other', () => {
  const cluster = new CalmCluster({ keyspace, replicas: 4 }).run(2_000)
  const mend = cluster.isolate(2)
  expect(cluster.run(2_000).retarget({ target: [0, 1, 2] }).layout.now.holders).toEqual([0, 1, 2])
  loseDisk(cluster.at(0))
  mend()
  expect(votersIn(cluster.run(20_000))).toEqual([0, 1, 2])
})

test.for([
  ['while it copies', ({ layout }: SimHost) => layout.next !== undefined],
  ['while calls need both quorums', ({ layout }: SimHost) => layout.jointSince !== undefined],
  ['as soon as another member knows that it has joined', ({ layout }: SimHost) => layout.now.holders.length === 4],
] as const)('a new member that loses its disk %s: joins, and votes', ([, isDue]) => {
  const cluster = new CalmCluster({ keyspace, adds: true }).run(2_000)
  let isLost = false
  const look = (): void => {
    isLost = cluster.at(3).isUp && cluster.hosts.some(isDue)
    if (isLost) loseDisk(cluster.at(3))
    else cluster.simulator.after(1, look)
  }
  look()
  const { isPending } = cluster.retarget({ target: ALL })
  expect([isLost, isPending, votersIn(cluster.run(15_000))]).toEqual([true, false, ALL])
})

test.for([
  { votes: true, hasCaughtUp: true },
  { votes: false, hasCaughtUp: false },
])('sources that recover another keyspace, and vote in this one: $votes', ({ votes, hasCaughtUp }) => {
  const accounts: KeyspaceDefinition = {
    name: 'accounts',
    mode: 'cp',
    n: 3,
    read: '2',
    write: '2',
    conflicts: 'registers',
  }
  const layout = joint(copying(added(bootstrapped('abc'), 'd'), { holders: ALL }))
  const catchUp = new RangeCatchUp({ index: 3, membership: membershipFor(layout), definitionsHash: () => 1 }, 0)
  const report: AcceptorReport = {
    abstains: [],
    kept: 0,
    recoveryEpochs: [],
    boots: [],
    bound: 0,
    revision: 0,
    forgottenAt: 0,
  }
  const acceptor = { ...report, abstains: votes ? [] : [definitionFingerprint(accounts)] }
  for (const peer of [0, 1, 2]) {
    const before = { incarnation: 0, run: 0, bootCounter: 0 }
    const about = { to: 9, before, incarnation: 100 + peer, whole: false, remembers: true, known: 1, acceptor }
    const answer: Announced = { kind: 'announced', id: 1, voted: 0, recalls: true, hadAnother: false, ...about }
    catchUp.answered(answer, peer, { incarnation: 9, nowMs: 0 })
    catchUp.sessionCompleted({ peer, sequence: 1, beganAtMs: 1, nextId: 2 })
    catchUp.answered({ ...answer, id: 2 }, peer, { incarnation: 9, nowMs: 2 })
  }
  const reports = catchUp.resultFor(new MovingKeys([accounts], layout), { isInSync: true, reached: 0n, report })
  expect(reports !== undefined).toBe(hasCaughtUp)
})
