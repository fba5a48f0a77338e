/**
 * Takes one sample of the calls that this process makes on a keyspace. It changes no call.
 *
 * A write goes to all replicas, so the sampler only has to note their answers, also those after the end of the call. A read asks few
 * replicas, so now and then a probe asks all of them for the digest of the same key. A probe is no operation: it is never repeated, it
 * repairs nothing, and the coordinator's estimates do not learn of it.
 *
 * Whether a read is stale depends on every write of its key just before it. So the sample has all writes until it is full, and no
 * call after that. Reads are thinned out evenly instead.
 */
import type { Membership } from '../model/membership/membership.ts'
import type { Peers } from '../peers/peers.ts'
import type { Assigned, ReadAnswer, Refused, Written } from '../protocol/message.ts'
import type {
  Probe,
  SampledRead,
  SampledWrite,
  SampleRequest,
  TrafficSample,
  WriteTiming,
} from '../protocol/sample-message.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { GetCall, PutCall } from '../requests/coordinator-calls.ts'
import type { WriteClock } from '../requests/write-clock.ts'
import type { PositionSet } from '../model/quorum/quorum.ts'

export interface SamplerHost {
  readonly peers: Peers
  readonly membership: Membership
  readonly clock: WriteClock
  readonly nextProbeId: () => number
}

/** A write that has ended with a later one of its key, and has sent nothing itself. */
export type SharedWrite = Pick<PutCall, 'keyspace' | 'key' | 'level' | 'replaces' | 'calledAtMs' | 'timeoutMs'>

type Mutable<Of> = { -readonly [Field in keyof Of]: Of[Field] }

/** A write or a probe whose answers are still being noted. */
interface Awaited {
  readonly replicas: readonly number[]
  readonly sentAtMs: number
  readonly deadlineMs: number
  /** The positions that have yet to answer. */
  positions: PositionSet
  readonly times: (number | undefined)[]
  readonly write?: SampledWrite
  readonly timing?: Mutable<WriteTiming>
  readonly probe?: Mutable<Probe>
  digest?: number
}

/** A sample has one probe for so many writes at most, and its probes are at least so far apart. */
const WRITES_PER_PROBE = 16
const PROBE_PAUSE_MS_MIN = 20
/** Further levels count as the keyspace's own. */
const LEVELS_MAX = 16

export class CallSampler {
  readonly keyspace: number
  readonly #host: SamplerHost
  readonly #layout: number
  readonly #writesMax: number
  readonly #fromMs: number
  readonly #untilMs: number
  #completeUntilMs: number
  #readCount = 0
  #writeCount = 0
  #failedCount = 0
  #hasBoundedReads = false
  /** One in so many reads is kept. */
  #stride = 1
  #reads: SampledRead[] = []
  readonly #writes = new Set<SampledWrite>()
  readonly #probes: Probe[] = []
  #probeAtMs = -Infinity
  readonly #levels: string[] = []
  /** By request id. */
  readonly #awaited = new Map<number, Awaited>()

  constructor({ keyspace, spanMs, writesMax }: SampleRequest, host: SamplerHost, nowMs: number) {
    this.keyspace = keyspace
    this.#host = host
    this.#layout = host.membership.layout.number
    this.#writesMax = writesMax
    this.#fromMs = nowMs
    this.#untilMs = this.#completeUntilMs = nowMs + spanMs
  }

