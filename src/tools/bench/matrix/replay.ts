/**
 * One run of a cell again, from its name and its seed: what broke in it, and where the history shows it.
 */
import { checkSessions } from '../../check/ap/sessions.ts'
import { HistoryIndex } from '../../check/ap/history-index.ts'
import { checkLinearizable } from '../../check/registers/linearizable.ts'
import { checkNoLostWrites } from '../../check/ap/lost-writes.ts'
import { printHistory } from '../../check/history/history-text.ts'
import type { BenchPlan } from '../report/options.ts'
import { extraProfiles } from './part.ts'
import { ATLANTIC } from './profiles.ts'
import { simulated } from './lab.ts'
import { lostUpdates } from './measure.ts'
import type { Observed } from './run.ts'
import { cellNamed, FROM, nameOf } from './selection.ts'
import { asApHistory, asRegisterHistory } from './translate.ts'
import { takes } from './workloads.ts'

const SHOWN = 5

export interface Replayed {
  /** For people: what broke, and where. */
  readonly text: string
  /** Lines that `quorate/check` reads. */
  readonly history: string
}

export async function replay(name: string, { seed, matrix }: Pick<BenchPlan, 'seed' | 'matrix'>): Promise<Replayed> {
  const cell = cellNamed(
    name,
    await extraProfiles({ ...matrix, roundTripsMs: matrix.roundTripsMs ?? ATLANTIC }),
    matrix,
  )
  const runs = new Map<string, Observed>()
  const result = await simulated(cell, { firstSeed: seed, runs: 1, onRun: (run, hit) => runs.set(hit.join(), run) })
  const observed = runs.get(result.victims.join()) as Observed
  const { calls, staleReads, readsChecked, versionsBehindMax, breaches } = result
  const broken = breaches.map(({ guarantee }) => guarantee)
  const ap = observed.isCp ? asApHistory(observed.history) : observed.history
  const index = new HistoryIndex(ap, { conflicts: observed.conflicts, skewMs: observed.skewMs })
  const registers = observed.isCp ? observed.history : asRegisterHistory(observed.history)
  const order = registers === undefined ? [] : checkLinearizable(registers, { workMax: 500_000 }).violations
  const overwritten = (takes(cell.workload, 'modify') ? index.keys : []).flatMap((one) =>
    lostUpdates(one).map((update) => {
      return {
        rule: 'lost update',
        key: one.key,
        message: `${update} was acknowledged, and the final value does not descend from it`,
      }
    }),
  )
  const found = [...checkNoLostWrites(index).violations, ...overwritten, ...checkSessions(index).violations, ...order]
  const lines = [
    `${nameOf(cell)}, seed ${seed}: ${calls} calls ${FROM[cell.caller]}, ${staleReads} of ${readsChecked} reads stale, at most ${versionsBehindMax} versions behind`,
    ...(result.victims.length > 0 ? [`the fault hit: ${result.victims.join(', ')}`] : []),
    `broke: ${broken.length === 0 ? 'nothing' : broken.join(', ')}`,
    ...found.slice(0, SHOWN).map(({ rule, key, message }) => `  ${rule}, ${key}: ${message}`),
    ...(found.length > SHOWN ? [`  and ${found.length - SHOWN} more`] : []),
  ]
  return { text: lines.join('\n'), history: printHistory(observed.history) }
}
