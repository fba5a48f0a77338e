/**
 * Where each test file runs. A file belongs to the first list that names it, and to `real` if none does.
 *
 * vitest.config.ts says which command runs which lists.
 */
const files = (...names: readonly string[]): string[] => names.map((name) => `test/${name}.test.ts`)

export const TIERS = {
  /** As `virtual`, but too slow for `npm test`: a third party's suite, many grace periods, and changes of the members. */
  slowVirtual: files(
    'adapters/level-conformance',
    'api/{growth,restore-absent,members,adding,moved-keys,voter-leaves,scan-cost,empty-cluster}',
  ),
  /** As `computing`, but about ten seconds or more each. */
  slowComputing: files(
    '{kept,served}/*',
    'api/{unflushed-dots,own-replica}',
    'cli/transfer/law',
    'core/{requests/overload,reconfiguration/move-model}',
    'library/{model,promises,busy-keys,advice,bounded-reads,bulk-calls,moves}',
    'platform/{folders,questions}',
    'sim/{transactions,watching,altering,dropping}',
    'testing/{power,clock,lost-disks,faults}',
    'virtual/cluster',
  ),
  /** The searches of the simulator that `.ci/run` includes. */
  seeds: files('sim/{seeds,determinism}'),
  /** Searches over many seeds or orders. */
  searches: files(
    'sim/!(false-alarms|parts|wrong-approaches)',
    'core/**/{acceptor-model,every-order}',
    'predict/{trials,recommend,published}',
  ),
  /** Minutes of faults on real processes, and of a large cluster. */
  campaigns: files('process/campaign', 'api/many-members'),
  kills: files('process/kill'),
  /** They replace modules, so they get the sources. */
  mocking: files('api/fence-file', 'runtime/storage/{level-size,level-sync,power-cut,sync-name}', 'http/values'),
  /** They use Vitest's own clock. */
  fakeTimers: files('http/{events,pacing}'),
  /** Real processes, HTTP and the command line, once each. */
  smoke: files('smoke'),
  /** About real sockets, disks, clocks, memory or programs, in folders that otherwise run in virtual time; and whole fleets. */
  real: files(
    'api/{real-disk,slow-disk-reads,memory,released-contexts}',
    'virtual/memory',
    'platform/fleet',
    'search/seeds',
    'testing/{advice,explore}',
    'runtime/{steady-clock,fast-requests}',
    'runtime/transport/{dialer,listener,certificates,encryption}',
    'http/{server,alerts}',
    'adapters/schedule/killed',
  ),
  /** No clock, socket or file decides anything. */
  computing: files(
    '{core,scenario,check,quorum,sim,mutants}/**/*',
    'predict/!(live)',
    'runtime/codec/*',
    'runtime/storage/{commit-log-format,crc32c,group-commit,key-table,live-pages,record-arena,record-table,sorted-keys}',
    'cli/transfer/{csv,json}',
    'cli/output',
    'virtual/{world,wire,files}',
    'api/batches',
    'bench/counts',
    '{library,platform,search}/*',
    'testing/*',
    '{source,errors}',
  ),
  /** The real library in a virtual world (run/virtual.ts). */
  virtual: files('{api,http,runtime}/*', 'runtime/{access,transport}/*', 'adapters/**/*', 'predict/live', 'virtual/*'),
} as const

export type Tier = keyof typeof TIERS

/** The patterns of a list, for a project of Vitest. */
export function filesOf(tier: Tier): { readonly include: string[]; readonly exclude: string[] } {
  const tiers = Object.keys(TIERS) as Tier[]
  const before = tiers.slice(0, tiers.indexOf(tier)).flatMap((other) => TIERS[other])
  return { include: TIERS[tier], exclude: before }
}

/** Files that no list names. */
export const UNLISTED = { include: files('**/*'), exclude: Object.values(TIERS).flat() }
