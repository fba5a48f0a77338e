/**
 * What a service needs of its runtime, for Bun and Deno: a data directory, a cluster of three with certificates, and a
 * link that is encrypted by the secret, or an error that says why not. Its argument is the folder of the certificates.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connect, openNode } from 'quorate'

const secret = 'a secret of the tests'
const VALUE = { at: new Date(0), bytes: Buffer.from('tea'), tags: new Set(['new']), long: 'milk '.repeat(50_000) }
const IDS = ['a', 'b', 'c']
const [key, cert, ca] = ['valid.key', 'valid.pem', 'ca.pem'].map((name) =>
  readFileSync(path.join(process.argv[2], name)),
)
const folder = mkdtempSync(path.join(tmpdir(), 'quorate-runtime-'))

async function freePorts() {
  const servers = IDS.map(() => createServer().listen(0, '127.0.0.1'))
  await Promise.all(servers.map((server) => once(server, 'listening')))
  const ports = servers.map((server) => server.address().port)
  await Promise.all(servers.map((server) => once(server.close(), 'close')))
  return ports
}

async function useDirectory() {
  const options = { id: 'a', listen: { port: 0 }, dataDir: path.join(folder, 'alone') }
  const first = await openNode(options)
  await first.map('notes').set('first', VALUE)
  await assert.rejects(openNode(options), /is in use/)
  await first.close()
  const second = await openNode(options)
  assert.deepEqual(await second.map('notes').get('first'), VALUE)
  await second.close()
  console.log('dataDir: keeps a value')
}

async function useCertificates() {
  const ports = await freePorts()
  const replicas = Object.fromEntries(IDS.map((id, at) => [id, `wss://127.0.0.1:${ports[at]}`]))
  const nodes = await Promise.all(
    IDS.map((id, at) => {
      const peers = Object.fromEntries(Object.entries(replicas).filter(([other]) => other !== id))
      const dataDir = path.join(folder, id)
      return openNode({ id, listen: { port: ports[at] }, peers, dataDir, secret, tls: { key, cert, ca } })
    }),
  )
  const client = await connect({ replicas, secret, tls: { ca } })
  await assert.rejects(connect({ replicas, secret }), /certificate is not accepted/)
  for (const mode of ['ap', 'cp']) await client.map(mode, { mode }).set('first', VALUE)
  await nodes.pop().close()
  for (const mode of ['ap', 'cp']) assert.deepEqual(await nodes[0].map(mode, { mode }).get('first'), VALUE)
  assert.equal(await client.withLock('nightly', () => 'done'), 'done')
  await Promise.all([client, ...nodes].map((store) => store.close()))
  console.log('three replicas with certificates: go on without one')
}

async function useSharedKey() {
  const node = await openNode({ id: 'a', listen: { port: 0 }, secret })
  const client = await connect({ replicas: { a: node.url }, secret, encrypt: true }).catch((error) => error)
  if (client instanceof Error) assert.match(client.message, /this runtime has no TLS with pre-shared keys.*`tls`/)
  else await client.close()
  await node.close()
  console.log(
    `encryption by the secret: ${client instanceof Error ? 'is refused, and certificates are named' : 'works'}`,
  )
}

try {
  await useDirectory()
  await useCertificates()
  await useSharedKey()
} finally {
  rmSync(folder, { recursive: true, force: true })
}
