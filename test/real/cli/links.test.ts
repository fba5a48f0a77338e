/** Encrypted links and certificates, as commands ask for them. */
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openNode, type Node } from '../../../src/index.ts'
import { quorate, quorateLines } from '../../support/cli.ts'

const secret = 'a secret of the tests'
const env = { QUORATE_SECRET: secret }
let node: Node

beforeAll(async () => {
  node = await openNode({ id: 'a', secret, encrypt: true })
})

afterAll(() => node.close())

function pem(name: string): string {
  return fileURLToPath(new URL(`../../support/certificates/${name}`, import.meta.url))
}

test('a node that takes encrypted links only: commands encrypt, unless they are told not to', async () => {
  const args = ['set', 'carts', 'alice', '["milk"]', '--replica', `a=${node.url}`]
  expect(await quorate(args, { env })).toMatchObject({ code: 0, stderr: '' })
  const plain = await quorate([...args, '--encrypt', 'none'], { env })
  expect(plain.code).toBe(1)
  expect(plain.stderr).toMatch(/^quorate: QUORATE_UNAUTHORIZED: .*encrypted links/)
})

test('serve with a certificate: it listens for wss', async () => {
  const certificate = ['--tls-cert', pem('valid.pem'), '--tls-key', pem('valid.key')]
  const { stdout } = await quorateLines(
    1,
    ['serve', '--id', 'a', '--listen', '0', '--memory', '--json', ...certificate],
    { env },
  )
  expect(JSON.parse(stdout.split('\n', 1)[0] as string)).toMatchObject({
    event: 'ready',
    url: expect.stringMatching(/^wss:/) as string,
  })
})

test.for([
  [2, ['get', 'carts', 'x', '--encrypt', 'some'], '--encrypt is "some": use all or none'],
  [2, ['get', 'carts', 'x', '--tls-ca', '/nowhere.pem'], '--tls-ca cannot be read'],
  [1, ['serve', '--id', 'a', '--listen', '0', '--memory', '--encrypt', 'all'], 'encrypt needs a `secret`'],
  [
    1,
    [
      'serve',
      '--id',
      'a',
      '--listen',
      '0',
      '--memory',
      '--tls-cert',
      pem('expired.pem'),
      '--tls-key',
      pem('expired.key'),
    ],
    'tls.cert has expired',
  ],
] as const)('exit code %i for %j', async ([code, args, said]) => {
  const failed = await quorate([...args, ...(args[0] === 'get' ? ['--replica', `a=${node.url}`] : [])])
  expect(failed).toMatchObject({ code, stdout: '' })
  expect(failed.stderr).toContain(said)
})
