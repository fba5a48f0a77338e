/**
 * `quorate get`, `put`, `delete` and `scan`: one call each, as a client of the cluster.
 */
import type { PutOptions } from '../../api/calls/call-options.ts'
import type { ApKeyspace } from '../../api/keyspaces/ap-keyspace.ts'
import type { CpKeyspace } from '../../api/keyspaces/cp-keyspace.ts'
import type { Entry, Put } from '../../api/keyspaces/entry.ts'
import type { Client } from '../../api/node/client.ts'
import { withoutUndefined } from '../../api/service/replica-settings.ts'
import { invalid } from '../../core/base/errors.ts'
import type { Receipt } from '../../core/requests/receipt.ts'
import { valueText } from '../../http/json/json-text.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, LEVEL_OPTION, levelOf, withClient } from '../connection/cluster-client.ts'
import { usage, type Command, type Input, type Option } from '../terminal/command.ts'
import { Failed } from '../terminal/failure.ts'
import { keyWord } from '../terminal/key-words.ts'
import type { Output } from '../terminal/output.ts'
import { entryCount, Progress } from '../terminal/progress.ts'
import { okText, STDIN_NOTE, valueIn } from '../terminal/value-words.ts'
import {
  boundOf,
  deleteRegister,
  getRegister,
  putRegister,
  rangeOf,
  REVISION_OPTION,
  scanRegisters,
  printEntry,
  ttlOf,
} from './register-commands.ts'
import { deleteTyped, getTyped, scanTyped, typedIn } from './typed-commands.ts'

const WRITE_OPTIONS: Readonly<Record<string, Option>> = {
  level: LEVEL_OPTION,
  context: {
    value: 'TEXT',
    help: 'context from a get: the write replaces the values that the get showed',
  },
  operation: { value: 'TEXT', help: 'operation of a failed write: the retry is applied at most once' },
  'if-revision': REVISION_OPTION,
  ...CLIENT_OPTIONS,
}

const TTL_OPTION: Option = {
  value: 'N',
  help: 'time until the value expires, or keep to keep its current expiry; no expiry by default',
}

const NOT_FOUND = { found: false, deleted: false, conflict: false, siblings: [] }

export const MODE_OPTION: Option = { value: 'ap|cp', help: 'mode of a new keyspace, ap or cp; ap by default' }

export const getCommand: Command = {
  name: 'get',
  summary: 'Read a key: its value as JSON, or each sibling on a line of its own.',
  positionals: ['KEYSPACE', 'KEY'],
  options: {
    level: LEVEL_OPTION,
    'max-stale-ms': {
      value: 'N',
      help: 'how old the answer may be; the command has no cache, so it always asks the replicas',
    },
    ...CLIENT_OPTIONS,
  },
  notes: CLIENT_NOTES,
  examples: ['quorate get carts alice', 'quorate get carts alice --level all --json'],
  run: (input, output) =>
    withClient(input, async (client) => {
      const [name, key] = [input.positional(0), input.positional(1)]
      const typed = await typedIn(client, name)
      if (typed !== undefined) return getTyped(typed, input, output)
      const keyspace = await existing(client, name)
      if (keyspace.mode === 'cp') return getRegister(keyspace, input, output)
      const entry = await keyspace.get(key, { ...levelOf(input), ...boundOf(input) })
      if (!entry.hasNewest) {
        const what = `key ${JSON.stringify(key)} in keyspace ${name}`
        const why = entry.deleted || entry.found ? 'was deleted' : 'was never written'
        const hidden = entry.found ? ', and quorate inspect shows the concurrent write that lost' : ''
        const data = entry.found
          ? { ...NOT_FOUND, deleted: true, context: entry.context, receipt: entry.receipt }
          : entry
        throw new Failed(
          `not found: ${what} ${why}${hidden}. Write it with quorate set ${name} ${keyWord(key)} VALUE.`,
          data,
        )
      }
      output.printValue(entry, entry.siblings.map((sibling) => valueText(sibling)).join('\n'))
      remarkOn(entry, { name, key }, output)
    }),
}

