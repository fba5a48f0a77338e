/**
 * An HTTP service that refuses rather than answer wrong: `POST /write` answers 503, with what this server reaches, on the side
 * of a network partition that has no majority.
 *
 * Run it: `node main.mjs`. It listens on port 8080, or on PORT, and prints what to ask it. Ctrl-C ends it.
 */
import { createServer } from 'node:http'
import { QuorateError, startLocalCluster } from 'quorate'

const BODY_MAX = 64 * 1024

// Three replicas in this process, to try it. In production openNode starts one in each server.
const cluster = await startLocalCluster({ replicas: 3 })
const node = cluster.node('a')
const values = node.map('values', { mode: 'cp' })

/**
 * @typedef {import('node:http').IncomingMessage} Request
 * @typedef {{ status: number, body: unknown }} Answer
 */

function reach() {
  const states = Object.values(node.status().replicas).map(({ state }) => state)
  const reached = states.filter((state) => state === 'reachable').length
  return { replica: node.id, reached, members: states.length, hasQuorum: reached > states.length / 2 }
}

/** @type {(request: Request) => Promise<Answer>} */
async function answer(request) {
  const { pathname, searchParams } = new URL(request.url ?? '/', 'http://localhost')
  switch (`${request.method} ${pathname}`) {
    case 'GET /status':
      return { status: 200, body: reach() }
    case 'GET /read':
      return read(searchParams.get('key'))
    case 'POST /write':
      return write(await jsonOf(request))
    case 'POST /admin/simulate-partition':
      return partition(await jsonOf(request))
    default:
      return { status: 404, body: { error: `there is no ${request.method} ${pathname}` } }
  }
}

/** @type {(key: string | null) => Promise<Answer>} */
async function read(key) {
  if (key === null) return { status: 400, body: { error: 'add ?key=' } }
  const { found, value, revision } = await values.details(key)
  return found
    ? { status: 200, body: { key, value, revision } }
    : { status: 404, body: { error: `${key} does not exist` } }
}

/** @type {(body: Record<string, unknown>) => Promise<Answer>} */
async function write({ key, value }) {
  if (typeof key !== 'string' || value === undefined) return { status: 400, body: { error: 'send key and value' } }
  await values.set(key, value)
  return { status: 200, body: { key, value } }
}

/** @type {(body: Record<string, unknown>) => Answer} */
function partition({ active }) {
  if (active === true) cluster.partition(['a'], ['b', 'c'])
  else cluster.heal()
  return { status: 200, body: { active: active === true } }
}

/**
 * An error in HTTP's words. `outcome` says whether a write may have happened all the same.
 * @type {(error: unknown) => Answer}
 */
function failed(error) {
  if (error instanceof SyntaxError || error instanceof RangeError)
    return { status: 400, body: { error: error.message } }
  if (!(error instanceof QuorateError)) return { status: 500, body: { error: 'unexpected error' } }
  const { code, message, outcome } = error
  const status = code === 'QUORATE_INVALID_OPTION' || code === 'QUORATE_LIMIT' ? 400 : 503
  return { status, body: { code, error: message, outcome, status: reach() } }
}

/** @type {(request: Request) => Promise<Record<string, unknown>>} */
async function jsonOf(request) {
  let text = ''
  for await (const chunk of request) {
    text += String(chunk)
    if (text.length > BODY_MAX) throw new RangeError(`the body is longer than ${BODY_MAX} characters`)
  }
  const body = JSON.parse(text)
  if (typeof body !== 'object' || body === null) throw new SyntaxError('the body is not a JSON object')
  return body
}

/** @type {(request: Request, response: import('node:http').ServerResponse) => Promise<void>} */
async function serve(request, response) {
  const { status, body } = await answer(request).catch(failed)
  response.writeHead(status, { 'content-type': 'application/json' })
  response.end(`${JSON.stringify(body)}\n`)
}

const server = createServer((request, response) => void serve(request, response))

server.on('error', (error) => {
  console.error(`${error.message}. Choose another port: PORT=8081 node main.mjs`)
  process.exit(1)
})

server.listen(Number(process.env['PORT'] ?? 8080), '127.0.0.1', () => {
  const address = server.address()
  const url = `http://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`
  console.log(`${url} is ready. In another terminal:

  curl ${url}/write -d '{"key":"balance","value":100}'
  curl '${url}/read?key=balance'
  curl ${url}/admin/simulate-partition -d '{"active":true}'
  curl ${url}/write -d '{"key":"balance","value":0}'
  curl ${url}/status
  curl ${url}/admin/simulate-partition -d '{"active":false}'
`)
})

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => {
    server.close()
    server.closeAllConnections()
    void cluster.close()
  })
}
