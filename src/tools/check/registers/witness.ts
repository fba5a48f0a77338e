/**
 * A depth-first search for one valid order of a register's operations, after Wing and Gong (1993).
 *
 * It never overwrites a value that an operation still has to find. Where values are distinct, that leaves few choices, however many
 * operations overlap. The guess is wrong if a value is written twice, so an order that is found is valid, and a failure proves nothing.
 */
import { changes, fits, valueAfter, type RegisterOperation } from './register-operations.ts'

/** Each step looks at all operations that are left, and each change takes a frame of the stack. */
const OPERATIONS_MAX = 1_000
const ABSENT = 0

interface Placed {
  readonly operation: RegisterOperation
  readonly bit: bigint
}

export function hasWitness(given: {
  readonly operations: readonly RegisterOperation[]
  readonly initial?: number
  readonly workMax: number
}): boolean {
  const { operations, initial = ABSENT, workMax } = given
  const tried = new Set<string>()
  let work = 0

  const continues = (rest: readonly Placed[], state: number): boolean => {
    work += rest.length
    if (work > workMax) return false
    // An operation can be next if it began before all others that are left have ended.
    const firstEnd = rest[0]?.operation.endRank ?? Infinity
    if (firstEnd === Infinity) return true
    const next = rest.filter(({ operation }) => operation.startRank <= firstEnd && fits(operation, state))
    const looks = new Set(next.filter(({ operation }) => !changes(operation)))
    const unobserved = rest.filter((one) => !looks.has(one))
    if (looks.size > 0) return continues(unobserved, state)

    const name = `${state} ${rest.reduce((bits, { bit }) => bits | bit, 0n).toString(32)}`
    if (tried.has(name)) return false
    tried.add(name)
    const isAwaited = state !== ABSENT && rest.some(({ operation }) => awaits(operation, state))
    return next.some((change) => {
      if (isAwaited && change.operation.step.kind === 'set') return false
      const others = rest.filter((one) => one !== change)
      return continues(others, valueAfter(change.operation))
    })
  }

  if (operations.length > OPERATIONS_MAX) return false
  const byEnd = operations.toSorted((a, b) => (a.endRank === b.endRank ? 0 : a.endRank - b.endRank))
  const all = byEnd.map((operation, at) => ({ operation, bit: 1n << BigInt(at) }))
  return continues(all, initial)
}

/** Whether an operation that was answered has found this value. */
function awaits({ step, endRank }: RegisterOperation, value: number): boolean {
  if (endRank === Infinity) return false
  return (step.kind === 'read' && step.value === value) || (step.kind === 'swap' && step.from === value)
}
