/** Draws the plan of a seed. Each plan leaves most kinds out, so that the others meet often (Groce et al., "Swarm Testing", 2012). */
import { Dice, times } from './dice.ts'
import { NAMED_SETS, ZONE_SETS } from './levels.ts'
import { programOf } from './programs/draw.ts'
import type { Event as TurnEvent, Plan as PlatformPlan } from './platform/plan.ts'
import {
  isDefaultMap,
  BREAKS,
  DELETES,
  EVENTS,
  EVERYDAY_STORIES,
  FLAWS,
  HAMPERED_STARTS,
  isAmong,
  LOADS,
  ORDERLY,
  READS,
  SHAPES,
  STORIES,
  SURGES,
  WRITES,
  type Call,
  type Event,
  type Level,
  type LoadPlan,
  type MapPlan,
  type Overlapping,
  type Plan,
  type Setting,
  type Step,
  type Style,
} from './plan.ts'
import { mapsOfScenes, scenesOf } from './scenes.ts'

/** Of twenty seeds in a row, one is played in turn and two are programs. */
function styleOf(seed: number): Style {
  if (seed % 20 === 0) return 'in-turn'
  return seed % 10 === 5 ? 'program' : 'overlapping'
}

const COLLECTING = new Set([7, 12, 17, 18])

export function drawPlan(seed: number, style: Style = styleOf(seed)): Plan {
  if (style === 'program') return { style, ...programOf(seed) }
  const dice = new Dice(seed)
  if (style === 'in-turn') return { style, seed, ...inTurn(dice) }
  if (COLLECTING.has(seed % 20)) return { style, seed, ...ofCollection(dice) }
  if (seed % 5 === 3) return { style, seed, ...underLoad(dice) }
  if (seed % 10 === 4) return { style, seed, ...ofStarts(dice) }
  if (seed % 20 === 9 || seed % 20 === 11) return { style, seed, ...ofDeploys(dice, seed % 20 === 9) }
  const drawn = seed % 10 === 2 || seed % 10 === 6 ? overZones(dice) : overlapping(dice)
  return {
    style,
    seed,
    ...drawn,
    setting: withSettingsOfStart(seed, drawn),
    steps: [...drawn.steps, ...setCallsOf(dice, drawn), ...everydayOf(dice, drawn.steps)].toSorted(
      (a, b) => a.atMs - b.atMs,
    ),
  }
}

function everydayOf(dice: Dice, steps: readonly Step[]): Step[] {
  const forMs = endOf(steps.filter((step) => 'at' in step)) + 3_000
  return EVERYDAY_STORIES.filter(() => dice.oneIn(2)).map((kind) => ({ kind, first: dice.below(9), forMs, atMs: 0 }))
}

/** A cluster with a short grace period lives through the scenes of scenes.ts, while its keys and maps come and go. */
function ofCollection(dice: Dice): Omit<Overlapping, 'seed'> {
  const { bytesPerMs: _, size: __, regionMs: ___, dnsLagMs: ____, ageMs: _____, ...drawn } = recommendedOf(dice)
  const setting: Setting = {
    ...drawn,
    pods: dice.one(4, 4, 4, 5),
    hasShortGrace: true,
    isTuned: true,
    ...(dice.oneIn(5) ? { hasIds: true } : { ageMs: 32_000 }),
  }
  const maps = mapsOfScenes(dice, setting)
  const { steps, forMs } = scenesOf(dice, { pods: setting.pods, maps })
  const stories = (
    ['cache', 'fences', 'drops', 'siblings', 'leases', 'journal', 'late retries', 'restore'] as const
  ).map((kind): Step => ({
    kind,
    first: dice.below(9),
    forMs,
    atMs: 0,
  }))
  const crashes = times(4, (): Step => {
    return { kind: 'crash', cue: dice.one('drop', 'drop', 'erasure'), at: 0, forMs: 300, atMs: dice.below(forMs) }
  })
  return { setting, maps, steps: [...steps, ...crashes, ...stories].toSorted((a, b) => a.atMs - b.atMs) }
}

/** Half of the runs on volumes are past the time of their first start. Half of those that can shrink to one pod have a minimum for that. */
function withSettingsOfStart(seed: number, { setting, steps }: Omit<Overlapping, 'seed'>): Setting {
  if (setting.storage !== 'volume' || setting.hasIds === true) return setting
  const dice = new Dice(seed + 1)
  const drops = steps.map((step) => (step.kind === 'absence' ? 1 : step.kind === 'scale' ? (step.drops ?? 0) : 0))
  const mayBeAlone = drops.reduce((left, count) => left - count, setting.pods) < 2
  return {
    ...setting,
    ...(dice.oneIn(2) && { isPastWindow: true }),
    ...(mayBeAlone && dice.oneIn(2) && { minProcesses: 1 }),
  }
}

