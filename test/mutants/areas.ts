/** The areas of the source from which mutants are drawn, and the tests that have to catch them. */

export interface Source {
  /** Files and folders below `src`. A path that does not exist fails the draw. */
  readonly paths: readonly string[]
  /** Only places on such lines, where a file also has other jobs. */
  readonly lines?: RegExp
}

export interface Area {
  readonly sources: readonly Source[]
  readonly count: number
  /** Below `test`. */
  readonly tests: RegExp
  /** Whether tests outside `npm test` count, runs that never end, and mutants that leave a field without a value. */
  readonly isLenient?: true
}

export const AREAS: Readonly<Record<string, Area>> = {
  ballots: {
    sources: [
      { paths: ['core/registers/reservations.ts'] },
      { paths: ['core/registers/proposer.ts'], lines: /reserv|prepared|recoveryEpochs/i },
      { paths: ['core/registers/proposal.ts'], lines: /#next|onlyPromised|prepared/ },
      { paths: ['core/registers/acceptors.ts'], lines: /next/ },
    ],
    count: 17,
    tests: /^unit\/core\/registers\//,
  },
  actors: {
    sources: [{ paths: ['core/dots/dot-assigner.ts', 'core/dots/dot-reservation.ts', 'core/model/records/actor.ts'] }],
    count: 17,
    tests: /^(unit\/core\/(ap\/|replica\/|model\/records\/|invariants)|stories\/repair\/unflushed-dots)/,
  },
  seal: {
    sources: [
      {
        paths: [
          'core/reconfiguration/move.ts',
          'core/reconfiguration/plan.ts',
          'core/recovery/moving-keys.ts',
          'core/recovery/range-catch-up.ts',
        ],
      },
    ],
    count: 17,
    tests: /^unit\/core\/(reconfiguration|recovery)\//,
  },
  eraser: {
    sources: [
      {
        paths: [
          'core/offers/leftovers.ts',
          'core/dots/returned-partitions.ts',
          'core/dots/erased-dots.ts',
          'core/tombstones/erased-floor.ts',
          'core/tombstones/record-remover.ts',
        ],
      },
    ],
    count: 17,
    tests: /^unit\/core\/(tombstones\/|offers\/|registers\/erased)/,
  },
  ranks: {
    sources: [{ paths: ['core/ap/first-places.ts', 'core/ap/overwrite.ts', 'core/model/records/rank.ts'] }],
    count: 16,
    tests: /^unit\/core\/(ap|model\/records)\//,
  },
  batches: {
    sources: [
      {
        paths: [
          'core/fast-path/batch.ts',
          'core/fast-path/batcher.ts',
          'core/fast-path/get-batch.ts',
          'core/fast-path/put-batch.ts',
          'core/fast-path/register-batch.ts',
          'core/fast-path/restore-batch.ts',
          'core/fast-path/write-batch.ts',
        ],
      },
    ],
    count: 16,
    tests: /^(unit\/core\/fast-path\/|stories\/calls\/batches)/,
  },
  fleet: {
    sources: [
      {
        paths: [
          'departure',
          'elastic-target',
          'fixed-size-target',
          'fleet-steward',
          'fleet-target',
          'folder-state',
          'own-member',
          'participation',
          'replica-view',
          'roster',
          'slot-choice',
        ].map((name) => `core/fleet/${name}.ts`),
      },
    ],
    count: 40,
    tests: /^unit\/core\/fleet\/(?!bootstrap)/,
  },
  broad: {
    sources: [
      {
        paths: [
          'core/leader',
          'core/model/paxos/journal.ts',
          'core/registers',
          'core/elections',
          'core/watch',
          'core/fast-path',
          'runtime/fast-path',
          'runtime/access',
          'core/model/options/rights.ts',
          'runtime/storage/disk/commit-log-file.ts',
          'runtime/storage/disk/commit-log-format.ts',
          'runtime/storage/disk/commit-log.ts',
          'runtime/storage/disk/dirty-keys.ts',
          'runtime/storage/disk/group-commit.ts',
          'runtime/storage/disk/level-save.ts',
        ],
      },
    ],
    count: 200,
    tests:
      /^(stories|search\/programs|unit\/(?!tools)|unit\/tools\/sim\/(transactions|watching)|real\/(api|runtime|mocked))/,
    isLenient: true,
  },
}
