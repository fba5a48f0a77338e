/** The alert rules on made-up metrics: what fires when something is wrong, and that ordinary days are quiet. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { alertsAsTold, RULES, type Series, type Story } from '../../support/alerts.ts'
import { needs } from '../../support/machine.ts'

const ALERTS = [...readFileSync(RULES, 'utf8').matchAll(/- alert: (\w+)/g)].map(([, name]) => name as string)

const UP = (...instances: readonly string[]): Series =>
  Object.fromEntries(instances.map((instance) => [`up{job="quorate",instance="${instance}"}`, '1x400']))
const CLOCKS = (...instances: readonly string[]): Series =>
  Object.fromEntries(
    instances.flatMap((instance) => [
      [`quorate_clock_seconds{instance="${instance}"}`, '0+15x400'],
      [`quorate_steady_clock_seconds_total{instance="${instance}"}`, '100+15x400'],
    ]),
  )
const CALM = { ...UP('a', 'b', 'c'), ...CLOCKS('a', 'b', 'c') }
const QUIET = [2, 4, 6, 8, 10, 12, 15, 20, 25, 30, 60].map((minute) => [minute] as const)

const EVERY_MINUTE = Array.from({ length: 45 }, (_, minute) => [minute + 1] as const)

/** The series of a healthy pod that is scraped from one quarter of a minute to another. The first deploy costs a few calls. */
function podOf(instance: string, from: number, to: number): Series {
  const during = (valueAt: (age: number, at: number) => number): string =>
    [
      ...Array.from({ length: to }, (_, at) => (at < from ? '_' : valueAt(at - from, at))),
      ...(to < 400 ? ['stale'] : []),
    ].join(' ')
  const named = (name: string, labels = ''): string => `quorate_${name}{${labels}instance="${instance}"}`
  const isNew = from > 0
  const isOfFirstDeploy = instance.startsWith('new')
  return {
    [`up{job="quorate",instance="${instance}"}`]: during(() => 1),
    [named('clock_seconds')]: during((_, at) => 15 * at),
    [named('steady_clock_seconds_total')]: during((age) => (isNew ? 5 : 9_000) + 15 * age),
    // Each of the five pods that stop was the leader.
    [named('leader_generation', 'group="group:reports",')]: during((_, at) => Math.min(5, Math.max(0, (at - 38) >> 1))),
    [named('call_duration_seconds_count')]: during((age) => 100 * age),
    [named('failed_calls_total', 'code="QUORATE_TIMEOUT",')]: during((age) => (isOfFirstDeploy && age > 0 ? 30 : 0)),
    [named('failed_calls_total', 'code="QUORATE_CONDITION_FAILED",')]: during((age) => 20 * age),
    [named('missing_copies')]: during((_, at) => (at >= 40 && at < 50 ? 1 : 0)),
    [named('set_aside_copies')]: during((age) => (isNew && age < 4 ? 1 : 0)),
    [named('disk_stalled')]: during((age) => (isNew && age === 0 ? 1 : 0)),
    [named('disk_size_bytes')]: during(() => 100),
    [named('disk_free_bytes')]: during((age) => (isNew ? Math.max(30, 100 - 10 * age) : 30)),
  }
}

/** Five pods are replaced from the tenth minute on, each by one of another name, which lives for so many quarters of a minute. */
function deployOf(lifetime: number): Series {
  const pods = [0, 1, 2, 3, 4].flatMap((at) => {
    const [start, end] = [40 + 2 * at, Math.min(400, 40 + 2 * at + lifetime)]
    const next = end < 400 ? [podOf(`next-${at}`, end, 400)] : []
    return [podOf(`old-${at}`, 0, start + 1), podOf(`new-${at}`, start, end), ...next]
  })
  return Object.assign({}, ...pods) as Series
}

