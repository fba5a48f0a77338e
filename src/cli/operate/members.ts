/**
 * `quorate members`: which process each replica has, and how one that will not return gives its place to another.
 */
import type { ClusterMember } from '../../api/members/members.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, withClient } from '../connection/cluster-client.ts'
import { columns } from '../terminal/columns.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import type { Output } from '../terminal/output.ts'
import { measured } from './status.ts'

export const membersCommand: Command = {
  name: 'members',
  summary: 'List the members of a cluster, add or remove one, or replace one that will not return.',
  positionals: [],
  options: {
    add: { value: 'ID', help: 'add a replica with this new id; it is started afterwards' },
    zone: { value: 'NAME', help: 'zone of the added replica, if the others have zones' },
    remove: { value: 'ID', help: 'remove a replica, whose keys the others take over first' },
    replace: { value: 'ID', help: 'refuse the process of this replica from now on, and expect another one' },
    process: { value: 'NAME', help: 'name of the new process, which no process of the cluster has had' },
    url: { value: 'URL', help: 'where the new process will be reached: its --advertise' },
    ...CLIENT_OPTIONS,
  },
  notes: `An added replica copies its share of the keys while calls go on, and the list shows how far it is. The other replicas and
clients keep their options. One that is removed hands its keys over and then stops; one that is lost can be removed as well.
A cluster never has fewer replicas than it began with: to remove one of these, add another one first.

After a replacement, start the new process without data: quorate serve --id ID --process NAME --advertise URL and
the other options of the replica. quorate serve alone does the same; this command is for a machine that is lost before
there is another one. Stop the earlier process first if you can. The other replicas must serve, so replace one after
another.
${CLIENT_NOTES}`,
  examples: [
    'quorate members',
    'quorate members --add d --url ws://127.0.0.1:7104',
    'quorate members --remove d',
    'quorate members --replace c --process c-2 --url ws://127.0.0.1:7109',
  ],
  run: (input, output) => {
    const changes = (['add', 'remove', 'replace'] as const).filter((name) => input.text(name) !== undefined)
    const [change, more] = changes
    if (more !== undefined) throw usage(membersCommand, `give --${change} or --${more}, not both`)
    if (change === undefined) return list(input, output)
    return CHANGES[change](input.text(change) as string, input, output)
  },
}

const CHANGES = { add, remove, replace } as const

async function list(input: Input, output: Output): Promise<void> {
  const stray = ['process', 'url', 'zone'].find((name) => input.text(name) !== undefined)
  const needed = stray === 'process' ? '--replace' : stray === 'zone' ? '--add' : '--add or --replace'
  if (stray !== undefined) throw usage(membersCommand, `--${stray} needs ${needed} with the id of a replica`)
  await withClient(input, async (client) => {
    await measured(client)
    const members = client.members()
    output.tell({ members }, rowsOf(members))
  })
}

async function add(id: string, input: Input, output: Output): Promise<void> {
  const [url, zone] = [input.text('url'), input.text('zone')]
  if (input.text('process') !== undefined) throw usage(membersCommand, '--process is for --replace')
  if (url === undefined) throw usage(membersCommand, '--url is missing: say where the new replica will be reached')
  await withClient(input, async (client) => {
    await client.addMember(id, { url, ...(zone !== undefined && { zone }) })
    const next = `quorate serve --id ${id} --joins --advertise ${url}`
    output.tell({ added: id, url }, `replica ${id} is a member. Start it without data: ${next} …`)
  })
}

async function remove(id: string, input: Input, output: Output): Promise<void> {
  const stray = ['process', 'url', 'zone'].find((name) => input.text(name) !== undefined)
  if (stray !== undefined) throw usage(membersCommand, `--${stray} is not for --remove`)
  await withClient(input, async (client) => {
    const beganAtMs = performance.now()
    const look = setInterval(() => {
      const seconds = Math.round((performance.now() - beganAtMs) / 1000)
      output.progress(`${id} hands its keys over: ${seconds} s`)
    }, LOOK_MS)
    try {
      await client.removeMember(id)
    } finally {
      clearInterval(look)
    }
    output.tell({ removed: id }, `replica ${id} is no member any more. If its process runs, it stops`)
  })
}

const LOOK_MS = 500

async function replace(id: string, input: Input, output: Output): Promise<void> {
  const [process, url] = [input.text('process'), input.text('url')]
  if (process === undefined) throw usage(membersCommand, '--process is missing: name the new process')
  if (url === undefined) throw usage(membersCommand, '--url is missing: say where the new process will be reached')
  await withClient(input, async (client) => {
    await client.replaceMember(id, { process, url })
    const next = `quorate serve --id ${id} --process ${process} --advertise ${url}`
    output.tell(
      { replaced: id, process, url },
      `replica ${id} is now process ${process}. Start it without data: ${next} …`,
    )
  })
}

function rowsOf(members: readonly ClusterMember[]): string {
  return columns(
    members.map(({ id, process, state, url = '', zone, joins = '' }) => [id, process, state, url, zone, joins]),
  )
}
