/**
 * The state that the acceptors of a register agree on: value, revision, and the latest operations.
 *
 * The list of operations is part of the state, so every proposer can tell which operations were applied. It has at
 * least the last 16, and up to 128 if they began within ten seconds of the newest, so that a retry after a timeout
 * finds its operation. A proposer whose round was preempted does not need the list: the state also names the last
 * ballot of each proposer that it builds on.
 */
import type { Ballot } from '../../base/ballot.ts'
import type { RegisterState } from '../records/record.ts'

/** The state of a register that was never written. */
export const UNWRITTEN: RegisterState = {
  value: null,
  revision: 0,
  operations: [],
  forgottenAt: 0,
  proposers: [],
  token: 0,
}

/** The lower and upper limit on operations in the list. */
export const REMEMBERED_MIN = 16
export const REMEMBERED_MAX = 128
/** Ten seconds of hybrid time, which is longer than most calls take. */
export const REMEMBERED_STAMPS: number = 10_000 * 4_096

/** Proposers that a state names. */
export const PROPOSERS_MAX = 16
/** Stands for all proposers that are not named. No proposer has this identity. */
const OTHERS = 0

/**
 * The state of a register that may have been deleted and garbage-collected. Its revision is never used again, the
 * outcome of older operations is unknown, and so are the proposals on which it builds.
 *
 * @param forgottenAt the latest `at` of an operation that may have been garbage-collected
 */
export function erasedState(revision: number, forgottenAt: number): RegisterState {
  return { ...UNWRITTEN, revision, forgottenAt, proposers: [OTHERS, 0] }
}

/** Whether the state is an `erasedState`, or what rounds that changed nothing, such as reads, have made of one. */
export function isErased({ value, operations, proposers }: RegisterState): boolean {
  const hasNoChange =
    operations.length < 3 * REMEMBERED_MIN && operations.every((field, i) => i % 3 !== 2 || field === 0)
  return value === null && hasNoChange && proposers.at(-2) === OTHERS
}

/** Merges two acceptors' summaries of garbage-collected registers, for a proposer that found no accepted state. */
export function mergeErased(a: RegisterState, b: RegisterState): RegisterState {
  if (a.revision === 0 && a.forgottenAt === 0) return b
  return erasedState(Math.max(a.revision, b.revision), Math.max(a.forgottenAt, b.forgottenAt))
}

/** Identifies an operation. */
export interface OperationStamp {
  readonly op: number
  /** The hybrid time at which it began. */
  readonly at: number
}

/** The revision that the application sees: 0 if the key does not exist. */
export function visibleRevision({ value, revision }: RegisterState): number {
  return value === null ? 0 : revision
}

/** The revision that the operation made. 0 if it was cancelled, `undefined` if the list does not have it. */
export function revisionOf({ operations }: RegisterState, op: number): number | undefined {
  for (let i = 0; i < operations.length; i += 3) if (operations[i] === op) return operations[i + 2]
  return undefined
}

/** The latest start time of its operations, forgotten ones included; 0 without any. That need not be the last one applied. */
export function newestOf({ operations, forgottenAt }: RegisterState): number {
  let newest = forgottenAt
  for (let i = 1; i < operations.length; i += 3) newest = Math.max(newest, operations[i] as number)
  return newest
}

/** The latest start time of the listed operations that were applied; 0 without any, as after a restore. */
export function lastChangeOf({ operations }: RegisterState): number {
  let last = 0
  for (let i = 0; i < operations.length; i += 3)
    if (operations[i + 2] !== 0) last = Math.max(last, operations[i + 1] as number)
  return last
}

/** Whether an operation that is not in the list may have been dropped from it. */
export function mayBeForgotten({ forgottenAt }: RegisterState, at: number): boolean {
  return at <= forgottenAt
}

/** Adds the ballot of the proposer that proposes the state. */
export function proposedBy(state: RegisterState, { proposer, counter }: Ballot): RegisterState {
  const { proposers } = state
  const next = [proposer, counter]
  for (let i = 0; i < proposers.length && next.length < 2 * PROPOSERS_MAX; i += 2) {
    if (proposers[i] !== proposer) next.push(proposers[i] as number, proposers[i + 1] as number)
  }
  return stateOf(state, state, next)
}

/** The rounds in which one proposer proposed an operation, or a state that contains it. */
export interface ProposedRounds {
  readonly proposer: number
  /** Pairs of a ballot's counter and the revision that the operation made in that round. Oldest first. */
  readonly rounds: readonly number[]
  /** The counter of the first round, which may have been dropped from the list. */
  readonly since: number
}

/** Rounds that are kept for one call. */
const ROUNDS_MAX = 16

/** Adds a round. */
export function withRound(
  { proposer, counter }: Ballot,
  revision: number,
  before: ProposedRounds | undefined,
): ProposedRounds {
  if (before === undefined) return { proposer, rounds: [counter, revision], since: counter }
  return { proposer, rounds: [...before.rounds, counter, revision].slice(-2 * ROUNDS_MAX), since: before.since }
}

/**
 * The revision that the operation made if the state builds on one of its rounds, else 0. `undefined` if that is
 * unknown: too many other proposers have followed, or the round was dropped from the list.
 *
 * The state names the last ballot of each proposer that it builds on, and a proposer looks up all its waiting
 * operations in each round.
 */
