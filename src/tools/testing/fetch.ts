/**
 * `fetch` for servers in the simulation, over `node:http`. Node's own keeps connections and timers for the whole thread, which
 * would outlive a run, and belong to no process.
 */
import http from 'node:http'
import { pipeline, type Readable, type Transform } from 'node:stream'
import { ReadableStream } from 'node:stream/web'
import { createBrotliDecompress, createUnzip } from 'node:zlib'

const REDIRECTS = new Set([301, 302, 303, 307, 308])
const REDIRECTS_MAX = 20
const WITHOUT_BODY = new Set([204, 205, 304])
const USUAL_HEADERS = {
  accept: '*/*',
  'accept-encoding': 'gzip, deflate',
  'accept-language': '*',
  'user-agent': 'node',
}
const DECODERS = new Map<unknown, () => Transform>([
  ['gzip', createUnzip],
  ['deflate', createUnzip],
  ['br', createBrotliDecompress],
])

interface Outgoing extends Pick<Request, 'method' | 'headers' | 'signal'> {
  readonly url: URL
  readonly body: Buffer | undefined
}

/** @param check throws for an address outside the simulation */
export async function simulatedFetch(request: Request, check: (url: URL) => void): Promise<Response> {
  const { method, headers, signal, redirect } = request
  const url = new URL(request.url)
  check(url)
  const body = request.body === null ? undefined : Buffer.from(await request.arrayBuffer())
  let outgoing: Outgoing = { url, method, headers, signal, body }
  for (let redirects = 0; ; redirects++) {
    const answer = await send(outgoing)
    const {
      statusCode = 0,
      headers: { location },
    } = answer
    if (!REDIRECTS.has(statusCode) || location === undefined || redirect === 'manual') {
      const about = { url: { value: outgoing.url.href }, redirected: { value: redirects > 0 } }
      return Object.defineProperties(responseOf(answer, outgoing), about)
    }
    answer.destroy()
    if (redirect === 'error' || redirects === REDIRECTS_MAX)
      throw failed(new Error(`a redirect to ${location} is not followed`))
    outgoing = redirected(outgoing, statusCode, new URL(location, outgoing.url))
    check(outgoing.url)
  }
}

/** By "HTTP-redirect fetch" in the Fetch standard. */
function redirected(before: Outgoing, status: number, url: URL): Outgoing {
  const headers = new Headers(before.headers)
  if (url.origin !== before.url.origin) for (const name of ['authorization', 'cookie']) headers.delete(name)
  const becomesGet = status === 303 ? before.method !== 'HEAD' : status < 303 && before.method === 'POST'
  if (!becomesGet) return { ...before, url, headers }
  for (const name of ['content-type', 'content-length', 'content-encoding']) headers.delete(name)
  return { ...before, url, headers, method: 'GET', body: undefined }
}

function send({ url, method, headers, signal, body }: Outgoing): Promise<http.IncomingMessage> {
  signal.throwIfAborted()
  const all = { ...USUAL_HEADERS, ...Object.fromEntries(headers), ...(body && { 'content-length': body.length }) }
  return new Promise((resolve, reject) => {
    http
      .request(url, { method, headers: all, signal, agent: false }, resolve)
      .on('error', (cause) => reject(signal.aborted ? (signal.reason as Error) : failed(cause)))
      .end(body)
  })
}

function responseOf(answer: http.IncomingMessage, { method, signal }: Outgoing): Response {
  const { statusCode: status = 0, statusMessage: statusText = '', headersDistinct } = answer
  const headers = new Headers()
  for (const [name, values = []] of Object.entries(headersDistinct))
    for (const value of values) headers.append(name, value)
  const isEmpty = WITHOUT_BODY.has(status) || method === 'HEAD'
  if (isEmpty) answer.resume()
  return new Response(isEmpty ? null : ReadableStream.from(bodyOf(answer, signal)), { status, statusText, headers })
}

async function* bodyOf(answer: http.IncomingMessage, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const decoder = DECODERS.get(answer.headers['content-encoding'])?.()
  const decoded: Readable = decoder === undefined ? answer : pipeline(answer, decoder, () => {})
  try {
    yield* decoded
  } catch (cause) {
    signal.throwIfAborted()
    throw new TypeError('terminated', { cause })
  }
}

function failed(cause: Error): TypeError {
  return new TypeError('fetch failed', { cause })
}
