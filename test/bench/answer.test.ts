/** What the report says first: the answer, the list of comparisons, and the pictures of settings against each other. */
import { describe, expect, it } from 'vitest'
import { ANSWER_CELLS, answerSections } from '../../src/tools/bench/matrix/answer.ts'
import { matrixSections } from '../../src/tools/bench/matrix/part.ts'
import { frontPlots } from '../../src/tools/bench/matrix/pictures.ts'
import { play } from '../../src/tools/bench/matrix/run.ts'
import { cellsOf } from '../../src/tools/bench/matrix/selection.ts'
import { Tally, type CellResult } from '../../src/tools/bench/matrix/tally.ts'
import { htmlReport } from '../../src/tools/bench/report/html.ts'
import { renderSections } from '../../src/tools/bench/report/report.ts'
import type { MatrixOptions, Section } from '../../src/tools/bench/report/section.ts'

const COLUMNS_MAX = 100
const CONDITIONS = { runs: 1, seed: 1 } as const

/** The cells of some names, each run once. */
function measured(wanted: MatrixOptions, operations: number): [ReturnType<typeof cellsOf>, CellResult[]] {
  const cells = cellsOf(wanted, { quick: false, extra: [] })
  const results = cells.map((cell) => {
    const tally = new Tally(cell, 1)
    tally.add(1, play(cell, 1, operations))
    return tally.result()
  })
  return [cells, results]
}

function checkWidth(sections: readonly Section[]): void {
  for (const line of renderSections(sections, { colour: false }).split('\n')) {
    expect(line.length, line).toBeLessThanOrEqual(COLUMNS_MAX)
  }
}

describe('the answer', () => {
  const answerTo = (wanted: MatrixOptions, operations: number): [Section, ...Section[]] => {
    const parts = ANSWER_CELLS.map((some, at) => measured({ ...some, ...wanted }, at === 0 ? operations : 200))
    const [cells, results] = [parts.flatMap(([some]) => some), parts.flatMap(([, some]) => some)]
    const { profile } = cells[0] as (typeof cells)[number]
    return answerSections(results, { ...CONDITIONS, profile }) as [Section, ...Section[]]
  }

  it('two sentences and one table: what W = 2 costs and gives, the default map beside lww and its prediction', () => {
    const sections = answerTo({}, 1_500)
    const [{ lead = [], rows, groups }] = sections
    expect(groups?.map(({ title }) => title)).toEqual(['store.map', "conflicts: 'lww'"])
    expect(lead).toHaveLength(2)
    expect(lead[0]).toMatch(
      /^Cost: a map's set takes [\d.]+ ms instead of [\d.]+ ms, and [\d.]+ ms instead of [\d.]+ ms at p99\. With lww it takes [\d.]+ ms/,
    )
    expect(lead[1]).toMatch(
      / [\d.]+ % of the reads are stale instead of [\d.]+ %; with R = 2 as well, no read is stale\.$/,
    )
    expect(rows.map(({ name }) => name)).toEqual(['R = 1, W = 1', 'R = 1, W = 2', 'R = 2, W = 2'])
    for (const { figures } of rows) {
      const { write, staleShare, predicted } = figures as unknown as CellResult & {
        predicted: { writeP50Ms: number; staleShare: number }
      }
      expect(Math.abs(write.p50Us / 1000 / predicted.writeP50Ms - 1)).toBeLessThan(0.2)
      expect(Math.abs(staleShare - predicted.staleShare)).toBeLessThan(0.04)
    }
    // A map's set takes a round trip more than one with lww.
    const { map, write } = (rows[2] as Section['rows'][number]).figures as unknown as CellResult & { map: CellResult }
    expect(map.write.p50Us).toBeGreaterThan(1.5 * write.p50Us)
    expect(sections.map((section) => section.rows.length)).toEqual([3, 3])
    checkWidth(sections)
  })

  it('its page: opens with two pictures, which name each setting by its options, and say that they are simulated', () => {
    const html = htmlReport(answerTo({}, 300), { command: 'bench', at: new Date(0), facts: [] })
    const beforeAnyHeading = html.slice(0, html.indexOf('<h2>'))
    expect(beforeAnyHeading.match(/<svg/g)).toHaveLength(2)
    expect(beforeAnyHeading.match(/class="label"/g)).toHaveLength(2 * (ANSWER_CELLS[1]?.settings?.length ?? 0))
    for (const text of ['Simulated', '>maxStaleMs: 100<', "map(name, { mode: 'cp', leader: true })"])
      expect(beforeAnyHeading).toContain(text)
  })

  it('a longer bound: gives quicker reads, and is kept', () => {
    const [, results] = measured({ settings: ['map-stale-10', 'map-stale-100'], workloads: ['ycsb-b'] }, 1_000)
    const [short, long] = results as [CellResult, CellResult]
    expect(long.readMeanUs).toBeLessThan(short.readMeanUs)
    expect([short.behindMaxMs < 10, long.behindMaxMs > 10, long.behindMaxMs < 100]).toEqual([true, true, true])
  })

  it('a network without published latencies: is measured alone', () => {
    const sections = answerTo({ profiles: ['LAN'] }, 60)
    expect(sections).toHaveLength(1)
    expect(sections[0].rows.map(({ figures }) => figures['predicted'])).toEqual([undefined, undefined, undefined])
  })
})

describe('the matrix', () => {
  it('several comparisons: a list of them comes first, and every line fits a terminal', () => {
    const settings = ['n3-r1-w1-no-repair', 'n3-r2-w2-background']
    const [cells, results] = measured({ settings, profiles: ['WAN', 'LAN'], situations: ['healing'] }, 60)
    const sections = matrixSections(cells, results, { runs: 1 })
    const [contents, ...tables] = sections
    expect(contents?.rows.map(({ name }) => name)).toEqual(tables.slice(0, 2).map(({ title }) => title))
    expect(tables[0]?.title).toBe('A local network, a partition that heals, half reads')
    checkWidth(sections)
  })
})

describe('latency against staleness', () => {
  const cell = (setting: string, p99Us: number, staleShare: number, unavailableShare = 0): CellResult => {
    return { setting, staleShare, unavailableShare, all: { samples: 9, p50Us: 1, p99Us, p999Us: p99Us } } as CellResult
  }
  const frontOf = (cells: readonly CellResult[]): (string | undefined)[] | undefined => {
    const [plot] = frontPlots('group', cells)
    return plot?.series.find(({ style }) => style === 'front')?.points.map(({ label }) => label)
  }

  it('the front: joins the settings that no other beats, and ends with the last of them', () => {
    const cells = [cell('a', 10, 0.1), cell('b', 20, 0), cell('c', 30, 0), cell('d', 15, 0.2)]
    expect(frontOf(cells)).toEqual(['a', 'b'])
  })

  it('calls without an answer: are the cost, since refusing takes no time', () => {
    expect(frontOf([cell('a', 10, 0.1), cell('b', 5, 0, 0.3), cell('c', 20, 0, 0.2)])).toEqual(['a', 'c'])
  })

  it.each([[[cell('a', 10, 0.1)]], [[cell('a', 10, 0), cell('b', 20, 0)]], [[]]])(
    'one setting, and none with a stale read: no picture',
    (cells) => {
      expect(frontPlots('group', cells)).toEqual([])
    },
  )
})
