/**
 * Runs test files of the tree that it lies in, as often as its parent asks. It stays alive between two runs, so only
 * the files that have changed are compiled again. A run that never ends is ended by killing this process.
 */
import path from 'node:path'
import { fileURLToPath } from 'node:url'
import { createVitest, type TestModule } from 'vitest/node'

export interface Order {
  /** Test files, below `test`. */
  readonly files: readonly string[]
  /** Source files that have changed since the last order, below `src`. */
  readonly changed: readonly string[]
  /** Of the files' tests only these. */
  readonly testIds?: readonly string[]
  /** The drawn mutant to turn on. */
  readonly mutant?: string
}

/** A test in which drawn mutants would have decided otherwise. */
export interface Reach {
  readonly file: string
  readonly id: string
  readonly ms: number
  readonly mutants: readonly string[]
}

/** The first test that failed, with its file and the class of its error; `undefined` if none did. */
export interface Outcome {
  readonly failed: string | undefined
  readonly reaches?: readonly Reach[]
}

const TESTS = fileURLToPath(new URL('..', import.meta.url))
const SOURCE = path.join(TESTS, '..', 'src')

const vitest = await createVitest({
  config: path.join(TESTS, 'vitest.config.ts'),
  mode: process.argv[2] as string,
  watch: false,
  bail: 1,
  reporters: [{}],
})
await vitest.standalone()

process.on('message', (order: Order) => {
  void run(order).then((outcome) => process.send?.(outcome))
})
process.on('disconnect', () => void vitest.exit(true))
process.send?.('ready')

async function run({ files, changed, testIds, mutant = '' }: Order): Promise<Outcome> {
  vitest.provide('mutant', mutant)
  for (const file of changed) vitest.invalidateFile(path.join(SOURCE, file))
  const paths = files.map((file) => path.join(TESTS, file))
  const specifications = paths
    .flatMap((file) => vitest.getModuleSpecifications(file))
    .map(({ project, moduleId }) => project.createSpecification(moduleId, testIds && { testIds: [...testIds] }))
  const { testModules, unhandledErrors } = await vitest.runTestSpecifications(specifications)
  const [error] = unhandledErrors as { readonly message?: string }[]
  // Files of earlier orders are among the results as well.
  const results = testModules.filter(({ moduleId }) => paths.includes(moduleId))
  return { failed: results.flatMap(failureIn)[0] ?? error?.message, reaches: results.flatMap(reachesIn) }
}

function reachesIn(module: TestModule): readonly Reach[] {
  const file = path.relative(TESTS, module.moduleId)
  return [...module.children.allTests('passed')].flatMap((test) => {
    const { reached: mutants = [] } = test.meta()
    return mutants.length === 0 ? [] : [{ file, id: test.id, ms: test.diagnostic()?.duration ?? 0, mutants }]
  })
}

function failureIn(module: TestModule): readonly string[] {
  if (module.ok()) return []
  const file = path.relative(TESTS, module.moduleId)
  const [test] = module.children.allTests('failed')
  if (test === undefined) return [`${file}: ${module.errors()[0]?.message ?? 'it did not run'}`]
  return [`${file}: ${test.fullName} (${test.result().errors?.[0]?.name})`]
}
