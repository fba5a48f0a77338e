/** A worker process of `npm run sim -- --profile library`. */
import { answerQuestions } from '../../src/tools/processes/child.ts'
import { withWorlds } from '../../src/tools/virtual/world.ts'
import { judgeSeed } from './model.ts'

export interface Question {
  readonly seed: number
  readonly shrinks: boolean
}

// The process ends when its parent disconnects.
void withWorlds((runWorld) => {
  answerQuestions((question) => judgeSeed((question as Question).seed, runWorld, (question as Question).shrinks))
  return new Promise<never>(() => {})
})
