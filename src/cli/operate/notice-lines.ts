/**
 * The events of a replica as lines of output. With --json, each line is an object with the time and the fields of the notice.
 */
import type { Notice } from '../../core/protocol/notice.ts'
import type { Node } from '../../api/node/node.ts'
import type { Output } from '../terminal/output.ts'
import { tellSupervisor } from './supervision.ts'
import { textOf } from '../../runtime/telemetry/log.ts'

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
