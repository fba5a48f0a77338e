/**
 * The rows of the table of rates: which call stands against which, and the goal for the ratio.
 */
import type { CallName } from './calls.ts'
import type { Caller } from './counts.ts'
import type { Storage, StoreName } from './stores.ts'

/** One call on one store. */
export interface Contender {
  readonly store: StoreName
  readonly call: CallName
  /** Whether it runs the build that `--against` names. */
  readonly isOtherBuild?: true
}

export interface Comparison {
  /** Its name for `--rows`. */
  readonly id: string
  readonly title: string
  readonly storage: Storage
  readonly inFlight: number
  readonly ours: Contender
  readonly theirs: Contender & { readonly title: string }
  /** The least ratio for each caller that has a goal. */
  readonly goals: Partial<Record<Caller, number>>
  /** In place of `goals`: the highest ratio of processor time. */
  readonly costMax?: number | undefined
  readonly callers: readonly Caller[]
  /** Whether it runs only when `--rows` names it. */
  readonly isOptional: boolean
}

const TITLES: Partial<Record<CallName, string>> = {
  'set-new': 'set of a new key',
  'set-ttl': 'set with ttlMs',
  'set-large': 'set of 100 kB',
  'set-cold': 'set beyond the cache',
  fill: 'setMany of 500 new keys',
  entries: 'entries of 20,480 keys',
  'lww-set': 'set with lww',
  add: 'add to a counter',
  'get-one': 'get at one',
  'get-bounded': 'get with maxStaleMs: 1000',
  'get-many': 'getMany of 100',
  'set-many': 'setMany of 100',
  'cp-set': 'CP set',
  'cp-get': 'CP get',
  'cp-update': 'CP update',
  'leader-set': 'CP set with a leader',
  lock: 'withLock',
}

const redis = (call: CallName, title: string) => ({ store: 'Redis', call, title: `Redis ${title}` }) as const
const etcd = (call: CallName, title: string) => ({ store: 'etcd', call, title: `etcd ${title}` }) as const
const level = (call: CallName, title: string) =>
  ({ store: 'classic-level', call, title: `classic-level ${title}` }) as const
const SET = redis('set', 'SET + WAIT')
const SET_NEW = redis('set-new', 'SET + WAIT')
const SET_ALONE = redis('set-unreplicated', 'SET without WAIT')
const GET = redis('get', 'GET')
const PUT = etcd('cp-set', 'Put')

const goals = (client: number, embedded = client) => ({ goals: { client, embedded } })
const embedded = (goal: number) => ({ goals: { embedded: goal }, callers: ['embedded'] }) as const
const OPTIONAL = { isOptional: true } as const

function row(
  [call, inFlight, storage]: readonly [CallName, number, Storage],
  theirs: Comparison['theirs'],
  more: Partial<Comparison> = {},
): Comparison {
  const title = `${TITLES[call] ?? call}, ${inFlight} in flight, ${storage}`
  const usual = { goals: {}, callers: ['client', 'embedded'], isOptional: false } as const
  return {
    id: `${call}-${inFlight}`,
    title,
    storage,
    inFlight,
    ours: { store: 'quorate', call },
    theirs,
    ...usual,
    ...more,
  }
}

/** A call of `open()` with its defaults. */
function opened(
  [store, call, inFlight]: readonly ['fleet' | 'lone', CallName, number],
  theirs: Comparison['theirs'],
  costMax?: number,
): Comparison {
  const title = `open() ${store === 'fleet' ? 'in a fleet' : 'alone'}: ${TITLES[call] ?? call}, ${inFlight} in flight`
  const id = `${store}-${call}-${inFlight}`
  return row([call, inFlight, 'disk'], theirs, { id, title, ours: { store, call }, callers: ['embedded'], costMax })
}

function toFloor(call: CallName, inFlight: number, costMax: number): Comparison {
  const floor = { store: 'floor', call, title: 'the floor' } as const
  return row([call, inFlight, 'memory'], floor, { id: `floor-${call}-${inFlight}`, callers: ['embedded'], costMax })
}

