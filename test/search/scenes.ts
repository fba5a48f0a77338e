/**
 * The scenes of a run that lives until collection. Each brings one mechanism that removes or replaces data together with the faults
 * and calls that it has to withstand. Times count from the beginning of a scene.
 */
import { times, type Dice } from './dice.ts'
import type { Call, Event, MapPlan, Setting, Step } from './plan.ts'

/** Scenes begin about this far apart, so that each meets the aftermath of the one before. */
const SCENE_MS = 17_000

type Name = 'p' | 'q' | 'r' | 's' | 't'

/** A map with one copy keeps a fleet from replacing members, so it needs fixed ids. */
export function mapsOfScenes(dice: Dice, { hasIds }: Setting): Readonly<Record<Name, MapPlan>> {
  return {
    p: { mode: 'ap' },
    q: { mode: 'ap', sloppy: true },
    r: { mode: 'ap', sloppy: true, conflicts: 'lww' },
    s: { mode: 'cp', ...dice.one({}, {}, { leader: true }) },
    t: {
      mode: 'ap',
      ...(hasIds === true ? { n: 1 } : dice.one({ n: 2 }, { r: 3, w: 1 }, { r: 3, w: 1 }, { type: 'set' })),
    },
  }
}

class Script {
  readonly steps: Step[] = []
  readonly dice: Dice
  readonly pods: number
  fromMs = 0
  /** A fleet gives a member no keys for ten minutes after its disk was full, which would spoil later scenes. */
  mayFillDisks = false
  #keys = 0

  constructor(dice: Dice, pods: number) {
    this.dice = dice
    this.pods = pods
  }

  /** Keys that no call has used. */
  keys(map: Name, count: number): string[] {
    return times(count, () => `${map}${1_000 + this.#keys++}`)
  }

  event(atMs: number, kind: Event['kind'], forMs: number, more: Partial<Event> = {}): void {
    const at = this.dice.below(more.cue === undefined ? this.pods : 2)
    this.steps.push({ kind, at, forMs, ...more, atMs: this.fromMs + atMs })
  }

  call(atMs: number, kind: Call['kind'], keys: readonly string[], more: Partial<Call> = {}): void {
    const map = (keys[0] as string).charAt(0)
    this.steps.push({ kind, by: this.dice.below(60), map, keys, ...more, atMs: this.fromMs + atMs })
  }

  /** One of these calls on one of these keys, through any process, at a steady pace. */
  stream(
    keys: readonly string[],
    kinds: readonly Call['kind'][],
    pace: Record<'fromMs' | 'toMs' | 'everyMs', number>,
  ): void {
    for (let atMs = pace.fromMs; atMs < pace.toMs; atMs += pace.everyMs)
      this.call(atMs, this.dice.pick(kinds), [this.dice.pick(keys)])
  }

  /** A short fault, on cue. */
  mishap(atMs: number, cue: Event['cue'] & {}): void {
    const kind = this.dice.one('crash', 'pause', 'cut', this.mayFillDisks ? 'full disk' : 'crash')
    this.event(atMs, kind, kind === 'crash' ? 300 : this.dice.one(1_500, 2_500), { cue })
  }
}

/** A member rests while its keys are written and deleted. Fallback replicas fail as they store hints, and as they drop them. */
function handoff(script: Script): void {
  const awayMs = script.dice.one(4_000, 7_000)
  script.event(500, 'stop', awayMs)
  for (const map of ['q', 'r'] as const) {
    const keys = script.keys(map, 12)
    script.call(0, 'setMany', keys.slice(6), { level: 'all' })
    script.call(awayMs - 500, 'set', keys.slice(0, 9))
    script.call(awayMs, 'delete', keys.slice(9))
  }
  script.mishap(0, 'hint')
  script.event(awayMs, 'crash', 300, { cue: 'delivery', at: 0 })
}

