/**
 * The *lineage* of a key is the chain of its committed results, each with the one before it. By it a call learns whether a proposal
 * that it has lost sight of was chosen, and a set learns whether an update has read it.
 *
 * A replica remembers a *link* for each proposal that it has accepted or committed. Every chosen proposal was accepted by a quorum,
 * so the links of another quorum form the whole chain. They are kept in memory, since only calls in flight ask for them.
 */
import { ballotOf, resultOf } from '../model/records/proposal.ts'
import type { UpdateProposal } from '../model/records/record.ts'
import { LINKS_MAX, type KnownLineage } from '../protocol/update-message.ts'

export interface Link {
  /** The ballot that has proposed the result first. */
  readonly origin: number
  readonly base: number
  readonly readOp: number
}

/** The links of all answers, by their ballots. */
export function linksIn(lineages: readonly (KnownLineage | undefined)[]): ReadonlyMap<number, Link> {
  const known = new Map<number, Link>()
  for (const lineage of lineages) {
    const links = lineage?.links ?? []
    for (let at = 0; at < links.length; at += 4) {
      const [ballot = 0, origin = 0, base = 0, readOp = 0] = links.slice(at, at + 4)
      if (base < ballot) known.set(ballot, { origin, base, readOp })
    }
  }
  return known
}

/** Follows the chain from the ballot `head` down to `above`. `gap` means that a link on the way is not known. */
export function searchLineage(
  links: ReadonlyMap<number, Link>,
  { head, above }: { readonly head: number; readonly above: number },
  isWanted: (link: Link) => boolean,
): 'found' | 'absent' | 'gap' {
  for (let ballot = head; ballot > above;) {
    const link = links.get(ballot)
    if (link === undefined) return 'gap'
    if (isWanted(link)) return 'found'
    ballot = link.base
  }
  return 'absent'
}

const KEPT_MAX = 65_536
/** An entry has the four numbers of a link, the place of the key's link before it, and the time. */
const WIDTH = 6
const EARLIER = 4
const TIME = 5

/** The place of no link. */
export const NO_LINK = -1

/** The latest links of one replica, for all keys together. The caller keeps the place of each key's last one. */
export class LinkLog {
  readonly #entries: number[] = []
  #count = 0
  /** Every link since this time is here. */
  #completeSinceMs: number | undefined

  /** Links from before this time may be missing. */
  forgot(beforeMs: number): void {
    this.#completeSinceMs = Math.max(this.#completeSinceMs ?? beforeMs, beforeMs)
  }

  /** The links of earlier runs are gone. */
  start(nowMs: number): void {
    this.#completeSinceMs ??= nowMs
  }

  /** Returns the new place of the key's last link. */
  add(proposal: UpdateProposal, last: number, nowMs: number): number {
    const entries = this.#entries
    const ballot = ballotOf(proposal)
    if (this.#has(last) && entries[offsetOf(last)] === ballot) return last
    const at = offsetOf(this.#count)
    if (this.#count >= KEPT_MAX) this.forgot(entries[at + TIME] as number)
    entries[at] = ballot
    entries[at + 1] = resultOf(proposal).counter
    entries[at + 2] = proposal.base
    entries[at + 3] = proposal.readOp
    entries[at + EARLIER] = last
    entries[at + TIME] = nowMs
    return this.#count++
  }

  lineageOf(last: number, { above, nowMs }: { readonly above: number; readonly nowMs: number }): KnownLineage {
    const entries = this.#entries
    const links: number[] = []
    let sinceMs = this.#completeSinceMs ?? nowMs
    for (let place = last; this.#has(place); place = entries[offsetOf(place) + EARLIER] as number) {
      const at = offsetOf(place)
      if ((entries[at] as number) <= above) continue
      if (links.length === 4 * LINKS_MAX) {
        sinceMs = entries[at + TIME] as number
        break
      }
      links.push(...entries.slice(at, at + 4))
    }
    return { links, completeMs: Math.max(0, Math.floor(nowMs - sinceMs)) }
  }

  #has(place: number): boolean {
    return place >= Math.max(0, this.#count - KEPT_MAX)
  }
}

function offsetOf(place: number): number {
  return (place % KEPT_MAX) * WIDTH
}
