/** The report's page in a real browser, where one is installed. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { chromium, type Browser } from 'playwright-core'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { htmlReport } from '../../../src/tools/bench/report/html.ts'
import { CELL_COLUMNS, cellDetails, cellRow } from '../../../src/tools/bench/matrix/cell-row.ts'
import { distributionPlots, frontPlots, timelinePlots } from '../../../src/tools/bench/matrix/pictures.ts'
import { simulated } from '../../../src/tools/bench/matrix/lab.ts'
import { cellNamed } from '../../../src/tools/bench/matrix/selection.ts'
import type { CellResult } from '../../../src/tools/bench/matrix/tally.ts'
import { chromiumPath, needs } from '../../support/machine.ts'

const FLAGS = ['--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking']
const MORE_FLAGS = ['--disable-component-update', '--disable-sync']

describe('the page in a browser', needs('Chromium'), () => {
  let browser: Browser
  let folder: string
  let url: string
  beforeAll(async () => {
    folder = await mkdtemp(path.join(tmpdir(), 'quorate-page-'))
    const cells: CellResult[] = []
    for (const setting of ['n3-r1-w1', 'n3-r2-w2', 'cp']) {
      const cell = cellNamed(`${setting}/LAN/healing/ycsb-a`, [], { load: { keys: 20 } })
      cells.push(await simulated(cell, { firstSeed: 1, runs: 1, calls: 700 }))
    }
    const group = 'LAN, healing, ycsb-a'
    const section = {
      part: 'matrix',
      title: group,
      columns: CELL_COLUMNS,
      rows: cells.map((cell) => cellRow(cell)),
      notes: ['A note.'],
      plots: [...frontPlots(group, cells), ...distributionPlots(group, cells), ...timelinePlots(group, cells)],
      more: cellDetails(cells, { seeds: true }),
    }
    const file = path.join(folder, 'page.html')
    await writeFile(file, htmlReport([section], { command: 'npm run bench', at: new Date(0), facts: [] }))
    url = `file://${file}`
    browser = await chromium.launch({ executablePath: chromiumPath as string, args: [...FLAGS, ...MORE_FLAGS] })
  })
  afterAll(async () => {
    await browser.close()
    await rm(folder, { recursive: true, force: true })
  })

  it.each(['light', 'dark'] as const)(
    '%s: every picture has a size, a name, and ink that stands out',
    async (colorScheme) => {
      const page = await browser.newPage({ colorScheme })
      const complaints: string[] = []
      page.on('console', (message) => complaints.push(message.text()))
      page.on('pageerror', (error) => complaints.push(String(error)))
      page.on('request', (request) => {
        if (request.url() !== url) complaints.push(`asked for ${request.url()}`)
      })
      await page.goto(url)
      const pictures = page.getByRole('img')
      expect(await pictures.count()).toBe(5)
      for (const picture of await pictures.all()) {
        const box = await picture.boundingBox()
        expect(Math.min(box?.width ?? 0, box?.height ?? 0)).toBeGreaterThan(150)
        expect(await picture.locator('title').first().textContent()).toMatch(/\w/)
      }
      const [ink, ground] = await page.evaluate<[string, string]>(
        `[getComputedStyle(document.querySelector('svg text')).fill, getComputedStyle(document.body).backgroundColor]`,
      )
      expect(contrast(ink, ground)).toBeGreaterThan(7)
      expect(complaints).toEqual([])
      await page.close()
    },
  )

  it.each([1400, 390])('%i pixels: are enough for every table, also for those that are opened', async (width) => {
    const page = await browser.newPage({ viewport: { width, height: 1000 } })
    await page.goto(url)
    const summaries = await page.locator('summary').all()
    expect(summaries).toHaveLength(1)
    for (const summary of summaries) await summary.click()
    const widths = await page.evaluate<[number, number][]>(
      `[...document.querySelectorAll('.wide')].map((table) => [table.scrollWidth, table.clientWidth])`,
    )
    expect(widths).toHaveLength(2)
    for (const [needed, given] of widths) expect(needed).toBeLessThanOrEqual(given)
    await page.close()
  })
})

/** As WCAG 2 defines it. */
function contrast(a: string, b: string): number {
  const [light, dark] = [luminance(a), luminance(b)].toSorted((x, y) => y - x) as [number, number]
  return (light + 0.05) / (dark + 0.05)
}

function luminance(colour: string): number {
  const [r, g, b] = (colour.match(/\d+/g) ?? []).map((part) => {
    const share = Number(part) / 255
    return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4
  }) as [number, number, number]
  return 0.2126 * r + 0.7152 * g + 0.0722 * b
}
