/** Runs the cells of the matrix side by side, in one process for each core. */
import { availableParallelism } from 'node:os'
import { runInPool } from '../../processes/pool.ts'
import type { MatrixQuestion } from './cell-process.ts'

const PROCESSES_MAX = 8
/** Each run leaves a whole cluster as garbage, which V8 would otherwise let pile up. */
const NODE_OPTIONS = ['--max-semi-space-size=4', '--heap-growing-percent=30']

/** Answers in the order of the questions. `began` is called for each question as it is asked. */
export async function askAll<Answer>(
  questions: readonly MatrixQuestion[],
  began: (at: number) => void,
): Promise<Answer[]> {
  const size = Math.min(PROCESSES_MAX, availableParallelism())
  const pool = { module: 'cell-process', beside: import.meta.url, name: 'process', size, nodeOptions: NODE_OPTIONS }
  const answers: Answer[] = []
  await runInPool(questions.entries(), pool, async ([at, question], worker) => {
    began(at)
    answers[at] = (await worker.ask(question)) as Answer
  })
  return answers
}
