/**
 * Replacements: the current process of each replica.
 *
 * A replica keeps its id, and with it its keys, its position in quorums and its votes. Its process can be replaced by
 * another one, which starts without data. The old process may still run, so each replacement has a number, and every
 * process sends the replacements that it knows ahead of all other messages on a link. Two rules follow:
 *
 * - A process that knows a replacement accepts nothing from an older process of that replica, and sends it nothing.
 * - So answers sent after a member learned of the replacement never complete a quorum with answers of the old process.
 *
 * The successor therefore starts once the members that know of it intersect every quorum that its predecessor could
 * complete (reconfiguration/replacement-quorum.ts).
 *
 * Replacement numbers are unique, and the highest is valid. So two concurrent replacements of one replica have the same
 * effect as two consecutive ones.
 */
import type { Random } from '../../base/random.ts'
import { OWN_KEYSPACE, writeOwn, type Writes } from '../records/own-records.ts'
import type { RecordWrite } from '../records/record.ts'
import { indexOf, type Membership } from './membership.ts'

/** The latest process of a replica that was replaced. */
export interface ProcessReplacement {
  readonly replica: string
  /** Higher than the numbers of all earlier processes. The first process has 0. */
  readonly number: number
  /** The names of its processes, the latest last. The first process has the id of the replica. */
  readonly processes: readonly string[]
  /** The address of the latest process. */
  readonly url: string
}

/** Names of earlier processes that are remembered, so that they are not used again. */
const PROCESSES_MAX = 32
/** The random part of a number. */
const DRAWN = 2 ** 32

export class ProcessReplacements {
  readonly #membership: Membership
  readonly #known = new Map<number, ProcessReplacement>()
  #all: readonly ProcessReplacement[] = []

  constructor(membership: Membership, stored: readonly ProcessReplacement[] = []) {
    this.#membership = membership
    this.learn(stored)
  }

  get all(): readonly ProcessReplacement[] {
    return this.#all
  }

  /** The number of the replica's latest process; 0 for the first. */
  numberOf(replica: number): number {
    return this.#known.get(replica)?.number ?? 0
  }

  /** The name of the replica's latest process. */
  processOf(replica: number): string {
    return this.#known.get(replica)?.processes.at(-1) ?? (this.#membership.members[replica]?.id as string)
  }

  /** Forgets removed members. A later member with the same id or index starts with its first process. */
  forget(replicas: readonly number[], step?: Writes): void {
    for (const replica of replicas) {
      const known = this.#known.get(replica)
      if (known !== undefined && step !== undefined) writeOwn(KEY_PREFIX + known.replica, undefined, step)
      if (this.#known.delete(replica)) this.#all = [...this.#known.values()]
    }
  }

  /**
   * Merges replacements from another process. Returns the replicas whose process has changed.
   *
   * @param layout The number of the sender's layout. Entries for an earlier member with the same id are ignored.
   */
  learn(reported: readonly ProcessReplacement[], layout: number = Infinity): readonly number[] {
    const changed: number[] = []
    for (const replacement of reported) {
      const replica = indexOf(this.#membership, replacement.replica)
      if (replica < 0 || layout < (this.#membership.members[replica]?.since ?? 0)) continue
      if (replacement.number <= this.numberOf(replica)) continue
      this.#known.set(replica, replacement)
      changed.push(replica)
    }
    if (changed.length > 0) this.#all = [...this.#known.values()]
    return changed
  }

  /** The replacement by which a process of this name follows the latest one. */
  next(replica: number, by: { readonly successor: string; readonly url: string }, random: Random): ProcessReplacement {
    const { successor, url } = by
    const before = this.#known.get(replica)
    const { id } = this.#membership.members[replica] as { readonly id: string }
    const processes = [...(before?.processes ?? [id]).filter((name) => name !== successor), successor]
    const number = (Math.floor((before?.number ?? 0) / DRAWN) + 1) * DRAWN + random.below(DRAWN)
    return { replica: id, number, processes: processes.slice(-PROCESSES_MAX), url }
  }

  /** Whether this process of a replica was replaced. */
  isFormer(replica: number, successor: string): boolean {
    return this.#known.get(replica)?.processes.slice(0, -1).includes(successor) === true
  }

  /** Whether a name was given to another process before: to one that was replaced, or to one of another replica. */
  isUsed(replica: number, successor: string): boolean {
    return this.#membership.members.some(({ id }, index) => {
      if (index === replica) return this.isFormer(replica, successor)
      return id === successor || this.#known.get(index)?.processes.includes(successor) === true
    })
  }
}

const KEY_PREFIX = '/succession/'

/** Stores a replacement among the replica's own records. */
export function writeReplacement({ replica, number, processes, url }: ProcessReplacement, step: Writes): void {
  const value = new TextEncoder().encode([url, ...processes].join('\n'))
  writeOwn(KEY_PREFIX + replica, { kind: 'lww', op: 1, at: number, value }, step)
}

/** The replacements among a replica's own records. */
export function readReplacements(own: readonly RecordWrite[]): readonly ProcessReplacement[] {
  return own.flatMap(({ keyspace, key, record }) => {
    if (keyspace !== OWN_KEYSPACE || !key.startsWith(KEY_PREFIX) || record.kind !== 'lww') return []
    const [url = '', ...processes] = new TextDecoder().decode(record.value ?? undefined).split('\n')
    return [{ replica: key.slice(KEY_PREFIX.length), number: record.at, processes, url }]
  })
}
