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
}

/** What a watcher of a map is told: the value of a key, or that it has none any more. */
export type MapEvent<V> =
  | { readonly kind: 'set'; readonly key: string; readonly value: V }
  | { readonly kind: 'delete'; readonly key: string; readonly value: undefined }

export async function* watchValues<V>(
  source: FollowSource<MapFound<V>>,
  options: WatchOptions | undefined,
): AsyncGenerator<MapEvent<V>> {
  for await (const told of watch(source, options)) yield eventOf(told)
}

export async function* changesOfValues<V>(
  source: FollowSource<MapFound<V>>,
  options: ChangesOptions | undefined,
): AsyncGenerator<(MapEvent<V> & Cursored) | ChangeMark> {
  for await (const told of changes(source, options)) {
    yield 'entry' in told ? { ...eventOf(told), cursor: told.cursor } : told
  }
}

function eventOf<V>({ kind, key, entry }: KeyEvent<MapFound<V>>): MapEvent<V> {
  return kind === 'set' ? { kind, key, value: entry.read() } : { kind, key, value: undefined }
}