function inTurn(dice: Dice): Omit<PlatformPlan, 'seed'> {
  const isSized = dice.oneIn(4)
  const count = (): number =>
    dice.oneIn(40) ? dice.one(8, 8, 12) : isSized ? dice.one(3, 3, 4, 5) : dice.one(1, 1, 2, 3, 3, 3, 4, 5, 6)
  const isLarge = dice.oneIn(12)
  const setting: Setting = {
    storage: dice.one('volume', 'volume', 'ephemeral', 'ephemeral', 'memory'),
    pods: isLarge ? dice.one(3, isSized ? 3 : 1) : count(),
    ...(isSized && { size: 3 }),
    ...(dice.oneIn(4) && { hasZones: true }),
    ...(!isSized && dice.oneIn(4) && { isOrdered: true }),
    ...(isLarge ? { isLarge } : dice.oneIn(4) && { isUnprobed: true }),
    ...(dice.oneIn(2) && { dnsLagMs: dice.one(500, 2_000, 5_000) }),
    ...(dice.oneIn(4) && { preStopMs: 3_000 }),
    ...(!isSized && !isLarge && dice.oneIn(12) && { isHidden: true }),
  }
  const events = times(1 + dice.below(3), () => {
    const at = dice.below(12)
    return dice.one<TurnEvent>(
      { kind: 'rollout' },
      { kind: 'rollout' },
      { kind: 'rollout', lateMs: dice.one(6_000, 20_000) },
      { kind: dice.one('bad release', 'bad release', 'wrong secret') },
      { kind: 'scale', pods: count() },
      { kind: 'scale', pods: count(), ...(!isLarge && { stallMs: 5_000 }) },
      { kind: dice.one('recreate', 'blue and green', 'lost zone') },
      { kind: dice.one('eviction', 'eviction', 'full disk'), at },
      { kind: dice.one('crash', 'lost pod'), at },
      { kind: dice.one('pause', 'cut'), at, forMs: dice.oneIn(8) ? 130_000 : dice.one(4_000, 15_000) },
    )
  })
  return { setting: { ...setting, ...(dice.oneIn(3) && { hasClient: true }) }, events }
}

function overlapping(dice: Dice): Omit<Overlapping, 'seed'> {
  const setting = dice.below(10) < 7 ? recommendedOf(dice) : settingOf(dice)
  const maps = Object.fromEntries(times(dice.one(2, 2, 3, 4), (at) => ['pqrs'.charAt(at), mapOf(dice, setting)]))
  const events = eventsOf(dice, setting)
  const calls = callsOf(dice, { setting, maps, events })
  // Connections break while a call is under way.
  const breaks = times(dice.one(0, 0, 0, 1, 2), () => ({
    ...eventOf(dice, dice.pick(BREAKS), setting),
    atMs: dice.pick(calls).atMs + 1 + dice.below(4),
  }))
  const steps = [...events, ...calls, ...breaks, ...streamOf(dice, maps, events), ...storiesOf(dice, events)]
  return { setting, maps, steps: steps.toSorted((a, b) => a.atMs - b.atMs) }
}

