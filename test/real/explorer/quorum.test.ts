/** The story of quorums in a real browser. What the page says is compared with the storage of each replica process. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { ClusterState } from '../../../src/http/dashboard/cluster-view.ts'
import { freePlace, quorate, Started, type Place } from '../../support/cli.ts'
import { needs } from '../../support/machine.ts'
import { PATIENTLY, until } from '../../support/patience.ts'
import { openBrowser, type Window, type Windows } from './browser.ts'
import { OVERFLOWING, PALE } from './legible.ts'

describe('the story of quorums', needs('Chromium'), () => {
  let place: Place
  let started: Started
  let windows: Windows
  let window: Window
  const url = (path: string, above = 0): string => `http://127.0.0.1:${place.port + above}/${path}`

  beforeAll(async () => {
    place = await freePlace()
    started = new Started(place.args)
    await started.event('started')
    windows = await openBrowser()
    window = await windows.open(url(''))
    await window.page.getByRole('link', { name: 'Quorums and read repair' }).click()
  })

  afterAll(async () => {
    await windows?.close()
    await started?.stop('SIGTERM')
    place?.remove()
  })

  const texts = (selector: string): Promise<string[]> => window.page.locator(selector).allTextContents()
  const play = async (): Promise<ClusterState['play']> =>
    ((await (await fetch(url('cluster'))).json()) as ClusterState).play
  const post = (action: string, body: object): Promise<Response> =>
    fetch(url(`admin/${action}`), { method: 'POST', body: JSON.stringify(body) })

  /** Plays a step, and returns the parts of the replicas in it, followed by its result. */
  async function step(number: number): Promise<string[]> {
    await window.page.getByRole('button', { name: `Step ${number}:` }).click()
    await window.page.locator(`[data-step="${number}"] .call-result`).waitFor({ timeout: PATIENTLY.timeout })
    return texts(`[data-step="${number}"] :is(.cell b, .chip, .badge)`)
  }

  async function expectCopies(...values: string[]): Promise<void> {
    const path = `copy/explorer-ap/${(await play())?.quorumStory.key}`
    const stored = await Promise.all([101, 102, 103].map(async (above) => (await fetch(url(path, above))).json()))
    expect(stored).toMatchObject(values.map((value) => ({ values: [value] })))
    expect(await texts('.disc')).toEqual(values)
  }

  async function type(side: string, set: string): Promise<void> {
    await window.page.fill(`#${side}-set`, set)
    await window.page.keyboard.press('Enter')
  }

  test('W = 2: a read with R = 1 is stale, and one with R = 2 repairs the old copy', async () => {
    await window.page.getByText('R + W = 3, not more than N = 3').waitFor()
    await window.pictures('quorum-0')
    await step(1)
    await expectCopies('pear', 'pear', 'pear')
    expect(await step(2)).toEqual(['a: stored', 'b: stored', 'ok'])
    expect(await step(3)).toEqual(['c: asked', 'pear', 'stale'])
    await window.page.getByText('Anti-entropy is held back').waitFor()
    const [newer, , older] = await texts('.vector')
    expect(older).toMatch(/^[abc]:1$/)
    expect(newer).toMatch(/^([ab]:2|[ab]:1 [bc]:1)$/)
    const [command = ''] = await texts('#quorum-command code')
    expect((await quorate(command.split(' ').slice(2))).stdout).toMatch(new RegExp(`c +behind a, b +${older} +"pear"`))
    await expectCopies('plum', 'plum', 'pear')
    await window.pictures('quorum-3')
    expect(await step(4)).toEqual(['b: overlap', 'c: repaired', 'plum', 'fresh'])
    await expectCopies('plum', 'plum', 'plum')
    expect(await texts('.vector')).toEqual([newer, newer, newer])
    expect((await play())?.sides).toHaveLength(1)
    await window.pictures('quorum-4')
    expect(window.complaints).toEqual([])
  })

  test('the board: is legible on a phone and on a desk, in dark and in light', async () => {
    for (const [width, colorScheme] of [
      [390, 'dark'],
      [1280, 'light'],
    ] as const) {
      await window.page.setViewportSize({ width, height: 900 })
      await window.page.emulateMedia({ colorScheme })
      expect(await window.page.evaluate(PALE)).toEqual([])
      expect(await window.page.evaluate(OVERFLOWING)).toEqual([])
    }
  })

  test('R + W > N, after a kill: the first read is fresh, and repairs while the links are cut', async () => {
    expect((await post('replica', { id: 'c', action: 'kill' })).ok).toBe(true)
    await window.page.locator('#read-counts label', { hasText: '2' }).click()
    await window.page.getByText('R + W = 4, more than N = 3').waitFor()
    await step(1)
    await step(2)
    await expectCopies('plum', 'plum', 'pear')
    expect(await step(3)).toEqual(['b: overlap', 'c: repaired', 'plum', 'fresh'])
    await expectCopies('plum', 'plum', 'plum')
    expect((await play())?.sides).toHaveLength(3)
  })

  test('a typed quorum set: the story finds the two quorums that miss each other', async () => {
    await type('write', 'a and b or c')
    await window.page.getByText('These sets need not overlap').waitFor()
    await step(1)
    expect(await step(2)).toEqual(['c: stored', 'ok'])
    expect(await step(3)).toEqual(['a: asked', 'b: asked', 'pear', 'stale'])
    await expectCopies('pear', 'pear', 'plum')
  })

  test('an invalid choice: is explained as text, and changes nothing', async () => {
    await type('read', 'a or <img src=x>')
    await window.page.locator('#quorum-problem', { hasText: '<img src=x>' }).waitFor()
    await window.pictures('quorum-set')
    for (const body of [{}, { step: 5 }, { step: 1, write: 4, read: 1 }, { step: 1, write: 1, read: [] }]) {
      expect((await post('quorum', body)).status).toBe(400)
    }
    expect((await play())?.quorumStory.outcomes).toHaveLength(3)
  })

  test('leaving half-way, for the first story or by another action: restores the links', async () => {
    expect((await play())?.sides).toHaveLength(3)
    await window.page.getByRole('link', { name: 'A partition' }).click()
    await until(async () => (await play())?.sides.length === 1)
    await window.page.getByText('3 of 3: connected').waitFor()
    expect(await (await post('quorum', { step: 2 })).json()).toMatchObject({
      finished: true,
      story: { isHolding: true },
    })
    await post('link', { from: 'a', to: 'b', state: 'cut' })
    expect((await play())?.links.filter(({ isCut }) => isCut)).toMatchObject([{ from: 'a', to: 'b' }])
    // Browsers put the refusal of the invalid choice on their console.
    expect(window.complaints.filter((text) => !text.includes('400'))).toEqual([])
  })
})
