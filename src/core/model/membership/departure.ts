/**
 * How a member leaves the cluster: others take its keys over.
 *
 * For each key that it holds, one other member is the *heir*: the next on the preference list. To these keys it is as if the heir
 * was added (additions.ts):
 *
 * 1. `leaving`: the heirs copy the keys that they will hold. Calls do not change.
 * 2. `placed`: new calls use the heirs, and no longer the member that leaves. For these keys the heirs do not answer yet.
 * 3. `closed`: calls begin anew that were begun before.
 * 4. `gathering`: nothing is written any more without the present replicas, so the heirs gather what they may lack.
 * 5. `joined`: the heirs serve these keys.
 * 6. `emptied`: all hints for the member are delivered, and then it is removed.
 *
 * A voter also has one heir for its position, which takes over the keyspaces that stay on the voters in the same steps (voters.ts).
 *
 * One that was lost for good goes from `placed` to `joined`, with numbers of its own: nobody waits for what only it has known.
 */

/** In order. */
const STEPS = ['leaving', 'placed', 'closed', 'gathering', 'joined', 'emptied'] as const
const LOST_STEPS = ['placed', 'closed', 'gathering', 'joined'] as const

export type DepartureStep = (typeof STEPS)[number]

export type Departure = 'leaving' | `leaving ${number}`

/** Their places are how many steps a member has taken. */
const COURSE: readonly DepartureStep[] = [...STEPS, ...LOST_STEPS]

/** In order: the later one is valid. */
export const DEPARTURES: readonly Departure[] = COURSE.map((_, at) =>
  at === 0 ? 'leaving' : (`leaving ${at}` as const),
)

/** The stages of a member that was lost. */
export const LOST_DEPARTURES: readonly Departure[] = DEPARTURES.slice(STEPS.length)

/** How many steps a member has taken; -1 if it is not leaving. */
export function stepsOf(stage: string): number {
  return DEPARTURES.indexOf(stage as Departure)
}

/** The stage of a member that leaves by itself. */
export function departureAt(step: DepartureStep): Departure {
  return DEPARTURES[STEPS.indexOf(step)] as Departure
}

/** Nothing if the member is not leaving. */
export function departureStep(stage: string): DepartureStep | undefined {
  return COURSE[stepsOf(stage)]
}

/** Whether a member that has taken so many steps has reached this one. */
export function hasReached(steps: number, step: DepartureStep): boolean {
  const present = COURSE[steps]
  return present !== undefined && STEPS.indexOf(present) >= STEPS.indexOf(step)
}

/** Whether a member that has taken so many steps was lost before. */
export function isLostAt(steps: number): boolean {
  return steps >= STEPS.length
}