/** A fleet over three zones, whose maps have sets. One of four gets its zones only with a rollout. */
function overZones(dice: Dice): Omit<Overlapping, 'seed'> {
  const pods = dice.oneIn(15) ? 9 : dice.one(2, 3, 3, 4, 4, 5, 6, 6)
  const hasLateZones = dice.oneIn(4)
  const drawn: Setting = {
    storage: dice.one('volume', 'volume', 'volume', 'ephemeral'),
    pods,
    isTuned: true,
    ...(hasLateZones ? { hasLateZones } : { hasZones: true }),
    ...(!dice.oneIn(3) && { regionMs: dice.one(10, 40) }),
    ...(dice.oneIn(6) ? { size: Math.min(pods, 3) } : dice.oneIn(4) && { isOrdered: true }),
    ...(dice.oneIn(6) && { hasClient: true }),
  }
  // The holders of a fleet with spares can lack a zone, which is refused until a spare has named it (docs/guide/regions.md).
  const setting = { ...drawn, ...((drawn.size ?? pods) === pods && { opensEarly: true }) }
  const setOf = (): MapPlan => {
    const [n, set] = [dice.one(3, 6, 6, 9), dice.pick(Object.keys(ZONE_SETS))]
    // A fleet that has its `n` members refuses a zone that none of them names.
    const copies = hasLateZones ? Math.max(n, pods < 6 ? 6 : 12) : n
    return dice.oneIn(3)
      ? { mode: 'cp', n: copies, phase2: set }
      : { mode: 'ap', n: copies, write: set, ...dice.one({}, {}, { conflicts: 'lww' }) }
  }
  const usual = dice.one<MapPlan>({ mode: 'ap' }, { mode: 'ap', n: 6 }, { mode: 'cp' })
  const inEachZone = { mode: 'ap', level: { read: 'local-quorum', write: 'each-quorum' } } as const
  const maps = { p: setOf(), q: hasLateZones || dice.oneIn(2) ? usual : dice.one<MapPlan>(setOf(), inEachZone) }
  const later = times(dice.one(1, 1, 2), () => dice.one('rollout', 'scale', 'scale', 'stop', 'outage', 'cut', 'cut'))
  let atMs = 0
  const events = [...(hasLateZones ? ['rollout' as const] : []), ...later].map((kind): Timed => {
    const { flaw: _, ...event } = eventOf(dice, kind, setting)
    const isOfZone = kind === 'cut' && !dice.oneIn(3)
    atMs += 1_000 + dice.below(8_000)
    return {
      ...event,
      atMs,
      ...(isOfZone && { shape: 'zone', forMs: pods <= 6 && dice.oneIn(4) ? 135_000 : event.forMs }),
    }
  })
  const steps = [...events, ...callsOf(dice, { setting, maps, events }), ...streamOf(dice, maps, events)]
  return { setting, maps, steps }
}

/** A fleet on volumes whose processes find no cluster at their start, or two. At most one volume is replaced. */
function ofStarts(dice: Dice): Omit<Overlapping, 'seed'> {
  const hasStrays = dice.oneIn(4)
  const { ageMs: _, hasShortGrace: __, hasClient: ___, bytesPerMs: ____, ...drawn } = recommendedOf(dice)
  const setting: Setting = {
    ...drawn,
    ...(dice.oneIn(2) && { isPastWindow: true }),
    ...(!hasStrays &&
      dice.oneIn(2) && { start: { kind: dice.pick(HAMPERED_STARTS), forMs: dice.one(20_000, 80_000, 130_000) } }),
    ...(hasStrays && { strays: drawn.size ?? dice.one(1, 3, 3, 4), ageMs: 310_000 }),
  }
  const [at, atMs] = [dice.below(setting.pods), 2_000]
  const hiding = {
    kind: dice.one('partial DNS', 'partial DNS', 'firewall'),
    at,
    forMs: dice.one(20_000, 80_000),
    atMs,
  } as const
  const cold = {
    kind: 'cold restart',
    at,
    forMs: dice.one(0, 10_000, 10_000, 40_000),
    drops: dice.one(0, 1, 1, 1),
    atMs,
  } as const
  const strays = { kind: 'stray volumes', at: dice.below(2), forMs: 60_000, atMs } as const
  const events: Timed[] = hasStrays
    ? [
        { ...strays, ...(dice.oneIn(2) && { flaw: 'late network' }) },
        { kind: dice.one('stop', 'crash', 'rollout'), at, forMs: 3_000, atMs: dice.below(40_000) },
      ]
    : dice.one<Timed[]>([cold], [cold], [hiding, cold], [hiding, { kind: 'lost disk', at, forMs: 1_000, atMs: 3_000 }])
  const maps = { p: { mode: 'ap' }, q: { mode: 'cp' } } as const
  const first = Object.keys(maps).map((map): Step => ({
    kind: 'set',
    by: 0,
    map,
    keys: times(4, (key) => `${map}-first${key}`),
    atMs: 0,
  }))
  const steps = [...first, ...events, ...callsOf(dice, { setting, maps, events })]
  return { setting, maps, steps: steps.toSorted((a, b) => a.atMs - b.atMs) }
}

const DEPLOY_MS = 15_000
/** An expired value is freed within this time after a replica has got it. */
const FREEING_MS = 150_000

