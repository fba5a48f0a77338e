/**
 * One simulated run, and what the checkers found in its history.
 */
import {
  checkApHistory,
  checkLeadership,
  checkLinearizable,
  checkSettled,
  printHistory,
} from '../../tools/check/index.ts'
import { undecidedIn, violationsIn, type Verdicts } from './verdicts.ts'
import { simulate, type Breakage, type SimulateOptions, type SimulationRun } from '../../tools/sim/index.ts'

/** What is kept of a run; everything else can be had again from its seed. */
export interface Verdict {
  readonly seed: number
  /** Equal for equal seeds. */
  readonly traceHash: string
  readonly operations: number
  readonly faults: number
  readonly virtualMs: number
  /** How many observations each checker has checked. */
  readonly checked: Readonly<Record<string, number>>
  /** Each violation: the checker, its rule, and a description. */
  readonly violations: readonly string[]
}

/**
 * `ap`: whatever the seed draws. `sloppy`: stand-ins wherever there are members to stand in. `cp`: registers. `leader`:
 * seats, leases and locks, beside a few calls. `led`: registers that a leader serves. `datatypes`: counters and sets beside
 * the calls of `ap`. `watch`: any of these keyspaces, with watchers. `members`:
 * processes are replaced, and members and copies change, in keyspaces of each kind. `drops`: keyspaces of each kind are dropped and created again, or
 * their quorums are changed.
 */
export const PROFILES = ['ap', 'sloppy', 'cp', 'leader', 'led', 'datatypes', 'watch', 'members', 'drops'] as const
export type Profile = (typeof PROFILES)[number]

export interface RunOptions {
  readonly seed: number
  readonly profile: Profile
  /** A deliberate fault in the core, to test the checkers. */
  readonly breakage: Breakage | undefined
}

export interface JudgedRun {
  readonly verdict: Verdict
  /** Nothing when the run ended in an exception. */
  readonly run: SimulationRun | undefined
}

/** Few calls: enough to see that elections do not disturb them. */
const LEADER_WORKLOAD = { operations: 20, durationMs: 30_000 }

/**
 * Majorities: with other quorums, many clusters cannot lose a replica's data. Each has to recover before the next goes. In every
 * other block of seeds there are watchers, data types or transactions beside.
 */
function membersSetting(seed: number): Omit<SimulateOptions, 'seed'> {
  const replicas = seed % 8 < 4 ? 3 : 5
  const majority = (replicas + 1) / 2
  const keyspace = { n: replicas, r: majority, w: majority, sloppy: false }
  // In most blocks of 16 seeds the cluster gets one target after the other, in some with as few as one member.
  const block = Math.floor(seed / 16) % 8
  const targets = block < 2 ? 0 : 1 + ((Math.floor(seed / 128) + block) % 6)
  const nemesis = { replaced: 3, permanent: false, targets, fewest: block % 3 === 0 ? 1 : 3 }
  const durationMs = 40_000
  const hasMore = seed % 16 >= 8
  const around = { replicas, nemesis, workload: { durationMs }, watchers: hasMore ? 1 : 0 }
  if (seed % 4 === 0) return { ...around, keyspace, leadership: {}, workload: LEADER_WORKLOAD }
  if (seed % 4 === 1) return { ...around, keyspace, datatypes: hasMore }
  const leader = seed % 4 === 2
  const workload = { durationMs, transfers: leader && hasMore }
  return { ...around, keyspace: { ...keyspace, mode: 'cp', leader }, workload }
}

/** In every eighth run of a common profile a member is added, and in three of four of these it or a voter leaves. */
function changingMembers(seed: number): Pick<SimulateOptions, 'nemesis'> {
  const nemesis = { permanent: false, adds: true, leaves: seed % 16 === 5, voterLeaves: seed % 32 === 13 }
  return seed % 8 === 5 ? { nemesis } : {}
}