/** Two processes miss each other, so hints are delivered while their keys are written again. Owners and fallback replicas refuse some. */
function detour(script: Script): void {
  const at = 1 + script.dice.below(script.pods - 1)
  script.event(0, 'cut', 14_000, { at, shape: 'one link' })
  script.event(2_000, 'slow moment', 3_000, { byMs: 0 })
  script.event(5_000, 'full disk', 1_500, { at })
  for (const atMs of [3_000, 7_000, 9_000, 11_000])
    script.event(atMs, 'crash', 300, { cue: script.dice.one('hint', 'delivery', 'delivery'), at: 0 })
  for (const next of [1, 2]) script.event(12_500, 'wrong clock', 1_500, { at: at + next, byMs: 30_000 })
  const keys = [...script.keys('q', 3), ...script.keys('r', 2)]
  script.stream(keys, ['set', 'set', 'set', 'delete'], { fromMs: 2_500, toMs: 14_000, everyMs: 80 })
}

/** Faults and new writes meet the rounds in which replicas agree to collect tombstones, and the removal itself. */
function rounds(script: Script): void {
  for (const map of ['p', 'q', 'r', 's'] as const) {
    const keys = script.keys(map, 6)
    script.call(0, 'set', keys)
    for (const [at, key] of keys.entries()) script.call(300 + 1_000 * at, 'delete', [key])
    script.call(SCENE_MS, 'get', keys)
  }
  // On slow links a round lasts for a tenth of the second in which it can begin.
  const refilled = [...script.keys('p', 12), ...script.keys('r', 6), ...script.keys('s', 6)]
  script.event(8_000, 'slow moment', 2_000, { byMs: 0 })
  for (const key of refilled) {
    script.call(0, 'set', [key])
    script.call(300, 'delete', [key])
    script.call(8_300 + script.dice.below(1_100), 'set', [key])
  }
  script.event(10_000, script.dice.one('pause', 'cut'), 1_500, { cue: 'agreement', at: 1 })
  script.mishap(12_000, 'collection')
}

/** Clocks jump ahead for longer than the grace period, and back behind collected writes. */
function clocks(script: Script): void {
  const at = script.dice.below(script.pods)
  for (const next of times(script.dice.one(1, 2), (number) => at + number))
    script.event(0, 'wrong clock', 11_000, { at: next, byMs: 30_000 })
  script.event(11_500, 'wrong clock', 3_000, { at: at + 2, byMs: -30_000 })
  const keys = [...script.keys('p', 1), ...script.keys('r', 2), ...script.keys('s', 1)]
  script.stream(keys, ['set', 'set', 'get', 'delete'], { fromMs: 200, toMs: 15_000, everyMs: 250 })
  for (let by = 0; by < script.pods; by++) script.call(12_500, 'set', script.keys('r', 1), { by })
}

/** Keys move to a new member and back, in the midst of a collection and of their own handover. */
function moves(script: Script): void {
  script.event(0, 'scale', 1_000, { cue: 'agreement', adds: 1 })
  script.event(1_000, 'slow moment', 8_000, { byMs: 0 })
  script.mishap(2_000, 'layout')
  script.mishap(3_000, 'handover')
  script.event(script.dice.one(8_000, 14_000), 'scale', 1_000, { drops: 1 })
  script.event(9_000, 'crash', 300, { cue: 'handover', at: 0 })
}

/** A process is cut off with an open proposal, and a new one replaces it. Both sides write the same keys, and its data returns. */
function exile(script: Script): void {
  const shared = script.keys('p', 2 * script.pods)
  const proposed = script.keys('p', 8)
  script.call(0, 'set', [...shared, ...proposed.slice(4)], { level: 'all' })
  script.call(200, 'update', proposed)
  script.event(199, 'cut', 14_000, { shape: 'pod', cue: 'proposal', at: 0 })
  script.event(1_000, 'scale', 1_000, { adds: 1 })
  script.event(24_000, 'scale', 1_000, { drops: 1 })
  const doomed = script.keys('t', 2)
  script.call(0, 'set', doomed)
  script.call(4_000, 'delete', doomed)
  for (let by = 0; by < script.pods; by++) {
    const [own, contested] = [shared.slice(by, by + 1), shared.slice(script.pods + by, script.pods + by + 1)]
    script.call(600, 'set', [...own, ...contested], { by, level: 'one' })
    for (const map of ['p', 'r', 't'] as const) script.call(900, 'set', script.keys(map, 2), { by, level: 'one' })
    // Behind the cut, this leaves a promise for a key without a state.
    script.call(400, 'update', script.keys('s', 1), { by })
    script.call(2_700, 'set', script.keys('q', 3), { by })
    script.call(7_000 + 100 * by, 'update', shared.slice(script.pods), { by })
  }
}

