/** What the callers of a run have seen, and the exceptions to the laws that judge it. */
import type { Call, Level } from './plan.ts'

/** Every case in which a law is not applied, with its reason. The search counts the runs that needed each. */
export const EXCEPTIONS = {
  destroyed: 'The run destroyed every disk that acknowledged the write, or those to which the store had moved it.',
  outvoted:
    'The run rolled a copy back or destroyed several, so a quorum can lack the write. It still has to be there in the end.',
  amnesia: 'The run destroyed all disks or rolled half of them back, and no process can know of the votes on them.',
  blind: 'A process without data, to which DNS shows no process with data, cannot know that its cluster exists.',
  lww: 'With wrong clocks, an earlier write of a last-writer-wins map can have the higher timestamp.',
  merged: 'An operator who merges what the store could not decide accepts that deleted keys return.',
  unavailable: 'A read that fails claims nothing. The write still has to be on a disk.',
  unopened: 'A process needs a majority of the voters for its first call on a map.',
  owed: 'Strict reads wait for a replaced member that alone was a write quorum.',
  replaced: 'A fleet can replace the replicas behind a cut. Reads of fewer than a write quorum are then not strict.',
  register: 'A CP map with one copy keeps a fleet from replacing the member that has it.',
  unfit: 'A new process whose disk was full gets no keys for ten minutes, and holds its rollout up meanwhile.',
  fixed: 'A cluster with fixed ids refuses a level that needs more members than it has.',
  bound: 'A read with a bound needs a strict level.',
  clock: 'Replicas refuse the timestamps of a wrong clock in a last-writer-wins map.',
  load: 'A slow link or a contended register can use up the time of a call.',
  overload: 'A load that was not served before the trouble need not be served after it.',
} as const

export type Exception = keyof typeof EXCEPTIONS

export interface Finding {
  /** The law and its rule, such as `kept/erased`. A shrunk plan has to break the same one. */
  readonly kind: string
  readonly what: string
}

/** The part of a call that concerns one key. Times are true ones. */
export interface Operation {
  readonly kind: Call['kind']
  readonly by: string
  readonly map: string
  readonly key: string
  readonly level: Level | undefined
  /** What a write stores, which no other write does. `null` for a delete, and `undefined` for a read. */
  readonly value: string | null | undefined
  readonly beganAtMs: number
  /** `Infinity` while it can still take effect. */
  endedAtMs: number
  /** `declined`: `setIfAbsent` found a value. */
  outcome: 'ok' | 'none' | 'unknown' | 'declined'
  /** The values that it read, if it did. */
  seen?: readonly string[]
  /** Whether its receipt counts a fallback replica. */
  isHinted?: boolean
  /** Whether its receipt has `strict: false`. For a read without a receipt: whether its caller lacked half of the processes. */
  isUnsure?: boolean
}

/** The time for which a process had reason to believe that it held the lock. */
export interface Tenure {
  readonly by: string
  readonly token: number
  readonly beganAtMs: number
  endedAtMs: number
}

/** Values look like `<0012>`, and so can be found in any encoding. That of a counter is named after its key. */
export const valuesIn = (text: string): string[] => text.match(/<[a-z]?\d{4}>/g) ?? []

export function valuesOf(key: string, found: unknown): string[] {
  if (typeof found === 'number') return found === 0 ? [] : [found === 1 ? `<${key}>` : `a count of ${found}`]
  return valuesIn(JSON.stringify(found instanceof Set ? [...found] : (found ?? null)))
}

export function textOf({ kind, by, key, value, level, beganAtMs }: Operation): string {
  const given = [key, value, level].filter((part) => part !== undefined && part !== null)
  return `${kind}(${given.join(', ')}) of ${by} at ${(beganAtMs / 1_000).toFixed(1)} s`
}
