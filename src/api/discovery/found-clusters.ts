/** What the replicas that a search has reached report about their clusters. The reports of two clusters are never mixed. */
import { presentIn, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { adopt, indexOf, membershipFor, type Membership } from '../../core/model/membership/membership.ts'
import { ProcessReplacements } from '../../core/model/membership/process-replacements.ts'
import type { FoundCluster } from '../../core/fleet/sighting.ts'
import type { AnswerMessage } from '../../runtime/codec/message-codec.ts'
import type { LinkIdentity } from '../../runtime/transport/transport.ts'

interface Reports {
  readonly membership: Membership
  readonly replacements: ProcessReplacements
  /** Addresses of replicas by id. */
  readonly urls: Map<string, string>
  /** Since when some replica of it has answered. */
  sinceMs: number | undefined
}

export class FoundClusters {
  /** By bootstrap number. */
  readonly #reports = new Map<number, Reports>()

  /** The addresses of the members of those clusters that answer. */
  get reported(): readonly string[] {
    return [...this.#reports.values()].flatMap((reports) =>
      reports.sinceMs === undefined ? [] : Object.values(urlsOf(reports)),
    )
  }

  /** A replica sends its layout before anything else. */
  learn(answer: AnswerMessage, { bootstrapNumber = 0 }: LinkIdentity): void {
    if (answer.kind === 'layout') return this.#learnLayout(bootstrapNumber, answer)
    const reports = this.#reports.get(bootstrapNumber)
    if (answer.kind === 'replacements') {
      reports?.replacements.learn(answer.replacements)
      for (const { replica, url } of answer.replacements) reports?.urls.set(replica, url)
    }
    if (answer.kind === 'addresses')
      for (const { id, url } of answer.addresses) if (url !== '') reports?.urls.set(id, url)
  }

  #learnLayout(
    bootstrapNumber: number,
    { layout, urls }: { readonly layout: ClusterLayout; readonly urls: readonly string[] },
  ): void {
    const membership = this.#reports.get(bootstrapNumber)?.membership ?? membershipFor(layout)
    const reports = this.#reports.get(bootstrapNumber) ?? {
      membership,
      replacements: new ProcessReplacements(membership),
      urls: new Map<string, string>(),
      sinceMs: undefined,
    }
    this.#reports.set(bootstrapNumber, reports)
    if (layout.number < membership.layout.number) return
    const { before, gone } = adopt(membership, layout)
    reports.replacements.forget(gone)
    for (const member of gone) reports.urls.delete(before.members[member]?.id ?? '')
    for (const member of presentIn(layout)) {
      const { id = '', url = '' } = layout.members[member] ?? {}
      const known = urls[member] || reports.urls.get(id) || url
      if (known !== '') reports.urls.set(id, known)
    }
  }

  /** The clusters of these replicas, which are given by address. */
  among(
    replicas: ReadonlyMap<string, LinkIdentity>,
    greeters: ReadonlySet<number>,
    nowMs: number,
  ): readonly FoundCluster[] {
    return [...this.#reports].flatMap(([bootstrapNumber, reports]) => {
      const { membership, replacements } = reports
      const answering = [...replicas].flatMap(([url, one]) =>
        (one.bootstrapNumber ?? 0) === bootstrapNumber ? [[one.id, url] as const] : [],
      )
      reports.sinceMs = answering.length === 0 ? undefined : (reports.sinceMs ?? nowMs)
      if (reports.sinceMs === undefined) return []
      const cluster: FoundCluster = {
        bootstrapNumber,
        layout: membership.layout,
        answering: Object.fromEntries(answering),
        reported: urlsOf(reports),
        hasGreeted: greeters.has(bootstrapNumber),
        sinceMs: reports.sinceMs,
        wasReplaced: ({ id, processName }) => replacements.isFormer(indexOf(membership, id), processName),
      }
      return [cluster]
    })
  }
}

function urlsOf({ urls, membership }: Reports): FoundCluster['reported'] {
  return Object.fromEntries([...urls].filter(([id]) => indexOf(membership, id) >= 0))
}