/** Rounds of Paxos are left open, and the disks fill up before another closes them. */
function openRounds(script: Script): void {
  const keys = [...script.keys('s', 2), ...script.keys('p', 1)]
  script.stream(keys, ['update', 'update', 'delete', 'get'], { fromMs: 0, toMs: 3_000, everyMs: 150 })
  script.event(500, 'crash', 300, { cue: 'proposal', at: 0 })
  script.event(2_500, 'crash', 300, { cue: 'promise', at: 0 })
  for (const at of [1, 2]) script.event(2_500, 'full disk', 4_000, { cue: 'promise', at })
  script.stream(keys, ['get', 'get', 'update'], { fromMs: 3_000, toMs: 8_000, everyMs: 250 })
}

/** A volume is put back to a snapshot, and serves behind a cut before its peers can tell. */
function olderCopy(script: Script): void {
  const at = script.dice.below(script.pods)
  script.event(500, 'snapshot', 6_000, { at })
  script.event(700, 'crash', 300, { at })
  script.event(6_400, 'cut', 36_000, { at, shape: 'pod' })
  // Each pair of callers shares a key, so the process on that volume writes one both before and afterwards.
  for (let later = 0; later < script.pods; later++) {
    const keys = script.keys('p', script.pods)
    script.call(0, 'set', keys, { level: 'all' })
    for (const [by, key] of keys.entries()) script.call(5_000, 'set', [key], { by, level: 'one' })
    script.call(41_000, 'set', keys, { by: later, level: 'one' })
  }
}

/** Keys are filled, changed and deleted throughout, and filled again about when their tombstones are collected. */
function lives(script: Script, maps: Readonly<Record<Name, MapPlan>>, forMs: number): void {
  const { dice } = script
  for (const key of (['p', 'p', 'q', 'r', 's', 't'] as const).flatMap((map) => script.keys(map, 2))) {
    const change = maps[key.charAt(0) as Name].type === undefined ? 'update' : 'set'
    for (let atMs = dice.below(8_000); atMs < forMs; atMs += 9_000 + dice.below(6_000)) {
      script.call(atMs, 'get', [key])
      script.call(atMs + 100, dice.one('set', change), [key])
      script.call(atMs + 600, 'get', [key])
      if (!dice.oneIn(4)) script.call(atMs + 1_000, 'delete', [key])
    }
  }
}

/** The scenes in a drawn order. An older copy excuses much, so it comes last. */
export function scenesOf(
  dice: Dice,
  { pods, maps }: { readonly pods: number; readonly maps: Readonly<Record<Name, MapPlan>> },
): { readonly steps: readonly Step[]; readonly forMs: number } {
  const script = new Script(dice, pods)
  const [early, late] = [
    [handoff, clocks, exile],
    [moves, detour, rounds, openRounds],
  ]
  const forMs = (early.length + late.length + 1) * SCENE_MS
  lives(script, maps, forMs)
  script.fromMs = SCENE_MS / 2
  for (const scenes of [early, late]) {
    script.mayFillDisks = scenes === late
    for (; scenes.length > 0; script.fromMs += SCENE_MS) scenes.splice(dice.below(scenes.length), 1)[0]?.(script)
  }
  script.fromMs = forMs + 2_000
  if (!dice.oneIn(4)) olderCopy(script)
  return { steps: script.steps, forMs }
}
