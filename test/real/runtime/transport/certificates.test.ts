/** Links over `wss://` with certificates of the application, which are replaced while the node runs. */
import dns from 'node:dns/promises'
import { readFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { connect as connectTls } from 'node:tls'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { matching } from '../../../unit/core/matching.ts'
import { connect, openNode, type Certificates, type Node } from '../../../../src/index.ts'
import { freePorts } from '../../../support/ports.ts'

const secret = 'a secret of the tests'
const open: { close(): Promise<void> }[] = []

afterEach(async () => {
  for (const one of open.splice(0).toReversed()) await one.close()
})

function pem(name: string): string {
  return readFileSync(new URL(`../../../support/certificates/${name}`, import.meta.url), 'utf8')
}

const ca = pem('ca.pem')
const certificatesOf = (name: string): Certificates => ({ key: pem(`${name}.key`), cert: pem(`${name}.pem`), ca })

async function startNode(tls: Certificates): Promise<Node> {
  const node = await openNode({ id: 'a', secret, tls })
  open.push(node)
  return node
}

/** The serial number of the certificate that a new connection is shown. */
function shownAt(url: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({ port: Number(new URL(url).port), host: '127.0.0.1', ca }, () => {
      resolve(socket.getPeerCertificate().serialNumber)
      socket.destroy()
    })
    socket.once('error', reject)
  })
}

test('a node with certificates: clients connect over wss, and the certificates are renewed below them', async () => {
  const node = await startNode(certificatesOf('valid'))
  expect(node.url).toMatch(/^wss:/)
  const client = await connect({ replicas: { a: node.url }, secret, tls: { ca } })
  open.push(client)
  await client.map('carts').set('alice', ['milk'])
  const before = await shownAt(node.url)
  node.setSecureContext(certificatesOf('renewed'))
  expect(await shownAt(node.url)).not.toBe(before)
  expect(await client.map('carts').get('alice')).toEqual(['milk'])
  expect(() => node.setSecureContext(certificatesOf('expired'))).toThrow(/tls\.cert has expired on/)
})

test('an authority that the client does not know: refused at once, with the reason', async () => {
  const node = await startNode(certificatesOf('valid'))
  await expect(connect({ replicas: { a: node.url }, secret })).rejects.toMatchObject({
    code: 'QUORATE_UNAUTHORIZED',
    message: matching(/its certificate is not accepted/),
  })
})

test('authorities with one that has expired in front: are taken', async () => {
  const bundle = pem('expired.pem') + ca
  const node = await startNode({ ...certificatesOf('valid'), ca: bundle })
  await using client = await connect({ replicas: { a: node.url }, secret, tls: { ca: bundle } })
  expect(await client.map('carts').get('alice')).toBeUndefined()
})

describe('discover with certificates for localhost, at an address that they do not name', () => {
  const found = async (name: string): Promise<unknown> => {
    const [port] = await freePorts(1)
    const where = { cluster: 'shop', discover: `${name}:${port}`, size: 1, secret }
    const asked = vi.spyOn(dns, 'lookup').mockResolvedValue([{ address: '127.0.0.2', family: 4 }] as never)
    syncBuiltinESMExports()
    onTestFinished(() => (asked.mockRestore(), syncBuiltinESMExports()))
    open.push(await openNode({ ...where, firstStart: 'always', memory: true, tls: certificatesOf('valid') }))
    await using client = await connect({ ...where, tls: { ca } })
    return await client.map('carts').has('alice')
  }

  test('by that name: a client finds the replica', async () => {
    expect(await found('localhost')).toBe(false)
  })

  test('by another name: the certificate is refused', async () => {
    await expect(found('shop')).rejects.toThrow(/certificate is not accepted.*shop/)
  })
})

describe('certificates that cannot be used', () => {
  test.for([
    ['expired', certificatesOf('expired'), /tls\.cert has expired on Feb {2}1 .* 2020/],
    ['without a key', { cert: pem('valid.pem') }, /a cert without its key/],
    [
      'with the key of another',
      { ...certificatesOf('valid'), key: pem('renewed.key') },
      /tls cannot be used: .*mismatch/,
    ],
    ['no PEM', { ca: 'ca.pem' }, /tls\.ca is not a certificate in PEM format/],
  ] as const)('%s: the node does not start', async ([, tls, message]) => {
    await expect(startNode(tls)).rejects.toMatchObject({
      code: 'QUORATE_INVALID_OPTION',
      message: matching(message),
    })
  })
})
