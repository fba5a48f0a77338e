/**
 * `quorate watch`: prints the present values of keys, and then each change.
 */
import { forWatcher } from '../../api/keyspaces/watch.ts'
import { withoutUndefined } from '../../api/service/replica-settings.ts'
import { valueText } from '../../http/json/json-text.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, LEVEL_OPTION, levelOf, withClient } from '../connection/cluster-client.ts'
import type { Command } from '../terminal/command.ts'
import { keyText } from '../terminal/key-words.ts'
import { existing } from './key-commands.ts'
import { typedIn } from './typed-commands.ts'

export const watchCommand: Command = {
  name: 'watch',
  summary: 'Print the values of a key or of all keys, and then each change.',
  positionals: ['KEYSPACE', '[KEY]'],
  options: {
    prefix: { value: 'TEXT', help: 'only keys with this prefix' },
    since: { value: 'CURSOR', help: 'cursor of an earlier change: print what has changed since' },
    level: LEVEL_OPTION,
    ...CLIENT_OPTIONS,
  },
  notes: `Runs until it is stopped. If a key changes faster than its values can be printed, some are skipped, but never the last.
With --json, each line has a cursor for --since.
${CLIENT_NOTES}`,
  examples: ['quorate watch flags dark-mode', 'quorate watch carts --prefix a --json'],
  run: (input, output) =>
    withClient(input, async (client) => {
      const name = input.positional(0)
      const key = input.optional(1)
      const [prefix, since] = [input.text('prefix'), input.text('since')]
      const typed = await forWatcher(name, typedIn(client, name))
      if (typed === undefined) await forWatcher(name, existing(client, name))
      const values = typed ?? client.map(name)
      for await (const change of values.changes(withoutUndefined({ key, prefix, since, ...levelOf(input) }))) {
        if ('key' in change) {
          const text = change.kind === 'set' ? valueText(change.value) : output.style('dim', 'deleted')
          output.printValue(change, `${output.style('cyan', keyText(change.key))}\t${text}`)
        } else if (output.json) output.print(change, '')
        else if (change.kind === 'gap') output.remark('changes may be missing here; the present values follow')
      }
    }),
}
