/** The fields of the messages about layouts. A layout is sent as JSON, as it is stored. */
import { parseLayout, type ClusterLayout } from '../../core/model/membership/layout.ts'
import { POSITIONS_MAX } from '../../core/model/quorum/quorum.ts'
import type { GroupVote, ChangeRequest, ChangeResponse } from '../../core/protocol/layout-message.ts'
import { Malformed } from './bytes.ts'
import { fields, flag, list, oneOf, only, text, uint16, uint8, union, whole, type Field } from './fields.ts'

/** Fits all members with the longest names and addresses, which exceeds the limit of a `text`. */
const LAYOUT_BYTES_MAX = 262_144
const ID_BYTES_MAX = 64
const URL_BYTES_MAX = 512
const GROUP_BYTES_MAX = 300

/** Each layout is sent over every link in both directions, so the last one is cached in both forms. */
let written: { readonly layout: ClusterLayout | undefined; readonly bytes: Uint8Array } = {
  layout: undefined,
  bytes: new Uint8Array(),
}
let lastRead = written

/** Zero bytes encode `undefined`. */
export const optionalLayout: Field<ClusterLayout | undefined> = {
  write: (writer, value) => {
    if (value !== written.layout) written = { layout: value, bytes: Buffer.from(JSON.stringify(value) ?? '') }
    writer.bytes(written.bytes)
  },
  read: (reader) => {
    const bytes = reader.bytes(LAYOUT_BYTES_MAX)
    if (bytes.length === 0) return undefined
    if (Buffer.compare(bytes, lastRead.bytes) !== 0) {
      lastRead = { layout: parseLayout(new TextDecoder().decode(bytes)), bytes: new Uint8Array(bytes) }
    }
    if (lastRead.layout === undefined) throw new Malformed('a layout is not valid')
    return lastRead.layout
  },
}

export const layout = only(
  optionalLayout,
  (value) => value !== undefined,
  () => 'a layout is missing',
) as Field<ClusterLayout>

const id = text(ID_BYTES_MAX)
const ids = list(uint8, id)
/** By the index of a member; empty where it is not known. */
export const urls: Field<readonly string[]> = list(uint8, text(URL_BYTES_MAX))

export const change: Field<ChangeRequest> = union<ChangeRequest>('reconfigure', {
  nothing: {},
  add: { id, zone: id, url: text(URL_BYTES_MAX), isSpare: flag, urls },
  remove: { id },
  'hand-over': { id },
  set: { ids },
  copies: {
    keyspace: whole,
    n: only(
      uint8,
      (n) => n >= 1 && n <= POSITIONS_MAX,
      (n) => `${n} is not a valid number of copies`,
    ),
  },
  record: { id, incarnation: whole, replacementNumber: whole, isFirst: flag },
  recover: { lost: ids },
})

export const verdict: Field<ChangeResponse['verdict']> = oneOf(
  ['granted', 'refused', 'later'],
  (index) => `unknown verdict ${index}`,
)

/** Times are rounded up: a lease must not become shorter. */
const span: Field<number> = { ...whole, write: (writer, ms) => whole.write(writer, Math.ceil(ms)) }

export function votes(led: Field<GroupVote['led']>): Field<readonly GroupVote[]> {
  const candidate = { generation: whole, proposer: whole, holder: id }
  return list(
    uint16,
    fields<GroupVote>({ group: text(GROUP_BYTES_MAX), ...candidate, leaseMs: span, led, leftMs: span }),
  )
}
