/**
 * The members that a cluster began with, as a replica stores them. They decide where each key is, so data that is opened with
 * other ones would be looked for on the wrong replicas.
 */
import { writeOwn, type Writes } from '../records/own-records.ts'
import type { RecordWrite } from '../records/record.ts'
import type { Membership } from './membership.ts'

const KEY = '/founders'

/** For people, and for comparing: `a, b, c`, or `a (eu), b (us)`. */
export function foundersText({ members, founders }: Membership): string {
  const names = members.slice(0, founders).map(({ id, zone }) => (zone === '' ? id : `${id} (${zone})`))
  return names.join(', ')
}

export function writeFounders(membership: Membership, step: Writes): void {
  writeOwn(KEY, { kind: 'lww', op: 1, at: 1, value: new TextEncoder().encode(foundersText(membership)) }, step)
}

/** `undefined` for new data, and for that of 0.2.0 and earlier. */
export function readFounders(own: readonly RecordWrite[]): string | undefined {
  const record = own.find(({ key }) => key === KEY)?.record
  return record?.kind === 'lww' && record.value !== null ? new TextDecoder().decode(record.value) : undefined
}
