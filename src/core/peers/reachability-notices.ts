/**
 * Turns the states of single replicas into notices: whether a majority can be reached, and which links seem to be
 * broken.
 *
 * A partition and a crash look the same from one process, so these notices are suspicions, and no decision depends on
 * them. If a replica is heard but does not answer, only the link towards it is reported as broken.
 */
import type { BrokenLink, Notice, Reachability } from '../protocol/notice.ts'
import { majorityOf } from '../model/quorum/quorum.ts'

export class ReachabilityNotices {
  readonly #names: readonly string[]
  /** Replicas that have been reached before. Others are not reported as broken. */
  readonly #known = new Set<number>()
  readonly #removed = new Set<number>()
  #hasQuorum = false
  #reported = ''

  constructor(names: readonly string[]) {
    this.#names = names
  }

  /** Sets whether a member counts from the next `update` on. Removed members and those without keys do not. */
  counts(replica: number, isCounted: boolean): void {
    if (isCounted) this.#removed.delete(replica)
    else this.#removed.add(replica)
    if (!isCounted) this.forget(replica)
  }

  /** Its link is not reported as broken until it has been reached again. */
  forget(replica: number): void {
    this.#known.delete(replica)
  }

  /** Returns the notices for a change of a replica's state. */
  update(states: readonly Reachability[]): Notice[] {
    const notices: Notice[] = []
    const links: BrokenLink[] = []
    let reached = 0
    for (const [replica, state] of states.entries()) {
      if (this.#removed.has(replica)) continue
      if (state === 'reachable' || state === 'late') {
        reached++
        this.#known.add(replica)
      } else if (this.#known.has(replica)) {
        links.push({ replica: this.#names[replica] as string, broken: state === 'one-way' ? 'there' : 'both' })
      }
    }
    const members = states.length - this.#removed.size
    const hasQuorum = reached >= majorityOf(members)
    if (hasQuorum !== this.#hasQuorum) {
      this.#hasQuorum = hasQuorum
      notices.push({ kind: 'quorum', state: hasQuorum ? 'regained' : 'lost', reached, members })
    }
    const text = links.map(({ replica, broken }) => `${replica} ${broken}`).join()
    if (text !== this.#reported) notices.push({ kind: 'partition', links })
    this.#reported = text
    return notices
  }
}
