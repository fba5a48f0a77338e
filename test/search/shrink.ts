/** Makes a plan of any style smaller, for as long as it still fails. */
import type { Program } from './programs/programs.ts'
import type { Overlapping, Plan, Setting, Step } from './plan.ts'

/** Copies of an object, each without one of its optional fields. */
function withOneLess<T extends object>(whole: T, needed: readonly string[]): T[] {
  const optional = Object.keys(whole).filter((name) => !needed.includes(name))
  return optional.map((name) => Object.fromEntries(Object.entries(whole).filter(([key]) => key !== name)) as T)
}

function plainerSettings(setting: Setting): { readonly setting: Setting }[] {
  const fewer = setting.pods > (setting.size ?? 1) ? [{ ...setting, pods: setting.pods - 1 }] : []
  return [...fewer, ...withOneLess(setting, ['storage', 'pods', 'hasIds'])].map((other) => ({ setting: other }))
}

function plainerPrograms({ keys, handles, isBusy, hasShortGrace }: Program): Partial<Program>[] {
  return [
    ...(isBusy ? [{ isBusy: false }] : []),
    ...(hasShortGrace ? [{ hasShortGrace: false }] : []),
    ...(JSON.stringify(handles) === '{"names":"all"}' ? [] : [{ handles: { names: 'all' } as const }]),
    ...(keys.length > 1 ? keys.map((key) => ({ keys: [key] as const })) : []),
  ]
}

function plainerSteps(step: Step): Step[] {
  const plainer = withOneLess(step, [
    'kind',
    'atMs',
    'at',
    'by',
    'first',
    'forMs',
    'map',
    'keys',
    'shape',
    'adds',
    'drops',
    'byMs',
  ])
  if (!('keys' in step) || step.keys.length === 1) return plainer
  const half = step.keys.length >> 1
  return [{ ...step, keys: step.keys.slice(0, half) }, { ...step, keys: step.keys.slice(half) }, ...plainer]
}

function plainerOverlapping({ setting, maps, steps }: Overlapping): Partial<Overlapping>[] {
  const used = steps.flatMap((step) => ('map' in step ? [step.map] : []))
  return [
    ...withOneLess(maps, used).map((fewer) => ({ maps: fewer })),
    ...plainerSettings(setting),
    ...Object.entries(maps).flatMap(([name, map]) =>
      withOneLess(map, ['mode', 'n', 'read', 'write']).map((other) => ({ maps: { ...maps, [name]: other } })),
    ),
    ...steps.flatMap((step, at) => plainerSteps(step).map((other) => ({ steps: steps.with(at, other) }))),
  ]
}

function plainerThan(plan: Plan): readonly Plan[] {
  if (plan.style === 'program') return plainerPrograms(plan).map((change) => ({ ...plan, ...change }))
  if (plan.style === 'in-turn') return plainerSettings(plan.setting).map((change) => ({ ...plan, ...change }))
  return plainerOverlapping(plan).map((change) => ({ ...plan, ...change }))
}

const stepsOf = (plan: Plan): readonly object[] => (plan.style === 'in-turn' ? plan.events : plan.steps)
const withSteps = (plan: Plan, steps: readonly object[]): Plan => ({
  ...plan,
  [plan.style === 'in-turn' ? 'events' : 'steps']: steps,
})

/**
 * Leaves out ever shorter runs of steps, and then options. `what` is the text of the finding: the first attempts keep only the
 * calls on the keys that it names.
 */
export async function shrink(first: Plan, what: string, fails: (plan: Plan) => Promise<boolean>): Promise<Plan> {
  let smallest = first
  const takes = async (plan: Plan): Promise<boolean> => {
    if (await fails(plan)) smallest = plan
    return smallest === plan
  }
  if (first.style === 'overlapping') {
    const isNamed = (step: Step): boolean =>
      'keys' in step ? step.keys.some((key) => what.includes(key)) : step.kind !== 'lock' || what.includes('lock')
    if (!(await takes(withSteps(first, first.steps.filter(isNamed)))))
      await takes(
        withSteps(
          first,
          first.steps.filter((step) => step.atMs === 0 || isNamed(step)),
        ),
      )
  }
  for (let before: Plan | undefined; before !== smallest;) {
    before = smallest
    for (let size = Math.ceil(stepsOf(smallest).length / 4); size >= 1; size >>= 1) {
      for (let end = stepsOf(smallest).length; end > 0; end -= size)
        await takes(
          withSteps(
            smallest,
            stepsOf(smallest).filter((_, at) => at < end - size || at >= end),
          ),
        )
    }
    for (let at = 0; at < plainerThan(smallest).length;) if (!(await takes(plainerThan(smallest)[at] as Plan))) at++
  }
  return smallest
}
