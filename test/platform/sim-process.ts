/** A worker process of `npm run sim -- --profile platform`. */
import { answerQuestions } from '../../src/tools/processes/child.ts'
import type { Question } from '../library/sim-process.ts'
import { drawPlan } from './plan.ts'
import { runPlan, shrink, storyOf } from './platform.ts'

async function judge({ seed, shrinks }: Question): Promise<string | undefined> {
  const plan = drawPlan(seed)
  const finding = await runPlan(plan)
  if (finding === undefined) return undefined
  return shrinks ? storyOf(...(await shrink(plan, finding))) : storyOf(plan, finding)
}

// Stores in memory warn of what the laws judge.
process.removeAllListeners('warning')
answerQuestions((question) => judge(question as Question))
