/**
 * When processes may create a cluster. An empty process cannot tell a first start from a
 * cluster that it does not reach, however long it waits. So the operator names a time, which comes only once and can stay set.
 */
import { USUAL_COPIES } from '../model/options/quorum-options.ts'

/** What the settings of a process say about a new cluster. */
export interface FirstStart {
  /** A wall clock. `past`: a day without a time, which allows no cluster. `undefined` without the setting. */
  readonly at: number | 'always' | 'past' | undefined
  /** The fewest processes that the service ever runs. So many create a cluster together. */
  readonly minProcesses: number
  /** The reason to wait at a time that allows no cluster, with the remedy. */
  readonly whyOnlyJoins: string
  /** The setting that names this wall clock, for messages. */
  readonly settingFor: (wallMs: number) => string
}

/** Long enough for a slow pipeline, and for a clock that shows another time zone. */
const WINDOW_MS = 6 * 3_600_000

export function mayCreateAt({ at }: FirstStart, wallMs: number): boolean {
  return at === 'always' || (typeof at === 'number' && Math.abs(wallMs - at) < WINDOW_MS)
}

/** Whether a cluster was created before the first start that the settings mean. */
export function predates(createdAt: number | undefined, { at }: FirstStart): createdAt is number {
  return createdAt !== undefined && typeof at === 'number' && createdAt <= at - WINDOW_MS
}

/** Whether the service never runs so few processes that one disk would have to be a quorum. */
export function forbidsOneDisk({ minProcesses }: FirstStart): boolean {
  return minProcesses >= USUAL_COPIES
}
