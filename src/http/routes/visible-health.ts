/**
 * Redacts the health of a process for probes and scrapes. Names of keyspaces, locks and groups that the sender may not see are
 * replaced by pseudonyms, so that each keeps its series and alerts keep working.
 */
import { createHmac, randomBytes, scryptSync } from 'node:crypto'
import type { Health } from '../../api/status/health.ts'
import type { Obstacle } from '../../api/status/readiness.ts'
import { isOfKeyspace } from '../../core/model/leases/group.ts'
import type { Sender } from '../request/http-access.ts'

const REASONS: Readonly<Record<Obstacle['code'], string>> = {
  closing: 'this process is closing',
  'no-quorum': 'too few replicas can be reached',
  'no-leader': 'no leader is known for a keyspace',
  'catching-up': 'this replica is catching up',
  'recovering-votes': 'this replica may have forgotten votes, and does not vote yet',
  'storage-full': 'the disk of this replica is nearly full, or has stalled',
  'keyspace-mismatch': 'the program has opened a keyspace with other options than the cluster has registered',
  joining: 'this process has not joined its fleet yet',
}

const AT_RISK = 'some keys are at risk, for example with n below three in a cluster of more members: see quorate status'

/** Alerts compare the series of several processes, so all that share a secret give a name the same pseudonym. */
export class Pseudonyms {
  readonly #secret: string | undefined
  /** Prevents guessing the name behind a pseudonym. It is slow to derive, so that a known name is no help in guessing the secret. */
  #key: Buffer | undefined

  constructor(secret: string | undefined) {
    this.#secret = secret
  }

  of(name: string): string {
    this.#key ??= this.#secret === undefined ? randomBytes(32) : scryptSync(this.#secret, 'quorate pseudonyms', 32)
    return `#${createHmac('sha256', this.#key).update(name).digest('hex').slice(0, 12)}`
  }
}

export function visibleHealth(health: Health, sender: Sender, pseudonyms: Pseudonyms): Health {
  if (sender === 'everything' || (sender !== 'nothing' && sender.rights.hasAll('read'))) return health
  const rights = sender === 'nothing' ? undefined : sender.rights
  const keyspace = (name: string): string =>
    rights && rights.in(name).toOpen() === undefined ? name : pseudonyms.of(name)
  // The kind stays, since alerts leave locks out.
  const group = (named: string): string => {
    const kind = named.slice(0, named.indexOf(':') + 1)
    const name = named.slice(kind.length)
    if (isOfKeyspace(named)) return kind + keyspace(name)
    return rights && rights.toLead(name) === undefined ? named : kind + pseudonyms.of(named)
  }
  const byKeyspace = (counts: Health['repairs']): Health['repairs'] =>
    Object.fromEntries(Object.entries(counts).map(([name, count]) => [keyspace(name), count]))
  return {
    ...health,
    obstacles: [...new Set(health.obstacles.map(({ code }) => code))].map((code) => ({ code, message: REASONS[code] })),
    warnings: health.warnings.length === 0 ? [] : [AT_RISK],
    keyspaces: health.keyspaces.map((one) => ({
      ...one,
      definition: { ...one.definition, name: keyspace(one.definition.name) },
    })),
    groups: health.groups.map((one) => ({ ...one, group: group(one.group) })),
    calls: health.calls.map((one) => ({ ...one, keyspace: keyspace(one.keyspace) })),
    repairs: byKeyspace(health.repairs),
    siblings: byKeyspace(health.siblings),
    lostUpdates: byKeyspace(health.lostUpdates ?? {}),
    sizes: (health.sizes ?? []).map((one) => ({ ...one, keyspace: keyspace(one.keyspace) })),
    events: [],
  }
}
