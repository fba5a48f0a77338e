/**
 * The simulator and the checkers: whole histories a second.
 */
import { HistoryIndex } from '../../src/tools/check/ap/history-index.ts'
import { checkApHistory } from '../../src/tools/check/ap/ap-history.ts'
import { measureStaleness } from '../../src/tools/check/ap/staleness.ts'
import { simulate } from '../../src/tools/sim/index.ts'
import { calmRun } from '../harness/calm-run.ts'
import type { Task } from './tasks.ts'

const { history } = calmRun(1)

let seed = 0

export const simulationTasks: readonly Task[] = [
  { name: 'a history of 400 operations, nothing wrong', run: () => calmRun(++seed), runs: 1 },
  { name: 'a history of `quorate sim`, with its faults', run: () => simulate({ seed: ++seed % 50 }), runs: 1 },
  {
    name: 'staleness of 400 operations',
    run: () => measureStaleness(new HistoryIndex(history, { conflicts: 'lww' })),
    runs: 1,
  },
  { name: 'all judges of AP keys, 400 operations', run: () => checkApHistory(history, { conflicts: 'lww' }), runs: 1 },
]
