/**
 * Binds and releases the port of a server.
 *
 * A process spawned by another thread holds a copy of every descriptor until it execs, and so keeps a port in use after its server has
 * closed. Test runners have such threads. Binding therefore waits for a port that this thread has just released, and for no other.
 */
import type { AddressInfo, Server } from 'node:net'
import { QuorateError } from '../../core/base/errors.ts'
import { workerHint } from '../system/cluster-worker.ts'
import { processState } from '../system/process-state.ts'
import { performance, sleep } from '../system/timers.ts'

interface Address {
  readonly host: string
  readonly port: number
}

/** The time after its release for which a port is waited for. */
const COPY_MS = 3_000
const RETRY_MS = 10

/** For each released address, the time until which a copy can hold it. */
const releasedAddresses = processState(() => new Map<string, number>())

const keyOf = ({ host, port }: Address): string => `${host}:${port}`

/** Resolves to the port once the server listens. Rejects with `QUORATE_INVALID_OPTION` if the address is not available. */
export async function bindPort(server: Server, address: Address & { readonly backlog?: number }): Promise<number> {
  const released = releasedAddresses()
  for (; ; await sleep(RETRY_MS)) {
    const mayBeCopied = performance.now() < (released.get(keyOf(address)) ?? 0)
    const failure = await tryListening(server, address)
    if (failure === undefined) break
    if (failure.code !== 'EADDRINUSE' || !mayBeCopied) throw listenError(failure, address)
  }
  const { port } = server.address() as AddressInfo
  released.delete(keyOf({ host: address.host, port }))
  // An accept failed, usually for lack of file descriptors. The other side will retry.
  server.on('error', () => {})
  return port
}

function tryListening(server: Server, address: Address): Promise<NodeJS.ErrnoException | undefined> {
  return new Promise((resolve) => {
    const settle = (failure?: Error): void => {
      server.off('error', settle).off('listening', listening)
      resolve(failure)
    }
    // Bun passes arguments to this listener.
    const listening = (): void => settle()
    server.on('error', settle).on('listening', listening)
    // Workers of node:cluster would share the port, and each connection would reach another store.
    server.listen({ ...address, exclusive: true })
  })
}

const LISTEN_PROBLEMS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use. Stop the process that uses it, or choose another port; 0 picks a free one',
  EACCES: 'this user is not allowed to open the port. Choose one above 1023',
  EADDRNOTAVAIL: 'this machine has no such address. Listen on 127.0.0.1, or on an address of one of its interfaces',
  ENOTFOUND: 'the host is unknown. Listen on 127.0.0.1, or on an address of one of its interfaces',
  EAI_AGAIN: 'the name could not be resolved. Listen on 127.0.0.1, or on an address of one of its interfaces',
}

/** Turns a system error from `listen` into one that says what to do. */
function listenError(cause: NodeJS.ErrnoException, { host, port }: Address): QuorateError {
  const problem = LISTEN_PROBLEMS[cause.code ?? ''] ?? `${cause.message}. Choose another address or port`
  const hint = cause.code === 'EADDRINUSE' ? workerHint() : ''
  const message = `Cannot listen on ${host}:${port}: ${problem}.${hint}`
  return new QuorateError('QUORATE_INVALID_OPTION', message, { cause })
}

/** Stops listening at once, and resolves when the last connection has ended. */
export function releasePort(server: Server, address: Address): Promise<void> {
  const released = releasedAddresses()
  const closed = new Promise<void>((resolve) => server.close(() => resolve()))
  const nowMs = performance.now()
  for (const [key, untilMs] of released) if (untilMs <= nowMs) released.delete(key)
  released.set(keyOf(address), nowMs + COPY_MS)
  return closed
}
