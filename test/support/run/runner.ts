/** Vitest's runner, which runs only one share of a file that `.ci/run` and `npm run test:long` divide (test/long/shares.ts). */
import { TestRunner, type RunnerTask, type RunnerTestSuite } from 'vitest'
import { longRowsOf, patternOf, type Share } from '../../long/shares.ts'

export default class SharingRunner extends TestRunner {
  onBeforeCollect([file = '']: readonly string[]): void {
    const config: TestRunner['config'] & { given?: { readonly pattern: RegExp | undefined } } = this.config
    // The files of a thread share the configuration, and the pattern of `-t` overrides the share.
    config.given ??= { pattern: config.testNamePattern }
    const share = config.env['TEST_SHARE'] as Share | undefined
    Object.assign(config, { testNamePattern: config.given.pattern ?? (share && patternOf(file, share)) })
  }

  /** A pattern that no longer matches would leave its tests in `.ci/run` unnoticed. */
  override async onBeforeRunSuite(suite: RunnerTestSuite): Promise<void> {
    await super.onBeforeRunSuite(suite)
    if (suite !== suite.file || suite.result?.state === 'fail') return
    const names = suite.tasks.flatMap(namesIn)
    const stale = longRowsOf(suite.file.filepath)?.find((pattern) => !names.some((name) => pattern.test(name)))
    if (stale !== undefined) throw new Error(`no test of ${suite.name} matches ${stale}: adapt test/long/shares.ts`)
  }
}

function namesIn(task: RunnerTask): string[] {
  return 'tasks' in task ? task.tasks.flatMap(namesIn).map((name) => `${task.name} ${name}`) : [task.name]
}
