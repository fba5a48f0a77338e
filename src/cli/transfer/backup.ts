/** `quorate backup`: saves keyspaces with the metadata that is needed to merge them into a cluster again. */
import { Readable } from 'node:stream'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { BackupKeyspace } from '../../api/backup/backup.ts'
import type { Client } from '../../api/node/client.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, withClient } from '../connection/cluster-client.ts'
import type { Command } from '../terminal/command.ts'
import { Failed } from '../terminal/failure.ts'
import { backupText } from './backup-file.ts'
import { entryCount, Progress } from '../terminal/progress.ts'
import { save } from './save.ts'
import { WholeKeyspace } from './whole-keyspace.ts'
import { optionsToSave, originOf } from '../../api/backup/restore-options.ts'

export const backupCommand: Command = {
  name: 'backup',
  summary: 'Save keyspaces with their causal contexts, revisions and deletes.',
  positionals: ['FILE'],
  options: {
    keyspace: { value: 'NAME', multiple: true, help: 'a keyspace to save; all by default' },
    ...CLIENT_OPTIONS,
  },
  notes: `FILE is - for the standard output. If its name ends with .gz, it is compressed. The cluster can be in use: each key is saved
as it is when it is read, and each transaction whole or not at all. If the command cannot be sure of that, it writes the file and
exits with 1. quorate restore reads the file; for other programs use quorate export.
${CLIENT_NOTES}`,
  examples: ['quorate backup monday.gz', 'quorate backup monday.gz --keyspace carts --keyspace orders'],
  run: async (input, output) => {
    const named = [...new Set(input.texts('keyspace'))]
    const file = input.positional(0)
    await withClient(input, async (client) => {
      const definitions = named.length === 0 ? await client.registeredKeyspaces() : await definitionsOf(client, named)
      const { layout } = client.backupAccess.membership
      const names = definitions.map(({ name }) => name)
      const progress = new Progress(output)
      const keyspaces = definitions
        .map((definition) => optionsToSave(definition, layout))
        .map((one) =>
          one.leader === true ? new WholeKeyspace(client, one, progress) : new BackupKeyspace(client, one),
        )
      const led = keyspaces.filter((keyspace) => keyspace instanceof WholeKeyspace)
      let saved = 0
      const step = (count: number): void => progress.show('saved', (saved = count))
      const source = Readable.from(backupText(keyspaces, step, originOf(client.backupAccess)))
      try {
        await (file === '-' ? output.printContent(source) : save(source, file))
      } finally {
        await Promise.all(led.map((keyspace) => keyspace.close()))
      }
      const said = `saved ${entryCount(saved)} of ${names.join(', ')} to ${file}`
      const torn = led.filter(({ doubt }) => doubt !== undefined)
      if (torn.length > 0) {
        const result = { saved, torn: torn.map(({ definition }) => definition.name) }
        throw new Failed(`${said}. ${torn.map(({ doubt }) => doubt).join(' ')}`, result)
      }
      if (file !== '-') output.print({ saved }, said)
    })
  },
}

async function definitionsOf(client: Client, names: readonly string[]): Promise<readonly KeyspaceDefinition[]> {
  const definitions: KeyspaceDefinition[] = []
  for (const name of names) {
    const definition = await client.backupAccess.registered(name)
    if (definition === undefined) throw new Failed(`not found: keyspace ${name} is not registered.`, { found: false })
    definitions.push(definition)
  }
  return definitions
}
