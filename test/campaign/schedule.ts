/**
 * The schedule of a storm: which fault hits which replica, and for how long. Drawn from a seed, written as text, and shrunk
 * when it breaks a promise.
 */
import type { Random } from '../../src/core/base/random.ts'
import { FAULTS } from './faults.ts'

/**
 * What can be done to a replica beside the faults of its process and its links. `wipe`: its disk is lost. `restore`: its
 * disk comes back as it was earlier. `damage`: bytes of a file are altered while it is down. `full`: its disk is nearly
 * full. `io`: its disk refuses writes. `clock`: its wall clock is wrong.
 */
export const DISK_FAULTS = ['wipe', 'restore', 'damage', 'full', 'io', 'clock'] as const
/**
 * Another process without data takes the place of the replica's. `replace`: after the earlier one was killed. `retire`:
 * after it has stopped in good order. `oust`: while it still runs, cut off from all others.
 */
export const REPLACEMENTS = ['replace', 'retire', 'oust'] as const
export const STRIKES = [...FAULTS, ...DISK_FAULTS, ...REPLACEMENTS] as const
export type StrikeKind = (typeof STRIKES)[number]

export interface Strike {
  readonly kind: StrikeKind
  readonly victim: string
  readonly forMs: number
}

const SHORTEST_MS = 500
const LONGEST_MS = 4_000

/** As many as there are kinds: each comes once. */
export function drawSchedule(random: Random, ids: readonly string[], kinds: readonly StrikeKind[] = STRIKES): Strike[] {
  const left = [...kinds]
  return kinds.map(() => {
    const [kind = 'kill'] = left.splice(random.below(left.length), 1)
    return { kind, victim: random.pick(ids), forMs: SHORTEST_MS + random.below(LONGEST_MS - SHORTEST_MS) }
  })
}

/** Such as `kill a 900, wipe b 2000`. */
export function printSchedule(schedule: readonly Strike[]): string {
  return schedule.map(({ kind, victim, forMs }) => `${kind} ${victim} ${forMs}`).join(', ')
}

/** Undoes `printSchedule`. Nothing for a text that is none. */
export function parseSchedule(text: string, ids: readonly string[]): Strike[] | undefined {
  const schedule = text.split(',').map((part) => {
    const [kind = '', victim = '', ms = '', ...more] = part.trim().split(/\s+/)
    const isStrike = (STRIKES as readonly string[]).includes(kind) && ids.includes(victim) && /^\d{1,6}$/.test(ms)
    return isStrike && more.length === 0 ? { kind: kind as StrikeKind, victim, forMs: Number(ms) } : undefined
  })
  return schedule.every((strike) => strike !== undefined) ? schedule : undefined
}

/**
 * A shorter schedule that still fails: parts are left out, halves first and single strikes last, as long as tries are
 * left (Zeller's delta debugging). Real processes do not fail every time, so a part that is kept may not be needed.
 */
export async function shrink(
  schedule: readonly Strike[],
  fails: (schedule: readonly Strike[]) => Promise<boolean>,
  tries: number,
): Promise<readonly Strike[]> {
  let shortest = schedule
  let left = tries
  for (let size = schedule.length >> 1; size >= 1; size >>= 1) {
    for (let at = 0; at < shortest.length && left > 0 && shortest.length > 1;) {
      const rest = [...shortest.slice(0, at), ...shortest.slice(at + size)]
      left--
      if (rest.length > 0 && (await fails(rest))) shortest = rest
      else at += size
    }
  }
  return shortest
}
