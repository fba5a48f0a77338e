/** `quorate recover`: continues with the surviving replicas when too many are lost for good, in place or through a backup. */
import { existsSync, readdirSync, statSync } from 'node:fs'
import path from 'node:path'
import { Readable } from 'node:stream'
import { Survivors, type SurvivingKeyspace } from '../../api/backup/offline-backup.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS } from '../connection/cluster-client.ts'
import { recoverInPlace } from './recover-in-place.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import type { Output } from '../terminal/output.ts'
import { backupText } from '../transfer/backup-file.ts'
import { entryCount, Progress } from '../terminal/progress.ts'
import { save } from '../transfer/save.ts'
import { recoverSetAside } from './recover-set-aside.ts'

export const recoverCommand: Command = {
  name: 'recover',
  summary: 'Continue with the surviving replicas, when too many are lost for good.',
  positionals: ['[FILE]'],
  options: {
    confirm: { value: 'ID,ID,…', help: 'the members to give up; without it, the command asks for them on a terminal' },
    data: {
      value: 'DIR',
      multiple: true,
      help: 'with FILE: data directory of a stopped replica; list all that are left',
    },
    'set-aside': {
      value: 'merge|discard',
      multiple: true,
      help: 'merge or discard the data that running members have set aside',
    },
    ...CLIENT_OPTIONS,
  },
  notes: `Without FILE, the members that run give up all that cannot be reached, and serve again. Writes that only those had are missing:
the command lists the keyspaces that may be affected. Make sure that the lost members have stopped, and do not start them with
their data again. It takes as long as a lease that they may have granted: --lease-ms-max of quorate serve, a minute by default.
While a majority runs, try quorate members --set first: it gives up nothing.

If --confirm has a name such as former-c, which quorate status prints, only the writes of that replaced member are given up.

With FILE, it saves what stopped replicas have on their disks, and nothing changes in the directories. FILE is a backup: quorate
restore merges it into a new cluster. Give that one another --cluster-id, and do not start the old replicas again.

Either way, the last change of a register can be one that was never acknowledged.

With --set-aside, no member is given up. Each one merges or discards the data that quorate status warns of, and then erases it. A
merge can bring back keys that were deleted while that data was away. Discarding loses the writes that only that data has.
${CLIENT_NOTES}`,
  examples: [
    'quorate recover --replica ws://127.0.0.1:7101 --confirm b,c',
    'quorate recover --set-aside merge',
    'quorate recover left.gz --data ./b',
    'quorate recover left.gz --data ./b --data ./d --json',
  ],
  outlivesReader: true,
  run: (input, output) => {
    if (input.texts('set-aside').length > 0) return recoverSetAside(recoverCommand, input, output)
    const file = input.optional(0)
    if (file !== undefined) return toFile(file, input, output)
    if (input.texts('data').length > 0) throw usage(recoverCommand, 'FILE is missing')
    return recoverInPlace(recoverCommand, input, output)
  },
}

async function toFile(file: string, input: Input, output: Output): Promise<void> {
  const directories = [...new Set(input.texts('data').flatMap(replicasIn))]
  if (directories.length === 0) throw usage(recoverCommand, '--data is missing: name the directories that are left')
  input.rejectConflicts('data', ['confirm', ...Object.keys(CLIENT_OPTIONS)])
  const survivors = await Survivors.open(directories)
  try {
    const keyspaces = survivors.keyspaces()
    const progress = new Progress(output)
    let saved = 0
    const source = Readable.from(
      backupText(keyspaces, (count) => progress.show('saved', (saved = count)), survivors.origin),
    )
    if (file === '-') return await output.printContent(source)
    await save(source, file)
    const { replicas } = survivors
    const report = Object.fromEntries(keyspaces.map((keyspace) => [keyspace.definition.name, reportOf(keyspace)]))
    const lines = keyspaces.map((keyspace) => `${keyspace.definition.name}: ${textOf(keyspace)}`)
    const head = `saved ${entryCount(saved)} of ${replicas.join(', ')} to ${file}. What only other replicas had is missing.`
    output.print({ saved, replicas, keyspaces: report }, [head, ...lines].join('\n'))
  } finally {
    await survivors.close()
  }
}

/** The folder of `open()` has its replica in a subfolder, and that of `quorate start` several. Copies that were set aside count only if there is no other. */
function replicasIn(folder: string): readonly string[] {
  const isReplica = (directory: string): boolean => existsSync(path.join(directory, 'CURRENT'))
  if (isReplica(folder) || !existsSync(folder) || !statSync(folder).isDirectory()) return [folder]
  const found = readdirSync(folder)
    .map((name) => path.join(folder, name))
    .filter(isReplica)
  const current = found.filter((directory) => !path.basename(directory).includes('.older-copy-'))
  return [current, found].find(({ length }) => length > 0) ?? [folder]
}

function reportOf({ count, newestMs, damaged }: SurvivingKeyspace): object {
  return { entries: count, newest: newestMs === 0 ? null : new Date(newestMs).toISOString(), damaged }
}

function textOf({ count, newestMs, damaged }: SurvivingKeyspace): string {
  const newest = newestMs === 0 ? '' : `, the newest written ${new Date(newestMs).toISOString()}`
  return `${entryCount(count)}${newest}${damaged === 0 ? '' : `; ${damaged} damaged records are left out`}`
}
