/**
 * `quorate members`: lists the members of a cluster, and changes them.
 */
import type { ClusterMember } from '../../api/members/members.ts'
import type { Client } from '../../api/node/client.ts'
import { nameFor } from '../../core/model/membership/places.ts'
import { CLIENT_NOTES, CLIENT_OPTIONS, measured, withClient, timeoutOf } from '../connection/cluster-client.ts'
import { usage, type Command, type Input } from '../terminal/command.ts'
import { columns, type Output } from '../terminal/output.ts'
import { withReasons } from '../terminal/progress.ts'

export const membersCommand: Command = {
  name: 'members',
  summary: 'List the members of a cluster, or change them.',
  positionals: [],
  options: {
    set: { value: 'ID,ID,…', help: 'make these the members that hold keys, and wait until the keys have moved' },
    add: { value: 'ID', help: 'add a replica with this new id; start its process afterwards' },
    remove: { value: 'ID', help: 'remove a replica, whose keys the others take over first' },
    replace: { value: 'ID', help: 'refuse the process of this replica from now on, and expect another one' },
    process: { value: 'NAME', help: 'name of the new process, which no process of the cluster has had' },
    url: { value: 'URL', help: 'where the new process will be reached: its --advertise' },
    ...CLIENT_OPTIONS,
    zone: { value: 'NAME', help: 'zone of the added replica, if the others have zones' },
  },
  notes: `A cluster that uses --discover changes its members by itself. The steps below are for clusters with fixed ids.

To add a replica, start it with quorate serve --id ID --listen HOST:PORT --join URL, before or after --set. Until --set names
the replica, it serves calls but has no keys. It then copies its share of the keys while calls continue. Members that --set
omits hand their keys over once all named members are running, and then stop. You can also omit a member that is lost.
Other replicas and clients need no new options. A change needs a majority of the voters, and never loses an acknowledged
write. To give up writes, use quorate recover. --set waits without a limit unless --timeout is given. If the command ends early,
the cluster continues the change, unless another --set replaces it.

Use --replace for a machine that is lost before its replacement exists, and stop the old process first if you can. Then start
the new process without data: quorate serve --id ID --process NAME --advertise URL, with the replica's other options. If the new
machine already exists, that quorate serve command is enough. Replace one replica at a time, since the others refuse while a
replica is recovering its data.
${CLIENT_NOTES}`,
  examples: [
    'quorate members',
    'quorate members --set a,b,d',
    'quorate members --add d --url ws://127.0.0.1:7104',
    'quorate members --remove d',
    'quorate members --replace c --process c-2 --url ws://127.0.0.1:7109',
  ],
  outlivesReader: true,
  run: (input, output) => {
    const changes = (['set', 'add', 'remove', 'replace'] as const).filter((name) => input.text(name) !== undefined)
    const [change, more] = changes
    if (more !== undefined) throw usage(membersCommand, `give --${change} or --${more}, not both`)
    if (change === undefined) return list(input, output)
    return CHANGES[change](input.text(change) as string, input, output)
  },
}

const CHANGES = { set, add, remove, replace } as const

async function list(input: Input, output: Output): Promise<void> {
  const stray = ['process', 'url', 'zone'].find((name) => input.text(name) !== undefined)
  const needed = stray === 'process' ? '--replace' : stray === 'zone' ? '--add' : '--add or --replace'
  if (stray !== undefined) throw usage(membersCommand, `--${stray} needs ${needed} with the id of a replica`)
  await withClient(input, async (client) => {
    await measured(client)
    const listing = listingOf(client)
    output.print(listing, rowsOf(listing))
  })
}

interface Listing {
  readonly members: readonly (ClusterMember & { readonly votes: boolean })[]
  /** The ids of the members that are to hold keys. Some may not have been started. */
  readonly target: readonly string[]
}

function listingOf(client: Client): Listing {
  const { layout } = client.memberChanges
  const target = layout.target.map((id) => nameFor(layout, id))
  const voters = new Set(layout.now.voters.map((voter) => nameFor(layout, layout.members[voter]?.id ?? '')))
  return { members: client.members().map((member) => ({ ...member, votes: voters.has(member.id) })), target }
}

