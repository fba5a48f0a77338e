/**
 * `quorate alter`: changes the options of a keyspace while it is in use.
 */
import { withoutUndefined } from '../../api/service/replica-settings.ts'
import type { AlterOptions } from '../../core/model/options/alter-options.ts'
import type { KeyspaceDefinition } from '../../core/model/options/keyspace-definition.ts'
import { POSITIONS_MAX } from '../../core/model/quorum/quorum.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, withClient, levelOf, timeoutOf } from '../connection/cluster-client.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import { withReasons } from '../terminal/progress.ts'

const QUORUM = 'a number of replicas, a level, or an expression such as "2 of (a, b, c)"'
const SWITCHES = ['sloppy', 'require-fence']

export const alterCommand: Command = {
  name: 'alter',
  summary: 'Change the copies or quorums of a keyspace while it is in use.',
  positionals: ['KEYSPACE'],
  options: {
    n: { value: 'N', help: 'copies of each key; quorums that you omit are scaled, so a majority stays a majority' },
    read: { value: 'QUORUM', help: `replicas that a read waits for: ${QUORUM}` },
    write: { value: 'QUORUM', help: 'replicas that a write waits for' },
    phase1: { value: 'QUORUM', help: 'in a CP keyspace: the quorum of Paxos phase 1, in place of --read' },
    phase2: { value: 'QUORUM', help: 'in a CP keyspace: the quorum of Paxos phase 2, which every write needs' },
    sloppy: { value: 'yes|no', help: 'whether other members store writes for replicas that cannot be reached' },
    'require-fence': { value: 'yes|no', help: 'in a CP keyspace: whether a change needs a fencing token' },
    ...CLIENT_OPTIONS,
  },
  notes: `Options that you omit keep their values. However, if you give only one Paxos phase, or an expression for only one of --read
and --write, the other quorum is derived. A keyspace with a leader cannot be changed.
Calls continue during the change. Programs that still pass the old options use the new ones.
After a further change they no longer start.
A change of --n needs only majorities, and ends when the keys are copied. Any other change needs all replicas.
The command warns if the keyspace then survives fewer failures of replicas or zones.
If the command fails half-way, repeat it. Until the change is complete, calls need both the old and the new quorums.
${CLIENT_NOTES}`,
  examples: [
    'quorate alter carts --n 3',
    'quorate alter carts --read 1 --write 3',
    'quorate alter seats --phase2 1 --json',
  ],
  outlivesReader: true,
  run: async (input, output) => {
    const name = input.positional(0)
    const options = optionsIn(input)
    if (Object.keys(options).length === 0) {
      throw usage(alterCommand, 'there is nothing to change: give --n, --read, --write or another option')
    }
    const timeout = timeoutOf(input)
    const result = await withClient(input, (client) => {
      const altering = client.alterKeyspace(name, options, timeout)
      return withReasons(output, () => client.memberChanges.why, altering)
    })
    const { changed, definition, warning } = result
    const [read, write] = definition.mode === 'cp' ? ['phase 1', 'phase 2'] : ['reads', 'writes']
    const now = [
      ...(options.n === undefined ? [] : [`n ${definition.n}`]),
      `${read} ${definition.read}`,
      `${write} ${definition.write}`,
      ...SWITCHES.flatMap((flag) => (input.has(flag) ? `${flag} ${input.text(flag)}` : [])),
    ].join(', ')
    output.print(result, changed ? `ok: changed ${name}: ${now}` : `ok: ${name} has these options already: ${now}`)
    if (hasShrunk(options, definition))
      output.remark(
        `A key has only ${definition.n} of its copies for now. Your numbers apply once the fleet has grown.`,
      )
    if (warning !== undefined) output.remark(`warning: ${warning}`)
  },
}

/** Whether a count in effect is below the one that was asked for, as in a fleet with fewer members than copies. */
function hasShrunk(options: AlterOptions, { n, read, write }: KeyspaceDefinition): boolean {
  const pairs = [
    [options.n, n],
    [options.read ?? options.phase1, read],
    [options.write ?? options.phase2, write],
  ]
  return pairs.some(([asked, inEffect]) => Number(inEffect) < Number(asked))
}

function optionsIn(input: Input): AlterOptions {
  const [read, write, phase1, phase2] = ['read', 'write', 'phase1', 'phase2'].map((name) => levelOf(input, name).level)
  const [sloppy, requireFence] = SWITCHES.map((name) => {
    return input.has(name) ? input.choice(name, ['yes', 'no']) === 'yes' : undefined
  })
  const n = input.number('n', { min: 1, max: POSITIONS_MAX })
  return withoutUndefined({ n, read, write, phase1, phase2, sloppy, requireFence })
}
