/** `quorate add` and `quorate remove`, and `get`, `delete` and `scan` for a typed keyspace. */
import { shown } from '../../core/base/shape.ts'
import type { Client } from '../../api/node/client.ts'
import { valueText } from '../../http/json/json-text.ts'
import { changeTyped, datatypeOf, typedFor, type AnyTyped } from '../../http/json/typed-change.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, LEVEL_OPTION, levelOf, withClient } from '../connection/cluster-client.ts'
import type { Command, Input, Option } from '../terminal/command.ts'
import { Failed } from '../terminal/failure.ts'
import type { Output } from '../terminal/output.ts'
import { boundOf, rangeOf, printEntry } from './register-commands.ts'
import { okText, STDIN_NOTE, valueIn } from '../terminal/value-words.ts'

const OPTIONS: Readonly<Record<string, Option>> = {
  level: LEVEL_OPTION,
  operation: { value: 'TEXT', help: 'operation of a failed change: the retry counts at most once' },
  ...CLIENT_OPTIONS,
}

export const addCommand: Command = {
  name: 'add',
  summary: 'Add to a counter or a set, or write a field of a map.',
  positionals: ['KEYSPACE', 'KEY', 'VALUE'],
  options: { type: { value: 'TYPE', help: 'type of a new keyspace: counter, set or map' }, ...OPTIONS },
  notes: `Changes that are made at the same time are merged. Put -- before a number that begins with a dash.
${STDIN_NOTE}
${CLIENT_NOTES}`,
  examples: [
    'quorate add likes post 1 --type counter',
    'quorate add tags post new --type set',
    `quorate add profiles al '{"age":30}' --type map`,
    'quorate add likes post -- -1',
  ],
  run: (input, output) => change('add', input, output),
}

export const removeCommand: Command = {
  name: 'remove',
  summary: 'Remove a value from a set, or a field from a map.',
  positionals: ['KEYSPACE', 'KEY', 'VALUE'],
  options: OPTIONS,
  notes: CLIENT_NOTES,
  examples: ['quorate remove tags post new', 'quorate remove profiles al age'],
  run: (input, output) => change('remove', input, output),
}

function change(kind: 'add' | 'remove', input: Input, output: Output): Promise<void> {
  return withClient(input, async (client) => {
    const [name, key, value] = [
      input.positional(0),
      input.positional(1),
      await valueIn(input.positional(2), client.sizes.frameBytesMax),
    ]
    const keyspace = await typedFor(client, name, kind === 'add' ? datatypeOf(input.text('type')) : undefined)
    if (keyspace === undefined) {
      const how = `quorate add ${name} KEY VALUE --type counter, set or map`
      throw new Failed(`not found: keyspace ${name} is not registered. Create it with ${how}.`, { found: false })
    }
    const operation = input.text('operation')
    const options = { ...levelOf(input), ...(operation !== undefined && { operation }) }
    const receipt = await changeTyped(keyspace, { kind, key, value }, options)
    output.print({ receipt }, okText(receipt))
  })
}

/** The keyspace, if it has a type. */
export async function typedIn(client: Client, name: string): Promise<AnyTyped | undefined> {
  const definition = await client.registered(name)
  return definition && client.typedAs(definition)
}

export async function getTyped(keyspace: AnyTyped, input: Input, output: Output): Promise<void> {
  const key = input.positional(1)
  const details = await keyspace.details(key, { ...levelOf(input), ...boundOf(input) })
  if (!details.found) throw new Failed(`not found: key ${shown(key)} in keyspace ${keyspace.name}.`, details)
  output.printValue(details, valueText(details.value))
}

export async function scanTyped(keyspace: AnyTyped, input: Input, output: Output): Promise<void> {
  for await (const [key, value] of keyspace.entries({ ...rangeOf(input), ...levelOf(input) })) {
    printEntry(output, key, () => ({ data: { found: true, value }, text: valueText(value) }))
  }
}

export async function deleteTyped(keyspace: AnyTyped, input: Input, output: Output): Promise<void> {
  const receipt = await keyspace.delete(input.positional(1), { ...levelOf(input), operation: input.text('operation') })
  output.print({ receipt }, okText(receipt))
}
