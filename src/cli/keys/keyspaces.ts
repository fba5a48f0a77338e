/**
 * `quorate keyspaces`: lists the keyspaces of a cluster with their options, or says what they store.
 */
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, measured, withClient } from '../connection/cluster-client.ts'
import { usage, type Command } from '../terminal/command.ts'
import { columns } from '../terminal/output.ts'
import { DATA_QUESTIONS } from './stored-data.ts'

export const keyspacesCommand: Command = {
  name: 'keyspaces',
  summary: 'List all keyspaces of a cluster with their options, their sizes, or their largest or busiest keys.',
  positionals: ['[KEYSPACE]'],
  options: {
    sizes: { help: 'count the keys, tombstones and bytes, and show how full each disk is' },
    'large-keys': { help: 'list the ten largest keys' },
    'busy-keys': { help: 'count requests for two seconds, and list the ten busiest keys' },
    ...CLIENT_OPTIONS,
  },
  notes: `Each line has the name, the mode, how many replicas have each key, the read and write quorums, and how conflicts are settled.

--sizes, --large-keys and --busy-keys report on KEYSPACE, or on all keyspaces if you omit it. For --sizes and --large-keys, each
replica reads all records of those keyspaces in the background. A replica that does not answer is shown as unknown.
A client with restricted rights can list the large and busy keys of a KEYSPACE if it may read every key of that keyspace.
Everything else needs the secret of the cluster.
${CLIENT_NOTES}`,
  examples: [
    'quorate keyspaces',
    'quorate keyspaces --sizes',
    'quorate keyspaces carts --large-keys',
    'quorate keyspaces --busy-keys --json',
  ],
  run: async (input, output) => {
    const [flag, ...more] = (['sizes', 'large-keys', 'busy-keys'] as const).filter((name) => input.flag(name))
    if (flag !== undefined) input.rejectConflicts(flag, more)
    else if (input.optional(0) !== undefined)
      throw usage(keyspacesCommand, 'a keyspace is named only with --sizes, --large-keys or --busy-keys')
    await withClient(input, async (client) => {
      if (flag !== undefined) {
        await measured(client)
        return DATA_QUESTIONS[flag](client, input.optional(0), output)
      }
      const keyspaces = await client.listKeyspaces()
      output.print({ keyspaces }, keyspaces.length === 0 ? 'no keyspaces yet' : rowsOf(keyspaces))
    })
  },
}

function rowsOf(keyspaces: readonly KeyspaceDefinition[]): string {
  return columns(
    keyspaces.map(({ name, mode, n, read, write, conflicts, type, leader }) => {
      const kind = mode === 'cp' ? (leader === true ? 'leader' : '') : (type ?? conflicts)
      return [name, mode, `n=${n}`, `r=${read}`, `w=${write}`, kind]
    }),
  )
}
