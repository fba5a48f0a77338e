/**
 * The messages between a supervisor and its replica processes, over Node's IPC channel.
 *
 * A supervised replica reports that it serves or why it cannot, and notices about its data. It campaigns for the group that it is
 * given, prints nothing, and leaves Ctrl-C to its supervisor, which gets the signal too. It stops when the channel closes, so
 * that it never outlives a killed supervisor.
 */
import type { Notice } from '../../core/protocol/notice.ts'
import type { Node } from '../../api/node/node.ts'

/** Set for supervised processes. An IPC channel alone is no proof, since other tools open one too. */
export const SUPERVISED = 'QUORATE_SUPERVISED'

export type ReplicaMessage =
  | { readonly kind: 'ready'; readonly url: string; readonly http: string | undefined }
  | { readonly kind: 'failed'; readonly code: string; readonly message: string }
  | { readonly kind: 'noticed'; readonly notice: Notice; readonly text: string }

/** A command from the supervisor. */
export type SupervisorMessage = { readonly kind: 'campaign'; readonly group: string } | { readonly kind: 'stop' }

/** The group that the replicas of a local cluster campaign for, so that the page can show elections. */
export const PLAY_GROUP = 'explorer'

/** Starts to carry out the supervisor's commands. */
export function obeySupervisor(node: Pick<Node, 'campaign'>): void {
  process.on('message', (message: SupervisorMessage) => {
    if (message.kind === 'campaign') node.campaign(message.group)
    else if (process.connected) process.disconnect?.()
  })
}

export function isSupervised(): boolean {
  return process.env[SUPERVISED] === '1' && process.send !== undefined
}

/** Sends a message to the supervisor, if it is still connected. Resolves once the message has left. */
export function sendToSupervisor(message: ReplicaMessage): Promise<void> {
  return new Promise((resolve) => {
    if (process.connected) process.send?.(message, undefined, undefined, () => resolve())
    else resolve()
  })
}
