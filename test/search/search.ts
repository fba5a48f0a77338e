/** Runs a plan of any style, and tells a finding as a short timeline. */
import type { RunWorld } from '../../src/tools/virtual/world.ts'
import { story as storyOfProgram, type Line } from './programs/history.ts'
import type { Program } from './programs/programs.ts'
import { findings as brokenRules } from './programs/rules.ts'
import { run as runProgram } from './programs/run.ts'
import { inFolder, runPlan } from './platform/platform.ts'
import type { Exception, Finding } from './history.ts'
import { pairsIn } from './kinds.ts'
import { wordsOf, type Overlapping, type Plan } from './plan.ts'
import { Run } from './run.ts'
import { shrink } from './shrink.ts'
import { Site } from './site.ts'

export const SHRINK_MS = 60_000

export interface Verdict {
  readonly findings: readonly Finding[]
  readonly timeline: readonly string[]
  readonly pairs?: readonly string[]
  readonly exceptions?: readonly Exception[]
  readonly reached?: readonly string[]
  /** The number of acknowledged writes, so that a run that judged nothing is noticed. */
  readonly writes?: number
  /** The number of calls that had to succeed, or had to fail. */
  readonly served?: number
  /** The number of all calls, one for each key, and of those that an exception has excused. */
  readonly calls?: number
  readonly excused?: number
  /** The first finding, its timeline, and the command that replays it. */
  readonly story?: string
}

function judgeOverlapping(plan: Overlapping, runWorld: RunWorld): Promise<Verdict> {
  return inFolder((folder) =>
    runWorld(plan.seed, async (world) => {
      const site = new Site(world, plan, folder)
      const run = new Run(site)
      await run.play()
      return {
        findings: site.findings,
        timeline: [
          `  with ${wordsOf(plan.setting)} and the maps ${wordsOf(plan.maps)}`,
          ...(plan.load === undefined ? [] : [`  under ${wordsOf(plan.load)}`]),
          ...site.pods.timeline,
        ],
        pairs: pairsIn(run.spans),
        exceptions: [...site.exceptions],
        reached: [...site.reached],
        served: run.calls.served.judged,
        calls: run.calls.operations.length + run.calls.ofStories,
        excused: site.excusedCalls,
        writes: [...site.ledger.fates.keys()].filter(({ outcome }) => outcome === 'ok').length,
      }
    }),
  )
}

async function judgeProgram(program: Program, runWorld: RunWorld): Promise<Verdict> {
  const lines: Line[] = []
  const found = await runWorld(program.seed, (world) => runProgram(program, world, lines)).then(
    (lives) => lives.flatMap((observed) => brokenRules(observed, program)),
    (error: unknown) => [{ rule: 'programEnds', text: String(error) }],
  )
  const findings = found.map(({ rule, text }) => ({ kind: `program/${rule}`, what: text }))
  return {
    findings,
    timeline: storyOfProgram(
      program,
      lines,
      found.map(({ text }) => text),
    ),
  }
}

async function judge(plan: Plan, runWorld: RunWorld): Promise<Verdict> {
  if (plan.style === 'overlapping') return judgeOverlapping(plan, runWorld)
  if (plan.style === 'program') return judgeProgram(plan, runWorld)
  const found = await runPlan(plan, runWorld)
  const findings = found === undefined ? [] : [{ kind: `in-turn/${found.law}`, what: found.what }]
  return { findings, timeline: [`  with ${wordsOf(plan.setting)}`, ...(found?.timeline ?? [])] }
}

/** Runs a plan. If it breaks a law, smaller plans are tried for up to `shrinkMs` of real time. */
export async function examine(plan: Plan, runWorld: RunWorld, shrinkMs = SHRINK_MS): Promise<Verdict> {
  const whole = await judge(plan, runWorld)
  // A second cluster also strands writes, so a finding of One is nearer to the cause.
  const first = whole.findings.find(({ kind }) => kind.startsWith('one/')) ?? whole.findings[0]
  if (first === undefined) return whole
  const endsAtMs = performance.now() + shrinkMs
  let last = whole
  const smallest = await shrink(plan, first.what, async (smaller) => {
    if (performance.now() >= endsAtMs) return false
    const verdict = await judge(smaller, runWorld)
    if (verdict.findings.some(({ kind }) => kind === first.kind)) last = verdict
    return last === verdict
  })
  const replay = `npm run search -- --shrink 0 --plan '${JSON.stringify(smallest).replaceAll("'", String.raw`\u0027`)}'`
  return {
    ...whole,
    story: [...last.findings.map(({ kind, what }) => `${kind}: ${what}`), ...last.timeline, replay].join('\n'),
  }
}
