/** The calls whose instructions are counted. */
import type { ReplicatedMap } from '../../src/index.ts'

export interface Workload {
  readonly inFlight: number
  readonly call: (map: ReplicatedMap, key: string, index: number) => Promise<unknown>
}

/** Callgrind writes one count for each window of calls. */
export const WINDOWS = 5
export const WINDOW_CALLS = 8_192

const AT_ONE = { level: 'one' } as const
const ADDRESS = 'Flat 4, 12 Harbour Street, Port Ellen, Isle of Islay'

/** An object of about 110 bytes. */
function orderOf(index: number): object {
  return { id: index % 1_000, state: 'ready to ship', tags: ['gift', 'new', 'small'], to: ADDRESS }
}

export const SET: Workload = { inFlight: 64, call: (map, key, index) => map.set(key, orderOf(index)) }

export const WORKLOADS: Readonly<Record<string, Workload>> = {
  'set-64': SET,
  'get-64': { inFlight: 64, call: (map, key) => map.get(key) },
  'get-at-one': { inFlight: 1, call: (map, key) => map.get(key, AT_ONE) },
  'update-64': { inFlight: 64, call: (map, key, index) => map.update(key, () => orderOf(index)) },
}
