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
  notes: `Without FILE, the running members remove all members that cannot be reached, and resume service. Writes that only the lost
members had are gone, and the command lists the keyspaces that may be affected. Make sure that the lost members have stopped, and
do not start them with their data again. The command first names the keyspaces that they would go on writing if they were only cut
off. The command waits until any lease that they granted has ended. That takes the
--lease-ms-max of quorate serve, which is a minute by default.
If a majority of the members is still running, try quorate members --set first, which loses no writes.

If --confirm has a name such as former-c, which quorate status prints, only the writes of that replaced member are given up.
A name such as zone-eu gives up a zone that has fallen silent, so that calls at each-quorum no longer need it.

With FILE, the command writes a backup from the data directories of stopped replicas, and leaves those directories unchanged.
Load the backup into a new cluster with quorate restore. Give the new cluster a different --cluster-id, and do not start the old
replicas again.

With or without FILE, a key of a CP keyspace can end up with a value whose write was never acknowledged.

With --set-aside, no member is given up. Each member merges or discards the data that it has set aside, and then erases that
data. quorate status warns of such data. A merge can bring back keys that were deleted after the data was set aside. Discarding
loses the writes that exist only in that data.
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
