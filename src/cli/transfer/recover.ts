/**
 * `quorate recover`: makes a backup of what is left when a majority of the replicas is lost for good.
 */
import { Readable } from 'node:stream'
import { Survivors, type SurvivingKeyspace } from '../../api/backup/offline-backup.ts'
import { usage, type Command } from '../terminal/command.ts'
import { backupText } from './backup-file.ts'
import { entryCount, Progress } from '../terminal/progress.ts'
import { save } from './save.ts'

export const recoverCommand: Command = {
  name: 'recover',
  summary: 'Save what stopped replicas have on their disks, when a majority is lost for good.',
  positionals: ['FILE'],
  options: {
    data: { value: 'DIR', multiple: true, help: 'data directory of a stopped replica; list all that are left' },
  },
  notes: `FILE is a backup: quorate restore merges it into a new cluster. Give that one another --cluster-id, and do not start the old
replicas again. Writes that only the lost replicas had are missing, and the last change of a register can be one that was never
acknowledged. Nothing changes in the directories.`,
  examples: ['quorate recover left.gz --data ./b', 'quorate recover left.gz --data ./b --data ./d --json'],
  run: async (input, output) => {
    const directories = [...new Set(input.texts('data'))]
    if (directories.length === 0) throw usage(recoverCommand, '--data is missing: name the directories that are left')
    const file = input.positional(0)
    const survivors = await Survivors.open(directories)
    try {
      const keyspaces = survivors.keyspaces()
      const progress = new Progress(output)
      let saved = 0
      const source = Readable.from(backupText(keyspaces, (count) => progress.show('saved', (saved = count))))
      if (file === '-') return await output.tellContent(source)
      await save(source, file)
      const { replicas } = survivors
      const report = Object.fromEntries(keyspaces.map((keyspace) => [keyspace.definition.name, reportOf(keyspace)]))
      const lines = keyspaces.map((keyspace) => `${keyspace.definition.name}: ${textOf(keyspace)}`)
      const head = `saved ${entryCount(saved)} of ${replicas.join(', ')} to ${file}. What only other replicas had is missing.`
      output.tell({ saved, replicas, keyspaces: report }, [head, ...lines].join('\n'))
    } finally {
      await survivors.close()
    }
  },
}

function reportOf({ count, newestMs, damaged }: SurvivingKeyspace): object {
  return { entries: count, newest: newestMs === 0 ? null : new Date(newestMs).toISOString(), damaged }
}

function textOf({ count, newestMs, damaged }: SurvivingKeyspace): string {
  const newest = newestMs === 0 ? '' : `, the newest written ${new Date(newestMs).toISOString()}`
  return `${entryCount(count)}${newest}${damaged === 0 ? '' : `; ${damaged} damaged records are left out`}`
}
