/**
 * The dots of a causal context beyond its vector: a flat, sorted list `actor, counter, actor, counter, …`.
 *
 * Where at least three dots of an actor follow each other, only the first and the last stand there, the last with a minus
 * sign. So who overwrites a key again and again, beside a version that they have not seen, has a context of one size.
 */

export const NO_DOTS: readonly number[] = []

/** Consecutive dots of an actor, both ends included. */
interface Span {
  readonly actor: number
  readonly from: number
  to: number
}

export function cloudHas(cloud: readonly number[], actor: number, counter: number): boolean {
  for (let i = 0; i < cloud.length; i += 2) {
    if (cloud[i] !== actor) continue
    const last = cloud[i + 1] as number
    if (last === counter || (last < 0 && counter <= -last && counter > (cloud[i - 1] as number))) return true
  }
  return false
}

/** The highest dot of an actor; 0 if it has none. */
export function highestIn(cloud: readonly number[], actor: number): number {
  let highest = 0
  for (let i = 0; i < cloud.length; i += 2) {
    if (cloud[i] === actor) highest = Math.max(highest, Math.abs(cloud[i + 1] as number))
  }
  return highest
}

/** Whether each of the dots is in `a`, or is covered by `coversUpTo`, which tells how far the vector of `a` goes. */
export function cloudCovers(
  a: readonly number[],
  b: readonly number[],
  coversUpTo: (actor: number) => number,
): boolean {
  const own = spansOf(a)
  return spansOf(b).every(({ actor, from, to }) => {
    if (to <= coversUpTo(actor)) return true
    return own.some((span) => span.actor === actor && span.from <= from && span.to >= to)
  })
}

/** Runs of dots that touch each other are one span. */
function spansOf(cloud: readonly number[]): Span[] {
  const spans: Span[] = []
  for (let i = 0; i < cloud.length; i += 2) addSpan(spans, spanAt(cloud, i))
  return spans
}

/** The end of a run stands for all of it: its first dot came before. */
function spanAt(cloud: readonly number[], index: number): Span {
  const [actor, to] = [cloud[index] as number, cloud[index + 1] as number]
  return to < 0 ? { actor, from: cloud[index - 1] as number, to: -to } : { actor, from: to, to }
}

/** Adds a span that begins no earlier than the last one. */
function addSpan(spans: Span[], span: Span): void {
  const last = spans.at(-1)
  if (last?.actor !== span.actor || span.from > last.to + 1) spans.push({ ...span })
  else last.to = Math.max(last.to, span.to)
}

/**
 * The dots of several lists as one, without those that follow the vector without a gap: `absorb` is told of these, and returns
 * whether it took them. The lists may be unsorted and overlap.
 */
export function gather(
  clouds: readonly (readonly number[])[],
  absorb: (actor: number, from: number, to: number) => boolean,
): readonly number[] {
  const all: Span[] = []
  for (const cloud of clouds) for (let i = 0; i < cloud.length; i += 2) all.push(spanAt(cloud, i))
  all.sort((a, b) => a.actor - b.actor || a.from - b.from)
  const spans: Span[] = []
  for (const span of all) if (!absorb(span.actor, span.from, span.to)) addSpan(spans, span)
  return spans.length === 0 ? NO_DOTS : listOf(spans)
}

function listOf(spans: readonly Span[]): number[] {
  const cloud: number[] = []
  for (const { actor, from, to } of spans) {
    cloud.push(actor, from)
    if (to > from) cloud.push(actor, to === from + 1 ? to : -to)
  }
  return cloud
}

/** Whether the last dots of runs follow their first ones, as in all lists that are made here. They may be out of order. */
export function isCloud(cloud: readonly number[]): boolean {
  for (let i = 0; i < cloud.length; i += 2) {
    const [actor, counter] = [cloud[i] as number, cloud[i + 1] as number]
    const first = cloud[i - 1] ?? -1
    const isEnd = cloud[i - 2] === actor && first >= 0 && -counter > first
    if (actor < 0 || (counter < 0 && !isEnd)) return false
  }
  return true
}

export function hasRuns(cloud: readonly number[]): boolean {
  for (let i = 1; i < cloud.length; i += 2) if ((cloud[i] as number) < 0) return true
  return false
}

/** Each dot by itself, for versions that know no runs. `undefined` if there are more than `dotsMax`. */
export function withoutRuns(cloud: readonly number[], dotsMax: number): readonly number[] | undefined {
  if (!hasRuns(cloud)) return cloud
  const spans = spansOf(cloud)
  if (spans.reduce((sum, { from, to }) => sum + to - from + 1, 0) > dotsMax) return undefined
  return spans.flatMap(({ actor, from, to }) => {
    return Array.from({ length: to - from + 1 }, (_, index) => [actor, from + index]).flat()
  })
}
