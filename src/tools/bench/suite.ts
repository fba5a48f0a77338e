/**
 * Runs the parts of the benchmark, in virtual time and against real replica processes on loopback. A part that cannot
 * run is reported, and the others continue.
 */
import os from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { UsageError } from '../../api/service/environment.ts'
import { errorFrom } from '../../core/base/shape.ts'
import { QuorateError } from '../../index.ts'
import { childFailure, killChildren } from '../processes/child.ts'
import { headline } from './headline/part.ts'
import { answer } from './matrix/answer.ts'
import { matrix } from './matrix/part.ts'
import { prediction } from './matrix/prediction.ts'
import { real } from './matrix/real.ts'
import type { BenchPlan } from './report/options.ts'
import type { BenchProgress } from './report/progress.ts'
import type { Part, Section } from './report/section.ts'

// The command loads these with the suite, which keeps them in one file of the package.
export { guestPart } from './matrix/guest.ts'
export { BenchProgress } from './report/progress.ts'
export { renderEnd, renderSections } from './report/report.ts'
export { checkWritable, documentOf, pageOf, writeResult } from './report/results.ts'

/** The parts that need only the installed package. */
export const PARTS: readonly Part[] = [headline, answer, matrix, real, prediction]

/** The time that a failed process gets to report its error. */
const FATAL_REPORT_MS = 500
/** After an abort, the time that processes get to report what they have measured. */
export const LAST_REPORT_MS = 3_000

export interface Suite {
  readonly parts: readonly Part[]
  readonly plan: BenchPlan
  readonly progress: BenchProgress
  /** Called with sections as soon as they are known. */
  readonly onSections: (sections: readonly Section[]) => void
  /** Ends the run, which then reports what it has measured. Its reason is an error that says why. */
  readonly signal?: AbortSignal
}

/** @throws UsageError for names of the matrix that do not exist, before anything is measured. */
export async function runSuite(suite: Suite): Promise<Section[]> {
  const { plan, progress, onSections, signal = new AbortController().signal } = suite
  const parts = suite.parts.filter(({ name }) => plan.only.includes(name))
  const sections: Section[] = []
  const times: [string, number][] = []
  const add = (some: readonly Section[]): void => {
    progress.done()
    sections.push(...some)
    onSections(some)
  }
  const closing: Section[] = []
  const show = (some: readonly Section[]): void => {
    add(some.filter(({ isClosing }) => isClosing !== true))
    closing.push(...some.filter(({ isClosing, part }) => isClosing === true && part === (closing[0]?.part ?? part)))
  }
  const estimates: [string, number | undefined][] = []
  for (const part of parts) estimates.push([part.name, await part.estimateMs?.(plan)])
  progress.expect(estimates)
  signal.addEventListener('abort', () => void setTimeout(killChildren, LAST_REPORT_MS).unref())
  for (const part of parts) {
    if (signal.aborted) break
    const startedAt = performance.now()
    const failing = childFailure()
    try {
      const running = part.run(plan, progress, { signal, show })
      // An interrupt at the terminal also ends the processes that are just starting.
      show(await Promise.race([running, failing.catch(() => (signal.aborted ? running : failing))]))
    } catch (error) {
      if (error instanceof UsageError) throw error
      // A process's own error is more precise than its callers' errors, and may arrive after them.
      const cause = await Promise.race([failing.catch((reported: unknown) => reported), sleep(FATAL_REPORT_MS)])
      killChildren()
      if (!(signal.aborted as boolean)) add([failedPart(part, cause ?? error)])
    }
    times.push([part.name, performance.now() - startedAt])
  }
  const failures = signal.aborted ? [`The benchmark has ended early: ${errorFrom(signal.reason).message}`] : []
  add([...closing, { ...timesSection(times), failures }])
  return sections
}

function failedPart({ name }: Part, error: unknown): Section {
  const failures = [`The part ${name} could not run: ${whyOf(error)}`]
  return { part: name, title: `${name}: could not run`, columns: [''], rows: [], notes: [], failures }
}

/** Replicas say why they refuse, a full disk for example. */
function whyOf(error: unknown): string {
  const said = error instanceof QuorateError ? Object.entries(error.replicas) : []
  const isFull = said.some(([, why]) => why.includes('storage-full'))
  const room = isFull ? `; there is no room in ${os.tmpdir()}, where TMPDIR puts data` : ''
  const why = errorFrom(error).message
  return said.length === 0 ? why : `${why}; ${said.map((one) => one.join(': ')).join(', ')}${room}`
}

function timesSection(times: readonly (readonly [part: string, tookMs: number])[]): Section {
  const all = ['all', times.reduce((sum, [, tookMs]) => sum + tookMs, 0)] as const
  const rows = [...times, ...(times.length > 1 ? [all] : [])].map(([name, tookMs]) => {
    return { name, cells: [`${(tookMs / 1000).toFixed(1)} s`], figures: { tookMs } }
  })
  return { part: 'main', title: 'How long the parts took', columns: ['', 'took'], rows, notes: [], isDetail: true }
}
