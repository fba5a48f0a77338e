/**
 * `quorate import`: writes the entries of a file to a keyspace.
 */
import { afterProgress } from '../../core/base/errors.ts'
import type { ApKeyspace } from '../../api/keyspaces/ap-keyspace.ts'
import type { Client } from '../../api/node/client.ts'
import { datatypeOf, typedFor } from '../../http/json/typed-change.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, LEVEL_OPTION, levelOf, withClient } from '../connection/cluster-client.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import { DECIMAL_OPTION, ENCODING_OPTION, encodingIn } from '../terminal/file-options.ts'
import { DECIMAL_MARKS } from '../../core/base/number-text.ts'
import { MODE_OPTION, modeOf } from '../keys/key-commands.ts'
import type { Output } from '../terminal/output.ts'
import { withProgress } from './batches.ts'
import { entriesIn } from './entries-in.ts'
import { Importer, type Writable } from './importer.ts'
import { FORMATS, Omissions, type ReadOptions } from './incoming.ts'
import { entryCount, Progress } from '../terminal/progress.ts'
import { typedTarget } from './typed-entries.ts'
import { typedIn } from '../keys/typed-commands.ts'
import { Failed } from '../terminal/failure.ts'

export const importCommand: Command = {
  name: 'import',
  summary: 'Import a file from quorate export, JSON, CSV, or an export of etcd, Consul, DynamoDB or MongoDB.',
  positionals: ['KEYSPACE', 'FILE'],
  options: {
    key: { value: 'FIELD', multiple: true, help: 'field or column that is the key; "key" by default' },
    'key-separator': { value: 'TEXT', help: 'separator between the fields of a key that has several; / by default' },
    format: { value: 'FORMAT', help: `${FORMATS.join(', ')}; recognized by default` },
    number: { value: 'COLUMN', multiple: true, help: 'column of a CSV file that holds numbers; others hold texts' },
    'header-line': {
      value: 'LINE',
      help: 'line of a CSV file with the titles; the first that names the key by default',
    },
    decimal: DECIMAL_OPTION,
    encoding: ENCODING_OPTION,
    mode: MODE_OPTION,
    type: { value: 'TYPE', help: 'type of a new keyspace: counter, set or map' },
    level: LEVEL_OPTION,
    ...CLIENT_OPTIONS,
  },
  notes: `FILE is - for the standard input. The format is detected, and the file may be compressed with gzip. Each entry replaces the
current value of its key, so you can repeat an import that has failed.
If the command leaves out more than captions and headers, it exits with 1.
--format dump reads the text of PostgreSQL's COPY and of MySQL, with \\N for NULL and escapes in place of quotes.
${CLIENT_NOTES}`,
  examples: [
    'quorate import carts carts.jsonl',
    'quorate import products products.csv --key sku --number price',
    'etcdctl get --prefix "" -w json | quorate import config -',
    'cat data/*.json.gz | quorate import books - --key Id',
  ],
  outlivesReader: true,
  run: async (input, output) => {
    const options = readOptionsOf(input)
    await withClient(input, (client) => importInto(client, { input, output, options }))
  },
}

type Options = Omit<ReadOptions, 'entryCharsMax'>

/** JSON can need six characters for a byte. */
const CHARS_PER_VALUE_BYTE = 8
const ENTRY_CHARS = { min: 8 * 2 ** 20, max: 500 * 2 ** 20 }
const CHOSEN = 'keys with siblings got the version with the highest rank, which a map without resolve returns'
const REPEATED = 'entries have the same key as an earlier one, and replace it'

