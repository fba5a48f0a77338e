/** Callers that never pause, and that ask several times as much of a link as it carries within their timeout. */
import type { MapOptions, QuorateError } from '../../src/index.ts'
import type { Finding } from './history.ts'
import type { MapPlan } from './plan.ts'
import { TIMEOUT_MS } from './recovers.ts'
import type { Caller, Site } from './site.ts'

const CALLERS = { usual: 200, flood: 4_000 } as const
/** Two callers share a key in the flood. */
const KEYS = 2_000
const USUAL_MS = 2_000
/** The queue is in its steady state after one timeout. The calls of the next are counted. */
const FLOOD_MS = 2 * TIMEOUT_MS
/** Of the usual rate. */
const SERVED_MIN = 0.5
/** Of the calls that were served. */
const LATE_MAX = 0.1

/** The number of the call, and padding. */
type Numbered = readonly [number, Uint8Array]

interface Write {
  readonly key: string
  endedAtMs: number
  error?: QuorateError
}

/** Floods a healthy site from one process, and judges the rate, the errors, and what the keys hold afterwards. */
export async function flood(site: Site, { machine, store }: Caller, options: MapPlan): Promise<Finding | undefined> {
  const { pods, plan } = site
  const map = store.map<Numbered>('flood', options as MapOptions<Numbered>)
  // The link carries about 700 of them in a second.
  const padding = new Uint8Array(plan.load?.bytesPerMs ?? 0)
  const writes: Write[] = []
  const call = async (): Promise<void> => {
    const write: Write = { key: `key-${writes.length % KEYS}`, endedAtMs: Infinity }
    const number = writes.push(write) - 1
    await map.set(write.key, [number, padding]).catch((error: QuorateError) => (write.error = error))
    write.endedAtMs = pods.nowMs
  }
  /** Returns the calls that have ended in the second half of the time. */
  const run = async (callers: number, forMs: number): Promise<Write[]> => {
    const endsAtMs = pods.nowMs + forMs
    const loop = async (): Promise<void> => {
      while (pods.nowMs < endsAtMs) await call()
    }
    await machine.run(() => Promise.all(Array.from({ length: callers }, loop)))
    return writes.filter(({ endedAtMs }) => endedAtMs > endsAtMs - forMs / 2 && endedAtMs <= endsAtMs)
  }

  await machine.run(call)
  const usual = (await run(CALLERS.usual, USUAL_MS)).filter(({ error }) => error === undefined).length / USUAL_MS
  const flooded = await run(CALLERS.flood, FLOOD_MS)
  const served = flooded.filter(({ error }) => error === undefined).length
  const late = flooded.filter(({ error }) => error !== undefined && error.code !== 'QUORATE_OVERLOADED')
  const what = `of ${flooded.length} calls in a flood, ${served} are served and ${late.length} fail without a refusal`
  pods.note(undefined, what)
  if (served / FLOOD_MS < SERVED_MIN * usual || late.length > LATE_MAX * served)
    return {
      kind: 'recovers/flood',
      what: `${what}. Usually ${usual * FLOOD_MS} are served: ${late[0]?.error?.message}`,
    }
  return machine.run(async () => {
    const keys = [...new Set(writes.map(({ key }) => key))]
    const numbers = new Map<string, number>()
    for (let at = 0; at < keys.length; at += CALLERS.usual) {
      const some = await map.getMany(keys.slice(at, at + CALLERS.usual), { timeoutMs: 6 * TIMEOUT_MS })
      for (const [key, [number]] of some) numbers.set(key, number)
    }
    return judgeValues(writes, numbers)
  })
}

/** No key has the value of a refused call, or of one that was made before an acknowledged one. */
function judgeValues(writes: readonly Write[], numbers: ReadonlyMap<string, number>): Finding | undefined {
  for (const [number, { key, error }] of writes.entries()) {
    const stored = numbers.get(key) ?? -1
    if (error === undefined && stored < number && writes[stored]?.error === undefined)
      return {
        kind: 'recovers/order',
        what: `${key} has the value of call ${stored}, though call ${number} was acknowledged`,
      }
    if (error?.outcome === 'none' && stored === number)
      return { kind: 'recovers/order', what: `${key} has the value of call ${number}, which was refused` }
  }
  return undefined
}
