/**
 * Deletes all keys of a map, or those with a prefix. Each key is a separate call, with limited concurrency. Memory does
 * not grow with the number of keys, and after an error the same call deletes the rest.
 */
import { afterProgress, invalid, QuorateError } from '../../core/base/errors.ts'
import type { ResolvedCore } from '../../core/model/options/options.ts'
import { shown } from '../../core/base/shape.ts'
import {
  atLevel,
  optionsOf,
  readLevelIn,
  writeLevelIn,
  type CallOptions,
  type PutOptions,
  type ReadStepOptions,
} from '../calls/call-options.ts'
import { performance } from '../../runtime/system/timers.ts'
import { repeatable } from '../calls/call-errors.ts'

/**
 * The options of `clear`, which first lists the keys and then deletes them. In an AP map, `r` or `read` sets the level of the
 * listing, and `w` or `write` sets the level of the deletes. `level` sets both.
 */
export interface ClearOptions extends CallOptions, ReadStepOptions, Pick<PutOptions, 'level' | 'w' | 'write'> {
  /** Only keys that begin with this prefix. All by default. */
  readonly prefix?: string | undefined
  /** The fencing token that each delete carries. Only in a CP keyspace. */
  readonly fence?: number | undefined
  /** Called periodically with the number of deleted keys. */
  readonly onProgress?: ((deleted: number) => void) | undefined
}

const FIELDS: readonly string[] = [
  'prefix',
  'fence',
  'onProgress',
  'signal',
  'timeoutMs',
  'level',
  'r',
  'read',
  'w',
  'write',
]
/** Deletes that begin together share their messages. Their number grows while they end soon, as they do with small values. */
const AT_ONCE = { min: 128, first: 256, max: 1_024 } as const
const BATCH_MS = 500
const PROGRESS_KEYS = 1_000

/** The checked options of a clear. */
export interface Clearing {
  readonly prefix: string
  readonly listing: CallOptions
  readonly call: CallOptions
  readonly fence: number | undefined
  readonly onProgress: (deleted: number) => void
}

export function clearingOf(options: ClearOptions): Clearing {
  const {
    prefix = '',
    fence,
    onProgress = (): void => {},
    level,
    r,
    read,
    w,
    write,
    ...call
  } = optionsOf(options, FIELDS, 'a clear')
  if (typeof onProgress !== 'function') throw invalid(`onProgress is ${shown(onProgress)}: use a function`)
  return {
    prefix,
    listing: { ...call, ...atLevel(readLevelIn({ level, r, read })) },
    call: { ...call, ...atLevel(writeLevelIn({ level, w, write })) },
    fence,
    onProgress,
  }
}

export interface ListedKey {
  readonly key: string
  /** True if a concurrent delete or an expired value hides its values. Such a key is deleted too, and does not count. */
  readonly isHidden?: boolean
}

type Limits = Pick<ResolvedCore, 'inFlightMax'>

/** By the limits of a store: the number of its clears. Together they take half of its calls in flight. */
const RUNNING = new WeakMap<Limits, number>()

/** Resolves to the number of deleted keys. Rejects with the first error, once no call is in flight. */
export async function clearKeys(
  keys: AsyncIterator<ListedKey>,
  remove: (key: string) => Promise<unknown>,
  { onProgress, limits }: Pick<Clearing, 'onProgress'> & { readonly limits: Limits },
): Promise<number> {
  const running = (): number => RUNNING.get(limits) ?? 0
  const half = Math.ceil(limits.inFlightMax / 2)
  const share = (): number => Math.min(half, Math.max(AT_ONCE.min, half / running()))
  RUNNING.set(limits, running() + 1)
  try {
    return await removeAll(keys, remove, { onProgress, share })
  } finally {
    RUNNING.set(limits, running() - 1)
  }
}

async function removeAll(
  keys: AsyncIterator<ListedKey>,
  remove: (key: string) => Promise<unknown>,
  { onProgress, share }: Pick<Clearing, 'onProgress'> & { readonly share: () => number },
): Promise<number> {
  let [deleted, hidden] = [0, 0]
  const errors: unknown[] = []
  const removeListed = async ({ key, isHidden }: ListedKey): Promise<void> => {
    try {
      await remove(key)
      if (isHidden === true) hidden++
      else if (++deleted % PROGRESS_KEYS === 0) onProgress(deleted)
    } catch (error) {
      errors.push(error)
    }
  }
  let listed: ListedKey[] = []
  const list = async (count: number): Promise<void> => {
    try {
      while (listed.length < Math.min(count, share())) {
        const next = await keys.next()
        if (next.done === true) return
        listed.push(next.value)
      }
    } catch (error) {
      errors.push(error)
    }
  }
  let atOnce: number = AT_ONCE.first
  await list(atOnce)
  while (listed.length > 0 && errors.length === 0) {
    const [removing, beganAtMs] = [listed, performance.now()]
    listed = []
    const removed = Promise.all(removing.map(removeListed)).then(() => performance.now() - beganAtMs)
    await list(atOnce)
    const isSoon = (await removed) < BATCH_MS
    atOnce = isSoon ? Math.min(4 * atOnce, AT_ONCE.max) : Math.max(atOnce / 2, AT_ONCE.min)
    if (errors.length === 0) await list(atOnce)
  }
  await keys.return?.()
  if (errors.length === 0) return deleted
  const isUntouched =
    deleted + hidden === 0 && errors.every((error) => error instanceof QuorateError && error.outcome === 'none')
  throw isUntouched ? errors[0] : afterProgress(repeatable(errors[0]), '; other keys may be deleted')
}