const STORIES: Readonly<Record<string, Story>> = {
  'a healthy cluster: nothing': {
    series: {
      ...CALM,
      'quorate_quorum_margin{keyspace="carts",level="write",instance="a"}': '1x400',
      'quorate_quorum_margin{keyspace="ledger",level="write",instance="a"}': '0x400',
      'quorate_replica_up{replica="b",instance="a"}': '1x400',
      'quorate_leader_here{group="keyspace:orders",instance="a"}': '1x400',
      'quorate_leader_here{group="keyspace:orders",instance="b"}': '0x400',
      'quorate_damaged_records_total{instance="a"}': '0x400',
      'quorate_fenced_total{instance="a"}': '0x400',
    },
    fires: QUIET,
  },
  'three replicas restart one after the other, twenty seconds each: nothing': {
    series: {
      'up{job="quorate",instance="a"}': '1x40 0 1x400',
      'up{job="quorate",instance="b"}': '1x44 0 1x400',
      'up{job="quorate",instance="c"}': '1x48 0 1x400',
      'quorate_clock_seconds{instance="a"}': '0+15x40 stale 630+15x400',
      'quorate_clock_seconds{instance="b"}': '0+15x44 stale 690+15x400',
      'quorate_clock_seconds{instance="c"}': '0+15x48 stale 750+15x400',
      'quorate_steady_clock_seconds_total{instance="a"}': '9000+15x40 stale 5+15x400',
      // These were young as well, so that the counter seems to go on.
      'quorate_steady_clock_seconds_total{instance="b"}': '_x43 3 stale 5+15x400',
      'quorate_steady_clock_seconds_total{instance="c"}': '9000+15x48 stale 5+15x400',
      'quorate_replica_up{replica="a",instance="b"}': '1x40 0 1x2 stale 1x400',
      'quorate_replica_up{replica="b",instance="c"}': '1x44 0 1x2 stale 1x400',
      'quorate_replica_up{replica="c",instance="a"}': '1x40 stale 1x6 0 1x400',
      'quorate_quorum_margin{keyspace="carts",level="write",instance="a"}': '1x40 stale -1 0 1x400',
      'quorate_quorum_margin{keyspace="carts",level="write",instance="b"}': '1x40 0 1x2 stale 1x400',
      'quorate_leader_generation{group="keyspace:orders",instance="a"}': '7x40 stale 8x3 9x3 10x400',
      'quorate_leader_here{group="keyspace:orders",instance="a"}': '1x40 stale 0x6 1x400',
      'quorate_leader_here{group="keyspace:orders",instance="b"}': '0x40 1x3 stale 0x400',
      'quorate_leader_here{group="keyspace:orders",instance="c"}': '0x44 1x3 stale 0x400',
    },
    fires: [...QUIET, [11], [11.5], [13], [14], [16], [17]],
  },
  'a deploy of five pods, with short troubles at each start: nothing': { series: deployOf(400), fires: EVERY_MINUTE },
  'a second deploy three minutes after the first: nothing': { series: deployOf(12), fires: EVERY_MINUTE },
  'a fleet scales down by one, which stays a member for two minutes: nothing': {
    series: {
      ...CALM,
      'quorate_replica_up{replica="d",instance="a"}': '1x20 0x8 stale',
      'quorate_missing_copies{instance="a"}': '0x20 1x8 0x400',
      'quorate_quorum_margin{keyspace="carts",level="write",instance="a"}': '1x20 0x8 1x400',
    },
    fires: EVERY_MINUTE,
  },
  'one call in twenty times out: said until it ends': {
    series: {
      ...CALM,
      'quorate_call_duration_seconds_count{instance="a"}': '0+95x400',
      'quorate_failed_calls_total{code="QUORATE_TIMEOUT",instance="a"}': '0x20 5+5x39 200x400',
    },
    fires: [[4], [10, 'QuorateCallsFailing'], [19]],
  },
  'every call has failed since the start: said': {
    series: { ...CALM, 'quorate_failed_calls_total{code="QUORATE_UNAVAILABLE",instance="a"}': '0+1x400' },
    fires: [[5, 'QuorateCallsFailing']],
  },
  'a disk stalls for ten minutes: said until it answers': {
    series: { ...CALM, 'quorate_disk_stalled{instance="a"}': '0x20 1x40 0x400' },
    fires: [[4], [7, 'QuorateDiskStalled'], [18]],
  },
  'a disk stalls at every second scrape: said': {
    series: { ...CALM, 'quorate_disk_stalled{instance="a"}': '0 1 '.repeat(30).trim() },
    fires: [[10, 'QuorateDiskStalled']],
  },
  'a disk that is nearly full, and later one that fills within three hours: said': {
    series: {
      ...CALM,
      'quorate_disk_size_bytes{instance="a"}': '1000x400',
      'quorate_disk_free_bytes{instance="a"}': '90x60 900x400',
      'quorate_disk_size_bytes{instance="b"}': '1000x400',
      'quorate_disk_free_bytes{instance="b"}': '500-0.75x400',
    },
    fires: [[4], [12, 'QuorateDiskFilling'], [30], [75, 'QuorateDiskFilling']],
  },
  'a lost member is not replaced: the missing copy is said, also by a pod that is new': {
    series: {
      ...CALM,
      'quorate_missing_copies{instance="a"}': '0x20 1x10 stale',
      'quorate_missing_copies{instance="b"}': '_x30 1x40 0x400',
    },
    fires: [[4], [11, 'QuorateMissingCopy'], [19]],
  },
  'data stays set aside: said until it is merged': {
    series: { ...CALM, 'quorate_set_aside_copies{instance="a"}': '0x20 1x60 0x400' },
    fires: [[4], [11, 'QuorateDataSetAside'], [22]],
  },
  'all replicas are killed at once: said for the cluster, and for as long as they are known for each keyspace': {
    series: {
      'up{job="quorate",instance="a"}': '1x20 0x600',
      'up{job="quorate",instance="b"}': '1x20 0x600',
      'quorate_clock_seconds{instance="a"}': '0+15x20 stale',
      'quorate_quorum_margin{keyspace="carts",level="read",instance="a"}': '1x20 stale',
    },
    fires: [
      [4],
      [8, 'QuorateAllDown', 'QuorateQuorumLost'],
      [50, 'QuorateAllDown', 'QuorateQuorumLost'],
      [100, 'QuorateAllDown'],
    ],
  },
  'nothing was ever scraped: said': {
    series: { 'up{job="other"}': '1x400' },
    fires: [
      [2, 'QuorateAllDown'],
      [60, 'QuorateAllDown'],
    ],
  },
  'a partition: quorums are lost on the small side': {
    series: {
      ...CALM,
      'quorate_quorum_margin{keyspace="carts",level="write",instance="a"}': '1x20 -1x40 1x400',
      'quorate_quorum_margin{keyspace="carts",level="write",instance="b"}': '1x20 0x40 1x400',
      'quorate_replica_up{replica="b",instance="a"}': '1x20 0x40 1x400',
    },
    fires: [[4], [10, 'QuorateQuorumLost', 'QuorateReplicaDown'], [17]],
  },
  'a replica is away for long: no margin is left': {
    series: {
      ...CALM,
      'quorate_quorum_margin{keyspace="carts",level="write",instance="a"}': '1x20 0x400',
      'quorate_replica_up{replica="b",instance="a"}': '1x20 0x400',
      'quorate_replica_up{replica="c",instance="a"}': '1x400',
    },
    fires: [[4], [9, 'QuorateReplicaDown'], [12, 'QuorateReplicaDown', 'QuorateMarginZero']],
  },
  'a disk is nearly full while all replicas can be reached: said, and that no margin is left': {
    series: {
      ...CALM,
      'quorate_quorum_margin{keyspace="carts",level="write",instance="a"}': '1x20 0x400',
      'quorate_replica_up{replica="b",instance="a"}': '1x400',
      'quorate_refusing{duty="writes",instance="b"}': '0x20 1x400',
      'quorate_refusing{duty="cp-votes",instance="b"}': '0x20 1x400',
      'quorate_refusing{duty="leader-votes",instance="b"}': '0x20 1x400',
    },
    fires: [[4], [8, 'QuorateRefusingWrites'], [30, 'QuorateRefusingWrites', 'QuorateMarginZero']],
  },
  'a lost disk: votes that come back after a minute are quiet, and votes that do not are said': {
    series: {
      ...CALM,
      'quorate_refusing{duty="writes",instance="b"}': '0x400',
      'quorate_refusing{duty="leader-votes",instance="b"}': '0x20 1x5 0x80 1x400',
    },
    fires: [[4], [6], [20], [30], [40, 'QuorateNotVoting']],
  },
  'links that break and come back every two minutes: said': {
    series: { ...CALM, 'quorate_partitions_total{instance="a"}': '0x20 1x7 2x7 3x7 4x7 5x7 6x7 7x7 8x7 9x400' },
    fires: [[4], [10], [22, 'QuorateLinksUnstable'], [60]],
  },
  'locks that are taken again and again, and are free in between: nothing': {
    series: {
      ...CALM,
      'quorate_leader_generation{group="lock:nightly",instance="a"}': '1+1x400',
      'quorate_leader_here{group="lock:nightly",instance="a"}': '1x4 0x400',
      'quorate_leader_here{group="lock:nightly",instance="b"}': '0x400',
    },
    fires: QUIET,
  },
  'a keyspace without a leader, and one whose leaders keep changing: both': {
    series: {
      ...CALM,
      'quorate_leader_here{group="keyspace:orders",instance="a"}': '1x20 0x400',
      'quorate_leader_generation{group="group:reports",instance="a"}': '1x40 2x3 3x3 4x3 5x3 6x400',
    },
    fires: [[4], [8, 'QuorateNoLeader'], [15, 'QuorateNoLeader', 'QuorateLeaderChanged'], [40, 'QuorateNoLeader']],
  },
  'a clock that runs one percent too fast, and calendars that are apart: said': {
    series: {
      ...UP('a', 'b'),
      'quorate_clock_seconds{instance="a"}': '0+15x400',
      'quorate_steady_clock_seconds_total{instance="a"}': '100+15.15x400',
      'quorate_clock_seconds{instance="b"}': '0+15x79 1260+15x400',
    },
    fires: [[4], [12, 'QuorateClockDrift'], [30, 'QuorateClockDrift']],
  },
  'two clusters that have not met: said until one is left': {
    series: {
      ...CALM,
      'quorate_cluster_created_seconds{instance="a"}': '1000x400',
      'quorate_cluster_created_seconds{instance="b"}': '1000x40 5000x100 1000x260',
    },
    fires: [[5], [20, 'QuorateSplitFleet'], [50]],
  },
  'a second cluster of the name: said from then on': {
    series: { ...CALM, 'quorate_rival_clusters_total{instance="a"}': '0x40 1x400' },
    fires: [[1], [30, 'QuorateTwoClusters']],
  },
  'damage that was found at the start, and damage that a read found: said for as long as it is there': {
    series: {
      ...CALM,
      'quorate_damaged_records_total{instance="a"}': '3x400',
      'quorate_damaged_records_total{instance="b"}': '0x40 1x400',
    },
    fires: [
      [1, 'QuorateDamagedRecords'],
      [30, 'QuorateDamagedRecords'],
      [95, 'QuorateDamagedRecords'],
    ],
  },
  'a counter of refused tokens that begins above 0: counts as news': {
    series: { ...CALM, 'quorate_fenced_total{instance="a"}': '_x20 2x400' },
    fires: [[4], [7, 'QuorateFenced'], [15]],
  },
  'counters that have long been above 0 miss a scrape, and later ten minutes of them: nothing': {
    series: {
      ...CALM,
      'quorate_fenced_total{instance="a"}': '2x100 stale 2x100 stale _x40 2x200',
      'quorate_lost_updates_total{instance="a",keyspace="carts"}': '1x100 stale 1x100 stale _x40 1x200',
    },
    fires: Array.from({ length: 240 }, (_, quarter) => [20 + quarter / 4] as const),
  },
  'a map loses updates twice: each time fires for a quarter of an hour': {
    series: { ...CALM, 'quorate_lost_updates_total{instance="a",keyspace="carts"}': '_x20 1x100 3x200' },
    fires: [[4], [7, 'QuorateLostUpdates'], [25], [32, 'QuorateLostUpdates'], [50]],
  },
}

test.for(Object.entries(STORIES))('alerts: %s', needs('promtool'), ([, { series, fires }]) => {
  expect(alertsAsTold({ series, fires })).toContain('SUCCESS')
  for (const [, ...alerts] of fires) for (const name of alerts) expect(ALERTS).toContain(name)
})
