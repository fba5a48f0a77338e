/** Runs the cells of the matrix side by side, in one process for each core. */
import { availableParallelism } from 'node:os'
import { onAbort } from '../../../runtime/system/abort-signals.ts'
import { runInPool } from '../../processes/pool.ts'
import type { BenchProgress } from '../report/progress.ts'
import type { CellQuestion, MatrixQuestion } from './cell-process.ts'
import { callsOf, type Cell } from './run.ts'
import { nameOf } from './selection.ts'
import type { CellResult } from './tally.ts'
import { victimsIn } from './worst-case.ts'

const PROCESSES = Math.min(8, availableParallelism())
/** Each run leaves a whole cluster as garbage, which V8 would otherwise let pile up. */
const NODE_OPTIONS = ['--max-semi-space-size=4', '--heap-growing-percent=30']
/** The processor time of a server core, for starting a process, and in each replica for a call and for loading a key. */
const COST_MS = { process: 5_000, call: 0.3, key: 0.05 } as const

/** Answers in the order of the questions. `began` is called for each question as it is asked. After an abort, some have no answer. */
export async function askAll<Answer>(
  questions: readonly MatrixQuestion[],
  began: (at: number) => void,
  answered: (at: number, answer: Answer) => void = () => {},
  signal: AbortSignal = new AbortController().signal,
): Promise<Answer[]> {
  const pool = { module: 'cell-process', beside: import.meta.url, name: 'process', size: PROCESSES }
  const answers: Answer[] = []
  const jobs = (function* (): Generator<readonly [number, MatrixQuestion]> {
    for (const job of questions.entries()) if (!signal.aborted) yield job
  })()
  await runInPool(jobs, { ...pool, nodeOptions: NODE_OPTIONS }, async ([at, question], worker) => {
    began(at)
    // A worker that has ended fails the question too.
    const removeListener = onAbort(signal, () => void worker.ask({ kind: 'stop' }).catch(() => {}))
    try {
      const answer = (await worker.ask(question)) as Answer
      answers[at] = answer
      answered(at, answer)
    } catch (error) {
      if (!signal.aborted) throw error
    } finally {
      removeListener()
    }
  })
  return answers
}

/** A cell, and what a process needs to find it by its name and to play it. */
export interface Job extends Pick<CellQuestion, 'wanted' | 'extra' | 'firstSeed' | 'runs'> {
  readonly cell: Cell
}

export interface Playing {
  readonly progress: BenchProgress
  readonly signal?: AbortSignal | undefined
  /** Called whenever a cell has ended, with all results so far. */
  readonly onResult?: (results: readonly (CellResult | undefined)[]) => void
}

/** The result of each job. After an interruption, those that had made no call have none. */
export async function playAll(
  jobs: readonly Job[],
  { progress, signal, onResult }: Playing,
): Promise<(CellResult | undefined)[]> {
  const results: (CellResult | undefined)[] = jobs.map(() => undefined)
  const questions = jobs.map(({ cell, wanted, ...rest }): CellQuestion => {
    return { kind: 'cell', name: nameOf(cell), wanted: { ...wanted, callers: [cell.caller] }, ...rest }
  })
  const answered = (at: number, result: CellResult): void => {
    results[at] = result
    onResult?.(results)
  }
  await askAll(questions, (at) => progress.step(questions[at]?.name ?? ''), answered, signal)
  return results
}

export function estimateMs(jobs: readonly Job[]): number {
  const costsMs = jobs.map(({ cell, runs }) => {
    const runMs = cell.setting.replicas * (COST_MS.call * callsOf(cell) + COST_MS.key * cell.workload.keys)
    return runs * victimsIn(cell).length * runMs
  })
  return COST_MS.process + Math.max(...costsMs, costsMs.reduce((sum, ms) => sum + ms, 0) / PROCESSES)
}
