/** The kinds that the search draws, and the table of how often two of them met. */
import {
  BREAKS,
  CUES,
  DELETES,
  EVENTS,
  FLAWS,
  LOADS,
  READS,
  SHAPES,
  STARTS,
  EVERYDAY_STORIES,
  LONG_STORIES,
  STORIES,
  SURGES,
  WRITES,
  type Call,
  type MapPlan,
  type Overlapping,
  type Setting,
  type Step,
} from './plan.ts'

/** A step that has happened. */
export interface Span {
  readonly kinds: readonly string[]
  readonly fromMs: number
  readonly toMs: number
}

type Tests<Subject> = Readonly<Record<string, (subject: Subject) => unknown>>

/** Whether this is the deployment that the manual recommends: a fleet of three or more, with volumes and probes. */
function isRecommended({ pods, hasIds, storage, isUnprobed }: Setting): boolean {
  return pods >= 3 && hasIds !== true && storage === 'volume' && isUnprobed !== true
}

const DEPLOYMENTS: Tests<Setting> = {
  alone: ({ pods }) => pods === 1,
  '2 pods': ({ pods }) => pods === 2,
  '3 pods': ({ pods }) => pods === 3,
  '4 to 9 pods': ({ pods }) => pods > 3,
  'fixed ids': ({ hasIds }) => hasIds,
  fleet: ({ hasIds, size }) => hasIds !== true && size === undefined,
  recommended: isRecommended,
  'fleet with size': ({ size }) => size,
  volumes: ({ storage }) => storage === 'volume',
  'ephemeral disks': ({ storage }) => storage === 'ephemeral',
  memory: ({ storage }) => storage === 'memory',
  zones: ({ hasZones }) => hasZones,
  regions: ({ regionMs }) => regionMs,
  'late zones': ({ hasLateZones }) => hasLateZones,
  detour: ({ detourMs }) => detourMs,
  bandwidth: ({ bytesPerMs }) => bytesPerMs,
  'kept addresses': ({ keepsAddresses }) => keepsAddresses,
  'late DNS': ({ dnsLagMs }) => dnsLagMs,
  'past the first start': ({ isPastWindow }) => isPastWindow,
  'hampered start': ({ start }) => start !== undefined,
  client: ({ hasClient }) => hasClient,
  'default timings': ({ isTuned }) => isTuned !== true,
  'short grace': ({ hasShortGrace }) => hasShortGrace,
}

const MAPS: Tests<MapPlan> = {
  'n, r, w': ({ n }) => n,
  'level of map': ({ read }) => read,
  expression: ({ read, write }) => read === undefined && write,
  'set of zones': ({ write, phase2 = write }) => phase2?.includes('@'),
  'level of handle': ({ level }) => typeof level !== 'object' && level,
  'two levels of handle': ({ level }) => typeof level === 'object',
  sloppy: ({ sloppy }) => sloppy,
  lww: ({ conflicts }) => conflicts,
  type: ({ type }) => type,
  CP: ({ mode }) => mode === 'cp',
  leader: ({ leader }) => leader,
}

const CALLS: Tests<Call> = {
  'level of call': ({ level }) => level,
  'set of call': ({ level }) => String(level).includes(' '),
  'busy key': ({ keys }) => keys.some((key) => key.endsWith('busy')),
  'hot key': ({ keys }) => keys.some((key) => key.includes('hot')),
  burst: ({ keys }) => keys.length > 8,
  'large value': ({ bytes }) => bytes,
}

export const KINDS = [
  ...[DEPLOYMENTS, MAPS, CALLS].flatMap((tests) => Object.keys(tests)),
  ...WRITES,
  ...DELETES,
  ...READS,
  'lock',
  ...STORIES,
  ...EVERYDAY_STORIES,
  ...LONG_STORIES,
  ...LOADS,
  ...EVENTS,
  ...BREAKS,
  ...STARTS,
  ...SURGES,
  ...SHAPES.map((shape) => `cut: ${shape}`),
  ...CUES.map((cue) => `cue: ${cue}`),
  ...FLAWS,
  'over 2 minutes',
]

/** Steps that are this close meet. */
const NEAR_MS = 300

const passed = <Subject>(tests: Tests<Subject>, subject: Subject): string[] =>
  Object.keys(tests).filter((name) => Boolean(tests[name]?.(subject)))

export function kindsOf(step: Step, { maps, setting, load }: Overlapping): readonly string[] {
  const kinds = [step.kind, ...passed(DEPLOYMENTS, setting), ...(load === undefined ? [] : [load.kind])]
  if ('map' in step) return [...kinds, ...passed(MAPS, maps[step.map] as MapPlan), ...passed(CALLS, step)]
  if (step.kind === 'lock' || 'first' in step) return kinds
  const more = [
    step.flaw,
    step.cue && `cue: ${step.cue}`,
    step.kind === 'cut' ? `cut: ${step.shape}` : undefined,
    step.forMs > 120_000 ? 'over 2 minutes' : undefined,
  ]
  return [...kinds, ...more.filter((kind) => kind !== undefined)]
}

const pairOf = (row: string, column: string): string => `${row} + ${column}`

/** The pairs of kinds that were in effect at the same time. */
export function pairsIn(spans: readonly Span[]): readonly string[] {
  const met = new Map(KINDS.map((kind) => [kind, new Set<string>()]))
  for (const span of spans) {
    const near = spans.filter(({ fromMs, toMs }) => fromMs <= span.toMs + NEAR_MS && span.fromMs <= toMs + NEAR_MS)
    for (const other of new Set(near.flatMap(({ kinds }) => kinds)))
      for (const kind of span.kinds) met.get(kind)?.add(other)
  }
  return KINDS.flatMap((row, at) =>
    KINDS.slice(0, at + 1)
      .filter((column) => met.get(row)?.has(column))
      .map((column) => pairOf(row, column)),
  )
}

/** One character for each pair, so that the table fits a terminal. */
export function tableOf(runs: Readonly<Record<string, number>>): string {
  const cellOf = (count = 0): string => (count === 0 ? '.' : count < 10 ? String(count) : count < 100 ? 'x' : '#')
  const rows = KINDS.map((row, at) => {
    const cells = KINDS.slice(0, at).map((column) => cellOf(runs[pairOf(row, column)]))
    return `${String(runs[pairOf(row, row)] ?? 0).padStart(6)}  ${cells.join('')}\\ ${row}`
  })
  return [
    'Overlapping runs with each kind, and in which two kinds met: . never, 1 to 9, x from 10, # from 100.',
    'A name labels the row to its left and the column below its backslash.',
    ...rows,
  ].join('\n')
}
