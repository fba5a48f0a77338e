/** The state `searching` of a client: which of the discovered clusters it connects to, and when it gives up. */
import { QuorateError } from '../base/errors.ts'
import type { ReportedLayout } from './entry.ts'
import { largestFirst, reasonsOf, refusalOfAll, type Sighting } from './sighting.ts'
import { holderIds } from './slot-choice.ts'

type Times = Readonly<Record<'heartbeatMs' | 'timeoutMs', number>>

/** Heartbeats to wait for the other replicas once a majority is found. */
const GRACE_BEATS = 1

export class ClientSearch {
  readonly #times: Times
  readonly #startedAtMs: number
  #majorityAtMs = Infinity

  constructor(times: Times, nowMs: number) {
    this.#times = times
    this.#startedAtMs = nowMs
  }

  /** Returns `undefined` to wait. */
  next(sighting: Sighting, nowMs: number): (ReportedLayout & { readonly founding: number }) | QuorateError | undefined {
    const { heartbeatMs, timeoutMs } = this.#times
    const elapsedMs = nowMs - this.#startedAtMs
    const [cluster] = largestFirst(sighting.clusters.filter(({ layout }) => layout.fleet?.hasYielded !== true))
    const peers = { ...cluster?.reported, ...cluster?.answering }
    const ids = cluster === undefined ? [] : holderIds(cluster.layout)
    const count = ids.filter((id) => id in peers).length
    if (2 * count > ids.length) this.#majorityAtMs = Math.min(this.#majorityAtMs, nowMs)
    // The first answer may come from a stray cluster at a reused address.
    const isEarly = elapsedMs < heartbeatMs / 2 && sighting.probes.some(({ answer }) => answer === 'silence')
    const isEnough = count === ids.length || nowMs - this.#majorityAtMs >= GRACE_BEATS * heartbeatMs
    if (cluster !== undefined && !isEarly && isEnough) {
      const { layout, founding } = cluster
      const [anywhere = ''] = Object.values(peers)
      // A replica that was not found gets any address. The others will report the right one.
      return { layout, founding, urls: { ...Object.fromEntries(ids.map((id) => [id, anywhere])), ...peers } }
    }
    const there = cluster === undefined ? 'no replica answers' : `${count} of ${ids.length} replicas were found`
    const why = [there, sighting.problem, reasonsOf(sighting.probes)].filter(Boolean).join('; ')
    const code = refusalOfAll(sighting, { heartbeatMs, nowMs })
    if (code !== undefined) return new QuorateError(code, `all replicas refuse this client: ${why}`)
    if (elapsedMs < timeoutMs) return undefined
    return new QuorateError('QUORATE_UNAVAILABLE', `no majority was found within ${timeoutMs} ms: ${why}`, {
      retry: 'safe',
    })
  }
}
