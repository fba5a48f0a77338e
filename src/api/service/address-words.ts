/**
 * Parses replicas and addresses from the command line and from environment variables: `b=ws://host:port`, `b@eu=ws://host:port`,
 * `host:port`.
 */
import { redactAddress } from '../../core/base/redact.ts'
import type { Peer } from '../node/first-layout.ts'
import { addressProblem } from '../../runtime/transport/address.ts'
import { UsageError } from './environment.ts'

/** Returns replicas by id. Throws `UsageError`, which names the setting `what`. */
export function parseReplicas(texts: readonly string[], what: string): Record<string, Peer> {
  const replicas: Record<string, Peer> = {}
  for (const text of texts) {
    const match = /^([^@=]+)(?:@([^=]+))?=(wss?:\/\/.+)$/.exec(text)
    if (match === null) {
      throw new UsageError(
        `${what} ${JSON.stringify(redactAddress(text))} must look like b=ws://host:port, or b@zone=ws://host:port.`,
      )
    }
    const [, id = '', zone, url = ''] = match
    const problem = addressProblem(url)
    if (problem !== undefined) throw new UsageError(`The address of replica ${id} in ${what} ${problem}.`)
    if (Object.hasOwn(replicas, id)) throw new UsageError(`${what} names replica ${id} twice.`)
    replicas[id] = zone === undefined ? url : { url, zone }
  }
  return replicas
}

/** The addresses at which a command contacts its cluster. */
export interface Seeds {
  readonly replicas: Readonly<Record<string, Peer>>
  /** The addresses that were given without an id. */
  readonly urls: readonly string[]
}

/** Replicas with or without their ids. Throws `UsageError`. */
export function parseSeeds(texts: readonly string[], what: string): Seeds {
  const urls = texts.filter((text) => /^wss?:\/\//.test(text))
  const named = texts.filter((text) => !urls.includes(text))
  const odd = named.find((text) => !text.includes('='))
  if (odd !== undefined) {
    throw new UsageError(
      `${what} ${JSON.stringify(redactAddress(odd))} must look like ws://host:port, or b=ws://host:port.`,
    )
  }
  return { replicas: parseReplicas(named, what), urls: urls.map((url) => parseAddress(url, what)) }
}

/** `ws://host:port`. Throws `UsageError`. */
export function parseAddress(text: string, what: string): string {
  const problem = addressProblem(text)
  if (problem !== undefined) throw new UsageError(`The address in ${what} ${problem}.`)
  return text
}

/** `host:port`, `[::1]:port`, or just a port on loopback. Throws `UsageError`. */
export function parseListen(text: string, what: string): { readonly host: string; readonly port: number } {
  const match = /^(?:(?:\[([^\]]+)\]|([^:[\]]+)):)?(\d{1,5})$/.exec(text)
  const port = Number(match?.[3] ?? NaN)
  if (!(port <= 65_535))
    throw new UsageError(
      `${what} ${JSON.stringify(redactAddress(text))} must be a port up to 65535, or look like 127.0.0.1:7101.`,
    )
  return { host: match?.[1] ?? match?.[2] ?? '127.0.0.1', port }
}

/** HTTP addresses by id: `b=http://host:port`. Throws `UsageError`. */
export function parseWatched(texts: readonly string[]): Record<string, string> {
  const watched: Record<string, string> = {}
  for (const text of texts) {
    const match = /^([^@=]+)=(https?:\/\/.+)$/.exec(text)
    const [, id = '', url = ''] = match ?? []
    if (match === null || !URL.canParse(url) || new URL(url).password !== '') {
      throw new UsageError(`--watch ${JSON.stringify(redactAddress(text))} must look like b=http://host:port.`)
    }
    if (Object.hasOwn(watched, id)) throw new UsageError(`--watch names replica ${id} twice.`)
    watched[id] = url
  }
  return watched
}
