/** A worker for the tests of the pool. It answers with its process id, or dies if it is asked to. */
import { answerQuestions } from '../../../src/tools/processes/child.ts'

answerQuestions(async (job) => (job === 'die' ? process.exit(3) : process.pid))
