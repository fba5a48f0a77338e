/** What the report says first: the answer, the list of comparisons, and the pictures of settings against each other. */
import { beforeAll, describe, expect, it } from 'vitest'
import { ANSWER_CELLS, answerSections } from '../../../src/tools/bench/matrix/answer.ts'
import { matrixSections } from '../../../src/tools/bench/matrix/part.ts'
import { frontPlots } from '../../../src/tools/bench/matrix/pictures.ts'
import { simulated } from '../../../src/tools/bench/matrix/lab.ts'
import { cellNamed, cellsOf } from '../../../src/tools/bench/matrix/selection.ts'
import type { CellResult } from '../../../src/tools/bench/matrix/tally.ts'
import { htmlReport } from '../../../src/tools/bench/report/html.ts'
import { renderSections } from '../../../src/tools/bench/report/report.ts'
import type { MatrixOptions, Section } from '../../../src/tools/bench/report/section.ts'

const COLUMNS_MAX = 100

/** The cells of some names, each run once. */
async function measured(wanted: MatrixOptions, calls: number): Promise<[ReturnType<typeof cellsOf>, CellResult[]]> {
  const cells = cellsOf({ ...wanted, load: { keys: 20, ...wanted.load } }, { quick: false, extra: [] })
  const results: CellResult[] = []
  for (const cell of cells) results.push(await simulated(cell, { firstSeed: 1, runs: 1, calls }))
  return [cells, results]
}

function checkWidth(sections: readonly Section[]): void {
  for (const line of renderSections(sections, { colour: false }).split('\n')) {
    expect(line.length, line).toBeLessThanOrEqual(COLUMNS_MAX)
  }
}

describe('the answer', () => {
  const cells: ReturnType<typeof cellsOf> = []
  const measures: CellResult[] = []
  let sections: [Section, ...Section[]]
  beforeAll(async () => {
    for (const [at, wanted] of ANSWER_CELLS.entries()) {
      // Only the cells of `lww` are compared with a prediction, which needs many calls.
      const [some, results] = await measured(
        { ...wanted, load: { rate: wanted.load?.rate } },
        [150, 700, 20][at] as number,
      )
      cells.push(...some)
      measures.push(...results)
    }
    sections = answerSections(cells, measures) as typeof sections
  })

  it('the report: opens with the grid, whose line parts stale reads from fresh ones, and ends with the calls to copy', () => {
    const lines = renderSections(sections, { colour: false }).split('\n')
    expect(lines[0]).toBe('R against W, with N = 3')
    expect(lines[3]).toMatch(/R = 1 .* % +[\d.]+ % │ +none$/)
    expect(lines[5]).toMatch(/R = 3 .*│ +none +none +none$/)
    const advice = sections.at(-1)
    expect(advice?.rows[0]?.cells[1]).toBe('store.map(name, { r: 2, w: 2 })')
    expect(advice?.rows[1]?.cells[1]).toMatch(/w: 1 /)
    expect(advice?.notes.join()).toContain('one lost disk can lose acknowledged writes')
  })

  it('two sentences and one table: what W = 2 costs and gives, the default map beside lww and its prediction', () => {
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
    expect(sections.map((section) => section.rows.length)).toEqual([3, 3, 9, 2])
    checkWidth(sections)
  })

  it('its page: has two pictures after the grid, which name each setting by its options, and say that they are simulated', () => {
    const html = htmlReport(sections, { command: 'bench', at: new Date(0), facts: [] })
    const opening = html.slice(html.indexOf('<h2>R against W'), html.indexOf('<h2>What does'))
    expect(opening.match(/<svg/g)).toHaveLength(2)
    expect(opening.match(/class="label"/g)).toHaveLength(2 * (ANSWER_CELLS[2]?.settings?.length ?? 0))
    for (const text of ['Simulated', '>maxStaleMs: 100<', "map(name, { mode: 'cp', leader: true })"])
      expect(opening).toContain(text)
  })

  it('a longer bound: gives quicker reads, and is kept', async () => {
    const [, results] = await measured(
      { settings: ['map-stale-10', 'map-stale-100'], workloads: ['ycsb-b'], load: { rate: 500 } },
      600,
    )
    const [short, long] = results as [CellResult, CellResult]
    expect(long.readMeanUs).toBeLessThan(short.readMeanUs)
    expect([short.behindMaxMs < 10, long.behindMaxMs > 10, long.behindMaxMs < 100]).toEqual([true, true, true])
  })

  it('a network without published latencies: is measured alone', () => {
    const { profile } = cellNamed('cp/LAN/healthy/ycsb-a', [])
    const alone = answerSections(
      cells.map((cell) => ({ ...cell, profile })),
      measures,
    )
    expect(alone).toHaveLength(sections.length - 1)
    expect(alone[0]?.rows.map(({ figures }) => figures['predicted'])).toEqual([undefined, undefined, undefined])
  })
})

describe('the matrix', () => {
  it('several comparisons: a list of them comes first, and every line fits a terminal', async () => {
    const settings = ['n3-r1-w1-no-repair', 'n3-r2-w2-background']
    const [cells, results] = await measured({ settings, profiles: ['WAN', 'LAN'], situations: ['healing'] }, 60)
    const sections = matrixSections(cells, results)
    const [contents, ...tables] = sections
    expect(contents?.rows.map(({ name }) => name)).toEqual(tables.slice(0, 2).map(({ title }) => title))
    expect(tables[0]?.title).toBe('A local network, a partition that heals, half reads')
    checkWidth(sections)
  })
})

describe('latency against staleness', () => {
  const cell = (setting: string, p99Us: number, staleShare: number, unavailableShare = 0): CellResult => {
    const options: CellResult['options'] = { read: '1 of (a, b)' }
    return {
      setting,
      options,
      staleShare,
      unavailableShare,
      all: { samples: 9, p50Us: 1, p99Us, p999Us: p99Us },
    } as CellResult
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
