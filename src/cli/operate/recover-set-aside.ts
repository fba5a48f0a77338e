/** `quorate recover --set-aside`: the running members merge or discard the data that they have set aside. */
import type { SetAsideResult } from '../../api/members/set-aside-order.ts'
import { measured, withClient, timeoutOf } from '../connection/cluster-client.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import { Failed } from '../terminal/failure.ts'
import type { Output } from '../terminal/output.ts'
import { withReasons } from '../terminal/progress.ts'

export async function recoverSetAside(command: Command, input: Input, output: Output): Promise<void> {
  const action = input.texts('set-aside').join(' and ')
  if (action !== 'merge' && action !== 'discard')
    throw usage(command, `--set-aside is ${JSON.stringify(action)}: use merge or discard`)
  if (input.optional(0) !== undefined) throw usage(command, '--set-aside takes no FILE')
  input.rejectConflicts('set-aside', ['confirm', 'data'])
  const timeout = timeoutOf(input)
  await withClient(input, async (client) => {
    await measured(client)
    const changes = client.memberChanges
    const result = await withReasons(output, () => changes.why, changes.setAside(action, timeout))
    const { copies, unasked, hasRestoredVotes } = result
    const lines = [...copies.map(lineOf), ...unasked.map((id) => `${id}: cannot be asked, since it is away`)]
    if (hasRestoredVotes) lines.push('the replicas vote again. Writes from after their older copies may be missing')
    if (unasked.length > 0 || copies.some(({ isErased }) => !isErased))
      throw new Failed(['some data may still be set aside.', ...lines].join('\n'), { ...result })
    output.print(result, lines.length === 0 ? 'ok: no member has set data aside' : ['ok', ...lines].join('\n'))
  })
}

function lineOf({ replica, directory, records, left, isErased, warning }: SetAsideResult['copies'][number]): string {
  const name = directory === '' ? 'its earlier data in memory' : directory
  if (!isErased) return `${replica}: ${warning}`
  return `${replica}: erased ${name}; ${left === 0 ? `the cluster has all its ${records} records` : `${left} of its ${records} records were given up`}`
}
