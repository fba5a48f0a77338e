/**
 * The explorer in a real browser, over real processes: cut with the mouse, write on both sides, heal, and see it merge.
 */
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { freePlace, Started, type Place } from '../../support/cli.ts'
import { openBrowser, type Window, type Windows } from './browser.ts'
import { OVERFLOWING, PALE } from './legible.ts'
import { PATIENTLY, until } from '../../support/patience.ts'
import { needs } from '../../support/machine.ts'

test(
  'the only machine of an accepted write is lost: the page says so, and keeps that as replicas are added',
  needs('Chromium'),
  async () => {
    const place = await freePlace()
    const started = new Started(place.args)
    const windows = await openBrowser()
    onTestFinished(async () => {
      await windows.close()
      await started.stop('SIGTERM')
      place.remove()
    })
    await started.event('started')
    const window = await windows.open(`http://127.0.0.1:${place.port}/`)
    await window.shows('#health', 'All 3')
    await window.write('a', 'pear')
    await window.choose('Replica b', 'Cut b off')
    await window.shows('#health', '2 links')
    await window.write('b', 'lemon')
    await window.write('a', 'plum')
    await window.choose('Replica b', 'Lose its machine, and replace it')
    await window.shows('#ap-summary', '“lemon” is lost: only b had it')
    expect((await window.outcome('plum via a')).ap).toBe('accepted')
    const history = await window.outcome('lemon via b')
    expect(history.ap).toBe('accepted, then lost with b')
    await window.page.click('#heal')
    await window.shows('#ap-summary', 'Every replica holds “plum”')
    await window.shows('#health', 'All 3')
    await window.page.getByRole('button', { name: 'Add a replica' }).click()
    await window.shows('#health', 'All 4')
    expect(await window.outcome('lemon via b')).toEqual(history)
  },
)

