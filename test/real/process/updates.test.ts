/** Three real processes add items to the same carts with `update`, while each in turn is stopped or upgraded. */
import { spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { compiledFile } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { PREVIOUS, unpacked } from './released.ts'

const IDS = ['a', 'b', 'c'] as const
const CARTS = 100

/** It opens, and then takes the orders `shop`, `rest` and `drain`. It answers `rest` with what was acknowledged. */
const SHOPPER = `
  const [library, options] = [process.argv[1], JSON.parse(process.argv[2])]
  const node = await (await import(library)).openNode(options)
  const report = { acknowledged: [], failures: [] }
  let [isShopping, loops, count] = [false, [], 0]
  const add = (key, item) =>
    node.map('carts').update(key, (cart = []) => [...cart, item]).then(
      () => report.acknowledged.push(item),
      ({ message }) => report.failures.push(options.id + ' with ' + library + ': ' + message),
    )
  const shop = async () => {
    const added = []
    for (; isShopping; await new Promise((resolve) => setTimeout(resolve, 15)))
      added.push(add('cart-' + Math.floor(Math.random() * ${CARTS}), process.pid * 1e6 + count++))
    await Promise.all(added)
  }
  process.on('message', async (order) => {
    isShopping = order === 'shop'
    if (isShopping) loops = Array.from({ length: 4 }, shop)
    else if (order === 'rest') process.send(await Promise.all(loops).then(() => report))
    else await node.drain().then(() => process.exit())
  })
  while (!node.health().ready) await new Promise((resolve) => setTimeout(resolve, 20))
  process.send('ready')
`

interface Report {
  readonly acknowledged: readonly number[]
  readonly failures: readonly string[]
}

class Shop {
  readonly processes = new Map<string, ChildProcess>()
  readonly #reports: Report[] = []
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'quorate-updates-'))
  readonly #ports: readonly number[]

  constructor(ports: readonly number[]) {
    this.#ports = ports
  }

  async start(id: (typeof IDS)[number], library: string): Promise<void> {
    const { [id]: _, ...peers } = this.urls
    const options = { id, peers, listen: { port: this.#ports[IDS.indexOf(id)] }, dataDir: path.join(this.#folder, id) }
    const args = ['--input-type=module', '-e', SHOPPER, pathToFileURL(library).href, JSON.stringify(options)]
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    onTestFinished(() => void child.kill('SIGKILL'))
    this.processes.set(id, child)
    await once(child, 'message')
    child.send('shop')
  }

  async rest(id: string): Promise<ChildProcess> {
    const child = this.processes.get(id) as ChildProcess
    child.send('rest')
    this.#reports.push(((await once(child, 'message')) as [Report])[0])
    return child
  }

  async result(): Promise<Report & { readonly missing: readonly number[]; readonly twice: number }> {
    await Promise.all(IDS.map((id) => this.rest(id)))
    const client = await connect({ replicas: this.urls })
    onTestFinished(() => client.close())
    const keys = Array.from({ length: CARTS }, (_, at) => `cart-${at}`)
    const items = [...(await client.map<number[]>('carts').getMany(keys, { level: 'all' })).values()].flat()
    const kept = new Set(items)
    const acknowledged = this.#reports.flatMap((report) => report.acknowledged)
    const failures = this.#reports.flatMap((report) => report.failures)
    const missing = acknowledged.filter((item) => !kept.has(item))
    console.log(`${acknowledged.length} acknowledged, ${missing.length} missing, ${failures.length} failed`)
    return { acknowledged, failures, missing, twice: items.length - kept.size }
  }

  get urls(): Record<string, string> {
    return Object.fromEntries(IDS.map((id, at) => [id, `ws://127.0.0.1:${this.#ports[at]}`]))
  }
}

test.skipIf(process.platform === 'win32')(
  'each process in turn is stopped for three seconds: every acknowledged item is there once',
  async () => {
    const shop = new Shop(await freePorts(IDS.length))
    await Promise.all(IDS.map((id) => shop.start(id, compiledFile('index.js'))))
    for (const child of shop.processes.values()) {
      await sleep(2_000)
      child.kill('SIGSTOP')
      await sleep(3_000)
      child.kill('SIGCONT')
    }
    await sleep(1_000)
    const { acknowledged, missing, twice } = await shop.result()
    expect([missing, twice]).toEqual([[], 0])
    expect(acknowledged.length).toBeGreaterThan(CARTS)
  },
)

test('a rolling upgrade from the previous release: no update fails, and every item is there once', async () => {
  const shop = new Shop(await freePorts(IDS.length))
  const previous = path.join((await unpacked(PREVIOUS)).main, '../../index.js')
  await Promise.all(IDS.map((id) => shop.start(id, previous)))
  for (const id of IDS) {
    await sleep(1_500)
    const child = await shop.rest(id)
    child.send('drain')
    await once(child, 'exit')
    await shop.start(id, compiledFile('index.js'))
  }
  await sleep(1_500)
  const { acknowledged, missing, twice, failures } = await shop.result()
  expect([missing, twice, failures]).toEqual([[], 0, []])
  expect(acknowledged.length).toBeGreaterThan(CARTS)
})

test('a client of the previous release: loses no update while it stays connected, and is refused once it has left', async () => {
  const shop = new Shop(await freePorts(IDS.length))
  const previous = await unpacked(PREVIOUS)
  await Promise.all(IDS.map((id) => shop.start(id, path.join(previous.main, '../../index.js'))))
  const client = await previous.connect({ replicas: shop.urls })
  for (const id of IDS) {
    const child = await shop.rest(id)
    child.send('drain')
    await once(child, 'exit')
    await shop.start(id, compiledFile('index.js'))
  }
  await sleep(2_000)
  const items = Array.from({ length: 300 }, (_, at) => -1 - at)
  for (const item of items) await client.map<number[]>('carts').update('cart-0', (cart = []) => [...cart, item])
  await client.close()
  await sleep(2_000)
  const late = await previous.connect({ replicas: shop.urls })
  onTestFinished(() => late.close())
  await expect(late.map('carts').update('cart-0', () => [])).rejects.toThrow(/upgrade this process/)
  expect(await late.map<number[]>('carts').get('cart-0')).toEqual(expect.arrayContaining(items))
  const { missing, twice, failures } = await shop.result()
  expect([missing, twice, failures]).toEqual([[], 0, []])
})
