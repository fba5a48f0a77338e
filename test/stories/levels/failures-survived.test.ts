/** The guide's table of the failures that each pair of R and W survives, checked by killing replicas. */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRack } from '../../support/rack.ts'
import { CALLS, prepare, tryCalls } from '../../support/four-calls.ts'

const PAGE = readFileSync(new URL('../../../docs/guide/consistency.md', import.meta.url), 'utf8')
const ROWS = Array.from(
  PAGE.matchAll(/^\| (\d) \| (\d) \| (yes|no) \| (\d) \| (\d) \| (\d) \| (\d) \|/gm),
  ([, r, w, strict, ...survived]) => {
    return {
      name: `r${r}-w${w}`,
      r: Number(r),
      w: Number(w),
      isStrict: strict === 'yes',
      survived: survived.map(Number),
    }
  },
)

test.each(['abc', 'bca', 'cab'])(
  'the table of failures survived: holds for all nine pairs, as seen from the first of %s',
  (order) =>
    inRack({}, async (rack) => {
      expect(new Set(ROWS.map(({ name }) => name)).size).toBe(9)
      expect(PAGE).toContain(CALLS.map((call) => `\`${call}\``).join(' | '))
      await rack.named('abc')
      const rows = ROWS.map((row) => ({
        ...row,
        map: rack.node(order.charAt(0)).map<number>(row.name, { r: row.r, w: row.w }),
      }))
      for (const { name, map, isStrict } of rows) {
        await prepare(map)
        expect([name, (await map.set('other', 1)).strict]).toEqual([name, isStrict])
      }
      for (const down of [0, 1, 2]) {
        if (down > 0) rack.crash(order.charAt(down))
        await sleep(3_000)
        for (const { name, map, survived } of rows) {
          const expected = survived.map((most) => (down <= most ? 'ok' : 'refused'))
          expect([name, down, await tryCalls(map)]).toEqual([name, down, expected])
        }
      }
    }),
)
