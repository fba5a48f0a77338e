/**
 * P(fresh after t) in virtual time: a write of a new key, and reads that begin exactly t after its acknowledgement,
 * through other coordinators, again and again.
 *
 * Nothing but the legs of a profile is random: no repair, no anti-entropy, last writer wins, so that a write goes to all
 * replicas at once and a read to the nearest, as the WARS model with `reads: 'quorum'` has it. The model knows neither nodes
 * nor disks, so clients make the calls, and a write's whole leg delays its message.
 */
import { Random } from '../../../core/base/random.ts'
import { runVirtual } from '../../virtual/world.ts'
import { openLab } from './lab.ts'
import type { Profile } from './profiles.ts'
import { SITUATIONS, type Situation } from './situations.ts'

export interface LegTrials {
  readonly profile: Profile
  readonly r: number
  readonly w: number
  readonly trials: number
  /** Milliseconds after the acknowledgement at which reads begin, rising. */
  readonly tsMs: readonly number[]
  readonly seed: number
}

export interface Freshness {
  /** The share of fresh reads for each t. */
  readonly fresh: readonly number[]
  /** Sorted; milliseconds. */
  readonly writeMs: readonly number[]
  readonly readMs: readonly number[]
}

/** Trials that are under way at a time. Each has its own key, so none is in another's way. */
const LANES = 10
const OPTIONS = { mode: 'ap', n: 3, conflicts: 'lww', repair: 'off', timeoutMs: 60_000 } as const
const HEALTHY = SITUATIONS[0] as Situation

export function legTrials({ profile, r, w, trials, tsMs, seed }: LegTrials): Promise<Freshness> {
  const keyspace = { ...OPTIONS, r, w }
  const setting = { name: 'trials', about: '', replicas: 3, keyspace, exchanges: false, promises: [] } as const
  return runVirtual({ seed }, async (world) => {
    const cell = { setting, profile: { ...profile, hasNoDisks: true }, situation: HEALTHY, caller: 'client' } as const
    const { stores, sleep } = await openLab(world, cell)
    const handles = stores.map((store) => store.keyspace<number>('trials', keyspace))
    for (const handle of handles) await handle.get('opening')
    const random = new Random(seed)
    const fresh = tsMs.map(() => 0)
    const [writeMs, readMs]: [number[], number[]] = [[], []]
    const read = async (key: string, at: number): Promise<void> => {
      await sleep(tsMs[at] as number)
      const startMs = world.elapsedMs
      const { value } = await random.pick(handles).get(key)
      readMs.push(world.elapsedMs - startMs)
      if (value !== undefined) fresh[at] = (fresh[at] as number) + 1
    }
    const lane = async (first: number): Promise<void> => {
      for (let trial = first; trial < trials; trial += LANES) {
        const startMs = world.elapsedMs
        await random.pick(handles).put(`t${trial}`, trial)
        writeMs.push(world.elapsedMs - startMs)
        await Promise.all(tsMs.map((_, at) => read(`t${trial}`, at)))
      }
    }
    await Promise.all(Array.from({ length: LANES }, (_, first) => lane(first)))
    const rising = (values: number[]): number[] => values.toSorted((a, b) => a - b)
    return { fresh: fresh.map((count) => count / trials), writeMs: rising(writeMs), readMs: rising(readMs) }
  })
}
