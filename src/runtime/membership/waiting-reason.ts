/** A client asks a process that has no cluster yet why it waits. 0.8.0 closes the link in response, and is dialed again. */
import type { Link } from '../transport/transport.ts'

const QUESTION = Buffer.from('{"asks":"why"}')
const REASON_BYTES_MAX = 4_096
const WAITS = 'a process waits for its cluster'

/** A replica is not asked. */
export function askWhyWaiting(link: Link): void {
  if (link.remote.role !== 'node') link.send(QUESTION)
}

/** Returns false if the frame is no such question. */
export function answerWhyWaiting(link: Link, frame: Uint8Array, why: string | undefined): boolean {
  if (!QUESTION.equals(frame)) return false
  // Processes that wait for each other would quote each other without end.
  const [own = ''] = (why ?? 'it is starting').split(`; ${WAITS}`)
  link.send(Buffer.from(own).subarray(0, REASON_BYTES_MAX))
  return true
}

/** The reason in a frame that a client has got; `undefined` for that of a replica. */
export function reasonIn(link: Link, frame: Uint8Array): string | undefined {
  return link.remote.role === 'node' ? undefined : `${WAITS}: ${Buffer.from(frame).toString()}`
}