export function revisionBuiltOn(state: RegisterState, { proposer, rounds, since }: ProposedRounds): number | undefined {
  const { proposers } = state
  const last = lastCounterOf(state, proposer)
  if (last !== undefined) {
    for (let at = 0; at < rounds.length; at += 2) if (rounds[at] === last) return rounds[at + 1]
    return last >= since && last < (rounds[0] as number) ? undefined : 0
  }
  const namesAll = proposers.length < 2 * PROPOSERS_MAX && proposers.at(-2) !== OTHERS
  return namesAll ? 0 : undefined
}

/** The counter of the proposer's last ballot on which the state builds; `undefined` if it does not name the proposer. */
export function lastCounterOf({ proposers }: RegisterState, proposer: number): number | undefined {
  for (let i = 0; i < proposers.length; i += 2) if (proposers[i] === proposer) return proposers[i + 1]
  return undefined
}

/** The state after the operation changed the value. */
export function withChange(
  state: RegisterState,
  value: Uint8Array | null,
  by: OperationStamp & { readonly token?: number | undefined; readonly expires?: number | undefined },
): RegisterState {
  const revision = state.revision + 1
  const token = by.token ?? state.token
  const { expires } = by
  return stateOf({ value, expires, revision, token }, listing(state, by, revision), state.proposers)
}

/** Whether the value has expired and is still to be deleted, by a clock that shows this time. */
export function isExpired({ expires }: RegisterState, wallMs: number): boolean {
  return expires !== undefined && expires <= wallMs
}

/**
 * The state without a value that has expired. The deletion is a change like any other: a read returns "not found" only
 * once it is chosen, so the value cannot come back for a process whose clock is behind.
 */
export function withoutExpired(state: RegisterState, wallMs: number): RegisterState {
  if (!isExpired(state, wallMs)) return state
  return { ...state, value: null, expires: undefined, revision: state.revision + 1 }
}

/** The state in which the operation is cancelled: it can never be applied. The value stays the same. */
export function withCancellation(state: RegisterState, against: OperationStamp): RegisterState {
  return stateOf(state, listing(state, against, 0), state.proposers)
}

/** The changes of transactions to one register. */
export interface JournaledChange extends Pick<RegisterState, 'value' | 'expires' | 'revision' | 'token'> {
  /** `op, at, revision` of each transaction, oldest first. */
  readonly applied: readonly number[]
}

/** The state after the transactions, as `withChange` made it when they were applied. */
export function withJournaled(state: RegisterState, { applied, ...change }: JournaledChange): RegisterState {
  let list: OperationList = state
  for (let i = 0; i < applied.length; i += 3) {
    const [op, at, revision] = applied.slice(i, i + 3) as [number, number, number]
    list = listing(list, { op, at }, revision)
  }
  const { operations, forgottenAt } = list
  return { ...state, ...change, operations, forgottenAt }
}

/**
 * The number of operations of `before` that the state still lists, behind its new ones. `undefined` if it does not build
 * on `before`.
 */
export function keptFrom(before: RegisterState, { operations }: RegisterState): number | undefined {
  const { operations: earlier } = before
  if (earlier.length === 0) return undefined
  let added = 0
  while (added < operations.length && operations[added] !== earlier[0]) added += 3
  const kept = operations.length - added
  if (kept === 0 || kept > earlier.length) return undefined
  for (let i = 0; i < kept; i++) if (operations[added + i] !== earlier[i]) return undefined
  return kept / 3
}

/** The state without the kept operations. `withKept` is the inverse. */
export function withoutKept(state: RegisterState, kept: number): RegisterState {
  return withOperations(state, state.operations.slice(0, state.operations.length - 3 * kept))
}

export function withKept(state: RegisterState, before: RegisterState, kept: number): RegisterState {
  return withOperations(state, state.operations.concat(before.operations.slice(0, 3 * kept)))
}

/** Whether `withKept` makes a valid state of these. */
export function canKeep(state: RegisterState, before: RegisterState, kept: number): boolean {
  const fits = state.operations.length + 3 * kept <= 3 * REMEMBERED_MAX
  return fits && before.operations.length >= 3 * kept && state.revision >= before.revision
}

function withOperations(state: RegisterState, operations: readonly number[]): RegisterState {
  return stateOf(state, { operations, forgottenAt: state.forgottenAt }, state.proposers)
}

/** The state with a copy of its value. */
export function withValueCopy(state: RegisterState, value: Uint8Array): RegisterState {
  const { expires, revision, token } = state
  return stateOf({ value, expires, revision, token }, state, state.proposers)
}

/** Field by field, so that all states have one hidden class. */
function stateOf(
  { value, expires, revision, token }: Pick<RegisterState, 'value' | 'expires' | 'revision' | 'token'>,
  { operations, forgottenAt }: OperationList,
  proposers: readonly number[],
): RegisterState {
  return { value, expires, revision, token, operations, forgottenAt, proposers }
}

type OperationList = Pick<RegisterState, 'operations' | 'forgottenAt'>

function listing(before: OperationList, { op, at }: OperationStamp, revision: number): OperationList {
  const operations = [op, at, revision].concat(before.operations)
  let { forgottenAt } = before
  let length = operations.length
  while (length > 3 * REMEMBERED_MIN) {
    const oldestAt = operations[length - 2] as number
    if (length <= 3 * REMEMBERED_MAX && oldestAt > at - REMEMBERED_STAMPS) break
    forgottenAt = Math.max(forgottenAt, oldestAt)
    length -= 3
  }
  while (operations.length > length) operations.pop()
  return { operations, forgottenAt }
}
