/** Every parser that gets bytes or text from a peer, a client, HTTP or a file, with valid inputs for it. */
import { rmSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import * as fc from 'fast-check'
import { Packr } from 'msgpackr'
import { readDiscoveryMessage } from '../../../src/api/discovery/discovery-message.ts'
import { contextToken, parseContextToken } from '../../../src/api/keyspaces/context-token.ts'
import { Session } from '../../../src/api/keyspaces/session.ts'
import { cursorText, parseCursor } from '../../../src/api/keyspaces/watch-cursor.ts'
import { decodeValue, encodeValue } from '../../../src/api/values/value-codec.ts'
import { partsOf } from '../../../src/cli/transfer/backup-file.ts'
import { entriesIn } from '../../../src/cli/transfer/entries-in.ts'
import { Omissions } from '../../../src/cli/transfer/incoming.ts'
import { encodeCounter } from '../../../src/core/model/datatypes/counter-state.ts'
import { assignChange, encodeChange, type Datatype } from '../../../src/core/model/datatypes/datatype.ts'
import { encodeFields } from '../../../src/core/model/datatypes/field-state.ts'
import { parseLayout } from '../../../src/core/model/membership/layout.ts'
import { membershipOf } from '../../../src/core/model/membership/membership.ts'
import { alteredDefinition, type AlterOptions } from '../../../src/core/model/options/alter-options.ts'
import { parseDefinition, type KeyspaceDefinition } from '../../../src/core/model/options/keyspace-definition.ts'
import { dualText, quorumOf, quorumText } from '../../../src/core/model/quorum/quorum-text.ts'
import { EMPTY_CONTEXT, type CausalContext } from '../../../src/core/model/records/causal-context.ts'
import { EMPTY_RECORD } from '../../../src/core/model/records/dotted-record.ts'
import type { StoredRecord } from '../../../src/core/model/records/record.ts'
import { ALL_FEATURES } from '../../../src/core/protocol/features.ts'
import { operationName, parseOperationName } from '../../../src/core/requests/operation-name.ts'
import { valueText } from '../../../src/http/json/json-text.ts'
import { parseValue } from '../../../src/http/json/json-value.ts'
import { parseAddress } from '../../../src/http/request/address.ts'
import { checkRequest } from '../../../src/http/request/request-guard.ts'
import { knowsSecret } from '../../../src/http/request/secret-guard.ts'
import { ByteReader, ByteWriter, Malformed } from '../../../src/runtime/codec/bytes.ts'
import { readAnswer, readRequest, writeMessage } from '../../../src/runtime/codec/message-codec.ts'
import { readRecord, RECORD_LIMITS, writeRecord } from '../../../src/runtime/codec/record-codec.ts'
import {
  drawNonce,
  HANDSHAKE_BYTES_MAX,
  readHandshake,
  writeIntroduction,
  writeProof,
} from '../../../src/runtime/transport/handshake-frame.ts'
import { parseHistory } from '../../../src/tools/check/history/history-text.ts'
import { parseJepsen } from '../../../src/tools/check/history/jepsen-history.ts'
import { parseLatencies } from '../../../src/tools/predict/latency-file.ts'
import { parseQuorums } from '../../../src/tools/quorum-systems/parse-quorums.ts'
import { anyMessage, anyRecord } from '../../unit/runtime/codec/any-message.ts'
import { fileOf } from '../transfer-files.ts'
import { identity } from '../transport.ts'
import { between, type Nesting, type Parser } from './fuzz.ts'

const hex = (digits: string): Buffer => Buffer.from(digits, 'hex')
const range = (length: number): number[] => Array.from({ length }, (_, at) => at)
/** The lengths of lists, up to the most that the format has. A mutation would not keep a list's header in step with it. */
const lengthsUpTo = (max: number): fc.Arbitrary<number> => fc.oneof(fc.nat(4), fc.nat(40), fc.constant(max))

/** With msgpackr's ids and pointers, each level has the one below it twice. */
const doubled: Nesting = (part, depth) => {
  const ids = range(Math.min(depth, 200)).map((id) => id.toString(16).padStart(8, '0'))
  const [openings, closings] = [ids.map((id) => `92d669${id}`), ids.toReversed().map((id) => `d670${id}`)]
  return Buffer.concat([hex(openings.join('')), part, hex(closings.join(''))])
}

/** With msgpackr's records, each object of two bytes has a long name again. */
const renamed: Nesting = (part, depth) =>
  Buffer.concat([hex('dc0401d4724091'), new Packr().pack('n'.repeat(depth)), part, hex('4000'.repeat(1_024))])

export const MESSAGE_PACK = {
  words: ['c1', 'ddffffffff', 'dfffffffff', 'dbffffffff', 'd66200000004', 'd46500', 'd47800', 'c70142'].map(hex),
  nestings: [doubled, renamed, ...['91', '81a161', 'd4730091'].map((opening) => between(hex(opening)))],
}

const JSON_TEXT = {
  words: ['{', '[', '"', '\\', ',', ':', ' ', '\n', '0', '1e9', 'null', '{},', '"__proto__":', '"a":1,'],
  nestings: [between('[', ']'), between('{"a":', '}')],
}

const QUORUM_TEXT = {
  valid: fc.constantFrom(
    'a and (b or c)',
    '2 of (a*2, b, majority of @us)',
    'majority of (majority of @eu, majority of @us, any of (g, h))',
    'dual of (2 of @eu)',
  ),
  words: [' ', ' or a', ' and b', '(', ')', ', ', '*1000000000', '2 of ', '@eu', 'dual of ('],
  nestings: [between('(', ')'), between('2 of (a, b or c and ', ', d)'), between('dual of (', ')')],
  bytesMax: 16_384,
}

const MEMBERS = 'abcdefgh'.split('').map((id, at) => ({ id, zone: at < 3 ? 'eu' : 'us' }))
const CLUSTER = membershipOf(MEMBERS)
const CARTS: KeyspaceDefinition = { name: 'carts', mode: 'ap', n: 3, read: '2', write: '2', conflicts: 'siblings' }
const DEFINITION = '["carts","ap",3,"2","2","siblings"]'
const REF = { keyspace: 'carts', key: 'alice' }
const SCOPE = { clusterId: 'shop', name: 'carts', isKey: false, prefix: 'a' }
const LIMITS = { keyBytesMax: 1_024, valueBytesMax: 2 ** 20, entriesMax: 16_384, pageEntriesMax: 16_384 }

/** In either order, and with dots that a vector can take up. */
const contextsUpTo = (max: number): fc.Arbitrary<CausalContext> =>
  fc.tuple(lengthsUpTo(max), lengthsUpTo(max), fc.boolean(), fc.nat(2)).map(([actors, dots, isSorted, gap]) => {
    const pairs = (length: number, counter: number): number[] =>
      range(length).flatMap((at) => [isSorted ? at + 1 : length - at, counter])
    return { vector: pairs(actors, 1), cloud: pairs(dots, 2 + gap) }
  })

const records: fc.Arbitrary<StoredRecord> = fc.oneof(
  anyRecord,
  contextsUpTo(RECORD_LIMITS.entriesMax).map((context) => {
    const sibling = { counter: 1, op: 1, at: 1, by: undefined, value: null, expires: undefined }
    const siblings = range(context.vector.length / 2).map((at) => ({ ...sibling, actor: at + 1 }))
    return { kind: 'dotted', context, siblings, replaced: [] } as const
  }),
)

function written<Value>(write: (writer: ByteWriter, value: Value) => void): (value: Value) => Buffer {
  return (value) => {
    const writer = new ByteWriter()
    write(writer, value)
    return writer.take()
  }
}

/** A change of a typed key, with the states that its writer has read. */
function changesOf(type: Datatype): Parser {
  const name = Uint8Array.of(0xa1, 0x61)
  const stateOf = (actor: number): Uint8Array =>
    type === 'counter'
      ? encodeCounter([{ actor, counter: 1, sum: 1, deletedTo: 1, deletedSum: 0 }])
      : encodeFields({
          seen: { vector: [actor, 1], cloud: [] },
          fields: [{ actor, counter: 1, at: 1, name, content: name }],
        })
  const change = type === 'counter' ? ({ kind: 'add', amount: 1 } as const) : ({ kind: 'remove', name } as const)
  return {
    valid: lengthsUpTo(12_000).map((length) => {
      const read = range(length).map((at) => ({ op: 1, at: 1, value: stateOf(at + 1) }))
      return encodeChange(change, read)
    }),
    parse: (value) => assignChange(type, EMPTY_RECORD, 1, { op: 1, at: 1, value, context: EMPTY_CONTEXT }),
  }
}

async function readFile(input: Buffer, read: (file: string) => AsyncIterable<unknown>): Promise<unknown[]> {
  const file = fileOf(input)
  try {
    const parts: unknown[] = []
    for await (const part of read(file)) parts.push(part)
    return parts
  } finally {
    rmSync(file)
  }
}

function imported(keyFields: readonly string[]): Parser['parse'] {
  const options = { format: undefined, encoding: undefined, decimal: undefined, numberColumns: [], keySeparator: '/' }
  return (input) =>
    readFile(input, (file) =>
      entriesIn(file, { ...options, keyFields, omissions: new Omissions(), entryCharsMax: 2 ** 23 }),
    )
}

const values = fc.anything({ withMap: true, withSet: true, withDate: true, withBigInt: true, withTypedArray: true })
const encodedValues = values.map((value) => {
  try {
    return encodeValue(value, 2 ** 20)
  } catch {
    return encodeValue(new TypeError('refused', { cause: /a/ }), 2 ** 20)
  }
})
const base64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64')
const isMalformed = (error: unknown): boolean => error instanceof Malformed

export const PARSERS: Readonly<Record<string, Parser>> = {
  'handshake frames': {
    ...MESSAGE_PACK,
    valid: fc.constantFrom(
      writeIntroduction({
        kind: 'hello',
        identity: identity('a'),
        secured: true,
        nonce: drawNonce(ALL_FEATURES).fill(0),
      }),
      writeProof({ kind: 'proof', mac: Buffer.alloc(32) }),
    ),
    bytesMax: HANDSHAKE_BYTES_MAX,
    parse: (input) => {
      const frame = readHandshake(input)
      return frame.kind === 'malformed' ? undefined : frame
    },
  },
  messages: {
    valid: anyMessage.map(written(writeMessage)),
    ...JSON_TEXT,
    parse: (input) => {
      const [reader, messages] = [new ByteReader(input), [] as unknown[]]
      while (!reader.done)
        messages.push((input[0] ?? 0) % 2 === 1 ? readRequest(reader, LIMITS) : readAnswer(reader, LIMITS))
      return messages.length
    },
    refuses: isMalformed,
  },
  records: {
    valid: records.map(written(writeRecord)),
    parse: (input) => readRecord(new ByteReader(input), RECORD_LIMITS),
    refuses: isMalformed,
  },
  'discovery messages': {
    ...JSON_TEXT,
    valid: fc.constant(
      '{"said":{"name":"a","url":"ws://10.0.0.1:7101","turn":1,"hears":["b"],"declined":[]},"holds":{"id":"a","founding":5}}',
    ),
    bytesMax: 65_536,
    parse: readDiscoveryMessage,
  },
  layouts: {
    ...JSON_TEXT,
    valid: fc.constant(JSON.stringify(CLUSTER.layout)),
    parse: (input) => parseLayout(input.toString()),
  },
  definitions: {
    ...JSON_TEXT,
    valid: fc.constantFrom(DEFINITION, '["c","ap",3,"a or b","a and b","lww","sloppy",2,[1,5,6,7,0,"2","2"]]'),
    parse: (input) => parseDefinition(input.toString()),
  },
  values: { ...MESSAGE_PACK, valid: encodedValues, parse: (input) => [decodeValue(input)] },
  'values that are printed as JSON': {
    ...MESSAGE_PACK,
    valid: encodedValues,
    parse: (input) => valueText(decodeValue(input)),
  },
  'changes of counters': changesOf('counter'),
  'changes of sets': changesOf('set'),
  contexts: {
    valid: contextsUpTo(1_500).map((context) => Buffer.from(contextToken(context, REF), 'base64url')),
    parse: (input) => parseContextToken(input.toString('base64url'), REF),
  },
  'session tokens': {
    ...MESSAGE_PACK,
    valid: fc.tuple(contextsUpTo(20), lengthsUpTo(1_000), fc.boolean()).map(([context, length, areAlike]) => {
      const seen = range(length).map((at) => {
        const key = areAlike ? 'alice' : `${at}`
        const vector = context.vector.map((number, index) => (index % 2 === 0 ? number + 20 * at : number))
        return [`carts/${key}`, contextToken({ vector, cloud: [] }, { ...REF, key })]
      })
      return new Packr({ useRecords: false }).pack(['abcdefgh', seen])
    }),
    parse: (input) => new Session(input.toString('base64url')).id,
  },
  cursors: {
    ...JSON_TEXT,
    valid: fc.string().map((after) => {
      const progress = { positions: [{ replica: 0, run: 1, since: 2 }], after }
      return Buffer.from(cursorText(SCOPE, progress, { epoch: 1, keyspace: { fingerprint: 2 } }), 'base64url')
    }),
    bytesMax: 16_384,
    parse: (input) => parseCursor(input.toString('base64url'), SCOPE),
  },
  operations: {
    valid: fc.tuple(fc.maxSafeNat(), fc.nat()).map(([at, op]) => operationName({ at, op, coordinatingIncarnation: 5 })),
    words: ['-', 'z'],
    parse: (input) => parseOperationName(input.toString()),
  },
  'quorum expressions': {
    ...QUORUM_TEXT,
    parse: (input) => {
      const text = quorumText(input.toString(), { n: MEMBERS.length, members: MEMBERS })
      const layout = { replicas: MEMBERS.map(({ id }) => id), zones: MEMBERS.map(({ zone }) => zone), zone: 'eu' }
      return /^[\w-]+$/.test(text) ? text : quorumOf(dualText(text), layout).required
    },
  },
  'pairs of quorum expressions': {
    ...QUORUM_TEXT,
    searchMs: 1_000,
    parse: (input) => {
      const text = input.toString()
      return typeof parseQuorums({ read: text, write: text, zones: { eu: 'abc'.split(''), us: 'def'.split('') } })
    },
  },
  'HTTP addresses': {
    valid: fc.constant('/map/carts/a%2Fb?level=one&timeoutMs=5&prefix=a+b'),
    words: ['%', '%FF', '/', '&', '=', '?'],
    bytesMax: 16_384,
    parse: (input) => parseAddress(input.toString('latin1')),
  },
  'HTTP headers': {
    valid: fc.constantFrom('Bearer secret', 'Basic dXNlcjpzZWNyZXQ=', 'localhost:7100', '[::1]:7100'),
    words: [' ', ':', '[', '.', '1', '\u00A0'],
    bytesMax: 16_384,
    parse: (input) => {
      const text = input.toString('latin1').replaceAll(/[\r\n]/g, '')
      const request = { headers: { authorization: text, host: text } } as IncomingMessage
      if (!knowsSecret(request, 'secret')) checkRequest(request, [])
      return true
    },
  },
  'HTTP bodies': {
    ...JSON_TEXT,
    valid: fc.json(),
    parse: (input) => encodeValue(parseValue(input.toString()), 2 ** 20),
    // The server gives a syntax error its code.
    refuses: (error) => error instanceof SyntaxError || 'code' in (error as object),
  },
  'options of an alter': {
    ...JSON_TEXT,
    valid: fc.constantFrom('{"n":5,"r":3,"w":"quorum"}', '{"write":"majority of @eu","sloppy":false,"mode":"ap"}'),
    parse: (input) => alteredDefinition(CARTS, parseValue(input.toString()) as AlterOptions, CLUSTER),
    refuses: (error) => error instanceof SyntaxError || 'code' in (error as object),
  },
  backups: {
    ...JSON_TEXT,
    valid: records
      .filter(({ kind }) => kind === 'dotted')
      .map((record) => {
        const key = JSON.stringify(['alice', base64(written(writeRecord)(record))])
        return `{"quorate":"backup","version":2}\n{"keyspace":${DEFINITION},"collected":[]}\n${key}\n{"end":1}\n`
      }),
    bytesMax: 2 ** 21,
    parse: (input) => readFile(input, (file) => partsOf(file, 2 ** 23)),
  },
  'imports of JSON': {
    ...JSON_TEXT,
    valid: fc.oneof(
      fc.jsonValue().map((value) => `${JSON.stringify({ key: 'a', value })}\n`),
      fc.jsonValue().map((value) => JSON.stringify([{ key: 'a', value }], undefined, 2)),
      encodedValues.map(
        (value) => `{"key":"a","siblings":[{"encoded":"${base64(value)}","expiresAt":"2030-01-31T12:00Z"}]}`,
      ),
      fc
        .tuple(fc.dictionary(fc.string(), fc.jsonValue()), fc.nat(2))
        .map(([table, indent]) => JSON.stringify(table, undefined, indent)),
      fc.constantFrom('{"kvs":[{"key":"YQ==","value":"Yg=="}],"count":1}', '[{"key":"a","flags":0,"value":"Yg=="}]'),
    ),
    parse: imported([]),
  },
  'imports of DynamoDB': {
    words: JSON_TEXT.words,
    nestings: [...JSON_TEXT.nestings, between('{"L":[', ']}')],
    valid: fc.nat(20_000).map((depth) => {
      const nested = between('{"M":{"a":', '}}')(Buffer.from('{"NS":["1.5"]}'), depth % 2 === 0 ? 1 : depth)
      return `{"Item":{"id":{"S":"a"},"n":{"N":"12"},"m":${nested.toString()}}}\n`
    }),
    parse: imported(['id']),
  },
  'imports of CSV': {
    valid: fc.constantFrom('key,name,age:number,*:json\na,"b ""c""",1.5,"{""d"":[1]}"\n', 'key;value\r\na;b\r\n'),
    words: [',', ';', '"', '""', '\n', '\r', ' ', '1', '.', "'", 'a,'],
    nestings: JSON_TEXT.nestings,
    bytesMax: 2 ** 18,
    // csv-parse makes an error for each row of another width than the usual one, and blank rows of any width are accepted.
    searchMs: 500,
    parse: imported([]),
  },
  histories: {
    ...JSON_TEXT,
    valid: fc.constant(
      '{"type":"invoke","process":0,"f":"write","key":"a","value":1,"time":0}\n{"type":"ok","process":0,"f":"write","key":"a","value":1,"time":1}\n',
    ),
    parse: (input) => parseHistory(input.toString()),
  },
  'histories of Jepsen': {
    valid: fc.constant(
      '{:type :invoke, :f :write, :value 1, :process 0}\n{:type :ok, :f :write, :value 1, :process 0}\n',
    ),
    words: ['#_', '#a ', ';', '"', '\\', ' ', '1', '\n'],
    nestings: [between('[', ']'), between('{', ' 1}'), between('#{1 ', '}')],
    parse: (input) => parseJepsen(input.toString()),
  },
  'files of latencies': {
    valid: fc.oneof(
      fc.constantFrom('write,read\n1.5,2\n3 ms,4 ms\n', '1\n2\n3\n', '[1,2,3]'),
      fc.constant('{"lan":{"w":1,"a":1,"r":1,"s":1},"far":{"base":"lan"}}'),
      lengthsUpTo(10_000).map((length) => JSON.stringify(range(length).map((at) => ({ [`ms${at}`]: 1 })))),
      lengthsUpTo(10_000).map((length) => `write,read\n1,2${','.repeat(length)}\n${'1,2\n'.repeat(length)}`),
    ),
    words: [...JSON_TEXT.words, ';', '\t', '.', '1\n', 'NaN\n'],
    nestings: JSON_TEXT.nestings,
    bytesMax: 2 ** 18,
    searchMs: 1_000,
    parse: (input) => typeof parseLatencies(input.toString()),
  },
}
