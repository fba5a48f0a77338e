/**
 * The events of a replica as lines of output. With --json, each line is an object with the time and the fields of the notice.
 */
import type { Notice } from '../../core/protocol/notice.ts'
import type { Node } from '../../api/node/node.ts'
import type { Output } from '../terminal/output.ts'
import { tellSupervisor } from './supervision.ts'

/** Prints the notices of a node from now on, except those that occur with every call: metrics count them. */
export function tellNotices(node: Pick<Node, 'observe'>, output: Output): void {
  node.observe((notice) => {
    const text = textOf(notice)
    if (text === undefined) return
    const { kind, ...fields } = notice
    output.tell({ event: kind, at: new Date().toISOString(), ...fields }, text)
  })
}

/** What an operator may have to do something about, whoever else is told of a replica. */
const TROUBLES: ReadonlySet<Notice['kind']> = new Set(['storage', 'damaged', 'older-copy', 'set-aside', 'standing'])

/** Tells the supervisor what becomes of the data of this replica from now on. It sees by itself who is there. */
export function tellTroubles(node: Pick<Node, 'observe'>): void {
  node.observe((notice) => {
    const text = textOf(notice)
    if (text !== undefined && TROUBLES.has(notice.kind)) void tellSupervisor({ kind: 'noticed', notice, text })
  })
}

/** `undefined` for a notice that is not printed. */
function textOf(notice: Notice): string | undefined {
  switch (notice.kind) {
    case 'reachability':
      return `replica ${notice.replica} is ${notice.state} (was ${notice.before})`
    case 'quorum':
      return `majority ${notice.state}: ${notice.reached} of ${notice.members} replicas can be reached`
    case 'partition':
      return notice.links.length === 0 ? 'the suspected partition has ended' : partitionText(notice.links)
    case 'leader':
      return notice.leader === undefined
        ? `${notice.group}: no leader is known`
        : `${notice.group}: ${notice.leader.id} leads, generation ${notice.leader.generation}`
    case 'lease':
      return `${notice.group}: the lease cannot be renewed, and ends in ${Math.round(notice.leftMs)} ms`
    case 'handoff':
      return `hinted handoff to ${notice.owner} ${notice.state}: ${notice.count} records`
    case 'refused':
      return `no connection with replica ${notice.replica}: ${notice.reason}`
    case 'moved':
      return `replica ${notice.replica} can now be reached at ${notice.url}`
    case 'replaced':
      return `replica ${notice.replica} was replaced: its process is now ${notice.successor}, at ${notice.url}`
    case 'member':
      return notice.stage === 'leaving' || notice.stage.startsWith('remov')
        ? `member ${notice.replica}: ${notice.stage}`
        : `member ${notice.replica}, which is being added: ${notice.stage}`
    case 'damaged':
      return `a record is damaged on this disk: ${notice.keyspace} ${JSON.stringify(notice.key)}`
    case 'altered':
      return `the options of keyspace ${notice.keyspace} were changed: quorums ${notice.read} and ${notice.write}`
    case 'dropped':
      return `keyspace ${notice.keyspace} was dropped`
    case 'storage':
      return notice.state === 'full'
        ? 'the disk is nearly full, so this replica refuses writes and votes: free some space'
        : 'the disk has room again: this replica accepts writes and votes'
    case 'older-copy':
      return `the data is an older copy: ${notice.why}`
    case 'set-aside':
      return `the older copy was ${notice.directory === undefined ? 'dropped' : `moved to ${notice.directory}`}; this replica starts empty`
    case 'standing':
      return `${notice.keyspace === undefined ? '' : `${notice.keyspace}: `}${notice.standing}: ${notice.why}`
    default:
      return undefined
  }
}

function partitionText(links: readonly { readonly replica: string; readonly broken: 'there' | 'both' }[]): string {
  const names = links.map(({ replica, broken }) => `${replica}${broken === 'there' ? ' (one way)' : ''}`)
  return `suspected partition: no connection to ${names.join(', ')}`
}
