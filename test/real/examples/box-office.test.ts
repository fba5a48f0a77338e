/** The example app, copied out of the repository: its own tests, and both stories in a browser. */
import { execFile, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync } from 'node:fs'
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { chromium, type FrameLocator } from 'playwright-core'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { ARGS } from '../explorer/browser.ts'
import { compiledFile } from '../../support/built-cli.ts'
import { freePorts } from '../../support/ports.ts'
import { chromiumPath, needs } from '../../support/machine.ts'

/** Within the shared build, where `quorate` is that package. */
const FOLDER = compiledFile('../box-office')
const TSX = ['--import', pathToFileURL(createRequire(import.meta.url).resolve('tsx')).href]

beforeAll(() => cpSync(new URL('../../../examples/box-office', import.meta.url), FOLDER, { recursive: true }))

async function started(): Promise<string> {
  const env = { ...process.env, PORT: '0' }
  const child = spawn(process.execPath, [...TSX, 'main.mts', '--json'], { cwd: FOLDER, env })
  onTestFinished(() => void child.kill())
  let logged = ''
  child.stderr.on('data', (chunk: Buffer) => (logged += chunk.toString()))
  const line = String(await Promise.race([once(child.stdout, 'data'), once(child, 'close')]))
  expect(line, logged).toContain('url')
  return (JSON.parse(line) as { url: string }).url
}

async function buy(customer: FrameLocator, seat: string): Promise<void> {
  await customer.getByRole('button', { name: `${seat} free` }).click()
  await customer.getByRole('button', { name: 'Buy' }).click()
}

test('its tests: pass', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [...TSX, 'shop.test.mts'], { cwd: FOLDER })
  expect(stdout).toContain('pass 3')
})

test('a request that comes while it starts: is answered once the three processes are there', async () => {
  const [port] = await freePorts(1)
  const child = spawn(process.execPath, [...TSX, 'main.mts'], { cwd: FOLDER, env: { ...process.env, PORT: `${port}` } })
  onTestFinished(() => void child.kill())
  let logged = ''
  child.stderr.on('data', (chunk: Buffer) => (logged += chunk.toString()))
  await once(child.stderr, 'data')
  const state = await fetch(`http://127.0.0.1:${port}/state`).then((response) => response.text(), String)
  expect(state, logged).toMatch(/^\{"isCut":false,"ports":\{("[abc]":\d+,?){3}\}\}$/)
})

test('a request to a process whose store has yet to open: gets 503', async () => {
  const child = fork('server.mts', { cwd: FOLDER, execArgv: TSX })
  onTestFinished(() => void child.kill())
  const [{ port }] = (await once(child, 'message')) as [{ port: number }]
  expect((await fetch(`http://127.0.0.1:${port}/`)).status).toBe(503)
})

test.for([1280, 390])(
  'at %i px: AP sells twice and refunds the later buyer, and CP refuses',
  needs('Chromium'),
  async (width) => {
    const browser = await chromium.launch({ executablePath: chromiumPath ?? '', args: ARGS })
    onTestFinished(() => browser.close())
    const page = await browser.newPage({ viewport: { width, height: 860 } })
    await page.goto(await started())
    const [alice, bob] = [page.frameLocator('[title=Alice]'), page.frameLocator('[title=Bob]')]
    await alice.getByText('€40').waitFor()
    await page.getByRole('button', { name: 'Cut' }).click()
    await page.getByText('a is alone').waitFor()
    for (const customer of [bob, alice]) {
      await buy(customer, '1A')
      await customer.getByText('You bought 1A').waitFor()
    }
    await page.getByLabel('CP').check()
    await buy(alice, '1A')
    await alice.getByText('too few replicas').waitFor()
    await buy(bob, '1A')
    await bob.getByText('You bought 1A').waitFor()
    for (const frame of page.frames())
      expect(await frame.evaluate('document.documentElement.scrollWidth <= innerWidth')).toBe(true)
    await page.getByRole('button', { name: 'Heal' }).click()
    await alice.getByRole('button', { name: '1A Bob' }).waitFor()
    await page.getByLabel('AP').check()
    await alice.getByText('1A was sold twice').waitFor()
    await alice.getByRole('button', { name: '1A Bob' }).waitFor()
  },
)

test(
  'a double click, a reload, a second tab and a refund: each shows what has happened',
  needs('Chromium'),
  async () => {
    const browser = await chromium.launch({ executablePath: chromiumPath ?? '', args: ARGS })
    onTestFinished(() => browser.close())
    const [url, page, second] = await Promise.all([started(), browser.newPage(), browser.newPage()])
    await Promise.all([page.goto(url), second.goto(url)])
    const [alice, bob] = [page.frameLocator('[title=Alice]'), page.frameLocator('[title=Bob]')]
    await bob.getByRole('button', { name: '2A free' }).click()
    await bob.getByRole('button', { name: 'Buy' }).dblclick({ delay: 60 })
    await alice.getByRole('button', { name: '2A Bob' }).waitFor()
    await page.getByRole('button', { name: 'Cut' }).click()
    await second.getByText('a is alone').waitFor()
    expect(await bob.locator('#result').innerText()).toBe('You bought 2A.')
    for (const customer of [bob, alice]) {
      await buy(customer, '1A')
      await customer.getByText('You bought 1A').waitFor()
    }
    await second.getByRole('button', { name: 'Heal' }).click()
    await alice.getByText('1A was sold twice').waitFor()
    expect(await alice.locator('#result').innerText()).toBe('')
    await page.getByLabel('CP').check()
    await page.reload()
    await alice.getByRole('button', { name: '2A free' }).waitFor()
    expect(await page.getByLabel('CP').isChecked()).toBe(true)
  },
)