/** A fleet without volumes is deployed several times, so that actors pass to heirs. A fault can meet each deploy. */
function ofDeploys(dice: Dice, hasShortGrace: boolean): Omit<Overlapping, 'seed'> {
  const { bytesPerMs: _, hasShortGrace: __, ...drawn } = recommendedOf(dice)
  const setting: Setting = {
    ...drawn,
    storage: dice.one('ephemeral', 'ephemeral', 'memory'),
    isTuned: true,
    ...(hasShortGrace && { hasShortGrace }),
  }
  const deploys = times(dice.one(2, 3), (at): Timed[] => {
    const atMs = 3_000 + at * DEPLOY_MS
    const fault = eventOf(dice, dice.one('stop', 'stop', 'crash', 'outage', 'pause', 'cut', 'scale', 'reset'), setting)
    const { flaw: _flaw, ...flawless } = fault
    const faults = dice.oneIn(3) ? [] : [{ ...flawless, atMs: atMs + dice.below(DEPLOY_MS) }]
    return [{ kind: 'rollout', at: 0, forMs: 3_000, atMs }, ...faults]
  }).flat()
  // Some or all clocks run an hour ahead, for as long as it takes to free a value.
  const clocks = times(hasShortGrace ? 0 : dice.one(0, 1, setting.pods), (at): Timed => {
    return { kind: 'wrong clock', at, byMs: 3_600_000, forMs: FREEING_MS, atMs: endOf(deploys) + DEPLOY_MS }
  })
  const maps = { p: { mode: 'ap' }, q: { mode: 'ap', type: dice.one('set', 'map') } } as const
  const stories: Step[] = [
    { kind: 'tallies', first: dice.below(9), forMs: endOf(deploys) + DEPLOY_MS - 1_000, atMs: 0 },
    { kind: 'siblings', first: dice.below(9), forMs: endOf(deploys) + 2 * DEPLOY_MS, atMs: 0 },
    { kind: 'cache', first: 0, forMs: endOf(deploys) + 2 * DEPLOY_MS + FREEING_MS, atMs: 0 },
  ]
  const calls = [...callsOf(dice, { setting, maps, events: deploys }), ...streamOf(dice, maps, deploys)]
  return { setting, maps, steps: [...deploys, ...clocks, ...calls, ...stories].toSorted((a, b) => a.atMs - b.atMs) }
}

/** Each call writes or reads keys of its own at a set, or at a level above that of its map. Several keys have several lists. */
function setCallsOf(dice: Dice, { setting, maps, steps }: Omit<Overlapping, 'seed'>): Step[] {
  const names = Object.keys(maps).filter((name) => maps[name]?.mode === 'ap' && maps[name].type === undefined)
  const levels = [
    ...Object.keys(NAMED_SETS),
    ...(setting.hasZones === true ? [...Object.keys(ZONE_SETS), 'each-quorum'] : []),
    'all',
  ]
  const lastMs = Math.max(...steps.map(({ atMs }) => atMs))
  return times(names.length === 0 || setting.pods < 3 ? 0 : 3, (round): Step[] => {
    const [map, level, atMs] = [dice.pick(names), dice.pick(levels), round === 0 ? 100 : dice.below(lastMs + 1)]
    const keys = times(6, (at) => `${map}${7_000 + 10 * round + at}`)
    return [
      { kind: 'set', by: dice.below(60), map, keys, level, atMs },
      { kind: 'get', by: dice.below(60), map, keys, level: dice.pick(levels), atMs: atMs + dice.one(5, 30, 300) },
    ]
  }).flat()
}

const endOf = (events: readonly Timed[]): number => Math.max(...events.map(({ atMs, forMs }) => atMs + forMs))

const STREAM_CALLS = 240
const HOT_KEYS = 3
const REFILLED_KEYS = 4

/**
 * Calls on a few keys go on through all events, at the levels of their maps. Half of them come where an event begins or ends. Some
 * other keys are deleted before the first event, and filled again shortly before the longest one ends.
 */
function streamOf(dice: Dice, maps: Overlapping['maps'], events: readonly Timed[]): Step[] {
  const names = Object.keys(maps).filter((name) => maps[name]?.type === undefined)
  const edges = events.flatMap(({ atMs, forMs }) => [atMs, atMs + forMs])
  const hot = times(names.length === 0 ? 0 : STREAM_CALLS, (): Step => {
    const map = dice.pick(names)
    const read = dice.one('get', 'get', 'get', 'get', 'has', 'getMany', 'scan', dice.oneIn(4) ? 'watch' : 'get')
    const kind = dice.oneIn(2) ? read : dice.one('set', 'set', 'update', 'delete')
    const atMs = dice.oneIn(2) ? dice.below(endOf(events) + 1) : dice.pick(edges) + dice.below(2_000)
    return { kind, by: dice.below(60), map, keys: [`${map}-hot${dice.below(HOT_KEYS)}`], atMs }
  })
  const longest = events.reduce((one, other) => (other.forMs > one.forMs ? other : one))
  const refills = names.flatMap((map): Step[] => {
    const keys = times(REFILLED_KEYS, (at) => `${map}-refilled${at}`)
    const call = { by: dice.below(60), map, keys }
    return [
      { ...call, kind: 'set', atMs: 0 },
      { ...call, kind: 'delete', atMs: 600 },
      { ...call, kind: 'update', atMs: longest.atMs + Math.max(0, longest.forMs - 1_500) },
    ]
  })
  return [...hot, ...refills]
}

