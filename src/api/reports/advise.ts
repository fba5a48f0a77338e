/**
 * The caller's side of `store.advise()`: it has every member and this process sample their calls, and replays those (core/advice).
 *
 * The period has up to four parts with a sample each. So a busy process is sampled at several times, and a member that comes or goes
 * misses only some parts. The answers carry the member's clock, and the quickest one tells best how far that is ahead (as in NTP).
 */
import { adviceFor, adviceForCp, type Advice } from '../../core/advice/advice.ts'
import { UNASKED_MS_MAX } from '../../core/advice/samplers.ts'
import type { ProcessSample } from '../../core/advice/traffic.ts'
import { invalid, QuorateError } from '../../core/base/errors.ts'
import { shown } from '../../core/base/shape.ts'
import { presentIn } from '../../core/model/membership/layout.ts'
import { inEffect } from '../../core/model/membership/placement.ts'
import { definitionFingerprint, type KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { SAMPLED_WRITES_MAX, type Sampled, type SampleRequest } from '../../core/protocol/sample-message.ts'
import { randomId } from '../../runtime/membership/temporary-link.ts'
import { clearTimeout, nextTurn, setTimeout, sleep } from '../../runtime/system/timers.ts'
import { SILENT, silentMsOf, type ClusterReports, type ClusterReportsConfig } from './cluster-reports.ts'

export const ADVICE_MS = { usual: 60_000, min: 1_000, max: 3_600_000 } as const

/** The process that asks. */
export interface Asker extends Omit<ClusterReportsConfig, 'granted'> {
  readonly reports: ClusterReports
  readonly name: string
  readonly zone: string
  readonly isFleet: boolean
  readonly frameBytesMax: number
  /** Looks the keyspace up again, since it can be changed or dropped meanwhile. */
  readonly registered: () => Promise<KeyspaceDefinition | undefined>
}

const PARTS_MAX = 4
const PART_MS_MIN = 2_500
/** The samples of one part have about so many writes together, which bounds the time of the replays. */
const PART_WRITES = 8_192
const PROCESS_WRITES_MIN = 256
/** What a write, a read and their share of the probes take in a message at most: once, and for each copy. */
const WRITE_BYTES = { once: 84, perCopy: 10 } as const
const ASK_MS = { min: 20, max: 250 } as const
/** The replays let the application run after this time. */
const COMPUTE_MS = 2

/** Throws `QUORATE_INVALID_OPTION`. */
export function durationOf(durationMs: unknown = ADVICE_MS.usual): number {
  if (typeof durationMs === 'number' && durationMs >= ADVICE_MS.min && durationMs <= ADVICE_MS.max) return durationMs
  throw invalid(`durationMs is ${shown(durationMs)}: use ${ADVICE_MS.min} to ${ADVICE_MS.max} milliseconds`)
}

export async function advise(
  asker: Asker,
  first: KeyspaceDefinition,
  { durationMs, signal }: { readonly durationMs: number; readonly signal: AbortSignal | undefined },
): Promise<Advice> {
  const { engine, membership, reports, isFleet } = asker
  if (first.mode === 'cp') return adviceForCp(inEffect(first, membership.layout))
  const parts = Math.min(PARTS_MAX, Math.max(1, Math.floor(durationMs / PART_MS_MIN)))
  const watch = new Watch(asker, first, signal)
  const periods = await Promise.all(
    Array.from({ length: parts }, (_, part) => watch.part((part * durationMs) / parts, durationMs / parts)),
  )
  // Without a majority, the options from the start are the best that is known.
  const definition = await asker.registered().catch((error: unknown) => {
    if (error instanceof QuorateError && error.retry === 'safe') return first
    throw error
  })
  if (definition === undefined || definitionFingerprint(definition) !== definitionFingerprint(first))
    throw new QuorateError('QUORATE_KEYSPACE_DROPPED', `${first.name} was dropped while its calls were watched`)
  const { unknown, hasUnwatchedWrites } = watch
  const isAltered = definition.revised?.number !== first.revised?.number
  const steps = adviceFor({
    definition,
    membership: { ...membership },
    isFleet,
    isAltered,
    hasUnwatchedWrites,
    durationMs,
    periods,
    unknown,
  })
  for (;;) {
    for (const untilMs = engine.system.monotonicMs() + COMPUTE_MS; engine.system.monotonicMs() < untilMs;) {
      const step = steps.next()
      if (step.done === true) return step.value
    }
    await nextTurn()
    reports.checkOpen(signal)
  }
}

class Watch {
  readonly unknown: Record<string, string> = {}
  hasUnwatchedWrites = false
  readonly #asker: Asker
  readonly #definition: KeyspaceDefinition
  readonly #signal: AbortSignal | undefined
  readonly #beganAtMs: number
  /** Once it is set, all parts end with it. */
  #overslept: QuorateError | undefined

  constructor(asker: Asker, definition: KeyspaceDefinition, signal: AbortSignal | undefined) {
    this.#asker = asker
    this.#definition = definition
    this.#signal = signal
    this.#beganAtMs = this.#nowMs
  }

  get #nowMs(): number {
    return this.#asker.engine.system.monotonicMs()
  }

  /** The samples of one part. The members that give none are noted in `unknown`. */
  async part(afterMs: number, spanMs: number): Promise<ProcessSample[]> {
    const { membership, peers, reports, name, zone, frameBytesMax } = this.#asker
    while (this.#nowMs < this.#beganAtMs + afterMs) await this.#pause(this.#beganAtMs + afterMs - this.#nowMs)
    const others = presentIn(membership.layout).filter((member) => member !== peers.local)
    const share = Math.max(PROCESS_WRITES_MIN, PART_WRITES / Math.max(1, others.length))
    const bytes = WRITE_BYTES.once + WRITE_BYTES.perCopy * inEffect(this.#definition, membership.layout).n
    const writesMax = Math.ceil(Math.min(SAMPLED_WRITES_MAX, share, frameBytesMax / 2 / bytes))
    const keyspace = definitionFingerprint(this.#definition)
    const take = async (member: number | undefined): Promise<ProcessSample[]> => {
      const process =
        member === undefined
          ? { name, zone, local: peers.local }
          : { name: reports.nameOf(member), zone: membership.members[member]?.zone ?? '', local: member }
      const taken = await this.#sample(member, { kind: 'sample', id: randomId(), keyspace, spanMs, writesMax })
      if (typeof taken !== 'string') return [{ ...process, ...taken }]
      this.unknown[process.name] = taken
      return []
    }
    return (await Promise.all([undefined, ...others].map(take))).flat()
  }

  /** Repeats the request until the sample is there. Returns a phrase that says why if it never comes. */
  async #sample(
    member: number | undefined,
    request: SampleRequest,
  ): Promise<Pick<ProcessSample, 'sample' | 'aheadMs' | 'errorMs'> | string> {
    const { reports } = this.#asker
    const endsAtMs = this.#nowMs + request.spanMs
    let clock = { aheadMs: 0, errorMs: Infinity }
    let firstMs: number | undefined
    for (;;) {
      reports.checkOpen(this.#signal)
      if (member !== undefined && !(await this.#reaches(member))) return SILENT
      const askedAtMs = this.#nowMs
      const answer = await this.#ask(member, { ...request, spanMs: Math.max(0, endsAtMs - askedAtMs) })
      this.#checkAwake(askedAtMs)
      if (answer === undefined) return SILENT
      if (answer.isBusy) return 'is being watched by too many others'
      const errorMs = (this.#nowMs - askedAtMs) / 2
      if (errorMs < clock.errorMs) clock = { aheadMs: answer.nowMs - askedAtMs - errorMs, errorMs }
      firstMs ??= answer.nowMs
      const { sample } = answer
      if (sample !== undefined) return sample.fromMs === firstMs ? { sample, ...clock } : 'has lost its sample'
      await this.#pause(Math.max(ASK_MS.min, endsAtMs - this.#nowMs))
    }
  }

  /** A link that has just broken gets the time of an answer to come back. */
  async #reaches(member: number): Promise<boolean> {
    const { peers } = this.#asker
    const untilMs = this.#nowMs + silentMsOf(peers.latencyMs(member))
    while (!peers.usable(member, this.#nowMs) && this.#nowMs < untilMs) await this.#pause(ASK_MS.min)
    return peers.usable(member, this.#nowMs)
  }

  /** The members give their samples up if this process stands still for too long, which is no fault of theirs. */
  #checkAwake(sinceMs: number): void {
    if (this.#overslept === undefined && this.#nowMs - sinceMs < UNASKED_MS_MAX) return
    const message = `this process was paused while it watched ${this.#definition.name}, and the samples have expired: ask again`
    throw (this.#overslept ??= new QuorateError('QUORATE_TIMEOUT', message, { retry: 'safe' }))
  }

  #ask(member: number | undefined, request: SampleRequest): Promise<Sampled | undefined> {
    const { engine, peers } = this.#asker
    let cleanUp = (): void => {}
    return new Promise<Sampled | undefined>((resolve) => {
      const forget = engine.members.requestSample(member, request, (answer) => {
        if (answer.kind === 'sampled') resolve(answer)
        else this.hasUnwatchedWrites = true
      })
      const timer = setTimeout(resolve, silentMsOf(member === undefined ? 0 : peers.latencyMs(member)), undefined)
      cleanUp = () => {
        clearTimeout(timer)
        forget()
      }
    }).finally(() => cleanUp())
  }

  async #pause(ms: number): Promise<void> {
    const sinceMs = this.#nowMs
    await sleep(Math.min(ASK_MS.max, ms))
    this.#asker.reports.checkOpen(this.#signal)
    this.#checkAwake(sinceMs)
  }
}
