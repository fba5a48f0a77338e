/** The decisions of a client: which cluster it connects to, when it is open or gives up, and whether it follows a cluster that it finds later. */
import { QuorateError } from '../base/errors.ts'
import { indexOf, membershipFor } from '../model/membership/membership.ts'
import type { ReportedLayout } from '../reconfiguration/entry.ts'
import { largestFirst, reasonsOf, refusalOfAll, type Sighting } from './sighting.ts'
import { holderIds } from './slot-choice.ts'
import { CLIENT_LINKS_MS, CLIENT_SEARCH_BEATS } from './timing.ts'

/** A cluster as discovery has found it, with its bootstrap number. */
export interface Discovered extends ReportedLayout {
  readonly bootstrapNumber: number
}

type Times = Readonly<Record<'heartbeatMs' | 'timeoutMs', number>>

export class ClientSearch {
  readonly #times: Times
  readonly #startedAtMs: number
  #majorityAtMs = Infinity

  constructor(times: Times, nowMs: number) {
    this.#times = times
    this.#startedAtMs = nowMs
  }

  /** Returns `undefined` to wait. The timeout counts from the last step of a handshake, which was `quietMs` ago. */
  next(
    sighting: Sighting,
    { nowMs, quietMs }: Readonly<Record<'nowMs' | 'quietMs', number>>,
  ): Discovered | QuorateError | undefined {
    const { heartbeatMs, timeoutMs } = this.#times
    const elapsedMs = nowMs - this.#startedAtMs
    const [cluster] = largestFirst(sighting.clusters.filter(({ layout }) => layout.fleet?.hasYielded !== true))
    const peers = { ...cluster?.reported, ...cluster?.answering }
    const ids = cluster === undefined ? [] : holderIds(cluster.layout)
    const count = ids.filter((id) => id in peers).length
    if (2 * count > ids.length) this.#majorityAtMs = Math.min(this.#majorityAtMs, nowMs)
    // The first answer may come from a stray cluster at a reused address.
    const isEarly = elapsedMs < heartbeatMs / 2 && sighting.probes.some(({ answer }) => answer === 'silence')
    const isEnough = count === ids.length || nowMs - this.#majorityAtMs >= CLIENT_SEARCH_BEATS * heartbeatMs
    if (cluster !== undefined && !isEarly && isEnough) {
      const { layout, bootstrapNumber } = cluster
      const [anywhere = ''] = Object.values(peers)
      // A replica that was not found gets any address. The others will report the right one.
      return { layout, bootstrapNumber, urls: { ...Object.fromEntries(ids.map((id) => [id, anywhere])), ...peers } }
    }
    const there = cluster === undefined ? 'no replica answers' : `${count} of ${ids.length} replicas were found`
    const why = [there, sighting.problem, reasonsOf(sighting.probes)].filter(Boolean).join('; ')
    const code = refusalOfAll(sighting, { heartbeatMs, nowMs })
    if (code !== undefined) return new QuorateError(code, `all replicas refuse this client: ${why}`)
    if (Math.min(elapsedMs, quietMs) < timeoutMs) return undefined
    return new QuorateError('QUORATE_UNAVAILABLE', `no majority was found within ${timeoutMs} ms: ${why}`, {
      retry: 'safe',
    })
  }
}

/**
 * Returns the reported layout if it belongs to the cluster that the options mean: a replica is at its configured address, or a
 * configured replica has left. Configured addresses take precedence, unless another member has that address now.
 */
export function matchingLayout(
  urls: ReportedLayout['urls'],
  epoch: number,
  reported: ReportedLayout | undefined,
): ReportedLayout | undefined {
  if (reported === undefined) return undefined
  const { layout } = reported
  const hasLeft = (id: string): boolean =>
    [...layout.founders, ...layout.members].some((one) => one.id === id) && indexOf(layout, id) < 0
  const named = Object.entries(urls)
  const isMeant = named.some(
    ([id, url]) => hasLeft(id) || (reported.urls[id] === url && membershipFor(layout).epoch !== epoch),
  )
  const kept = named.filter(([id, url]) =>
    Object.entries(reported.urls).every(([other, at]) => other === id || at !== url),
  )
  return isMeant ? { layout, urls: { ...reported.urls, ...Object.fromEntries(kept) } } : undefined
}

interface Connecting {
  /** The numbers of the replicas that hold keys, of those that answer, and of those that refuse the handshake. */
  readonly holders: number
  readonly reached: number
  readonly refusing: number
  /** Whether a replica refuses the configured member list, and has not been asked for its own yet. */
  readonly mayAsk: boolean
  readonly waitedMs: number
  /** The time since a handshake last advanced, from which the timeout counts. */
  readonly quietMs: number
  readonly timeoutMs: number
}

/** `ask`: the client has to learn the layout first. `undefined` to wait. */
export function connectionOutcome(facts: Connecting): 'open' | 'ask' | 'failed' | undefined {
  const { holders, reached, refusing, mayAsk, waitedMs, quietMs, timeoutMs } = facts
  if (reached === holders || (2 * reached > holders && waitedMs > CLIENT_LINKS_MS)) return 'open'
  if (mayAsk && reached === 0) return 'ask'
  if (Math.min(waitedMs, quietMs) <= timeoutMs && reached + refusing !== holders) return undefined
  return reached > 0 ? 'open' : 'failed'
}

/** What a client that has lost all replicas has found. A `successor` was created anew with the same founders. */
export function relationTo(
  { bootstrapNumber, layout }: Discovered,
  own: { readonly bootstrapNumber: number; readonly epoch: number },
): 'same' | 'successor' | 'foreign' {
  if (bootstrapNumber === own.bootstrapNumber) return 'same'
  return membershipFor(layout).epoch === own.epoch ? 'successor' : 'foreign'
}
