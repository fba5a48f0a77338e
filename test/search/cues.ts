/**
 * Aims events at the moments in which a replica takes a step that it cannot undo. Such a step lasts a millisecond, so an event at a
 * drawn time hardly ever meets it.
 */
import { isSameBallot } from '../../src/core/base/ballot.ts'
import { HINTS_KEYSPACE } from '../../src/core/hints/hint.ts'
import { OWN_KEYSPACE } from '../../src/core/model/records/own-records.ts'
import type { RecordChange } from '../../src/core/model/records/record.ts'
import type { Scheduler } from '../../src/tools/virtual/scheduler.ts'
import type { Pod } from './platform/pods.ts'
import type { Cue } from './plan.ts'

/** An event that has got no cue within this time is left out. */
const WAIT_MS = 12_000
/** The event follows within this time: before the flush of the change, in its midst, or after it. */
const FOLLOWS_US = 1_500

/** The cue that a change is, unless it removes something of a map (removals.ts). */
export function cueIn({ keyspace, key, record }: RecordChange): Cue | undefined {
  if (keyspace === HINTS_KEYSPACE) return record === undefined ? 'delivery' : 'hint'
  if (record === undefined) return undefined
  if (record.kind === 'register') return isSameBallot(record.promised, record.accepted) ? undefined : 'promise'
  if (record.kind === 'dotted') return record.proposal && 'proposal'
  if (keyspace !== OWN_KEYSPACE) return undefined
  if (key.startsWith('/dropped/')) return 'drop'
  return key.startsWith('/collected/') ? 'agreement' : key === '/layout' ? 'layout' : undefined
}

export class Cues {
  readonly #scheduler: Scheduler
  readonly #waiting = new Map<(pod: Pod | undefined) => void, Cue>()

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler
  }

  /** Resolves with the next pod that gives this cue; `undefined` if none does in time. */
  async next(cue: Cue): Promise<Pod | undefined> {
    const { promise, resolve } = Promise.withResolvers<Pod | undefined>()
    this.#waiting.set(resolve, cue)
    setTimeout(() => resolve(undefined), WAIT_MS)
    const pod = await promise
    this.#waiting.delete(resolve)
    const atUs = this.#scheduler.nowUs + Math.floor(Math.random() * FOLLOWS_US)
    await new Promise<void>((done) => this.#scheduler.at(atUs, done))
    return pod
  }

  give(cue: Cue | undefined, pod: Pod): void {
    for (const [resolve, awaited] of this.#waiting) if (awaited === cue) resolve(pod)
  }
}