export const putCommand: Command = {
  name: 'put',
  summary: 'Write a value: JSON, or anything else as a string.',
  positionals: ['KEYSPACE', 'KEY', 'VALUE'],
  options: {
    mode: MODE_OPTION,
    'ttl-ms': TTL_OPTION,
    ...WRITE_OPTIONS,
  },
  notes: `A new keyspace is registered with the default options of its mode. Put -- before a value that begins with a dash.
${STDIN_NOTE}
In an AP keyspace without lww, a write without --context replaces nothing, and becomes a sibling of the existing values. To
replace those values, read the key, and write with its context.
${CLIENT_NOTES}`,
  examples: [
    `quorate put carts alice '["milk","tea"]'`,
    'quorate put carts alice bread --level all --context AQIA…',
    'quorate put numbers x -- -5',
    `quorate put accounts bob '{"balance":10}' --mode cp --if-revision 0`,
  ],
  run: (input, output) =>
    withClient(input, async (client) => {
      const value = await valueIn(input.positional(2), client.sizes.frameBytesMax)
      const key = input.positional(1)
      const keyspace = await openFor(client, input)
      if (keyspace.mode === 'cp') return putRegister(keyspace, value, input, output)
      printPut(await keyspace.put(key, value, putOptions(input)), output)
    }),
}

export const setCommand: Command = {
  name: 'set',
  summary: 'Write a value, replacing the current one: JSON, or anything else as a string.',
  positionals: ['MAP', 'KEY', 'VALUE'],
  options: {
    mode: { value: 'ap|cp', help: 'mode of a new map, ap or cp; ap by default' },
    level: LEVEL_OPTION,
    'ttl-ms': TTL_OPTION,
    ...CLIENT_OPTIONS,
  },
  notes: `Maps are keyspaces: get, delete and scan work on them. Put -- before a value that begins with a dash.
${STDIN_NOTE}
${CLIENT_NOTES}`,
  examples: [`quorate set carts alice '["milk","tea"]'`, 'quorate set visitors today 5 --ttl-ms 86400000'],
  run: (input, output) =>
    withClient(input, async (client) => {
      const value = await valueIn(input.positional(2), client.sizes.frameBytesMax)
      const [name, key] = [input.positional(0), input.positional(1)]
      const mode = modeOf(input)
      const options = { ...levelOf(input), ...ttlOf(input) }
      const map = client.map(name, mode && { mode })
      const receipt = await map.set(key, value, options)
      output.print({ receipt }, okText(receipt))
      remarkOnLoss(receipt, output)
    }),
}

export const deleteCommand: Command = {
  name: 'delete',
  summary: 'Delete a key, or all keys with a prefix.',
  positionals: ['KEYSPACE', '[KEY]'],
  options: {
    prefix: { value: 'TEXT', help: "delete all keys with this prefix; '' for all" },
    ...WRITE_OPTIONS,
    context: { value: 'TEXT', help: 'context of a get: delete only the values that it showed' },
  },
  notes: `In a keyspace with siblings, --context deletes only the values that the context has seen. Without --context, the command reads
the key and deletes the values that it read.
${CLIENT_NOTES}`,
  examples: [
    'quorate delete carts alice',
    'quorate delete carts alice --context AQIA…',
    'quorate delete carts --prefix guest-',
  ],
  run: (input, output) =>
    withClient(input, async (client) => {
      const prefix = input.text('prefix')
      const key = input.optional(1)
      if ((key === undefined) === (prefix === undefined)) {
        throw usage(deleteCommand, 'give a KEY, or --prefix TEXT for many: with an empty one, all are deleted')
      }
      const ofOne = ['context', 'operation', 'if-revision'].find((option) => input.text(option) !== undefined)
      if (prefix !== undefined && ofOne !== undefined) throw usage(deleteCommand, `--${ofOne} is for one KEY`)
      if (prefix !== undefined) return clear(client, prefix, input, output)
      if (key === undefined) return
      const typed = await typedIn(client, input.positional(0))
      if (typed !== undefined) return deleteTyped(typed, input, output)
      const keyspace = await existing(client, input.positional(0))
      if (keyspace.mode === 'cp') return deleteRegister(keyspace, input, output)
      printPut(await keyspace.deleteCurrent(key, putOptions(input)), output)
    }),
}

async function clear(client: Client, prefix: string, input: Input, output: Output): Promise<void> {
  const name = input.positional(0)
  await existing(client, name)
  const map = (await typedIn(client, name)) ?? client.map(name)
  const progress = new Progress(output)
  const deleted = await map.clear({ prefix, ...levelOf(input), onProgress: (count) => progress.show('deleted', count) })
  output.print({ deleted }, `ok: deleted ${entryCount(deleted)}`)
}

