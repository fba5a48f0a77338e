/** MongoDB's Extended JSON (version 2), as mongoexport writes it. */

/** The wrappers that hold a text. */
const WRAPPERS: ReadonlySet<string> = new Set(['$oid', '$uuid', '$numberInt', '$numberLong', '$numberDecimal', '$date'])
/** The default form has dates as text from 1970 to 9999. */
const LAST_TEXT_DATE = Date.UTC(10_000, 0) - 1

function wrapped(part: unknown): readonly [name?: string, inner?: unknown] {
  const fields = typeof part === 'object' && part !== null ? Object.entries(part) : []
  return fields.length === 1 ? (fields[0] as [string, unknown]) : []
}

/** Turns the canonical form into the default one. An integer beyond 2^53 keeps its wrapper. */
export function relaxed(part: unknown): unknown {
  if (typeof part !== 'object' || part === null) return part
  if (Array.isArray(part)) return part.map(relaxed)
  const [name, inner] = wrapped(part)
  const number = typeof inner === 'string' && inner !== '' ? Number(inner) : NaN
  if (name === '$numberInt' || name === '$numberLong') return Number.isSafeInteger(number) ? number : part
  if (name === '$numberDouble') return Number.isFinite(number) ? number : part
  if (name !== '$date') return Object.fromEntries(Object.entries(part).map(([field, value]) => [field, relaxed(value)]))
  const ms = relaxed(inner)
  if (typeof ms !== 'number' || ms < 0 || ms > LAST_TEXT_DATE) return part
  return { $date: new Date(ms).toISOString().replace(/\.?0*Z$/, 'Z') }
}

/** An id is written as `{"$oid":"65a1…"}`, and a UUID as binary data of subtype 4. */
export function keyTextOf(part: unknown): unknown {
  const [name = '', inner] = wrapped(part)
  if (WRAPPERS.has(name)) return inner
  const { base64, subType } = (inner ?? {}) as { readonly base64?: unknown; readonly subType?: unknown }
  if (name !== '$binary' || subType !== '04' || typeof base64 !== 'string') return part
  return Buffer.from(base64, 'base64')
    .toString('hex')
    .replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5')
}