/** A run has at most one story of carts. It always has one if it is orderly, has only stalls, or cuts a single link. Two stories need a fault at the right moment, and so come more often. */
function storiesOf(dice: Dice, events: readonly Timed[]): Step[] {
  const isOrderly = events.every(({ kind }) => isAmong(ORDERLY, kind))
  const onlyStalls = events.every(({ kind }) => kind === 'pause')
  const cutsOneLink = events.some((event) => event.kind === 'cut' && event.shape === 'one link')
  const cart = isOrderly ? 'cart' : onlyStalls ? 'many carts' : dice.one('cart', 'weak cart', 'weak cart', 'many carts')
  const kinds = STORIES.filter((kind) => {
    if (kind.includes('cart')) return kind === cart && (isOrderly || onlyStalls || dice.oneIn(2) || cutsOneLink)
    return kind === 'transfers' || kind === 'alter after deletes' ? !dice.oneIn(4) : dice.oneIn(2)
  })
  return kinds.map((kind) => ({ kind, first: dice.below(9), forMs: endOf(events) + 3_000, atMs: 0 }))
}

/** A fleet of three or more, with volumes and probes. One of four has grown old enough for a pod to rest. */
function recommendedOf(dice: Dice): Setting {
  const { hasIds: _, isUnprobed: __, size, ageMs: ___, hasShortGrace: ____, ...drawn } = settingOf(dice)
  const pods = drawn.pods > 3 ? drawn.pods : dice.one(3, 3, 3, 3, 4)
  return {
    ...drawn,
    storage: 'volume',
    pods,
    ...(size !== undefined && { size: 3 }),
    ...(dice.oneIn(2) && { hasShortGrace: true }),
    ...(!dice.oneIn(3) && { keepsAddresses: true }),
    ...(pods === 4 && { ageMs: 32_000 }),
  }
}

/** The events of a run under load are short and destroy nothing, so the same site has to serve the same load afterwards. */
function underLoad(dice: Dice): Omit<Overlapping, 'seed'> {
  const setting: Setting = {
    storage: 'volume',
    pods: dice.one(2, 3, 3, 3, 3, 3, 3, 4, 5),
    ...(dice.oneIn(2) && { hasIds: true }),
    ...(dice.oneIn(2) && { hasZones: true, regionMs: dice.one(10, 40, 75, 150) }),
    ...(dice.oneIn(4) && { hasClient: true }),
  }
  const load = loadOf(dice, setting)
  const kinds = [...BREAKS, 'surge', 'slow moment', 'pause', 'stalled disk', 'cut'] as const
  const events = times(dice.one(1, 1, 2, 3), (at): Timed => {
    const kind = load.bytes !== undefined && dice.oneIn(2) ? dice.one(...SURGES, 'narrow moment') : dice.pick(kinds)
    const event = eventOf(dice, kind, setting)
    return { ...event, forMs: event.forMs && dice.one(1_000, 3_000, 3_000, 6_000), atMs: 200 + at * dice.below(1_500) }
  })
  const maps = { p: mapOf(dice, setting) }
  const steps = [...events, ...callsOf(dice, { setting, maps, events: events.slice(0, 1) })]
  const isFlooded = load.kind === 'steady writes' && load.map.mode === 'ap' && dice.oneIn(2)
  return {
    setting,
    maps,
    load: { ...load, ...(isFlooded && { isFlooded }) },
    steps: steps.toSorted((a, b) => a.atMs - b.atMs),
  }
}

function loadOf(dice: Dice, { regionMs = 0 }: Setting): LoadPlan {
  const kind = dice.one(...LOADS, 'steady writes')
  const map = dice.one<MapPlan>(
    { mode: 'ap' },
    { mode: 'ap' },
    { mode: 'ap', ...dice.one({ conflicts: 'lww' }, { sloppy: true }) },
    { mode: 'cp' },
    { mode: 'cp', leader: true },
  )
  const crowd = dice.one(5, 20, 20, 40)
  // A last-writer-wins map refuses strict updates.
  const updated: MapPlan = map.conflicts === 'lww' ? { mode: 'ap' } : map
  if (kind === 'crowded key' || kind === 'crowded lock')
    return { kind, map: updated, crowd, everyMs: 200 + 8 * regionMs }
  const [bytesPerMs, bytes] = dice.one([125, 5_000], [250, 20_000], [625, 30_000], [1_250, 60_000])
  return { kind, map, crowd, by: dice.below(6), bytes, bytesPerMs, everyMs: (dice.one(2, 2, 4) * bytes) / bytesPerMs }
}

