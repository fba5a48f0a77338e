/** A worker process of `npm run search`. */
import { answerQuestions } from '../../src/tools/processes/child.ts'
import { withWorlds } from '../../src/tools/virtual/world.ts'
import type { Plan } from './plan.ts'
import { examine } from './search.ts'

export interface Question {
  readonly plan: Plan
  readonly shrinkMs: number
}

// Stores in memory warn of what the laws judge.
process.removeAllListeners('warning')
// The process ends when its parent disconnects.
void withWorlds((runWorld) => {
  answerQuestions((question) => examine((question as Question).plan, runWorld, (question as Question).shrinkMs))
  return new Promise<never>(() => {})
})
