/**
 * The caller's side of the request `report`: it asks the members, and waits while they work.
 *
 * No member can hold the caller up. One that is away, falls silent or makes no progress gets a phrase that says so in
 * place of its report.
 */
import { QuorateError } from '../../core/base/errors.ts'
import { presentIn, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { nameIn, type Membership } from '../../core/model/membership/membership.ts'
import { nameFor } from '../../core/model/membership/places.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import type { Peers } from '../../core/peers/peers.ts'
import type { ReplicaState, Reported, ReportRequest } from '../../core/protocol/report-message.ts'
import type { GrantedRights } from '../../runtime/access/granted-rights.ts'
import type { Engine } from '../../runtime/engine.ts'
import { randomId } from '../../runtime/membership/temporary-link.ts'
import { until } from '../../runtime/system/until.ts'
import type { CallOptions } from '../calls/call-options.ts'
import { performance, sleep } from '../../runtime/system/timers.ts'

export interface ClusterReportsConfig {
  readonly engine: Engine
  readonly membership: Membership
  readonly peers: Peers
  readonly granted: GrantedRights
}

export interface Question extends CallOptions {
  readonly topic: ReportRequest['topic']
  /** All keyspaces by default. */
  readonly keyspace?: KeyspaceDefinition | undefined
  /** The indexes of the members to ask. All by default. */
  readonly members?: readonly number[]
}

/** By member: its report, or a phrase that says why there is none. */
export type Reports = ReadonlyMap<number, Reported | string>

export const SILENT = 'does not answer'
const ASK_MS_MAX = 200
/** A member is given up after this much silence, and a few round trips. */
const SILENT_MS = 2_000
const SILENT_ROUND_TRIPS = 4
/** Work that does not advance is given up after this time. */
const STUCK_MS = 30_000

export class ClusterReports {
  /** The progress of the running question, in words; empty if none runs. */
  progress = ''
  readonly #config: ClusterReportsConfig

  constructor(config: ClusterReportsConfig) {
    this.#config = config
  }

  get layout(): ClusterLayout {
    return this.#config.membership.layout
  }

  /** The name under which programs know a member. */
  nameOf(member: number): string {
    return nameFor(this.layout, nameIn(this.#config.membership, member))
  }

  /** Throws `QUORATE_FORBIDDEN` unless this process may ask about these keys, or about all if no keyspace is named. */
  checkRights(what: string, keyspace?: string): void {
    const { granted } = this.#config
    if (keyspace === undefined) granted.checkMembership(what)
    else granted.check(keyspace, what, (rights) => rights.toReadFrom(''))
  }

  /** Members that are not done after `timeoutMs` count as unknown. Throws `QUORATE_ABORTED` and `QUORATE_CLOSED`. */
  async ask(question: Question): Promise<Reports> {
    const { members = presentIn(this.layout), topic } = question
    const done = new Map<number, number>()
    const advanced = (member: number, records: number | undefined): void => {
      if (records === undefined) done.delete(member)
      else done.set(member, records)
      const each = [...done].map(([one, count]) => `${this.nameOf(one)} ${count}`).join(', ')
      const verb = topic === 'sync' ? 'exchanged' : 'counted'
      this.progress =
        done.size === 0 || topic === 'busy-keys' || topic === 'flush' ? '' : `records ${verb} so far: ${each}`
    }
    const asking = members.map(async (member) => {
      const report = await this.#askMember(member, question, advanced).finally(() => advanced(member, undefined))
      return [member, report] as const
    })
    return new Map(await Promise.all(asking))
  }

  /** By member: its state, or a phrase that says why that is not known. */
  async states(question: Omit<Question, 'topic'> = {}): Promise<ReadonlyMap<number, ReplicaState | string>> {
    return statesIn(await this.ask({ ...question, topic: 'state' }))
  }

  /** Like `states`, but each member with a disk first flushes, so that a stall shows in an idle cluster too. */
  async statesAfterFlush(question: Omit<Question, 'topic'> = {}): Promise<ReadonlyMap<number, ReplicaState | string>> {
    return statesIn(await this.ask({ ...question, topic: 'flush' }))
  }

  async #askMember(
    member: number,
    { topic, keyspace, signal, timeoutMs = Infinity }: Question,
    advanced: (member: number, records: number) => void,
  ): Promise<Reported | string> {
    const { engine, peers } = this.#config
    const fingerprint = keyspace === undefined ? 0 : definitionFingerprint(keyspace)
    const request = { kind: 'report', id: randomId(), topic, keyspace: fingerprint } as const
    const beganAtMs = performance.now()
    for (let [pauseMs, progress, advancedAtMs] = [2, 0, beganAtMs]; ; pauseMs = Math.min(ASK_MS_MAX, 2 * pauseMs)) {
      const isAway = (): boolean => !peers.usable(member, engine.system.monotonicMs())
      this.checkOpen(signal)
      if (isAway()) return SILENT
      const last: { report?: Reported } = {}
      const forget = engine.members.requestReport(member, request, (report) => (last.report = report))
      const silentMs = silentMsOf(peers.latencyMs(member))
      await until(() => last.report !== undefined || isAway() || engine.isStopped || signal?.aborted === true, {
        withinMs: Math.min(silentMs, beganAtMs + timeoutMs - performance.now()),
        everyMs: 2,
      })
      forget()
      this.checkOpen(signal)
      if (last.report === undefined) return SILENT
      if (last.report.isDone) return last.report
      const nowMs = performance.now()
      if (last.report.progress !== progress) [progress, advancedAtMs] = [last.report.progress, nowMs]
      if (nowMs + pauseMs - beganAtMs >= timeoutMs || nowMs - advancedAtMs >= STUCK_MS)
        return 'has not finished in time'
      advanced(member, progress)
      await sleep(pauseMs)
    }
  }

  /** Throws `QUORATE_ABORTED` or `QUORATE_CLOSED`. */
  checkOpen(signal: AbortSignal | undefined): void {
    if (signal?.aborted === true) throw new QuorateError('QUORATE_ABORTED', 'the wait for the replicas was aborted')
    if (this.#config.engine.isStopped) throw new QuorateError('QUORATE_CLOSED', 'this store is closed')
  }
}

/** How long a member with this round trip may take to answer. */
export function silentMsOf(latencyMs: number): number {
  return SILENT_MS + SILENT_ROUND_TRIPS * latencyMs
}

export function statesIn(reports: Reports): ReadonlyMap<number, ReplicaState | string> {
  return new Map(
    [...reports].map(([member, report]) => [member, typeof report === 'string' ? report : (report.state ?? SILENT)]),
  )
}
