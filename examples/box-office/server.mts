/** One process of the shop: its web server, with a replica on the same port. The `QUORATE_` variables name its cluster. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { open, QuorateError } from 'quorate'
import { SEATS, Shop, type Mode } from './shop.mts'

const PAGE = readFileSync(new URL('customer.html', import.meta.url))

const notYet = (_: unknown, response: ServerResponse) => send(response, 503, { reason: 'the shop is starting' })
const server = createServer(notYet).listen(0, '127.0.0.1')
await once(server, 'listening')
// Under main.mts it waits until all three listen.
if (process.send?.(server.address())) await once(process, 'message')
process.on('disconnect', () => process.exit())

const store = await open({ server })
// A new cluster with fixed ids serves CP maps once all its members have met.
if (process.send?.('opened')) await once(process, 'message')
const shop = new Shop(store).setMaxListeners(0)
await shop.prepare()
Promise.all([shop.follow('ap'), shop.follow('cp')]).catch((error: unknown) => {
  if (!(error instanceof QuorateError && error.code === 'QUORATE_CLOSED')) throw error
})

async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  const { pathname, searchParams } = new URL(request.url ?? '/', 'http://localhost')
  const customer = searchParams.get('customer') ?? 'guest'
  const mode = searchParams.get('mode') === 'cp' ? 'cp' : 'ap'
  const seat = searchParams.get('seat') ?? ''
  switch (`${request.method} ${pathname}`) {
    case 'GET /':
      await shop.visit()
      return response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(PAGE)
    case 'GET /views':
      return streamViews(response, customer, mode)
    case 'POST /pick':
      if (!SEATS.includes(seat)) return send(response, 404, { reason: 'there is no such seat' })
      await shop.pick(customer, seat)
      return send(response, 200, {})
    case 'POST /buy':
      return send(response, 200, { bought: await shop.buy(customer, mode) })
    default:
      return send(response, 404, { reason: 'there is no such page' })
  }
}

function send(response: ServerResponse, status: number, body: object): void {
  response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body))
}

/** Server-sent events, in order. After an error the browser connects again. */
function streamViews(response: ServerResponse, customer: string, mode: Mode): void {
  let sent: Promise<unknown> = Promise.resolve()
  const write = async () => response.write(`data: ${JSON.stringify(await shop.view(customer, mode))}\n\n`)
  const update = () => void (sent = sent.then(write).catch(() => response.destroy()))
  response.writeHead(200, { 'content-type': 'text/event-stream' }).on('close', () => shop.off('change', update))
  shop.on('change', update)
  update()
}

server.off('request', notYet).on('request', (request, response) => {
  answer(request, response).catch((error: unknown) => {
    if (!(error instanceof QuorateError)) return send(response, 500, { reason: String(error) })
    send(response, error.code === 'QUORATE_INVALID_OPTION' ? 400 : 503, {
      reason: error.message,
      outcome: error.outcome,
    })
  })
})
process.send?.('ready')
