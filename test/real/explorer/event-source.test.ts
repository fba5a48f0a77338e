/** `/watch` with the `EventSource` of a real browser. */
import { chromium } from 'playwright-core'
import { expect, onTestFinished, test } from 'vitest'
import { startHttp } from '../../../src/http/http-server.ts'
import { startLocalCluster } from '../../../src/index.ts'
import { until } from '../../support/patience.ts'
import { ARGS } from './browser.ts'
import { chromiumPath, needs } from '../../support/machine.ts'

test(
  'a browser that watches a key: outlasts a missing map, a restart and a lost quorum',
  needs('Chromium'),
  async () => {
    await using cluster = await startLocalCluster({ replicas: 3 })
    let http = await startHttp({ store: cluster.node('a') })
    const browser = await chromium.launch({ executablePath: chromiumPath as string, args: ARGS })
    onTestFinished(() => browser.close().then(() => http.close()))
    const page = await browser.newPage()
    await page.goto(http.url)
    await page.evaluate(`{
    globalThis.heard = []
    const source = new EventSource('/watch/flags/dark')
    source.onopen = () => heard.push('open')
    source.onmessage = ({ data }) => heard.push(JSON.parse(data).value ?? JSON.parse(data).kind)
  }`)
    const hears = (what: string): Promise<unknown> => until(() => page.evaluate<boolean>(`heard.includes('${what}')`))
    const set = (value: string): Promise<unknown> => cluster.store.map('flags').set('dark', value)
    await hears('open')
    await set('first')
    await hears('first')
    await hears('synced')
    await http.close()
    cluster.partition(['a'], ['b', 'c'])
    http = await startHttp({ store: cluster.node('a'), port: http.port })
    await page.evaluate('heard.length = 0')
    await hears('open')
    cluster.heal()
    await set('second')
    await hears('second')
    // It went on from its cursor. The last change before that can come again.
    const heard = await page.evaluate<string[]>('heard')
    expect(heard.filter((what) => what === 'gap' || what === 'synced')).toEqual([])
    expect(heard.at(-1)).toBe('second')
  },
)