function readOptionsOf(input: Input): Options {
  const [decimal, encoding] = [input.choice('decimal', DECIMAL_MARKS), encodingIn(input, importCommand)]
  const named = input.text('format')
  const format = FORMATS.find((one) => one === (named === 'jsonl' ? 'json' : named))
  if (named !== undefined && format === undefined)
    throw usage(importCommand, `--format is ${JSON.stringify(named)}: use ${FORMATS.join(', ')}`)
  const keySeparator = input.text('key-separator') ?? '/'
  if (keySeparator === '') throw usage(importCommand, '--key-separator is empty: use a text such as # or ::')
  const columns = { keyFields: input.texts('key'), numberColumns: input.texts('number') }
  const headerLine = input.number('header-line', { min: 1, max: Number.MAX_SAFE_INTEGER })
  return { ...columns, headerLine, keySeparator, format, decimal, encoding, omissions: new Omissions() }
}

async function importInto(
  client: Client,
  { input, output, options }: { readonly input: Input; readonly output: Output; readonly options: Options },
): Promise<void> {
  const [name, file] = [input.positional(0), input.positional(1)]
  const map = await targetOf(client, name, input)
  let siblings: Promise<ApKeyspace | undefined> | undefined
  const askAgain = (error: unknown): never => {
    siblings = undefined
    throw error
  }
  const importer = new Importer({
    map,
    siblings: () => (siblings ??= siblingsOf(client, name, input).catch(askAgain)),
    chose: (line) => options.omissions.note(CHOSEN, line),
    repeated: (line) => options.omissions.note(REPEATED, line),
    level: levelOf(input).level,
  })
  const progress = new Progress(output)
  const needed = CHARS_PER_VALUE_BYTE * client.sizes.valueBytesMax
  const entryCharsMax = Math.min(Math.max(needed, ENTRY_CHARS.min), ENTRY_CHARS.max)
  try {
    try {
      for await (const batch of entriesIn(file, { ...options, entryCharsMax })) {
        await importer.add(batch)
        progress.show('imported', importer.written)
      }
    } finally {
      // Entries before an error in the file are written first.
      await importer.flush()
    }
  } catch (error) {
    const done = `Imported before that: ${entryCount(importer.written)}.`
    const how =
      map.mayCountTwice?.() === true ? ' after quorate repair has reached all replicas' : ', with the same result'
    throw withProgress(importer.hasBegun ? afterProgress(error) : error, `${done} The command can be repeated${how}.`)
  }
  const { written, expired } = importer
  const late = expired === 0 ? '' : `; ${expired} had expired`
  const notes = options.omissions.all
  const data = { imported: written, expired, ...(notes.length > 0 && { notes }) }
  const said = `imported ${entryCount(written)} into ${name}${late}`
  const sentences = notes.map(
    ({ what, count, line }) => `${what} (${count === 1 ? '' : `${count}, from `}line ${line})`,
  )
  const losses = sentences.filter((_, at) => notes[at]?.isLoss)
  if (losses.length === 0) output.print(data, said)
  if (written + expired + losses.length === 0) output.remark(`${file === '-' ? 'The input' : file} has no entries.`)
  for (const sentence of sentences) if (!losses.includes(sentence)) output.remark(`Note: ${sentence}.`)
  if (losses.length > 0) throw new Failed(`${said}. Left out: ${losses.join('; ')}.`, data)
}

async function targetOf(client: Client, name: string, input: Input): Promise<Writable> {
  const type = datatypeOf(input.text('type'))
  const typed = await (type === undefined ? typedIn(client, name) : typedFor(client, name, type))
  if (typed !== undefined) return typedTarget(typed)
  return modeOf(input) === 'cp' ? client.map(name, { mode: 'cp' }) : client.map(name)
}

/** The keyspace, if it keeps siblings. One that does not exist yet will, unless the flags ask for another kind. */
async function siblingsOf(client: Client, name: string, input: Input): Promise<ApKeyspace | undefined> {
  const definition = await client.registered(name)
  if (definition === undefined)
    return modeOf(input) === 'cp' || input.text('type') !== undefined ? undefined : client.keyspace(name)
  if (definition.conflicts !== 'siblings' || definition.type !== undefined) return undefined
  return (await client.adopt(name)) as ApKeyspace | undefined
}
