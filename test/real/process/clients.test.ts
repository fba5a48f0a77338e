/** `quorate serve` with clients and certificates from files, which are read again while it runs. */
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { connect as connectTls } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { connect, type Client } from '../../../src/index.ts'
import { quorate } from '../../support/cli.ts'
import { until } from '../../support/patience.ts'
import { sharedCli } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { killAll, Replica } from './replica.ts'

const CERTIFICATES = fileURLToPath(new URL('../../support/certificates/', import.meta.url))
const ca = readFileSync(path.join(CERTIFICATES, 'ca.pem'))
const secret = 'a-secret-of-the-cluster'
const shop = 'a-secret-of-the-shop'
let folder: string
let port: number

beforeEach(async () => {
  folder = mkdtempSync(path.join(tmpdir(), 'quorate-clients-'))
  ;[port = 0] = await freePorts(1)
})

afterEach(() => {
  killAll()
  rmSync(folder, { recursive: true, force: true })
})

const at = (name: string): string => path.join(folder, name)

function install(certificate: string): void {
  copyFileSync(path.join(CERTIFICATES, `${certificate}.key`), at('key.pem'))
  copyFileSync(path.join(CERTIFICATES, `${certificate}.pem`), at('cert.pem'))
}

function allow(...may: readonly string[]): void {
  writeFileSync(at('clients.json'), JSON.stringify([{ name: 'shop', secret: shop, may }]))
}

/** The serial number of the certificate that a new connection is shown. */
function shown(): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connectTls({ port, host: '127.0.0.1', ca }, () => {
      resolve(socket.getPeerCertificate().serialNumber)
      socket.destroy()
    })
    socket.once('error', reject)
  })
}

function as(itsSecret: string): Promise<Client> {
  return connect({ replicas: { a: `wss://127.0.0.1:${port}` }, secret: itsSecret, tls: { ca }, timeoutMs: 100_000 })
}

test('clients and certificates: in use from the start, and again after their files have changed', async () => {
  install('valid')
  allow('read flags/*')
  const options = ['--clients', at('clients.json'), '--tls-key', at('key.pem'), '--tls-cert', at('cert.pem')]
  const through = ['env', `QUORATE_SECRET=${secret}`]
  const replica = new Replica({ main: sharedCli(), id: 'a', ports: { a: port }, dataDir: at('a'), options, through })
  await replica.ready
  const admin = await as(secret)
  await admin.map('flags').set('dark', true)
  await admin.close()
  await expect(as('a-secret-of-nobody')).rejects.toMatchObject({ code: 'QUORATE_UNAUTHORIZED' })

  const where = [
    '--timeout',
    '100000',
    '--replica',
    `a=wss://127.0.0.1:${port}`,
    '--tls-ca',
    path.join(CERTIFICATES, 'ca.pem'),
  ]
  const env = { QUORATE_SECRET: shop }
  expect(await quorate(['get', 'flags', 'dark', ...where], { env })).toMatchObject({ code: 0, stdout: 'true\n' })
  const refused = await quorate(['set', 'flags', 'dark', 'false', ...where], { env })
  expect(refused).toMatchObject({ code: 1 })
  expect(refused.stderr).toMatch(/^quorate: QUORATE_FORBIDDEN: .*client shop lacks the right "write flags\/dark"/)

  const before = await shown()
  install('renewed')
  allow('write flags/*')
  // It looks by itself: no signal.
  const isRead = (name: string): boolean => {
    return replica.said.some((line) => line.includes('"reloaded"') && line.includes(name))
  }
  await until(() => isRead('clients.json') && isRead('cert.pem'))
  expect(await shown()).not.toBe(before)
  const client = await as(shop)
  await client.map('flags').set('dark', false)
  writeFileSync(at('clients.json'), '[')
  replica.signal('SIGHUP')
  await until(() => replica.said.some((line) => line.includes('"not-reloaded"')))
  expect(await client.map('flags').get('dark')).toBe(false)
  await client.close()
})