/** The cost of a run grows with the square of its processes, so large fleets are rare. */
function settingOf(dice: Dice): Setting {
  const pods = dice.oneIn(60) ? dice.one(6, 6, 7, 8, 9) : dice.one(1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 3, 3, 3, 3, 3, 4, 4, 5)
  const hasIds = dice.oneIn(5)
  return {
    storage: hasIds ? 'volume' : dice.one('volume', 'volume', 'volume', 'volume', 'ephemeral', 'ephemeral', 'memory'),
    pods,
    ...(hasIds ? { hasIds } : dice.oneIn(4) && { size: Math.min(pods, dice.one(1, 2, 3, 3, 3, 5)) }),
    ...(dice.oneIn(3) && { hasZones: true, ...(dice.oneIn(2) && { regionMs: dice.one(10, 40, 120) }) }),
    ...(dice.oneIn(2) && { detourMs: dice.one(10, 25) }),
    ...(dice.oneIn(8) && { bytesPerMs: dice.one(200, 2_000) }),
    ...(dice.oneIn(4) && { isUnprobed: true }),
    ...(!hasIds && dice.oneIn(4) && { dnsLagMs: dice.one(500, 2_000, 5_000) }),
    ...(dice.oneIn(8) && { preStopMs: 3_000 }),
    ...(dice.oneIn(6) && { hasClient: true }),
    ...(dice.oneIn(5) && { hasShortGrace: true }),
    ...(!dice.oneIn(5) && { isTuned: true }),
    ...(!hasIds && dice.oneIn(pods === 2 ? 2 : 20) && { ageMs: 32_000 }),
  }
}

function levelOf(dice: Dice, { hasZones }: Setting): string {
  if (hasZones === true && dice.oneIn(2)) return dice.one('local-one', 'local-quorum', 'local-quorum', 'each-quorum')
  return dice.one('one', 'one', 'one', 'one', 'two', 'quorum', 'all')
}

function mapOf(dice: Dice, setting: Setting): MapPlan {
  const holders = setting.size ?? setting.pods
  const n = dice.oneIn(2) ? 3 : 1 + dice.below(Math.min(5, holders + 1))
  if (dice.oneIn(3)) return { mode: 'cp', ...dice.one({}, {}, {}, { n }, { leader: true }, { leader: true }) }
  const numbers = { n, r: 1 + dice.below(n), w: 1 + dice.below(n) }
  const named = { read: levelOf(dice, setting), write: levelOf(dice, setting) }
  const expression = {
    write: holders < 3 ? 'all of (a)' : dice.one('2 of (a, b, c)', 'a and (b or c)', 'a and b or c'),
  }
  return {
    mode: 'ap',
    ...(dice.oneIn(2) && dice.one<object>({ n }, numbers, numbers, numbers, named, named, expression)),
    ...dice.one({}, {}, { conflicts: 'lww' }, { type: dice.one('counter', 'set', 'map') }),
    ...(dice.oneIn(5) && { sloppy: true }),
    ...(dice.oneIn(4) && { level: handleLevelOf(levelOf(dice, setting), named.write, numbers) }),
  }
}

/** One level for all calls, one for each side, or one for a single side. The numbers choose, so that no further die is cast. */
function handleLevelOf(
  read: string,
  write: string,
  { r, w }: Readonly<Record<'r' | 'w', number>>,
): MapPlan['level'] & {} {
  if (r === w) return read
  return r < w ? { read, write } : w === 1 ? { write } : { read }
}

type Timed = Event & Step

/** Long enough for the fleet to leave a resting member out, and to collect tombstones after a short grace period. */
const ABSENCE_MS = 145_000

/** A fleet gives a silent member up after two minutes, and the long events outlast that. */
function durationOf(dice: Dice, kind: Event['kind'], { pods, isTuned }: Setting): number {
  if (isAmong([...BREAKS, 'surge'], kind)) return 0
  if (kind === 'absence') return ABSENCE_MS
  if (kind === 'cut' && pods <= 3 && dice.oneIn(1_000)) return 3_700_000
  if (isAmong(['cut', 'outage', 'pause'], kind) && dice.oneIn(pods > 3 ? 60 : kind === 'outage' ? 4 : 20))
    return 135_000
  if (kind !== 'cut')
    return isTuned === true ? dice.one(500, 2_000, 5_000, 10_000) : dice.one(500, 3_000, 15_000, 25_000)
  if (isTuned === true) return pods === 2 ? dice.one(3_000, 30_000, 30_000) : dice.one(3_000, 12_000, 16_000)
  return dice.one(3_000, 15_000, 25_000, pods <= 2 ? 100_000 : 30_000)
}

