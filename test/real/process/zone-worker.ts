/** One process of a fleet with quorum sets. It adds marks of its own to shared lists, and reports those that were acknowledged. */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import type { FleetOptions, openNode } from '../../../src/index.ts'

export interface Task {
  /** The URL of the library. */
  readonly library: string
  readonly options: FleetOptions
  /** The members that it waits for before it opens its maps. */
  readonly awaits: number
  readonly maps: Readonly<Record<string, object>>
  readonly keys: readonly string[]
}

export type Report =
  | { readonly kind: 'serving' }
  | { readonly kind: 'acknowledged'; readonly map: string; readonly key: string; readonly mark: string }
  | { readonly kind: 'failed'; readonly why: string }

const PAUSE_MS = 400

const report = (message: Report): void => void process.send?.(message)
const [task] = (await once(process, 'message')) as [Task]
const library = (await import(task.library)) as { readonly openNode: typeof openNode }
const node = await library.openNode(task.options)
const state = { isStopping: false }
process.once('SIGTERM', () => (state.isStopping = true))
while (!node.health().ready || node.members().filter(({ joins, spare }) => !joins && !spare).length < task.awaits)
  await sleep(20)
const maps = Object.entries(task.maps).map(([name, options]) => node.map<string[]>(name, options))
for (let turn = 0; !state.isStopping; turn++) {
  for (const map of maps) {
    const [key, mark] = [task.keys[(process.pid + turn) % task.keys.length] as string, `${process.pid}/${turn}`]
    await map
      .update(key, (marks = []) => (marks.includes(mark) ? marks : [...marks, mark]))
      .then(
        () => report({ kind: 'acknowledged', map: map.name, key, mark }),
        (error: unknown) => report({ kind: 'failed', why: String(error) }),
      )
  }
  if (turn === 0) report({ kind: 'serving' })
  await sleep(PAUSE_MS)
}
await node.drain({ othersWithinMs: 25_000 })
process.disconnect?.()
