/**
 * V8's coverage, in the threads of some projects only: counting makes what computes take half as long again.
 */
import v8 from '@vitest/coverage-v8'
import type { CoverageProviderModule } from 'vitest/node'

const isCounted = (): boolean => process.env['COUNTS_COVERAGE'] === 'true'

const coverage: CoverageProviderModule = {
  getProvider: () => v8.getProvider(),
  startCoverage: (options) => (isCounted() ? v8.startCoverage?.(options) : undefined),
  takeCoverage: (options) => (isCounted() ? v8.takeCoverage?.(options) : undefined),
  stopCoverage: (options) => (isCounted() ? v8.stopCoverage?.(options) : undefined),
}

export default coverage
