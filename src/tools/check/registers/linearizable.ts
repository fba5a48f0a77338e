/** Checks that registers behaved as if there were one copy of each, on which operations take effect one at a time. */
import type { History } from '../history/history.ts'
import { linearize, type Finding, type SearchOptions } from './linearization.ts'
import { changes, registersOf, type Register, type RegisterOperation } from './register-operations.ts'
import { hasWitness } from './witness.ts'
import type { RegisterValue } from '../history/register-lines.ts'
import { CheckerFindings, type Verdict, type Violation } from '../history/verdict.ts'

export interface LinearizableOptions {
  /**
   * The step budget of the search for one key. Two million by default, which is some seconds; a history of 300
   * operations on distinct values takes about ten thousand.
   */
  readonly workMax?: number | undefined
  /** The initial value of every register. `null`, which is absent, by default. */
  readonly initial?: RegisterValue | undefined
}

export interface LinearizableVerdict extends Verdict {
  /** No violation was found, and every key was decided. */
  readonly ok: boolean
  /** Keys for which the step budget ran out before a decision. */
  readonly undecided: readonly string[]
}

const WORK_MAX = 2_000_000
/** The step budget for shortening an explanation. Beyond it the explanation stays longer. */
const EXPLAINING_MAX = 1_000_000

/**
 * Every answered operation took effect at one moment between its start and its end, those of unknown outcome at one
 * moment after their start or never, and each answer fits the operations before it (Herlihy and Wing,
 * "Linearizability", 1990). A failed compare saw something other than what it expected.
 *
 * Rule `linearizable`: no order of a key's operations is right. The violation's lines are those of few operations that
 * already contradict each other, where each one is needed. Rule `retry`: an operation was acknowledged, and a later
 * attempt at it reported that it had not happened. `checked` counts answers that could be wrong: reads, and compares
 * that held or failed.
 */
export function checkLinearizable(history: History, options: LinearizableOptions = {}): LinearizableVerdict {
  return check(history, false, options)
}

/**
 * Linearizability, and in addition every observation settles operations in doubt: once a read or a failed compare has
 * taken effect, nothing that was abandoned (`info`) before it began takes effect any more. In a store whose reads
 * neither finish nor block half-done writes, such an operation can appear long afterwards (CASSANDRA-12126).
 *
 * Rule `settled` where the history is otherwise linearizable; `linearizable` and `retry` as for `checkLinearizable`.
 * Operations that never ended, not even by `info`, are exempt.
 */
export function checkSettled(history: History, options: LinearizableOptions = {}): LinearizableVerdict {
  return check(history, true, options)
}

type Allowance = Omit<SearchOptions, 'operations'>

function check(history: History, settling: boolean, options: LinearizableOptions): LinearizableVerdict {
  const findings = new CheckerFindings()
  const undecided: string[] = []
  for (const register of registersOf(history, findings)) {
    const { key, operations, values } = register
    const initial = values.numberOf(options.initial)
    const allowance = { settling, initial, workMax: options.workMax ?? WORK_MAX }
    findings.count(operations.filter(({ step, endRank }) => step.kind !== 'set' && endRank < Infinity).length)
    const finding = search(operations, allowance)
    if (finding.kind === 'undecided') undecided.push(key)
    if (finding.kind !== 'stuck') continue
    const plain = settling ? search(operations, { ...allowance, settling: false }) : finding
    if (plain.kind === 'stuck') findings.add(violationOf(register, { ...plain, initial, settling: false }))
    else findings.add(violationOf(register, { ...finding, initial, settling: true }))
  }
  const { ok, ...verdict } = findings.verdict()
  return { ok: ok && undecided.length === 0, ...verdict, undecided }
}

function search(operations: readonly RegisterOperation[], allowance: Allowance): Finding {
  const { finding } = linearize({ operations, ...allowance })
  if (finding.kind !== 'undecided' || allowance.settling) return finding
  // Dozens of overlapping changes use any budget up. A second search, with a budget of its own, may still find an order.
  return hasWitness({ operations, ...allowance }) ? { kind: 'linearizable' } : finding
}

interface Stuck {
  readonly at: RegisterOperation
  /** The values that the register may have held until then. */
  readonly values: readonly number[]
  readonly initial: number
  readonly settling: boolean
}

function violationOf(register: Register, stuck: Stuck): Violation {
  const { at, values, settling } = stuck
  const needed = contradictionIn(register.operations, stuck)
  const because = needed.filter((operation) => operation !== at)
  const held = listOf(values.map((value) => register.values.textOf(value)))
  const message =
    `${nameOf(at)} ${answerOf(at, register)}, where the register held ${held}` +
    (because.length === 0 ? '' : `: ${because.map(nameOf).join(', ')}`)
  const lines = needed.flatMap((operation) => operation.lines)
  return { rule: settling ? 'settled' : 'linearizable', key: register.key, message, lines }
}

function nameOf({ title, lines }: RegisterOperation): string {
  return `${title} (line ${lines.join(', ')})`
}

function answerOf({ step }: RegisterOperation, { values }: Register): string {
  if (step.kind === 'read') return `showed ${values.textOf(step.value)}`
  if (step.kind !== 'mismatch') return 'succeeded'
  return step.current === undefined ? 'failed' : `failed on ${values.textOf(step.current)}`
}

const LISTED_MAX = 4

function listOf(texts: readonly string[]): string {
  const more = texts.length - LISTED_MAX
  return more > 1 ? `${texts.slice(0, LISTED_MAX).join(', ')} or one of ${more} more` : texts.join(' or ')
}

/**
 * A small set of operations that contradict each other. An observation is removed by deleting it, and a change by
 * letting it happen at any later time or never. That asks less of the store, so a remaining contradiction is one of the
 * whole history too. Parts are tried from halves down to single operations (delta debugging: Zeller and Hildebrandt,
 * "Simplifying and isolating failure-inducing input", 2002).
 */
function contradictionIn(all: readonly RegisterOperation[], { at, initial, settling }: Stuck): RegisterOperation[] {
  let work = 0
  const isStuck = (operations: readonly RegisterOperation[]): boolean => {
    const tried = linearize({ operations, settling, initial, workMax: EXPLAINING_MAX - work })
    work += tried.work
    return tried.finding.kind === 'stuck'
  }
  const begun = all.filter(({ startRank }) => startRank < at.endRank)
  const cut = begun.flatMap((operation) => (operation.endRank > at.endRank ? withoutEnd(operation) : [operation]))
  // Remove observations first: that a value was written says more than that it was read.
  let found = [...cut.filter((operation) => !changes(operation)), ...cut.filter(changes)]
  for (let size = Math.ceil(cut.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let place = 0; place < found.length;) {
      const part = found.slice(place, place + size).flatMap(withoutEnd)
      const less = [...found.slice(0, place), ...part, ...found.slice(place + size)]
      // Deleted operations shift the rest up; changes without an end stay where they are.
      if (!found.slice(place, place + size).some(isInsistent) || !isStuck(less)) place += size
      else {
        found = less
        place += part.length
      }
    }
  }
  return found.filter(isInsistent).toSorted((a, b) => a.startRank - b.startRank)
}

/** Whether the operation constrains the store: to a right answer, or to not happening late. */
function isInsistent({ endRank, abandonedRank }: RegisterOperation): boolean {
  return Math.min(endRank, abandonedRank) < Infinity
}

/** The effect of an operation whose response is not checked. */
function withoutEnd(operation: RegisterOperation): RegisterOperation[] {
  return changes(operation) ? [{ ...operation, endRank: Infinity, abandonedRank: Infinity }] : []
}
