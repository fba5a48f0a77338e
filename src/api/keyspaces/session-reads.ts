/**
 * Gives a scan or a watcher the guarantees of its session. Their reads ask the usual replicas, and a key that the session tracks is
 * read again if the answer lacks what the session has seen of it. They add no key to the session, which a long scan would fill.
 */
import type { GetResult } from '../../core/ap/get-plan.ts'
import type { ScanResult } from '../../core/ap/scan.ts'
import { isAhead, isReached, orderOf, type ScanStart } from '../../core/base/key-order.ts'
import type { Level } from '../../core/model/quorum/level.ts'
import { covers } from '../../core/model/records/causal-context.ts'
import { contextOf } from '../../core/model/records/merge.ts'
import type { StoredRecord } from '../../core/model/records/record.ts'
import type { Keyspace } from '../../core/requests/keyspace.ts'
import type { CallGate } from '../../runtime/calls/call-gate.ts'
import type { CallOptions } from '../calls/call-options.ts'
import { PassThrough, start } from '../calls/tickets.ts'
import { withReads } from './page-reads.ts'
import type { Session } from './session.ts'

interface SessionReadsConfig extends CallOptions {
  readonly session: Session
  readonly gate: CallGate
  readonly keyspace: Keyspace
  readonly level: Level | undefined
}

/** The most keys that are read again at once. */
const READS_MAX = 16

export class SessionReads {
  readonly #config: SessionReadsConfig

  constructor(config: SessionReadsConfig) {
    this.#config = config
  }

  /** Resolves to a later state of the key if the session needs one, and to `undefined` if this record will do. */
  async renew(key: string, record: StoredRecord | undefined): Promise<GetResult | undefined> {
    const { session, gate, keyspace, level, timeoutMs, signal } = this.#config
    const atLeast = session.seen(keyspace.name, key)
    if (atLeast === undefined) return undefined
    if (covers(contextOf(record), atLeast)) {
      session.see(keyspace.name, key, contextOf(record))
      return undefined
    }
    const [tag, exposedIn] = [new PassThrough<GetResult>(), session.exposedIn(keyspace.name, key)]
    const later = await start(gate, { kind: 'get', tag, keyspace, key, level, timeoutMs, atLeast, exposedIn }, signal)
    session.read(keyspace.name, key, later, atLeast)
    return later
  }

  /** The page with the session's own writes. */
  complete(page: ScanResult, where: ScanStart): Promise<ScanResult> {
    const { session, keyspace } = this.#config
    const order = orderOf(where)
    const isInPage = (key: string): boolean => isAhead(key, where) && isReached(key, page.next, order)
    const keys = [...session.keysIn(keyspace.name)].filter(isInPage)
    return withReads(page, { keys, order, atOnce: () => READS_MAX, read: (key, record) => this.renew(key, record) })
  }
}
