/**
 * Which messages go first when a link cannot take all of them at once, and which need not go at all.
 *
 * | lane | messages |
 * | --- | --- |
 * | `control` | heartbeats, votes, leases, layouts and replacements. They never wait, so nothing overtakes them |
 * | `calls` | the small requests and answers of calls |
 * | `values` | large requests and answers, and the requests that have to follow one |
 * | `copies` | anti-entropy, moves, hints and offers, and late messages for which probably no caller waits |
 *
 * The protocols are safe under any order of messages, if only layouts and replacements are not overtaken. Callers expect more:
 * their requests for one key arrive in the order of the calls. So a request never passes one with which it shares a *subject*.
 */
import { isBatchRequest } from './batch-message.ts'
import { KINDS, type MessageKind } from './message-kinds.ts'
import type { Message } from './message.ts'

/** A lower number goes first. */
export const LANE = { control: 0, calls: 1, values: 2, copies: 3 } as const
export type Lane = (typeof LANE)[keyof typeof LANE]

/** A message of this size takes the lane of values. */
export const VALUE_BYTES = 16_384
/** A message that has waited this long would let those behind it run out of time, too. */
const LATE_MS = 3_000

/** `abandoned`: the call has timed out, or was aborted. `ended`: it has got its result from other replicas. */
export type CallState = 'awaited' | 'ended' | 'abandoned'

/** What becomes of a frame that has waited. `later` moves it to the lane of copies. */
export type Review = 'send' | 'later' | 'drop'

/** @internal The lane of a message, whatever its size. */
export function laneOf({ kind }: { readonly kind: MessageKind }): Lane {
  return LANE[KINDS[kind].lane]
}

/** Whether smaller messages may pass this one. The answer with the ranks of a key's versions has to precede its `written`. */
export function mayBePassed(message: Message): boolean {
  if (message.kind !== 'read-answer' || message.record?.kind !== 'dotted') return true
  return message.record.siblings.some(({ value }) => value !== null)
}

/** Whether a request follows all earlier ones. */
export function passesNothing({ kind }: Message): boolean {
  return KINDS[kind].follows === 'all'
}

/**
 * The subjects of a request: its id, and its keys. Dot requests of one range of ids have another one in common, since a replica takes
 * an overtaken one for a replay (requests/replay-guard.ts).
 */
export function subjectsOf(request: Message): readonly (string | number)[] {
  const subjects: (string | number)[] = 'id' in request && request.id !== 0 ? [request.id] : []
  if (request.kind === 'assign' || request.kind === 'assign-many') subjects.push(request.kind)
  if (isBatchRequest(request)) return [...subjects, ...request.entries.map(({ key }) => key)]
  if ('key' in request) subjects.push(request.key)
  return request.kind === 'submit' ? [...subjects, ...(request.operation.others ?? [])] : subjects
}

/** Returns the review of a frame with these requests. It keeps none of their values. */
export function reviewOfRequests(
  requests: readonly Message[],
  callStateOf: (id: number) => CallState,
): (waitedMs: number) => Review {
  const calls: { readonly id: number; readonly count: number; readonly isWrite: boolean }[] = []
  for (const request of requests) {
    const { whenLate } = KINDS[request.kind]
    if (!('id' in request) || whenLate === 'send') return () => 'send'
    const isWrite = whenLate === 'copy'
    calls.push({ id: request.id, count: isBatchRequest(request) ? request.entries.length : 1, isWrite })
  }
  return (waitedMs) => {
    let makesCopy = false
    for (const { id, count, isWrite } of calls) {
      for (let index = 0; index < count; index++) {
        const state = callStateOf(id + index)
        if (state === 'awaited') return 'send'
        makesCopy ||= isWrite && state === 'ended'
      }
    }
    return makesCopy ? reviewByAge(waitedMs) : 'drop'
  }
}

/** The review of a large answer. A replica does not know how long the caller waits. */
export function reviewByAge(waitedMs: number): Review {
  return waitedMs < LATE_MS ? 'send' : 'later'
}
