/** The benchmark shows progress in a log file too. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { BenchProgress } from '../../../src/tools/bench/report/progress.ts'

test('a long part without a terminal: names a step every half minute', () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0)
  onTestFinished(() => now.mockRestore())
  const lines: string[] = []
  const progress = new BenchProgress({ write: (text: string) => lines.push(text) } as unknown as NodeJS.WriteStream)
  progress.part('matrix', 8)
  for (let cell = 0; cell < 8; cell++) {
    now.mockReturnValue(cell * 10_000)
    progress.step(`cell ${cell}`)
  }
  expect(lines).toEqual([
    ' 0:00 matrix\n',
    ' 0:30 matrix: cell 3, then 4 more\n',
    ' 1:00 matrix: cell 6, then 1 more\n',
  ])
})
