/** What the report says first: the answer, the list of comparisons, and the pictures of settings against each other. */
import { beforeAll, describe, expect, it } from 'vitest'
import { ANSWER_CELLS, answerSections } from '../../../src/tools/bench/matrix/answer.ts'
import { adviceSections } from '../../../src/tools/bench/matrix/advice.ts'
import { comparedSections, comparisonsOf } from '../../../src/tools/bench/matrix/comparison.ts'
import { matrixSections } from '../../../src/tools/bench/matrix/part.ts'
import { frontPlots } from '../../../src/tools/bench/matrix/pictures.ts'
import { simulated } from '../../../src/tools/bench/matrix/lab.ts'
import type { Cell } from '../../../src/tools/bench/matrix/run.ts'
import { cellNamed, select } from '../../../src/tools/bench/matrix/selection.ts'
import type { CellResult } from '../../../src/tools/bench/matrix/tally.ts'
import { htmlReport } from '../../../src/tools/bench/report/html.ts'
import { renderSections } from '../../../src/tools/bench/report/report.ts'
import type { MatrixOptions, Section } from '../../../src/tools/bench/report/section.ts'

const COLUMNS_MAX = 100

/** The cells of some names, each run once. */
async function measured(wanted: MatrixOptions, calls: number): Promise<[Cell[], CellResult[]]> {
  const { cells } = select({ ...wanted, load: { keys: 20, ...wanted.load } }, { quick: false, extra: [] })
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
  const cells: Cell[] = []
  const measures: CellResult[] = []
  let sections: [Section, ...Section[]]
  beforeAll(async () => {
    for (const [at, wanted] of ANSWER_CELLS.entries()) {
      const [some, results] = await measured({ ...wanted, load: { keys: 20 } }, [300, 100, 20][at] as number)
      cells.push(...some)
      measures.push(...results)
    }
    sections = answerSections(cells, measures) as typeof sections
  })

  it('the report: opens with the grid, whose line parts stale reads from fresh ones, and ends with the calls to copy', () => {
    const lines = renderSections(sections, { colour: false }).split('\n')
    expect(lines[0]).toBe("R against W, with N = 3: LinkedIn's disks, nothing wrong, half reads, from nodes")
    expect(lines.join('\n')).toMatch(/R = 1 .*(\)|of \d+) │ +none\n/)
    expect(lines.join('\n')).toMatch(/R = 3 .*│ +none +none +none\n/)
    const advice = sections.at(-1)
    expect(advice?.rows[0]?.cells[2]).toBe('store.map(name, { level: { read: 2, write: 2 } })')
    const fastest = advice?.rows.slice(1).map((row) => row.cells[2])
    expect(fastest).toContain('store.map(name, { level: { read: 1, write: 1 } })')
    expect(fastest?.join()).not.toContain('write: 3')
    expect(advice?.notes.join()).toContain('one lost disk can lose acknowledged writes')
  })

  it('three sentences and one table: what W = 2 costs and gives, the default map beside lww, all under one load', () => {
    const [{ lead = [], rows, groups }] = sections
    expect(groups?.map(({ title }) => title)).toEqual(['store.map', "conflicts: 'lww'"])
    expect(lead).toHaveLength(3)
    expect(lead[2]).toMatch(/no read can be stale, and the median get takes \d+ µs instead of 0 µs\.$/)
    expect(rows.map(({ name }) => name)).toEqual(['R = 1, W = 1', 'R = 1, W = 2', 'R = 2, W = 2'])
    expect(new Set(measures.map(({ pace, workload, caller }) => `${pace.rate} ${workload} ${caller}`)).size).toBe(1)
    expect(sections.slice(0, 3).map((section) => section.rows.length)).toEqual([3, 3, 9])
    checkWidth(sections)
  })

  it.each([
    [[1, 2], /^Cost: the median set takes .* instead of .*stale reads are .* instead of /],
    [[1, 4], /^Cost: the runs cannot tell .* the runs cannot tell whether fewer reads are stale/],
  ] as const)(
    'W = 1 in %j beside W = 2 from 3 to 5: has a winner only if the intervals are apart',
    (interval, sentences) => {
      const changed = measures.map((result): CellResult => {
        const own = result.setting === 'map-r1-w1' ? interval : ([3, 5] as const)
        return { ...result, staleInterval: own, write: { ...result.write, p50IntervalUs: own } }
      })
      expect(answerSections(cells, changed)[0]?.lead?.join(' ')).toMatch(sentences)
    },
  )

  it('the advice: names all settings that no other is clearly faster than', () => {
    const intervals = [
      [4, 6],
      [7, 9],
      [1, 5],
    ] as const
    const results = intervals.map((meanIntervalUs, at) => ({
      ...(measures[at] as CellResult),
      meanUs: meanIntervalUs[0],
      meanIntervalUs,
    }))
    const [advice] = adviceSections({ title: '', results }, { part: 'answer' })
    expect(advice?.rows.map(({ figures }) => figures['choice'])).toEqual(['map-r1-w3', 'map-r1-w1'])
    expect(advice?.lead?.[0]).toContain('cannot tell')
  })

  it('its page: has two pictures after the grid, which name each setting by its options, and say that they are simulated', () => {
    const html = htmlReport(sections, { command: 'bench', at: new Date(0), facts: [] })
    const opening = html.slice(html.indexOf('<h2>R against W'), html.indexOf('<h2>What does'))
    expect(opening.match(/<svg/g)).toHaveLength(2)
    expect(opening.match(/class="label"/g)).toHaveLength(2 * 6)
    for (const text of ['Simulated', '>maxStaleMs: 100<', "map(name, { mode: 'cp', leader: true })"])
      expect(opening).toContain(text)
  })

  it('a longer bound: gives quicker reads, and is kept', async () => {
    const [, results] = await measured(
      { settings: ['map-stale-10', 'map-stale-100'], workloads: ['ycsb-b'], load: { rate: 500 }, callers: ['client'] },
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
    expect(tables[0]?.title).toBe('One rack, a partition that heals, half reads, from nodes')
    checkWidth(sections)
  })
})

describe('a comparison with a quorum set', () => {
  it('says what the set is and why writes can be slow before any second table, and breaks no command', async () => {
    const [cells, results] = await measured({ question: { w: [2, 'a and (b or c)'] } }, 60)
    const text = renderSections(comparedSections(comparisonsOf(cells, results), { part: 'answer' }), { colour: false })
    const [firstScreen] = text.split('R against W')
    expect(firstScreen).toContain("map-w-set1 is map(name, { write: 'a and (b or c)' }).")
    expect(firstScreen?.replaceAll('\n', ' ')).toContain('their writes can queue')
    const commands = text.split('\n').filter((line) => line.includes('quorate alter'))
    expect(commands).not.toEqual([])
    for (const line of commands) expect(line).toMatch(/--write (?:\w+|".*")$/)
  })
})

describe('latency against staleness', () => {
  const cell = (setting: string, p99Us: number, staleShare: number, unavailableShare = 0): CellResult => {
    const options: CellResult['options'] = { read: '1 of (a, b)' }
    return {
      setting,
      options,
      staleShare,
      staleReads: 450 * staleShare,
      readsChecked: 450,
      unavailableShare,
      failedCalls: 900 * unavailableShare,
      calls: 900,
      all: { samples: 900, p50Us: 1, p99Us, p999Us: p99Us },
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