  /** A read has sent its requests, or is over already. */
  read(call: GetCall, now: Now, step: Step): void {
    const { monoMs } = now
    if (monoMs >= this.#untilMs) return
    if (monoMs >= this.#probeAtMs) this.#probe(call, monoMs, step)
    this.#hasBoundedReads ||= call.mayStayUnsettled === true
    if (isStepOfWrite(call) || this.#readCount++ % this.#stride !== 0 || monoMs >= this.#completeUntilMs) return
    const timeoutMs = call.timeoutMs ?? call.keyspace.timeoutMs
    this.#reads.push({ key: keyOf(call), level: this.#levelOf(call), atMs: monoMs, timeoutMs })
    if (this.#reads.length <= this.#writesMax) return
    this.#reads = this.#reads.filter((_, at) => at % 2 === 0)
    this.#stride *= 2
  }

  /** A write has begun under this request id. */
  write(call: PutCall, id: number, now: Now): void {
    if (call.isSecondCopy === true || call.wasSent === true || !this.#takesWrite(now)) return
    const { monoMs: sentAtMs } = now
    const list = call.keyspace.listOf(call.key)
    const times = list.replicas.map(() => undefined)
    const { usable: positions } = this.#host.peers.view(list, sentAtMs)
    const timing = { usable: positions, first: undefined, dotMs: 0, storedMs: times }
    const write = this.#keep(call, timing, now)
    const deadlineMs = sentAtMs + call.keyspace.timeoutMs
    this.#awaited.set(id, { replicas: list.replicas, sentAtMs, deadlineMs, positions, times, write, timing })
  }

  shared(call: SharedWrite, now: Now): void {
    if (this.#takesWrite(now)) this.#keep(call, undefined, now)
  }

  /** An update whose read fails is a write that sends nothing. A set goes on without its read. */
  failed(call: GetCall | PutCall, now: Now): void {
    if (now.monoMs >= this.#untilMs || (call.kind === 'get' && call.mayBePartial === true)) return
    this.#failedCount++
    if (call.kind === 'put' || !isStepOfWrite(call) || !this.#takesWrite(now)) return
    const { keyspace, key } = call
    const { usable } = this.#host.peers.view(keyspace.listOf(key), now.monoMs)
    const replaces = call.mayBePartial === undefined ? 'current' : 'seen'
    this.#keep({ keyspace, key, replaces }, { usable, first: undefined, dotMs: 0, storedMs: [] }, now)
  }

  /** Answers to a call can come under a second id from now on. */
  renamed({ from, to }: { readonly from: number; readonly to: number }): void {
    const awaited = this.#awaited.get(from)
    if (awaited !== undefined) this.#awaited.set(to, awaited)
  }

  answered(answer: Assigned | ReadAnswer | Refused | Written, id: number, from: number, nowMs: number): void {
    const awaited = this.#awaited.get(id)
    const position = awaited?.replicas.indexOf(from) ?? -1
    if (awaited === undefined || position < 0 || !(awaited.positions & (1 << position))) return
    const { timing, probe } = awaited
    const tookMs = Math.max(0, nowMs - awaited.sentAtMs)
    if (answer.kind === 'refused') return this.#refused(awaited, position, answer)
    if (answer.kind === 'read-answer') {
      if (probe === undefined) return
      probe.differs ||= (awaited.digest ??= answer.digest) !== answer.digest
    } else if (answer.kind === 'assigned' && timing !== undefined) {
      timing.first = position
      timing.dotMs = tookMs
      if (answer.isUnflushed === true) return
    }
    awaited.times[position] = tookMs
    awaited.positions &= ~(1 << position)
    if (awaited.positions === 0) this.#awaited.delete(id)
  }

  /** The sample, once its time is over and no answer is awaited any more. */
  result(nowMs: number): TrafficSample | undefined {
    if (nowMs < this.#untilMs) return undefined
    for (const { positions, deadlineMs } of this.#awaited.values())
      if (positions !== 0 && nowMs < deadlineMs) return undefined
    const { peers, membership } = this.#host
    return {
      layout: membership.layout.number === this.#layout ? this.#layout : undefined,
      fromMs: this.#fromMs,
      completeUntilMs: this.#completeUntilMs,
      untilMs: this.#untilMs,
      readCount: this.#readCount,
      writeCount: this.#writeCount,
      failedCount: this.#failedCount,
      hasBoundedReads: this.#hasBoundedReads,
      levels: this.#levels,
      links: membership.members.map((_, member) => {
        if (!peers.usable(member, nowMs)) return undefined
        const pingMs = member === peers.local ? 0 : peers.linkTo(member).pingMs
        return { latencyMs: Math.max(0, peers.latencyMs(member)), pingMs }
      }),
      reads: this.#reads,
      writes: [...this.#writes],
      probes: this.#probes,
    }
  }

  /** An update that has come too late begins again, and counts then. */
  #refused(awaited: Awaited, position: number, { code }: Refused): void {
    const { write } = awaited
    if (write !== undefined && code === 'unknown-keyspace') return
    awaited.positions &= ~(1 << position)
    if (write === undefined || code !== 'not-current') return
    awaited.positions = 0
    this.#writes.delete(write)
    this.#writeCount--
  }

  /** Counts a write, and returns whether the sample has room for it. */
  #takesWrite({ monoMs }: Now): boolean {
    if (monoMs >= this.#untilMs) return false
    this.#writeCount++
    const isFull = this.#writes.size >= this.#writesMax || this.#awaited.size >= 2 * this.#writesMax
    if (isFull) this.#completeUntilMs = Math.min(this.#completeUntilMs, monoMs)
    return monoMs < this.#completeUntilMs
  }

  #keep(call: SharedWrite, timing: WriteTiming | undefined, now: Now): SampledWrite {
    const { replaces, calledAtMs: atMs = now.monoMs } = call
    const kind = replaces === 'current' ? 'update' : replaces === 'held' || replaces === 'seen' ? 'set' : 'put'
    const clockMs = this.#host.clock.readMs(now) - (now.monoMs - atMs)
    const timeoutMs = call.timeoutMs === undefined ? call.keyspace.timeoutMs : call.timeoutMs + now.monoMs - atMs
    const write = { key: keyOf(call), level: this.#levelOf(call), atMs, timeoutMs, kind, clockMs, timing } as const
    this.#writes.add(write)
    return write
  }

  #probe(call: GetCall, sentAtMs: number, step: Step): void {
    const { keyspace, key } = call
    const list = keyspace.listOf(key)
    const { replicas } = list
    const { usable: positions } = this.#host.peers.view(list, sentAtMs)
    const id = this.#host.nextProbeId()
    const times = replicas.map(() => undefined)
    const probe = { key: keyOf(call), atMs: sentAtMs, tookMs: times, differs: false }
    const evenPauseMs = ((this.#untilMs - this.#fromMs) * WRITES_PER_PROBE) / this.#writesMax
    this.#probeAtMs = sentAtMs + Math.max(PROBE_PAUSE_MS_MIN, evenPauseMs)
    this.#probes.push(probe)
    this.#awaited.set(id, { replicas, sentAtMs, deadlineMs: sentAtMs + keyspace.timeoutMs, positions, times, probe })
    const request = { kind: 'read', id, round: 0, keyspace: keyspace.fingerprint, key, digest: true } as const
    for (const [position, replica] of replicas.entries()) if (positions & (1 << position)) step.send(replica, request)
  }

  #levelOf({ level }: Pick<GetCall, 'level'>): number {
    if (level === undefined) return 0
    const text = String(level)
    if (!this.#levels.includes(text) && this.#levels.length < LEVELS_MAX) this.#levels.push(text)
    return this.#levels.indexOf(text) + 1
  }
}

function isStepOfWrite({ mayBePartial, viaCoordinatingReplica }: GetCall): boolean {
  return mayBePartial !== undefined || viaCoordinatingReplica !== undefined
}

function keyOf({ keyspace, key }: Pick<GetCall, 'keyspace' | 'key'>): number {
  return keyspace.hashOf(key) >>> 0
}
