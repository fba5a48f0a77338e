/** Starts three processes of the shop, with a network between them that its page can cut. A real shop needs none of this file. */
import { fork } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import http from 'node:http'
import net from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { pipeline } from 'node:stream'

if (process.argv.includes('--help')) {
  console.log('Starts the box office on port 8080, or on PORT. --json prints its address as JSON. Ctrl-C ends it.')
  process.exit()
}

const IDS = ['a', 'b', 'c']
const ports = new Map<string, number>()
/** The connections between `a` and the others. */
const cable = new Set<net.Socket>()
let isCut = false

async function listen(server: net.Server, port = 0): Promise<number> {
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const address = server.address()
  return typeof address === 'object' && address !== null ? address.port : port
}

/** Passes on the connections from one process to another. Resolves to the entry for `QUORATE_PEER`. */
async function relay(from: string, to: string): Promise<string> {
  const usesCable = from === 'a' || to === 'a'
  const server = net.createServer({ noDelay: true }, (near) => {
    const port = ports.get(to)
    if (port === undefined || (usesCable && isCut)) return void near.destroy()
    if (usesCable) cable.add(near)
    pipeline(near, net.connect({ port, host: '127.0.0.1', noDelay: true }), near, () => cable.delete(near))
  })
  return `${to}=ws://127.0.0.1:${await listen(server)}/quorate`
}

const front = http.createServer()
const frontPort = await listen(front, Number(process.env.PORT ?? 8080)).catch((error: Error) => {
  console.error(`${error.message}. Choose another port with the variable PORT`)
  process.exit(1)
})

const [folder, secret] = [mkdtempSync(path.join(tmpdir(), 'box-office-')), randomUUID()]
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }))
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit())

/** Resolves once the process listens, with a function that has it take the next step of its start. */
async function start(id: string): Promise<() => Promise<unknown>> {
  const peers = await Promise.all(IDS.filter((other) => other !== id).map((other) => relay(id, other)))
  const cluster = {
    QUORATE_ID: id,
    QUORATE_PEER: peers.join(),
    QUORATE_SECRET: secret,
    QUORATE_DATA: path.join(folder, id),
  }
  const child = fork(new URL('server.mts', import.meta.url), { env: { ...process.env, ...cluster } })
  child.on('exit', (code) => process.exit(code ?? 0))
  process.prependListener('exit', () => child.kill('SIGKILL'))
  const [address] = await once(child, 'message')
  ports.set(id, address.port)
  return () => (child.send('next'), once(child, 'message'))
}

console.error('starting three processes …')
const opened = Promise.all(IDS.map(start)).then(async (processes) => {
  // First all open their stores, and then their shops.
  await Promise.all(processes.map((proceed) => proceed()))
  return Promise.all(processes.map((proceed) => proceed()))
})
const page = readFileSync(new URL('index.html', import.meta.url))

function answer({ method, url }: http.IncomingMessage, response: http.ServerResponse): void {
  if (url === '/') return void response.writeHead(200, { 'content-type': 'text/html; charset=utf-8' }).end(page)
  if (method === 'POST') isCut = url === '/cut'
  if (isCut) for (const socket of cable) socket.destroy()
  response.end(JSON.stringify({ isCut, ports: Object.fromEntries(ports) }))
}

// A browser that comes early waits for the shop.
front.on('request', (request, response) => void opened.then(() => answer(request, response)))
await opened
const url = `http://127.0.0.1:${frontPort}`
console.log(process.argv.includes('--json') ? JSON.stringify({ url }) : `The box office is open at ${url}`)
