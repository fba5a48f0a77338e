/**
 * What a process with discovery knows of the addresses around it, and the rule for creating a cluster on that evidence.
 *
 * Silence is no answer: sidecars come late, secrets are mistyped, and processors are busy.
 */
import type { ErrorCode } from '../base/errors.ts'
import type { ClusterLayout } from '../model/membership/layout.ts'
import { majorityOf } from '../model/quorum/quorum.ts'
import type { BootstrapPlan } from './bootstrap.ts'
import { EXPECTED_BEATS, REFUSED_BEATS, REJECTED_MS_MIN, STABLE_BEATS } from './timing.ts'

/** Addresses of replicas by id. */
export type Urls = Readonly<Record<string, string>>

/** An address of another process. */
export interface ProbedAddress {
  readonly url: string
  /** `searcher`: it has no cluster. `refusal`: of the handshake. `closed`: the connection is refused. */
  readonly answer: 'replica' | 'searcher' | 'refusal' | 'closed' | 'silence'
  /** Since when it has had no link; -Infinity after a goodbye. */
  readonly sinceMs: number
  readonly hasAnswered: boolean
  /** Whether DNS lists it for another machine. Then a process is there, or is about to be. */
  readonly isExpected: boolean
  readonly isListed: boolean
  /** A readable reason why it has no link. */
  readonly reason?: string | undefined
  readonly code?: ErrorCode | undefined
}

/** A cluster of which some replicas answer. */
export interface FoundCluster {
  /** Its bootstrap number. */
  readonly bootstrapNumber: number
  readonly layout: ClusterLayout
  /** The replicas that answer, and the addresses that they report for the others. */
  readonly answering: Urls
  readonly reported: Urls
  /** Whether one of its members has dialed this process, which shows that their discovery lists it. */
  readonly hasGreeted: boolean
  readonly sinceMs: number
  readonly wasReplaced: (replica: { readonly id: string; readonly processName: string }) => boolean
}

export interface Sighting {
  /** The address of this process, or why it has none. `areAllTaken`: all addresses of this machine are in use. */
  readonly site: string | { readonly why: string; readonly areAllTaken: boolean }
  /** Whether discovery lists this process. */
  readonly isListed: boolean
  /** When the list last changed, or this process began to listen if that was later. `Infinity` before the first address. */
  readonly listedAtMs: number
  /** Why there is no list. */
  readonly problem: string | undefined
  readonly probes: readonly ProbedAddress[]
  readonly clusters: readonly FoundCluster[]
  /** Processes that are restarting on their data. */
  readonly returning: readonly { readonly id: string; readonly bootstrapNumber: number; readonly url: string }[]
  /** Whether a process with priority is starting on a copy of this one's data. */
  readonly hasTwin: boolean
  /** The processes without data that it hears, and the addresses of those that come before it by name. */
  readonly searchers: { readonly count: number; readonly ahead: readonly string[] }
  /** The outcome of a bootstrap with this process, and its position in the plan. */
  readonly bootstrap: { readonly plan: BootstrapPlan; readonly position: number } | 'stranded' | undefined
}

export interface CreationRules {
  readonly heartbeatMs: number
  readonly silentMs: number
  readonly size: number | undefined
  /** Set if its settings forbid a new cluster: the reason, with the remedy. */
  readonly whyJoinOnly: string | undefined
  /** The DNS name that discovery resolves. */
  readonly service: string | undefined
  /** Whether its options give it an address, which DNS then does not have to list. */
  readonly hasOwnAddress: boolean
  /** False for a fixed list of addresses. */
  readonly mayListChange: boolean
}

