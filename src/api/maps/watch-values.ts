/**
 * What watchers of values are told: of maps, and of keyspaces with a type.
 */
import {
  changes,
  watch,
  type ChangeMark,
  type ChangesOptions,
  type Cursored,
  type FollowSource,
  type KeyEvent,
  type WatchOptions,
} from '../keyspaces/watch.ts'

/** What a watcher has read of a key. */
export interface MapFound<V> {
  readonly isThere: boolean
  readonly read: () => V
  readonly resolveError?: Error | undefined
}

/** What a watcher of a map is told: the value of a key, or that it has none any more. */
export type MapEvent<V> =
  | {
      readonly kind: 'set'
      readonly key: string
      readonly value: V
      /** What `resolve` threw for this key. `value` is then that of the sibling with the highest rank. */
      readonly resolveError?: Error
    }
  | { readonly kind: 'delete'; readonly key: string; readonly value: undefined }

/** A map may have to ask first in which mode its keyspace is. */
type LaterSource<V> = () => FollowSource<MapFound<V>> | Promise<FollowSource<MapFound<V>>>

export async function* watchValues<V>(
  source: LaterSource<V>,
  options: WatchOptions | undefined,
  stop: AbortSignal,
): AsyncGenerator<MapEvent<V>> {
  for await (const told of watch(await source(), options, stop)) yield eventOf(told)
}

export async function* changesOfValues<V>(
  source: LaterSource<V>,
  options: ChangesOptions | undefined,
  stop: AbortSignal,
): AsyncGenerator<(MapEvent<V> & Cursored) | ChangeMark> {
  for await (const told of changes(await source(), options, stop)) {
    yield 'entry' in told ? { ...eventOf(told), cursor: told.cursor } : told
  }
}

function eventOf<V>({ kind, key, entry }: KeyEvent<MapFound<V>>): MapEvent<V> {
  if (kind === 'delete') return { kind, key, value: undefined }
  const { resolveError } = entry
  return { kind, key, value: entry.read(), ...(resolveError && { resolveError }) }
}