function eventOf(dice: Dice, kind: Event['kind'], setting: Setting): Event {
  const event = { kind, at: dice.below(setting.pods + 1), forMs: durationOf(dice, kind, setting) }
  if (kind === 'cut')
    return { ...event, shape: dice.one('pod', 'halves', 'one link', dice.pick(SHAPES), dice.pick(SHAPES)) }
  if (isAmong(BREAKS, kind)) return { ...event, shape: dice.one('pod', 'zone', 'one link') }
  if (kind === 'wrong clock') return { ...event, byMs: dice.one(-3_600_000, -30_000, -2_000, 2_000, 30_000) }
  if (kind === 'slow moment' || kind === 'all snapshots') return { ...event, byMs: dice.one(0, 300, 2_000) }
  if (kind === 'rollout') return { ...event, ...(dice.oneIn(2) && { flaw: dice.pick(FLAWS) }) }
  if (kind !== 'scale') return event
  const swap = setting.hasIds === true ? Math.min(3, setting.pods) : 0
  const [adds, drops] = dice.one([1, 0], [2, 0], [2, swap], [swap || 1, swap], [0, 1], [0, 2])
  return { ...event, adds, drops, ...(adds > 0 && dice.oneIn(2) && { flaw: dice.pick(FLAWS.slice(0, 3)) }) }
}

/** A wave takes all pods down, one after the other, and each returns in its own time. */
function waveOf(dice: Dice, { pods }: Setting, atMs: number): Timed[] {
  const [gapMs, isOrderly] = [dice.one(0, 1_000, 3_000, 3_000), dice.oneIn(2)]
  // The machines of the others fail while the first pod restarts, and it meets only the last of them.
  if (pods > 3 && !isOrderly && gapMs > 0 && !dice.oneIn(3)) {
    const failure = (at: number): Timed => ({
      kind: 'outage',
      at,
      forMs: 20_000,
      atMs: atMs + gapMs + (at === 1 ? 5_000 : 0),
    })
    return [{ kind: 'stop', at: 0, forMs: gapMs, atMs }, ...times(pods - 1, (at) => failure(at + 1))]
  }
  return times(pods, (at) => ({
    kind: isOrderly ? 'stop' : dice.one('stop', 'outage'),
    at,
    forMs: isOrderly ? (pods - at) * gapMs + 5_000 : dice.one(2_000, 7_000, 16_000, 16_000),
    atMs: atMs + at * gapMs,
  }))
}

/** Processes stall one after the other, as in long garbage collections. */
function stallsOf(dice: Dice, { pods }: Setting): Timed[] {
  let atMs = 0
  return times(dice.one(1, 2, 3), () => {
    const stall = { kind: 'pause', at: dice.below(pods), forMs: 2_000 + dice.below(3_000) } as const
    atMs += dice.one(200, 1_000, 3_000) + stall.forMs
    return { ...stall, atMs: atMs - stall.forMs }
  })
}

/** One run of ten has only stalls, and one of five has only what a platform does every day. */
function eventsOf(dice: Dice, setting: Setting): Timed[] {
  if (dice.oneIn(10)) return stallsOf(dice, setting)
  const isOrderly = dice.oneIn(5)
  const short = EVENTS.filter((kind) => kind !== 'absence')
  const kinds = times(dice.one(2, 3, 4), () =>
    isOrderly
      ? dice.one('rollout', 'scale', 'stop')
      : dice.one(...short, 'cut', 'cut', 'cut', 'cut', 'outage', 'scale', 'rollout', 'wave', 'wave'),
  )
  const isLong = setting.pods === 4 && setting.hasShortGrace === true && dice.oneIn(2)
  const events: Timed[] = isLong ? [{ ...eventOf(dice, 'absence', setting), atMs: 1_000 }] : []
  let atMs = isLong && dice.oneIn(2) ? ABSENCE_MS : 1_000
  for (let left = dice.one(1, 2, 2, 3, 3, 4, 6); left > 0; left--) {
    const kind = kinds[left % kinds.length] as (typeof kinds)[number]
    events.push(...(kind === 'wave' ? waveOf(dice, setting, atMs) : [{ ...eventOf(dice, kind, setting), atMs }]))
    atMs = (events.at(-1) as Timed).atMs + dice.below(dice.one(300, 3_000, 5_000))
    // Trouble has consequences: pods that are not ready get company, and not every volume survives a shutdown.
    if (kind === 'cut' && events.every(({ adds }) => adds === undefined) && dice.oneIn(2))
      events.push({ kind: 'scale', at: 0, forMs: 3_000, adds: setting.pods === 2 ? 2 : dice.one(1, 1, 2), atMs })
    if (kind === 'wave' && dice.oneIn(3))
      events.push({ ...eventOf(dice, 'lost disk', setting), ...(dice.oneIn(2) && { at: setting.pods - 1 }), atMs })
  }
  return isOrderly ? events.map(({ flaw: _flaw, ...event }) => event) : events
}