export const scanCommand: Command = {
  name: 'scan',
  summary: 'List keys in order with their values; with --json, one line of JSON each.',
  positionals: ['KEYSPACE'],
  options: {
    prefix: { value: 'TEXT', help: 'only keys with this prefix' },
    after: { value: 'KEY', help: 'only keys after this one' },
    before: { value: 'KEY', help: 'only keys before this one' },
    reverse: { help: 'list the highest key first' },
    limit: { value: 'N', help: 'maximum number of keys; all by default' },
    level: LEVEL_OPTION,
    ...CLIENT_OPTIONS,
  },
  notes: CLIENT_NOTES,
  examples: [
    'quorate scan carts --prefix a --limit 10',
    'quorate scan inbox --reverse --limit 20',
    'quorate scan carts --json > carts.jsonl',
  ],
  run: (input, output) =>
    withClient(input, async (client) => {
      const typed = await typedIn(client, input.positional(0))
      if (typed !== undefined) return scanTyped(typed, input, output)
      const keyspace = await existing(client, input.positional(0))
      if (keyspace.mode === 'cp') return scanRegisters(keyspace, input, output)
      for await (const { key, entry } of keyspace.scanAsMap({ ...rangeOf(input), ...levelOf(input) })) {
        printEntry(output, key, () => ({
          data: entry.toJSON(),
          text: entry.siblings.map((sibling) => valueText(sibling)).join('\t'),
        }))
      }
    }),
}

/** Opens a registered keyspace. A read must not create one under a misspelt name. */
export async function existing(client: Client, name: string): Promise<ApKeyspace | CpKeyspace> {
  const keyspace = await client.adopt(name)
  if (keyspace !== undefined) return keyspace
  const message = `not found: keyspace ${name} is not registered. The first quorate set ${name} KEY VALUE creates it.`
  throw new Failed(message, NOT_FOUND)
}

/** The keyspace for a put: as registered, or a new one. */
async function openFor(client: Client, input: Input): Promise<ApKeyspace | CpKeyspace> {
  const name = input.positional(0)
  const mode = modeOf(input)
  if (mode === 'cp') return (await client.adopt(name)) ?? client.keyspace(name, { mode })
  return (mode === undefined ? await client.adopt(name) : undefined) ?? client.keyspace(name)
}

export function modeOf(input: Input): 'ap' | 'cp' | undefined {
  const mode = input.text('mode')
  if (mode === undefined || mode === 'ap' || mode === 'cp') return mode
  throw invalid(`--mode is ${mode}: use ap or cp`)
}

function putOptions(input: Input): PutOptions {
  if (input.text('if-revision') !== undefined) throw invalid('--if-revision is for registers: use --context')
  const given = withoutUndefined({ context: input.text('context'), operation: input.text('operation') })
  return { ...levelOf(input), ...ttlOf(input), ...given }
}

function remarkOnLoss({ superseded }: Receipt, output: Output): void {
  if (superseded === undefined) return
  const when = new Date(superseded.writtenAtMs).toISOString()
  output.remark(`stored, but readers see a write with a later timestamp, ${when}. Write again to replace it.`)
}

function printPut(put: Put, output: Output): void {
  output.print(put, okText(put.receipt))
  remarkOnLoss(put.receipt, output)
  if (output.forPerson) output.remark(`context: ${put.context}`)
}

function remarkOn(entry: Entry<unknown>, place: { readonly name: string; readonly key: string }, output: Output): void {
  const { siblings, context, receipt } = entry
  if (entry.conflict) {
    const command = `quorate put ${place.name} ${keyWord(place.key)} VALUE --context ${context}`
    output.remark(`${siblings.length} siblings from concurrent writes. To replace them with one value: ${command}`)
    if (!output.forPerson) return
    for (const { deleted, writtenAt, coordinator, session } of entry.versions) {
      const by = session === undefined ? coordinator : `${coordinator}, session ${session}`
      output.remark(`${deleted ? 'deleted' : 'written'} ${writtenAt.toISOString()} by ${by}`)
    }
  } else if (output.forPerson && receipt !== undefined) {
    const strict = receipt.strict ? 'strict' : 'not strict'
    output.remark(`level ${receipt.level}, ${strict}, ${receipt.ms.toFixed(1)} ms; context: ${context}`)
  }
}
