/**
 * A process that plays cells of the matrix, so that every core plays some.
 */
import { answerQuestions } from '../../processes/child.ts'
import { legTrials, type LegTrials } from './freshness.ts'
import type { Profile } from './profiles.ts'
import { simulated } from './lab.ts'
import type { MatrixOptions } from '../report/section.ts'
import { cellNamed } from './selection.ts'

export interface CellQuestion {
  readonly kind: 'cell'
  /** As `nameOf` gives it. */
  readonly name: string
  /** A profile from a file, where the cell has one. */
  readonly extra: readonly Profile[]
  readonly firstSeed: number
  readonly runs: number
  readonly wanted: MatrixOptions
}

export type MatrixQuestion = CellQuestion | ({ readonly kind: 'freshness' } & LegTrials)

answerQuestions(async (asked) => {
  const question = asked as MatrixQuestion
  return question.kind === 'cell'
    ? simulated(cellNamed(question.name, question.extra, question.wanted), question)
    : legTrials(question)
})
