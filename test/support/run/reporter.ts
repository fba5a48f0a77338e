/**
 * Vitest's default report without the files that pass, so that a green run fits on a screen.
 *
 * Failures, and all that tests print, appear as usual. A terminal shows Vitest's live summary; a log gets a line for each tenth of the files.
 * `--reporter=default` lists every file with its time.
 */
import { DefaultReporter, type TestModule, type TestSpecification } from 'vitest/node'

const PROGRESS_LINES = 10

export default class FailuresAndProgress extends DefaultReporter {
  #files = 0
  #ended = 0

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    this.#files = specifications.length
    this.#ended = 0
    super.onTestRunStart(specifications)
  }

  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module)
    const linesAt = (ended: number): number => Math.floor((PROGRESS_LINES * ended) / this.#files)
    if (this.isTTY || linesAt(this.#ended) === linesAt(++this.#ended)) return
    this.log(` ${this.#ended} of ${this.#files} files after ${Math.round((performance.now() - this.start) / 1_000)} s`)
  }

  protected override printTestModule(module: TestModule): void {
    if (module.state() === 'failed') super.printTestModule(module)
  }
}
