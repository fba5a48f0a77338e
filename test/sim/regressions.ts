import type { SimulateOptions } from '../../src/tools/sim/index.ts'

/**
 * Seeds that once showed a fault, with what it was. They stay for good, also when a change of the simulator gives them
 * another schedule: what an old seed no longer tells is told by a scenario beside it.
 */
export interface Regression {
  readonly seed: number
  /** `ap` if left out. */
  readonly mode?: 'cp'
  /** What was given beside the seed. */
  readonly options?: Omit<SimulateOptions, 'seed'>
  /** What went wrong, or could have. */
  readonly showed: string
}

export const REGRESSIONS: readonly Regression[] = [
  { seed: 318, showed: 'a second mint of one write rose beside a write that had seen the first, behind a partition' },
  { seed: 357, showed: 'the same, where two writes lay between' },
  { seed: 417, showed: 'the same, after a crash, with reads of one replica' },
  { seed: 494, showed: 'the same, in a cluster with zones' },
  { seed: 531, showed: 'the same with r = 3 and w = 3, shown by a strict read' },
  { seed: 599, showed: 'the same, on disks that were slow' },
  { seed: 682, showed: 'the same, and a session saw time go back' },
  { seed: 746, showed: 'the same, with clocks that were an hour apart' },
  { seed: 767, showed: 'the same, with crashes alone' },
  { seed: 803, showed: 'the same, over one-way cuts' },
  {
    seed: 3006263,
    showed: "a hint counted as a replica at which a map's write ranked highest, so an earlier write stayed",
  },
  { seed: 4026461, showed: 'the same, with five replicas of the key' },
  { seed: 4021243, showed: 'the same, where a recovering replica counted' },
  { seed: 4022156, showed: "the finale's raw put was expected to replace the second copy of a map's write in doubt" },
  { seed: 396, showed: 'a write came back after more overwrites than a record remembers, on a single replica' },
  { seed: 516, showed: 'the same, with mints that were replayed' },
  { seed: 1086, showed: 'the same, after a crash' },
  { seed: 141, showed: 'a refused put was called undone, and a replayed copy of its mint was taken' },
  { seed: 459, showed: 'the same, with r = 2 and w = 1' },
  {
    seed: 589,
    showed: 'the same, where the network neither doubled nor replayed: the coordinator itself had asked twice',
  },
  { seed: 1056, showed: 'the same, over pauses' },
  {
    seed: 9026,
    showed: 'a retry that found its write overwritten gave a context without it, so the next write left it standing',
  },
  { seed: 1935, showed: 'a twin hidden behind a cut rose after more overwrites than a record and a context name' },
  { seed: 2253074837, showed: 'the same, after more than 64 overwrites' },
  { seed: 9100121, showed: 'a first request, held up by a cut until its retry was minted, overwritten and forgotten' },
  { seed: 19304, showed: 'the same, with a home that had crashed' },
  {
    seed: 912126,
    showed: 'of two replicas whose disks were lost at once, each told the other that it had lost nothing',
  },
  {
    seed: 137,
    mode: 'cp',
    showed: 'an acceptor that had promised more than anybody had accepted could not be brought up to date by exchanges',
  },
  {
    seed: 5000,
    mode: 'cp',
    showed:
      'a read was answered once a quorum had promised its round, and a write that had been given up rose after it',
  },
  { seed: 269, mode: 'cp', showed: 'the same, in another cluster' },
  {
    seed: 90430,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2 },
      leadership: {},
      workload: { operations: 10, durationMs: 30_000 },
      nemesis: { classes: ['wipe', 'crash', 'pause', 'one-way', 'clock-rate'] },
    },
    showed: 'a repair that a slow moment held up was refused as too old, and the last reads did not repair again',
  },
  {
    seed: 8100071,
    mode: 'cp',
    showed: 'copies of a deleted register were called different where only some of its acceptors had promised more',
  },
  {
    seed: 5008215,
    showed:
      'a session read nothing after its own write: a replica that had it had answered with a digest, and counted as one that had erased it',
  },
  {
    seed: 41156,
    mode: 'cp',
    showed:
      'a change that one acceptor had accepted counted as never applied once a later round had looked it up elsewhere, and was found and proposed again',
  },
  {
    seed: 7000133,
    options: { keyspace: { mode: 'cp', leader: true } },
    showed:
      'those who waited for a leader looked around so often that votes and renewals queued behind it on slow links',
  },
  {
    seed: 7100004,
    options: { keyspace: { mode: 'cp', leader: true } },
    showed: 'seven contenders far apart, of whom a lease needed all, kept meeting in votes that elected nobody',
  },
  {
    seed: 93000046,
    options: { keyspace: { mode: 'cp', leader: true } },
    showed:
      'a leader told one attempt of a change that it had failed for good, and applied another one that came with it',
  },
  {
    seed: 7009987,
    mode: 'cp',
    showed:
      'a fault for good had begun before an acceptor had heard of all others, and the others were asked to do without it',
  },
  { seed: 5001237, showed: 'a replica was given up that still waited to ask again for what it had lost' },
  {
    seed: 3001009,
    showed: 'a replica that was recovering took a write of a map, and could not tell what the write had to replace',
  },
  {
    seed: 1038,
    options: { replicas: 5, keyspace: { sloppy: true } },
    showed: 'a last-writer-wins write that had lost was called stored: the two answers that told had changed places',
  },
  {
    seed: 4004909,
    options: { replicas: 7, keyspace: { sloppy: true } },
    showed:
      'the second copy of a write of a map lay with a fallback replica when it was acknowledged, and counted as new',
  },
  {
    seed: 7003846,
    options: { leadership: {}, workload: { operations: 20, durationMs: 30_000 } },
    showed: 'a late message took the lead from the only one who had it, just before the run ended',
  },
  {
    seed: 931700037,
    options: { replicas: 7, keyspace: { sloppy: true } },
    showed:
      'beside the replica in its own process all others seemed slow to a node, so it had the slowest one coordinate a write',
  },
  {
    seed: 931900586,
    options: { leadership: {}, workload: { operations: 20, durationMs: 30_000 } },
    showed: 'the same, among seven in two zones',
  },
  {
    seed: 40244,
    options: {
      replicas: 5,
      keyspace: { n: 5, r: 3, w: 3, sloppy: false },
      nemesis: { permanent: false },
      leadership: {},
      workload: { operations: 20, durationMs: 30_000 },
    },
    showed:
      'a read at `one` found the earlier copy of a write of a map, and the put that followed it was expected to replace both',
  },
  {
    seed: 980000194,
    options: { datatypes: true },
    showed:
      'a map replaced a write and not what this write had replaced, so a session saw an older value again after the newer one',
  },
  {
    seed: 980000012,
    options: { watchers: 2, keyspace: { mode: 'cp', leader: true } },
    showed: 'a watcher stopped between a change and its first read that showed it, and the next one was not told of it',
  },
  {
    seed: 980000321,
    options: { watchers: 2, keyspace: { mode: 'cp', leader: true } },
    showed: 'the reads that a watcher had just begun counted as calls that never end',
  },
  {
    seed: 983001015,
    options: { watchers: 2, keyspace: {} },
    showed: 'a watcher that was told a change before it began took this for the end of the present state',
  },
  {
    seed: 983002398,
    options: { datatypes: true },
    showed: 'a counter kept an addition that its removal had missed, since a later addition had merged both',
  },
  {
    seed: 984000314,
    options: { datatypes: true },
    showed: 'the same, where the removal was asked for its dot again after that addition',
  },
  {
    seed: 510504,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      nemesis: { replaced: 3, permanent: false },
      leadership: {},
      workload: { operations: 20, durationMs: 30_000 },
    },
    showed: 'a replica was replaced behind a partition that began after all faults had healed',
  },
  {
    seed: 750186,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false, mode: 'cp', leader: true },
      nemesis: { replaced: 3, permanent: false },
      watchers: 1,
      workload: { durationMs: 40_000, transfers: true },
    },
    showed:
      'an update that its process had proposed as the leader was called undone, since the next leader had refused to read for it',
  },
  {
    seed: 900168,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      nemesis: { replaced: 3, permanent: false },
      watchers: 1,
      leadership: {},
      workload: { operations: 20, durationMs: 30_000 },
    },
    showed: 'a client that started after all replicas had been replaced knew none of their addresses',
  },
  {
    seed: 1150669,
    options: {
      replicas: 5,
      keyspace: { n: 5, r: 3, w: 3, sloppy: false },
      nemesis: { replaced: 3, permanent: false },
      watchers: 1,
      datatypes: true,
      workload: { durationMs: 40_000 },
    },
    showed: 'a replacement that had waited for another one began after all faults had healed',
  },
  {
    seed: 29,
    mode: 'cp',
    options: {
      replicas: 3,
      keyspace: { mode: 'cp', n: 3, r: 2, w: 2 },
      workload: { durationMs: 40_000 },
      nemesis: { adds: true, permanent: false },
    },
    showed: 'a member was added, and an acceptor that had once lost its disk never voted again',
  },
  {
    seed: 81059,
    mode: 'cp',
    options: {
      replicas: 3,
      keyspace: { mode: 'cp', n: 3, r: 2, w: 2 },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, adds: true, permanent: false },
    },
    showed: 'a member that was added was replaced, and had no place in the list that named its successor',
  },
  {
    seed: 81065,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, adds: true, permanent: false },
      watchers: 1,
      datatypes: true,
    },
    showed: 'the same, with data types and a watcher',
  },
  {
    seed: 2,
    mode: 'cp',
    options: { drops: true, keyspace: { mode: 'cp' } },
    showed: 'a process was not told that its keyspace was dropped, since there was a later one of the name',
  },
  {
    seed: 3,
    mode: 'cp',
    options: { drops: true, keyspace: { mode: 'cp', leader: true } },
    showed: 'a client waited for the leader of a keyspace that was dropped',
  },
  {
    seed: 451,
    mode: 'cp',
    options: {
      replicas: 3,
      keyspace: { mode: 'cp', n: 3, r: 2, w: 2, sloppy: false },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, adds: true, leaves: true, permanent: false },
    },
    showed: 'a replica was away while keys moved, another lost its disk, and both waited for each other for good',
  },
  {
    seed: 2560035,
    mode: 'cp',
    options: {
      replicas: 3,
      keyspace: { mode: 'cp', n: 3, r: 2, w: 2, sloppy: false },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, adds: true, permanent: false },
    },
    showed: 'a member never joined, because another keyspace of the others could not recover without it',
  },
  {
    seed: 1001163,
    mode: 'cp',
    options: {
      replicas: 3,
      keyspace: { mode: 'cp', n: 3, r: 2, w: 2, sloppy: false },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, adds: true, leaves: true, permanent: false },
      watchers: 1,
    },
    showed:
      'the simulator gave a replica an older disk while a member that leaves was lost, which is more than they bear',
  },
  {
    seed: 1002208,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      workload: { operations: 20, durationMs: 30_000 },
      nemesis: { replaced: 3, adds: true, removes: true, permanent: false },
      leadership: {},
      watchers: 0,
    },
    showed: 'a member that lost its disk while it joined was known as joined to some, and never served again',
  },
  {
    seed: 1002568,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      workload: { operations: 20, durationMs: 30_000 },
      nemesis: { replaced: 3, adds: true, leaves: true, permanent: false },
      leadership: {},
      watchers: 1,
    },
    showed: 'the simulator expected a leader although the only candidate had left with its member',
  },
  {
    seed: 1001196,
    options: {
      replicas: 5,
      keyspace: { n: 5, r: 3, w: 3, sloppy: false },
      workload: { operations: 20, durationMs: 30_000 },
      nemesis: { replaced: 3, adds: true, removes: true, permanent: false },
      leadership: {},
      watchers: 1,
    },
    showed: 'the simulator gave up removing a new member when it asked one that had lost its disk',
  },
  {
    seed: 100254,
    mode: 'cp',
    options: {
      replicas: 5,
      keyspace: { mode: 'cp', n: 5, r: 3, w: 3, repair: 'blocking', sloppy: false },
      alters: true,
      nemesis: { permanent: false },
      watchers: 1,
    },
    showed: 'a watcher that began after a change of the quorums was told nothing more',
  },
  {
    seed: 3002185,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, permanent: false, adds: true, removes: false, leaves: true },
      datatypes: true,
      watchers: 1,
    },
    showed: 'the simulator kept the new process of a member that had been removed before that process began',
  },
  {
    seed: 3010030,
    mode: 'cp',
    options: {
      replicas: 5,
      keyspace: { mode: 'cp', leader: true, n: 5, r: 3, w: 3, sloppy: false },
      workload: { durationMs: 40_000, transfers: true },
      nemesis: { replaced: 3, permanent: false, adds: true, removes: true, leaves: false },
      watchers: 1,
    },
    showed:
      'a new process of a replica registered other options of a keyspace than the earlier one, and two were confirmed',
  },
  {
    seed: 4118014,
    showed:
      "a map's write was replaced before it reached a replica, which then kept quiet about an older value beside it",
  },
  {
    seed: 4110813,
    options: { nemesis: { permanent: false, adds: true, leaves: false } },
    showed: 'the same, where the older value had a later timestamp than the write that had to replace it',
  },
  {
    seed: 4104750,
    options: { datatypes: true },
    showed: "the checker expected strict reads to find the second copy of a map's write that a hint had completed",
  },
  {
    seed: 4104054,
    options: { replicas: 5, keyspace: { sloppy: true } },
    showed: 'the same, with a quorum in each zone',
  },
  {
    seed: 4100130,
    showed: 'missed writes that had become too old were offered 30 times, and nothing was compared with that replica',
  },
  { seed: 4100130, options: { datatypes: true }, showed: 'the same, with counters and sets' },
  { seed: 4110810, showed: 'the same, among five replicas' },
  {
    seed: 4012784,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      workload: { operations: 20, durationMs: 30_000 },
      nemesis: { replaced: 3, permanent: false, adds: false, removes: false, leaves: false },
      leadership: {},
      watchers: 0,
    },
    showed: 'the same, after the first offer was lost',
  },
  {
    seed: 5157,
    options: { nemesis: { permanent: false, adds: true, leaves: true } },
    showed: 'a hint for a member that was lost and removed went to nobody',
  },
  {
    seed: 5349,
    mode: 'cp',
    options: { keyspace: { mode: 'cp', leader: false }, nemesis: { permanent: false, adds: true, leaves: true } },
    showed: 'the simulator lost a member for good although the quorums of the keyspace need each replica',
  },
  {
    seed: 3018280,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      workload: { operations: 20, durationMs: 30_000 },
      nemesis: { replaced: 3, permanent: false, adds: true, removes: false, leaves: false },
      leadership: {},
      watchers: 1,
    },
    showed:
      'a replica whose link broke often was offered one write thousands of times, and nothing was compared with it',
  },
  {
    seed: 5001533,
    options: { nemesis: { permanent: false, adds: true, leaves: false } },
    showed: 'the simulator judged by a level that names a replica which no longer had the key',
  },
  {
    seed: 4100147,
    mode: 'cp',
    options: { drops: true, keyspace: { mode: 'cp', leader: true } },
    showed:
      'unconfirmed options after a drop gave a replica another hash of definitions for good, and an acceptor never recovered',
  },
  {
    seed: 4101110,
    mode: 'cp',
    options: { drops: true, keyspace: { mode: 'cp', leader: false } },
    showed: 'the same, without a leader',
  },
  {
    seed: 4101894,
    mode: 'cp',
    options: { drops: true, keyspace: { mode: 'cp', leader: false } },
    showed: 'the same, with such options on both other replicas',
  },
  {
    seed: 4104183,
    mode: 'cp',
    options: { drops: true, keyspace: { mode: 'cp', leader: true } },
    showed: 'the same, with seven replicas',
  },
  {
    seed: 4104871,
    mode: 'cp',
    options: { drops: true, keyspace: { mode: 'cp', leader: true } },
    showed: 'a node that had heard of a drop before its own replica became the leader of the dropped keyspace',
  },
  {
    seed: 4103902,
    mode: 'cp',
    options: {
      replicas: 5,
      keyspace: { mode: 'cp', n: 5, r: 3, w: 3, repair: 'blocking', sloppy: false },
      alters: true,
      nemesis: { permanent: false },
      watchers: 0,
    },
    showed: 'the simulator took a second disk before the first acceptor voted again with the changed quorums',
  },
  {
    seed: 4104527,
    mode: 'cp',
    options: {
      replicas: 5,
      keyspace: { mode: 'cp', n: 5, r: 3, w: 3, repair: 'blocking', sloppy: false },
      alters: true,
      nemesis: { permanent: false },
      watchers: 0,
    },
    showed: 'the same, while the quorums were changing',
  },
  {
    seed: 4101652,
    options: { drops: true, keyspace: { mode: 'ap', leader: false } },
    showed:
      'the simulator wrote to an lww keyspace with a clock that was an hour ahead, and expected its hints to be delivered',
  },
  {
    seed: 4100164,
    mode: 'cp',
    options: { keyspace: { mode: 'cp', leader: false } },
    showed: 'the simulator let a process crash in a slow flush after healing, and never started it again',
  },
  {
    seed: 4100164,
    mode: 'cp',
    options: { keyspace: { mode: 'cp', leader: false }, watchers: 2 },
    showed: 'the same, with watchers',
  },
  {
    seed: 4010473,
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, permanent: false, adds: true, removes: true, leaves: false },
      datatypes: true,
      watchers: 1,
    },
    showed: 'a replica lost its disk with options that no replica had stored as confirmed, and then registered others',
  },
  {
    seed: 9005086,
    showed: 'the simulator expected two of three replicas, emptied at once and cut off, to know a keyspace',
  },
  {
    seed: 9009237,
    options: { nemesis: { permanent: false, adds: true, leaves: true } },
    showed:
      'a request that a partition had held up named a lost member again, since the simulator sent it without its layout',
  },
  {
    seed: 4005466,
    mode: 'cp',
    options: {
      replicas: 3,
      keyspace: { mode: 'cp', leader: true, n: 3, r: 2, w: 2, sloppy: false },
      workload: { durationMs: 40_000, transfers: true },
      nemesis: { replaced: 3, permanent: false, adds: true, voterLeaves: true },
      watchers: 1,
    },
    showed: 'the simulator broke a link to a member before it was added, which then counted as broken all the time',
  },
  {
    seed: 4120412,
    showed: "the checker held a map's write that was under way to what it replaces once it is acknowledged",
  },
  {
    seed: 4130621,
    options: { nemesis: { permanent: false, adds: true, leaves: false, voterLeaves: true } },
    showed: "the simulator threw where a map's write is refused: its level named a replica that no longer had the key",
  },
  {
    seed: 675,
    mode: 'cp',
    options: {
      replicas: 3,
      keyspace: { n: 3, r: 2, w: 2, sloppy: false, mode: 'cp', leader: false },
      workload: { durationMs: 40_000, transfers: false },
      nemesis: { replaced: 3, permanent: false, targets: 2, fewest: 3 },
    },
    showed: 'a spare process was replaced, its member got keys, and it accepted a change beside its successor',
  },
  {
    seed: 711,
    mode: 'cp',
    options: {
      replicas: 5,
      keyspace: { n: 5, r: 3, w: 3, sloppy: false, mode: 'cp', leader: false },
      workload: { durationMs: 40_000, transfers: false },
      nemesis: { replaced: 3, permanent: false, targets: 4, fewest: 3 },
    },
    showed: 'two replicas that had once been replaced waited for each other in a keyspace that was created later',
  },
  {
    seed: 2469,
    options: {
      replicas: 5,
      keyspace: { n: 5, r: 3, w: 3, sloppy: false },
      workload: { durationMs: 40_000 },
      nemesis: { replaced: 3, permanent: false, targets: 4, fewest: 3 },
    },
    showed: 'the run asked for five copies of four members, since one that was to stay had been removed',
  },
  {
    seed: 4009773,
    options: { nemesis: { permanent: false, adds: true, leaves: false, voterLeaves: true } },
    showed:
      'a replica that had restarted learned of a keyspace with w = n, and waited for a dead member, whose removal waited for it',
  },
  {
    seed: 3004773,
    mode: 'cp',
    options: {
      nemesis: { permanent: false, adds: true, leaves: true, voterLeaves: false },
      keyspace: { mode: 'cp', leader: false },
    },
    showed: 'the same, with registers',
  },
  {
    seed: 4025877,
    mode: 'cp',
    options: {
      nemesis: { permanent: false, adds: true, leaves: true, voterLeaves: false },
      keyspace: { mode: 'cp', leader: false },
    },
    showed: 'the same, after a move was aborted',
  },
  {
    seed: 4022901,
    mode: 'cp',
    options: {
      nemesis: { permanent: false, adds: true, leaves: true, voterLeaves: false },
      keyspace: { mode: 'cp', leader: false },
    },
    showed: 'the same without a restart: it was cut off while the member came and died',
  },
  {
    seed: 4026837,
    options: { nemesis: { permanent: false, adds: true, leaves: true, voterLeaves: false } },
    showed:
      'the simulator lost a member and a disk, which were a write quorum of a keyspace that it had opened beside the first',
  },
  {
    seed: 4000749,
    options: { nemesis: { permanent: false, adds: true, leaves: false, voterLeaves: true } },
    showed: 'the simulator demanded local-quorum of a client whose zone had lost its last replica',
  },
  {
    seed: 3016877,
    mode: 'cp',
    options: {
      nemesis: { permanent: false, adds: true, leaves: false, voterLeaves: true },
      keyspace: { mode: 'cp', leader: false },
    },
    showed: 'the same, with registers',
  },
  {
    seed: 4017334,
    mode: 'cp',
    options: { keyspace: { mode: 'cp', leader: false } },
    showed: 'the simulator compared the replicas of a register while the release of a reservation was on its way',
  },
  {
    seed: 8006506,
    mode: 'cp',
    options: { keyspace: { mode: 'cp', leader: false } },
    showed:
      'reads, writes and repairs of one register kept preempting each other on slow links, for a minute after healing',
  },
  {
    seed: 8023720,
    mode: 'cp',
    options: { keyspace: { mode: 'cp', leader: false } },
    showed: 'the same, where most rounds were those of reads and repairs',
  },
]
