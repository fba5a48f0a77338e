/** The model of the public API: drawn programs on real nodes in virtual time, judged by the values that their callers see. */
import type { RunWorld } from '../../src/tools/virtual/world.ts'
import { programOf } from './draw.ts'
import { story, type Line } from './history.ts'
import type { Program } from './programs.ts'
import { findings, type Finding } from './rules.ts'
import { run } from './run.ts'

/** After this time no smaller program is tried, and the smallest that has failed is reported. */
const SHRINK_MS = 60_000

interface Verdict {
  readonly program: Program
  readonly lines: readonly Line[]
  readonly found: readonly Finding[]
}

async function judge(program: Program, runWorld: RunWorld): Promise<Verdict> {
  const lines: Line[] = []
  const found = await runWorld(program.seed, (world) => run(program, world, lines)).then(
    (lives) => lives.flatMap((observed) => findings(observed, program)),
    (error: unknown) => [{ rule: 'programEnds', text: String(error) }],
  )
  return { program, lines, found }
}

/** Programs with one thing less in their setting. */
function plainer(program: Program): readonly Program[] {
  const { keys, handles, isBusy, hasShortGrace } = program
  return [
    ...(isBusy ? [{ ...program, isBusy: false }] : []),
    ...(hasShortGrace ? [{ ...program, hasShortGrace: false }] : []),
    ...(JSON.stringify(handles) === '{"names":"all"}' ? [] : [{ ...program, handles: { names: 'all' } as const }]),
    ...(keys.length > 1 ? keys.map((key) => ({ ...program, keys: [key] as const })) : []),
  ]
}

/** Leaves out ever shorter runs of steps, as long as the program breaks the same rule. */
async function shrink(first: Verdict, rule: string, runWorld: RunWorld): Promise<Verdict> {
  const endsAtMs = performance.now() + SHRINK_MS
  let smallest = first
  const takes = async (program: Program): Promise<boolean> => {
    if (performance.now() > endsAtMs) return false
    const verdict = await judge(program, runWorld)
    if (verdict.found.some((finding) => finding.rule === rule)) smallest = verdict
    return smallest === verdict
  }
  for (let before: Verdict | undefined; before !== smallest;) {
    const isFirstPass = before === undefined
    before = smallest
    for (let size = isFirstPass ? 16 : 1; size >= 1; size /= 2) {
      for (let end = smallest.program.steps.length; end > 0; end -= size) {
        const steps = smallest.program.steps.filter((_, at) => at < end - size || at >= end)
        await takes({ ...smallest.program, steps })
      }
    }
    for (const program of plainer(smallest.program)) if (await takes(program)) break
  }
  return smallest
}

/** Runs the program of a seed. If it breaks a rule, resolves with what was found and the calls of the program, shrunk by default. */
export async function judgeSeed(seed: number, runWorld: RunWorld, shrinks = true): Promise<string | undefined> {
  const first = await judge(programOf(seed), runWorld)
  const [finding] = first.found
  if (finding === undefined) return undefined
  const { program, lines, found } = shrinks ? await shrink(first, finding.rule, runWorld) : first
  return story(
    program,
    lines,
    found.map(({ rule, text }) => `${rule}: ${text}`),
  )
}