/** Why this process must not propose a new cluster now; `undefined` if it may. */
export function whyNotCreate(sighting: Sighting, rules: CreationRules, nowMs: number): string | undefined {
  const { site, isListed, listedAtMs, problem, probes } = sighting
  const { heartbeatMs, silentMs, size, whyJoinOnly, service, hasOwnAddress } = rules
  if (typeof site !== 'string') return site.why
  if (problem !== undefined) return problem
  if (whyJoinOnly !== undefined) return whyJoinOnly
  if (!isListed && (size === undefined || (service !== undefined && !hasOwnAddress)))
    return `no replica answers, and \`discover\` does not list this process at ${site}, so it does not start a cluster`
  const refusing = probes.filter(({ answer }) => answer === 'refusal')
  if (refusing.length > 0) return `${reasonsOf(refusing)}. A cluster may run there, so this process starts none`
  const listed = probes.filter((probe) => probe.isListed)
  const isMajority = 2 * (1 + listed.filter(({ answer }) => answer === 'searcher').length) > 1 + listed.length
  const awaited = probes.filter(({ answer, isExpected, sinceMs }) => {
    if (answer !== 'closed' && answer !== 'silence') return false
    if (isExpected) return answer === 'silence' || nowMs - sinceMs < EXPECTED_BEATS * heartbeatMs
    return answer === 'silence' && nowMs - sinceMs < (isMajority ? silentMs : EXPECTED_BEATS * heartbeatMs)
  })
  if (awaited.length > 0) {
    const urls = awaited.map(({ url }) => url).join(', ')
    if (awaited.every(({ answer }) => answer === 'closed'))
      return `connections to ${urls} are refused. A process or a sidecar may be starting, so this one waits for up to a minute`
    return `no answer from ${urls}, where a cluster may run. Check the network to them, or take them out of \`discover\``
  }
  // Another machine may run a member behind a firewall, which then has to dial this process.
  const mayBeRejected = probes.some(({ url, answer }) => answer === 'closed' && withoutPort(url) !== withoutPort(site))
  // With a size of one no other process has to agree, and the list may not have the others yet.
  const needsTime =
    size === undefined || (size === 1 && rules.mayListChange) || probes.some(({ isExpected }) => isExpected)
  const beatsMs = STABLE_BEATS * heartbeatMs
  const stableMs = mayBeRejected ? Math.max(beatsMs, REJECTED_MS_MIN) : needsTime ? beatsMs : 0
  return nowMs - listedAtMs >= stableMs ? undefined : 'looking for the others'
}

/** The listed addresses at which a cluster may run unseen. A refusal by another machine can be that of a firewall. */
export function unanswered({ site, probes }: Sighting): readonly string[] {
  const isOwnMachine = (url: string): boolean => typeof site === 'string' && withoutPort(url) === withoutPort(site)
  return probes
    .filter(
      ({ url, answer, isListed }) => isListed && (answer === 'silence' || (answer === 'closed' && !isOwnMachine(url))),
    )
    .map(({ url }) => url)
}

/** Whether discovery has given a list, and every address has said that it has no replica. */
export function findsNoReplica({ listedAtMs, problem, probes }: Sighting): boolean {
  const isNo = ({ answer }: ProbedAddress): boolean => answer === 'searcher' || answer === 'closed'
  return listedAtMs < Infinity && problem === undefined && probes.every(isNo)
}

function withoutPort(url: string): string {
  return url.replace(/:\d+(\/.*)?$/, '')
}

/** The error code, if all addresses have refused this process for a while. */
export function refusalOfAll(
  { probes }: Sighting,
  { heartbeatMs, nowMs }: Readonly<Record<'heartbeatMs' | 'nowMs', number>>,
): ErrorCode | undefined {
  const isSure = ({ answer, sinceMs }: ProbedAddress): boolean =>
    answer === 'refusal' && nowMs - sinceMs >= REFUSED_BEATS * heartbeatMs
  return probes.every(isSure) ? probes[0]?.code : undefined
}

/** Whether discovery works, and lists only processes that answer. */
export function listsOnlyLive({ isListed, problem, probes }: Sighting): boolean {
  const isLive = ({ answer }: ProbedAddress): boolean => answer !== 'silence' && answer !== 'closed'
  return isListed && problem === undefined && probes.every((probe) => !probe.isListed || isLive(probe))
}

/** Whether a cluster discovers by another DNS name, which does not list this process. */
export function isOfOtherService({ layout, hasGreeted }: FoundCluster, service: string | undefined): boolean {
  return !hasGreeted && service !== undefined && (layout.fleet?.service ?? service) !== service
}

/** Whether most voters of a cluster answer. */
export function hasLiveMajority({ layout: { now, members }, answering }: FoundCluster): boolean {
  return now.voters.filter((voter) => (members[voter]?.id ?? '') in answering).length >= majorityOf(now.voters.length)
}

/** By the number of replicas that answer. */
export function largestFirst(clusters: readonly FoundCluster[]): readonly FoundCluster[] {
  return clusters.toSorted((a, b) => Object.keys(b.answering).length - Object.keys(a.answering).length)
}

/** What is known of the addresses that do not answer. */
export function reasonsOf(probes: readonly ProbedAddress[]): string {
  const closed = probes.filter(({ answer }) => answer === 'closed').map(({ url }) => url)
  const urls = new Map<string, string[]>()
  for (const { url, answer, reason } of probes) {
    if (reason !== undefined && (answer === 'refusal' || answer === 'silence'))
      urls.set(reason, [...(urls.get(reason) ?? []), url])
  }
  const others = [...urls].map(([reason, at]) => `${at.join(', ')}: ${reason}`)
  return [...(closed.length === 0 ? [] : [`nothing listens at ${closed.join(', ')}`]), ...others].join('; ')
}
