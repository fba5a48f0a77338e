/**
 * The page's advice on R and W. The cluster of `quorate start` has no application, so this file plays one: for a few seconds each
 * replica reads and writes a few keys, while a client watches those calls.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from '../../api/node/client.ts'
import type { Advice } from '../../core/advice/advice.ts'
import { startCredentials } from '../connection/http-credentials.ts'

export interface AdviceStage {
  readonly observer: Client
  readonly map: string
  /** The HTTP addresses of the replicas. */
  readonly servers: readonly string[]
}

const DURATION_MS = 5_000
const KEYS = 5
const WRITE_SHARE = 1 / 3
/** The mean pause between two calls of a replica. */
const PAUSE_MS = 20

export async function adviceOnPlay({ observer, map, servers }: AdviceStage): Promise<Advice> {
  const stop = new AbortController()
  // The map is registered by its first use.
  await observer.map(map).has('any')
  const calling = servers.map((http) => callSteadily(`${http}/map/${map}`, stop.signal))
  try {
    return await observer.advise(map, { durationMs: DURATION_MS })
  } finally {
    stop.abort()
    await Promise.all(calling)
  }
}

/** The advice reports a replica that is away and calls that fail, so their errors need no report here. */
async function callSteadily(url: string, signal: AbortSignal): Promise<void> {
  for (let count = 0; !signal.aborted; count++) {
    const write = Math.random() < WRITE_SHARE && { method: 'PUT', body: String(count) }
    const call = fetch(`${url}/advice-${Math.floor(KEYS * Math.random())}`, {
      ...write,
      signal,
      headers: startCredentials(url),
    })
    call.then((response) => response.arrayBuffer()).catch(() => {})
    await pause(2 * PAUSE_MS * Math.random())
  }
}
