/**
 * Ports for local clusters. All of them have the same cluster id and replica ids, so a cluster that drew the port of another one's
 * killed replica would be taken for that replica.
 *
 * A killed replica has to refuse connections, so its port cannot be held. Instead replicas get even ports, and whoever listens on the
 * next odd port has reserved both. That works across threads and processes, and ends with the process.
 */
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/** Below the ephemeral ports, so that no outgoing connection takes the port of a killed replica. */
const PORTS = { from: 10_000, to: 20_000 } as const

export interface ReservedPort {
  readonly port: number
  release(): void
}

/** Whether listening has failed for this port alone. Windows excludes ranges of ports, for Hyper-V among others, and denies access to them. */
export function isTaken(error: unknown): boolean {
  const { code } = Object(error) as NodeJS.ErrnoException
  return code === 'EADDRINUSE' || code === 'EACCES'
}

/** Reserves a random port. Returns `undefined` if it is taken. Other programs may still listen on it. */
export async function reserveRandomPort(): Promise<ReservedPort | undefined> {
  const port = 2 * randomInt(PORTS.from / 2, PORTS.to / 2)
  const guard = createServer((socket) => socket.destroy())
  guard.on('error', () => {})
  try {
    await once(guard.listen({ host: '127.0.0.1', port: port + 1, exclusive: true }), 'listening')
  } catch (error) {
    // If listening fails for another reason, the replica's own listener reports it.
    if (isTaken(error)) return undefined
  }
  guard.unref()
  return { port, release: () => void guard.close() }
}
