/**
 * A real Chromium for tests of the page, where one is installed; whatever it says on its console fails them.
 */
import path from 'node:path'
import { chromium, type Browser, type Page } from 'playwright-core'
import { chromiumPath } from '../../support/machine.ts'
import { until } from '../../support/patience.ts'

export const ARGS = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]

/** Where pictures of the page go, for those who want to look; none by default. */
const PICTURES = process.env['EXPLORER_PICTURES']

/** What a window shows: by default, of a desk. */
export interface Look {
  readonly width?: number
  readonly height?: number
  readonly colorScheme?: 'light' | 'dark'
  /** Run in the page before its own scripts. */
  readonly before?: string
}

export class Window {
  readonly page: Page
  /** Everything on the console that is no mere remark, and errors that nobody caught. */
  readonly complaints: string[] = []

  constructor(page: Page) {
    this.page = page
    page.on('console', (message) => {
      if (message.type() === 'error' || message.type() === 'warning') this.complaints.push(message.text())
    })
    page.on('pageerror', (error) => this.complaints.push(error.message))
    page.setDefaultTimeout(30_000)
  }

  /** Saves the page as a phone and a desk show it, if pictures are wanted. */
  async pictures(name: string): Promise<void> {
    const before = this.page.viewportSize()
    if (PICTURES === undefined || before === null) return
    for (const width of [390, 1280]) {
      await this.page.setViewportSize({ width, height: 800 })
      // The replicas glide to their new places.
      await this.page.waitForTimeout(1_000)
      await this.page.screenshot({ path: path.join(PICTURES, `${name}-${width}.png`), fullPage: true })
    }
    await this.page.setViewportSize(before)
  }

  /** Presses what is named so, in the menu of what is named so. */
  async choose(thing: string, choice: string): Promise<void> {
    const target = this.page.locator(`svg [role=button][aria-label^="${thing}"]`)
    const item = this.page.getByRole('menuitem', { name: choice, exact: true })
    // It may still be moving to its place.
    while (!(await item.isVisible())) {
      const { x, y, width, height } = (await target.boundingBox()) ?? { x: 0, y: 0, width: 0, height: 0 }
      await this.page.mouse.click(x + width / 2, y + height / 2)
    }
    await item.click()
  }

  /** Writes to both keyspaces through a replica, and gives what the lane of history says of each. */
  async write(via: string, value: string): Promise<{ readonly ap: string; readonly cp: string }> {
    await this.page.locator(`#via label:has(input[value=${via}])`).click()
    await this.page.fill('#value', value)
    await this.page.getByRole('button', { name: 'Write to both' }).click()
    return this.outcome(`${value} via ${via}`)
  }

  /** What the lane of history says of the last write that is named so. */
  async outcome(write: string): Promise<{ readonly ap: string; readonly cp: string }> {
    const entry = this.page.locator('#lane li', { hasText: write }).last()
    const [ap = '', cp = ''] = await entry.locator('.outcome .words').allTextContents()
    if (ap !== '') return { ap, cp }
    await entry.waitFor()
    return this.outcome(write)
  }

  /** Opens what is behind "More". */
  async more(): Promise<void> {
    if (!(await this.page.locator('#more[open]').count())) await this.page.locator('#more > summary').click()
  }

  /** What each replica holds on one side. */
  async copies(side: 'ap' | 'cp'): Promise<Readonly<Record<string, readonly string[]>>> {
    const rows = await this.page.locator(`#${side}-copies tbody tr`).all()
    const pairs = rows.map(async (row) => {
      const id = (await row.locator('th').textContent()) ?? ''
      return [id, (await row.locator('.chip').allTextContents()).toSorted()] as const
    })
    return Object.fromEntries(await Promise.all(pairs))
  }

  /** Waits until an element has these words. A failure says what it has instead, and which problem the page reports. */
  async shows(id: string, words: string | RegExp): Promise<void> {
    let text = ''
    let problem = ''
    await until(
      async () => {
        text = await this.page.innerText(id)
        problem = await this.page.innerText('#problem')
        return typeof words === 'string' ? text.includes(words) : words.test(text)
      },
      () => `${id} has ${words}. It has: ${text} ${problem}`,
    )
  }

  /** Waits for an event that a replica told. */
  async event(words: string): Promise<void> {
    await this.page.locator('#events li', { hasText: words }).first().waitFor({ state: 'attached' })
  }
}

export class Windows {
  readonly #browser: Browser

  constructor(browser: Browser) {
    this.#browser = browser
  }

  async open(
    url: string,
    { width = 1440, height = 900, colorScheme = 'light', before = '' }: Look = {},
  ): Promise<Window> {
    // Without a graphics card, the animations of one window take half a core.
    const reducedMotion = this.#browser.contexts().length === 0 ? 'no-preference' : 'reduce'
    const page = await this.#browser.newPage({ viewport: { width, height }, colorScheme, reducedMotion })
    const window = new Window(page)
    await page.addInitScript(before)
    await page.goto(url)
    await page.locator('svg .node').first().waitFor()
    return window
  }

  close(): Promise<void> {
    return this.#browser.close()
  }
}

export async function openBrowser(): Promise<Windows> {
  return new Windows(await chromium.launch({ executablePath: chromiumPath ?? '', args: ARGS }))
}
