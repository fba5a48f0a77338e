/**
 * The machine that a node or client runs on: the real one, or one of a virtual world (`tools/virtual`).
 *
 * A store takes its system when it opens and keeps it. Its clocks, timers and links then stay those of that machine,
 * whatever code calls it.
 */
import type { Disk } from './storage/storage.ts'
import { monotonicMs } from './system/monotonic-clock.ts'
import { supplyProcesses } from './system/process-state.ts'

export interface System {
  /** The monotonic clock on which leases are counted. */
  monotonicMs(): number
  /** The time that a simulated test has skipped on that clock, so that leases last. Remembered reads still age by it. */
  readonly skippedMs?: number
  /** Runs `work` on this machine, which owns the timers and sockets that it starts. */
  run<Result>(work: () => Result): Result
  /** Where data directories are. The file system by default. */
  readonly disk?: Disk
}

const REAL: System = { monotonicMs, run: (work) => work() }

let virtualSystem: (() => System | undefined) | undefined

/** The system of the calling code. */
export function currentSystem(): System {
  return virtualSystem?.() ?? REAL
}

/** A virtual world supplies the systems of the code that runs in it; `undefined` when it ends. */
export function supplySystems(current: (() => System | undefined) | undefined): void {
  virtualSystem = current
  supplyProcesses(current)
}