/** Names that `--rows` took in earlier releases, and the rows that measure the same today. */
export const FORMER_ROWS: ReadonlyMap<string, string> = new Map([
  ['encrypted-set-512', 'fleet-set-64'],
  ['encrypted-get-512', 'fleet-get-64'],
  ['set-new-16', 'fleet-set-new-64'],
])

export const COMPARISONS: readonly Comparison[] = [
  opened(['fleet', 'set', 1], SET, 1.4),
  opened(['fleet', 'set', 64], SET, 1),
  opened(['fleet', 'set-ttl', 64], { store: 'fleet', call: 'set', title: 'set without it' }, 1.1),
  opened(['fleet', 'set-new', 64], SET_NEW, 1.5),
  opened(['fleet', 'get', 1], GET, 1.8),
  opened(['fleet', 'get', 64], GET),
  opened(['lone', 'set', 1], level('set', 'put'), 1.5),
  opened(['lone', 'fill', 2], level('fill', 'batch'), 1.5),
  opened(['lone', 'entries', 1], level('entries', 'iterator'), 3),
  { ...opened(['fleet', 'set-large', 4], { store: 'fleet', call: 'set', title: 'set of 128 bytes' }), ...OPTIONAL },
  { ...opened(['lone', 'set-cold', 256], { store: 'lone', call: 'set', title: 'set of a cached key' }), ...OPTIONAL },
  toFloor('set', 1, 1.4),
  toFloor('set', 512, 1.8),
  toFloor('get', 512, 1.6),
  toFloor('set-many', 1, 1.8),
  toFloor('get-many', 1, 1.5),
  row(['set', 1, 'memory'], SET, goals(0.8, 1.3)),
  row(['set', 1, 'memory'], SET_ALONE, { id: 'set-no-wait-1', ...OPTIONAL }),
  row(['set', 512, 'memory'], SET, goals(1.2)),
  row(['set', 512, 'memory'], SET_ALONE, { id: 'set-no-wait-512', ...OPTIONAL }),
  row(['set-new', 512, 'memory'], SET_NEW, OPTIONAL),
  row(['lww-set', 1, 'memory'], SET, OPTIONAL),
  row(['lww-set', 512, 'memory'], SET, OPTIONAL),
  row(['update', 512, 'memory'], redis('update', 'GET, script + WAIT'), goals(1.2)),
  row(['add', 512, 'memory'], redis('add', 'INCRBY + WAIT'), goals(1)),
  row(['get', 1, 'memory'], GET, OPTIONAL),
  row(['get', 512, 'memory'], GET, goals(1.5)),
  row(['get-bounded', 512, 'memory'], GET, goals(4)),
  row(['get-one', 1, 'memory'], GET, embedded(25)),
  row(['get-one', 512, 'memory'], GET, embedded(4)),
  row(['get-many', 1, 'memory'], redis('get-many', 'MGET'), OPTIONAL),
  row(['set-many', 1, 'memory'], redis('set-many', 'MSET + WAIT'), OPTIONAL),
  row(['cp-set', 1, 'disk'], PUT, goals(1.7)),
  row(['cp-set', 512, 'disk'], PUT, goals(5)),
  row(['cp-get', 512, 'disk'], etcd('cp-get', 'Range'), OPTIONAL),
  row(['cp-update', 16, 'disk'], etcd('cp-update', 'Range, Txn'), OPTIONAL),
  row(['leader-set', 512, 'disk'], PUT, OPTIONAL),
  row(['lock', 1, 'disk'], etcd('lock', 'Txn, DeleteRange'), OPTIONAL),
]

/** Each call once, against the same call of another build, without goals. */
export function againstOtherBuild(comparisons: readonly Comparison[]): Comparison[] {
  return comparisons
    .filter(({ title }, at) => comparisons.findLastIndex((one) => one.title === title) === at)
    .map((one) => ({
      ...one,
      theirs: { ...one.ours, isOtherBuild: true, title: 'other build' },
      goals: {},
      costMax: undefined,
    }))
}