/** Splits `a,b,d`. The store validates the ids. Throws `UsageError`. */
export function idsIn(text: string, option: string, command: Command): readonly string[] {
  const ids = text.split(',').map((id) => id.trim())
  if (ids.some((id) => id === '' || /[\s=]/.test(id)))
    throw usage(command, `--${option} is ${JSON.stringify(text)}: give ids with commas between them, such as a,b,d`)
  const twice = ids.find((id, at) => ids.indexOf(id) !== at)
  if (twice !== undefined) throw usage(command, `--${option} names ${twice} twice`)
  return ids
}

async function set(text: string, input: Input, output: Output): Promise<void> {
  input.rejectConflicts('set', ['process', 'url', 'zone'])
  const ids = idsIn(text, 'set', membersCommand)
  const timeout = timeoutOf(input)
  await withClient(input, async (client) => {
    const before = client.members().map(({ id }) => id)
    const unreached = await unreachedBy(client)
    const setting = client.setMembers(ids, timeout)
    await withReasons(output, () => client.memberChanges.why, setting)
    const { members } = listingOf(client)
    const removed = before.filter((id) => !members.some((member) => member.id === id))
    const rest = removed.length === 0 ? '' : `; removed ${removed.join(', ')}`
    output.print({ set: ids, removed, members }, `ok: the members are ${ids.join(', ')}${rest}`)
    for (const id of removed) if (unreached.includes(id)) output.remark(mayStillRun(id))
  })
}

async function unreachedBy(client: Client): Promise<readonly string[]> {
  await measured(client)
  return client.members().flatMap(({ id, state }) => (state === 'reachable' || state === 'late' ? [] : [id]))
}

function mayStillRun(id: string): string {
  return `${id} could not be reached. If its process still runs, stop it: until it learns of its removal, it can serve old values`
}

async function add(id: string, input: Input, output: Output): Promise<void> {
  const [url, zone] = [input.text('url'), input.text('zone')]
  if (input.text('process') !== undefined) throw usage(membersCommand, '--process is for --replace')
  if (url === undefined) throw usage(membersCommand, '--url is missing: say where the new replica will be reached')
  await withClient(input, async (client) => {
    await client.addMember(id, { url, ...(zone !== undefined && { zone }) })
    const next = `quorate serve --id ${id} --advertise ${url} --join URL`
    output.print({ added: id, url }, `replica ${id} is a member. Start it without data: ${next} …`)
  })
}

async function remove(id: string, input: Input, output: Output): Promise<void> {
  const stray = ['process', 'url', 'zone'].find((name) => input.text(name) !== undefined)
  if (stray !== undefined) throw usage(membersCommand, `--${stray} is not for --remove`)
  await withClient(input, async (client) => {
    const unreached = await unreachedBy(client)
    await withReasons(output, () => client.memberChanges.why, client.removeMember(id))
    if (unreached.includes(id)) output.remark(mayStillRun(id))
    output.print({ removed: id }, `replica ${id} is no longer a member. If its process runs, it stops`)
  })
}

async function replace(id: string, input: Input, output: Output): Promise<void> {
  const [process, url] = [input.text('process'), input.text('url')]
  if (process === undefined) throw usage(membersCommand, '--process is missing: name the new process')
  if (url === undefined) throw usage(membersCommand, '--url is missing: say where the new process will be reached')
  await withClient(input, async (client) => {
    await client.replaceMember(id, { process, url })
    const next = `quorate serve --id ${id} --process ${process} --advertise ${url}`
    output.print(
      { replaced: id, process, url },
      `replica ${id} is now process ${process}. Start it without data: ${next} …`,
    )
  })
}

function rowsOf({ members, target }: Listing): string {
  const rows = members.map(({ id, process, state, url = '', zone, joins = '', spare, votes }) => {
    const role = [joins, spare === true ? 'spare' : '', votes ? 'voter' : ''].filter((word) => word !== '')
    return [id, process, state, url, zone, role.join(' ')]
  })
  const awaited = target.filter((id) => !members.some((member) => member.id === id))
  return columns([...rows, ...awaited.map((id) => [id, id, 'not started', '', '', ''])])
}