/** Majorities at first, and reads that repair what they return, whatever the quorums are later. */
function alteredSetting(seed: number, mode: 'ap' | 'cp'): Omit<SimulateOptions, 'seed'> {
  const replicas = seed % 8 < 4 ? 3 : 5
  const majority = (replicas + 1) / 2
  const keyspace = { mode, n: replicas, r: majority, w: majority, repair: 'blocking', sloppy: false } as const
  return { replicas, keyspace, alters: true, nemesis: { permanent: false }, watchers: seed % 3 === 0 ? 1 : 0 }
}

/** What a profile fixes of a run. */
function settingOf({ seed, profile }: RunOptions): Omit<SimulateOptions, 'seed'> {
  if (profile === 'members') return membersSetting(seed)
  if (profile === 'leader') return { leadership: {}, workload: LEADER_WORKLOAD }
  if (profile === 'datatypes') return { datatypes: true }
  if (profile === 'drops') {
    const mode = seed % 4 < 2 ? 'ap' : 'cp'
    // In every other block of eight seeds the keyspace of the run has other quorums again and again.
    if (Math.floor(seed / 8) % 2 === 1) return alteredSetting(seed, mode)
    return { drops: true, datatypes: seed % 8 === 0, keyspace: { mode, leader: seed % 4 === 3 } }
  }
  if (profile === 'watch') {
    return { watchers: 2, keyspace: seed % 3 === 0 ? {} : { mode: 'cp', leader: seed % 3 === 2 } }
  }
  if (profile === 'cp' || profile === 'led') {
    return { ...changingMembers(seed), keyspace: { mode: 'cp', leader: profile === 'led' } }
  }
  if (profile === 'ap') return changingMembers(seed)
  return { replicas: seed % 2 === 0 ? 5 : 7, keyspace: { sloppy: true } }
}

export function judgedRun(options: RunOptions): JudgedRun {
  const { seed, breakage } = options
  let run: SimulationRun
  try {
    run = simulate({ seed, ...settingOf(options), ...(breakage !== undefined && { breakage }) })
  } catch (error) {
    const violations = [`exception: ${error instanceof Error ? (error.stack ?? error.message) : String(error)}`]
    const nothing = { traceHash: '', operations: 0, faults: 0, virtualMs: 0, checked: {} }
    return { verdict: { seed, ...nothing, violations }, run: undefined }
  }
  const { checked, broken } = judged(run)
  const { ok, fail, info, faults, virtualMs } = run.stats

  const verdict = {
    seed,
    traceHash: run.traceHash,
    operations: ok + fail + info,
    faults,
    virtualMs,
    checked,
    violations: [...run.problems.map((problem) => `run, ${problem}`), ...broken],
  }
  return { verdict, run }
}

/** The violations that the checkers found, one line each. */
function judged({ history, guarantees }: SimulationRun): Pick<Verdict, 'checked'> & { readonly broken: string[] } {
  const { conflicts, skewMs, monotonic, settles, exclusive } = guarantees
  let verdicts: Verdicts
  if (conflicts === 'registers') {
    verdicts = { linearizable: checkLinearizable(history), ...(settles && { settled: checkSettled(history) }) }
  } else {
    const { judges } = checkApHistory(history, { conflicts, skewMs, monotonic })
    verdicts = { ...judges, ...(exclusive !== undefined && { leadership: checkLeadership(history, { exclusive }) }) }
  }
  return {
    checked: Object.fromEntries(Object.entries(verdicts).map(([judge, said]) => [judge, said.checked])),
    broken: [
      ...violationsIn(verdicts).map(({ judge, rule, message }) => `${judge}, rule ${rule}: ${message}`),
      ...undecidedIn(verdicts).map(({ judge, key }) => `${judge}, undecided: checking key ${key} took too many steps`),
    ],
  }
}

/** The history of a run as a file's text. */
export function historyText(options: RunOptions): string {
  return printHistory(judgedRun(options).run?.history ?? [])
}
