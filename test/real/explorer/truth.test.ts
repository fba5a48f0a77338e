/** After faults, the explorer says what the replicas hold, and not what the events suggest. */
import { readdirSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { freePlace, Started } from '../../support/cli.ts'
import { needs } from '../../support/machine.ts'
import { until } from '../../support/patience.ts'
import { openBrowser, type Window } from './browser.ts'

interface Explored {
  readonly window: Window
  /** Repeats an action while the cluster refuses it. */
  readonly pull: (action: string, body: object) => Promise<void>
  readonly each: (action: string, ids: string) => Promise<void>
  readonly folders: () => readonly string[]
}

async function explored(): Promise<Explored> {
  const place = await freePlace()
  const started = new Started(place.args)
  const windows = await openBrowser()
  onTestFinished(async () => {
    await windows.close()
    await started.stop('SIGTERM')
    place.remove()
  })
  await started.event('started')
  const url = `http://127.0.0.1:${place.port}`
  const window = await windows.open(`${url}/`, { width: 1280, height: 800 })
  const pull: Explored['pull'] = (action, body) => {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    return until(async () => (await fetch(`${url}/admin/${action}`, request)).ok)
  }
  const each: Explored['each'] = async (action, ids) => {
    for (const id of ids) await pull('replica', { id, action })
  }
  await window.shows('#health', 'All 3')
  return {
    window,
    pull,
    each,
    folders: () => readdirSync(place.args[place.args.indexOf('--data') + 1] as string),
  }
}

test(
  'the story: has vectors, fits the window, and a later cut counts only its own writes',
  needs('Chromium'),
  async () => {
    const { window, pull } = await explored()
    const { page } = window
    await pull('story', { step: 3 })
    await window.shows('#ap-summary', 'Both sides accepted writes')
    for (const id of ['#ap-summary', '#cp-summary']) {
      const { y = Infinity, height = 0 } = (await page.locator(id).boundingBox()) ?? {}
      expect(y + height).toBeLessThanOrEqual(800)
    }
    await window.pictures('both-sides')
    await pull('story', { step: 4 })
    await window.shows('#ap-summary', /“plum” \(version a:2\)/)
    await window.shows('#ap-summary', /“lemon” \(version a:1 b:1\)/)
    await window.pictures('siblings')
    await pull('story', { step: 5 })
    await window.choose('Replica b', 'Cut b off')
    await window.shows('#health', '2 links')
    await window.write('a', 'fig')
    await window.shows('#ap-summary', 'One side accepted a write')
    expect(await page.innerText('#cp-summary')).not.toContain('lemon')

    const colours = await page.evaluate<string[]>(
      `import('./page/colours.js').then(({ colourOf }) => ['aqua', 'cyan', 'gray', 'grey', 'ab', 'b='].map(colourOf))`,
    )
    expect(new Set(colours).size).toBe(6)

    await page.click('#heal')
    await page.click('#to-quorum')
    await pull('quorum', { step: 2 })
    await page.goBack()
    await window.shows('#health', 'All 3')
    expect(window.complaints).toEqual([])
  },
)

test(
  'killed replicas: show no value of another key, and without any the keyspaces are unavailable',
  needs('Chromium'),
  async () => {
    const { window, pull, each } = await explored()
    await pull('story', { step: 1 })
    await each('kill', 'c')
    await pull('key', { key: 'other' })
    await window.more()
    await window.shows('#ap-copies', 'other')
    expect(await window.copies('cp')).toEqual({ a: [], b: [], c: [] })
    expect(await window.page.innerText('#cp-summary')).not.toContain('pear')
    await window.shows('#ap-copies', /a\s+–\s+b\s+–\s+c\s+unknown/)
    await window.page.getByLabel(/killed, its copies are unknown/).waitFor()
    await each('kill', 'ab')
    await window.shows('#ap-summary', 'unavailable')
    await window.shows('#cp-summary', 'unavailable')
  },
)

test('Enter in the field of the key: reads that key, and writes nothing', needs('Chromium'), async () => {
  const { window, pull } = await explored()
  await pull('story', { step: 1 })
  await window.more()
  const asked = window.page.waitForRequest('**/admin/call')
  await window.page.press('#key', 'Enter')
  expect((await asked).postDataJSON()).toMatchObject({ kind: 'read', key: 'fruit' })
  await window.shows('#ap-summary', 'Every replica holds “pear”')
})

test('a machine is replaced: a write is lost exactly if no other replica has it', needs('Chromium'), async () => {
  const { window, pull, each } = await explored()
  await window.choose('Replica c', 'Cut c off')
  await window.shows('#health', '2 links')
  await window.write('c', 'kiwi')
  await window.write('c', 'olive')
  await window.page.click('#heal')
  await window.shows('#ap-summary', 'Every replica holds “olive”')
  await pull('replace', { id: 'c' })
  await window.shows('#health', 'All 3')
  expect((await window.outcome('kiwi via c')).ap).toMatch(/^accepted, on c alone$/)

  await each('pause', 'bc')
  await window.write('a', 'melon')
  await each('kill', 'abc')
  await window.shows('#ap-summary', 'unavailable')
  await each('revive', 'bc')
  await pull('replace', { id: 'a' })
  await window.shows('#ap-summary', '“melon” is lost: only a had it')
})

test(
  'a machine is replaced while it is cut off: joins when the network heals, however late',
  needs('Chromium'),
  async () => {
    const { window, pull, folders } = await explored()
    await window.choose('Replica b', 'Cut b off')
    await window.shows('#health', '2 links')
    await window.write('b', 'lemon')
    await pull('replace', { id: 'b' })
    await window.event('process exited')
    expect(folders()).not.toContain('b')
    await window.page.click('#heal')
    await window.shows('#health', 'All 3')
    await pull('story', { step: 1 })
    await window.shows('#ap-summary', 'Every replica holds “pear”')
  },
)

test('a write that a lost machine has sent into a cut: stays lost after healing', needs('Chromium'), async () => {
  const { window, pull } = await explored()
  await pull('story', { step: 1 })
  await pull('partition', { sides: [['b'], ['a', 'c']] })
  await pull('call', { kind: 'replace', via: 'b', key: 'fruit', value: 'lemon', level: 'one' })
  // The network heals before the others have closed the connections that hold the write.
  await window.choose('Replica b', 'Lose its machine, and replace it')
  await window.shows('#ap-summary', '“lemon” is lost: only b had it')
  await window.page.click('#heal')
  await window.shows('#health', 'All 3')
  await window.shows('#ap-summary', 'Every replica holds “pear”')
  expect((await window.outcome('lemon via b')).ap).toBe('accepted, then lost with b')
})
