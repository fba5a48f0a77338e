/** The fields of the messages with which a member samples the calls of its application. */
import {
  SAMPLED_WRITES_MAX,
  WRITE_KINDS,
  type Probe,
  type Sampled,
  type SampledLink,
  type SampledRead,
  type SampledWrite,
  type SampleRequest,
  type TrafficSample,
  type WriteTiming,
} from '../../core/protocol/sample-message.ts'
import {
  amount,
  fields,
  flag,
  float64,
  list,
  oneOf,
  only,
  optional,
  text,
  uint16,
  uint32,
  uint8,
  whole,
  type Table,
} from './fields.ts'

const instant = only(float64, Number.isFinite, (value) => `${value} is no time`)
const byPosition = list(uint8, optional(amount))

const read: Table<SampledRead> = { key: uint32, level: uint8, atMs: instant, timeoutMs: amount }

const write: Table<SampledWrite> & { readonly kind: unknown } = {
  ...read,
  kind: oneOf(WRITE_KINDS, (index) => `unknown kind ${index} of a write`),
  clockMs: instant,
  timing: optional(
    fields<WriteTiming>({ usable: uint32, first: optional(uint8), dotMs: amount, storedMs: byPosition }),
  ),
}

const traffic = fields<TrafficSample>({
  layout: optional(whole),
  fromMs: instant,
  completeUntilMs: instant,
  untilMs: instant,
  readCount: whole,
  writeCount: whole,
  failedCount: whole,
  hasBoundedReads: flag,
  levels: list(uint8, text(65_535)),
  links: list(uint16, optional(fields<SampledLink>({ latencyMs: amount, pingMs: amount }))),
  reads: list(uint16, fields<SampledRead>(read)),
  writes: list(uint16, fields<SampledWrite>(write)),
  probes: list(uint16, fields<Probe>({ key: uint32, atMs: instant, tookMs: byPosition, differs: flag })),
})

export const sample: Table<SampleRequest> = {
  id: whole,
  keyspace: whole,
  spanMs: amount,
  writesMax: only(
    uint16,
    (count) => count > 0 && count <= SAMPLED_WRITES_MAX,
    (count) => `a sample cannot have ${count} writes`,
  ),
}

export const sampled: Table<Sampled> = { id: whole, nowMs: instant, isBusy: flag, sample: optional(traffic) }
