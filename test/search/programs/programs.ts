/** Programs over the public API: calls of several processes at once, and what happens to the cluster between them. */
import type { AlterOptions } from '../../../src/index.ts'
import type { MachineName, ReplicaId } from './fleet.ts'

export const MAPS = {
  plain: {},
  registers: { mode: 'cp' },
  led: { mode: 'cp', leader: true },
  latest: { conflicts: 'lww' },
  sloppy: { sloppy: true },
} as const

export type MapName = keyof typeof MAPS

/** The way of a call to the map: its method, its bulk call, or an adapter. */
export type Way = 'map' | 'many' | 'keyv' | 'unstorage'

/** calls.ts says what each one does. */
export const FEATURES = [
  'count',
  'tag',
  'tag-many',
  'transfer',
  'lock',
  'try-lock',
  'hit',
  'job',
  'merge',
  'session',
  'note',
  'drop',
  'alter',
  'restore',
] as const

export type Feature = (typeof FEATURES)[number]

/** A call that uses nothing of an earlier one, except the handles of its process. */
export type PlainCall =
  | { readonly kind: 'get' | 'set' | 'delete'; readonly map: MapName; readonly way: Way }
  /** `slow-update` has a function that takes 15 ms. `set-brief` writes a value that expires, under a key of its own. */
  | { readonly kind: 'update' | 'slow-update' | 'set-brief' | 'scan' | 'clear'; readonly map: MapName }
  | { readonly kind: 'take' | 'set-new'; readonly map: RegistersName }
  | { readonly kind: 'bounded-get'; readonly map: MapName; readonly maxStaleMs: number }
  | { readonly kind: Feature }

/** How a write can get an operation: from `operation(key)`, from the error of a timeout of 8 ms, or from any other error. */
export type Attempt = 'named' | 'hasty' | 'usual'

/** The options of a process's handles: which of the registered ones they name, and those that are not registered. */
export interface HandleOptions {
  readonly names: 'all' | 'mode' | 'none'
  readonly ttlMs?: number
  readonly timeoutMs?: number
}

export type CartsName = 'carts' | 'stamps'
export type RegistersName = 'registers' | 'led'

/** A call that leaves something for later, or uses what the step `of` has left. late-calls.ts says what each one does. */
export type LateCall =
  | { readonly kind: 'pay'; readonly digit: number; readonly attempt: Attempt }
  | { readonly kind: 'put' | 'erase'; readonly in: CartsName; readonly attempt: Attempt; readonly of?: string }
  | { readonly kind: 'read'; readonly in: CartsName }
  | { readonly kind: 'append'; readonly in: RegistersName; readonly attempt: Attempt }
  | { readonly kind: 'look'; readonly in: RegistersName }
  | { readonly kind: 'swap'; readonly in: RegistersName; readonly of: string }
  /** With `cut-off`, its process is isolated between the two phases of the write. */
  | { readonly kind: 'claim'; readonly attempt: 'hasty' | 'cut-off' }
  | { readonly kind: 'check'; readonly of: string }
  | { readonly kind: 'balance' | 'push' | 'list' | 'visit' | 'own-put' | 'own-delete' | 'own-get' }

export type Call = PlainCall | LateCall

/** What a process does beside calls. */
export type Chore =
  /** Repeats the write of that step with its operation, whether it has failed or not. */
  | { readonly kind: 'retry'; readonly of: string }
  | { readonly kind: 'reopen'; readonly options: HandleOptions }
  /** Takes over a watcher from its last cursor, for a moment. */
  | { readonly kind: 'resume'; readonly map: MapName }

export type Fault =
  | { readonly kind: 'slow'; readonly from: MachineName; readonly to: MachineName; readonly delayMs: number }
  | { readonly kind: 'skew'; readonly machine: MachineName; readonly aheadMs: number }
  | { readonly kind: 'cut'; readonly from: MachineName; readonly to: MachineName }
  | { readonly kind: 'isolate' | 'pause' | 'crash' | 'drain' | 'wipe'; readonly replica: ReplicaId }
  | { readonly kind: 'heal' }

/** What an operator does. None of it is a fault: every call finds all replicas reachable. */
export type Change =
  /** New members are started, and removed ones join again as spares. */
  | { readonly kind: 'members'; readonly ids: readonly ReplicaId[]; readonly isAwaited: boolean }
  | { readonly kind: 'alter'; readonly keyspace: string; readonly options: AlterOptions; readonly isAwaited: boolean }
  /** While no call is under way. */
  | { readonly kind: 'restart'; readonly ids: readonly ReplicaId[] }
  /** All replicas keep their data in memory and restart, under a client that stays. */
  | { readonly kind: 'start-over' }
  | { readonly kind: 'rest'; readonly forMs: number }

export type Action =
  | { readonly by: MachineName; readonly call: Call }
  | { readonly by: MachineName; readonly chore: Chore }
  | { readonly fault: Fault }
  | { readonly change: Change }

/** A call does not wait for the ones before it. `name` is unique: a `set` writes it, and an update appends it. */
export type Step = { readonly name: string; readonly afterMs: number } & Action

export interface Setting {
  /** With `delays`, slow links and wrong clocks, every process still reaches every replica all the time. */
  readonly faults: 'none' | 'delays' | 'failures'
  /** The initial members. A cluster of one has grown to three when the program ends. */
  readonly founders: readonly ReplicaId[]
  readonly isInMemory: boolean
  /** Whether the grace period of tombstones is `GRACE_MS`, and not a day. */
  readonly hasShortGrace: boolean
  /** Whether the nodes keep updating lists while keys move. */
  readonly isBusy: boolean
  /** Every process makes its handles as soon as it is open. */
  readonly handles: HandleOptions
  /** Plain calls and those on registers use the first. Other late calls are made for each, since keys move differently. */
  readonly keys: readonly [string, ...string[]]
}

export const GRACE_MS = 8_000

export interface Program extends Setting {
  readonly seed: number
  readonly steps: readonly Step[]
}

export const isHealthy = ({ faults }: Setting): boolean => faults !== 'failures'