describe('explorer', needs('Chromium'), () => {
  let place: Place
  let started: Started
  let windows: Windows
  let window: Window
  const url = (): string => `http://127.0.0.1:${place.port}/`

  beforeAll(async () => {
    place = await freePlace()
    started = new Started(place.args)
    await started.event('started')
    windows = await openBrowser()
    window = await windows.open(url())
  })

  afterAll(async () => {
    await windows?.close()
    await started?.stop('SIGTERM')
    place?.remove()
  })

  const everywhere = (side: 'ap' | 'cp', ...values: string[]): Promise<void> =>
    until(
      async () => JSON.stringify(Object.values(await window.copies(side))) === JSON.stringify([values, values, values]),
    )

  const labels = (): Promise<string[]> => window.page.locator('.side-title').allTextContents()
  const step = (number: number): Promise<void> =>
    window.page.locator(`#steps li.now:not(.busy) [data-key=step-${number}]`).waitFor({ timeout: PATIENTLY.timeout })

  test('the story: one click, and both sides of a cut accept a write in AP while CP refuses one', async () => {
    // The story goes on by the clock: its fourth step is held back until the third was looked at.
    let isHeld = true
    await window.page.route('**/admin/story', async (route) => {
      if ((route.request().postDataJSON() as { step: number }).step === 4) await until(() => !isHeld)
      await route.continue()
    })
    await window.page.getByRole('button', { name: 'Play the story' }).click()
    await step(3)
    expect(await labels()).toEqual(['2 of 3: a majority', '1 of 3: alone'])
    expect(await window.outcome('plum via a')).toEqual({ ap: 'accepted', cp: 'accepted' })
    expect(await window.outcome('lemon via b')).toEqual({
      ap: 'accepted, on b alone',
      cp: 'refused: b reaches 1 of 3, needs 2',
    })
    await until(async () => (await window.copies('cp'))['c']?.[0] === 'plum')
    expect(await window.copies('ap')).toEqual({ a: ['plum'], b: ['lemon'], c: ['plum'] })
    expect(await window.copies('cp')).toEqual({ a: ['plum'], b: ['pear'], c: ['plum'] })
    expect(window.page.url()).toMatch(/#step-3$/)
    await window.pictures('story-3')
    isHeld = false
    await step(5)
    await everywhere('ap', 'lemon + plum')
    await everywhere('cp', 'plum')
    expect(await labels()).toEqual(['3 of 3: connected'])
    expect(window.complaints).toEqual([])
  })

  test('the story: a shared link plays nothing by itself, and plays up to its step when asked', async () => {
    const shared = await windows.open(`${url()}#step-2`)
    const play = shared.page.getByRole('button', { name: 'Play to step 2' })
    await play.waitFor()
    expect(await labels()).toEqual(['3 of 3: connected'])
    await play.click()
    // All pages show the same cluster.
    await step(2)
    expect(await labels()).toEqual(['2 of 3: a majority', '1 of 3: alone'])
    await shared.page.close()
  })

  test('free play: goes on from a step, and a step goes on from there', async () => {
    expect(await window.write('b', 'fig')).toMatchObject({ ap: 'accepted, on b alone' })
    expect(await window.write('c', 'melon')).toEqual({ ap: 'accepted', cp: 'accepted' })
    await window.page.getByRole('button', { name: 'Heal the network' }).click()
    await step(4)
    await everywhere('ap', 'fig', 'melon')
    await everywhere('cp', 'melon')
    await window.page.getByRole('button', { name: 'Merge them' }).click()
    await everywhere('ap', 'fig + melon')
  })

  test('free play: one cut link isolates no replica, and the page says so', async () => {
    await window.choose('Link between a and b', 'Cut both ways')
    await window.page.getByText('This cut isolates no replica.').waitFor()
    expect(await labels()).toEqual(['3 of 3: still connected'])
    await window.choose('Link between a and b', 'Heal')
  })

  test('free play: a killed replica gives no answer, which is no refusal, and healing starts it', async () => {
    await window.choose('Replica c', 'Kill (SIGKILL)')
    await window.page.locator('.node.killed').waitFor()
    const none = 'no answer: c is not running'
    expect(await window.write('c', 'olive')).toEqual({ ap: none, cp: none })
    await window.page.getByRole('button', { name: 'Heal everything' }).click()
    await until(async () => (await window.page.locator('.node.running').count()) === 3)
  })

  test('free play: a refusal at level all says what a write needs', async () => {
    await window.more()
    await window.page.selectOption('#level', 'all')
    await window.choose('Replica b', 'Cut b off')
    await window.event('suspects a partition: to b')
    expect(await window.write('a', 'grape')).toEqual({ ap: 'refused: a reaches 2 of 3, needs 3', cp: 'accepted' })
    const answer = window.page.locator('#ap-answer', { hasText: 'a write needs 3 of 3. Nothing was written.' })
    await answer.waitFor()
    await window.page.selectOption('#level', 'one')
    await window.page.getByRole('button', { name: 'Heal everything' }).click()
  })

  test('keys and values are text, whatever is in them, and stay inside of the page', async () => {
    const html = `<img src=x onerror="document.title='owned'">`
    await window.more()
    await window.page.fill('#key', html)
    await window.page.locator('#key').blur()
    await window.page.locator('#ap-copies caption', { hasText: html }).waitFor()
    await window.write('a', html)
    await everywhere('ap', html)
    await window.write('a', 'W'.repeat(64))
    await everywhere('ap', 'W'.repeat(64))
    expect(await window.page.title()).toBe('quorate explorer')
    expect(await window.page.evaluate(OVERFLOWING)).toEqual([])
    await window.pictures('long')
    await window.page.fill('#key', 'fruit')
    await window.page.locator('#key').blur()
    await window.page.locator('#ap-copies caption', { hasText: 'fruit' }).waitFor()
    expect(window.complaints).toEqual([])
  })

  test('every text has a contrast of at least 4.5, in light and in dark', async () => {
    await window.more()
    for (const number of [3, 4]) {
      await window.page.locator(`[data-key=step-${number}]`).click()
      await step(number)
      for (const colorScheme of ['light', 'dark'] as const) {
        await window.page.emulateMedia({ colorScheme })
        expect(await window.page.evaluate(PALE), `step ${number}, ${colorScheme}`).toEqual([])
      }
    }
    await window.page.emulateMedia({ colorScheme: 'light' })
  })

  test('a leader that is cut off is followed by one of a higher generation, and its token is refused', async () => {
    await window.more()
    const generation = async (): Promise<number> =>
      Number(await window.page.locator('.generation strong').textContent())
    await until(async () => (await generation()) > 0 && (await window.page.locator('.leads').count()) === 1)
    const before = await generation()
    const old = await window.page.locator('.leads .node-id').textContent()
    await window.page.getByRole('button', { name: 'Cut off the leader' }).click()
    await until(async () => (await generation()) > before && (await window.page.locator('.leads').count()) === 1)
    expect(await window.page.locator('.leads .node-id').textContent()).not.toBe(old)
    await window.page
      .locator('.visits .good', { hasText: `token ${await generation()}` })
      .first()
      .waitFor()
    await window.page.getByRole('button', { name: `${old}: token ${before}` }).click()
    await window.page.locator('.visits .bad', { hasText: `${old} with token ${before}` }).waitFor()
    await window.pictures('fenced')
    await window.page.getByRole('button', { name: 'Heal everything' }).click()
    // The refusal is an answer of the server with a status of its own, which browsers put on their console.
    expect(window.complaints.filter((text) => !text.includes('409'))).toEqual([])
  })

  test('links are cut one way and slowed, replicas frozen, killed and started, with the keyboard alone', async () => {
    const { page } = window
    const link = page.locator('svg [role=button][aria-label^="Link between b and c"]')
    const press = async (thing: typeof link, times: number): Promise<void> => {
      await thing.focus()
      await page.keyboard.press('Enter')
      for (let i = 0; i < times; i++) await page.keyboard.press('ArrowDown')
      await page.keyboard.press('Enter')
    }
    const says = (thing: typeof link, words: string): Promise<void> =>
      until(async () => (await thing.getAttribute('aria-label'))?.includes(words) === true)
    await press(link, 1)
    await says(link, 'b to c cut, c to b open')
    await window.event('link b → c: cut')
    await press(link, 3)
    await says(link, 'slow both ways')
    await press(link, 4)
    await says(link, 'open both ways')

    const replica = page.locator('svg [role=button][aria-label^="Replica c"]')
    await press(replica, 2)
    await says(replica, 'frozen')
    await press(replica, 4)
    await says(replica, 'running')
    await press(replica, 3)
    await says(replica, 'killed')
    expect(await window.write('a', 'teal')).toMatchObject({ ap: 'accepted' })
    await press(replica, 4)
    await says(replica, 'running')
    await until(async () => (await window.copies('ap'))['c']?.includes('teal') === true)
  })

  test('steady writes are drawn, and a phone shows everything without scrolling sideways', async () => {
    const phone = await windows.open(url(), { width: 390, height: 844, colorScheme: 'dark' })
    await phone.more()
    await window.page.getByRole('checkbox', { name: 'steady writes' }).check()
    for (const { page } of [window, phone]) await page.locator('#chart .line.cp[d*=L]').waitFor({ state: 'attached' })
    await phone.page.locator('#ap-copies .chip').first().waitFor()
    expect(await phone.page.evaluate(OVERFLOWING)).toEqual([])
    await phone.pictures('phone')
    await phone.page.close()
    await window.pictures('steady')
    await window.page.getByRole('checkbox', { name: 'steady writes' }).uncheck()
    expect(phone.complaints).toEqual([])
  })

  test('advice: has a row for each pair of R and W, from calls that the replicas make', async () => {
    await window.more()
    await window.page.getByRole('button', { name: 'Watch 5 s of calls' }).click()
    const rows = window.page.locator('#advice tbody tr')
    await rows.first().waitFor({ timeout: 0 })
    expect(await rows.count()).toBe(9)
    expect(await rows.filter({ hasText: 'R = 2, W = 2' }).textContent()).toContain('never')
    expect(await window.page.locator('#advice caption').textContent()).toMatch(/^[1-9]\d* reads and [1-9]\d* writes$/)
    await window.pictures('advice')
  })

  test('the dashboard of one replica is the same page without the levers', async () => {
    const dashboard = await windows.open(`http://127.0.0.1:${place.port + 101}/`)
    expect(await dashboard.page.title()).toBe('quorate dashboard')
    await dashboard.page.getByText('Further failures without loss of availability').waitFor()
    expect(await dashboard.page.getByRole('button', { name: 'Heal everything' }).isVisible()).toBe(false)
    expect(await dashboard.page.locator('svg [role=button]').count()).toBe(0)
    await dashboard.pictures('dashboard')
    expect(dashboard.complaints).toEqual([])
    await dashboard.page.close()
  })

  test('a browser without server-sent events shows the cluster and can change it', async () => {
    const plain = await windows.open(url(), { before: 'delete window.EventSource' })
    await plain.page.getByRole('button', { name: 'Cut b off' }).click()
    await plain.page.locator('.side-title', { hasText: '1 of 3: alone' }).waitFor()
    expect(plain.complaints).toEqual([])
    await plain.page.close()
  })

  test('a page that was open when the cluster stopped shows the one that is started next', async () => {
    const health = window.page.locator('#health')
    await started.stop('SIGTERM')
    await window.page.getByText('The server does not respond.').waitFor()
    started = new Started(place.args)
    await started.event('started')
    await health.filter({ hasText: 'All 3 replicas can reach each other.' }).waitFor({ timeout: PATIENTLY.timeout })
    await until(async () => (await window.write('b', 'kiwi')).cp === 'accepted')
    await everywhere('cp', 'kiwi')
    expect(await labels()).toEqual(['3 of 3: connected'])
  })
})
