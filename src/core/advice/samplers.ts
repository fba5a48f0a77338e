/**
 * The samples that this process is taking, by the id of their request. The coordinator tells it of calls and answers only while
 * there is one.
 */
import { QuorateError } from '../base/errors.ts'
import type { ToCoordinator } from '../protocol/message.ts'
import { PROBE_IDS } from '../protocol/request-ids.ts'
import type { Sampled, SampleRequest, Unwatched } from '../protocol/sample-message.ts'
import type { Now, Step } from '../protocol/step.ts'
import type { Call } from '../requests/coordinator-calls.ts'
import { CallSampler, type SamplerHost, type SharedWrite } from './sampler.ts'

/** A process that asks for advice has two at a time, while it waits for the last answers of the earlier one. */
const SAMPLERS_MAX = 8
/** A sample is given up if its request is not repeated for this long. */
export const UNASKED_MS_MAX = 10_000

interface RunningSampler {
  readonly sampler: CallSampler
  /** The link over which it was asked for; `undefined` within this process. */
  readonly asker: object | undefined
  askedAtMs: number
  hasUnwatchedWrites: boolean
}

export class Samplers {
  /** Whether any sample is being taken. */
  isActive = false
  readonly #host: SamplerHost
  readonly #running = new Map<number, RunningSampler>()
  #probes = 0

  constructor(host: Omit<SamplerHost, 'nextProbeId'>) {
    this.#host = { ...host, nextProbeId: () => PROBE_IDS + this.#probes++ }
  }

  /** Starts a sample, or answers with it once it is complete. The rights of the request hold only for the keyspace that it names. */
  answer(request: SampleRequest, asker: object | undefined, { monoMs: nowMs }: Now): readonly (Sampled | Unwatched)[] {
    const { id, keyspace } = request
    const known = this.#running.get(id)
    if (known === undefined ? this.#running.size >= SAMPLERS_MAX : known.sampler.keyspace !== keyspace)
      return [{ kind: 'sampled', id, nowMs, isBusy: true, sample: undefined }]
    const { sampler = new CallSampler(request, this.#host, nowMs), hasUnwatchedWrites = false } = known ?? {}
    const sample = sampler.result(nowMs)
    if (sample === undefined) this.#running.set(id, { sampler, asker, askedAtMs: nowMs, hasUnwatchedWrites })
    else this.#running.delete(id)
    this.isActive = this.#running.size > 0
    const answer = { kind: 'sampled', id, nowMs, isBusy: false, sample } as const
    return sample !== undefined && hasUnwatchedWrites ? [{ kind: 'unwatched', id }, answer] : [answer]
  }

  /** The replica in this process has got a write over a client's link, for the keyspace with these records. */
  clientWrote(link: object, keyspace: number): void {
    for (const running of this.#running.values())
      running.hasUnwatchedWrites ||= running.sampler.keyspace === keyspace && running.asker !== link
  }

  began(call: Call, id: number, now: Now, step: Step): void {
    if (call.kind !== 'get' && call.kind !== 'put') return
    for (const { sampler } of this.#running.values()) {
      if (sampler.keyspace !== call.keyspace.storageId) continue
      if (call.kind === 'get') sampler.read(call, now, step)
      else sampler.write(call, id, now)
    }
  }

  /** A call that its caller has given up is no failure, and neither is an update that has to begin again. */
  ended(call: Call | undefined, result: unknown, now: Now): void {
    if (!(result instanceof QuorateError) || (call?.kind !== 'get' && call?.kind !== 'put')) return
    if (result.code === 'QUORATE_ABORTED' || result.code === 'QUORATE_CONDITION_FAILED') return
    for (const { sampler } of this.#running.values())
      if (sampler.keyspace === call.keyspace.storageId) sampler.failed(call, now)
  }

  shared(write: SharedWrite, now: Now): void {
    for (const { sampler } of this.#running.values())
      if (sampler.keyspace === write.keyspace.storageId) sampler.shared(write, now)
  }

  renamed(ids: { readonly from: number; readonly to: number }): void {
    for (const { sampler } of this.#running.values()) sampler.renamed(ids)
  }

  answered(answer: ToCoordinator, from: number, { monoMs }: Now): void {
    const { kind } = answer
    if (kind !== 'written' && kind !== 'assigned' && kind !== 'read-answer' && kind !== 'refused') return
    const count = answer.kind === 'written' ? (answer.count ?? 1) : 1
    for (const { sampler } of this.#running.values())
      for (let index = 0; index < count; index++) sampler.answered(answer, answer.id + index, from, monoMs)
  }

  tick({ monoMs }: Now): void {
    for (const [id, { askedAtMs }] of this.#running) if (monoMs - askedAtMs > UNASKED_MS_MAX) this.#running.delete(id)
    this.isActive = this.#running.size > 0
  }
}
