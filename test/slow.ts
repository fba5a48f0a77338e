/**
 * The files of `unit`, `stories` and `search` that are too slow for `npm test`. For all other files, the folder says when they run
 * (vitest.config.ts).
 */
const files = (...names: readonly string[]): string[] => names.map((name) => `test/${name}.test.ts`)

export const SLOW = {
  /** About ten seconds or more each. `.ci/run` includes them. */
  seconds: files(
    'search/programs/model',
    'search/removals',
    'stories/advice/accuracy',
    'stories/backup/{ledger,restore-absent,round-trips,ways-back}',
    'stories/calls/{own-replica,retry-advice}',
    'stories/fleet/{deploys,first-start,folders,lost-majority,node-life,one-cluster,only-copies,replaced,resting,sole-votes,takeover}',
    'stories/levels/!(quorum-systems)',
    'stories/links/{copies,distance,links}',
    'stories/locks/majority',
    'stories/maps/{bulk-calls,busy-keys,busy-transactions,promises,scan-cost,updates,write-order}',
    'stories/members/{adding,members,moved-keys,moves,receipts,replacing-with-maps,reused-id,voter-leaves}',
    'stories/repair/{empty-cluster,growth,heirs,journaled-deletes,returns,unflushed-dots}',
    'stories/status/questions',
    'stories/watch/levels',
    'unit/adapters/level-conformance',
    'unit/core/{reconfiguration/move-model,requests/overload}',
    'unit/tools/sim/{altering,determinism,dropping,seeds,transactions,watching}',
    'unit/tools/testing/{clock,faults,lost-disks,power}',
    'unit/tools/virtual/cluster',
  ),
  /** Searches over many seeds or orders. Only `npm run test:long` runs them. */
  minutes: files(
    'unit/core/{recovery/acceptor-model,registers/every-order}',
    'unit/tools/predict/{published,recommend,trials}',
    'unit/tools/sim/{clock-jumps,erased-registers,every-quorum,liveness,options,regions,replacing,vacuity}',
    'unit/tools/sim/{leader-keyspaces,leaders-beside,leadership,registers-beside}',
  ),
}
