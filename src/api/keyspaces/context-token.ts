/** Causal contexts as opaque tokens that an application can store, send in a header, and pass back. */
import { Malformed, ByteReader, ByteWriter } from '../../runtime/codec/bytes.ts'
import { RECORD_LIMITS, readContext, writeContext } from '../../runtime/codec/record-codec.ts'
import { ofActors, type CausalContext } from '../../core/model/records/causal-context.ts'
import { invalid } from '../../core/base/errors.ts'
import { hasRuns } from '../../core/model/records/dot-cloud.ts'
import { hashString } from '../../core/base/hash.ts'

const writer = new ByteWriter(256)
const VERSION = 1
/** The version of contexts with runs of dots. */
const VERSION_WITH_RUNS = 2
const TOKEN_CHARS_MAX = 65_536
/** Half of what nginx takes for all headers of a response by default. */
const HEADER_CHARS_MAX = 2_048

/** The key of a context. The token contains its hash, since dots are meaningless for another key. */
export interface KeyRef {
  readonly keyspace: string
  readonly key: string
}

export function contextToken(context: CausalContext, ref: KeyRef): string {
  writer.reset()
  writer.uint8(hasRuns(context.cloud) ? VERSION_WITH_RUNS : VERSION)
  writer.uint32(keyHash(ref))
  writeContext(writer, context)
  return writer.view().toString('base64url')
}

/**
 * A token that fits into an HTTP header. If the whole context does not, it keeps the actors of these versions, which is enough
 * to replace them. The replicas of those versions remember what the versions had replaced.
 */
export function headerToken(
  context: CausalContext,
  versions: readonly { readonly actor: number }[],
  ref: KeyRef,
): string {
  const whole = contextToken(context, ref)
  if (whole.length <= HEADER_CHARS_MAX || versions.length === 0) return whole
  return contextToken(ofActors(context, new Set(versions.map(({ actor }) => actor))), ref)
}

/** Throws `QUORATE_INVALID_OPTION` for text that is not a context token of this key. */
export function parseContextToken(token: unknown, ref: KeyRef): CausalContext {
  if (typeof token !== 'string' || !/^[A-Za-z0-9_-]+$/.test(token)) throw invalid(`the context is not valid: ${ADVICE}`)
  if (token.length > TOKEN_CHARS_MAX)
    throw invalid(`the context is not valid: it is too long. Read the key, and ${ADVICE}`)
  try {
    const reader = new ByteReader(Buffer.from(token, 'base64url'))
    const version = reader.uint8()
    if (version !== VERSION && version !== VERSION_WITH_RUNS) throw new Malformed('it has another version')
    if (reader.uint32() !== keyHash(ref)) throw new Malformed('it belongs to another key')
    const context = readContext(reader, RECORD_LIMITS)
    if (!reader.done) throw new Malformed('it is too long')
    return context
  } catch (error) {
    if (!(error instanceof Malformed)) throw error
    throw invalid(`the context is not valid (${error.message}): ${ADVICE}`)
  }
}

const ADVICE = 'pass the `context` of an entry or of a put of the same key, unchanged'

function keyHash({ keyspace, key }: KeyRef): number {
  return hashString(`${keyspace}/${key}`)
}
