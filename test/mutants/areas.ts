/** The areas of the source from which mutants are drawn, and the tests that have to catch them. */

export interface Source {
  /** Below `src`. */
  readonly files: RegExp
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
      { files: /^core\/registers\/reservations\.ts$/ },
      { files: /^core\/registers\/proposer\.ts$/, lines: /reserv|prepared|recoveryEpochs/i },
      { files: /^core\/registers\/proposal\.ts$/, lines: /#next|onlyPromised|prepared/ },
      { files: /^core\/registers\/acceptors\.ts$/, lines: /next/ },
    ],
    count: 17,
    tests: /^core\/registers\//,
  },
  actors: {
    sources: [{ files: /^core\/(ap\/(dot-reservation|dot-assigner)|model\/records\/actor)\.ts$/ }],
    count: 17,
    tests: /^(core\/(ap|replica|model\/records)\/|core\/invariants|api\/unflushed-dots)/,
  },
  seal: {
    sources: [{ files: /^core\/(recovery\/(moving-keys|range-catch-up)|reconfiguration\/(plan|move))\.ts$/ }],
    count: 17,
    tests: /^core\/(reconfiguration|recovery)\//,
  },
  eraser: {
    sources: [
      { files: /^core\/(reconfiguration\/range-eraser|tombstones\/(erased-floor|erased-dots|record-remover))\.ts$/ },
    ],
    count: 17,
    tests: /^core\/(tombstones\/|reconfiguration\/range-eraser|registers\/erased)/,
  },
  ranks: {
    sources: [{ files: /^core\/(model\/records\/rank|ap\/(replacement|first-places))\.ts$/ }],
    count: 16,
    tests: /^core\/(ap|model\/records)\//,
  },
  batches: {
    sources: [{ files: /^core\/fast-path\/(batcher|(\w+-)?batch)\.ts$/ }],
    count: 16,
    tests: /^(core\/fast-path\/|api\/batches)/,
  },
  broad: {
    sources: [
      {
        files:
          /^(core\/(leader|registers|elections|watch|fast-path)\/|runtime\/(fast-path|access)\/|runtime\/storage\/disk\/(commit-log|group-commit|dirty-keys|level-save)|core\/model\/options\/rights).*\.ts$/,
      },
    ],
    count: 200,
    tests: /^(core|scenario|library|api|adapters|runtime|sim\/(transactions|watching)|http\/http-access)/,
    isLenient: true,
  },
}
