/** What the callers of a run have seen, and the exceptions to the laws that judge it. */
import type { Call, Level } from './plan.ts'

/** Every case in which a law is not applied, with its reason. The search counts the runs that needed each, and the calls. */
export const EXCEPTIONS = {
  destroyed:
    'The run destroyed every disk that had the write, and not by an orderly stop beside a pod that could have taken it.',
  outvoted:
    'The run rolled a copy back, destroyed several or left all unused, so a quorum can lack the write. It still has to be there in the end.',
  amnesia:
    'The run destroyed all disks or rolled half of them back, or an operator gave members up. A new history begins at the next rest.',
  blind:
    'A process without data, to which DNS shows no process with data, starts a cluster with a history of its own. No write may be erased.',
  reread:
    'A get can read a set that a fault has left unfinished. That set takes effect again, and so does not have one place among the reads.',
  missed:
    'An update ranks below a delete that it has missed, which takes a level that is not strict in one of the two.',
  harmed:
    'The run rolled a disk back, left all unused, or destroyed several or the only one, and no ledger follows the keys of a story.',
  exposed:
    'A session fails to read a key that only one replica had confirmed before a crash, a cut or the loss of a disk.',
  lww: 'With wrong clocks, an earlier write of a last-writer-wins map can have the higher timestamp.',
  merged: 'An operator who merges what the store could not decide accepts that deleted keys return.',
  untold: 'The replicas that a drop lists as waiting still serve the old data among themselves.',
  unavailable:
    'No process with keys opens, or no recovery in place can give the map its quorums back. The write still has to be on a disk.',
  unopened: 'A process needs a majority of the voters for its first call on a map.',
  owed: 'Strict reads wait for a replaced member that alone was a write quorum.',
  named:
    'A fleet can replace the replicas behind a cut. A read that names its level is then answered, and is not strict.',
  removed:
    'An operator has removed a running member with a fixed id behind a cut. It serves what needs no other replica, and keeps its weak writes on its disk.',
  register: 'A CP map with one copy keeps a fleet from replacing the member that has it.',
  unfit: 'A new process whose disk was full gets no keys for ten minutes, and holds its rollout up meanwhile.',
  fixed: 'A cluster with fixed ids refuses a level that needs more members than it has.',
  bound: 'A read with a bound needs a strict level.',
  clock:
    'A wrong clock moves an expiry and the order of concurrent writes. Replicas of a last-writer-wins map refuse it.',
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
  /** The bootstrap number of its caller's cluster if a blind process has started that, and else 0. */
  readonly cluster: number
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
  /** Those of them that the caller got, if that is less: the winner among siblings, or the first value of a watcher. */
  shown?: readonly string[]
  /** The replicas that have answered a `get`, by its receipt. */
  answered?: readonly string[]
  /** For a sloppy map: whether its receipt counts a fallback replica, or only replicas that are stopping. */
  isHinted?: boolean
  /** Whether its receipt has `strict: false`. For a read without a receipt: whether its caller lacked half of the processes. */
  isUnsure?: boolean
  /** Whether its caller is cut off from some member, and still lists one that an operator is removing. */
  isBehindRemoval?: boolean
}

/** The time for which a process had reason to believe that it held the lock. */
export interface Tenure {
  readonly by: string
  readonly cluster: number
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