function fits(kind: Call['kind'], { mode, type, leader }: MapPlan): boolean {
  if (type !== undefined) return isAmong(['set', 'delete', 'get'], kind)
  if (kind === 'transact') return leader === true
  return mode === 'cp' || (kind !== 'setIfAbsent' && kind !== 'getAndDelete')
}

/** Calls come in rounds, in which several processes call at about the same time: as an event begins, within it, and around its end. */
function callsOf(
  dice: Dice,
  { setting, maps, events }: Pick<Overlapping, 'setting' | 'maps'> & { readonly events: readonly Timed[] },
): Step[] {
  const kinds = [
    'set',
    'set',
    'get',
    ...[...WRITES, ...DELETES, 'delete' as const, ...READS].filter(() => dice.oneIn(2)),
  ] as const
  const [hasLocks, hasLevels, hasBusyKey, hasBursts, hasLarge] = [0.5, 0.7, 0.6, 0.2, 0.15].map((share) =>
    dice.chance(share),
  )
  const used: string[] = []
  const fresh = (map: string): string => used[used.push(`${map}${String(used.length).padStart(4, '0')}`) - 1] as string
  const callOf = (map: string, by: number): Call => {
    const options = maps[map] as MapPlan
    const kind = dice.pick(kinds.filter((one) => fits(one, options)))
    const isWrite = isAmong(WRITES, kind)
    const keyOf = (): string => {
      if (isWrite && options.type === 'counter') return fresh(map)
      if (hasBusyKey && dice.oneIn(options.mode === 'cp' ? 2 : 5)) return `${map}-busy`
      return isWrite && !dice.oneIn(5) ? fresh(map) : dice.pick(used.filter((key) => key.startsWith(map)))
    }
    const keys = [...new Set(times(hasBursts && dice.oneIn(12) ? 20 : kind.endsWith('Many') ? 3 : 1, keyOf))]
    const level: Level = options.sloppy && kind === 'set' && dice.oneIn(2) ? 'any' : levelOf(dice, setting)
    const namesLevel =
      hasLevels && options.mode === 'ap' && !isAmong(['watch', 'bounded get', 'clear'], kind) && !dice.oneIn(3)
    return {
      kind,
      by,
      map,
      keys,
      ...(namesLevel && { level }),
      ...(hasLarge && isWrite && dice.oneIn(10) && { bytes: 60_000 }),
    }
  }
  // All processes write at once: to one key, or to keys of their own at the level that a partition still serves.
  const rivalOf = (map: string, by: number): Call =>
    maps[map]?.mode === 'cp' || (isDefaultMap(maps[map] as MapPlan) && by % 2 === 1)
      ? { kind: 'update', by, map, keys: [`${map}-busy`] }
      : { kind: 'set', by, map, keys: [fresh(map)], level: 'one' }
  const names = Object.keys(maps)
  const steps = names.map((map): Step => ({ kind: 'set', by: 0, map, keys: times(8, () => fresh(map)), atMs: 0 }))
  const rounds = events.flatMap(({ atMs, forMs }) =>
    [dice.below(200) - 100, dice.below(forMs || 1), 0.9 * forMs, forMs + dice.below(2_000)].map(
      (afterMs) => atMs + afterMs,
    ),
  )
  for (const roundMs of rounds.filter(() => dice.chance(9 / rounds.length)).toSorted((a, b) => a - b)) {
    const [first, spreadMs] = [dice.below(9), dice.one(3, 300)]
    for (const map of [dice.pick(names), hasLocks && dice.oneIn(2) ? undefined : dice.pick(names)]) {
      const make = dice.oneIn(3) ? rivalOf : callOf
      for (let by = first; by <= first + Math.min(3, setting.pods); by++) {
        const call = map === undefined ? ({ kind: 'lock', by, forMs: dice.one(5, 500) } as const) : make(map, by)
        steps.push({ ...call, atMs: roundMs + dice.below(spreadMs) })
      }
    }
  }
  return steps
}
